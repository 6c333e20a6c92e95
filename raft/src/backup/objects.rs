//! The objects of a backup, and their encoding.
//!
//! ```text
//! start                               Start: the cluster, and the oldest retained base. Pruning replaces it.
//! head                                Head: the newest log object and base. The shipper replaces it.
//! log/<number>                        LogObject: one round of entries from all groups. Create-only.
//! bases/<number>                      Base: the list of one snapshot of all cells. Create-only.
//! snapshots/<base>/<attempt>-<cell>-<piece>    a part of a cell's snapshot
//! snapshots/<base>/start              Start: a copy, as if this base were the oldest
//! volumes/<hash>                      a closed volume, shared by all bases
//! ```
//!
//! Each is postcard in an [`envelope`]. Numbers start at 1 and have no gaps. `head` may lag behind, and exists only so
//! that the loss of the newest objects is noticed. A change of any type here needs a new version of the envelope.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt, io,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use bytes::Bytes;
use futures::{Stream, StreamExt as _, stream};
use serde::{Deserialize, Serialize, de::DeserializeOwned};

use super::{
    BackupError, Store,
    envelope::{self, Envelope, Opened, damaged},
};
use crate::{
    history::VolumeHash,
    ids::{CellId, Cells},
    machine::Stamp,
    plain,
    seal::{KeyId, Sealer},
};

/// Small objects that are read ahead.
const READ_AHEAD: usize = 16;

pub const START: &str = "start";
pub const HEAD: &str = "head";
pub const LOG: &str = "log";
pub const BASES: &str = "bases";
pub const SNAPSHOTS: &str = "snapshots";
pub const VOLUMES: &str = "volumes";

pub fn log_name(number: u64) -> String {
    format!("{LOG}/{number:012}")
}

pub fn base_name(number: u64) -> String {
    format!("{BASES}/{number:06}")
}

pub fn piece_name(base: u64, attempt: u64, cell: CellId, piece: u32) -> String {
    format!("{SNAPSHOTS}/{base:06}/{attempt:016x}-{cell}-{piece}")
}

pub fn start_copy_name(base: u64) -> String {
    format!("{SNAPSHOTS}/{base:06}/{START}")
}

pub fn volume_name(hash: &VolumeHash) -> String {
    format!("{VOLUMES}/{}", blake3::Hash::from(*hash).to_hex())
}

/// The number of a log object or base, or the base of a piece.
pub fn number_in(name: &str) -> Option<u64> {
    name.split('/').nth(1)?.parse().ok()
}

/// The settings that identify a cluster, or that a replay must share with it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClusterFacts {
    pub identity: [u8; 32],
    pub cells: Cells,
    pub congested_at: u64,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Start {
    pub cluster: ClusterFacts,
    pub base: u64,
    pub log: u64,
}

/// 0 means none.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub struct Head {
    pub base: u64,
    pub log: u64,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct LogObject {
    /// The first object since which no entry is missing. A gap starts a new chain.
    pub chain: u64,
    /// All groups, even those without new entries.
    pub groups: BTreeMap<CellId, GroupState>,
    pub chunks: BTreeMap<CellId, Chunk>,
}

impl LogObject {
    /// Every write that was acknowledged before this time has been shipped.
    pub fn complete_at(&self) -> Stamp {
        self.groups.values().map(|group| group.complete_at).min().unwrap_or(0)
    }
}

/// How far a group has been shipped.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct GroupState {
    pub cells: BTreeSet<CellId>,
    pub last: Position,
    pub complete_at: Stamp,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Position {
    pub term: u64,
    pub index: u64,
}

