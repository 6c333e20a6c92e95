//! One group's log for openraft: entries in memory from the purge point on, durable in the node's
//! shared write-ahead log.
//!
//! What must hold here: an entry is readable as soon as it is appended and reported flushed only
//! when it is on disk; a vote is on disk before `save_vote` returns; the commit index and purges
//! ride along without a sync of their own, but for the purge behind a peer's snapshot.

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
    codec,
    types::{LogId, RaftEntry, RaftVote, Types},
};
use crate::{
    ids::{CellId, RaftId},
    kept, limit, mistake,
    points::{EntryId, Kept, Vote},
    reached, seldom,
    wal::{GroupState, LogEntry, Record, Wal},
};

/// The commit index is written to the log again once it has moved this far, and for so many entries at
/// first: it only spares a restarted replica from showing a state older than it had shown. The first
/// ones matter: a node that is alone must know what its cluster was founded with, and whose the
/// operator's token is.
const COMMITTED_EVERY: u64 = 64;

/// Bytes in the log that an entry has besides its body, or a few more.
const ENTRY: usize = 16;

/// A follower that lags is sent so many bytes at a time, and what is left of an entry that begins before: a frame
/// between nodes has room for no more than one large entry.
const SENT_TOGETHER: usize = 1 << 20;

#[derive(Default)]
struct Mem {
    entries: VecDeque<RaftEntry>,
    purged: Option<LogId>,
    vote: Option<RaftVote>,
    committed: Option<LogId>,
    written: u64,
    /// The last entry of those that were found on the disk at the start, and are not cut off since.
    found: Option<u64>,
}

impl Mem {
    fn first(&self) -> u64 {
        self.entries.front().map_or_else(|| self.purged.map_or(0, |p| p.index + 1), |e| e.log_id.index)
    }

    fn last(&self) -> Option<LogId> {
        self.entries.back().map(|e| e.log_id).or(self.purged)
    }

