//! A directory of real files. Three threads do the blocking work, each its calls in order:
//! one the writes below `wal/`, so that a batch costs one wake-up and waits for nothing else; one
//! the preparation of new files, which is long; one everything else.

mod platform;

use std::{
    fs::{self, File, OpenOptions, TryLockError},
    io::{self, Write},
    os::unix::fs::FileExt,
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
        mpsc,
    },
    thread,
};

use bytes::Bytes;
use futures::future::BoxFuture;
use rustix::io::Errno;
use thiserror::Error;
use tokio::sync::oneshot;

use self::platform::Platform;
use crate::seam::Disk;

/// Writes below this directory have a thread of their own.
const LOG_DIR: &str = "wal/";
/// Zeros are written so many bytes at a time, and made durable in between: a sync of the log waits for all that the
/// disk has been given before, which for a few megabytes is as long as dozens of its own take.
const ZEROS: usize = 256 << 10;
/// Handles that a thread keeps open.
const OPEN_FILES: usize = 8;
/// Behind a file's name until all of it is there.
const UNFINISHED: &str = ".new";

/// Why a data directory cannot be used.
#[derive(Debug, Error)]
pub enum OpenError {
    #[error("{root} is in use by process {pid}: stop it, or choose another data directory")]
    Held { root: String, pid: String },
    #[error("{root} cannot be used as a data directory: {source}")]
    Io { root: String, source: io::Error },
}

/// A data directory. It is held by an exclusive lock until the last clone is dropped.
#[derive(Clone, Debug)]
pub struct RealDisk {
    inner: Arc<Inner>,
}

/// The lanes come first: they finish their work, and then the lock is given back.
#[derive(Debug)]
struct Inner {
    log: Lane,
    files: Lane,
    prepare: Lane,
    syncs: Arc<AtomicU64>,
    _lock: File,
}

impl RealDisk {
    /// Creates the directory if it is not there, locks it, and removes what a process that was killed had not finished.
    ///
    /// # Errors
    /// When another process holds it (and which), or it cannot be created or locked.
    pub fn open(root: PathBuf) -> Result<Self, OpenError> {
        let shown = root.display().to_string();
        let failed = |source| OpenError::Io { root: shown.clone(), source };
        fs::create_dir_all(&root).map_err(failed)?;
        let path = root.join("LOCK");
        let mut lock =
            OpenOptions::new().read(true).write(true).create(true).truncate(false).open(&path).map_err(failed)?;
        match lock.try_lock() {
            Ok(()) => {}
            Err(TryLockError::WouldBlock) => {
                let holder = fs::read_to_string(&path).unwrap_or_default();
                let pid = if holder.trim().is_empty() { "unknown".into() } else { holder.trim().to_owned() };
                return Err(OpenError::Held { root: shown, pid });
            }
            Err(TryLockError::Error(source)) => return Err(failed(source)),
        }
        // Over the one before: on a full disk there might be no block for it once the old one is given back.
        let pid = std::process::id().to_string();
        lock.write_all(pid.as_bytes()).and_then(|()| lock.set_len(pid.len() as u64)).map_err(failed)?;
        remove_unfinished(&root);
        let syncs = Arc::new(AtomicU64::new(0));
        let lane = |name: &str| Lane::start(name, root.clone(), syncs.clone()).map_err(failed);
        let (log, files, prepare) = (lane("disk-log")?, lane("disk-files")?, lane("disk-prepare")?);
        Ok(Self { inner: Arc::new(Inner { log, files, prepare, syncs, _lock: lock }) })
    }

    /// The process that holds the directory now, if one does. Changes nothing.
    pub fn holder(root: &Path) -> Option<String> {
        let path = root.join("LOCK");
        let lock = File::open(&path).ok()?;
        match lock.try_lock_shared() {
            Err(TryLockError::WouldBlock) => Some(fs::read_to_string(&path).ok()?.trim().to_owned()),
            Ok(()) | Err(TryLockError::Error(_)) => None,
        }
    }

