//! The node's write-ahead log, shared by all its Raft groups. It uses group commit: records submitted while one batch
//! is being synced form the next batch, which costs one write and one `fdatasync`.
//!
//! | Module | Contents |
//! |---|---|
//! | `batch` | On-disk format of a batch, and classification of damaged batches |
//! | `frame` | Encoding of the records within a batch |
//! | `index` | Each group's vote, purge point and live entry ranges per segment |
//! | `labels` | The superblock (the log's owner) and the mark (its durable position) |
//! | `recover` | Reads the log at start-up and prepares it for writing |
//! | `replay` | Rebuilds group state from batches, and attributes missing batches to groups |
//! | `scrub` | Verifies the log while it is in use, and retires damaged segments |
//! | `sealing` | Encrypts and opens the bodies of batches |
//! | `writer` | The task that writes batches, and the task that preallocates and unlinks segments |
//!
//! Guarantees:
//! - Records become durable in submission order, across all groups. At most one batch is in flight, so an intact batch
//!   proves that all earlier ones were durable.
//! - `done` is called once, after the record's batch is durable or has failed.
//! - A failed write or sync stops all further writes and terminates the node. The exception is a write to a full disk,
//!   which waits for space.
//! - Recovery returns a prefix of the submitted records that includes every acknowledged one. Any group for which it
//!   cannot guarantee this is reported as damaged.
//!
//! The log treats payloads as opaque and caches no entries. The openraft adapter decodes and caches them.

mod batch;
mod frame;
mod index;
mod labels;
mod recover;
mod replay;
mod scrub;
mod sealing;
mod writer;

#[cfg(test)]
pub(crate) mod tests;

use std::{
    collections::{BTreeMap, VecDeque},
    fmt, io,
    sync::Arc,
    time::Duration,
};

use bytes::Bytes;
use thiserror::Error;
use tokio::{sync::Mutex, task::JoinHandle};

use self::{scrub::Scrubber, writer::Shared};
use crate::{
    seal::{KeyId, Keyring, SealError},
    seam::World,
};

/// A Raft group's id: the number of its cell, or `u16::MAX` for the meta cell.
pub type Group = u16;

/// Completion callback, called when a record is durable or its write has failed.
pub type Done = Box<dyn FnOnce(io::Result<()>) + Send>;

/// Settings of the write-ahead log.
#[derive(Clone, Debug)]
pub struct WalConfig {
    /// Directory of the log, relative to the node's data directory.
    pub dir: String,
    /// Size of a segment. A larger batch gets a segment of its own size.
    pub segment_bytes: u64,
    /// How long to wait for more records before writing a batch. Zero writes immediately.
    pub linger: Duration,
    /// A sync that takes at least this long counts as [slow](Wal::slow_for).
    pub slow_sync: Duration,
    /// A batch takes no more records once it holds this many bytes.
    pub max_batch_bytes: usize,
    /// Bytes to preallocate as spare segments (at least one segment). This reserve lets cancels and settlement continue
    /// when the disk is full.
    pub reserve_bytes: u64,
    /// The cluster's id. It is stored in the superblock with the node id, and seeds the checksums.
    pub identity: [u8; 32],
    /// The keys that encrypt the batches. Without any, batches are written in the clear.
    pub keys: Keyring,
}

impl WalConfig {
    /// Returns the production defaults.
    pub fn new(identity: [u8; 32]) -> Self {
        Self {
            dir: "wal".into(),
            segment_bytes: 64 << 20,
            linger: Duration::ZERO,
            slow_sync: Duration::MAX,
            max_batch_bytes: 4 << 20,
            reserve_bytes: 64 << 20,
            identity,
            keys: Keyring::default(),
        }
    }
}

/// One entry of a group's Raft log. The body is opaque to the WAL.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogEntry {
    pub index: u64,
    pub term: u64,
    pub body: Bytes,
}

