//! One turn of the node's scheduler: what has become ready is gathered and sent together.
//!
//! Proposals, deliveries and frames are not sent where they arise: their cell or stream is marked,
//! and one task looks at all marks when everything that was ready to run has run. That is what
//! makes one entry of many commands, and one frame of many messages.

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
};
use crate::{
    ids::CellId,
    mistake,
    seam::{Clock, Entropy, World},
    timer,
};

/// The longest that a round is put off, in rounds.
const ROUNDS: u32 = 4;
const LINGER_MAX: Duration = Duration::from_millis(10);
/// The runtime's timers are no finer.
const TIMER_GRAIN: Duration = Duration::from_millis(1);
/// A turn is put off no longer for what keeps coming: heartbeats wait for it, too.
const GATHER_MAX: Duration = Duration::from_micros(500);

/// What a turn finds to do.
#[derive(Debug, Default)]
pub(crate) struct Marks {
    /// Cells whose queue may be proposed.
    pub cells: BTreeSet<CellId>,
    /// Streams between cells (from, to) with messages to send.
    pub streams: BTreeSet<(CellId, CellId)>,
    /// Another cell's messages have come for one of the cells.
    pub delivered: bool,
}

/// Why an alarm was set.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Alarm {
    /// The machine of the cell has a deadline.
    Deadline(CellId),
    /// Acknowledgements of the cell have waited for an entry to ride on.
    Acks(CellId),
    /// A stream is to be tried again.
    Stream(CellId, CellId),
}

#[derive(Default)]
struct Alarms {
    by_time: BTreeSet<(Instant, Alarm)>,
    by_alarm: BTreeMap<Alarm, Instant>,
}

/// What all cells of a node share: marks, alarms, the clock, and a number for each proposal.
pub(crate) struct Turn {
    /// Notified for marks here and for messages in the mesh alike: one task, one wake-up.
    pub wake: Arc<Notify>,
    pub clock: Arc<dyn Clock>,
    pub clocks: Clocks,
    pub formats: Formats,
    /// A random number of this life of the node: entries of an earlier life have another.
    pub life: u64,
    numbers: AtomicU64,
    /// Microseconds from a round's beginning to its apply here, lately.
    round_us: AtomicU64,
    /// How many rounds' time the next may be put off: see [`Turn::linger`].
    rounds: u32,
    marks: Mutex<Marks>,
    alarms: Mutex<Alarms>,
    alarm_set: Notify,
}

impl Turn {
    pub fn new(world: &World, config: &HostConfig) -> Self {
        let entropy: &dyn Entropy = &*world.entropy;
        let peers = config.members.iter().map(|member| member.node).filter(|peer| *peer != world.node);
        let stale = stale_after(config);
        let clocks = Clocks::new(peers.clone().next().is_some(), stale);
        let rounds = if config.cells.count() == 1 { ROUNDS / 2 } else { ROUNDS };
        let formats = Formats::new(config.format, peers, stale);
        if config.found && config.found_in_newest_format {
            formats.found_in_newest();
        }
        Self::with(world.clock.clone(), clocks, entropy.next_u64(), formats, rounds)
    }

