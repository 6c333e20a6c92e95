//! Determines which nodes must serve which cells, and checks that they report ready.
//!
//! While no new fault occurs, healthy connected nodes must serve every cell that has a quorum among them. Two nodes
//! that cannot reach each other must still serve every cell with a replica that reaches all nodes.
//! [`availability`](crate::cluster::checks::availability) checks the responses.

use std::collections::{BTreeMap, BTreeSet};

use stakehold_raft::{CellId, NodeId};

use super::{Run, SERVICE_US, stragglers::Stragglers};
use crate::{
    cluster::{checks::outages::Down, node::SimNode, wires::RESENT_WITHIN_US},
    oracles::Violation,
};

/// Where a node is lost to its peers and others still hear it, these know by then that it leads nothing any more.
const GIVEN_UP_US: u64 = 6_000_000;
/// By then both ends know of a link that is broken, have heard for a while that others reach more, and hand over.
const GIVEN_WAY_US: u64 = 5_000_000;
/// By then a node whose links are all too slow has had several late answers, and done the same; so has one whose disk is.
const FAR_US: u64 = 10_000_000;
/// A disk that has not been full for so long may be given cells again, even if they fill it.
const ROOM_US: u64 = 7_000_000;
/// So much longer than an election it takes to know that there will be none.
const DOWN_US: u64 = 5_000_000;

/// What must stay as it is.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Standing {
    /// Nodes that see each other.
    together: BTreeSet<NodeId>,
    down: Down,
    /// Who leads each other cell, in which term.
    leads: BTreeMap<(NodeId, CellId), u64>,
    /// When that was first so, or something last happened.
    since: u64,
    /// As they were at the last look.
    stragglers: Stragglers,
}

fn runs(node: &SimNode) -> bool {
    node.life.as_ref().is_some_and(|life| !life.paused && life.kernel().is_some())
}

/// Whether it is in the middle of a hand-over: for that moment the heir knows no leader.
fn hands_over(node: &SimNode) -> bool {
    let mut cells = node.kernel().into_iter().flat_map(|kernel| kernel.host.replicas());
    cells.any(|group| group.leadership().leading && !group.is_leader())
}

