//! Who should lead: founding groups, following leadership, keeping leaders spread over the nodes,
//! and handing everything over before a node goes.
//!
//! Leadership moves only to a voter that has nearly everything: back to its place one cell of a node at a time, and
//! away from a node that leaves or is in trouble all at once.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, MutexGuard, Weak, atomic::Ordering},
    time::Duration,
};

use futures::future::join_all;
use tokio::time::Instant;

use super::{
    Group, Host,
    health::clocks,
    membership::{incarnation::Standing, rejoin},
};
use crate::{
    consensus::Engine,
    ids::{CellId, NodeId, RaftId},
    machine::Machine,
    mistake, reached,
    seam::Transport,
    seldom, timer,
};

/// A voter may be this many entries behind to be handed leadership.
const NEAR: u64 = 100;
/// How often a node looks whether it leads what another should.
const REBALANCE: Duration = Duration::from_secs(1);
/// How often a node that leaves tries to hand over what it still leads.
const LEAVE_AGAIN: Duration = Duration::from_millis(50);
/// A disk that is slow for so long is not just busy.
const SLOW_DISK: Duration = Duration::from_secs(5);
/// A disk that was full counts as nearly so for as long as a segment lasts at so many bytes a second, which a node with
/// little to do writes; and for so long at least.
const TRICKLE: u64 = 128 << 10;
const NEARLY_FULL: Duration = Duration::from_secs(8);

impl<M: Machine> Host<M> {
    fn declining(&self) -> MutexGuard<'_, BTreeSet<NodeId>> {
        self.declining.lock().expect("no code that holds this lock panics")
    }

    /// Whether a peer has said that it is to be handed nothing.
    pub(super) fn is_declining(&self, peer: NodeId) -> bool {
        self.declining().contains(&peer)
    }

    /// A peer says whether it is to be handed anything.
    pub(super) fn note_declining(&self, peer: NodeId, declines: bool) {
        if declines {
            self.declining().insert(peer);
        } else {
            self.declining().remove(&peer);
        }
    }

    /// Whether this node is to be handed nothing.
    pub(super) fn declines(&self) -> bool {
        self.is_draining() || self.disk_is_full() || self.is_starved() || self.turn.clocks.ahead().is_some()
    }

    /// Whether this node is to give up what it leads. What is left of a disk is for what must get through, and others
    /// may have room for new orders, too; what waits for a starved node, or for a clock that is behind, need not wait
    /// for another.
    fn is_unfit(&self) -> bool {
        self.declines() || self.clock_behind_ms().is_some()
    }

    /// Whether this node is about to leave.
    pub fn is_draining(&self) -> bool {
        self.draining.load(Ordering::Relaxed)
    }

    /// Whether nobody has led a cell with a replica here for longer than this, and nobody can: too few of those that
    /// vote are in reach.
    pub fn is_cut_off(&self, cell: CellId, longer_than: Duration) -> bool {
        let Some(engine) = self.live_cell(cell).and_then(|group| group.engine()) else { return false };
        let members = engine.members();
        let there = |id: &RaftId| id.node() == self.world.node || self.world.net.connected(id.node());
        let can_vote = members.voters().into_iter().filter(there).collect();
        // One that was rebuilt, and has learnt nothing yet, has no members.
        !members.configs.is_empty() && !members.is_quorum(&can_vote) && engine.is_deserted(longer_than)
    }

    /// Whether the cell is [cut off](Self::is_cut_off), and no other node reaches more than this one: its replicas are
    /// gone, and not only this node's links to them.
    pub fn is_down(&self, cell: CellId, longer_than: Duration) -> bool {
        self.is_cut_off(cell, longer_than) && self.unreached().is_empty()
    }

    pub(super) fn disk_is_slow(&self) -> bool {
        self.wal.slow_for() >= Some(SLOW_DISK)
    }

    /// Whether the disk was full lately. Each segment that the log lets go makes room for the next, and no more: if cells
    /// came back then, their bets would be refused every time.
    pub(super) fn disk_is_nearly_full(&self) -> bool {
        let lately = Duration::from_secs(self.config.segment_bytes / TRICKLE).max(NEARLY_FULL);
        self.wal.was_full_within(lately) && !mistake!("lead.back_to_a_disk_nearly_full")
    }

    pub(super) fn is_starved(&self) -> bool {
        self.starved.load(Ordering::Relaxed) && !mistake!("lead.kept_while_starved")
    }
}

/// How a replica begins.
pub(super) enum Beginning {
    /// With what the log has of it.
    Again,
    /// With nothing, having lost nothing: it founds the group.
    New,
    /// Under a later incarnation than the first, and why if that was found out just now.
    Rebuilt(Option<String>),
}

impl Beginning {
    pub fn of(standing: &Standing) -> Self {
        match standing.incarnation {
            0 if standing.may_be_founded() => Self::New,
            0 => Self::Again,
            _ => Self::Rebuilt(standing.lost.clone()),
        }
    }
}

