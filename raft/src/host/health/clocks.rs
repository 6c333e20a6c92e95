//! Whether this node's clock is right, as far as its peers' can tell.
//!
//! A cell's time is `max(what it was, the leader's clock)`: a leader whose clock is ahead would take
//! the cell into the future and pin it there, long after its clock was set right. So a node that is
//! ahead of its peers' median by more than [`TOLERATED`] proposes nothing and hands over what it
//! leads. A clock may be set at any moment, and what an entry says of the time stays said: so it is
//! looked at for each of them ([`Clocks::stamp`]).
//!
//! With a leader whose clock is behind, a cell's time stands still until that clock has caught up: nothing is lost, but
//! markets do not start and nothing expires. So whoever is more than [`SLOW`] behind most others hands over what it
//! leads as well, and is handed nothing; but it goes on leading what nobody better can.
//!
//! Clocks that are ahead together look right, and so does that of a node without peers. When they are set back, the
//! cells stay where they were taken, and no other leader would help: all a node can do is [say so](Host::cells_ahead_ms).
//!
//! Nodes ask each other the time. An answer says something for certain, however long it took: the
//! peer's clock was read after the question was sent and before the answer came. Only what is
//! certain counts, so a slow network makes nobody look fast. And since everybody is asked anyway, a node
//! that is to be handed nothing says so with the question.
//!
//! A node that has just started may have been set anyhow, and be elected before it has asked anybody: until a peer
//! has answered, it stamps nothing.

use std::{
    collections::BTreeMap,
    sync::{
        Mutex, Weak,
        atomic::{AtomicI64, AtomicU64, Ordering},
    },
    time::Duration,
};

use futures::future::join_all;
use tokio::time::Instant;

use super::report::Report;
use crate::{
    host::{Host, HostConfig, lead},
    ids::{CellId, NodeId},
    machine::Machine,
    mesh::{Incoming, Kind},
    mistake, reached,
    replica::Replica,
    seam::Clock,
    timer,
};

/// Milliseconds that a leader's clock may be ahead of its peers' median.
pub(in crate::host) const TOLERATED: i64 = 500;
/// Milliseconds that it may be behind. Others hand it nothing at [`TOLERATED`] already: what it gives up does not
/// come back at once.
const SLOW: i64 = 2 * TOLERATED;
const ASK_EVERY: Duration = Duration::from_millis(500);
/// The same, while no peer has answered yet: whatever this node leads waits for it.
const ASK_FIRST_EVERY: Duration = Duration::from_millis(50);
/// An answer is waited for at least so long.
const PATIENCE: Duration = Duration::from_millis(400);
/// A node that only wants to be heard before it hands over waits at most so long, or a heartbeat if that is longer.
const IN_A_HURRY: Duration = Duration::from_secs(2);
/// What a peer has said counts at least so long: see [`stale_after`].
pub(in crate::host) const STALE: Duration = Duration::from_secs(3);
/// Where only one peer is left, it counts for so long, to tell which of the two clocks is wrong: one that nobody sets
/// strays by less than is tolerated meanwhile.
const REMEMBERED: Duration = Duration::from_secs(3_600);

/// What is certain of a peer's clock, in milliseconds; negative where nothing is.
#[derive(Clone, Copy, Debug)]
struct Bounds {
    /// This node's clock is ahead by at least so much.
    ahead: i64,
    /// The peer's clock is ahead by at least so much.
    behind: i64,
    /// How far this node's clock was then from the one that only goes on: what it has been set by since makes
    /// it so much further ahead, whether or not the peer can still be asked.
    offset: i64,
    at: Instant,
}

#[derive(Debug)]
pub(crate) struct Clocks {
    peers: Mutex<BTreeMap<NodeId, Bounds>>,
    /// How far the clock that only goes on is ahead of the peers' median; [`UNHEARD`] until one has answered, and
    /// [`ALONE`] if there are none.
    steady: AtomicI64,
    /// By how much this node is ahead of its peers' median, if that is more than is tolerated.
    ahead: AtomicU64,
    /// By how much this node is behind more than half of all nodes.
    behind: AtomicI64,
    /// See [`stale_after`].
    stale: Duration,
}

/// Far behind everybody, both of them: nobody is ahead of peers of whom nothing is known.
const UNHEARD: i64 = i64::MIN;
const ALONE: i64 = i64::MIN + 1;

impl Clocks {
    pub fn new(has_peers: bool, stale: Duration) -> Self {
        let steady = AtomicI64::new(if has_peers { UNHEARD } else { ALONE });
        Self { peers: Mutex::default(), steady, ahead: AtomicU64::new(0), behind: AtomicI64::new(0), stale }
    }