impl Run {
    pub(super) fn look_at_service(&mut self) {
        // These checks, and those of elections, assume a fixed placement.
        if self.is_elastic() {
            return;
        }
        let stragglers = self.stragglers();
        let before = std::mem::replace(&mut self.standing.stragglers, stragglers.clone());
        // Who has caught up is about to be handed back what is his.
        if before.difference(&stragglers).any(|(id, cell)| self.comes_before_its_leader(*id, *cell)) {
            self.standing.since = self.now;
        }
        let has_room_again =
            self.watch.was_last_full(|at| (ROOM_US..ROOM_US + 2 * SERVICE_US).contains(&(self.now - at)));
        if has_room_again || self.watch.halted().iter().any(|replica| !before.contains(replica)) {
            self.moved();
        }
        let together = self.together();
        let down = together.as_ref().map(|together| self.down(together, &stragglers)).unwrap_or_default();
        self.look_at_elections(together.as_ref().filter(|_| down.cells.is_empty()), &stragglers);
        let Some(together) = together.filter(|_| !down.cells.contains(&CellId::META)) else {
            if !stragglers.is_empty() {
                self.standing.since = self.now;
            }
            return self.clients.service.is_disturbed();
        };
        // Whose disk is full or slow need not serve, unless he says that he can.
        let ailing = self.ailing(&together);
        let mut lagging = stragglers.clone();
        lagging.extend(ailing.iter().flat_map(|id| self.placement.keys().map(|cell| (*id, *cell))));
        for id in self.not_ready(&lagging) {
            self.clients.service.is_not_ready(id, self.now);
        }
        // A volume that one has lost may be only where he cannot ask.
        let is_anybody_away = together.len() < self.nodes.len();
        let is_any_link_cut = || !together.iter().all(|id| self.sees_all(*id, &together));
        if self.anybody_reads_slowly()
            || (self.damaged && is_anybody_away)
            || (self.last_copies && (is_anybody_away || is_any_link_cut()))
        {
            self.clients.service.history_is_out_of_reach(self.now);
        }
        let leads = self.leading.iter().filter(|((_, cell), (_, still))| *still && !down.cells.contains(cell));
        let leads: BTreeMap<_, _> = leads.map(|(place, (term, _))| (*place, *term)).collect();
        if together != self.standing.together || leads != self.standing.leads || down != self.standing.down {
            self.clients.service.goes_without(down.clone());
            self.standing = Standing { together, down, leads, since: self.now, stragglers: stragglers.clone() };
        }
        let together = &self.standing.together;
        let given_up = if self.hears_the_lost(together) { self.setup.tuning.stretched(GIVEN_UP_US) } else { 0 };
        let given_way = if together.iter().all(|id| self.sees_all(*id, together)) {
            0
        } else {
            self.setup.tuning.stretched(GIVEN_WAY_US)
        };
        let since = self.standing.since.max(self.leaving.moved() + given_way) + given_up;
        let serves = |id: &NodeId| self.nodes[id].has_the_time() && !self.cut_off.contains(id);
        let nodes = together.union(&ailing).copied().filter(serves).collect();
        // Who has no replica of a cell may first ask one who is far away who leads it.
        let promptly = self.nodes.keys().all(|id| together.iter().all(|other| self.wires.more_us(*id, *other) == 0));
        self.clients.service.goes_on(since, nodes, promptly && !self.throttled.is_anybody());
        self.look_at_far_leaders();
        self.look_at_ailing_leaders(&ailing);
        lagging.retain(|(_, cell)| !self.standing.down.cells.contains(cell));
        self.look_at_stragglers(&lagging);
    }

    /// Whether nothing keeps a node from knowing what happens in a cell.
    pub(super) fn has_to_tell(&self, id: NodeId, cell: CellId) -> bool {
        let Standing { together, down, stragglers, .. } = &self.standing;
        let is_well = together.contains(&id) && !down.cells.contains(&cell) && !stragglers.contains(&(id, cell));
        is_well && self.clients.service.has_to_serve(id, self.now)
    }

    /// The nodes that would be among those that are together but for their disks.
    fn ailing(&self, together: &BTreeSet<NodeId>) -> BTreeSet<NodeId> {
        let is_near = |id: NodeId| {
            self.nodes.keys().all(|other| self.wires.more_us(id, *other) == 0 && !self.wires.is_cut(id, *other))
        };
        let only_that = |id: &NodeId| runs(&self.nodes[id]) && !self.throttled.is(*id) && is_near(*id);
        self.nodes
            .keys()
            .copied()
            .filter(|id| !together.contains(id) && self.has_poor_disk(*id))
            .filter(only_that)
            .collect()
    }

    /// Who has no room, or a disk that hangs, leads nothing for long, nor believes that he does.
    fn look_at_ailing_leaders(&self, ailing: &BTreeSet<NodeId>) {
        let Standing { together, leads, since, .. } = &self.standing;
        let since = self.leaving.moved().max(*since);
        for (id, cell) in leads.keys().filter(|(id, _)| ailing.contains(id) && !self.clients.clocks_wrong()) {
            let (what, since, time) = match self.watch.full_since(*id) {
                Some(full) => ("full", since.max(full), GIVEN_WAY_US),
                None if self.nodes[id].slow_sync_us.is_some() => ("slow", since, FAR_US),
                None => continue,
            };
            if self.now > since + self.setup.tuning.stretched(time) {
                let message = format!(
                    "the disk of {id} is {what} since {since} us, {together:?} are well, and it still leads {cell}"
                );
                self.watch.violated(Violation::new("L1", message));
            }
        }
    }

