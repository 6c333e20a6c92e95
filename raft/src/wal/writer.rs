//! The log's background tasks. The writer writes one batch at a time. The housekeeper preallocates and unlinks
//! segments, which keeps directory operations off the write path.
//!
//! The submitting task encodes each record directly into the pending batch.

mod health;
mod housekeeper;
mod latency;
mod rotation;

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    io,
    sync::{
        Arc, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use futures::future::BoxFuture;
use tokio::{sync::Notify, task::JoinHandle, time::Instant};

use self::{housekeeper::Housekeeper, latency::SyncLatency};
use super::{
    Done, Group, Position, Record, WalConfig, WalStats,
    batch::{self, BLOCK, HEADER, Seed, segment_file},
    frame,
    index::{Index, Op},
    labels::{Mark, Slots, mark_file},
    sealing::{BatchSealer, SegmentKeys},
};
use crate::{reached, seal::KeyId, seam::World, seldom, timer};

/// Idle time before the mark is written. Long enough that a busy log is not slowed down by marks.
const MARK_AFTER_IDLE: Duration = Duration::from_millis(10);
/// Retry interval on a full disk.
const RETRY_FULL: Duration = Duration::from_millis(500);
/// Interval at which an idle log probes whether its disk is still slow.
const RETRY_SLOW: Duration = Duration::from_secs(1);
/// Write delay that the simulator injects for a slow disk.
const INJECTED_DELAY: Duration = Duration::from_millis(5);

/// The segment that is being written.
#[derive(Debug)]
pub(super) struct Active {
    pub id: u64,
    pub file: Arc<str>,
    pub len: u64,
    pub next: u64,
}

/// The writer's initial state, produced by recovery.
#[derive(Debug)]
pub(super) struct Start {
    pub index: Index,
    /// Offset at which each segment's last intact batch ends.
    pub ends: BTreeMap<u64, u64>,
    pub keys: SegmentKeys,
    /// `None` if the next batch must start a new segment.
    pub active: Option<Active>,
    pub spares: VecDeque<u64>,
    pub next_segment: u64,
    pub number: u64,
    pub durable: Position,
    /// Groups of the last batch. Empty if no mark is to be written.
    pub last_groups: BTreeSet<Group>,
    pub slots: Slots,
}

/// Records that will be written together.
struct PendingBatch {
    /// [`HEADER`] reserved bytes, then frames.
    buf: Vec<u8>,
    groups: BTreeSet<Group>,
    ops: Vec<(Group, Op)>,
    callbacks: Vec<Done>,
    records: u64,
    entries: u64,
    /// Start a new segment even if the batch fits in the active one.
    begins_segment: bool,
}

impl PendingBatch {
    fn new(capacity: usize) -> Self {
        let mut buf = Vec::with_capacity(capacity.max(BLOCK as usize));
        buf.resize(HEADER, 0);
        Self {
            buf,
            groups: BTreeSet::new(),
            ops: Vec::new(),
            callbacks: Vec::new(),
            records: 0,
            entries: 0,
            begins_segment: false,
        }
    }

    /// On-disk size in bytes, if sealing adds `overhead`.
    fn extent(&self, overhead: usize) -> u64 {
        batch::extent(self.buf.len() - HEADER + overhead, self.groups.len())
    }

    /// A batch without records that starts a new segment, and is due at once.
    fn new_segment() -> Self {
        Self { begins_segment: true, callbacks: vec![Box::new(|_| {})], ..Self::new(0) }
    }
}

struct State {
    /// Batches in order; only the last one takes records.
    queue: VecDeque<PendingBatch>,
    index: Index,
    /// Offset at which each segment's durable batches end.
    ends: BTreeMap<u64, u64>,
    /// A segment stays in here until its file is gone.
    keys: SegmentKeys,
    /// End of the last batch whose write has started.
    blank_from: Position,
    spares: VecDeque<u64>,
    next_segment: u64,
    unneeded: VecDeque<u64>,
    /// The error for new submissions, once the log is closed or has failed.
    refused: Option<(io::ErrorKind, String)>,
    closing: bool,
    /// The writer is waiting for a spare segment.
    needs_spare: bool,
    /// The writer task has exited.
    ended: bool,
    /// The disk has no space for another spare segment.
    full: bool,
    /// The writer is waiting for disk space, either for a batch larger than a segment or because the file system needs
    /// space even to overwrite.
    write_blocked: bool,
    /// When an operation last found the disk full.
    last_full: Option<Instant>,
    latency: SyncLatency,
    last_batch_bytes: usize,
    stats: WalStats,
}

pub(super) struct Shared {
    state: Mutex<State>,
    /// Wakes the writer.
    wake_writer: Notify,
    /// Wakes the housekeeper.
    wake_housekeeper: Notify,
    /// Wakes the writer while it waits for a spare segment.
    spare_ready: Notify,
    failed: AtomicBool,
    expects_more: AtomicBool,
    max_batch_bytes: usize,
    /// The key of new batches.
    key: Option<KeyId>,
}

/// Starts both tasks on the current runtime.
pub(super) fn start(world: &World, config: WalConfig, start: Start) -> (Arc<Shared>, Vec<JoinHandle<()>>) {
    let blank_from = match &start.active {
        Some(active) => Position { segment: active.id, offset: active.next },
        None => Position { segment: start.spares.front().copied().unwrap_or(start.next_segment), offset: 0 },
    };
    let state = State {
        queue: VecDeque::new(),
        index: start.index,
        ends: start.ends,
        keys: start.keys,
        blank_from,
        spares: start.spares,
        next_segment: start.next_segment,
        unneeded: VecDeque::new(),
        refused: None,
        closing: false,
        needs_spare: false,
        ended: false,
        full: false,
        write_blocked: false,
        last_full: None,
        latency: SyncLatency::new(config.slow_sync),
        last_batch_bytes: 0,
        stats: WalStats { durable: start.durable, ..WalStats::default() },
    };
    let sealer = BatchSealer::new(world, &config);
    let shared = Arc::new(Shared {
        state: Mutex::new(state),
        wake_writer: Notify::new(),
        wake_housekeeper: Notify::new(),
        spare_ready: Notify::new(),
        failed: AtomicBool::new(false),
        expects_more: AtomicBool::new(false),
        max_batch_bytes: config.max_batch_bytes,
        key: sealer.sealer.current(),
    });
    let seed = Seed::new(&config.identity);
    let housekeeper = Housekeeper { shared: shared.clone(), world: world.clone(), config: config.clone() };
    let writer = Writer {
        shared: shared.clone(),
        world: world.clone(),
        config,
        seed,
        sealer,
        active: start.active,
        number: start.number,
        durable: start.durable,
        last_groups: start.last_groups,
        slots: start.slots,
    };
    (shared, vec![tokio::spawn(writer.run()), tokio::spawn(housekeeper.run())])
}

impl Shared {
    fn state(&self) -> MutexGuard<'_, State> {
        // No critical section can panic with the state half-updated, so poisoning is ignored.
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn submit(&self, group: Group, record: &Record, done: Option<Done>) {
        let mut guard = self.state();
        let state = &mut *guard;
        if let Some((kind, reason)) = &state.refused {
            let error = io::Error::new(*kind, reason.clone());
            drop(guard);
            if let Some(done) = done {
                done(Err(error));
            }
            return;
        }
        let size = frame::size_hint(record);
        let alone = matches!(record, Record::Append { .. }) && seldom!("wal.small_batch");
        let full = |last: &PendingBatch| alone || last.buf.len() + size > self.max_batch_bytes;
        if state.queue.back().is_none_or(|last| last.records > 0 && full(last)) {
            let capacity = state.last_batch_bytes.max(HEADER + size);
            state.queue.push_back(PendingBatch::new(capacity));
        }
        let waits = done.is_some();
        let has_full_batch = state.queue.len() > 1;
        if let Some(batch) = state.queue.back_mut() {
            frame::encode(&mut batch.buf, group, record);
            batch.groups.insert(group);
            batch.ops.extend(Op::of(record).map(|op| (group, op)));
            batch.callbacks.extend(done);
            batch.records += 1;
            if let Record::Append { entries } = record {
                batch.entries += entries.len() as u64;
            }
        }
        drop(guard);
        if waits || has_full_batch {
            self.wake_writer.notify_one();
        }
    }

    /// Makes the queued records due by attaching a no-op callback.
    pub fn write_out(&self) {
        let mut state = self.state();
        let Some(batch) = state.queue.back_mut() else { return };
        batch.callbacks.push(Box::new(|_| {}));
        drop(state);
        self.wake_writer.notify_one();
    }

    pub fn expect_more(&self) {
        self.expects_more.store(true, Ordering::Relaxed);
    }

    pub fn stats(&self) -> WalStats {
        let state = self.state();
        let (segments, spares) = (state.index.segments(), state.spares.len() as u64);
        let full = state.full || state.write_blocked;
        WalStats { segments, spares, full, mending: state.index.retired_count() > 0, ..state.stats.clone() }
    }

    pub fn slow_for(&self) -> Option<Duration> {
        self.state().latency.slow_for()
    }

    pub fn last_full(&self) -> Option<Instant> {
        self.state().last_full
    }

    /// Awaits a sync and records its latency.
    async fn timed<T>(&self, sync: impl Future<Output = T>) -> T {
        self.state().latency.begin();
        let done = sync.await;
        self.state().latency.end();
        done
    }

    pub fn pinning(&self, keep: usize) -> Vec<Group> {
        self.state().index.pinning(keep)
    }

    pub fn oldest_entry(&self, group: Group) -> Option<u64> {
        self.state().index.oldest_entry(group)
    }

    pub fn begin_close(&self) {
        let mut state = self.state();
        state.closing = true;
        state.refused.get_or_insert((io::ErrorKind::Other, "the log is closed".into()));
        drop(state);
        self.wake_writer.notify_one();
        self.wake_housekeeper.notify_one();
        self.spare_ready.notify_one();
    }

    /// Takes the next batch if it is full, has a completion callback, or the log is closing.
    fn next_batch(&self) -> Option<PendingBatch> {
        let mut state = self.state();
        let due =
            state.closing || state.queue.len() > 1 || state.queue.front().is_some_and(|b| !b.callbacks.is_empty());
        if due { state.queue.pop_front() } else { None }
    }

    fn waits_for_batch(&self) -> bool {
        let state = self.state();
        state.queue.len() > 1 || state.queue.front().is_some_and(|b| !b.callbacks.is_empty())
    }

    fn closing(&self) -> bool {
        self.state().closing
    }

    fn has_failed(&self) -> bool {
        self.failed.load(Ordering::Relaxed)
    }

    /// Stops the log for good, fails all pending records and terminates the node. A full disk during shutdown fails the
    /// records but is not fatal.
    fn fail(&self, world: &World, batch: Option<PendingBatch>, error: &io::Error, what: &str) {
        let reason = format!("{what}: {error}; the log stops here and so must the node");
        let mut state = self.state();
        let first = !self.failed.swap(true, Ordering::Relaxed);
        let stopped = state.closing && error.kind() == io::ErrorKind::StorageFull;
        state.closing = true;
        state.refused = Some((error.kind(), reason.clone()));
        let queue: Vec<PendingBatch> = batch.into_iter().chain(state.queue.drain(..)).collect();
        drop(state);
        for done in queue.into_iter().flat_map(|batch| batch.callbacks) {
            done(Err(io::Error::new(error.kind(), reason.clone())));
        }
        self.wake_writer.notify_one();
        self.wake_housekeeper.notify_one();
        self.spare_ready.notify_one();
        if first && !stopped {
            world.fate.end(&reason);
        }
    }
}

struct Writer {
    shared: Arc<Shared>,
    world: World,
    config: WalConfig,
    seed: Seed,
    sealer: BatchSealer,
    active: Option<Active>,
    /// Number of the next batch.
    number: u64,
    durable: Position,
    /// Groups of the last batch, for the mark. Empty if no mark is to be written.
    last_groups: BTreeSet<Group>,
    slots: Slots,
}

impl Writer {
    async fn run(mut self) {
        self.write_all().await;
        self.shared.state().ended = true;
        self.shared.wake_housekeeper.notify_one();
    }

    async fn write_all(&mut self) {
        let mut marked = self.last_groups.is_empty();
        while !self.shared.has_failed() {
            if !self.config.linger.is_zero() && self.shared.waits_for_batch() && !self.shared.closing() {
                timer::sleep(self.config.linger).await;
            }
            if self.shared.expects_more.swap(false, Ordering::Relaxed) {
                // Twice, because the submitter may have yielded too.
                tokio::task::yield_now().await;
                tokio::task::yield_now().await;
            }
            if let Some(batch) = self.shared.next_batch() {
                if !self.write(batch).await {
                    return;
                }
                marked = false;
            } else if self.shared.closing() {
                break;
            } else if marked && self.shared.slow_for().is_some() {
                let is_idle = timer::timeout(RETRY_SLOW, self.shared.wake_writer.notified()).await.is_err();
                if is_idle && !self.shared.clone().timed(self.mark(true)).await {
                    return;
                }
            } else if marked {
                self.shared.wake_writer.notified().await;
            } else if timer::timeout(MARK_AFTER_IDLE, self.shared.wake_writer.notified()).await.is_err() {
                if !self.mark(false).await {
                    return;
                }
                marked = true;
            }
        }
        if !self.last_groups.is_empty() && !self.shared.has_failed() {
            self.active = None;
            self.mark(true).await;
        }
    }

    /// Writes, syncs and acknowledges a batch. Returns `false` if the log has failed.
    async fn write(&mut self, mut batch: PendingBatch) -> bool {
        let overhead = self.sealer.overhead();
        let fits = |active: &Active| active.next + batch.extent(overhead) <= active.len;
        if batch.begins_segment || !self.active.as_ref().is_some_and(fits) {
            match self.begin_segment(&mut batch).await {
                Ok(active) => self.active = Some(active),
                Err(error) => {
                    self.shared.fail(&self.world, Some(batch), &error, "the next segment cannot be prepared");
                    return false;
                }
            }
        }
        let Some(active) = &mut self.active else { return false };
        let place = Position { segment: active.id, offset: active.next };
        if let Err(reason) = self.shared.index_batch(place, &batch, overhead) {
            self.shared.fail(&self.world, Some(batch), &io::Error::other(reason), "the log was misused");
            return false;
        }
        let buf = std::mem::take(&mut batch.buf);
        let carries = batch.ops.iter().any(|(_, op)| matches!(op, Op::Carry { .. }));
        let (buf, version) = match self.sealer.seal(&buf, place, self.number) {
            Some(sealed) => (sealed, batch::SEALED_VERSION),
            None if carries => (buf, batch::CARRY_VERSION),
            None => (buf, batch::FIRST_VERSION),
        };
        let data = batch::assemble(buf, &batch.groups, self.seed, place, self.number, self.durable, version);
        let bytes = data.len() as u64;
        let file = active.file.clone();
        if seldom!("wal.slow_sync") {
            timer::sleep(INJECTED_DELAY).await;
        }
        let disk = &self.world.disk;
        let write = || disk.write(&file, place.offset, data.clone(), true);
        let written = self.shared.timed(self.shared.retry_while_full(&file, write)).await;
        if let Err(error) = written {
            reached!("wal.sync_failed");
            self.shared.fail(&self.world, Some(batch), &error, &format!("writing {file}"));
            return false;
        }
        active.next += bytes;
        self.number += 1;
        self.durable = Position { segment: active.id, offset: active.next };
        self.last_groups = std::mem::take(&mut batch.groups);
        // Older segments do not refer to a new one. Without a mark, the loss of its file would go undetected.
        if place.offset == 0
            && let Err(error) = self.shared.clone().timed(self.write_mark(true)).await
        {
            self.mark_failed(Some(batch), &error);
            return false;
        }
        self.shared.on_durable(&batch, bytes, self.durable);
        for done in batch.callbacks {
            done(Ok(()));
        }
        true
    }

    /// Takes a spare segment, waiting for one if the disk is full, and puts a checkpoint of every
    /// group before the batch's own records.
    async fn begin_segment(&mut self, batch: &mut PendingBatch) -> io::Result<Active> {
        let id = self.shared.take_spare().await?;
        let mut buf = Vec::with_capacity(batch.buf.len());
        buf.resize(HEADER, 0);
        for (group, checkpoint) in self.shared.state().index.checkpoints() {
            frame::encode_checkpoint(&mut buf, group, checkpoint);
            batch.groups.insert(group);
        }
        buf.extend_from_slice(&batch.buf[HEADER..]);
        batch.buf = buf;
        let needed = batch.extent(self.sealer.overhead());
        let file = segment_file(&self.config.dir, id);
        if needed > self.config.segment_bytes {
            let disk = &self.world.disk;
            self.shared.retry_while_full(&file, || disk.create(&file, needed)).await?;
        }
        Ok(Active { id, file: file.into(), len: needed.max(self.config.segment_bytes), next: 0 })
    }

    /// Records the durable position in the mark. Returns `false` if the log has failed.
    async fn mark(&mut self, sync: bool) -> bool {
        self.write_mark(sync).await.inspect_err(|error| self.mark_failed(None, error)).is_ok()
    }

    async fn write_mark(&mut self, sync: bool) -> io::Result<()> {
        let open_to = self.active.as_ref().map_or(0, |active| active.len);
        let mark = Mark { durable: self.durable, number: self.number - 1, groups: self.last_groups.clone(), open_to };
        self.slots.write(&*self.world.disk, &self.config.dir, mark.encode(self.seed), sync).await
    }

    fn mark_failed(&self, batch: Option<PendingBatch>, error: &io::Error) {
        self.shared.fail(&self.world, batch, error, &format!("writing {}", mark_file(&self.config.dir)));
    }
}

impl Shared {
    /// Applies a batch to the index before it is written.
    fn index_batch(
        &self,
        Position { segment, offset }: Position,
        batch: &PendingBatch,
        overhead: usize,
    ) -> Result<(), String> {
        let mut state = self.state();
        state.blank_from = Position { segment, offset: offset + batch.extent(overhead) };
        state.keys.entry(segment).or_default().insert(self.key);
        state.index.touch(segment);
        batch.ops.iter().try_for_each(|(group, op)| state.index.apply(segment, *group, op))
    }

    /// Updates the statistics for a durable batch and releases the segments that it made obsolete.
    fn on_durable(&self, batch: &PendingBatch, bytes: u64, durable: Position) {
        let mut state = self.state();
        state.last_batch_bytes = bytes as usize;
        state.ends.insert(durable.segment, durable.offset);
        let stats = &mut state.stats;
        stats.bytes += bytes;
        stats.batches += 1;
        stats.fsyncs += 1;
        stats.records += batch.records;
        stats.entries += batch.entries;
        stats.durable = durable;
        drop(state);
        self.unlink_unneeded(durable.segment);
    }

    /// Hands obsolete segments to the housekeeper. `current` is the active segment.
    fn unlink_unneeded(&self, current: u64) {
        let mut state = self.state();
        let mut any = false;
        while let Some(segment) = state.index.pop_unneeded(current) {
            state.ends.remove(&segment);
            state.unneeded.push_back(segment);
            any = true;
        }
        drop(state);
        if any {
            self.wake_housekeeper.notify_one();
        }
    }

    /// Retries `attempt` while the disk is full, unless the log is closing.
    async fn retry_while_full(
        &self,
        file: &str,
        attempt: impl Fn() -> BoxFuture<'static, io::Result<()>>,
    ) -> io::Result<()> {
        loop {
            let done = attempt().await;
            let full = done.as_ref().is_err_and(|error| error.kind() == io::ErrorKind::StorageFull);
            let known = std::mem::replace(&mut self.state().write_blocked, full);
            if !full || self.closing() {
                return done;
            }
            self.state().last_full = Some(Instant::now());
            if !known {
                tracing::error!(file, "the disk has no room for what is to be logged: make room");
            }
            timer::sleep(RETRY_FULL).await;
        }
    }

    async fn take_spare(&self) -> io::Result<u64> {
        let mut notified = false;
        loop {
            {
                let mut state = self.state();
                state.needs_spare = state.spares.is_empty();
                if let Some(id) = state.spares.pop_front() {
                    drop(state);
                    self.wake_housekeeper.notify_one();
                    return Ok(id);
                }
                if self.has_failed() || (state.closing && state.full) {
                    return Err(io::ErrorKind::StorageFull.into());
                }
            }
            // Notify only once, or on a full disk the two tasks would wake each other in a busy loop.
            if !std::mem::replace(&mut notified, true) {
                self.wake_housekeeper.notify_one();
            }
            self.spare_ready.notified().await;
        }
    }
}
