//! Snapshot files for this node's groups. A read returns a complete, verified snapshot or an error that names the file.
//! The contents are opaque here: the machine interprets the body, and the Raft adapter the log id and membership.
//!
//! `header` has the file format, `pieces` the encryption of the body, and `writer` creates the files.
//!
//! A snapshot is written to a `.tmp` file, body first and header last. It is then synced and renamed, and the directory
//! is synced. The log may purge the entries that it covers only after [`Writer::finish`] has returned.
//!
//! A body can be hundreds of megabytes and the runtime has one thread, so it is read, hashed and flushed in chunks,
//! yielding in between.

mod header;
mod pieces;
mod writer;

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

pub use self::writer::Writer;
use self::{
    header::{FIXED, Header, VERSION, ids_len},
    pieces::Pieces,
};
use crate::{
    disk::{self, PIECE},
    limit, reached,
    seal::{KeyId, SealError, Sealer},
    seam::Disk,
    wal::Group,
};

const BLOCK: u64 = 4096;
/// Limit on the combined size of log id and membership. A header that claims more is corrupt.
const IDS_BYTES_MAX: usize = 1 << 20;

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
    #[error("{file} {error}")]
    Sealed { file: String, error: SealError },
}

/// Completed snapshots, by group, index and term.
type Listing = BTreeMap<Group, BTreeMap<(u64, u64), Listed>>;

#[derive(Clone, Debug, Default)]
struct Listed {
    /// The metadata, body size and key. `None` and 0 until the header has been read or written.
    meta: Option<SnapshotMeta>,
    bytes: u64,
    key: Option<KeyId>,
    /// Number of times that a file was given this name since the store was opened.
    writes: u64,
    /// Read-locked by each [`Held`].
    holders: Arc<RwLock<()>>,
}

impl Listed {
    fn describe(&mut self, header: &Header) {
        (self.meta, self.bytes, self.key) = (Some(header.meta.clone()), header.plain_len(), header.key);
    }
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
    sealer: Sealer,
    cluster: [u8; 32],
    /// See [`Self::lock_renames`].
    renames: Arc<tokio::sync::Mutex<()>>,
    listing: Arc<Mutex<Listing>>,
    attempts: Arc<AtomicU64>,
    damage_found: Arc<AtomicU64>,
}

impl SnapshotStore {
    pub(crate) fn disk(&self) -> &dyn Disk {
        &*self.disk
    }

    /// Lists the snapshots, syncs their directory entries and removes unfinished files.
    ///
    /// # Errors
    /// Returns any disk error.
    pub async fn open(disk: Arc<dyn Disk>, dir: &str) -> Result<Self, SnapshotError> {
        Self::open_sealed(disk, dir, Sealer::default(), [0; 32]).await
    }