    fn comes_before_its_leader(&self, id: NodeId, cell: CellId) -> bool {
        let follows = |replica: &&NodeId| !self.standing.leads.contains_key(&(**replica, cell));
        self.placement[&cell].iter().take_while(follows).any(|replica| *replica == id)
    }

    /// Who is far from all others leads nothing for long. His clients would be answered in time, mostly, and each bet
    /// in his cells take ten times as long as it need.
    fn look_at_far_leaders(&self) {
        let Standing { together, leads, since, .. } = &self.standing;
        let since = self.leaving.moved().max(*since);
        if self.resting || self.now < since + self.setup.tuning.stretched(FAR_US) {
            return;
        }
        let others: Vec<NodeId> = together.iter().copied().collect();
        let is_replaced = |cell: CellId| others.iter().any(|other| leads.contains_key(&(*other, cell)));
        if let Some((id, cell)) = leads.keys().find(|(id, cell)| !is_replaced(*cell) && self.is_far(*id, &others)) {
            let message =
                format!("{id} is far from {together:?}, nothing happens since {since} us, and it still leads {cell}");
            self.watch.violated(Violation::new("L1", message));
        }
    }

    /// Whoever has to serve says that he can: a balancer sends nobody to one who does not.
    pub(super) fn look_at_readiness(&self) {
        let together = &self.standing.together;
        // Heartbeats that are answered after the next is due do not count, and without the third replica each one has to.
        let too_hasty = self.setup.net.has_late_frames() && self.setup.tuning.heartbeat_ms * 1_000 < RESENT_WITHIN_US;
        if (too_hasty && together.len() < self.nodes.len()) || together.iter().any(|id| hands_over(&self.nodes[id])) {
            return;
        }
        // A cell that has its nodes and no leader may be this node's fault, for all it knows.
        let down = &self.standing.down.cells;
        if !down.iter().all(|cell| self.most_replicas(*cell, |id| self.nodes[&id].life.is_none()))
            || (!down.is_empty() && !together.iter().all(|id| self.sees_all(*id, together)))
        {
            return;
        }
        let at = self.now.saturating_sub(if down.is_empty() { 0 } else { self.setup.tuning.stretched(DOWN_US) });
        for (id, node) in self.nodes.iter().filter(|(id, _)| self.clients.service.has_to_serve(**id, at)) {
            let _inside = node.enter();
            if let Some(Err(why)) = node.kernel().map(|kernel| kernel.exchange.ready()) {
                let Standing { together, since, .. } = &self.standing;
                let message =
                    format!("{id} cannot serve: {why}; {together:?} are well, and nothing happens since {since} us");
                self.watch.violated(Violation::new("L1", message));
            }
        }
    }

    /// The nodes that see each other, or at least one who can lead for them; None where anything else is wrong than
    /// that the others are away.
    fn together(&self) -> Option<BTreeSet<NodeId>> {
        let stays_narrow = self.setup.tuning.pipes.is_some() || self.setup.net.kb_per_s.is_some();
        let hindered = (!self.setup.is_smooth() && !self.resting) || stays_narrow;
        // How long that may last is judged in `throttled`.
        let starved_leader = self.nodes.iter().any(|(id, node)| self.throttled.is(*id) && !node.leads().is_empty());
        if hindered || starved_leader {
            return None;
        }
        let up: Vec<NodeId> = self.nodes.iter().filter(|(_, node)| runs(node)).map(|(id, _)| *id).collect();
        let in_touch = |id: NodeId| self.is_one_node() || !(self.is_lost(id, &up) || self.is_far(id, &up));
        let together: BTreeSet<NodeId> = up
            .iter()
            .copied()
            .filter(|id| in_touch(*id) && !self.has_poor_disk(*id) && !self.throttled.is(*id))
            .collect();
        let troubled = |id: &NodeId| {
            let node = &self.nodes[id];
            let slow = |other: &NodeId| self.wires.more_us(*id, *other) > 0;
            !node.disk_keeps_up(self.now) || together.range(..*id).any(slow)
        };
        let all_see_all = together.iter().all(|id| self.sees_all(*id, &together));
        let has_heirs = match (all_see_all, self.hears_the_lost(&together)) {
            (true, false) => true,
            // Nodes only count whom they reach: one who is lost makes up for one who has to serve.
            (false, true) => false,
            // Who has the wrong time is handed nothing.
            _ => !self.clients.clocks_wrong(),
        };
        (has_heirs && !together.iter().any(troubled)).then_some(together)
    }

