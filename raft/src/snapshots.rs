//! Snapshot files for this node's groups. A read returns a complete, verified snapshot or an error that names the file.
//! The contents are opaque here: the machine interprets the body, and the Raft adapter the log id and membership.
//!
//! ```text
//! snapshots/<group>-<index>-<term>.snap, all integers little-endian:
//!  0 magic "STAKESNP"       16 index u64          72 length of the log id u32
//!  8 version u16            24 term u64           76 length of the membership u32
//! 10 group u16              32 body length u64    80 log id | membership | zeros
//! 12 crc32c of 0..12        40 blake3 of the      next multiple of 4096: body
//!    and 16..80 + ids          body, 32 bytes
//! ```
//!
//! A snapshot is written to a `.tmp` file, body first and header last. It is then synced and renamed, and the directory
//! is synced. The log may purge the entries that it covers only after [`Writer::finish`] has returned.
//!
//! A body can be hundreds of megabytes and the runtime has one thread, so it is read, hashed and flushed in chunks,
//! yielding in between.

use std::{
    collections::BTreeMap,
    io,
    sync::{
        Arc, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicU64, Ordering},
    },
};

use bytes::Bytes;
use thiserror::Error;
use tokio::sync::{OwnedRwLockReadGuard, RwLock};

use crate::{
    disk::{self, PIECE},
    limit, reached,
    seam::Disk,
    wal::Group,
};

const MAGIC: &[u8; 8] = b"STAKESNP";
const VERSION: u16 = 1;
const FIXED: usize = 80;
const BLOCK: u64 = 4096;
/// Limit on the combined size of log id and membership. A header that claims more is corrupt.
const IDS_BYTES_MAX: usize = 1 << 20;
/// Body bytes written between syncs. One large sync would delay the log's syncs.
const SYNC_INTERVAL_BYTES: u64 = 1 << 20;

/// A snapshot's metadata.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SnapshotMeta {
    /// Index and term of the last log entry it contains.
    pub index: u64,
    pub term: u64,
    /// That entry's log id, as the adapter encodes it.
    pub log_id: Bytes,
    /// The membership at that entry, as the adapter encodes it.
    pub membership: Bytes,
}

#[derive(Debug, Error)]
pub enum SnapshotError {
    #[error("{file}: {source}")]
    Io { file: String, source: io::Error },
    #[error("{file} is damaged ({what})")]
    Damaged { file: String, what: String },
    #[error(
        "{file} was written in format {found}, and this program knows formats up to {VERSION}: run the newer program on this directory"
    )]
    Newer { file: String, found: u16 },
}

/// Completed snapshots, by group, index and term.
type Listing = BTreeMap<Group, BTreeMap<(u64, u64), Listed>>;

#[derive(Clone, Debug, Default)]
struct Listed {
    /// The metadata and body size. `None` and 0 until the header has been read or written.
    meta: Option<SnapshotMeta>,
    bytes: u64,
    /// Read-locked by each [`Held`].
    holders: Arc<RwLock<()>>,
}

/// Keeps a snapshot's file from being removed until it is read or this guard is dropped, since new snapshots may arrive
/// faster than the disk reads one. Pruning waits for the guard, so old files do not accumulate.
#[derive(Debug)]
pub(crate) struct Held {
    pub meta: SnapshotMeta,
    store: SnapshotStore,
    group: Group,
    _guard: OwnedRwLockReadGuard<()>,
}

impl Held {
    /// Reads and verifies the body.
    ///
    /// # Errors
    /// See [`SnapshotStore::read`].
    pub async fn read(self) -> Result<Vec<u8>, SnapshotError> {
        let read = self.store.read_file(self.group, (self.meta.index, self.meta.term), Purpose::Use).await;
        read.map(|(_, body)| body).map_err(|error| self.store.count_damage(error))
    }
}

/// Why a snapshot is being read.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Purpose {
    /// Verify the body and return it.
    Use,
    /// Verify the body and discard it.
    Verify,
    /// Like `Verify`, at a limited rate.
    Scrub,
}

/// The snapshots in one directory; clones share it.
#[derive(Clone)]
pub struct SnapshotStore {
    disk: Arc<dyn Disk>,
    dir: Arc<str>,
    listing: Arc<Mutex<Listing>>,
    attempts: Arc<AtomicU64>,
    damage_found: Arc<AtomicU64>,
}

