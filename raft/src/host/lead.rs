//! Leadership policy: founds groups, tracks leader changes, balances leaders over the nodes and drains a node.
//!
//! Leadership is transferred only to a voter that has nearly caught up. A node returns cells to their preferred leaders
//! one at a time. A draining or unhealthy node transfers all its cells at once.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, MutexGuard, Weak, atomic::Ordering},
    time::Duration,
};

use futures::future::join_all;
use tokio::time::Instant;

use super::{
    Host, RaftGroup,
    health::clocks,
    membership::{incarnation::StartState, rejoin},
};
use crate::{
    consensus::Engine,
    ids::{CellId, NodeId, RaftId},
    machine::Machine,
    reached,
    seam::Transport,
    seldom, timer,
    topology::NodeState,
};

/// Maximum lag of a transfer target, in entries.
const MAX_LAG: u64 = 100;
/// Interval between checks for cells that another node should lead.
const REBALANCE_INTERVAL: Duration = Duration::from_secs(1);
/// Interval between a draining node's transfer attempts.
const DRAIN_RETRY: Duration = Duration::from_millis(50);
/// How long syncs must stay slow before the disk counts as slow rather than briefly busy.
const SLOW_DISK_AFTER: Duration = Duration::from_secs(5);
/// The write rate of a lightly loaded node. A disk that was full counts as nearly full for the time it takes to fill a
/// segment at this rate, and at least for [`MIN_NEARLY_FULL`].
const LIGHT_LOAD_BYTES_PER_SEC: u64 = 128 << 10;
const MIN_NEARLY_FULL: Duration = Duration::from_secs(8);

impl<M: Machine> Host<M> {
    fn declining(&self) -> MutexGuard<'_, BTreeSet<NodeId>> {
        self.declining.lock().expect("no code that holds this lock panics")
    }

    /// Whether the peer has declined leadership.
    pub(super) fn is_declining(&self, peer: NodeId) -> bool {
        self.declining().contains(&peer)
    }

    /// Records whether the peer declines leadership.
    pub(super) fn note_declining(&self, peer: NodeId, declines: bool) {
        if declines {
            self.declining().insert(peer);
        } else {
            self.declining().remove(&peer);
        }
    }

    /// Whether this node declines leadership.
    pub(super) fn declines(&self) -> bool {
        let is_leaving = self.is_draining() || self.state() != NodeState::Active;
        is_leaving || self.disk_is_full() || self.is_starved() || self.batcher.clocks.ahead().is_some()
    }

    /// Whether this node should transfer all its cells. Another leader may have the disk space to accept new orders,
    /// and spares clients the delays of a starved CPU or a lagging clock.
    fn is_unfit(&self) -> bool {
        self.declines() || self.clock_behind_ms().is_some()
    }

    /// Whether this node is draining before shutdown.
    pub fn is_draining(&self) -> bool {
        self.draining.load(Ordering::Relaxed)
    }

    /// Whether a cell with a local replica has been leaderless for `longer_than`, with too few voters connected to
    /// elect a leader.
    pub fn is_cut_off(&self, cell: CellId, longer_than: Duration) -> bool {
        let group = self.live_replica(cell);
        let Some(engine) = group.as_ref().and_then(|group| group.engine()) else { return false };
        let members = engine.members();
        let connected = |id: &RaftId| id.node() == self.world.node || self.world.net.connected(id.node());
        let can_vote = members.voters().into_iter().filter(connected).collect();
        // A rebuilt replica knows no membership until it receives entries.
        !members.configs.is_empty() && !members.is_quorum(&can_vote) && engine.is_leaderless(longer_than)
    }

    /// Whether the cell is [cut off](Self::is_cut_off) and no peer is better connected than this node. Its replicas are
    /// then down, rather than just unreachable from here.
    pub fn is_down(&self, cell: CellId, longer_than: Duration) -> bool {
        self.is_cut_off(cell, longer_than) && self.unreached().is_empty()
    }

    pub(super) fn disk_is_slow(&self) -> bool {
        self.wal.slow_for() >= Some(SLOW_DISK_AFTER)
    }

    /// Whether the disk was full recently. Each deleted segment frees only enough space for the next, so cells that
    /// returned at that point would repeatedly refuse orders.
    pub(super) fn disk_is_nearly_full(&self) -> bool {
        let window = Duration::from_secs(self.config.segment_bytes / LIGHT_LOAD_BYTES_PER_SEC).max(MIN_NEARLY_FULL);
        self.wal.was_full_within(window)
    }

    pub(super) fn is_starved(&self) -> bool {
        self.starved.load(Ordering::Relaxed)
    }
}