    /// Whether this node has peers of whose clocks it knows nothing yet.
    fn unheard(&self) -> bool {
        self.steady.load(Ordering::Relaxed) == UNHEARD
    }

    /// Milliseconds by which this node's clock is too far ahead, if it is.
    pub fn ahead(&self) -> Option<u64> {
        Some(self.ahead.load(Ordering::Relaxed)).filter(|ms| *ms > 0)
    }

    /// Milliseconds by which this node's clock is too far behind, if it is.
    pub fn behind(&self) -> Option<u64> {
        Some(self.behind.load(Ordering::Relaxed)).filter(|ms| *ms > SLOW).map(i64::unsigned_abs)
    }

    /// The time for an entry, unless this node's clock is too far ahead by now, or may be. That stays so until the
    /// clocks are [judged](Self::judge) again: whoever does that takes up what waits.
    pub fn stamp(&self, clock: &dyn Clock) -> Option<u64> {
        let unheard = self.unheard();
        reached!("clock.not_compared_yet", unheard);
        if unheard || self.ahead().is_some() {
            return None;
        }
        let now = clock.now_ms();
        let Some(ahead) = self.too_far(now as i64 - steady_ms(clock)) else { return Some(now) };
        self.ahead.store(ahead, Ordering::Relaxed);
        None
    }

    /// Whether a peer was asked lately and its clock is not certainly wrong. One that has just come back may have been
    /// set anyhow. To a node that must not lead any longer, `in_need`, a clock that is slow is better than none.
    pub fn is_right(&self, peer: NodeId, in_need: bool) -> bool {
        let peers = self.peers.lock().expect("no code that holds this lock panics");
        peers.get(&peer).is_some_and(|known| {
            // To whoever is behind, those who are right look fast, and those who are behind as well look right.
            let behind = self.behind.load(Ordering::Relaxed);
            let fast = known.behind > TOLERATED + behind;
            let slow = known.ahead + behind > TOLERATED && !in_need;
            !fast && !slow && known.at.elapsed() < self.stale
        })
    }

    /// A peer that was asked at `sent` read `theirs` on its clock; the answer was here at `received`.
    fn learn(&self, peer: NodeId, sent: u64, theirs: u64, received: u64, offset: i64) {
        let minus = |a: u64, b: u64| a as i64 - b as i64;
        let (ahead, behind) = (minus(sent, theirs), minus(theirs, received));
        let bounds = Bounds { ahead, behind, offset, at: Instant::now() };
        self.peers.lock().expect("no code that holds this lock panics").insert(peer, bounds);
    }

    /// Judges by what is known now; whether this node could not stamp until now. Of an even number of peers the
    /// lower median counts: one whose clock lags makes nobody else fast. Nor does one that is fast make anybody slow.
    fn judge(&self, offset: i64) -> bool {
        let peers = self.peers.lock().expect("no code that holds this lock panics");
        let known = peers.values().copied().filter(|b| b.at.elapsed() < REMEMBERED);
        let (fresh, old): (Vec<Bounds>, Vec<Bounds>) = known.partition(|b| b.at.elapsed() < self.stale);
        drop(peers);
        let mut steady: Vec<i64> = fresh.iter().map(|b| b.ahead - b.offset).collect();
        let mut behind: Vec<i64> = fresh.iter().map(|b| b.behind).collect();
        if fresh.len() == 1 {
            // Which of the two is wrong, only others can say. Whoever agreed with this node speaks for it, until its
            // clock is set.
            let agreed = old.iter().filter(|b| b.ahead.max(b.behind) <= TOLERATED);
            steady.extend(agreed.map(|b| b.ahead - b.offset));
            behind.extend(old.iter().map(|b| b.behind + b.offset - offset));
        }
        steady.sort_unstable();
        behind.sort_unstable();
        let unheard = self.unheard();
        // While nobody can be asked, what was known holds: setting this node's clock does not change it.
        if let Some(last) = fresh.len().checked_sub(1) {
            self.steady.store(steady[last / 2], Ordering::Relaxed);
            // One voice is not enough to call a clock slow.
            let most = if behind.len() > 1 { behind[last.saturating_sub(1) / 2] } else { 0 };
            self.behind.store(most.max(0), Ordering::Relaxed);
        }
        let was_ahead = self.ahead.swap(self.too_far(offset).unwrap_or(0), Ordering::Relaxed) > 0;
        was_ahead || (unheard && !self.unheard())
    }

