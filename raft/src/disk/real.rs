//! A [`Disk`] backed by a directory of real files.
//!
//! Three threads do the blocking I/O, each in call order. One writes to `wal/`, so that a batch costs one wake-up and
//! never queues behind other work. One preallocates files, which is slow. The third does everything else.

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
use futures::{FutureExt, executor::block_on, future::BoxFuture};
use rustix::io::Errno;
use thiserror::Error;
use tokio::sync::oneshot;

use self::platform::Platform;
use crate::seam::Disk;

/// Writes below this directory have a thread of their own.
const LOG_DIR: &str = "wal/";
/// Bytes zero-filled between syncs. A log sync waits for all earlier writes to the disk, and a few megabytes of them
/// take as long as dozens of log syncs.
const ZERO_FILL_BYTES: usize = 256 << 10;
/// Offloaded work gets about a quarter of a core that it shares with a busy thread.
const OFFLOAD_NICENESS: i32 = 5;
/// Maximum number of file handles that each thread caches.
const OPEN_FILES: usize = 8;
/// Suffix of a temporary file, which is renamed once it is complete.
const TEMP_SUFFIX: &str = ".new";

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

/// Field order matters: the lanes finish their work on drop before the lock is released.
#[derive(Debug)]
struct Inner {
    log: Lane,
    files: Lane,
    prepare: Lane,
    syncs: Arc<AtomicU64>,
    _lock: File,
}

impl RealDisk {
    /// Creates the directory if necessary, locks it, and removes temporary files left by a killed process.
    ///
    /// # Errors
    /// Fails if another process holds the lock, or if the directory cannot be created or locked.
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
        // Overwrite before truncating: on a full disk, a freed block might not be available again.
        let pid = std::process::id().to_string();
        lock.write_all(pid.as_bytes()).and_then(|()| lock.set_len(pid.len() as u64)).map_err(failed)?;
        remove_unfinished(&root);
        let syncs = Arc::new(AtomicU64::new(0));
        let lane = |name: &str| Lane::start(name, root.clone(), syncs.clone()).map_err(failed);
        let (log, files, prepare) = (lane("disk-log")?, lane("disk-files")?, lane("disk-prepare")?);
        Ok(Self { inner: Arc::new(Inner { log, files, prepare, syncs, _lock: lock }) })
    }

    /// Returns the id of the process that holds the directory's lock, if any. Changes nothing.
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

    /// Makes the threads close their cached handles for `name`.
    fn close_handles(&self, name: &str) {
        for lane in [&self.inner.log, &self.inner.files] {
            let name = name.to_owned();
            lane.post(Box::new(move |worker| worker.open.retain(|(open, _)| *open != name)));
        }
    }
}

/// Removes temporary files from `root` and its direct subdirectories. Errors, such as an unreadable `lost+found`, are
/// ignored because leftovers only waste space.
fn remove_unfinished(root: &Path) {
    let entries = |dir: &Path| fs::read_dir(dir).into_iter().flatten().flatten().map(|entry| entry.path());
    let below = entries(root).filter(|path| path.is_dir()).flat_map(|dir| entries(&dir));
    for path in entries(root).chain(below) {
        if path.as_os_str().as_encoded_bytes().ends_with(TEMP_SUFFIX.as_bytes()) {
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
            // A cached handle would hide that the file has been deleted.
            worker.open.retain(|(open, _)| *open != name);
            if let Ok(file) = File::open(worker.path(&name)) {
                // Only a hint, which the file system may ignore.
                worker.platform.uncache(&file, 0);
            }
        }));
    }

    fn len(&self, name: &str) -> BoxFuture<'static, io::Result<u64>> {
        let name = name.to_owned();
        self.inner.files.run(move |worker| Ok(fs::metadata(worker.path(&name))?.len()))
    }

    fn replace(&self, name: &str, data: Bytes) -> BoxFuture<'static, io::Result<()>> {
        self.close_handles(name);
        let name = name.to_owned();
        self.inner.files.run(move |worker| worker.replace(&name, &data))
    }

    fn rename(&self, from: &str, to: &str) -> BoxFuture<'static, io::Result<()>> {
        self.close_handles(from);
        self.close_handles(to);
        let (from, to) = (from.to_owned(), to.to_owned());
        self.inner.files.run(move |worker| {
            fs::rename(worker.path(&from), worker.path(&to))?;
            worker.sync_parent(&to)?;
            worker.sync_parent(&from)
        })
    }

    fn remove(&self, name: &str) -> BoxFuture<'static, io::Result<()>> {
        self.close_handles(name);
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

    fn offload(&self, work: BoxFuture<'static, ()>) -> BoxFuture<'static, ()> {
        let (sender, receiver) = mpsc::channel();
        let run = move || {
            // Elsewhere this would lower the whole process. A failure leaves the usual priority.
            if cfg!(target_os = "linux") {
                let _ = rustix::process::nice(OFFLOAD_NICENESS);
            }
            receiver.into_iter().for_each(block_on);
        };
        if thread::Builder::new().name("snapshot".into()).spawn(run).is_err() {
            return work;
        }
        let (work, done) = work.remote_handle();
        sender.send(work).expect("the thread waits for its work");
        done.boxed()
    }
}