/// How a replica starts.
pub(super) enum StartMode {
    /// From its recovered log.
    Recovered,
    /// Empty, as a founder of the group.
    New,
    /// With an incarnation above 0. Holds the cause if this start-up detected the data loss.
    Rebuilt(Option<String>),
}

impl StartMode {
    /// A group that split off is never founded: it gets its first state from its parent or its leader.
    pub fn of(start_state: &StartState, is_founding_group: bool) -> Self {
        match start_state.incarnation {
            0 if is_founding_group && start_state.may_be_founded() => Self::New,
            0 => Self::Recovered,
            _ => Self::Rebuilt(start_state.lost.clone()),
        }
    }
}

pub(super) fn spawn<M: Machine>(host: &Arc<Host<M>>, start_modes: BTreeMap<CellId, StartMode>) {
    for (cell, start_mode) in start_modes {
        spawn_for_group(host, cell, start_mode);
    }
    host.spawn(rebalance(Arc::downgrade(host)));
    host.spawn(rejoin::ask_when_leaderless(Arc::downgrade(host)));
}

pub(super) fn spawn_for_group<M: Machine>(host: &Arc<Host<M>>, cell: CellId, start_mode: StartMode) {
    let Some(group) = host.local().groups.get(&cell).cloned() else { return };
    let origin = *host.beat_origin.get_or_init(Instant::now);
    group.own_task(host.spawn(follow(Arc::downgrade(host), group.clone())));
    group.own_task(host.spawn(beat(group.clone(), origin, host.config.heartbeat, host.world.net.clone())));
    group.own_task(host.spawn(purge(group.clone())));
    match start_mode {
        StartMode::Recovered => {}
        StartMode::New => {
            let rank = host.placement[&cell].iter().take_while(|node| **node != host.world.node).count();
            group.own_task(host.spawn(found(group.clone(), rank as u32, host.config.election.1)));
        }
        StartMode::Rebuilt(why) => {
            if let Some(why) = why {
                host.rejoins.lost(cell, group.raft_id, why);
            }
            group.own_task(host.spawn(rejoin::ask(Arc::downgrade(host), group.clone())));
        }
    }
}

async fn follow<M: Machine>(host: Weak<Host<M>>, group: Arc<RaftGroup<M>>) {
    let Some(engine) = group.engine() else { return };
    engine
        .follow_leadership(|lead| {
            if let Some(host) = host.upgrade() {
                group.cells().for_each(|cell| host.outbox.reset(cell));
                group.lead_changed(lead);
                host.moves.send_replace(());
            } else {
                group.lead_changed(lead);
            }
        })
        .await;
    // `Host::stop` aborts this task first, so the group has failed, typically on a disk error. Terminate rather than
    // run one replica short: a restart either recovers it or reports the cause.
    if let (Some(reason), Some(host)) = (group.died(engine.failure().as_deref()), host.upgrade()) {
        tracing::error!(cell = %group.id(), %reason, "this node ends");
        host.world.fate.end(&reason);
    }
}

async fn beat<M: Machine>(group: Arc<RaftGroup<M>>, origin: Instant, every: Duration, net: Arc<dyn Transport>) {
    if let Some(engine) = group.engine() {
        engine.beat(origin, every, &*net).await;
    }
}

async fn purge<M: Machine>(group: Arc<RaftGroup<M>>) {
    if let Some(engine) = group.engine() {
        engine.purge_behind_snapshots().await;
    }
}

/// Runs the first election. The preferred leader campaigns at once. The others wait in proportion to their `rank`, and
/// campaign only if no replica has by then.
async fn found<M: Machine>(group: Arc<RaftGroup<M>>, rank: u32, election: Duration) {
    let Some(engine) = group.engine() else { return };
    engine.found(election * 4 * rank).await;
}