impl SnapshotStore {
    /// Lists the snapshots, syncs their directory entries and removes unfinished files.
    ///
    /// # Errors
    /// Returns any disk error.
    pub async fn open(disk: Arc<dyn Disk>, dir: &str) -> Result<Self, SnapshotError> {
        let names = disk.list(dir).await.map_err(failed(dir))?;
        // A killed process may have renamed a snapshot without syncing the directory. Calling `create` on any file
        // syncs it.
        if let Some(any) = names.iter().find(|name| parse(name).is_some()) {
            let file = format!("{dir}/{any}");
            disk.create(&file, 0).await.map_err(failed(&file))?;
        }
        let mut listing = Listing::new();
        for name in names {
            if let Some((group, id)) = parse(&name) {
                listing.entry(group).or_default().insert(id, Listed::default());
            } else if name.ends_with(".tmp") {
                let file = format!("{dir}/{name}");
                disk.remove(&file).await.map_err(failed(&file))?;
            }
        }
        Ok(Self {
            disk,
            dir: dir.into(),
            listing: Arc::new(Mutex::new(listing)),
            attempts: Arc::default(),
            damage_found: Arc::default(),
        })
    }

    /// Whether there is a snapshot in `dir`. Changes nothing, unlike [`Self::open`].
    pub(crate) async fn any_in(disk: &dyn Disk, dir: &str) -> io::Result<bool> {
        Ok(disk.list(dir).await?.iter().any(|name| parse(name).is_some()))
    }

    /// Starts writing a snapshot, which is invisible until [`Writer::finish`].
    ///
    /// # Errors
    /// Returns any disk error.
    pub async fn begin(&self, group: Group, meta: SnapshotMeta) -> Result<Writer, SnapshotError> {
        let attempt = self.attempts.fetch_add(1, Ordering::Relaxed);
        let file = format!("{}/{group}-{}-{}.{attempt}.tmp", self.dir, meta.index, meta.term);
        let body_at = body_at(meta.log_id.len() + meta.membership.len());
        self.disk.create(&file, body_at).await.map_err(failed(&file))?;
        let hasher = Box::new(blake3::Hasher::new());
        Ok(Writer { store: self.clone(), group, meta, file, body_at, written: 0, synced: 0, hasher })
    }

    /// Returns the metadata of the group's newest snapshot, verifying only the header.
    ///
    /// # Errors
    /// Fails if the header is damaged or has a newer format, or on a disk error.
    pub async fn latest(&self, group: Group) -> Result<Option<SnapshotMeta>, SnapshotError> {
        let Some(id) = self.newest(group) else { return Ok(None) };
        let header = self.header(group, id).await?;
        Ok(Some(header.meta))
    }

    /// Whether this is the group's newest snapshot.
    pub fn has(&self, group: Group, snapshot: &SnapshotMeta) -> bool {
        self.newest(group) == Some((snapshot.index, snapshot.term))
    }

    /// Holds the group's newest snapshot for a later read, without I/O. Returns `None` if there is none, or if its
    /// header has not been read or written since the store was opened.
    pub(crate) fn hold(&self, group: Group) -> Option<Held> {
        let Listed { meta, holders, .. } = self.listing().get(&group)?.values().next_back()?.clone();
        Some(Held { meta: meta?, store: self.clone(), group, _guard: holders.try_read_owned().ok()? })
    }

    /// Reads and verifies the group's newest snapshot.
    ///
    /// # Errors
    /// Fails if the snapshot is damaged or has a newer format, or on a disk error.
    pub async fn read(&self, group: Group) -> Result<Option<(SnapshotMeta, Vec<u8>)>, SnapshotError> {
        self.read_newest(group, Purpose::Use).await
    }

    /// Verifies the group's newest snapshot, keeping only one chunk of the body in memory at a time.
    ///
    /// # Errors
    /// See [`read`](Self::read).
    pub async fn verify(&self, group: Group) -> Result<Option<SnapshotMeta>, SnapshotError> {
        Ok(self.read_newest(group, Purpose::Verify).await?.map(|(meta, _)| meta))
    }

    /// Verifies the group's newest snapshot at a limited rate, bypassing the page cache. A snapshot that replaces it
    /// meanwhile is left for the next scrub, since new ones may arrive faster than this reads.
    ///
    /// # Errors
    /// See [`read`](Self::read).
    pub async fn scrub(&self, group: Group) -> Result<(), SnapshotError> {
        let Some(id) = self.newest(group) else { return Ok(()) };
        let file = self.file(group, id);
        self.disk.uncache(&file);
        let read = self.read_unless_replaced(group, id, Purpose::Scrub).await;
        self.disk.uncache(&file);
        read.map(|_| ())
    }

