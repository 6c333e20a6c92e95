//! Node-wide batching of proposals, deliveries and frames.
//!
//! Producers do not send directly. They mark their cell or stream as pending, and one task processes all marks after
//! the other runnable tasks have run. Many commands thus share an entry, and many messages a frame.

use std::{
    collections::{BTreeMap, BTreeSet},
    mem,
    sync::{
        Arc, Mutex, MutexGuard,
        atomic::{AtomicU64, Ordering},
    },
};

use futures::FutureExt;
use tokio::{
    sync::Notify,
    time::{Duration, Instant},
};

use super::{
    config::HostConfig,
    formats::Formats,
    health::clocks::{Clocks, stale_after},
    view::View,
};
use crate::{
    ids::CellId,
    seam::{Clock, Entropy, World},
    timer,
};

/// Maximum linger time, as a multiple of the round latency.
const LINGER_ROUNDS: u32 = 4;
const LINGER_MAX: Duration = Duration::from_millis(10);
/// Resolution of the runtime's timers.
const TIMER_RESOLUTION: Duration = Duration::from_millis(1);
/// Maximum time that a pass waits for more work. Short, because it delays heartbeats too.
const GATHER_MAX: Duration = Duration::from_micros(500);

/// Pending work for the next pass.
#[derive(Debug, Default)]
pub(crate) struct Marks {
    /// Groups that may have a round to propose.
    pub groups: BTreeSet<CellId>,
    /// Streams between cells (from, to) with messages to send.
    pub streams: BTreeSet<(CellId, CellId)>,
    /// Whether any local cell has received a delivery.
    pub delivered: bool,
    /// Whether lingering rounds are to start now, together with a peer's.
    pub joins_round: bool,
    /// From when on they may do so. `None` if no round is lingering.
    may_join_at: Option<Instant>,
}

/// Why an alarm was set.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Alarm {
    /// A cell of the group has a deadline.
    Deadline(CellId),
    /// The group's acknowledgements have waited long enough to piggyback on an entry.
    Acks(CellId),
    /// A stream's retry backoff has ended.
    Stream(CellId, CellId),
}

#[derive(Default)]
struct Alarms {
    by_time: BTreeSet<(Instant, Alarm)>,
    by_alarm: BTreeMap<Alarm, Instant>,
}

/// Scheduling state shared by all cells of a node: pending work, alarms, the clock and round numbers.
pub(crate) struct Batcher {
    /// Wakes the batching task, both for marks and for outgoing mesh messages.
    pub wake: Arc<Notify>,
    /// Wakes the tasks that follow splits and the topology. They also poll, so a missed wake-up only delays them.
    pub reshaped: Notify,
    pub clock: Arc<dyn Clock>,
    pub clocks: Clocks,
    pub formats: Formats,
    /// A random id chosen at start-up, which distinguishes this process's entries from those of earlier runs.
    pub boot_id: u64,
    numbers: AtomicU64,
    /// Moving average of the time from proposing a round to applying it locally, in microseconds.
    round_us: AtomicU64,
    /// Upper bound on [`Batcher::linger`], as a multiple of the round latency.
    rounds: u32,
    marks: Mutex<Marks>,
    alarms: Mutex<Alarms>,
    alarm_set: Notify,
}

impl Batcher {
    pub(super) fn new(world: &World, config: &HostConfig, view: &View) -> Self {
        let entropy: &dyn Entropy = &*world.entropy;
        let stale = stale_after(config);
        let clocks = Clocks::new(!view.voting.is_empty(), stale);
        let rounds = if config.grouping().count() == 1 { LINGER_ROUNDS / 2 } else { LINGER_ROUNDS };
        let formats = Formats::new(config.oldest_format..=config.format, view.storage.iter().copied(), stale);
        if config.found {
            formats.found_in_newest();
        }
        Self::with(world.clock.clone(), clocks, entropy.next_u64(), formats, rounds)
    }