/// A change to a group's persistent state.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Record {
    /// Replaces the group's vote.
    Vote { vote: Bytes },
    /// Appends consecutive entries. The first must directly follow the group's last entry or purge point, or else
    /// overlap existing entries, in which case it replaces all entries from its index on.
    Append { entries: Vec<LogEntry> },
    /// Copies consecutive live entries to the end of the log, so that they no longer pin an older segment. Unlike
    /// `Append`, it leaves later entries in place.
    Carry { entries: Vec<LogEntry> },
    /// Drops every entry above `after`; all of them if `None`. (Entry 0 exists, so 0 keeps it.)
    Truncate { after: Option<u64> },
    /// Drops every entry up to and including `through`; `id` is the last purged log id. The
    /// snapshot that replaces them must be durable before this is submitted.
    Purge { through: u64, id: Bytes },
    /// Replaces the group's committed log id.
    Committed { id: Bytes },
    /// Removes the group from this node, dropping all its state and clearing its damaged status.
    Forget,
    /// Sets a small key-value pair for the group, such as its incarnation. An empty value removes the key.
    Note { key: String, value: Bytes },
}

/// A byte position in the log.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Position {
    pub segment: u64,
    pub offset: u64,
}

/// Figures for status and metrics. Counters start at zero when the log is opened.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct WalStats {
    /// Bytes written, headers and padding included.
    pub bytes: u64,
    pub batches: u64,
    /// Number of `fdatasync` calls for batches (one each).
    pub fsyncs: u64,
    pub records: u64,
    /// Number of entries appended. `entries / batches` measures the efficiency of group commit.
    pub entries: u64,
    /// Segments that hold records.
    pub segments: u64,
    /// Preallocated segments that are not in use yet.
    pub spares: u64,
    /// Everything before this is durable.
    pub durable: Position,
    /// The disk has no space for another segment, or for the current write. The current segment and the spares may
    /// still take records, so callers should refuse new orders and let other commands through.
    pub full: bool,
    /// Number of times a [scrub](Wal::scrub) has found a damaged segment.
    pub damage_found: u64,
    /// A damaged segment has not been replaced yet. If the node stopped now, recovery would report data loss.
    pub mending: bool,
}

/// The result of recovery.
#[derive(Clone, Debug, Default)]
pub struct Recovered {
    /// Every group that has not been forgotten. A damaged group's state is partial: its notes can be used to choose the
    /// next incarnation, but its entries must not be used.
    pub groups: BTreeMap<Group, GroupState>,
    /// Size of the torn write discarded at the end of the log. It was never acknowledged.
    pub cut_bytes: u64,
    /// Groups that may have lost acknowledged records, each with a message that locates the damage. They must not vote
    /// under their old Raft id again. Submit [`Record::Forget`] for all of them together, before any other record, and
    /// rejoin under a new incarnation. No segment is unlinked until then.
    pub damaged: BTreeMap<Group, String>,
    /// Describes damage that cannot be attributed to particular groups. All known groups are then in `damaged`, and a
    /// group that is absent from `groups` must be treated as damaged too.
    pub lost: Option<String>,
}

impl Recovered {
    /// Whether there is no trace of any group, not even damage.
    pub fn is_empty(&self) -> bool {
        self.groups.is_empty() && self.damaged.is_empty() && self.lost.is_none()
    }
}

/// A group's recovered state.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct GroupState {
    pub vote: Option<Bytes>,
    /// Consecutive entries, starting right after the purge point.
    pub entries: VecDeque<LogEntry>,
    pub purged: Option<(u64, Bytes)>,
    pub committed: Option<Bytes>,
    pub notes: BTreeMap<String, Bytes>,
}

/// Why a log cannot be opened. Nothing was changed.
#[derive(Debug, Error)]
pub enum WalError {
    #[error("{what}: {source}")]
    Io { what: String, source: io::Error },
    #[error(
        "{file} was written in format {found}, and this program knows formats up to {known}: run the newer program on this directory"
    )]
    Newer { file: String, found: u16, known: u16 },
    #[error(
        "{file} belongs to {found}, not to {wanted}: give this node its own data directory, or start the node that owns this one"
    )]
    OtherOwner { file: String, found: String, wanted: String },
    #[error(
        "{file} is damaged or missing beside existing segments: restore it; only if the cluster is ready without this node, empty its data directory and let it rejoin"
    )]
    Superblock { file: String },
    #[error("{file} {error}")]
    Sealed { file: String, error: SealError },
}

/// A handle on the log; clones share it.
#[derive(Clone)]
pub struct Wal {
    shared: Arc<Shared>,
    scrubber: Arc<Scrubber>,
    tasks: Arc<Mutex<Vec<JoinHandle<()>>>>,
}