    fn lane_of(&self, name: &str) -> &Lane {
        if name.starts_with(LOG_DIR) { &self.inner.log } else { &self.inner.files }
    }

    /// Whoever keeps a handle on what is behind this name lets go of it.
    fn let_go(&self, name: &str) {
        for lane in [&self.inner.log, &self.inner.files] {
            let name = name.to_owned();
            lane.post(Box::new(move |worker| worker.open.retain(|(open, _)| *open != name)));
        }
    }
}

/// In the directory and those in it. What cannot be read or removed (a file system's `lost+found`) is left: it only
/// takes room.
fn remove_unfinished(root: &Path) {
    let entries = |dir: &Path| fs::read_dir(dir).into_iter().flatten().flatten().map(|entry| entry.path());
    let below = entries(root).filter(|path| path.is_dir()).flat_map(|dir| entries(&dir));
    for path in entries(root).chain(below) {
        if path.as_os_str().as_encoded_bytes().ends_with(UNFINISHED.as_bytes()) {
            let _ = fs::remove_file(path);
        }
    }
}

impl Disk for RealDisk {
    fn create(&self, name: &str, len: u64) -> BoxFuture<'static, io::Result<()>> {
        let name = name.to_owned();
        self.inner.prepare.run(move |worker| worker.create(&name, len))
    }

    fn write(&self, name: &str, offset: u64, data: Bytes, sync: bool) -> BoxFuture<'static, io::Result<()>> {
        let lane = self.lane_of(name);
        let name = name.to_owned();
        lane.run(move |worker| worker.write(&name, offset, &data, sync))
    }

    fn read(&self, name: &str, offset: u64, len: u64) -> BoxFuture<'static, io::Result<Vec<u8>>> {
        let name = name.to_owned();
        self.inner.files.run(move |worker| worker.read(&name, offset, len))
    }

    fn uncache(&self, name: &str) {
        let name = name.to_owned();
        self.inner.files.post(Box::new(move |worker| {
            // A handle would go on reading a file that somebody has removed.
            worker.open.retain(|(open, _)| *open != name);
            if let Ok(file) = File::open(worker.path(&name)) {
                // A file system that does not heed this loses nothing.
                worker.platform.uncache(&file, 0);
            }
        }));
    }

    fn len(&self, name: &str) -> BoxFuture<'static, io::Result<u64>> {
        let name = name.to_owned();
        self.inner.files.run(move |worker| Ok(fs::metadata(worker.path(&name))?.len()))
    }

    fn replace(&self, name: &str, data: Bytes) -> BoxFuture<'static, io::Result<()>> {
        self.let_go(name);
        let name = name.to_owned();
        self.inner.files.run(move |worker| worker.replace(&name, &data))
    }

    fn rename(&self, from: &str, to: &str) -> BoxFuture<'static, io::Result<()>> {
        self.let_go(from);
        self.let_go(to);
        let (from, to) = (from.to_owned(), to.to_owned());
        self.inner.files.run(move |worker| {
            fs::rename(worker.path(&from), worker.path(&to))?;
            worker.sync_parent(&to)?;
            worker.sync_parent(&from)
        })
    }

    fn remove(&self, name: &str) -> BoxFuture<'static, io::Result<()>> {
        self.let_go(name);
        let name = name.to_owned();
        self.inner.files.run(move |worker| match fs::remove_file(worker.path(&name)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            Err(error) => Err(error),
            Ok(()) => worker.sync_parent(&name),
        })
    }

    fn list(&self, dir: &str) -> BoxFuture<'static, io::Result<Vec<String>>> {
        let dir = dir.to_owned();
        self.inner.files.run(move |worker| {
            let entries = match fs::read_dir(worker.path(&dir)) {
                Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
                entries => entries?,
            };
            let mut names = Vec::new();
            for entry in entries {
                let entry = entry?;
                if entry.file_type()?.is_file() {
                    names.extend(entry.file_name().into_string().ok());
                }
            }
            names.sort();
            Ok(names)
        })
    }

    fn syncs(&self) -> u64 {
        self.inner.syncs.load(Ordering::Relaxed)
    }
}

