//! Follows the topology of an elastic cluster: starts the nodes that join, switches off those that are removed, and
//! checks at rest that every replica is where it belongs.
//!
//! [`Run::nodes`] has only the members, so the other checks cover a node from its join to its removal.

#[cfg(test)]
mod tests;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use stakehold_raft::{
    CellId, NodeId,
    topology::{NodeState, Topology},
};

use super::{Run, new_node};
use crate::{
    cluster::node::SimNode,
    plan::{Fault, Operation, Plan},
};

/// The time that feeds get to find another source after a node is switched off.
const SWITCH_OVER_US: u64 = 5_000_000;
/// The time that a former lone voter gets to compare its clock with those of the new voters.
const CLOCK_POLL_US: u64 = 2_000_000;

#[derive(Debug)]
pub(super) struct Members {
    /// The newest that any node has known.
    topology: Arc<Topology>,
    /// What each node starts with while it has saved none.
    first_topologies: BTreeMap<NodeId, Topology>,
    /// Whether the plan reduces the groups to one replica at some time.
    has_single_replicas: bool,
    /// The nodes on which a fault has destroyed data.
    victims: BTreeSet<NodeId>,
    /// A leaving node that stays down when faults stop.
    dead: Option<NodeId>,
    /// When a removed node was last switched off.
    switched_off_us: Option<u64>,
    /// When a node last knew of no voter but itself.
    lone_voter_us: Option<u64>,
}

impl Members {
    pub fn new(plan: &Plan, founding: Topology) -> Self {
        let is_single = |(_, fault): (u64, &Fault)| matches!(fault, Fault::Operate(Operation::Configure(settings)) if settings.replicas == Some(1));
        Self {
            first_topologies: founding.members().map(|(id, _)| (id, founding.clone())).collect(),
            topology: Arc::new(founding),
            has_single_replicas: plan.faults().any(is_single),
            victims: BTreeSet::new(),
            dead: None,
            switched_off_us: None,
            lone_voter_us: None,
        }
    }

    pub fn first_topology(&self, id: NodeId) -> Topology {
        self.first_topologies[&id].clone()
    }
}

impl Run {
    pub(super) fn is_elastic(&self) -> bool {
        self.members.is_some()
    }

    pub(super) fn founders(&self) -> u16 {
        self.setup.founders.unwrap_or(self.setup.nodes)
    }

    /// `None` if the members are fixed.
    pub(super) fn topology(&self) -> Option<Arc<Topology>> {
        self.members.as_ref().map(|members| members.topology.clone())
    }

    pub(super) fn follow_topology(&mut self) {
        let Some(members) = &mut self.members else { return };
        let known = self.nodes.values().filter_map(SimNode::kernel).map(|kernel| kernel.host.topology());
        let newest = known.max_by_key(|topology| topology.version);
        if let Some(topology) = newest.filter(|topology| topology.version > members.topology.version) {
            self.watch.note("topology", None, &[topology.version], || format!("{:?}", topology.groups));
            let plans = topology.groups.values();
            self.placement =
                plans.flat_map(|plan| plan.cells.iter().map(|cell| (*cell, plan.voters.clone()))).collect();
            members.topology = topology;
        }
        let topology = members.topology.clone();
        let joined: Vec<NodeId> =
            topology.members().map(|(id, _)| id).filter(|id| !self.nodes.contains_key(id)).collect();
        members.first_topologies.extend(joined.iter().map(|id| (*id, (*topology).clone())));
        let revived = members.dead.take_if(|id| topology.state_of(*id) == Some(NodeState::Active));
        revived.into_iter().for_each(|id| self.start(id));
        for id in joined {
            self.nodes.insert(id, SimNode { member: true, ..new_node(&self.setup, id) });
            self.start(id);
        }
        // A removed node that has not heard of it goes on until faults stop.
        let knows = |node: &SimNode| node.kernel().is_some_and(|kernel| kernel.host.state() == NodeState::Removed);
        let removed = self.nodes.values().filter(|node| topology.state_of(node.id) == Some(NodeState::Removed));
        for id in removed.filter(|node| self.resting || knows(node)).map(|node| node.id).collect::<Vec<_>>() {
            self.throttle(id, 100);
            self.end(id, false);
            self.restarts.remove(&id);
            self.nodes.remove(&id);
            self.members.iter_mut().for_each(|members| members.switched_off_us = Some(self.now));
        }
        self.clients.members = self.nodes.keys().copied().collect();
        self.excuse_lone_voter();
    }

    /// Only the clocks of voters count, so a lone voter cannot notice that its own is wrong.
    pub(super) fn excuse_lone_voter(&mut self) {
        let wrong = self.wrong_clocks();
        let Some(members) = &mut self.members else { return };
        let votes_alone = |node: &SimNode| {
            let topology = node.kernel().map(|kernel| kernel.host.topology());
            topology.is_some_and(|topology| topology.groups.values().all(|plan| plan.voters == [node.id]))
        };
        if self.nodes.values().any(votes_alone) {
            members.lone_voter_us = Some(self.now);
        }
        if wrong > 0 && members.lone_voter_us.is_some_and(|at| self.now < at + CLOCK_POLL_US) {
            self.watch.clocks_changed(self.now, wrong, wrong, wrong);
        }
    }