    /// As [`open`](Self::open), for snapshots that are encrypted if `sealer` has a key. `cluster` is the cluster's
    /// identity.
    ///
    /// # Errors
    /// Returns any disk error.
    pub async fn open_sealed(
        disk: Arc<dyn Disk>,
        dir: &str,
        sealer: Sealer,
        cluster: [u8; 32],
    ) -> Result<Self, SnapshotError> {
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
            sealer,
            cluster,
            renames: Arc::default(),
            listing: Arc::new(Mutex::new(listing)),
            attempts: Arc::default(),
            damage_found: Arc::default(),
        })
    }

    /// Checks that `sealer` has the key of each group's newest snapshot. Changes nothing, and leaves all other errors
    /// to later reads.
    pub(crate) async fn check_keys(disk: &dyn Disk, dir: &str, sealer: &Sealer) -> Result<(), SnapshotError> {
        let mut names = disk.list(dir).await.unwrap_or_default();
        names.sort_by_key(|name| parse(name));
        let newest: BTreeMap<Group, &String> = names.iter().filter_map(|name| Some((parse(name)?.0, name))).collect();
        for file in newest.into_values().map(|name| format!("{dir}/{name}")) {
            if let Ok(Header { key: Some(key), .. }) = read_header(disk, &file).await {
                sealer.find(key).map_err(|error| SnapshotError::Sealed { file, error })?;
            }
        }
        Ok(())
    }

    /// Whether there is a snapshot in `dir`. Changes nothing, unlike [`Self::open`].
    pub(crate) async fn any_in(disk: &dyn Disk, dir: &str) -> io::Result<bool> {
        Ok(disk.list(dir).await?.iter().any(|name| parse(name).is_some()))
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
    /// Fails if the snapshot is damaged, has a newer format or needs another key, or on a disk error.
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

    /// Reads a snapshot, and again if it was rewritten meanwhile. Two sealed copies of one state differ, so a read
    /// that spans both would look damaged.
    async fn read_file(
        &self,
        group: Group,
        id: (u64, u64),
        purpose: Purpose,
    ) -> Result<(SnapshotMeta, Vec<u8>), SnapshotError> {
        let writes = || Some(self.listing().get(&group)?.get(&id)?.writes);
        loop {
            let before = writes();
            let read = self.read_once(group, id, purpose).await;
            if read.is_ok() || self.lock_renames().await.is_none() || writes() == before {
                return read;
            }
        }
    }

    /// Held from the rename of a new file until it is listed. Files in the clear need no lock.
    async fn lock_renames(&self) -> Option<tokio::sync::MutexGuard<'_, ()>> {
        self.sealer.current()?;
        Some(self.renames.lock().await)
    }

    fn pieces(&self, group: Group, id: (u64, u64)) -> Box<Pieces> {
        Box::new(Pieces::new(self.sealer.clone(), self.cluster, group, id))
    }

    async fn read_once(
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
        // The hash covers the stored bytes, so a scrub need not decrypt them.
        let mut pieces = header.key.filter(|_| purpose != Purpose::Scrub).map(|_| self.pieces(group, id));
        let (mut read, mut failure) = (0, None);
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
            read += piece.len() as u64;
            let plain = match &mut pieces {
                Some(pieces) => pieces.open(&piece, read == header.body_len),
                None => Ok(piece),
            };
            match plain {
                Ok(plain) if keep_body => body.extend_from_slice(&plain),
                Ok(_) => {}
                // Only the hash can tell whether this is damage.
                Err(error) => failure = Some(error),
            }
        }
        if hasher.finalize() != header.hash {
            return Err(SnapshotError::Damaged { file, what: "the hash of its body does not match".into() });
        }
        failure.map_or(Ok((header.meta, body)), |error| Err(SnapshotError::Sealed { file, error }))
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
    fn list(&self, header: &Header) {
        let Header { group, meta, .. } = header;
        let mut listing = self.listing();
        let listed = listing.entry(*group).or_default().entry((meta.index, meta.term)).or_default();
        listed.describe(header);
        listed.writes += 1;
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

    /// The group and key of every snapshot. The key is `None` if it is in the clear, or its header has not been read.
    pub(crate) fn keys(&self) -> Vec<(Group, Option<KeyId>)> {
        self.listing().iter().flat_map(|(group, listed)| listed.values().map(|listed| (*group, listed.key))).collect()
    }

    fn file(&self, group: Group, (index, term): (u64, u64)) -> String {
        format!("{}/{group}-{index}-{term}.snap", self.dir)
    }

    async fn header(&self, group: Group, id: (u64, u64)) -> Result<Header, SnapshotError> {
        let file = self.file(group, id);
        let header = read_header(&*self.disk, &file).await?;
        if header.group != group || (header.meta.index, header.meta.term) != id {
            return Err(SnapshotError::Damaged { file, what: "its header belongs to another snapshot".into() });
        }
        if let Some(listed) = self.listing().get_mut(&group).and_then(|group| group.get_mut(&id)) {
            listed.describe(&header);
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

async fn read_header(disk: &dyn Disk, file: &str) -> Result<Header, SnapshotError> {
    let fixed = disk.read(file, 0, FIXED as u64).await.map_err(failed(file))?;
    let ids = ids_len(&fixed).filter(|ids| *ids <= IDS_BYTES_MAX).unwrap_or(0);
    let bytes = disk.read(file, 0, (FIXED + ids) as u64).await.map_err(failed(file))?;
    Header::decode(&bytes, file)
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
