//! Detects wall-clock skew by comparing this node's clock with its peers'.
//!
//! A cell's time is `max(previous time, leader's clock)`, which gives three cases:
//!
//! - **Ahead.** The leader would move the cell into the future, where it would stay long after the clock was corrected.
//!   A node more than [`MAX_AHEAD_MS`] ahead of its peers' median therefore stops proposing and transfers leadership. A
//!   clock can be stepped at any moment and timestamps are permanent, so [`Clocks::stamp`] checks it for every entry.
//! - **Behind.** The cell's time freezes until the leader's clock catches up. No data is lost, but no deadline fires. A
//!   node more than [`MAX_BEHIND_MS`] behind the majority transfers leadership and is given none, but keeps the cells
//!   that no better node can take.
//! - **All ahead together**, or a single node ahead. This is undetectable. Once the clocks are set back, cell time
//!   freezes under any leader, and the node can only [report it](Host::cells_ahead_ms).
//!
//! Nodes poll each other for the time. The peer reads its clock between request and reply, which bounds the skew
//! whatever the latency. Only these bounds are used, so a slow network never looks like skew. The request also says
//! whether its sender declines leadership.
//!
//! Only the clocks of nodes that vote in some group count, so a newcomer cannot stop the node that admits it.
//!
//! A node can start with any clock and be elected before its first poll, so it stamps no entry until a peer has
//! replied.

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
    reached,
    replica::Replica,
    seam::Clock,
    timer,
};

/// Milliseconds that a leader's clock may be ahead of its peers' median.
pub(in crate::host) const MAX_AHEAD_MS: i64 = 500;
/// Milliseconds that a leader's clock may be behind. Peers stop transferring to it at [`MAX_AHEAD_MS`] already, so the
/// cells that it gives up do not return at once.
const MAX_BEHIND_MS: i64 = 2 * MAX_AHEAD_MS;
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// Poll interval until the first reply. Short, because proposals wait for that reply.
const INITIAL_POLL_INTERVAL: Duration = Duration::from_millis(50);
/// Minimum timeout of a poll.
const MIN_POLL_TIMEOUT: Duration = Duration::from_millis(400);
/// Maximum timeout of the poll that precedes a leadership transfer, unless the heartbeat interval is longer.
const ANNOUNCE_TIMEOUT: Duration = Duration::from_secs(2);
/// Minimum time for which a peer's report stays fresh. See [`stale_after`].
pub(in crate::host) const MIN_STALE_AFTER: Duration = Duration::from_secs(3);
/// How long stale samples serve as tie-breakers when only one peer still replies. A clock that is not stepped drifts by
/// less than the tolerance in this time.
const TIE_BREAKER_TTL: Duration = Duration::from_secs(3_600);

/// Lower bounds on the skew against one peer, in milliseconds. A negative bound proves no skew.
#[derive(Clone, Copy, Debug)]
struct Bounds {
    /// The local clock is ahead by at least this much.
    ahead: i64,
    /// The local clock is behind by at least this much.
    behind: i64,
    /// Local wall clock minus monotonic clock at the time of the sample. A change reveals a later clock step, even if
    /// the peer has become unreachable.
    offset: i64,
    at: Instant,
}

#[derive(Debug)]
pub(crate) struct Clocks {
    peers: Mutex<BTreeMap<NodeId, Bounds>>,
    /// Local monotonic clock minus the peers' median wall clock, in milliseconds. [`UNHEARD`] until a peer has replied,
    /// and [`ALONE`] without peers.
    monotonic_skew: AtomicI64,
    /// Milliseconds ahead of the peers' median, or 0 if within the tolerance.
    ahead: AtomicU64,
    /// Milliseconds behind the majority of nodes.
    behind: AtomicI64,
    /// See [`stale_after`].
    stale: Duration,
}

/// Both sentinels are hugely negative, so a node without samples never counts as ahead.
const UNHEARD: i64 = i64::MIN;
const ALONE: i64 = i64::MIN + 1;

