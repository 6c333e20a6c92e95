//! One group's log storage for openraft. Unpurged entries are kept in memory and persisted in the node's shared
//! write-ahead log.
//!
//! Invariants:
//!
//! - An entry is readable as soon as it is appended, and is reported as flushed only when durable.
//! - A vote is durable before `save_vote` returns.
//! - Commit indexes and purges get no sync of their own, except for the purge after installing a peer's snapshot.

use std::{
    collections::VecDeque,
    fmt::Debug,
    io,
    ops::{Bound, RangeBounds},
    sync::{
        Arc, Mutex, MutexGuard,
        atomic::{AtomicBool, Ordering},
    },
};

use bytes::Bytes;
use openraft::{
    LogState, RaftLogReader,
    storage::{IOFlushed, RaftLogStorage},
};
use tokio::sync::oneshot;

use super::{
    LogPosition, codec,
    types::{LogId, RaftEntry, RaftVote, Types},
};
use crate::{
    ids::{CellId, RaftId},
    kept, limit,
    points::{EntryId, Kept, Vote},
    reached, seldom,
    wal::{GroupState, LogEntry, Record, Wal},
};

/// The commit index is logged each time it has advanced by this many entries. It only keeps a restarted replica from
/// showing much older state than before. Below this index it is always logged, because a node that restarts alone must
/// know the cluster's founding settings and the operator's token.
const COMMITTED_EVERY: u64 = 64;

/// Upper bound on the bytes that an entry takes in the log in addition to its body.
const ENTRY_OVERHEAD: usize = 16;

/// An append takes no further entry once it has this many bytes, so its last entry may exceed the limit. A mesh frame
/// cannot hold more than one large entry.
const APPEND_BYTES: usize = 1 << 20;

#[derive(Default)]
struct Mem {
    entries: VecDeque<RaftEntry>,
    purged: Option<LogId>,
    vote: Option<RaftVote>,
    committed: Option<LogId>,
    written: u64,
    /// Index of the last entry that was recovered at start-up and has not been truncated since.
    found: Option<u64>,
}

impl Mem {
    fn first(&self) -> u64 {
        self.entries.front().map_or_else(|| self.purged.map_or(0, |p| p.index + 1), |e| e.log_id.index)
    }

    fn last(&self) -> Option<LogId> {
        self.entries.back().map(|e| e.log_id).or(self.purged)
    }

    /// Whether only a peer's snapshot can cover `index`. This replica has not applied that entry, and may have it only
    /// in memory or not at all.
    fn is_ahead(&self, index: u64) -> bool {
        Some(index) > self.found.max(self.committed.min(self.last()).map(|id| id.index))
    }

    fn range(&self, range: impl RangeBounds<u64>) -> Vec<RaftEntry> {
        let first = self.first();
        let start = match range.start_bound() {
            Bound::Included(i) => *i,
            Bound::Excluded(i) => i + 1,
            Bound::Unbounded => 0,
        };
        let end = match range.end_bound() {
            Bound::Included(i) => i + 1,
            Bound::Excluded(i) => *i,
            Bound::Unbounded => u64::MAX,
        };
        let from = start.saturating_sub(first).min(self.entries.len() as u64) as usize;
        let to = end.saturating_sub(first).min(self.entries.len() as u64) as usize;
        self.entries.range(from..to.max(from)).cloned().collect()
    }
}

/// A cheaply cloned handle to a group's log, shared by openraft's core, its replication tasks and the host.
#[derive(Clone)]
pub(crate) struct GroupLog {
    /// The replica that owns the log.
    replica: (CellId, RaftId),
    group: u16,
    wal: Arc<Wal>,
    mem: Arc<Mutex<Mem>>,
    /// Whether a carry-forward write is in flight.
    carrying: Arc<AtomicBool>,
}