    /// Number of times a read has found a snapshot damaged or deleted.
    pub fn damage_found(&self) -> u64 {
        self.damage_found.load(Ordering::Relaxed)
    }

    /// Reads the newest snapshot, retrying if it is replaced. The body is empty except for [`Purpose::Use`].
    async fn read_newest(
        &self,
        group: Group,
        purpose: Purpose,
    ) -> Result<Option<(SnapshotMeta, Vec<u8>)>, SnapshotError> {
        while let Some(id) = self.newest(group) {
            if let Some(read) = self.read_unless_replaced(group, id, purpose).await? {
                return Ok(Some(read));
            }
        }
        Ok(None)
    }

    /// Reads a snapshot, or returns `None` if it was pruned meanwhile. Its replacement is then already listed.
    async fn read_unless_replaced(
        &self,
        group: Group,
        id: (u64, u64),
        purpose: Purpose,
    ) -> Result<Option<(SnapshotMeta, Vec<u8>)>, SnapshotError> {
        match self.read_file(group, id, purpose).await {
            Err(SnapshotError::Io { source, .. })
                if source.kind() == io::ErrorKind::NotFound && self.newest(group) != Some(id) =>
            {
                Ok(None)
            }
            read => read.map(Some).map_err(|error| self.count_damage(error)),
        }
    }

    /// Counts the error if it indicates damage. The file is expected to exist, so `NotFound` becomes damage too.
    fn count_damage(&self, error: SnapshotError) -> SnapshotError {
        let damage = match error {
            SnapshotError::Io { file, source } if source.kind() == io::ErrorKind::NotFound => {
                SnapshotError::Damaged { file, what: "it is gone".into() }
            }
            damage @ SnapshotError::Damaged { .. } => damage,
            other => return other,
        };
        self.damage_found.fetch_add(1, Ordering::Relaxed);
        damage
    }

    async fn read_file(
        &self,
        group: Group,
        id: (u64, u64),
        purpose: Purpose,
    ) -> Result<(SnapshotMeta, Vec<u8>), SnapshotError> {
        let keep_body = purpose == Purpose::Use;
        let header = self.header(group, id).await?;
        let file = self.file(group, id);
        // Allocate the full length, because growing would copy a large buffer.
        let mut body = Vec::with_capacity(if keep_body { header.body_len as usize } else { 0 });
        let mut hasher = Box::new(blake3::Hasher::new());
        let mut read = 0;
        while read < header.body_len {
            let (offset, len) =
                (header.body_at + read, limit!(PIECE, miniature = 2 * BLOCK).min(header.body_len - read));
            let piece = match purpose {
                Purpose::Use | Purpose::Verify => self.disk.read(&file, offset, len).await,
                Purpose::Scrub => disk::read_slowly(&*self.disk, &file, offset, len).await,
            };
            let piece = piece.map_err(failed(&file))?;
            if piece.is_empty() {
                let what = format!("{read} of {} bytes are there", header.body_len);
                return Err(SnapshotError::Damaged { file, what });
            }
            hasher.update(&piece);
            if keep_body {
                body.extend_from_slice(&piece);
            }
            read += piece.len() as u64;
        }
        if hasher.finalize() != header.hash {
            return Err(SnapshotError::Damaged { file, what: "the hash of its body does not match".into() });
        }
        Ok((header.meta, body))
    }

    /// Removes all of the group's snapshots but the newest.
    ///
    /// # Errors
    /// Returns any disk error.
    pub async fn prune(&self, group: Group) -> Result<(), SnapshotError> {
        let newest = self.newest(group);
        self.remove(group, |id| Some(id) != newest).await
    }

    /// Removes all of the group's snapshots, when its replica is removed or rebuilt.
    ///
    /// # Errors
    /// Returns any disk error.
    pub async fn forget(&self, group: Group) -> Result<(), SnapshotError> {
        self.remove(group, |_| true).await
    }

    async fn remove(&self, group: Group, which: impl Fn((u64, u64)) -> bool) -> Result<(), SnapshotError> {
        let all = self.listing().get(&group).cloned().unwrap_or_default();
        for (id, listed) in all.into_iter().filter(|(id, _)| which(*id)) {
            // Unlist the snapshot first, so that no new read starts.
            self.listing().entry(group).or_default().remove(&id);
            if listed.holders.try_write().is_err() {
                reached!("snapshot.kept_for_its_reader");
                drop(listed.holders.write().await);
            }
            let file = self.file(group, id);
            self.disk.remove(&file).await.map_err(failed(&file))?;
        }
        Ok(())
    }