impl Wal {
    /// Recovers the log in `config.dir`, or creates one if the directory is empty, and spawns its tasks on the current
    /// tokio runtime.
    ///
    /// # Errors
    /// Fails without changing anything if the directory is unreadable, belongs to another cluster or node, has a
    /// newer format, or needs a key that `config` lacks. Damaged records are not an error: see [`Recovered`].
    pub async fn open(world: &World, config: WalConfig) -> Result<(Self, Recovered), WalError> {
        let opened = recover::open(world, &config).await?;
        let recovered = opened.recovered;
        let (shared, tasks) = writer::start(world, config.clone(), opened.start);
        let scrubber = Arc::new(Scrubber::new(world.disk.clone(), &config, shared.clone()));
        Ok((Self { shared, scrubber, tasks: Arc::new(Mutex::new(tasks)) }, recovered))
    }

    /// Queues a record, preserving order across all groups. A record without `done` triggers no sync and is written
    /// with the next batch.
    ///
    /// `done` runs on the writer task and must not block. If the log is closed or has failed, it runs within this call.
    pub fn submit(&self, group: Group, record: Record, done: Option<Done>) {
        self.shared.submit(group, &record, done);
    }

    /// Starts writing the queued records, even if none has a completion callback.
    pub fn write_out(&self) {
        self.shared.write_out();
    }

    pub fn stats(&self) -> WalStats {
        self.shared.stats()
    }

    /// How long syncs have been continuously [slow](WalConfig::slow_sync). `None` unless the last or the current sync
    /// is slow.
    pub(crate) fn slow_for(&self) -> Option<Duration> {
        self.shared.slow_for()
    }

    /// Whether the disk was full at any point during the last `time`.
    pub(crate) fn was_full_within(&self, time: Duration) -> bool {
        self.shared.last_full().is_some_and(|at| at.elapsed() < time)
    }

    /// Returns the groups whose live entries pin the oldest segments, if there are more than `keep` sealed segments, or
    /// a [scrub](Self::scrub) or [key rotation](Self::rotate_key) has retired one. The host makes these groups snapshot
    /// and purge, or carry forward the entries that they still need.
    pub fn pinning(&self, keep: usize) -> Vec<Group> {
        self.shared.pinning(keep)
    }

    /// Retires every segment that has data, as a [scrub](Self::scrub) retires a damaged one. False if that has to wait.
    pub fn retire_all(&self) -> bool {
        self.shared.outdate(|_| true)
    }

    /// Index of the group's first live entry in the oldest segment that it pins. [`Record::Carry`] should start there.
    pub fn oldest_entry(&self, group: Group) -> Option<u64> {
        self.shared.oldest_entry(group)
    }

    /// Verifies every segment at a limited rate while writes continue. Unless the disk is full, a damaged or missing
    /// segment is retired: the log moves to a new segment, and unlinks the old one once no group is
    /// [pinning](Self::pinning) it.
    pub async fn scrub(&self) {
        self.scrubber.scrub().await;
    }

    /// Starts to replace the segments that hold anything not sealed with the current key: the log moves to a new
    /// segment, and unlinks those once no group is [pinning](Self::pinning) them. Does nothing on a full disk,
    /// without a spare segment, or if this has begun already.
    pub(crate) fn rotate_key(&self) {
        self.shared.rotate_key();
    }

    /// Number of segment files that need each key. `None` stands for batches in the clear.
    pub(crate) fn segments_by_key(&self) -> BTreeMap<Option<KeyId>, u64> {
        self.shared.segments_by_key()
    }

    /// Announces that runnable tasks are about to submit records, so that the next batch lets them run first.
    pub(crate) fn expect_more(&self) {
        self.shared.expect_more();
    }

    /// Stops accepting records. Writes that are waiting for disk space fail.
    pub(crate) fn begin_close(&self) {
        self.shared.begin_close();
    }

    /// Flushes the queued records, syncs the mark and stops the log's tasks.
    pub async fn close(&self) {
        self.shared.begin_close();
        for task in self.tasks.lock().await.drain(..) {
            // A task that was aborted with its runtime has nothing left to flush.
            let _ = task.await;
        }
    }
}

impl fmt::Debug for Wal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Wal").field("stats", &self.stats()).finish_non_exhaustive()
    }
}
