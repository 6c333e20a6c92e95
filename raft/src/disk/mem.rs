//! An in-memory disk with deterministic fault injection. Like a real disk, it can:
//!
//! - lose any subset of the unsynced 512-byte sectors in a crash;
//! - apply or drop a create, rename or remove that a crash interrupts;
//! - lose a directory entry that a killed process left unsynced;
//! - fail a write or a sync (after a failed sync, later syncs do not make the affected sectors durable);
//! - run out of space;
//! - add latency, using [`timer`] and therefore virtual time in the simulator.
//!
//! Synced data is lost or changed only on request, by methods such as [`MemDisk::flip`], [`MemDisk::cut`],
//! [`MemDisk::take`] and [`MemDisk::spoil`].

mod contents;

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt, io,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use bytes::Bytes;
use futures::future::BoxFuture;

use self::contents::{Contents, SECTOR, SavedSector};
use crate::{seam::Disk, timer};

/// Faults to inject. Calls are counted from when the faults are set: 1 is the next call.
#[derive(Clone, Debug, Default)]
pub struct Faults {
    /// The nth write fails after writing a random prefix.
    pub fail_write: Option<u64>,
    /// The nth sync fails.
    pub fail_sync: Option<u64>,
    /// The nth read fails.
    pub fail_read: Option<u64>,
    /// The nth write goes to a random sector of its file, overwriting the data there.
    pub misdirect: Option<u64>,
    /// Limit in bytes on the total size of all files. Exceeding it gives `StorageFull`.
    pub capacity: Option<u64>,
    /// Simulates copy-on-write: a write needs free space for all its bytes, even when it overwrites.
    pub copies: bool,
    /// Minimum and maximum read latency. A read returns the contents as of its start.
    pub read_delay: (Duration, Duration),
    /// Minimum and maximum latency of an unsynced write.
    pub write_delay: (Duration, Duration),
    /// Minimum and maximum latency of a sync, and of any operation that is durable on return.
    pub sync_delay: (Duration, Duration),
}

/// A node's in-memory disk, shared by its clones. It outlives the node: after [`crash`](Self::crash) or
/// [`kill`](Self::kill), [`Disk`] operations on existing handles fail, and [`boot`](Self::boot) gives a handle for the
/// restarted node. The inherent methods work on any handle.
#[derive(Clone)]
pub struct MemDisk {
    inner: Arc<Mutex<Inner>>,
    generation: u64,
}

#[derive(Clone, Default)]
struct Inner {
    files: BTreeMap<String, MemFile>,
    faults: Faults,
    random: u64,
    syncs: u64,
    /// Incremented by each crash or kill, which invalidates older handles and their operations in flight.
    generation: u64,
    /// Files with a failed write or sync in this generation.
    failed: BTreeSet<String>,
    /// Directory entries that are not yet durable, each with the generation that created it and, after a rename, the
    /// old name.
    new_names: BTreeMap<String, (u64, Option<String>)>,
}

/// A file's visible contents, and its durable contents where those differ.
#[derive(Clone, Default)]
struct MemFile {
    data: Contents,
    /// Sector → its contents at the last sync.
    unsynced: BTreeMap<usize, SavedSector>,
    /// Like `unsynced`, for sectors whose sync failed. Later syncs do not clear them.
    uncertain: BTreeMap<usize, SavedSector>,
    /// Sectors that cannot be read until they are written again.
    unreadable: BTreeSet<usize>,
    /// If set, reads return this instead of `data`. See [`MemDisk::cache`].
    cached: Option<Contents>,
}

impl MemDisk {
    pub fn new(seed: u64) -> Self {
        Self { inner: Arc::new(Mutex::new(Inner { random: seed, ..Inner::default() })), generation: 0 }
    }

    /// Returns a handle that is valid until the next crash or kill.
    pub fn boot(&self) -> Self {
        let generation = self.inner().generation;
        Self { inner: self.inner.clone(), generation }
    }