type Job = Box<dyn FnOnce(&mut Worker) + Send>;

/// A thread and its queue. Dropped, it waits until what is queued is done.
#[derive(Debug)]
struct Lane {
    jobs: Option<mpsc::Sender<Job>>,
    thread: Option<thread::JoinHandle<()>>,
}

impl Lane {
    fn start(name: &str, root: PathBuf, syncs: Arc<AtomicU64>) -> io::Result<Self> {
        let (jobs, queue) = mpsc::channel::<Job>();
        let mut worker = Worker { root, syncs, open: Vec::new(), platform: platform::NATIVE };
        let thread = thread::Builder::new().name(name.into()).spawn(move || {
            for job in queue {
                job(&mut worker);
            }
        })?;
        Ok(Self { jobs: Some(jobs), thread: Some(thread) })
    }

    fn post(&self, job: Job) {
        if let Some(jobs) = &self.jobs {
            // Only a panic in the thread can have closed the queue; who waits is told by `run`.
            let _ = jobs.send(job);
        }
    }

    fn run<T: Send + 'static>(
        &self,
        work: impl FnOnce(&mut Worker) -> io::Result<T> + Send + 'static,
    ) -> BoxFuture<'static, io::Result<T>> {
        let (answer, result) = oneshot::channel();
        self.post(Box::new(move |worker| {
            // Nobody waiting is fine: the work was to be done all the same.
            let _ = answer.send(work(worker).map_err(no_room));
        }));
        Box::pin(async move { result.await.unwrap_or_else(|_| Err(io::Error::other("the disk's thread is gone"))) })
    }
}

impl Drop for Lane {
    fn drop(&mut self) {
        self.jobs = None;
        if let Some(thread) = self.thread.take() {
            let _ = thread.join();
        }
    }
}

/// A quota that is used up is a full disk like any other: whoever waits for room is to wait then, too.
fn no_room(error: io::Error) -> io::Error {
    match error.kind() {
        io::ErrorKind::QuotaExceeded => io::Error::new(io::ErrorKind::StorageFull, error),
        _ => error,
    }
}

/// A disk that has taken bytes and finds no room for them when they are synced has lost them. A log cannot wait for
/// room then: it does not know what else is gone.
fn too_late(error: io::Error) -> io::Error {
    match error.kind() {
        io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => io::Error::other(format!(
            "the disk has no room for what it had already taken ({error}): make room, then start this node again"
        )),
        _ => error,
    }
}

/// Whether a read failed because the disk no longer has what was written there.
fn is_lost(error: &io::Error) -> bool {
    Errno::from_io_error(error) == Some(Errno::IO)
}

/// Reads until `data` is full or the file ends, and says how much there was. A disk that is gone for a moment fails
/// every read and has lost nothing: it is asked once more when it `takes` what is written, and only then believed.
fn fill(
    data: &mut [u8],
    read_at: impl Fn(&mut [u8], usize) -> io::Result<usize>,
    takes: impl Fn() -> io::Result<()>,
) -> io::Result<usize> {
    let (mut read, mut failed) = (0, false);
    while read < data.len() {
        match read_at(&mut data[read..], read) {
            Ok(0) => break,
            Ok(n) => read += n,
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) if is_lost(&error) && !failed => {
                takes()?;
                failed = true;
            }
            Err(error) if is_lost(&error) => return Err(io::Error::new(io::ErrorKind::InvalidData, error)),
            Err(error) => return Err(error),
        }
    }
    Ok(read)
}

/// Writes to the lock's file what is there, down to the disk.
fn write_lock_again(lock: &Path) -> io::Result<()> {
    let file = OpenOptions::new().write(true).open(lock)?;
    file.write_all_at(std::process::id().to_string().as_bytes(), 0)?;
    file.sync_all()
}