pub(super) fn spawn<M: Machine>(host: &Arc<Host<M>>, beginnings: BTreeMap<CellId, Beginning>) {
    let origin = Instant::now();
    for (cell, beginning) in beginnings {
        let Some(group) = host.groups.get(&cell) else { continue };
        host.spawn(follow(Arc::downgrade(host), group.clone()));
        host.spawn(beat(group.clone(), origin, host.config.heartbeat, host.world.net.clone()));
        host.spawn(purge(group.clone()));
        match beginning {
            Beginning::Again => {}
            Beginning::New => {
                let rank = host.placement[&cell].iter().take_while(|node| **node != host.world.node).count();
                host.spawn(found(group.clone(), rank as u32, host.config.election.1));
            }
            Beginning::Rebuilt(why) => {
                if let Some(why) = why {
                    host.rejoins.lost(cell, group.raft_id, why);
                }
                host.spawn(rejoin::ask(Arc::downgrade(host), group.clone()));
            }
        }
    }
    host.spawn(rebalance(Arc::downgrade(host)));
    host.spawn(rejoin::ask_when_deserted(Arc::downgrade(host)));
}

async fn follow<M: Machine>(host: Weak<Host<M>>, group: Arc<Group<M>>) {
    let Some(engine) = group.engine() else { return };
    engine
        .follow_leadership(|lead| {
            if let Some(host) = host.upgrade() {
                host.pump.reset(group.id());
                group.lead_changed(lead);
                host.moves.send_replace(());
            } else {
                group.lead_changed(lead);
            }
        })
        .await;
    // Whoever stops the host has ended this task before. What ends a group is its disk: the node must
    // not go on with the others and be a replica short; started again, it is whole again or says why.
    if let (Some(reason), Some(host)) = (group.died(engine.failure().as_deref()), host.upgrade())
        && !mistake!("lead.node_goes_on_without_a_cell")
    {
        tracing::error!(cell = %group.id(), %reason, "this node ends");
        host.world.fate.end(&reason);
    }
}

async fn beat<M: Machine>(group: Arc<Group<M>>, origin: Instant, every: Duration, net: Arc<dyn Transport>) {
    if let Some(engine) = group.engine() {
        engine.beat(origin, every, &*net).await;
    }
}

async fn purge<M: Machine>(group: Arc<Group<M>>) {
    if let Some(engine) = group.engine() {
        engine.purge_behind_snapshots().await;
    }
}

/// The preferred leader stands at once; the others, each at its `rank`, only if nobody has after a while.
async fn found<M: Machine>(group: Arc<Group<M>>, rank: u32, election: Duration) {
    let Some(engine) = group.engine() else { return };
    let for_ever = rank > 0 && mistake!("founding.waits_for_the_preferred");
    engine.found(if for_ever { Duration::MAX } else { election * 4 * rank }).await;
}

/// Whether a peer may be handed leadership now.
fn may_lead<M: Machine>(host: &Host<M>, node: NodeId) -> bool {
    let there = node != host.world.node && host.world.net.connected(node);
    let takes = !host.is_declining(node) || mistake!("lead.handed_to_who_declines");
    there && takes && host.turn.clocks.is_right(node, host.declines())
}

/// The voter to hand leadership to: the first of `preferred` that is connected, near and takes it; one that is
/// slow only if there is no other.
fn heir<'a, M: Machine>(
    host: &Host<M>,
    engine: &Engine,
    preferred: impl IntoIterator<Item = &'a NodeId>,
) -> Option<RaftId> {
    let facts = engine.facts();
    let heirs = preferred.into_iter().filter_map(|node| {
        // While an incarnation is being replaced, its successor.
        let id = facts.members.target().into_iter().rfind(|id| id.node() == *node)?;
        let matched = facts.matched.get(&id)?;
        let near = facts.last_log.saturating_sub(*matched) <= NEAR && !engine.is_catching_up(id, *matched);
        // In a quiet cell, who needs a snapshot, has halted or has lost his disk stays near. Each hand-over to him costs
        // an election, which also ends whatever he is being sent.
        let needs_snapshot = *matched < facts.purged && !mistake!("lead.handed_to_who_needs_a_snapshot");
        (near && !needs_snapshot && !engine.is_refused_by(id) && may_lead(host, *node)).then_some(id)
    });
    heirs.min_by_key(|id| !host.round_trips.is_prompt(id.node()))
}