    /// Simulates a power failure. `seed` decides which unsynced sectors survive. Operations in flight fail, and the
    /// injected faults are cleared.
    pub fn crash(&self, seed: u64) {
        let mut inner = self.inner();
        inner.next_generation();
        inner.random ^= seed;
        let Inner { files, random, new_names, generation, .. } = &mut *inner;
        for (name, (created_in, before)) in std::mem::take(new_names) {
            // For names from the generation that ends now, `durable_change` has already made the random choice.
            if created_in + 1 < *generation
                && next(random).is_multiple_of(2)
                && let Some(file) = files.remove(&name)
                && let Some(before) = before
            {
                files.insert(before, file);
            }
        }
        for file in files.values_mut() {
            let unsynced = std::mem::take(&mut file.unsynced);
            let uncertain = std::mem::take(&mut file.uncertain);
            for (sector, old) in unsynced.into_iter().chain(uncertain) {
                if next(random).is_multiple_of(2) {
                    file.data.put_back(sector, &old);
                }
            }
        }
    }

    /// Simulates killing the process. The machine stays up, so all written data is kept.
    pub fn kill(&self) {
        self.inner().next_generation();
    }

    pub fn set_faults(&self, faults: Faults) {
        self.inner().faults = faults;
    }

    /// Sets [`Faults::read_delay`] without changing the other faults.
    pub fn delay_reads(&self, delay: (Duration, Duration)) {
        self.inner().faults.read_delay = delay;
    }

    /// Returns an independent disk with the same contents and an empty [cache](Self::cache).
    pub fn copy(&self) -> Self {
        let mut inner = self.inner().clone();
        inner.drop_caches();
        let generation = inner.generation;
        Self { inner: Arc::new(Mutex::new(inner)), generation }
    }

    /// Loads the file into the simulated page cache. This hides later [corruption](Self::flip) and [bad
    /// sectors](Self::spoil) from reads until the file is [evicted](Disk::uncache) or the node stops.
    pub fn cache(&self, name: &str) {
        if let Some(file) = self.inner().files.get_mut(name).filter(|file| file.unreadable.is_empty()) {
            file.cached.get_or_insert_with(|| file.data.clone());
        }
    }

    /// Corrupts a byte by XOR with `mask`. Returns `false` if the byte does not exist.
    pub fn flip(&self, name: &str, offset: usize, mask: u8) -> bool {
        let mut inner = self.inner();
        let Some(file) = inner.files.get_mut(name).filter(|file| offset < file.data.len()) else { return false };
        file.data.write(offset, &[file.data.read(offset..offset + 1)[0] ^ mask]);
        true
    }

    /// Makes the sector that contains `offset` unreadable until it is rewritten.
    pub fn spoil(&self, name: &str, offset: usize) {
        if let Some(file) = self.inner().files.get_mut(name) {
            file.unreadable.insert(offset / SECTOR);
        }
    }

    /// Undoes [`spoil`](Self::spoil) for all sectors.
    pub fn unspoil(&self) {
        self.inner().files.values_mut().for_each(|file| file.unreadable.clear());
    }

    /// Zeroes the file from `offset` on, keeping its length.
    pub fn cut(&self, name: &str, offset: usize) {
        if let Some(file) = self.inner().files.get_mut(name) {
            let len = file.data.len();
            file.data.truncate(offset);
            file.data.grow(len);
        }
    }

    /// Truncates the file at `offset`. A later crash does not restore the removed part.
    pub fn shorten(&self, name: &str, offset: usize) {
        let mut inner = self.inner();
        let Some(file) = inner.files.get_mut(name) else { return };
        file.data.truncate(offset);
        for sectors in [&mut file.unsynced, &mut file.uncertain] {
            sectors.retain(|sector, _| sector * SECTOR < offset);
            for (sector, old) in sectors {
                old.truncate(offset - sector * SECTOR);
            }
        }
    }

    /// Moves the matching files to a new disk and returns it.
    pub fn take(&self, which: impl Fn(&str) -> bool) -> Self {
        let (taken, mut inner) = (Self::new(0), self.inner());
        (taken.inner().files, inner.files) =
            std::mem::take(&mut inner.files).into_iter().partition(|(name, _)| which(name));
        inner.new_names.retain(|name, _| !which(name));
        taken
    }