impl Clocks {
    pub fn new(has_peers: bool, stale: Duration) -> Self {
        let monotonic_skew = AtomicI64::new(if has_peers { UNHEARD } else { ALONE });
        Self { peers: Mutex::default(), monotonic_skew, ahead: AtomicU64::new(0), behind: AtomicI64::new(0), stale }
    }

    /// Whether this node has peers but no clock sample yet.
    fn unheard(&self) -> bool {
        self.monotonic_skew.load(Ordering::Relaxed) == UNHEARD
    }

    /// Milliseconds by which this node's clock is too far ahead, if it is.
    pub fn ahead(&self) -> Option<u64> {
        Some(self.ahead.load(Ordering::Relaxed)).filter(|ms| *ms > 0)
    }

    /// Milliseconds by which this node's clock is too far behind, if it is.
    pub fn behind(&self) -> Option<u64> {
        Some(self.behind.load(Ordering::Relaxed)).filter(|ms| *ms > MAX_BEHIND_MS).map(i64::unsigned_abs)
    }

    /// The timestamp for a new entry, or `None` if the clock is too far ahead or has not been compared yet. `None`
    /// persists until the next [`evaluate`](Self::evaluate), whose caller resumes the deferred work.
    pub fn stamp(&self, clock: &dyn Clock) -> Option<u64> {
        let unheard = self.unheard();
        reached!("clock.not_compared_yet", unheard);
        if unheard || self.ahead().is_some() {
            return None;
        }
        let now = clock.now_ms();
        let Some(ahead) = self.too_far(now as i64 - monotonic_ms(clock)) else { return Some(now) };
        self.ahead.store(ahead, Ordering::Relaxed);
        None
    }

    /// Whether the peer has a fresh sample that proves no excessive skew. A stale one is not enough, since a peer can
    /// restart with any clock. With `urgent`, this node must stop leading and accepts a peer whose clock is behind.
    pub fn is_acceptable(&self, peer: NodeId, urgent: bool) -> bool {
        let peers = self.peers.lock().expect("no code that holds this lock panics");
        peers.get(&peer).is_some_and(|known| {
            // Correct for this node's own lag, which makes accurate peers look fast and lagging peers look accurate.
            let behind = self.behind.load(Ordering::Relaxed);
            let fast = known.behind > MAX_AHEAD_MS + behind;
            let slow = known.ahead + behind > MAX_AHEAD_MS && !urgent;
            !fast && !slow && known.at.elapsed() < self.stale
        })
    }

    /// Records a sample: the request left at `sent`, the peer's clock read `theirs`, and the reply arrived at
    /// `received`.
    fn learn(&self, peer: NodeId, sent: u64, theirs: u64, received: u64, offset: i64) {
        let minus = |a: u64, b: u64| a as i64 - b as i64;
        let (ahead, behind) = (minus(sent, theirs), minus(theirs, received));
        let bounds = Bounds { ahead, behind, offset, at: Instant::now() };
        self.peers.lock().expect("no code that holds this lock panics").insert(peer, bounds);
    }