async fn rebalance<M: Machine>(host: Weak<Host<M>>) {
    let (mut unreached, mut slow_disk) = (Vec::new(), false);
    loop {
        timer::sleep(REBALANCE).await;
        let Some(host) = host.upgrade() else { return };
        if host.is_draining() || mistake!("lead.never_spread") {
            return;
        }
        if host.is_unfit() && host.groups.values().any(|group| group.is_leader()) {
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
        if (slow_disk && !mistake!("lead.kept_on_a_slow_disk")) || host.disk_is_nearly_full() {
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
            give_way(&host).await;
        }
        for group in host.groups.values().filter(|group| group.is_leader()) {
            let (Some(engine), Some(replicas)) = (group.engine(), host.placement.get(&group.id())) else { continue };
            let mut better = replicas.iter().position(|node| *node == host.world.node).unwrap_or(replicas.len());
            if seldom!("lead.given_away") {
                better = replicas.len();
            }
            let reaches_as_many = |node: &&NodeId| {
                !host.reach.is_less(**node, host.reaches()) || mistake!("lead.back_behind_a_broken_link")
            };
            let is_prompt = |node: &&NodeId| host.round_trips.is_prompt(**node);
            let better = replicas[..better].iter().filter(reaches_as_many).filter(is_prompt);
            let Some(to) = heir(&host, engine, better) else { continue };
            tracing::info!(cell = %group.id(), %to, "handing leadership to its preferred node");
            hand_over(&host, group, to).await;
            break;
        }
    }
}

/// Hands over every cell of which another replica [reaches](super::reach) more nodes than this one: some nodes cannot
/// use it here.
async fn give_way<M: Machine>(host: &Host<M>) {
    if !mistake!("lead.kept_behind_a_broken_link") {
        let tried = hand_over_all(host, |node| host.reach.is_more(node, host.reaches())).await;
        reached!("lead.given_up_behind_a_broken_link", tried > 0);
    }
}

/// Hands over every cell that has a replica on a better disk. Its followers would commit without this one, but only as
/// long as all of them are there.
async fn leave_poor_disk<M: Machine>(host: &Host<M>) {
    // One that reaches fewer would give way to this node again.
    hand_over_all(host, |node| host.round_trips.is_prompt(node) && !host.reach.is_less(node, host.reaches())).await;
}

/// Hands over every cell that this node leads and that has an [heir] among the better nodes; how many it tried.
///
/// All at once. Each takes a round trip and two syncs, one that is lost takes seconds, and a node may lead hundreds.
async fn hand_over_all<M: Machine>(host: &Host<M>, is_better: impl Fn(NodeId) -> bool) -> usize {
    let mut hand_overs = Vec::new();
    for group in host.groups.values().filter(|group| group.leadership().leading) {
        let (Some(engine), Some(replicas)) = (group.engine(), host.placement.get(&group.id())) else { continue };
        match heir(host, engine, replicas.iter().filter(|node| is_better(**node))) {
            Some(to) if mistake!("lead.given_up_one_by_one") => hand_over(host, group, to).await,
            Some(to) => hand_overs.push(hand_over(host, group, to)),
            None => tracing::debug!(cell = %group.id(), "there is nobody to be handed leadership"),
        }
    }
    join_all(hand_overs).await.len()
}

/// Hands one cell over and waits until it has another leader, or keeps it.
async fn hand_over<M: Machine>(host: &Host<M>, group: &Group<M>, to: RaftId) {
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

/// Hands over every cell this node leads, if there is somebody to take it and the node is still unfit. What goes when
/// the reason is gone comes back, and its clients wait twice.
pub(super) async fn give_up<M: Machine>(host: &Host<M>) {
    if host.is_unfit() {
        hand_over_all(host, |_| true).await;
    }
}

/// The same, for a node that is to be handed nothing from now on. Others are told first: they would hand back what
/// is theirs to hand back as soon as they lead it. A clock that is behind they see for themselves.
async fn retire<M: Machine>(host: &Host<M>) {
    clocks::tell_all(host).await;
    if !mistake!("drain.hands_nothing_over") {
        give_up(host).await;
    }
}

/// Whether this node leads the cell, and another may be able to soon.
fn may_find_heir<M: Machine>(host: &Host<M>, group: &Group<M>) -> bool {
    let leading = group.leadership().leading;
    leading && host.placement.get(&group.id()).into_iter().flatten().any(|node| may_lead(host, *node))
}

/// Hands over what this node leads, and waits for what is under way. Whoever is too far behind for it catches up, and
/// an election may bring back what was handed over.
pub(super) async fn drain<M: Machine>(host: &Host<M>) {
    retire(host).await;
    while host.groups.values().any(|group| !group.is_idle() || may_find_heir(host, group)) {
        timer::sleep(LEAVE_AGAIN).await;
        retire(host).await;
    }
}

/// Warns of cells that a drain failed to hand over. A cell whose other replicas are absent or leaving has no
/// successor, which is normal for a single node and for a cluster that is shutting down.
pub(super) fn report_kept<M: Machine>(host: &Host<M>) {
    let stays =
        |node: &NodeId| *node != host.world.node && host.world.net.connected(*node) && !host.is_declining(*node);
    let led = host.groups.values().filter(|group| group.leadership().leading);
    let kept = led.filter(|group| host.placement.get(&group.id()).into_iter().flatten().any(stays)).count();
    if kept > 0 {
        tracing::warn!(cells = kept, "leadership was not handed over; these cells pause until they elect a leader");
    }
}