    /// Restores the files removed by [`take`](Self::take).
    pub fn put_back(&self, taken: &Self) {
        let mut files = std::mem::take(&mut taken.inner().files);
        self.inner().files.append(&mut files);
    }

    /// Returns the file's contents, including unsynced writes and bypassing the [cache](Self::cache).
    pub fn contents(&self, name: &str) -> Option<Vec<u8>> {
        self.inner().files.get(name).map(|file| file.data.read(0..usize::MAX))
    }

    /// Total size of all files in bytes.
    pub fn used(&self) -> u64 {
        self.inner().files.values().map(|file| file.data.len() as u64).sum()
    }

    /// Files with a failed write or sync since the last [`crash`](Self::crash) or [`kill`](Self::kill).
    pub fn failed(&self) -> Vec<String> {
        self.inner().failed.iter().cloned().collect()
    }

    /// Names of all files, sorted.
    pub fn names(&self) -> Vec<String> {
        self.inner().files.keys().cloned().collect()
    }

    fn inner(&self) -> MutexGuard<'_, Inner> {
        self.inner.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Locks the disk, or fails if a crash or kill has invalidated this handle.
    fn lock_if_current(&self) -> io::Result<MutexGuard<'_, Inner>> {
        let inner = self.inner();
        inner.check_generation(self.generation)?;
        Ok(inner)
    }

    /// Applies `change` and syncs the directory of `name`. A crash before completion leaves the change either applied
    /// or not. For a rename, `before` is the old name.
    fn durable_change(
        &self,
        name: &str,
        before: Option<&str>,
        change: impl FnOnce(&mut Inner) -> io::Result<()> + Send + 'static,
    ) -> BoxFuture<'static, io::Result<()>> {
        let disk = self.clone();
        let generation = self.generation;
        let mut inner = match self.lock_if_current() {
            Ok(inner) => inner,
            Err(error) => return Box::pin(async move { Err(error) }),
        };
        let spread = inner.faults.sync_delay;
        let delay = inner.delay(spread);
        let early = next(&mut inner.random).is_multiple_of(2);
        inner.syncs += 1;
        let is_new = !inner.files.contains_key(name);
        let (done, change) = if early { (Some(change(&mut inner)), None) } else { (None, Some(change)) };
        if is_new && inner.files.contains_key(name) {
            inner.new_names.insert(name.to_owned(), (generation, before.map(str::to_owned)));
        }
        drop(inner);
        let dir = dir_of(name).to_owned();
        Box::pin(async move {
            wait(delay).await;
            let mut inner = disk.inner();
            inner.check_generation(generation)?;
            inner.new_names.retain(|name, _| dir_of(name) != dir);
            match (done, change) {
                (Some(done), _) => done,
                (None, Some(change)) => change(&mut inner),
                (None, None) => Ok(()),
            }
        })
    }

    fn with_file<T: Send + 'static>(
        &self,
        name: &str,
        what: impl FnOnce(&MemFile) -> T,
    ) -> BoxFuture<'static, io::Result<T>> {
        let found =
            self.lock_if_current().and_then(|inner| inner.files.get(name).map(what).ok_or_else(|| missing(name)));
        Box::pin(async move { found })
    }
}

impl Inner {
    fn delay(&mut self, (least, most): (Duration, Duration)) -> Duration {
        let spread = most.saturating_sub(least).as_nanos() as u64;
        let extra = if spread == 0 { 0 } else { next(&mut self.random) % (spread + 1) };
        least + Duration::from_nanos(extra)
    }

    fn check_generation(&self, generation: u64) -> io::Result<()> {
        if self.generation == generation { Ok(()) } else { Err(io::Error::other("this node has crashed")) }
    }

    fn next_generation(&mut self) {
        self.generation += 1;
        self.faults = Faults::default();
        self.failed.clear();
        self.drop_caches();
    }