struct Worker {
    root: PathBuf,
    syncs: Arc<AtomicU64>,
    /// The most recently opened last.
    open: Vec<(String, File)>,
    platform: &'static dyn Platform,
}

impl Worker {
    fn path(&self, name: &str) -> PathBuf {
        self.root.join(name)
    }

    fn handle(&mut self, name: &str) -> io::Result<&File> {
        if let Some(at) = self.open.iter().position(|(open, _)| open == name) {
            return Ok(&self.open[at].1);
        }
        let file = OpenOptions::new().read(true).write(true).open(self.path(name))?;
        if self.open.len() == OPEN_FILES {
            self.open.remove(0);
        }
        self.open.push((name.to_owned(), file));
        Ok(&self.open[self.open.len() - 1].1)
    }

    fn sync_data(&self, file: &File) -> io::Result<()> {
        self.syncs.fetch_add(1, Ordering::Relaxed);
        file.sync_data()
    }

    fn sync_all(&self, file: &File) -> io::Result<()> {
        self.syncs.fetch_add(1, Ordering::Relaxed);
        file.sync_all()
    }

    fn sync_parent(&self, name: &str) -> io::Result<()> {
        let path = self.path(name);
        self.sync_all(&File::open(path.parent().unwrap_or(&self.root))?)
    }

    /// Creates the directories above a file, each durable in its own.
    fn make_parent(&self, name: &str) -> io::Result<()> {
        let path = self.path(name);
        let parent = path.parent().unwrap_or(&self.root);
        let missing: Vec<&Path> = parent.ancestors().take_while(|dir| !dir.exists()).collect();
        for dir in missing.into_iter().rev() {
            fs::create_dir(dir)?;
            if let Some(above) = dir.parent() {
                self.sync_all(&File::open(above)?)?;
            }
        }
        Ok(())
    }

    fn write(&mut self, name: &str, offset: u64, data: &[u8], sync: bool) -> io::Result<()> {
        let (syncs, platform) = (self.syncs.clone(), self.platform);
        let file = self.handle(name)?;
        file.write_all_at(data, offset)?;
        if sync {
            syncs.fetch_add(1, Ordering::Relaxed);
            if name.starts_with(LOG_DIR) {
                return file.sync_data().map_err(too_late);
            }
            // Anything else is written whole once more, and may wait for room even then.
            file.sync_data()?;
            // It is seldom read again. Kept, a snapshot would take as much fresh memory as it is long, which costs
            // more than to write it. A file system that does not heed this loses nothing.
            platform.uncache(file, 0);
        }
        Ok(())
    }

    fn read(&mut self, name: &str, offset: u64, len: u64) -> io::Result<Vec<u8>> {
        let lock = self.path("LOCK");
        let file = self.handle(name)?;
        let there = file.metadata()?.len().saturating_sub(offset).min(len);
        let mut data = vec![0; there as usize];
        let read_at = |to: &mut [u8], at: usize| file.read_at(to, offset + at as u64);
        let read = fill(&mut data, read_at, || write_lock_again(&lock))?;
        data.truncate(read);
        Ok(data)
    }

    fn replace(&mut self, name: &str, data: &[u8]) -> io::Result<()> {
        self.make_parent(name)?;
        let path = self.path(name);
        let temporary = self.path(&format!("{name}{UNFINISHED}"));
        let written = File::create(&temporary).and_then(|mut file| {
            file.write_all(data)?;
            self.sync_all(&file)
        });
        if let Err(error) = written.and_then(|()| fs::rename(&temporary, &path)) {
            // Gives the space back; the error that matters is the first one.
            let _ = fs::remove_file(&temporary);
            return Err(error);
        }
        self.sync_parent(name)
    }