    fn listing(&self) -> MutexGuard<'_, Listing> {
        self.listing.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Adds a snapshot to the listing. One that was rewritten under the same name keeps its holders.
    fn list(&self, Header { group, meta, body_len, .. }: &Header) {
        let mut listing = self.listing();
        let listed = listing.entry(*group).or_default().entry((meta.index, meta.term)).or_default();
        (listed.meta, listed.bytes) = (Some(meta.clone()), *body_len);
    }

    fn newest(&self, group: Group) -> Option<(u64, u64)> {
        self.listing().get(&group)?.last_key_value().map(|(id, _)| *id)
    }

    /// Whether no group has a snapshot, good or damaged.
    pub fn is_empty(&self) -> bool {
        self.is_empty_without(&[])
    }

    /// The groups that have a snapshot, good or damaged.
    pub(crate) fn groups(&self) -> Vec<Group> {
        self.listing().iter().filter(|(_, listed)| !listed.is_empty()).map(|(group, _)| *group).collect()
    }

    /// Whether no group outside `groups` has a snapshot.
    pub(crate) fn is_empty_without(&self, groups: &[Group]) -> bool {
        self.listing().iter().all(|(group, listed)| listed.is_empty() || groups.contains(group))
    }

    /// Total body size of each group's newest snapshot.
    pub fn bytes(&self) -> u64 {
        self.listing().values().filter_map(|group| group.values().next_back()).map(|listed| listed.bytes).sum()
    }

    fn file(&self, group: Group, (index, term): (u64, u64)) -> String {
        format!("{}/{group}-{index}-{term}.snap", self.dir)
    }

    async fn header(&self, group: Group, id: (u64, u64)) -> Result<Header, SnapshotError> {
        let file = self.file(group, id);
        let fixed = self.disk.read(&file, 0, FIXED as u64).await.map_err(failed(&file))?;
        let ids = ids_len(&fixed).filter(|ids| *ids <= IDS_BYTES_MAX).unwrap_or(0);
        let bytes = self.disk.read(&file, 0, (FIXED + ids) as u64).await.map_err(failed(&file))?;
        let header = Header::decode(&bytes, &file)?;
        if header.group != group || (header.meta.index, header.meta.term) != id {
            return Err(SnapshotError::Damaged { file, what: "its header belongs to another snapshot".into() });
        }
        if let Some(listed) = self.listing().get_mut(&group).and_then(|group| group.get_mut(&id)) {
            (listed.meta, listed.bytes) = (Some(header.meta.clone()), header.body_len);
        }
        Ok(header)
    }
}

impl std::fmt::Debug for SnapshotStore {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("SnapshotStore")
            .field("dir", &self.dir)
            .field("listing", &*self.listing())
            .finish_non_exhaustive()
    }
}

/// A snapshot being written. Dropping it leaves a temporary file, which the next [`SnapshotStore::open`] removes.
#[derive(Debug)]
pub struct Writer {
    store: SnapshotStore,
    group: Group,
    meta: SnapshotMeta,
    file: String,
    body_at: u64,
    written: u64,
    /// Number of body bytes that are durable.
    synced: u64,
    hasher: Box<blake3::Hasher>,
}

impl Writer {
    /// Appends to the body.
    ///
    /// # Errors
    /// Returns any disk error, after which the writer must be dropped or abandoned.
    pub async fn push(&mut self, chunk: Bytes) -> Result<(), SnapshotError> {
        self.hasher.update(&chunk);
        let offset = self.body_at + self.written;
        self.written += chunk.len() as u64;
        let sync = self.written - self.synced >= limit!(SYNC_INTERVAL_BYTES, miniature = 2 * BLOCK);
        self.store.disk.write(&self.file, offset, chunk, sync).await.map_err(failed(&self.file))?;
        if sync {
            self.synced = self.written;
        }
        Ok(())
    }

    /// Discards the snapshot and frees its space.
    ///
    /// # Errors
    /// Returns any disk error.
    pub async fn abandon(self) -> Result<(), SnapshotError> {
        self.store.disk.remove(&self.file).await.map_err(failed(&self.file))
    }