    fn drop_caches(&mut self) {
        self.files.values_mut().for_each(|file| file.cached = None);
    }

    fn check_space(&self, more: usize) -> io::Result<()> {
        let used = || self.files.values().map(|file| file.data.len()).sum::<usize>();
        match self.faults.capacity {
            Some(capacity) if more > 0 && (used() + more) as u64 > capacity => Err(io::ErrorKind::StorageFull.into()),
            _ => Ok(()),
        }
    }

    fn write(&mut self, name: &str, offset: usize, data: &[u8]) -> io::Result<()> {
        let failing = counted_down(&mut self.faults.fail_write);
        let old_len = self.files.get(name).ok_or_else(|| missing(name))?.data.len();
        let copied = if self.faults.copies { data.len() } else { 0 };
        self.check_space((offset + data.len()).saturating_sub(old_len).max(copied))?;
        let offset = if counted_down(&mut self.faults.misdirect) && old_len > data.len() {
            next(&mut self.random) as usize % (old_len - data.len()) / SECTOR * SECTOR
        } else {
            offset
        };
        let keep = if failing { next(&mut self.random) as usize % (data.len() + 1) } else { data.len() };
        if let Some(file) = self.files.get_mut(name) {
            file.write(offset, &data[..keep]);
        }
        if failing {
            self.failed.insert(name.to_owned());
            return Err(io::Error::other("injected: the write failed"));
        }
        Ok(())
    }

    fn sync(&mut self, name: &str) -> io::Result<()> {
        self.syncs += 1;
        let failing = counted_down(&mut self.faults.fail_sync);
        let file = self.files.get_mut(name).ok_or_else(|| missing(name))?;
        let settled = std::mem::take(&mut file.unsynced);
        if failing {
            for (sector, old) in settled {
                file.uncertain.entry(sector).or_insert(old);
            }
            self.failed.insert(name.to_owned());
            return Err(io::Error::other("injected: the sync failed"));
        }
        Ok(())
    }
}

impl MemFile {
    fn write(&mut self, offset: usize, data: &[u8]) {
        if data.is_empty() {
            return;
        }
        let end = offset + data.len();
        self.data.grow(end);
        for sector in offset / SECTOR..=(end - 1) / SECTOR {
            self.unreadable.remove(&sector);
            if !self.unsynced.contains_key(&sector) {
                // Rewriting a sector whose sync failed lets the next sync make it durable.
                let durable = self.uncertain.remove(&sector);
                self.unsynced.insert(sector, durable.unwrap_or_else(|| self.data.keep(sector)));
            }
        }
        self.copies().for_each(|copy| copy.write(offset, data));
    }

    fn copies(&mut self) -> impl Iterator<Item = &mut Contents> {
        self.cached.iter_mut().chain([&mut self.data])
    }
}