impl GroupLog {
    /// Builds the log from the group's recovered state.
    ///
    /// # Errors
    /// Fails if a record cannot be decoded or the entries have a gap.
    pub fn new(replica: (CellId, RaftId), wal: Arc<Wal>, found: GroupState) -> Result<Self, String> {
        let mut mem = Mem::default();
        let unreadable = |what: &str| format!("{what} in the log is unreadable");
        if let Some(mut vote) = found.vote {
            mem.vote = Some(codec::take_vote(&mut vote).ok_or_else(|| unreadable("the vote"))?);
        }
        if let Some((_, mut id)) = found.purged {
            mem.purged = Some(codec::take_log_id(&mut id).ok_or_else(|| unreadable("the purge point"))?);
        }
        for LogEntry { index, term, body } in found.entries {
            let entry = codec::entry(term, index, body).ok_or_else(|| unreadable(&format!("entry {index}")))?;
            if mem.last().is_some_and(|last| last.index + 1 != index) {
                return Err(format!("the log has a hole before entry {index}"));
            }
            mem.entries.push_back(entry);
        }
        mem.found = mem.last().map(|id| id.index);
        if let Some(mut id) = found.committed {
            let id = codec::take_log_id(&mut id).ok_or_else(|| unreadable("the commit index"))?;
            // The commit index has no sync of its own, but is never written before the entries that it covers.
            mem.committed = Some(id).min(mem.last());
        }
        kept!(
            replica,
            Kept::Opened {
                vote: mem.vote.as_ref().map(vote_of),
                last: mem.last().as_ref().map(entry_id),
                purged: mem.purged.map(|purged| purged.index),
            }
        );
        Ok(Self { replica, group: replica.0.0, wal, mem: Arc::new(Mutex::new(mem)), carrying: Arc::default() })
    }

    /// Appends the founding entry to an empty log without waiting for the disk. It becomes durable before any later
    /// record, and if it is lost, the next start-up writes it again.
    pub(super) fn begin_with(&self, first: RaftEntry) {
        assert!(self.mem().last().is_none(), "a group is founded only where it has no entry");
        self.wal.submit(self.group, Record::Append { entries: vec![stored(&first)] }, None);
        self.mem().entries.push_back(first);
    }

    /// Runs a closure on the entries under the lock.
    pub(super) fn with_entries<T>(&self, f: impl FnOnce(&VecDeque<RaftEntry>) -> T) -> T {
        f(&self.mem().entries)
    }

    pub(super) fn purged(&self) -> Option<LogPosition> {
        self.mem().purged.map(LogPosition::from)
    }

    /// Upper bound on the bytes that this group's entries take in the write-ahead log.
    pub fn bytes(&self) -> u64 {
        self.mem().entries.iter().map(|entry| bytes_of(&codec::entry_body(entry))).sum()
    }

    /// Rewrites up to `max_bytes` bytes of entries at the end of the write-ahead log, so that they no longer pin old
    /// segments. Starts at the entry that was written longest ago.
    pub fn carry_forward(&self, max_bytes: u64) {
        let Some(first) = self.wal.oldest_entry(self.group) else { return };
        let mem = self.mem();
        let before = first.saturating_sub(mem.first()) as usize;
        let mut bytes = 0;
        let fits = |entry: &LogEntry| {
            bytes += bytes_of(&entry.body);
            bytes <= max_bytes
        };
        let entries: Vec<LogEntry> = mem.entries.iter().skip(before).map(stored).take_while(fits).collect();
        if entries.is_empty() || self.carrying.swap(true, Ordering::Relaxed) {
            return;
        }
        reached!("log.carried_forward");
        let carrying = self.carrying.clone();
        let done = Box::new(move |_| carrying.store(false, Ordering::Relaxed));
        // No append can interleave: appends run on this thread and do not await before submitting.
        self.wal.submit(self.group, Record::Carry { entries }, Some(done));
    }

    /// Writes a record and waits until it is durable.
    async fn write(&self, record: Record) -> io::Result<()> {
        let (tx, rx) = oneshot::channel();
        let done = Box::new(move |result| {
            // The receiver is gone if the group is stopping.
            let _ = tx.send(result);
        });
        self.wal.submit(self.group, record, Some(done));
        rx.await.unwrap_or_else(|_| Err(io::Error::other("the log was closed")))
    }

    /// Reports to the simulator that the vote is durable.
    fn voted(&self, vote: &RaftVote) {
        kept!(self.replica, Kept::Vote(vote_of(vote)));
    }

    fn mem(&self) -> MutexGuard<'_, Mem> {
        self.mem.lock().expect("no code that holds this lock panics")
    }
}

impl RaftLogReader<Types> for GroupLog {
    async fn try_get_log_entries<R: RangeBounds<u64> + Clone + Debug + Send>(
        &mut self,
        range: R,
    ) -> Result<Vec<RaftEntry>, io::Error> {
        Ok(self.mem().range(range))
    }

    /// Returns no entries if `start` is purged. openraft would send any result as if it began at `start`. The
    /// [network](super::network) ends such a stream.
    async fn limited_get_log_entries(&mut self, start: u64, end: u64) -> Result<Vec<RaftEntry>, io::Error> {
        if start < self.mem().first() {
            return Ok(Vec::new());
        }
        let mut entries = self.mem().range(start..end);
        entries.truncate(entries_per_append(&entries));
        Ok(entries)
    }