    /// Chooses a leaving node that is down and that the cluster can spare. It must be removed without ever returning.
    pub(super) fn leave_one_dead(&mut self) -> Option<NodeId> {
        let members = self.members.as_ref().filter(|_| self.is_replicated() && self.rotten.is_empty())?;
        let can_stay_down = |id: &NodeId| {
            members.topology.state_of(*id) == Some(NodeState::Leaving)
                && self.nodes[id].life.is_none()
                && members.victims.iter().all(|victim| victim == id)
        };
        let dead = self.nodes.keys().copied().find(can_stay_down)?;
        self.members.as_mut()?.dead = Some(dead);
        Some(dead)
    }

    /// Whether to inject the fault. One on a node that is not a member is left out, and so is a loss of data that the
    /// cluster need not survive. Links exist between all nodes of the plan.
    pub(super) fn admit_fault(&mut self, fault: &Fault) -> bool {
        let (true, &[node]) = (self.is_elastic(), &fault.nodes()[..]) else { return true };
        let id = NodeId(node);
        match fault {
            Fault::Operate(_) => true,
            _ if !self.nodes.contains_key(&id) => false,
            // A move could take away the last copy before any node has noticed the damage.
            Fault::DecayOtherHistories { .. } => false,
            // An old copy is safe only with fixed voters.
            Fault::RollBack { .. } => false,
            Fault::DecayHistories { .. } => self.is_replicated(),
            _ if fault.destroys() => self.choose_victim(id),
            _ => true,
        }
    }

    /// Whether every group has three voters or more, from now on.
    fn is_replicated(&self) -> bool {
        let replicas = self.watch.replicas();
        self.members.as_ref().is_some_and(|members| !members.has_single_replicas)
            && replicas.voter_sets().all(|(_, voters)| voters.len() >= 3)
    }

    /// Whether the cluster can spare the node's disk. If so, the node counts as a victim from now on.
    fn choose_victim(&mut self, id: NodeId) -> bool {
        let mut others = self.members.iter().flat_map(|members| &members.victims).filter(|other| **other != id);
        let can_spare = self.may_rebuild(id) && others.all(|other| self.has_recovered(*other));
        drop(others);
        can_spare.then(|| self.note_victim(id)).is_some()
    }

    /// Without its data, a lone founder knows of no peer and refuses to start.
    pub(super) fn may_rebuild(&self, id: NodeId) -> bool {
        (self.founders() > 1 || id != NodeId(1)) && self.is_replicated()
    }

    pub(super) fn note_victim(&mut self, id: NodeId) {
        if let Some(members) = &mut self.members {
            members.victims.insert(id);
        }
    }

    /// Whether every voter on the node is a running replica with all its volumes.
    fn has_recovered(&self, id: NodeId) -> bool {
        let host = self.nodes.get(&id).and_then(SimNode::kernel).map(|kernel| &kernel.host);
        let is_whole = |group, voter| {
            host.is_some_and(|host| {
                host.replica(group).is_some_and(|replica| replica.raft_id() == voter)
                    && host.replicas().all(|replica| host.missing_volume(replica.id()).is_none())
            })
        };
        let replicas = self.watch.replicas();
        let mut sets = replicas.voter_sets();
        sets.all(|(group, voters)| voters.iter().all(|voter| voter.node() != id || is_whole(group, *voter)))
    }

    /// Describes a change that has not ended, or something that one has left behind.
    pub(super) fn unfinished_change(&self) -> Option<String> {
        let topology = self.topology()?;
        if topology.version == 0 {
            return Some("no topology is stored".into());
        }
        if self.members.as_ref()?.switched_off_us.is_some_and(|at| self.now < at + SWITCH_OVER_US) {
            return Some("a node has only just been removed".into());
        }
        if !self.operator.is_idle() {
            return Some("an operation has no answer".into());
        }
        if let Some((group, plan)) = topology.groups.iter().find(|(_, plan)| plan.task.is_some()) {
            return Some(format!("{:?} of {group} on {:?} has not ended", plan.task, plan.voters));
        }
        if !topology.is_settled() {
            return Some(format!("no move or split is under way, and the target is not reached: {topology:?}"));
        }
        self.nodes.values().find_map(|node| self.misplaced_on(node, &topology))
    }

    fn misplaced_on(&self, node: &SimNode, topology: &Topology) -> Option<String> {
        let (id, known) = (node.id, node.kernel()?.host.topology().version);
        if known != topology.version {
            return Some(format!("{id} knows version {known} of the topology, and there is {}", topology.version));
        }
        let planned: BTreeSet<CellId> = topology.groups_on(id).chain([CellId::META]).collect();
        let running = self.watch.replicas().running_on(id);
        if running != planned {
            return Some(format!("{id} runs the groups {running:?}, and the topology gives it {planned:?}"));
        }
        let is_leftover = |file: &String| {
            let owner = |folder| file.strip_prefix(folder)?.split_once('-')?.0.parse().ok().map(CellId);
            owner("snapshots/").is_some_and(|group| !planned.contains(&group))
                || owner("archive/").is_some_and(|cell| !planned.contains(&self.watch.group_of(cell)))
        };
        let file = node.disk.names().into_iter().find(is_leftover)?;
        Some(format!("{id} still has {file}, of a replica that has moved away"))
    }
}