impl Disk for MemDisk {
    fn create(&self, name: &str, len: u64) -> BoxFuture<'static, io::Result<()>> {
        let file = name.to_owned();
        self.durable_change(name, None, move |inner| {
            let old_len = inner.files.get(&file).map_or(0, |file| file.data.len());
            inner.check_space((len as usize).saturating_sub(old_len))?;
            inner.files.entry(file).or_default().copies().for_each(|copy| copy.grow(len as usize));
            Ok(())
        })
    }

    fn write(&self, name: &str, offset: u64, data: Bytes, sync: bool) -> BoxFuture<'static, io::Result<()>> {
        let disk = self.clone();
        let name = name.to_owned();
        let generation = self.generation;
        let mut inner = match self.lock_if_current() {
            Ok(inner) => inner,
            Err(error) => return Box::pin(async move { Err(error) }),
        };
        let spread = if sync { inner.faults.sync_delay } else { inner.faults.write_delay };
        let delay = inner.delay(spread);
        // The write is visible now and durable after the delay. A crash in between tears it.
        let written = inner.write(&name, offset as usize, &data);
        drop(inner);
        Box::pin(async move {
            wait(delay).await;
            let mut inner = disk.inner();
            inner.check_generation(generation)?;
            written?;
            if sync { inner.sync(&name) } else { Ok(()) }
        })
    }

    fn read(&self, name: &str, offset: u64, len: u64) -> BoxFuture<'static, io::Result<Vec<u8>>> {
        let mut delay = Duration::ZERO;
        if let Ok(mut inner) = self.lock_if_current() {
            if counted_down(&mut inner.faults.fail_read) {
                return Box::pin(async { Err(io::Error::other("injected: the read failed")) });
            }
            let spread = inner.faults.read_delay;
            delay = inner.delay(spread);
        }
        let read = self.with_file(name, |file| {
            let from = (offset as usize).min(file.data.len());
            let to = from.saturating_add(len as usize).min(file.data.len());
            if let Some(cached) = &file.cached {
                return Ok(cached.read(from..to));
            }
            if file.unreadable.range(from / SECTOR..to.div_ceil(SECTOR)).next().is_some() {
                return Err(io::Error::new(io::ErrorKind::InvalidData, "injected: the disk has lost a sector"));
            }
            Ok(file.data.read(from..to))
        });
        Box::pin(async move {
            wait(delay).await;
            read.await?
        })
    }

    fn uncache(&self, name: &str) {
        if let Ok(mut inner) = self.lock_if_current()
            && let Some(file) = inner.files.get_mut(name)
        {
            file.cached = None;
        }
    }

    fn len(&self, name: &str) -> BoxFuture<'static, io::Result<u64>> {
        self.with_file(name, |file| file.data.len() as u64)
    }

    fn replace(&self, name: &str, data: Bytes) -> BoxFuture<'static, io::Result<()>> {
        let file = name.to_owned();
        self.durable_change(name, None, move |inner| {
            inner.check_space(data.len())?;
            let mut new = MemFile::default();
            new.data.write(0, &data);
            inner.files.insert(file, new);
            Ok(())
        })
    }

    fn rename(&self, from: &str, to: &str) -> BoxFuture<'static, io::Result<()>> {
        let (old, new) = (from.to_owned(), to.to_owned());
        self.durable_change(to, Some(from), move |inner| {
            let file = inner.files.remove(&old).ok_or_else(|| missing(&old))?;
            inner.files.insert(new, file);
            Ok(())
        })
    }

    fn remove(&self, name: &str) -> BoxFuture<'static, io::Result<()>> {
        let file = name.to_owned();
        self.durable_change(name, None, move |inner| {
            inner.files.remove(&file);
            Ok(())
        })
    }

    fn list(&self, dir: &str) -> BoxFuture<'static, io::Result<Vec<String>>> {
        let prefix = if dir.is_empty() { String::new() } else { format!("{dir}/") };
        let names = self.lock_if_current().map(|inner| {
            let below = inner.files.keys().filter_map(|name| name.strip_prefix(prefix.as_str()));
            below.filter(|name| !name.contains('/')).map(str::to_owned).collect()
        });
        Box::pin(async move { names })
    }

    fn syncs(&self) -> u64 {
        self.inner().syncs
    }
}

impl fmt::Debug for MemDisk {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("MemDisk").field("files", &self.names()).finish_non_exhaustive()
    }
}

fn missing(name: &str) -> io::Error {
    io::Error::new(io::ErrorKind::NotFound, format!("{name}: no such file"))
}

fn dir_of(name: &str) -> &str {
    name.rsplit_once('/').map_or("", |(dir, _)| dir)
}

async fn wait(delay: Duration) {
    if !delay.is_zero() {
        timer::sleep(delay).await;
    }
}

fn counted_down(counter: &mut Option<u64>) -> bool {
    let due = *counter == Some(1);
    *counter = counter.map(|n| n.saturating_sub(1)).filter(|n| *n > 0);
    due
}

/// splitmix64, which gives the same sequence on every platform and in every release.
fn next(state: &mut u64) -> u64 {
    *state = state.wrapping_add(0x9E37_79B9_7F4A_7C15);
    let mut z = *state;
    z = (z ^ (z >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
    z = (z ^ (z >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
    z ^ (z >> 31)
}