    /// Milliseconds by which a clock with this offset is ahead of the peers' median, if that is more than is tolerated.
    fn too_far(&self, offset: i64) -> Option<u64> {
        let ahead = self.steady.load(Ordering::Relaxed).saturating_add(offset);
        let too_far = ahead > TOLERATED && !mistake!("clock.fast_leader_leads");
        reached!("clock.ahead_so_leads_nothing", too_far);
        too_far.then_some(ahead as u64)
    }
}

impl<M: Machine> Host<M> {
    /// Milliseconds by which this node's clock is too far behind the others', if it is: it leads only what no better
    /// one can.
    pub fn clock_behind_ms(&self) -> Option<u64> {
        self.turn.clocks.behind()
    }

    /// Milliseconds by which the time of a cell that this node leads is too far ahead of its clock, if any is, though
    /// that clock is not [behind the others'](Self::clock_behind_ms). For so long the cell's time stands still.
    pub fn cells_ahead_ms(&self) -> Option<u64> {
        let led = self.groups.values().filter(|group| group.is_leader());
        let latest = led.map(|group| group.read(Replica::stamp)).max()?;
        let ahead = latest.saturating_sub(self.world.clock.now_ms());
        (ahead > SLOW.unsigned_abs() && self.clock_behind_ms().is_none()).then_some(ahead)
    }
}

/// The clock that only goes on, in milliseconds.
fn steady_ms(clock: &dyn Clock) -> i64 {
    (clock.monotonic_ns() / 1_000_000) as i64
}

/// Milliseconds from the clock that only goes on to the one that is set.
fn offset(clock: &dyn Clock) -> i64 {
    clock.now_ms() as i64 - steady_ms(clock)
}

/// What a node that is to be handed nothing says when it asks; others say nothing.
const DECLINES: u8 = 1;
/// The same for programs that do not see by themselves whose clock is behind: others take it for nothing.
const IS_BEHIND: [u8; 2] = [DECLINES, 0];

/// Answers a peer that asks the time, and says what this node knows.
pub(in crate::host) fn tell<M: Machine>(host: &Host<M>, incoming: &Incoming) {
    let report = Report {
        now_ms: host.world.clock.now_ms(),
        format: host.turn.formats.own(),
        reaches: Some(host.reaches()),
        poor_disk: host.wal.slow_for().is_some() || host.disk_is_nearly_full(),
        lease: Some(host.config.election.1),
    };
    host.mesh.reply(incoming.reply, |to| report.put(to));
}

/// Whether the peer that asks the time is to be handed nothing.
pub(in crate::host) fn declines(question: &Incoming) -> bool {
    question.body[..] == [DECLINES]
}

/// Compares clocks, and what nodes know, for as long as the host lives.
pub(in crate::host) async fn watch<M: Machine>(host: Weak<Host<M>>) {
    let (mut was_ahead, mut was_behind, mut stood_still) = (false, false, false);
    loop {
        let Some(host) = host.upgrade() else { return };
        ask_all(&host, patience(&host.config)).await;
        host.turn.formats.judge();
        // A round may have noticed since, and put off what it was to carry.
        let put_off = host.turn.clocks.judge(offset(&*host.world.clock));
        let ahead = host.turn.clocks.ahead();
        match ahead {
            Some(ms) if !was_ahead => tracing::error!(
                ms,
                "this node's clock is ahead of the others': it hands over what it leads and proposes nothing until the clock is right; set it by NTP"
            ),
            None if put_off => {
                if was_ahead {
                    tracing::info!("this node's clock is right again");
                }
                for group in host.groups.values() {
                    group.begin_anew();
                }
            }
            _ => {}
        }
        was_ahead = ahead.is_some();
        let behind = host.clock_behind_ms();
        match behind {
            Some(ms) if !was_behind => tracing::error!(
                ms,
                "this node's clock is behind the others': they lead its cells until the clock is right; set it by NTP"
            ),
            None if was_behind => tracing::info!("this node's clock is not behind any more"),
            _ => {}
        }
        was_behind = behind.is_some();
        let cells_ahead = host.cells_ahead_ms();
        reached!("clock.set_back_behind_its_cells", cells_ahead.is_some());
        match cells_ahead {
            Some(ms) if !stood_still => tracing::error!(
                ms,
                "the clock was set back, and the time of cells that this node leads stands still until it has caught up: set it by NTP; if it is right, wait for so long"
            ),
            None if stood_still => tracing::info!("this node leads no cell whose time stands still any more"),
            _ => {}
        }
        stood_still = cells_ahead.is_some();
        if was_ahead {
            lead::give_up(&host).await;
        }
        let pause = if host.turn.clocks.unheard() { ASK_FIRST_EVERY } else { ASK_EVERY };
        drop(host);
        timer::sleep(pause).await;
    }
}