    /// Recomputes the skew from the samples. Returns whether stamping was blocked until now.
    ///
    /// With an even number of peers the lower median is used, so one skewed peer cannot make this node look fast or
    /// slow.
    fn evaluate(&self, offset: i64, counts: impl Fn(NodeId) -> bool) -> bool {
        let peers = self.peers.lock().expect("no code that holds this lock panics");
        let known =
            peers.iter().filter(|(peer, b)| counts(**peer) && b.at.elapsed() < TIE_BREAKER_TTL).map(|(_, b)| *b);
        let (fresh, old): (Vec<Bounds>, Vec<Bounds>) = known.partition(|b| b.at.elapsed() < self.stale);
        drop(peers);
        let mut monotonic_skew: Vec<i64> = fresh.iter().map(|b| b.ahead - b.offset).collect();
        let mut behind: Vec<i64> = fresh.iter().map(|b| b.behind).collect();
        if fresh.len() == 1 {
            // Two clocks cannot show which of them is wrong. Stale samples that agreed with this node break the tie,
            // unless its clock has been stepped since.
            let agreed = old.iter().filter(|b| b.ahead.max(b.behind) <= MAX_AHEAD_MS);
            monotonic_skew.extend(agreed.map(|b| b.ahead - b.offset));
            behind.extend(old.iter().map(|b| b.behind + b.offset - offset));
        }
        monotonic_skew.sort_unstable();
        behind.sort_unstable();
        let unheard = self.unheard();
        // Without fresh samples, keep the previous estimate. It is independent of steps of the local clock.
        if let Some(last) = fresh.len().checked_sub(1) {
            self.monotonic_skew.store(monotonic_skew[last / 2], Ordering::Relaxed);
            // One sample is not enough to declare this clock behind.
            let most = if behind.len() > 1 { behind[last.saturating_sub(1) / 2] } else { 0 };
            self.behind.store(most.max(0), Ordering::Relaxed);
        }
        let was_ahead = self.ahead.swap(self.too_far(offset).unwrap_or(0), Ordering::Relaxed) > 0;
        was_ahead || (unheard && !self.unheard())
    }

    /// Forgets the estimates, when no peer votes. Returns whether stamping was blocked until now.
    fn stand_alone(&self) -> bool {
        self.behind.store(0, Ordering::Relaxed);
        let was_unheard = self.monotonic_skew.swap(ALONE, Ordering::Relaxed) == UNHEARD;
        self.ahead.swap(0, Ordering::Relaxed) > 0 || was_unheard
    }

    /// Milliseconds by which a clock with this offset is ahead of the peers' median, if that is more than is tolerated.
    fn too_far(&self, offset: i64) -> Option<u64> {
        let ahead = self.monotonic_skew.load(Ordering::Relaxed).saturating_add(offset);
        let too_far = ahead > MAX_AHEAD_MS;
        reached!("clock.ahead_so_leads_nothing", too_far);
        too_far.then_some(ahead as u64)
    }
}

impl<M: Machine> Host<M> {
    /// Milliseconds by which this node's clock is behind its peers', if beyond the tolerance. The node then leads only
    /// the cells that no better node can take.
    pub fn clock_behind_ms(&self) -> Option<u64> {
        self.batcher.clocks.behind()
    }

    /// The most milliseconds by which a locally led cell's time is ahead of this node's clock. That cell's time stays
    /// frozen for as long. `None` within the tolerance, or if the clock is [behind its peers'](Self::clock_behind_ms).
    pub fn cells_ahead_ms(&self) -> Option<u64> {
        let led = self.replicas().filter(|group| group.is_leader());
        let latest = led.map(|group| group.read(Replica::stamp)).max()?;
        let ahead = latest.saturating_sub(self.world.clock.now_ms());
        (ahead > MAX_BEHIND_MS.unsigned_abs() && self.clock_behind_ms().is_none()).then_some(ahead)
    }
}

/// The monotonic clock in milliseconds.
fn monotonic_ms(clock: &dyn Clock) -> i64 {
    (clock.monotonic_ns() / 1_000_000) as i64
}

/// Wall clock minus monotonic clock, in milliseconds.
fn offset(clock: &dyn Clock) -> i64 {
    clock.now_ms() as i64 - monotonic_ms(clock)
}

/// Body of a time request from a node that declines leadership. The body is normally empty.
const DECLINES: u8 = 1;

/// Replies to a time request with this node's [`Report`].
pub(in crate::host) fn handle_time_request<M: Machine>(host: &Host<M>, incoming: &Incoming) {
    let report = Report {
        now_ms: host.world.clock.now_ms(),
        format: host.batcher.formats.own(),
        reaches: host.reaches(),
        poor_disk: host.wal.slow_for().is_some() || host.disk_is_nearly_full(),
        lease: host.config.election.1,
    };
    host.mesh.reply(incoming.reply, |to| report.put(to));
}