    /// Whether only a peer's snapshot can reach so far: this replica has not applied the entry, and may have it in
    /// memory alone, or not at all.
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

/// A cheap handle: openraft's core and its replication tasks each have one, and the host.
#[derive(Clone)]
pub(crate) struct GroupLog {
    /// Whose log it is.
    replica: (CellId, RaftId),
    group: u16,
    wal: Arc<Wal>,
    mem: Arc<Mutex<Mem>>,
    /// Some of its entries are on their way to the end of the log.
    carrying: Arc<AtomicBool>,
}

impl GroupLog {
    /// # Errors
    /// A sentence when what the log holds of this group is not what was written to it.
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
        if mistake!("log.truncate_committed") {
            mem.entries.pop_back();
        }
        mem.found = mem.last().map(|id| id.index);
        if let Some(mut id) = found.committed {
            let id = codec::take_log_id(&mut id).ok_or_else(|| unreadable("the commit index"))?;
            // It was written without a sync of its own, yet never before what it commits.
            mem.committed = Some(id).min(mem.last());
        }
        if mistake!("log.tail_taken_for_committed") {
            mem.committed = mem.last();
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

    /// Puts the entry of the founding into a log that has none. Nobody waits for the disk: it is there before whatever
    /// follows it, and if nothing has, the next start writes the same again.
    pub(super) fn begin_with(&self, first: RaftEntry) {
        assert!(self.mem().last().is_none(), "a group is founded only where it has no entry");
        self.wal.submit(self.group, Record::Append { entries: vec![stored(&first)] }, None);
        self.mem().entries.push_back(first);
    }

    /// One look at the entries, during which none changes.
    pub(super) fn with_entries<T>(&self, look: impl FnOnce(&VecDeque<RaftEntry>) -> T) -> T {
        look(&self.mem().entries)
    }

    /// Bytes that all its entries take in the write-ahead log, or a few more.
    pub fn bytes(&self) -> u64 {
        self.mem().entries.iter().map(|entry| bytes_of(&codec::entry_body(entry))).sum()
    }

    /// Writes entries once more, at the end of the write-ahead log, so that no older segment has to stay for them:
    /// from the one on that has been there longest, and no more than `most` bytes.
    pub fn carry_forward(&self, most: u64) {
        let Some(first) = self.wal.oldest_entry(self.group) else { return };
        let mem = self.mem();
        let before = first.saturating_sub(mem.first()) as usize;
        let mut bytes = 0;
        let has_room = |entry: &LogEntry| {
            bytes += bytes_of(&entry.body);
            bytes <= most
        };
        let entries: Vec<LogEntry> = mem.entries.iter().skip(before).map(stored).take_while(has_room).collect();
        if entries.is_empty() || self.carrying.swap(true, Ordering::Relaxed) {
            return;
        }
        reached!("log.carried_forward");
        let carrying = self.carrying.clone();
        let done = Box::new(move |_| carrying.store(false, Ordering::Relaxed));
        // No entry comes in between: whoever appends runs on this thread, and does not wait on the way.
        self.wal.submit(self.group, Record::Carry { entries }, Some(done));
    }

    /// Returns when the record is on the disk.
    async fn write(&self, record: Record) -> io::Result<()> {
        let (tx, rx) = oneshot::channel();
        let done = Box::new(move |result| {
            // Nobody waits any longer when the group is being stopped.
            let _ = tx.send(result);
        });
        self.wal.submit(self.group, record, Some(done));
        rx.await.unwrap_or_else(|_| Err(io::Error::other("the log was closed")))
    }

    /// The vote is on the disk.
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

    /// Nothing if `start` is purged. openraft may purge under a stream that it has given up and not stopped, as after a
    /// follower has forgotten entries, and would send whatever it is given as if it began at `start`. Such a stream is
    /// ended by the [network](super::network).
    async fn limited_get_log_entries(&mut self, start: u64, end: u64) -> Result<Vec<RaftEntry>, io::Error> {
        if start < self.mem().first() && !mistake!("append.leaves_a_gap") {
            return Ok(Vec::new());
        }
        let mut entries = self.mem().range(start..end);
        entries.truncate(sent_together(&entries));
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
        if mistake!("log.vote_not_persisted") {
            self.voted(vote);
            return Ok(());
        }
        self.write(Record::Vote { vote: bytes.into() }).await?;
        self.voted(vote);
        Ok(())
    }

    async fn save_committed(&mut self, committed: Option<LogId>) -> Result<(), io::Error> {
        let Some(id) = committed else { return Ok(()) };
        {
            let mut mem = self.mem();
            mem.committed = committed;
            let first = id.index < COMMITTED_EVERY && !mistake!("log.first_commits_not_noted");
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
        if mistake!("log.flush_not_awaited") {
            self.wal.submit(self.group, record, Some(Box::new(|_| {})));
            acknowledge(Ok(()));
            return Ok(());
        }
        let done = Box::new(acknowledge);
        self.wal.submit(self.group, record, Some(done));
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
        if mistake!("log.truncation_not_awaited") {
            self.wal.submit(self.group, record, None);
            return Ok(());
        }
        // What comes next may be a snapshot in place of the entries. With both on the disk after a crash the log ends
        // behind it, in an earlier term, and consensus calls that corrupt.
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
        // A peer's snapshot is acknowledged next. Only by this record would the log miss it, were it lost: without, the
        // replica would go on voting with less than it has said that it has.
        if is_of_a_peer && !mistake!("install.not_in_the_log") {
            return self.write(record).await;
        }
        self.wal.submit(self.group, record, None);
        Ok(())
    }
}

/// How many of these entries are sent in one message: at least one, if there is any.
fn sent_together(entries: &[RaftEntry]) -> usize {
    let mut bytes = 0;
    let has_room = |entry: &&RaftEntry| {
        let room = bytes < limit!(SENT_TOGETHER, miniature = 1 << 10);
        bytes += ENTRY + codec::entry_body(entry).len();
        room
    };
    entries.iter().take_while(has_room).count()
}

fn bytes_of(body: &Bytes) -> u64 {
    (ENTRY + body.len()) as u64
}

fn stored(entry: &RaftEntry) -> LogEntry {
    let (term, index) = (entry.log_id.leader_id.term, entry.log_id.index);
    LogEntry { index, term, body: codec::entry_body(entry) }
}

/// The entry, if it has not been cut off or purged since.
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

    const HALF: usize = SENT_TOGETHER / 2;

    fn entry(term: u64, index: u64) -> RaftEntry {
        codec::entry(term, index, vec![codec::BATCH].into()).expect("it is a batch")
    }

    /// The log as a start finds it, on a disk that takes its time from then on.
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
    fn the_purge_behind_a_snapshot_of_a_peer_outlasts_a_power_loss() {
        // Beyond the log's end; as far as what is in memory only; the same in the place of what was cut off.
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
            (vec![4 * SENT_TOGETHER, 1], 1),
            (vec![HALF, HALF, 1], 2),
            (vec![HALF, 4 * SENT_TOGETHER, 1], 2),
        ] {
            let entry = |(len, index)| codec::entry(1, index, vec![codec::BATCH; len].into()).expect("it is a batch");
            let entries: Vec<RaftEntry> = bytes.into_iter().zip(1..).map(entry).collect();
            assert_eq!(sent_together(&entries), together);
        }
    }
}