    async fn read_vote(&mut self) -> Result<Option<RaftVote>, io::Error> {
        Ok(self.mem().vote)
    }
}

impl RaftLogStorage<Types> for GroupLog {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> Result<LogState<Types>, io::Error> {
        let mem = self.mem();
        Ok(LogState { last_purged_log_id: mem.purged, last_log_id: mem.last() })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &RaftVote) -> Result<(), io::Error> {
        let mut bytes = Vec::new();
        codec::put_vote(&mut bytes, vote);
        self.mem().vote = Some(*vote);
        self.write(Record::Vote { vote: bytes.into() }).await?;
        self.voted(vote);
        Ok(())
    }

    async fn save_committed(&mut self, committed: Option<LogId>) -> Result<(), io::Error> {
        let Some(id) = committed else { return Ok(()) };
        {
            let mut mem = self.mem();
            mem.committed = committed;
            let first = id.index < COMMITTED_EVERY;
            let soon = !first && id.index < mem.written + COMMITTED_EVERY;
            if soon || seldom!("log.commit_not_noted") {
                return Ok(());
            }
            mem.written = id.index;
        }
        self.wal.submit(self.group, Record::Committed { id: log_id_bytes(&id) }, None);
        Ok(())
    }

    async fn read_committed(&mut self) -> Result<Option<LogId>, io::Error> {
        Ok(self.mem().committed)
    }

    async fn append<I>(&mut self, entries: I, callback: IOFlushed<Types>) -> Result<(), io::Error>
    where
        I: IntoIterator<Item = RaftEntry> + Send,
        I::IntoIter: Send,
    {
        let mut records = Vec::new();
        {
            let mut mem = self.mem();
            for entry in entries {
                records.push(stored(&entry));
                mem.entries.push_back(entry);
            }
        }
        let last: Option<EntryId> = records.last().map(|entry| (entry.term, entry.index));
        let record = Record::Append { entries: records };
        let (replica, mem) = (self.replica, self.mem.clone());
        let acknowledge = move |result: io::Result<()>| {
            if let (Ok(()), Some(last)) = (&result, last) {
                kept!(replica, Kept::Entries { through: still_there(&mem, last) });
            }
            callback.io_completed(result);
        };
        self.wal.submit(self.group, record, Some(Box::new(acknowledge)));
        Ok(())
    }

    async fn truncate_after(&mut self, last: Option<LogId>) -> Result<(), io::Error> {
        reached!("log.truncated");
        let keep = last.map_or(0, |id| id.index + 1);
        {
            let mut mem = self.mem();
            let keep = keep.saturating_sub(mem.first()) as usize;
            mem.entries.truncate(keep);
            mem.found = mem.found.min(last.map(|id| id.index));
        }
        kept!(self.replica, Kept::Truncated { after: last.map(|id| id.index) });
        let record = Record::Truncate { after: last.map(|id| id.index) };
        // Wait for the disk, since a snapshot may replace these entries next. If a crash left both, the log would
        // extend past the snapshot with an earlier term, which openraft treats as corruption.
        self.write(record).await
    }

    async fn purge(&mut self, id: LogId) -> Result<(), io::Error> {
        let is_of_a_peer = self.mem().is_ahead(id.index);
        {
            let mut mem = self.mem();
            let gone = (id.index + 1).saturating_sub(mem.first()).min(mem.entries.len() as u64) as usize;
            mem.entries.drain(..gone);
            reached!("log.purged", gone > 0);
            mem.purged = mem.purged.max(Some(id));
        }
        let record = Record::Purge { through: id.index, id: log_id_bytes(&id) };
        // A peer's snapshot is acknowledged next, and only this record lets start-up detect its loss. Without it, the
        // replica could keep voting with less data than it acknowledged.
        if is_of_a_peer {
            return self.write(record).await;
        }
        self.wal.submit(self.group, record, None);
        Ok(())
    }
}

/// How many of `entries` fit in one append. At least one, unless there are none.
fn entries_per_append(entries: &[RaftEntry]) -> usize {
    let mut bytes = 0;
    let fits = |entry: &&RaftEntry| {
        let below_limit = bytes < limit!(APPEND_BYTES, miniature = 1 << 10);
        bytes += ENTRY_OVERHEAD + codec::entry_body(entry).len();
        below_limit
    };
    entries.iter().take_while(fits).count()
}

fn bytes_of(body: &Bytes) -> u64 {
    (ENTRY_OVERHEAD + body.len()) as u64
}

fn stored(entry: &RaftEntry) -> LogEntry {
    let (term, index) = (entry.log_id.leader_id.term, entry.log_id.index);
    LogEntry { index, term, body: codec::entry_body(entry) }
}

