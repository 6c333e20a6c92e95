//! Tests of the WAL, on the fault-injecting in-memory disk and on real files.

mod combined_faults;
mod damage;
mod golden;
mod lifecycle;
mod model;
mod repeated_faults;
mod scrub;
mod sealed;
mod stale_mark;
mod torn_writes;

use std::{
    collections::BTreeMap,
    future::Future,
    io,
    sync::{Arc, Mutex},
    time::Duration,
};

use bytes::Bytes;
use tokio::sync::oneshot;

use super::{Group, GroupState, LogEntry, Record, Recovered, Wal, WalConfig, WalError, batch::Seed, labels::Mark};
use crate::{
    disk::MemDisk,
    ids::NodeId,
    seam::{Class, Clock, Disk, Entropy, Fate, Transport, World},
};

const MARK: &str = "wal/mark";

/// Stubs for all of the seam except the disk. Records fatal errors.
#[derive(Clone, Default)]
struct Stubs {
    ended: Arc<Mutex<Vec<String>>>,
}

impl Stubs {
    fn ended(&self) -> Vec<String> {
        self.ended.lock().unwrap().clone()
    }
}

impl Clock for Stubs {
    fn now_ms(&self) -> u64 {
        0
    }

    fn monotonic_ns(&self) -> u64 {
        0
    }
}

impl Entropy for Stubs {
    fn next_u64(&self) -> u64 {
        0
    }
}

impl Transport for Stubs {
    fn send(&self, _: NodeId, _: Class, _: Bytes) -> bool {
        false
    }

    fn connected(&self, _: NodeId) -> bool {
        false
    }
}

impl Fate for Stubs {
    fn end(&self, reason: &str) {
        self.ended.lock().unwrap().push(reason.into());
    }
}

fn world(disk: Arc<dyn Disk>) -> (World, Stubs) {
    let stubs = Stubs::default();
    let shared = Arc::new(stubs.clone());
    let world = World {
        node: NodeId(1),
        clock: shared.clone(),
        entropy: shared.clone(),
        disk,
        net: shared.clone(),
        fate: shared,
    };
    (world, stubs)
}

/// Segments so small that a few records fill one.
fn tiny() -> WalConfig {
    WalConfig { segment_bytes: 16 << 10, reserve_bytes: 0, max_batch_bytes: 8 << 10, ..WalConfig::new([7; 32]) }
}

/// Segments large enough that the tests do not fill one.
pub(crate) fn roomy() -> WalConfig {
    WalConfig { segment_bytes: 32 << 10, ..tiny() }
}

pub(crate) async fn open(disk: &MemDisk, config: WalConfig) -> (Wal, Recovered) {
    Wal::open(&world(Arc::new(disk.boot())).0, config).await.expect("the log opens")
}

async fn refused(disk: &MemDisk, config: WalConfig) -> WalError {
    Wal::open(&world(Arc::new(disk.boot())).0, config).await.expect_err("the log must not open")
}

/// Submits a record and waits until it is durable.
async fn put(wal: &Wal, group: Group, record: Record) -> io::Result<()> {
    submit(wal, group, record).await.expect("every record is answered")
}

/// Submits a record and returns a receiver for its result.
fn submit(wal: &Wal, group: Group, record: Record) -> oneshot::Receiver<io::Result<()>> {
    let (answer, result) = oneshot::channel();
    let done = move |outcome| {
        // The test may have dropped the receiver.
        let _ = answer.send(outcome);
    };
    wal.submit(group, record, Some(Box::new(done)));
    result
}

/// Polls for the effect of a background task, and panics after `within_ms` of virtual time.
async fn until(within_ms: u64, what: &str, condition: impl Fn() -> bool) {
    for _ in 0..within_ms {
        if condition() {
            return;
        }
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
    assert!(condition(), "not within {within_ms} ms: {what}");
}

/// Waits until the idle log has marked its last batch.
async fn marked(wal: &Wal, disk: &MemDisk) {
    let marks = || Mark::read(&disk.contents(MARK).unwrap(), Seed::new(&tiny().identity));
    until(50, "it writes its mark", || marks().iter().flatten().any(|mark| mark.durable == wal.stats().durable)).await;
}

/// Waits until there is a spare segment or the disk is full.
async fn prepared(wal: &Wal) {
    until(20, "it prepares a segment", || wal.stats().spares > 0 || wal.stats().full).await;
}

fn vote(name: &str) -> Record {
    Record::Vote { vote: Bytes::copy_from_slice(name.as_bytes()) }
}

fn note(key: &str, value: &str) -> Record {
    Record::Note { key: key.into(), value: Bytes::copy_from_slice(value.as_bytes()) }
}

fn purge(through: u64) -> Record {
    Record::Purge { through, id: Bytes::from(format!("id {through}")) }
}

/// Appends entries `first..=last`, whose bodies state their index and term and are padded to `size` bytes.
fn entries(first: u64, last: u64, term: u64, size: usize) -> Record {
    let entries = (first..=last).map(|index| {
        let mut body = format!("{index}/{term} ").into_bytes();
        body.resize(size.max(body.len()), b'.');
        LogEntry { index, term, body: body.into() }
    });
    Record::Append { entries: entries.collect() }
}

fn indices(state: &GroupState) -> Vec<u64> {
    state.entries.iter().map(|entry| entry.index).collect()
}

/// Runs a test on a new runtime with virtual time.
pub(crate) fn run<T>(test: impl Future<Output = T>) -> T {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build().unwrap();
    runtime.block_on(test)
}

/// The reference model, which applies records in the simplest possible way.
#[derive(Clone, Debug, Default, PartialEq)]
struct Model {
    groups: BTreeMap<Group, GroupState>,
}

impl Model {
    fn apply(&mut self, group: Group, record: &Record) {
        if *record == Record::Forget {
            self.groups.remove(&group);
            return;
        }
        let state = self.groups.entry(group).or_default();
        match record.clone() {
            Record::Vote { vote } => state.vote = Some(vote),
            Record::Committed { id } => state.committed = Some(id),
            Record::Note { key, value } if value.is_empty() => drop(state.notes.remove(&key)),
            Record::Note { key, value } => drop(state.notes.insert(key, value)),
            Record::Truncate { after } => state.entries.retain(|e| after.is_some_and(|after| e.index <= after)),
            Record::Purge { through, id } => {
                state.entries.retain(|e| e.index > through);
                state.purged = Some((through, id));
            }
            Record::Append { entries } => {
                state.entries.retain(|e| e.index < entries[0].index);
                state.entries.extend(entries);
            }
            Record::Forget | Record::Carry { .. } => {}
        }
    }
}