type Job = Box<dyn FnOnce(&mut Worker) + Send>;

/// An I/O thread and its queue. Dropping it waits for the queued jobs.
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
            // The queue closes only if the thread panics, which `run` reports to the caller.
            let _ = jobs.send(job);
        }
    }

    fn run<T: Send + 'static>(
        &self,
        work: impl FnOnce(&mut Worker) -> io::Result<T> + Send + 'static,
    ) -> BoxFuture<'static, io::Result<T>> {
        let (answer, result) = oneshot::channel();
        self.post(Box::new(move |worker| {
            // The operation must run even if the caller has dropped its future.
            let _ = answer.send(work(worker).map_err(quota_as_full));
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

/// Maps an exceeded quota to `StorageFull`, so that callers wait for space in both cases.
fn quota_as_full(error: io::Error) -> io::Error {
    match error.kind() {
        io::ErrorKind::QuotaExceeded => io::Error::new(io::ErrorKind::StorageFull, error),
        _ => error,
    }
}

/// Makes an out-of-space error from a log sync fatal. The file system has dropped data that it had accepted, and the
/// log cannot tell how much, so it must not wait and retry.
fn full_as_fatal(error: io::Error) -> io::Error {
    match error.kind() {
        io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => io::Error::other(format!(
            "the disk has no room for what it had already taken ({error}): make room, then start this node again"
        )),
        _ => error,
    }
}

/// Whether a read error indicates lost data (`EIO`).
fn is_lost(error: &io::Error) -> bool {
    Errno::from_io_error(error) == Some(Errno::IO)
}

/// Reads until `data` is full or the file ends, and returns the number of bytes read.
///
/// A briefly detached disk fails every read without having lost data. `EIO` therefore counts as data loss only if it
/// recurs after `probe_write` has shown that the disk works.
fn fill(
    data: &mut [u8],
    read_at: impl Fn(&mut [u8], usize) -> io::Result<usize>,
    probe_write: impl Fn() -> io::Result<()>,
) -> io::Result<usize> {
    let (mut read, mut failed) = (0, false);
    while read < data.len() {
        match read_at(&mut data[read..], read) {
            Ok(0) => break,
            Ok(n) => read += n,
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) if is_lost(&error) && !failed => {
                probe_write()?;
                failed = true;
            }
            Err(error) if is_lost(&error) => return Err(io::Error::new(io::ErrorKind::InvalidData, error)),
            Err(error) => return Err(error),
        }
    }
    Ok(read)
}

/// Probes the disk by rewriting and syncing the lock file.
fn rewrite_lock(lock: &Path) -> io::Result<()> {
    let file = OpenOptions::new().write(true).open(lock)?;
    file.write_all_at(std::process::id().to_string().as_bytes(), 0)?;
    file.sync_all()
}

struct Worker {
    root: PathBuf,
    syncs: Arc<AtomicU64>,
    /// Cached handles, in the order in which they were opened.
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

    /// Creates the file's missing parent directories, syncing each new directory entry.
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
        if !(sync && name.starts_with(LOG_DIR) && platform.write_direct(file, data, offset)?) {
            file.write_all_at(data, offset)?;
        }
        if sync {
            syncs.fetch_add(1, Ordering::Relaxed);
            if name.starts_with(LOG_DIR) {
                return file.sync_data().map_err(full_as_fatal);
            }
            // Other files are rewritten in full after a failure, so `StorageFull` stays retryable.
            file.sync_data()?;
            // These files are rarely read again. Caching a snapshot would take its size in fresh pages, which costs
            // more than writing it. The file system may ignore the hint.
            platform.uncache(file, 0);
        }
        Ok(())
    }

    fn read(&mut self, name: &str, offset: u64, len: u64) -> io::Result<Vec<u8>> {
        let lock = self.path("LOCK");
        let file = self.handle(name)?;
        let existing = file.metadata()?.len().saturating_sub(offset).min(len);
        let mut data = vec![0; existing as usize];
        let read_at = |to: &mut [u8], at: usize| file.read_at(to, offset + at as u64);
        let read = fill(&mut data, read_at, || rewrite_lock(&lock))?;
        data.truncate(read);
        Ok(data)
    }

    fn replace(&mut self, name: &str, data: &[u8]) -> io::Result<()> {
        self.make_parent(name)?;
        let path = self.path(name);
        let temporary = self.path(&format!("{name}{TEMP_SUFFIX}"));
        let written = File::create(&temporary).and_then(|mut file| {
            file.write_all(data)?;
            self.sync_all(&file)
        });
        if let Err(error) = written.and_then(|()| fs::rename(&temporary, &path)) {
            // Free the space, but report the original error.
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
                let existing = file.metadata()?.len();
                if existing < len
                    && let Err(error) = self.zeros(&file, existing, len)
                {
                    file.set_len(existing)?;
                    return Err(error);
                }
                // The process that created the file may have been killed before it synced the directory.
                self.sync_parent(name)
            }
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                let temporary = self.path(&format!("{name}{TEMP_SUFFIX}"));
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

    /// Zero-fills `from..to`. Allocating is not enough: the first write to an unwritten extent changes the file's
    /// metadata, which would slow down every sync.
    fn zeros(&self, file: &File, from: u64, to: u64) -> io::Result<()> {
        self.platform.ensure_space(file, from, to - from)?;
        let zeros = vec![0; ZERO_FILL_BYTES];
        let mut at = from;
        while at < to {
            let n = (to - at).min(ZERO_FILL_BYTES as u64);
            file.write_all_at(&zeros[..n as usize], at)?;
            at += n;
            if at < to {
                self.sync_data(file)?;
            }
        }
        self.sync_all(file)?;
        // Linux may cache the zeros in folios as large as the writes, and then scans a whole folio for each block that
        // is overwritten and synced. The file system may ignore the hint.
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

    #[tokio::test]
    async fn a_read_sees_whole_blocks_and_parts_of_blocks_of_the_log() {
        let dir = tempfile::tempdir().unwrap();
        let (disk, mut expected) = (RealDisk::open(dir.path().to_owned()).unwrap(), vec![0; 16_384]);
        disk.create("wal/a", 16_384).await.unwrap();
        for (byte, (offset, len)) in (1..).zip([(4_096, 8_192), (4_000, 200), (0, 4_096), (8_192, 100)]) {
            disk.write("wal/a", offset as u64, vec![byte; len].into(), true).await.unwrap();
            expected[offset..offset + len].fill(byte);
            assert!(disk.read("wal/a", 0, 16_384).await.unwrap() == expected, "{len} bytes at {offset}");
        }
    }

    #[test]
    fn a_full_disk_during_a_log_sync_is_fatal() {
        for errno in [Errno::NOSPC, Errno::DQUOT] {
            let error = full_as_fatal(errno.into());
            assert_eq!(error.kind(), io::ErrorKind::Other);
            assert!(error.to_string().contains("make room"), "{error}");
        }
        assert_eq!(full_as_fatal(Errno::ROFS.into()).kind(), io::ErrorKind::ReadOnlyFilesystem);
    }

    #[test]
    fn a_transient_read_failure_is_not_data_loss() {
        let read = |failures: u32, probe_write: bool| {
            let left = std::cell::Cell::new(failures);
            let read_at = |to: &mut [u8], _: usize| match left.replace(left.get().saturating_sub(1)) {
                0 => Ok(to.len()),
                _ => Err(io::Error::from(Errno::IO)),
            };
            let write = || if probe_write { Ok(()) } else { Err(io::Error::from(Errno::IO)) };
            fill(&mut [0; 4], read_at, write).map_err(|error| error.kind())
        };
        assert_eq!(read(1, true), Ok(4), "a transient failure");
        assert_eq!(read(2, true), Err(io::ErrorKind::InvalidData), "the data is lost");
        assert!(read(2, false).is_err_and(|kind| kind != io::ErrorKind::InvalidData), "the disk is detached");
    }

    #[test]
    fn only_eio_counts_as_data_loss() {
        assert!(is_lost(&Errno::IO.into()));
        for errno in [Errno::ACCESS, Errno::MFILE, Errno::NOMEM, Errno::NODEV] {
            assert!(!is_lost(&errno.into()), "{errno}");
        }
    }
}