    /// The cells that have no quorum among these nodes, or no replica that could lead for all of them.
    fn down(&self, together: &BTreeSet<NodeId>, stragglers: &Stragglers) -> Down {
        let can_be_led = |cell: CellId| {
            let able = |id: NodeId| together.contains(&id) && !stragglers.contains(&(id, cell));
            self.most_replicas(cell, able)
                && self.placement[&cell].iter().any(|id| able(*id) && self.sees_all(*id, together))
        };
        let cells: BTreeSet<CellId> = self.placement.keys().copied().filter(|cell| !can_be_led(*cell)).collect();
        let halted = self.watch.halted();
        let is_dead = |cell: &CellId| {
            self.most_replicas(*cell, |id| self.nodes[&id].life.is_none() || halted.contains(&(id, *cell)))
        };
        Down { surely: !cells.is_empty() && cells.iter().all(is_dead), cells }
    }

    fn most_replicas(&self, cell: CellId, are: impl Fn(NodeId) -> bool) -> bool {
        let replicas = &self.placement[&cell];
        replicas.iter().filter(|id| are(**id)).count() > replicas.len() / 2
    }

    /// Whether no link between the node and one of these is cut.
    pub(super) fn sees_all(&self, id: NodeId, of: &BTreeSet<NodeId>) -> bool {
        !of.iter().any(|other| self.wires.is_cut(id, *other))
    }

    /// Whether too few of the nodes that are up hear this one to be a majority with it, or none but some that have no
    /// cell in common with it. The meta cell does not count: it is on all nodes.
    fn is_lost(&self, id: NodeId, up: &[NodeId]) -> bool {
        let others = up.iter().copied().filter(|other| *other != id);
        let (apart, near): (Vec<_>, Vec<_>) = others.partition(|other| self.wires.are_apart(id, *other));
        let stranger = |other: &NodeId| {
            let mut cells = self.config.cells.all().map(|cell| &self.placement[&cell]);
            !cells.any(|replicas| replicas.contains(&id) && replicas.contains(other))
        };
        near.is_empty() || (!apart.is_empty() && (near.len() < up.len() / 2 || near.iter().all(stranger)))
    }

    /// Whether it takes a heartbeat or more from this node to each other one that is up.
    fn is_far(&self, id: NodeId, up: &[NodeId]) -> bool {
        let heartbeat_us = self.setup.tuning.heartbeat_ms * 1_000;
        let far = |other: &NodeId| self.wires.more_us(id, *other) >= heartbeat_us;
        up.iter().filter(|other| **other != id).all(far)
    }

    /// Whether it has too little room, or its quickest sync takes as long: that is half of the slowest.
    fn has_poor_disk(&self, id: NodeId) -> bool {
        let node = &self.nodes[&id];
        node.capacity.is_some() || node.slow_sync_us >= Some(2 * self.setup.tuning.heartbeat_ms * 1_000)
    }

    /// Whether one of those that are together hears a node that is lost.
    pub(super) fn hears_the_lost(&self, together: &BTreeSet<NodeId>) -> bool {
        let mut lost =
            self.nodes.iter().filter(|(id, node)| (runs(node) || self.throttled.is(**id)) && !together.contains(*id));
        lost.any(|(id, _)| together.iter().any(|other| !self.wires.are_apart(*id, *other)))
    }
}