/// Whether the peer is currently eligible for a leadership transfer.
fn may_lead<M: Machine>(host: &Host<M>, node: NodeId) -> bool {
    let connected = node != host.world.node && host.world.net.connected(node);
    connected && !host.is_declining(node) && host.batcher.clocks.is_acceptable(node, host.declines())
}

/// The transfer target: the first voter in `preferred` that is eligible and has nearly caught up. A slow one is chosen
/// only as a last resort.
pub(super) fn successor<'a, M: Machine>(
    host: &Host<M>,
    engine: &Engine,
    preferred: impl IntoIterator<Item = &'a NodeId>,
) -> Option<RaftId> {
    let status = engine.raft_status();
    let candidates = preferred.into_iter().filter_map(|node| {
        // If an incarnation is being replaced, choose the new one.
        let id = status.members.target().into_iter().rfind(|id| id.node() == *node)?;
        let matched = status.matched.get(&id)?;
        let near = status.last_log.saturating_sub(*matched) <= MAX_LAG && !engine.is_catching_up(id, *matched);
        // In a quiet cell, a replica shows little lag even if it needs a snapshot, has halted or has lost its disk.
        // Each transfer to it would cost an election and abort any snapshot that it is receiving.
        let needs_snapshot = *matched < status.purged;
        (near && !needs_snapshot && !engine.is_refused_by(id) && may_lead(host, *node)).then_some(id)
    });
    candidates.min_by_key(|id| !host.round_trips.is_prompt(id.node()))
}

async fn rebalance<M: Machine>(host: Weak<Host<M>>) {
    let (mut unreached, mut slow_disk) = (Vec::new(), false);
    loop {
        timer::sleep(REBALANCE_INTERVAL).await;
        let Some(host) = host.upgrade() else { return };
        if host.is_draining() {
            return;
        }
        if host.is_unfit() && host.local().groups.values().any(|group| group.is_leader()) {
            reached!("lead.given_up_on_a_full_disk", host.disk_is_full());
            reached!("lead.given_up_when_starved", host.is_starved());
            retire(&host).await;
            continue;
        }
        match (std::mem::replace(&mut slow_disk, host.disk_is_slow()), slow_disk) {
            (false, true) => tracing::warn!(
                "the log's disk takes a heartbeat or more for each sync, and this node hands over what it leads: give the disk less to do, or replace it"
            ),
            (true, false) => tracing::info!("the log's disk keeps up again"),
            _ => {}
        }
        if slow_disk || host.disk_is_nearly_full() {
            leave_poor_disk(&host).await;
        }
        let before = std::mem::replace(&mut unreached, host.unreached());
        if unreached.is_empty() {
            if !before.is_empty() {
                tracing::info!("no other node reaches more than this one any more");
            }
        } else {
            if unreached != before {
                tracing::warn!(
                    ?unreached,
                    "this node does not reach all that others do, or too slowly, and hands over what it leads: repair the network between them"
                );
            }
            yield_to_better_connected(&host).await;
        }
        for group in host.local().groups.values().filter(|group| group.is_leader()) {
            let (Some(engine), replicas) = (group.engine(), host.replicas_of(group.id())) else { continue };
            let mut better = replicas.iter().position(|node| *node == host.world.node).unwrap_or(replicas.len());
            if seldom!("lead.given_away") {
                better = replicas.len();
            }
            let reaches_as_many = |node: &&NodeId| !host.reach.is_less(**node, host.reaches());
            let is_prompt = |node: &&NodeId| host.round_trips.is_prompt(**node);
            let better = replicas[..better].iter().filter(reaches_as_many).filter(is_prompt);
            let Some(to) = successor(&host, engine, better) else { continue };
            tracing::info!(cell = %group.id(), %to, "handing leadership to its preferred node");
            hand_over(&host, group, to).await;
            break;
        }
    }
}