/// Whether the sender of a time request declines leadership.
pub(in crate::host) fn declines(request: &Incoming) -> bool {
    request.body[..] == [DECLINES]
}

/// Polls the peers and acts on clock skew until the host stops.
pub(in crate::host) async fn watch<M: Machine>(host: Weak<Host<M>>) {
    let (mut was_ahead, mut was_behind, mut stood_still) = (false, false, false);
    loop {
        let Some(host) = host.upgrade() else { return };
        poll_peers(&host, poll_timeout(&host.config)).await;
        host.batcher.formats.evaluate();
        // `stamp` may have detected skew since the last poll and deferred a round.
        let deferred = match &host.view().voting[..] {
            [] => host.batcher.clocks.stand_alone(),
            voting => host.batcher.clocks.evaluate(offset(&*host.world.clock), |peer| voting.contains(&peer)),
        };
        let ahead = host.batcher.clocks.ahead();
        match ahead {
            Some(ms) if !was_ahead => tracing::error!(
                ms,
                "this node's clock is ahead of the others': it hands over what it leads and proposes nothing until the clock is right; set it by NTP"
            ),
            None if deferred => {
                if was_ahead {
                    tracing::info!("this node's clock is right again");
                }
                for group in host.local().groups.values() {
                    group.resume_deferred();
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
        let pause = if host.batcher.clocks.unheard() { INITIAL_POLL_INTERVAL } else { POLL_INTERVAL };
        drop(host);
        timer::sleep(pause).await;
    }
}

/// Polls all peers now, so that every reachable one learns whether this node declines leadership.
pub(in crate::host) async fn announce<M: Machine>(host: &Host<M>) {
    poll_peers(host, poll_timeout(&host.config).min(ANNOUNCE_TIMEOUT).max(host.config.heartbeat)).await;
}

async fn poll_peers<M: Machine>(host: &Host<M>, poll_timeout: Duration) {
    join_all(host.view().storage.iter().map(|peer| poll_peer(host, *peer, poll_timeout))).await;
}

/// The timeout of a poll. It exceeds the leader lease: a leader whose replies arrive within the lease never suspends
/// its heartbeats, however slow it is, so it must learn from the poll that other nodes [reach](super::reach) more.
fn poll_timeout(config: &HostConfig) -> Duration {
    (config.election.1 + config.heartbeat).max(MIN_POLL_TIMEOUT)
}

/// The age at which a peer's report becomes stale. It covers a whole poll cycle, which waits for the slowest peer. A
/// stale clock sample is dropped once another peer has a fresh one, but see [`TIE_BREAKER_TTL`].
pub(in crate::host) fn stale_after(config: &HostConfig) -> Duration {
    MIN_STALE_AFTER.max(poll_timeout(config) + 2 * POLL_INTERVAL)
}

async fn poll_peer<M: Machine>(host: &Host<M>, peer: NodeId, poll_timeout: Duration) {
    let clock = &host.world.clock;
    // Read both before awaiting, since the clock may be stepped during the call.
    let (sent, offset) = (clock.now_ms(), offset(&**clock));
    let says: &[u8] = if host.declines() { &[DECLINES] } else { &[] };
    let heartbeat = host.config.heartbeat;
    let asked = Instant::now();
    let call = host.mesh.call(peer, Kind::Time, CellId::META.0, |to| to.extend_from_slice(says));
    let answer = timer::timeout(poll_timeout, call).await;
    if !matches!(answer, Ok(Err(_))) && host.round_trips.took(peer, asked.elapsed(), heartbeat) {
        tracing::warn!(
            %peer,
            took = ?asked.elapsed(),
            ?heartbeat,
            "this peer's answers take longer than the time between two heartbeats, and a leader that hears no quorum within it refuses all writes: raise `raft.heartbeat_ms` above that on every node, and the election timeouts with it"
        );
    }
    let Ok(Ok(body)) = answer else { return };
    // A refusal, as a removed node gets it, says nothing of the peer's format.
    if body.is_empty() {
        return;
    }
    let report = Report::take(body);
    host.batcher.formats.learn(peer, report.map_or(crate::host::formats::FIRST, |report| report.format));
    if let Some(Report { now_ms: theirs, reaches, poor_disk, lease, .. }) = report {
        host.batcher.clocks.learn(peer, sent, theirs, clock.now_ms(), offset);
        // So that a refused peer is handed no leadership.
        let reaches = if host.batcher.formats.refuses(peer) { 0 } else { reaches };
        host.reach.learn(peer, reaches, host.reaches());
        host.round_trips.learn(peer, poor_disk);
        if host.leases.learn(peer, lease) {
            tracing::warn!(
                %peer,
                theirs = ?lease,
                own = ?host.config.election.1,
                "this peer has another `raft.election_max_ms`, and an election may take as long as the longer one: give all nodes the same timers"
            );
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{host::batcher::tests::FrozenClock, ids::Cells};

    #[test]
    fn a_poll_outlasts_the_lease_and_a_report_outlasts_the_next_poll() {
        let mut config = HostConfig::new(Cells::new(1).unwrap(), [NodeId(1)]);
        for lease in [500, 2_000, 10_000].map(Duration::from_millis) {
            config.election = (lease / 2, lease);
            assert!(poll_timeout(&config) > lease, "{lease:?}");
            assert!(stale_after(&config) > poll_timeout(&config) + POLL_INTERVAL, "{lease:?}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn only_proven_skew_counts() {
        let clocks = Clocks::new(true, MIN_STALE_AFTER);
        // The apparent skew of 600 ms could be latency.
        clocks.learn(NodeId(2), 10_000, 9_500, 10_700, 0);
        clocks.learn(NodeId(3), 10_000, 10_000, 10_001, 0);
        clocks.evaluate(0, |_| true);
        assert_eq!(clocks.ahead(), None);
        // Ahead of only one of two peers, which may itself be behind.
        clocks.learn(NodeId(2), 10_000, 2_000, 10_001, 0);
        clocks.evaluate(0, |_| true);
        assert_eq!(clocks.ahead(), None);
        // Ahead of both: by at least the smaller of the two.
        clocks.learn(NodeId(3), 10_000, 9_400, 10_001, 0);
        clocks.evaluate(0, |_| true);
        assert_eq!(clocks.ahead(), Some(600));
        // With no peer reachable, the estimate holds until the clock is stepped.
        tokio::time::advance(MIN_STALE_AFTER * 2).await;
        clocks.evaluate(0, |_| true);
        assert_eq!(clocks.ahead(), Some(600));
        clocks.evaluate(-600, |_| true);
        assert_eq!(clocks.ahead(), None);
    }

    #[tokio::test(start_paused = true)]
    async fn nothing_is_stamped_until_a_peer_has_been_heard() {
        let clocks = Clocks::new(true, MIN_STALE_AFTER);
        assert_eq!(clocks.stamp(&FrozenClock), None);
        assert!(!clocks.evaluate(0, |_| true), "still no sample");
        clocks.learn(NodeId(2), 10_000, 10_000, 10_001, 0);
        assert!(clocks.evaluate(0, |_| true), "deferred work must resume");
        assert_eq!(clocks.stamp(&FrozenClock), Some(0));
        tokio::time::advance(MIN_STALE_AFTER * 2).await;
        assert!(!clocks.evaluate(0, |_| true));
        assert_eq!(clocks.stamp(&FrozenClock), Some(0), "a peer that is lost later is no reason to stop");
        assert_eq!(
            Clocks::new(false, MIN_STALE_AFTER).stamp(&FrozenClock),
            Some(0),
            "a node without peers needs no sample"
        );
    }

    #[tokio::test(start_paused = true)]
    async fn a_fast_peer_is_detected() {
        let clocks = Clocks::new(true, MIN_STALE_AFTER);
        clocks.learn(NodeId(2), 10_000, 10_600, 10_050, 0);
        clocks.learn(NodeId(3), 10_000, 10_600, 10_150, 0);
        assert!(!clocks.is_acceptable(NodeId(2), false));
        assert!(clocks.is_acceptable(NodeId(3), false), "450 ms at least, and perhaps no more");
        assert!(!clocks.is_acceptable(NodeId(4), false), "it was never asked");
    }

    #[tokio::test(start_paused = true)]
    async fn a_clock_is_behind_only_if_several_peers_agree() {
        let clocks = Clocks::new(true, MIN_STALE_AFTER);
        clocks.learn(NodeId(2), 10_000, 15_001, 10_001, 0);
        clocks.evaluate(0, |_| true);
        assert_eq!(clocks.behind(), None, "that one may be fast");
        clocks.learn(NodeId(3), 10_000, 10_000, 10_001, 0);
        clocks.evaluate(0, |_| true);
        assert_eq!(clocks.behind(), None, "it is");
        clocks.learn(NodeId(3), 10_000, 14_001, 10_001, 0);
        clocks.evaluate(0, |_| true);
        assert_eq!(clocks.behind(), Some(4_000));
        assert!(clocks.is_acceptable(NodeId(3), false), "it is ahead of this one only");
        assert!(!clocks.is_acceptable(NodeId(2), false), "it is ahead of both");
        // One peer is lost, and the other still shows the skew.
        tokio::time::advance(MIN_STALE_AFTER * 2).await;
        clocks.learn(NodeId(2), 16_000, 21_001, 16_001, 0);
        clocks.evaluate(0, |_| true);
        assert_eq!(clocks.behind(), Some(4_000));
        // The clock is corrected.
        clocks.learn(NodeId(2), 21_000, 21_000, 21_001, 5_000);
        clocks.evaluate(5_000, |_| true);
        assert_eq!(clocks.behind(), None);
    }

    #[tokio::test(start_paused = true)]
    async fn a_stale_sample_breaks_the_tie_with_a_lagging_peer() {
        let clocks = Clocks::new(true, MIN_STALE_AFTER);
        clocks.learn(NodeId(2), 10_000, 2_000, 10_001, 0);
        clocks.learn(NodeId(3), 10_000, 10_000, 10_001, 0);
        clocks.evaluate(0, |_| true);
        assert!(clocks.is_acceptable(NodeId(3), false) && !clocks.is_acceptable(NodeId(2), false));
        // Only the lagging peer is left.
        tokio::time::advance(MIN_STALE_AFTER * 2).await;
        clocks.learn(NodeId(2), 16_000, 8_000, 16_001, 0);
        clocks.evaluate(0, |_| true);
        assert_eq!(clocks.ahead(), None);
        assert!(!clocks.is_acceptable(NodeId(2), false), "it must not be given leadership");
        clocks.evaluate(600, |_| true);
        assert_eq!(clocks.ahead(), Some(600), "this clock was set since");
        // The tie-breaker has expired, so the node with the earlier clock leads.
        tokio::time::advance(TIE_BREAKER_TTL).await;
        clocks.learn(NodeId(2), 16_000, 8_000, 16_001, 0);
        clocks.evaluate(0, |_| true);
        assert_eq!(clocks.ahead(), Some(8_000));
        assert!(clocks.is_acceptable(NodeId(2), true));
    }

    #[tokio::test(start_paused = true)]
    async fn an_earlier_sample_does_not_hide_a_clock_step() {
        let clocks = Clocks::new(true, MIN_STALE_AFTER);
        clocks.learn(NodeId(2), 10_000, 10_000, 10_001, 7);
        // The clock is stepped, and only the other peer is still reachable.
        clocks.learn(NodeId(3), 15_000, 10_000, 15_001, 5_007);
        clocks.evaluate(5_007, |_| true);
        assert_eq!(clocks.ahead(), Some(5_000));
    }
}