    fn create(&mut self, name: &str, len: u64) -> io::Result<()> {
        self.make_parent(name)?;
        let path = self.path(name);
        match OpenOptions::new().read(true).write(true).open(&path) {
            Ok(file) => {
                let there = file.metadata()?.len();
                if there < len
                    && let Err(error) = self.zeros(&file, there, len)
                {
                    file.set_len(there)?;
                    return Err(error);
                }
                // Whoever gave it its name may have been killed before that was durable.
                self.sync_parent(name)
            }
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                let temporary = self.path(&format!("{name}{UNFINISHED}"));
                let filled = File::create(&temporary).and_then(|file| {
                    if name.starts_with(LOG_DIR) {
                        self.platform.write_in_place(&file);
                    }
                    self.zeros(&file, 0, len)
                });
                if let Err(error) = filled.and_then(|()| fs::rename(&temporary, &path)) {
                    let _ = fs::remove_file(&temporary);
                    return Err(error);
                }
                self.sync_parent(name)
            }
            Err(error) => Err(error),
        }
    }

    /// Written, not only allocated: on a block that was never written the first write changes
    /// the file's metadata, and every sync pays for it.
    fn zeros(&self, file: &File, from: u64, to: u64) -> io::Result<()> {
        self.platform.ensure_room(file, from, to - from)?;
        let zeros = vec![0; ZEROS];
        let mut at = from;
        while at < to {
            let n = (to - at).min(ZEROS as u64);
            file.write_all_at(&zeros[..n as usize], at)?;
            at += n;
            if at < to {
                self.sync_data(file)?;
            }
        }
        self.sync_all(file)?;
        // Linux may cache the zeros in pieces as large as they were written, and then looks through a whole piece
        // for each block that is written over and synced. A file system that does not heed this loses nothing.
        self.platform.uncache(file, from);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_quota_that_is_used_up_is_a_full_disk() {
        let dir = tempfile::tempdir().unwrap();
        let lane = Lane::start("disk-test", dir.path().to_owned(), Arc::default()).unwrap();
        for (errno, kind) in
            [(Errno::DQUOT, io::ErrorKind::StorageFull), (Errno::ACCESS, io::ErrorKind::PermissionDenied)]
        {
            let failed = lane.run(move |_| Err::<(), _>(errno.into())).await.unwrap_err();
            assert_eq!(failed.kind(), kind, "{failed}");
        }
    }

    #[test]
    fn a_log_does_not_wait_for_room_when_a_sync_finds_none() {
        for errno in [Errno::NOSPC, Errno::DQUOT] {
            let error = too_late(errno.into());
            assert_eq!(error.kind(), io::ErrorKind::Other);
            assert!(error.to_string().contains("make room"), "{error}");
        }
        assert_eq!(too_late(Errno::ROFS.into()).kind(), io::ErrorKind::ReadOnlyFilesystem);
    }

    #[test]
    fn a_disk_that_is_gone_for_a_moment_has_lost_nothing() {
        let read = |failures: u32, takes: bool| {
            let left = std::cell::Cell::new(failures);
            let read_at = |to: &mut [u8], _: usize| match left.replace(left.get().saturating_sub(1)) {
                0 => Ok(to.len()),
                _ => Err(io::Error::from(Errno::IO)),
            };
            let write = || if takes { Ok(()) } else { Err(io::Error::from(Errno::IO)) };
            fill(&mut [0; 4], read_at, write).map_err(|error| error.kind())
        };
        assert_eq!(read(1, true), Ok(4), "it is back");
        assert_eq!(read(2, true), Err(io::ErrorKind::InvalidData), "it works, and does not have this");
        assert!(read(2, false).is_err_and(|kind| kind != io::ErrorKind::InvalidData), "it is still gone");
    }

    #[test]
    fn only_what_the_disk_has_lost_counts_as_lost() {
        assert!(is_lost(&Errno::IO.into()));
        for errno in [Errno::ACCESS, Errno::MFILE, Errno::NOMEM, Errno::NODEV] {
            assert!(!is_lost(&errno.into()), "{errno}");
        }
    }
}