/// Returns `id` unless the entry has been truncated or purged.
fn still_there(mem: &Mutex<Mem>, id: EntryId) -> Option<EntryId> {
    let mem = mem.lock().expect("no code that holds this lock panics");
    let at = id.1.checked_sub(mem.first())?;
    mem.entries.get(at as usize).filter(|entry| entry_id(&entry.log_id) == id).map(|_| id)
}

fn vote_of(vote: &RaftVote) -> Vote {
    Vote { term: vote.leader_id.term, candidate: vote.leader_id.voted_for, elected: vote.committed }
}

fn entry_id(id: &LogId) -> EntryId {
    (id.leader_id.term, id.index)
}

fn log_id_bytes(id: &LogId) -> Bytes {
    let mut bytes = Vec::with_capacity(16);
    codec::put_log_id(&mut bytes, id);
    bytes.into()
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use futures::FutureExt;

    use super::*;
    use crate::{
        disk::{Faults, MemDisk},
        ids::NodeId,
        wal::tests::{open, roomy, run},
    };

    const HALF: usize = APPEND_BYTES / 2;

    fn entry(term: u64, index: u64) -> RaftEntry {
        codec::entry(term, index, vec![codec::BATCH].into()).expect("it is a batch")
    }

    /// Recovers the log, then makes the disk's syncs slow.
    async fn started(disk: &MemDisk) -> GroupLog {
        let (wal, mut found) = open(disk, roomy()).await;
        let second = Duration::from_secs(1);
        disk.set_faults(Faults { sync_delay: (second, second), ..Faults::default() });
        let found = found.groups.remove(&0).unwrap_or_default();
        GroupLog::new((CellId(0), RaftId::new(NodeId(1), 0)), Arc::new(wal), found).unwrap()
    }

    /// A log that was started with entries 0 to 2.
    async fn restarted(disk: &MemDisk) -> GroupLog {
        let entries = (0..=2).map(|index| stored(&entry(1, index))).collect();
        started(disk).await.write(Record::Append { entries }).await.unwrap();
        disk.kill();
        started(disk).await
    }

    #[test]
    fn a_truncation_outlasts_a_power_loss() {
        run(async {
            let disk = MemDisk::new(1);
            restarted(&disk).await.truncate_after(Some(entry(1, 0).log_id)).await.unwrap();
            disk.crash(1);
            assert_eq!(started(&disk).await.mem().entries.len(), 1);
        });
    }

    #[test]
    fn the_purge_behind_a_snapshot_of_a_peer_outlasts_a_power_loss() {
        // The snapshot ends beyond the log, at an unflushed entry, or at an unflushed entry that replaced a truncated
        // one.
        for (kept, snapshot) in [(2, 9), (2, 4), (0, 2)] {
            run(async {
                let disk = MemDisk::new(1);
                let mut log = restarted(&disk).await;
                log.truncate_after(Some(entry(1, kept).log_id)).await.unwrap();
                log.append((kept + 1..=4).map(|index| entry(2, index)), IOFlushed::noop()).await.unwrap();
                let snapshot = entry(2, snapshot).log_id;
                log.purge(snapshot).await.unwrap();
                disk.crash(1);
                assert_eq!(started(&disk).await.mem().purged, Some(snapshot));
            });
        }
    }

    #[test]
    fn the_purge_behind_a_snapshot_of_its_own_waits_for_no_disk() {
        run(async {
            let mut log = restarted(&MemDisk::new(1)).await;
            assert!(log.purge(entry(1, 2).log_id).now_or_never().is_some(), "it was applied in an earlier life");
            log.append([entry(1, 3)], IOFlushed::noop()).await.unwrap();
            log.save_committed(Some(entry(1, 3).log_id)).await.unwrap();
            assert!(log.purge(entry(1, 3).log_id).now_or_never().is_some(), "it was applied in this one");
        });
    }

    #[test]
    fn large_entries_travel_one_after_the_other_and_small_ones_together() {
        for (bytes, together) in [
            (vec![], 0),
            (vec![1; 64], 64),
            (vec![4 * APPEND_BYTES, 1], 1),
            (vec![HALF, HALF, 1], 2),
            (vec![HALF, 4 * APPEND_BYTES, 1], 2),
        ] {
            let entry = |(len, index)| codec::entry(1, index, vec![codec::BATCH; len].into()).expect("it is a batch");
            let entries: Vec<RaftEntry> = bytes.into_iter().zip(1..).map(entry).collect();
            assert_eq!(entries_per_append(&entries), together);
        }
    }
}