/// When this returns, all peers that can be reached know whether this node is to be handed anything.
pub(in crate::host) async fn tell_all<M: Machine>(host: &Host<M>) {
    ask_all(host, patience(&host.config).min(IN_A_HURRY).max(host.config.heartbeat)).await;
}

async fn ask_all<M: Machine>(host: &Host<M>, patience: Duration) {
    join_all(host.peers().map(|peer| ask(host, peer, patience))).await;
}

/// For longer than a leader's lease. Whoever is answered within that does not fall silent, however little he gets done:
/// he has to learn here that others [reach](super::reach) more.
fn patience(config: &HostConfig) -> Duration {
    let lease = if mistake!("reach.not_heard_within_the_lease") { Duration::ZERO } else { config.election.1 };
    (lease + config.heartbeat).max(PATIENCE)
}

/// What a peer said longer ago than this counts no more, as long as another has said something since; but see
/// [`REMEMBERED`]. It is asked again only when the slowest has been waited for.
pub(in crate::host) fn stale_after(config: &HostConfig) -> Duration {
    if mistake!("reach.stale_before_asked_again") { STALE } else { STALE.max(patience(config) + 2 * ASK_EVERY) }
}

async fn ask<M: Machine>(host: &Host<M>, peer: NodeId, patience: Duration) {
    let clock = &host.world.clock;
    // Before anything is waited for: the clock may be set meanwhile.
    let (sent, offset) = (clock.now_ms(), offset(&**clock));
    let says: &[u8] = match (host.declines(), host.clock_behind_ms()) {
        (true, _) => &[DECLINES],
        (false, Some(_)) => &IS_BEHIND,
        (false, None) => &[],
    };
    let heartbeat = host.config.heartbeat;
    let asked = Instant::now();
    let call = host.mesh.call(peer, Kind::Time, CellId::META.0, |to| to.extend_from_slice(says));
    let answer = timer::timeout(patience, call).await;
    if !matches!(answer, Ok(Err(_))) && host.round_trips.took(peer, asked.elapsed(), heartbeat) {
        tracing::warn!(
            %peer,
            took = ?asked.elapsed(),
            ?heartbeat,
            "this peer's answers take longer than the time between two heartbeats, and a leader that hears no quorum within it refuses all writes: raise `raft.heartbeat_ms` above that on every node, and the election timeouts with it"
        );
    }
    if let Ok(Ok(body)) = answer
        && let Some(Report { now_ms: theirs, format, reaches, poor_disk, lease }) = Report::take(body)
    {
        host.turn.clocks.learn(peer, sent, theirs, clock.now_ms(), offset);
        host.turn.formats.learn(peer, format);
        host.reach.learn(peer, reaches, host.reaches());
        host.round_trips.learn(peer, poor_disk);
        if host.leases.learn(peer, lease) {
            tracing::warn!(
                %peer,
                theirs = ?lease.unwrap_or_default(),
                own = ?host.config.election.1,
                "this peer has another `raft.election_max_ms`, and an election may take as long as the longer one: give all nodes the same timers"
            );
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::host::batcher::tests::Still;

    #[tokio::test(start_paused = true)]
    async fn only_what_is_certain_counts() {
        let clocks = Clocks::new(true, STALE);
        // 600 ms apart as it seems, and all of it may be the network's.
        clocks.learn(NodeId(2), 10_000, 9_500, 10_700, 0);
        clocks.learn(NodeId(3), 10_000, 10_000, 10_001, 0);
        clocks.judge(0);
        assert_eq!(clocks.ahead(), None);
        // Ahead of one of two: that one may be slow.
        clocks.learn(NodeId(2), 10_000, 2_000, 10_001, 0);
        clocks.judge(0);
        assert_eq!(clocks.ahead(), None);
        // Ahead of both: by at least the smaller of the two.
        clocks.learn(NodeId(3), 10_000, 9_400, 10_001, 0);
        clocks.judge(0);
        assert_eq!(clocks.ahead(), Some(600));
        // Nobody is left to ask: the clock is as wrong as it was, until it is set.
        tokio::time::advance(STALE * 2).await;
        clocks.judge(0);
        assert_eq!(clocks.ahead(), Some(600));
        clocks.judge(-600);
        assert_eq!(clocks.ahead(), None);
    }

    #[tokio::test(start_paused = true)]
    async fn nothing_is_stamped_until_a_peer_has_been_heard() {
        let clocks = Clocks::new(true, STALE);
        assert_eq!(clocks.stamp(&Still), None);
        assert!(!clocks.judge(0), "still nobody");
        clocks.learn(NodeId(2), 10_000, 10_000, 10_001, 0);
        assert!(clocks.judge(0), "whatever waits is to be taken up");
        assert_eq!(clocks.stamp(&Still), Some(0));
        tokio::time::advance(STALE * 2).await;
        assert!(!clocks.judge(0));
        assert_eq!(clocks.stamp(&Still), Some(0), "a peer that is lost later is no reason to stop");
        assert_eq!(Clocks::new(false, STALE).stamp(&Still), Some(0), "a node without peers asks nobody");
    }

    #[tokio::test(start_paused = true)]
    async fn a_fast_peer_is_known_as_one() {
        let clocks = Clocks::new(true, STALE);
        clocks.learn(NodeId(2), 10_000, 10_600, 10_050, 0);
        clocks.learn(NodeId(3), 10_000, 10_600, 10_150, 0);
        assert!(!clocks.is_right(NodeId(2), false));
        assert!(clocks.is_right(NodeId(3), false), "450 ms at least, and perhaps no more");
        assert!(!clocks.is_right(NodeId(4), false), "it was never asked");
    }

    #[tokio::test(start_paused = true)]
    async fn a_clock_is_slow_where_more_than_one_says_so() {
        let clocks = Clocks::new(true, STALE);
        clocks.learn(NodeId(2), 10_000, 15_001, 10_001, 0);
        clocks.judge(0);
        assert_eq!(clocks.behind(), None, "that one may be fast");
        clocks.learn(NodeId(3), 10_000, 10_000, 10_001, 0);
        clocks.judge(0);
        assert_eq!(clocks.behind(), None, "it is");
        clocks.learn(NodeId(3), 10_000, 14_001, 10_001, 0);
        clocks.judge(0);
        assert_eq!(clocks.behind(), Some(4_000));
        assert!(clocks.is_right(NodeId(3), false), "it is ahead of this one only");
        assert!(!clocks.is_right(NodeId(2), false), "it is ahead of both");
        // One of them is lost, and the other still says so.
        tokio::time::advance(STALE * 2).await;
        clocks.learn(NodeId(2), 16_000, 21_001, 16_001, 0);
        clocks.judge(0);
        assert_eq!(clocks.behind(), Some(4_000));
        // The clock is set.
        clocks.learn(NodeId(2), 21_000, 21_000, 21_001, 5_000);
        clocks.judge(5_000);
        assert_eq!(clocks.behind(), None);
    }

    #[tokio::test(start_paused = true)]
    async fn beside_a_slow_peer_nobody_looks_fast_whom_another_found_right() {
        let clocks = Clocks::new(true, STALE);
        clocks.learn(NodeId(2), 10_000, 2_000, 10_001, 0);
        clocks.learn(NodeId(3), 10_000, 10_000, 10_001, 0);
        clocks.judge(0);
        assert!(clocks.is_right(NodeId(3), false) && !clocks.is_right(NodeId(2), false));
        // Only the slow one is left.
        tokio::time::advance(STALE * 2).await;
        clocks.learn(NodeId(2), 16_000, 8_000, 16_001, 0);
        clocks.judge(0);
        assert_eq!(clocks.ahead(), None);
        assert!(!clocks.is_right(NodeId(2), false), "it is to be handed nothing");
        clocks.judge(600);
        assert_eq!(clocks.ahead(), Some(600), "this clock was set since");
        // Too long ago: now nobody can say which of the two is wrong, and the earlier one leads.
        tokio::time::advance(REMEMBERED).await;
        clocks.learn(NodeId(2), 16_000, 8_000, 16_001, 0);
        clocks.judge(0);
        assert_eq!(clocks.ahead(), Some(8_000));
        assert!(clocks.is_right(NodeId(2), true));
    }

    #[tokio::test(start_paused = true)]
    async fn what_a_lost_peer_said_before_the_clock_was_set_is_no_excuse() {
        let clocks = Clocks::new(true, STALE);
        clocks.learn(NodeId(2), 10_000, 10_000, 10_001, 7);
        // The clock is set, and only the other peer is there to compare it with.
        clocks.learn(NodeId(3), 15_000, 10_000, 15_001, 5_007);
        clocks.judge(5_007);
        assert_eq!(clocks.ahead(), Some(5_000));
    }
}