    fn with(clock: Arc<dyn Clock>, clocks: Clocks, boot_id: u64, formats: Formats, rounds: u32) -> Self {
        Self {
            wake: Arc::default(),
            reshaped: Notify::new(),
            clock,
            clocks,
            formats,
            boot_id,
            numbers: AtomicU64::new(0),
            round_us: AtomicU64::new(0),
            rounds,
            marks: Mutex::default(),
            alarms: Mutex::default(),
            alarm_set: Notify::new(),
        }
    }

    pub fn next_number(&self) -> u64 {
        self.numbers.fetch_add(1, Ordering::Relaxed) + 1
    }

    /// Records the time from proposing a round to applying it locally.
    pub fn round_took(&self, time: Duration) {
        let (known, now) = (self.round_us.load(Ordering::Relaxed), time.as_micros() as u64);
        self.round_us.store(known - known / 8 + now / 8, Ordering::Relaxed);
    }

    /// The minimum time between the starts of consecutive rounds, which lets more commands share each.
    ///
    /// A round has a fixed cost for this node and its peers, estimated by the round latency. Each command beyond the
    /// first adds half of that latency, up to [`LINGER_ROUNDS`] times the latency. A lightly loaded cluster or a single
    /// command never lingers.
    ///
    /// Deliveries linger half as long: the sending cell has already batched them, and their clients wait for two or
    /// three rounds in sequence. A busy cell therefore seldom uses more than half the limit. A single group has
    /// no deliveries, so its limit is halved instead.
    pub fn linger(&self, in_flight: usize) -> Duration {
        let round = Duration::from_micros(self.round_us.load(Ordering::Relaxed));
        if round * 2 < TIMER_RESOLUTION {
            return Duration::ZERO;
        }
        let others = in_flight.saturating_sub(1);
        let worth = (round / 2).saturating_mul(u32::try_from(others).unwrap_or(u32::MAX));
        let wait = worth.min(round * self.rounds).min(LINGER_MAX);
        if wait < TIMER_RESOLUTION { Duration::ZERO } else { wait }
    }

    /// Yields until all other tasks have run once without adding a mark or message, for at most [`GATHER_MAX`].
    ///
    /// An incoming request crosses several tasks before it becomes a proposal or frame. Without this wait a second pass
    /// would follow at once, and each pass costs a packet to every peer.
    pub async fn gather(&self) {
        let until = Instant::now() + GATHER_MAX;
        while !self.marks().joins_round {
            tokio::task::yield_now().await;
            if self.wake.notified().now_or_never().is_none() || Instant::now() >= until {
                return;
            }
        }
    }