    /// Makes the snapshot durable and visible, then removes the group's older ones once they are no longer held.
    ///
    /// # Errors
    /// Returns any disk error. The older snapshot is never removed before the new one is durable.
    pub async fn finish(self) -> Result<SnapshotMeta, SnapshotError> {
        let Self { store, group, meta, file, body_at, written, hasher, .. } = self;
        let header = Header { group, meta, body_at, body_len: written, hash: hasher.finalize() };
        let disk = &store.disk;
        if let Err(error) = disk.write(&file, 0, header.encode(), true).await {
            // Some file systems report a full disk only on sync. Free the space for the next attempt.
            disk.remove(&file).await.map_err(failed(&file))?;
            return Err(failed(&file)(error));
        }
        let id = (header.meta.index, header.meta.term);
        disk.rename(&file, &store.file(group, id)).await.map_err(failed(&file))?;
        store.list(&header);
        store.prune(group).await?;
        Ok(header.meta)
    }
}

struct Header {
    group: Group,
    meta: SnapshotMeta,
    body_at: u64,
    body_len: u64,
    hash: blake3::Hash,
}

impl Header {
    fn encode(&self) -> Bytes {
        let SnapshotMeta { index, term, log_id, membership } = &self.meta;
        let mut h = Vec::with_capacity(self.body_at as usize);
        h.extend_from_slice(MAGIC);
        h.extend_from_slice(&VERSION.to_le_bytes());
        h.extend_from_slice(&self.group.to_le_bytes());
        h.extend_from_slice(&[0; 4]);
        h.extend_from_slice(&index.to_le_bytes());
        h.extend_from_slice(&term.to_le_bytes());
        h.extend_from_slice(&self.body_len.to_le_bytes());
        h.extend_from_slice(self.hash.as_bytes());
        h.extend_from_slice(&(log_id.len() as u32).to_le_bytes());
        h.extend_from_slice(&(membership.len() as u32).to_le_bytes());
        h.extend_from_slice(log_id);
        h.extend_from_slice(membership);
        let crc = checksum(&h);
        h[12..16].copy_from_slice(&crc.to_le_bytes());
        h.into()
    }

    fn decode(h: &[u8], file: &str) -> Result<Self, SnapshotError> {
        let damaged = |what: &str| SnapshotError::Damaged { file: file.into(), what: what.into() };
        if h.len() < FIXED || &h[..8] != MAGIC {
            return Err(damaged("it does not begin like a snapshot"));
        }
        if checksum(h).to_le_bytes() != h[12..16] {
            return Err(damaged("the checksum of its header does not match"));
        }
        let version = u16::from_le_bytes([h[8], h[9]]);
        if version != VERSION {
            return Err(SnapshotError::Newer { file: file.into(), found: version });
        }
        let u64_at = |at: usize| u64::from_le_bytes(h[at..at + 8].try_into().expect("eight bytes"));
        let hash: [u8; 32] = h[40..72].try_into().expect("32 bytes");
        let log_id =
            u32_at(h, 72).filter(|len| FIXED + len <= h.len()).ok_or_else(|| damaged("its ids are cut off"))?;
        let meta = SnapshotMeta {
            index: u64_at(16),
            term: u64_at(24),
            log_id: Bytes::copy_from_slice(&h[FIXED..FIXED + log_id]),
            membership: Bytes::copy_from_slice(&h[FIXED + log_id..]),
        };
        Ok(Self {
            group: u16::from_le_bytes([h[10], h[11]]),
            meta,
            body_at: body_at(h.len() - FIXED),
            body_len: u64_at(32),
            hash: hash.into(),
        })
    }
}

fn checksum(header: &[u8]) -> u32 {
    crc32c::crc32c_append(crc32c::crc32c(&header[..12]), &header[16..])
}

fn u32_at(h: &[u8], at: usize) -> Option<usize> {
    Some(u32::from_le_bytes(h.get(at..at + 4)?.try_into().ok()?) as usize)
}

fn ids_len(fixed: &[u8]) -> Option<usize> {
    u32_at(fixed, 72)?.checked_add(u32_at(fixed, 76)?)
}

fn body_at(ids: usize) -> u64 {
    ((FIXED + ids) as u64).next_multiple_of(BLOCK)
}

fn parse(name: &str) -> Option<(Group, (u64, u64))> {
    let mut parts = name.strip_suffix(".snap")?.split('-');
    let id = (parts.next()?.parse().ok()?, (parts.next()?.parse().ok()?, parts.next()?.parse().ok()?));
    parts.next().is_none().then_some(id)
}

fn failed(file: &str) -> impl FnOnce(io::Error) -> SnapshotError {
    let file = file.to_owned();
    move |source| match source.kind() {
        io::ErrorKind::InvalidData => SnapshotError::Damaged { file, what: source.to_string() },
        _ => SnapshotError::Io { file, source },
    }
}

#[cfg(test)]
mod tests;