/// Consecutive entries of a group, without those that change no cell.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Chunk {
    pub after: u64,
    pub last: Position,
    /// With their indexes.
    pub entries: Vec<(u64, Entry)>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Entry {
    /// As in the group's log.
    Batches(Bytes),
    /// These cells continue as a group of their own, from this entry's term and index.
    Split { term: u64, cells: BTreeSet<CellId> },
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Base {
    pub chain: u64,
    /// Earlier log objects have no entry that the snapshots lack.
    pub first_log: u64,
    /// The snapshots are consistent once the log is replayed through this object.
    pub last_log: u64,
    /// The earliest time that it can restore.
    pub from: Stamp,
    pub groups: BTreeMap<CellId, GroupSnapshot>,
}

impl Base {
    pub fn volumes(&self) -> impl Iterator<Item = &VolumeHash> {
        self.groups.values().flat_map(|group| group.cells.values()).flat_map(|cell| &cell.volumes)
    }
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct GroupSnapshot {
    pub attempt: u64,
    /// Of the last entry in the snapshot.
    pub index: u64,
    /// Whether the group's entries have a part for each cell.
    pub is_shared: bool,
    pub cells: BTreeMap<CellId, CellSnapshot>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct CellSnapshot {
    pub pieces: u32,
    pub volumes: Vec<VolumeHash>,
}

/// Typed access to the objects of one backup.
#[derive(Clone)]
pub struct Objects {
    store: Arc<dyn Store>,
    envelope: Envelope,
    /// The keys of all objects read so far.
    keys_read: Arc<Mutex<BTreeSet<Option<KeyId>>>>,
}

impl fmt::Debug for Objects {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Objects").field("id", &self.envelope.backup).finish_non_exhaustive()
    }
}

impl Objects {
    pub fn new(store: Arc<dyn Store>, envelope: Envelope) -> Self {
        Self { store, envelope, keys_read: Arc::default() }
    }

    /// Reads `start`, which determines the backup's id.
    pub async fn open(store: Arc<dyn Store>, sealer: Sealer) -> Result<(Self, Start), BackupError> {
        Self::open_at(store, sealer, START).await
    }

    /// As [`open`](Self::open), with the oldest copy of `start` that can be read.
    pub async fn open_copy(store: Arc<dyn Store>, sealer: Sealer) -> Result<Option<(Self, Start)>, BackupError> {
        let names = store.list(SNAPSHOTS).await.map_err(failed(SNAPSHOTS))?;
        for base in BTreeSet::from_iter(names.iter().filter_map(|name| number_in(name))) {
            match Self::open_at(store.clone(), sealer.clone(), &start_copy_name(base)).await {
                Err(error) if error.is_loss() || matches!(error, BackupError::Empty) => {}
                opened => return opened.map(Some),
            }
        }
        Ok(None)
    }

    async fn open_at(store: Arc<dyn Store>, sealer: Sealer, name: &str) -> Result<(Self, Start), BackupError> {
        let bytes = store.get(name).await.map_err(failed(name))?.ok_or(BackupError::Empty)?;
        let Opened { backup, key, body } = envelope::open(&sealer, name, &bytes)?;
        let start: Start = decode(name, &body)?;
        let objects = Self::new(store, Envelope { backup, cluster: start.cluster.identity, sealer });
        objects.keys_read().insert(key);
        Ok((objects, start))
    }

    /// The key of the objects that this writes.
    pub fn key(&self) -> Option<KeyId> {
        self.envelope.sealer.current()
    }

    pub fn keys_read(&self) -> MutexGuard<'_, BTreeSet<Option<KeyId>>> {
        self.keys_read.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub async fn find<T: DeserializeOwned>(&self, name: &str) -> Result<Option<T>, BackupError> {
        Ok(self.find_with_key(name).await?.map(|(value, _)| value))
    }

    pub async fn find_with_key<T: DeserializeOwned>(
        &self,
        name: &str,
    ) -> Result<Option<(T, Option<KeyId>)>, BackupError> {
        let Some(bytes) = self.store.get(name).await.map_err(failed(name))? else { return Ok(None) };
        let Opened { key, body, .. } = self.envelope.open(name, &bytes)?;
        self.keys_read().insert(key);
        Ok(Some((decode(name, &body)?, key)))
    }

    pub async fn get<T: DeserializeOwned>(&self, name: &str) -> Result<T, BackupError> {
        self.find(name).await?.ok_or_else(|| BackupError::Missing { object: name.into() })
    }

    /// Fails like an outage while `start` is gone, as under an unmounted share. Writing on would fill a useless place.
    pub async fn require_start(&self) -> Result<(), BackupError> {
        let found = self.store.get(START).await.map_err(failed(START))?;
        found.map(drop).ok_or_else(|| failed(START)(io::Error::other("it has vanished, so nothing can be restored")))
    }

    /// Reads the log objects `first..=last` in order.
    pub fn log(&self, first: u64, last: u64) -> impl Stream<Item = Result<(u64, LogObject), BackupError>> + Unpin {
        let read = move |number| async move { Ok((number, self.get(&log_name(number)).await?)) };
        stream::iter(first..=last).map(read).buffered(READ_AHEAD)
    }

    /// Can be repeated with the same value after a failure.
    pub async fn create<T: Serialize>(&self, name: &str, value: &T) -> Result<(), BackupError> {
        let body = plain::write(value, Vec::new());
        if self.store.create(name, self.envelope.wrap(name, &body)).await.map_err(failed(name))? {
            return Ok(());
        }
        match self.store.get(name).await.map_err(failed(name))? {
            // Each attempt has its own nonce, so only the bodies can be compared.
            Some(found) if self.envelope.open(name, &found).is_ok_and(|found| *found.body == *body) => Ok(()),
            Some(_) => Err(BackupError::OtherWriter { object: name.into() }),
            None => Err(failed(name)(io::Error::other("another write of it is in progress"))),
        }
    }

    pub async fn replace<T: Serialize>(&self, name: &str, value: &T) -> Result<(), BackupError> {
        let bytes = self.envelope.wrap(name, &plain::write(value, Vec::new()));
        self.store.replace(name, bytes).await.map_err(failed(name))
    }

    pub async fn remove(&self, name: &str) -> Result<(), BackupError> {
        self.store.remove(name).await.map_err(failed(name))
    }

    pub async fn list(&self, folder: &str) -> Result<Vec<String>, BackupError> {
        self.store.list(folder).await.map_err(failed(folder))
    }
}

pub fn failed(name: &str) -> impl Fn(io::Error) -> BackupError {
    move |error| BackupError::Store { object: name.into(), error }
}

fn decode<T: DeserializeOwned>(name: &str, body: &[u8]) -> Result<T, BackupError> {
    plain::read(body).map_err(|why| damaged(name, why))
}