    fn marks(&self) -> MutexGuard<'_, Marks> {
        self.marks.lock().expect("no code that holds this lock panics")
    }

    pub fn mark_group(&self, group: CellId) {
        if self.marks().groups.insert(group) {
            self.wake.notify_one();
        }
    }

    /// Notes that a delivery is queued, which halves [`Batcher::linger`].
    pub fn mark_delivered(&self) {
        self.marks().delivered = true;
        self.wake.notify_one();
    }

    pub fn allow_joining(&self, at: Option<Instant>) {
        self.marks().may_join_at = at;
    }

    /// Starts the lingering rounds now, if that is [allowed](Self::allow_joining).
    pub fn join_round(&self) -> bool {
        let mut marks = self.marks();
        let joins = marks.may_join_at.take_if(|at| *at <= Instant::now()).is_some();
        if joins {
            marks.joins_round = true;
            self.wake.notify_one();
        }
        joins
    }

    pub fn mark_streams(&self, from: CellId, to: impl IntoIterator<Item = CellId>) {
        let mut marks = self.marks();
        let before = marks.streams.len();
        marks.streams.extend(to.into_iter().map(|to| (from, to)));
        if marks.streams.len() > before {
            self.wake.notify_one();
        }
    }

    pub fn take_marks(&self) -> Marks {
        mem::take(&mut *self.marks())
    }

    fn alarms(&self) -> MutexGuard<'_, Alarms> {
        self.alarms.lock().expect("no code that holds this lock panics")
    }

    /// Sets, moves or (with None) clears an alarm.
    pub fn set_alarm(&self, alarm: Alarm, at: Option<Instant>) {
        let mut alarms = self.alarms();
        let before = alarms.by_time.first().map(|(at, _)| *at);
        let old = match at {
            Some(at) => alarms.by_alarm.insert(alarm, at),
            None => alarms.by_alarm.remove(&alarm),
        };
        if old == at {
            return;
        }
        if let Some(old) = old {
            alarms.by_time.remove(&(old, alarm));
        }
        if let Some(at) = at {
            alarms.by_time.insert((at, alarm));
            if before.is_none_or(|before| at < before) {
                self.alarm_set.notify_one();
            }
        }
    }

    /// Sets the alarm to fire after `wait`, unless it is already set to fire earlier.
    pub fn set_alarm_by(&self, alarm: Alarm, wait: Duration) {
        let at = Instant::now() + wait;
        if self.alarms().by_alarm.get(&alarm).is_none_or(|set| *set > at) {
            self.set_alarm(alarm, Some(at));
        }
    }

    /// Waits for alarms and takes all that are due.
    pub async fn due_alarms(&self) -> Vec<Alarm> {
        loop {
            let first = {
                let mut alarms = self.alarms();
                let now = Instant::now();
                let mut due = Vec::new();
                while let Some((at, alarm)) = alarms.by_time.first().copied() {
                    if at > now {
                        break;
                    }
                    alarms.by_time.pop_first();
                    alarms.by_alarm.remove(&alarm);
                    due.push(alarm);
                }
                if !due.is_empty() {
                    return due;
                }
                alarms.by_time.first().map(|(at, _)| *at)
            };
            match first {
                Some(at) => {
                    tokio::select! {
                        biased;
                        () = self.alarm_set.notified() => {}
                        () = timer::sleep_until(at) => {}
                    }
                }
                None => self.alarm_set.notified().await,
            }
        }
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::{super::health::clocks::MIN_STALE_AFTER, *};

    #[test]
    fn no_linger_with_fast_rounds_or_a_single_command() {
        let ms = Duration::from_millis;
        let batcher = Batcher::with(
            Arc::new(FrozenClock),
            Clocks::new(false, MIN_STALE_AFTER),
            1,
            Formats::new(1..=1, [].into_iter(), MIN_STALE_AFTER),
            LINGER_ROUNDS,
        );
        assert_eq!(batcher.linger(1_000), Duration::ZERO, "nothing is known of rounds yet");
        for _ in 0..100 {
            batcher.round_took(ms(3));
        }
        assert_eq!([batcher.linger(0), batcher.linger(1)], [Duration::ZERO; 2]);
        assert_eq!(batcher.linger(3), ms(3));
        assert_eq!(batcher.linger(usize::MAX), LINGER_MAX);
        for _ in 0..100 {
            batcher.round_took(Duration::from_micros(400));
        }
        assert_eq!(batcher.linger(1_000), Duration::ZERO, "two rounds are over before the timer goes off");
    }

    #[tokio::test(start_paused = true)]
    async fn gathering_waits_for_new_work_up_to_a_limit() {
        let batcher = Batcher::with(
            Arc::new(FrozenClock),
            Clocks::new(false, MIN_STALE_AFTER),
            1,
            Formats::new(1..=1, [].into_iter(), MIN_STALE_AFTER),
            LINGER_ROUNDS,
        );
        let mut gathering = std::pin::pin!(batcher.gather());
        let mut is_over_after_a_mark = |cell| {
            batcher.mark_group(CellId(cell));
            gathering.as_mut().now_or_never().is_some()
        };
        assert!(!(0..10).any(&mut is_over_after_a_mark));
        tokio::time::advance(GATHER_MAX).await;
        assert!(is_over_after_a_mark(10));

        let began = Instant::now();
        batcher.gather().await;
        assert_eq!(began.elapsed(), Duration::ZERO, "no wait without new work");
    }

    pub struct FrozenClock;

    impl Clock for FrozenClock {
        fn now_ms(&self) -> u64 {
            0
        }

        fn monotonic_ns(&self) -> u64 {
            0
        }
    }
}