/// Transfers every cell with a replica that [reaches](super::health::reach) more nodes than this one, since some
/// gateways cannot reach the cell here.
async fn yield_to_better_connected<M: Machine>(host: &Host<M>) {
    let tried = hand_over_all(host, |node| host.reach.is_more(node, host.reaches())).await;
    reached!("lead.given_up_behind_a_broken_link", tried > 0);
}

/// Transfers every cell with a replica on a healthy disk. Followers can commit without the leader's disk, but only
/// while all of them are up.
async fn leave_poor_disk<M: Machine>(host: &Host<M>) {
    // A peer that reaches fewer nodes would transfer the cell back.
    hand_over_all(host, |node| host.round_trips.is_prompt(node) && !host.reach.is_less(node, host.reaches())).await;
}

/// Transfers every locally led cell that has a [`successor`] satisfying `is_better`. Returns the number of attempts.
///
/// The transfers run concurrently: each takes a round trip and two syncs, a lost one takes seconds, and a node may lead
/// hundreds of cells.
async fn hand_over_all<M: Machine>(host: &Host<M>, is_better: impl Fn(NodeId) -> bool) -> usize {
    let local = host.local();
    let mut hand_overs = Vec::new();
    for group in local.groups.values().filter(|group| group.leadership().leading) {
        let (Some(engine), replicas) = (group.engine(), host.replicas_of(group.id())) else { continue };
        match successor(host, engine, replicas.iter().filter(|node| is_better(**node))) {
            Some(to) => hand_overs.push(hand_over(host, group, to)),
            None => tracing::debug!(cell = %group.id(), "no replica can take over leadership"),
        }
    }
    join_all(hand_overs).await.len()
}

/// Transfers one cell and waits until this node stops leading it. Resumes leading on timeout.
pub(super) async fn hand_over<M: Machine>(host: &Host<M>, group: &RaftGroup<M>, to: RaftId) {
    let mut leadership = group.on_leadership();
    if seldom!("lead.hand_over_lost") {
        tracing::info!(cell = %group.id(), "a hand-over is lost");
    } else {
        group.hand_over(to).await;
    }
    let gone = leadership.wait_for(|lead| !lead.leading);
    if timer::timeout(host.config.election.1 * 4, gone).await.is_err() {
        group.keep_leading();
    }
}

/// Transfers every cell that has a successor, provided that this node is still unfit. A cell transferred after the node
/// has recovered would come back, interrupting its clients twice.
pub(super) async fn give_up<M: Machine>(host: &Host<M>) {
    if host.is_unfit() {
        hand_over_all(host, |_| true).await;
    }
}

/// Like [`give_up`], but first announces that this node declines leadership, so that peers do not return its preferred
/// cells at once. Peers detect a lagging clock themselves.
async fn retire<M: Machine>(host: &Host<M>) {
    clocks::announce(host).await;
    give_up(host).await;
}

/// Whether this node leads the cell and an eligible peer has a replica, caught up or not.
fn may_find_successor<M: Machine>(host: &Host<M>, group: &RaftGroup<M>) -> bool {
    let leading = group.leadership().leading;
    leading && host.replicas_of(group.id()).iter().any(|node| may_lead(host, *node))
}

/// Transfers all cells and waits for in-flight proposals. It retries because a successor may still be catching up, and
/// an election may return a transferred cell.
pub(super) async fn drain<M: Machine>(host: &Host<M>) {
    retire(host).await;
    while host.local().groups.values().any(|group| !group.is_idle() || may_find_successor(host, group)) {
        timer::sleep(DRAIN_RETRY).await;
        retire(host).await;
    }
}

/// Warns of cells that a drain failed to hand over. A cell whose other replicas are absent or leaving has no
/// successor, which is normal for a single node and for a cluster that is shutting down.
pub(super) fn report_kept<M: Machine>(host: &Host<M>) {
    let stays =
        |node: &NodeId| *node != host.world.node && host.world.net.connected(*node) && !host.is_declining(*node);
    let local = host.local();
    let led = local.groups.values().filter(|group| group.leadership().leading);
    let kept = led.filter(|group| host.replicas_of(group.id()).iter().any(stays)).count();
    if kept > 0 {
        tracing::warn!(cells = kept, "leadership was not handed over; these cells pause until they elect a leader");
    }
}