    fn with(clock: Arc<dyn Clock>, clocks: Clocks, life: u64, formats: Formats, rounds: u32) -> Self {
        Self {
            wake: Arc::default(),
            clock,
            clocks,
            formats,
            life,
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

    /// A round of this node's was applied so long after it began.
    pub fn round_took(&self, time: Duration) {
        let (known, now) = (self.round_us.load(Ordering::Relaxed), time.as_micros() as u64);
        self.round_us.store(known - known / 8 + now / 8, Ordering::Relaxed);
    }

    /// How long the cells' rounds are put off after the last ones began, so that more share them.
    ///
    /// A round costs its node and its peers the same work, whatever it carries. How much that is shows in how long
    /// rounds take: each command that could share the next one is worth half a round's time, and all of them never
    /// more than [four rounds](ROUNDS). A cluster with time to spare does not wait at all, and nobody waits alone.
    ///
    /// What another cell has sent waits half as long: it has gathered there already, and behind it are clients who
    /// wait for two or three rounds, one after the other. So a busy cell seldom waits longer, and the only cell of a
    /// cluster, to which nobody sends, never does.
    pub fn linger(&self, in_flight: usize) -> Duration {
        let round = Duration::from_micros(self.round_us.load(Ordering::Relaxed));
        if round * 2 < TIMER_GRAIN {
            return Duration::ZERO;
        }
        let others = in_flight.saturating_sub(1);
        let worth = (round / 2).saturating_mul(u32::try_from(others).unwrap_or(u32::MAX));
        let wait = worth.min(round * self.rounds).min(LINGER_MAX);
        if wait < TIMER_GRAIN { Duration::ZERO } else { wait }
    }

    /// Returns when all other tasks have run once without a new mark or message, or [after a moment](GATHER_MAX).
    ///
    /// What comes in while some are at work is a few tasks away from its proposal or its frame. A turn that did not wait
    /// for it would be followed by another at once, and each costs a packet to every peer.
    pub async fn gather(&self) {
        let until = Instant::now() + GATHER_MAX;
        loop {
            tokio::task::yield_now().await;
            if self.wake.notified().now_or_never().is_none() || Instant::now() >= until {
                return;
            }
        }
    }

    fn marks(&self) -> MutexGuard<'_, Marks> {
        self.marks.lock().expect("no code that holds this lock panics")
    }

    pub fn mark_cell(&self, cell: CellId) {
        if self.marks().cells.insert(cell) {
            self.wake.notify_one();
        }
    }

    /// Another cell's messages wait for a round: [`Turn::linger`] says what that changes.
    pub fn mark_delivered(&self) {
        self.marks().delivered = true;
        self.wake.notify_one();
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
            if before.is_none_or(|before| at < before && !mistake!("alarm.earlier_one_not_heard")) {
                self.alarm_set.notify_one();
            }
        }
    }

    /// An alarm after `wait`, unless an earlier one is set.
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
    use super::{super::health::clocks::STALE, *};

    #[test]
    fn nobody_waits_where_rounds_are_quick_or_clients_few() {
        let ms = Duration::from_millis;
        let turn =
            Turn::with(Arc::new(Still), Clocks::new(false, STALE), 1, Formats::new(1, [].into_iter(), STALE), ROUNDS);
        assert_eq!(turn.linger(1_000), Duration::ZERO, "nothing is known of rounds yet");
        for _ in 0..100 {
            turn.round_took(ms(3));
        }
        assert_eq!([turn.linger(0), turn.linger(1)], [Duration::ZERO; 2]);
        assert_eq!(turn.linger(3), ms(3));
        assert_eq!(turn.linger(usize::MAX), LINGER_MAX);
        for _ in 0..100 {
            turn.round_took(Duration::from_micros(400));
        }
        assert_eq!(turn.linger(1_000), Duration::ZERO, "two rounds are over before the timer goes off");
    }

    #[tokio::test(start_paused = true)]
    async fn a_turn_waits_for_what_keeps_coming_but_not_for_long() {
        let turn =
            Turn::with(Arc::new(Still), Clocks::new(false, STALE), 1, Formats::new(1, [].into_iter(), STALE), ROUNDS);
        let mut gathering = std::pin::pin!(turn.gather());
        let mut is_over_after_a_mark = |cell| {
            turn.mark_cell(CellId(cell));
            gathering.as_mut().now_or_never().is_some()
        };
        assert!(!(0..10).any(&mut is_over_after_a_mark));
        tokio::time::advance(GATHER_MAX).await;
        assert!(is_over_after_a_mark(10));

        let began = Instant::now();
        turn.gather().await;
        assert_eq!(began.elapsed(), Duration::ZERO, "nobody waits for what does not come");
    }

    pub struct Still;

    impl Clock for Still {
        fn now_ms(&self) -> u64 {
            0
        }

        fn monotonic_ns(&self) -> u64 {
            0
        }
    }
}
