//! Requested changes of the topology. One that is refused changes nothing, and one that is repeated has no further
//! effect.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::{Applicant, GroupPlan, Hash, JoinToken, Node, NodeRole, NodeState, Observed, Survive, TaskKind, Topology};
use crate::ids::{CellId, NodeId, RaftId};

const ZONE_BYTES_MAX: usize = 127;
const ADDRESS_BYTES_MAX: usize = 300;
const ABSENT_AFTER_MS: std::ops::RangeInclusive<u64> = 5_000..=7 * 86_400_000;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Change {
    AddToken(Hash, JoinToken),
    /// Invalidates every join token.
    RevokeTokens,
    Join(Applicant),
    Drain(NodeId),
    /// Makes a drained or leaving node active.
    Undrain(NodeId),
    Decommission(NodeId),
    /// Replaces the fields that are given.
    Update {
        node: NodeId,
        zone: Option<String>,
        quic: Option<String>,
        http: Option<String>,
    },
    Configure(SettingsChange),
    Report(TaskReport),
    /// Turns [balanced placement](Topology::is_balanced) on, and forgets the leaders that were chosen by load.
    Rebalance,
}

/// The [`Settings`](super::Settings) to replace.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SettingsChange {
    pub replicas: Option<u16>,
    pub survive: Option<Survive>,
    /// An empty name removes the primary region.
    pub primary_region: Option<String>,
    pub is_paused: Option<bool>,
    pub absent_after_ms: Option<u64>,
}

/// A group's leader reports the end of its task.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TaskReport {
    pub group: CellId,
    pub task: u64,
    /// After a move, the committed uniform membership. After a split, the first voters of the new group.
    pub voters: BTreeSet<RaftId>,
}

/// Why a change was not made.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[error("{message}")]
pub struct Refusal {
    pub kind: RefusalKind,
    /// A sentence for the operator.
    pub message: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RefusalKind {
    /// A value is malformed or out of range.
    Invalid,
    UnknownNode,
    /// The cluster's present state does not allow the change.
    Conflict,
    /// The join token is unknown, spent or expired.
    BadToken,
    /// The meta cell did not answer. The change may have been made, and can be repeated.
    Unavailable,
}

impl RefusalKind {
    pub(crate) fn because(self, message: impl Into<String>) -> Refusal {
        Refusal { kind: self, message: message.into() }
    }
}

impl Topology {
    /// The topology after the change, with the same version.
    ///
    /// # Errors
    /// See [`RefusalKind`].
    pub fn changed(&self, change: &Change, observed: &Observed) -> Result<Self, Refusal> {
        let mut next = self.clone();
        match change {
            Change::AddToken(hash, token) => next.add_token(*hash, token, observed.now_ms)?,
            Change::RevokeTokens => next.tokens.clear(),
            Change::Join(applicant) => next.join(applicant, observed)?,
            Change::Drain(id) => next.drain(*id, observed)?,
            Change::Undrain(id) => next.member_mut(*id)?.enter(NodeState::Active, observed.now_ms),
            Change::Decommission(id) if self.nodes.get(id).is_some_and(|node| node.state == NodeState::Removed) => {}
            Change::Decommission(id) => {
                next.member_mut(*id)?.enter(NodeState::Leaving, observed.now_ms);
                next.check_departure(*id, self, observed)?;
            }
            Change::Update { node, zone, quic, http } => {
                next.update(*node, zone.as_deref(), [quic, http].map(Option::as_deref))?;
                next.check_regions()?;
            }
            Change::Configure(settings) => next.configure(settings)?,
            Change::Report(report) => next.end_task(report),
            Change::Rebalance => next.balance(),
        }
        Ok(next)
    }

    pub(super) fn member_mut(&mut self, id: NodeId) -> Result<&mut Node, Refusal> {
        let member = self.nodes.get_mut(&id).filter(|node| node.state != NodeState::Removed);
        member.ok_or_else(|| RefusalKind::UnknownNode.because(format!("{id} is not a member of the cluster.")))
    }

    fn drain(&mut self, id: NodeId, observed: &Observed) -> Result<(), Refusal> {
        match self.member_mut(id)?.state {
            NodeState::Drained => return Ok(()),
            NodeState::Leaving => return Err(RefusalKind::Conflict.because(format!("{id} is already leaving."))),
            NodeState::Active | NodeState::Removed => {}
        }
        self.member_mut(id)?.enter(NodeState::Drained, observed.now_ms);
        for group in self.groups_on(id) {
            let plan = &self.groups[&group];
            let is_up = |node: &NodeId| {
                let is_ready =
                    observed.is_healthy(*node, group) || (!plan.voters.contains(node) && observed.answers(*node));
                is_ready && self.state_of(*node) != Some(NodeState::Drained)
            };
            let memberships = [plan.voters.iter().copied().collect()].into_iter().chain(plan.moving_to().cloned());
            for voters in memberships {
                check_quorum(group, &voters, is_up).map_err(|why| {
                    RefusalKind::Conflict.because(format!("{id} cannot be drained: {why} would be drained or down."))
                })?;
            }
        }
        Ok(())
    }

    /// Checks that every replica of `id`, which is leaving now and was not `before`, has somewhere to go.
    pub(super) fn check_departure(&self, id: NodeId, before: &Self, observed: &Observed) -> Result<(), Refusal> {
        if self.nodes[&id].role == NodeRole::Edge || before.state_of(id) == Some(NodeState::Leaving) {
            return Ok(());
        }
        let refuse = |why: String| Err(RefusalKind::Conflict.because(format!("{id} cannot leave: {why}.")));
        let replicas = before.replica_count();
        let present = |topology: &Self| -> BTreeSet<NodeId> {
            topology.staying(NodeRole::Storage).filter(|(_, node)| !node.is_absent).map(|(id, _)| id).collect()
        };
        let remaining = present(self);
        if remaining.len() < replicas {
            let count = remaining.len();
            return refuse(format!(
                "each group has {replicas} of its replicas on different storage nodes, and {count} would remain; \
                 join another node first"
            ));
        }
        let staying = |topology: &Self| topology.staying(NodeRole::Storage).map(|(id, _)| id).collect();
        if before.can_spread(&staying(before), replicas) && !self.can_spread(&staying(self), replicas) {
            let zone = &self.nodes[&id].zone;
            return refuse(format!("one zone or region would hold a majority; join another node in {zone:?} first"));
        }
        for group in self.groups_on(id) {
            let voters = self.groups[&group].voters.iter().copied().collect();
            if let Err(why) = check_quorum(group, &voters, |node| observed.is_healthy(*node, group)) {
                return refuse(format!("{why} are down, and its replicas cannot move without a quorum"));
            }
        }
        // A node that is down stays a target only if the zone rule needs it, and then nothing could move.
        let mut later = self.clone();
        for (other, node) in &mut later.nodes {
            node.is_absent |= observed.silent_ms.contains_key(other) && !observed.answers(*other);
        }
        let target = later.target();
        for group in self.groups_on(id) {
            let mut new = target[&group].iter().filter(|node| !self.groups[&group].voters.contains(node)).peekable();
            if let Some(&&down) = new.peek()
                && new.all(|node| later.nodes[node].is_absent)
            {
                let zone = &self.nodes[&down].zone;
                return refuse(format!(
                    "its replicas could only go to {down}, which is down; join another node in {zone:?} first"
                ));
            }
        }
        Ok(())
    }

    fn update(&mut self, id: NodeId, zone: Option<&str>, [quic, http]: [Option<&str>; 2]) -> Result<(), Refusal> {
        zone.map_or(Ok(()), check_zone)?;
        [quic, http].into_iter().flatten().try_for_each(check_address)?;
        let node = self.member_mut(id)?;
        for (field, value) in [(&mut node.zone, zone), (&mut node.quic, quic), (&mut node.http, http)] {
            if let Some(value) = value {
                value.clone_into(field);
            }
        }
        Ok(())
    }

    fn configure(&mut self, change: &SettingsChange) -> Result<(), Refusal> {
        let storage = self.staying(NodeRole::Storage).count();
        let implied = (change.survive == Some(Survive::Region)).then_some(5);
        if let Some(replicas) = change.replicas.or(implied) {
            if ![1, 3, 5].contains(&replicas) {
                return Err(RefusalKind::Invalid.because(format!("{replicas} replicas: choose 1, 3 or 5.")));
            }
            self.settings.replicas = replicas;
        }
        if let Some(ms) = change.absent_after_ms {
            if !ABSENT_AFTER_MS.contains(&ms) {
                return Err(RefusalKind::Invalid.because("A node counts as absent after 5 seconds to 7 days."));
            }
            self.settings.absent_after_ms = ms;
        }
        if let Some(region) = &change.primary_region {
            if !region.is_empty() && !self.staying(NodeRole::Storage).any(|(_, node)| node.region() == region) {
                check_zone(region)?;
                let message = format!("No storage node is in the region {region:?}; a zone is written region/zone.");
                return Err(RefusalKind::Conflict.because(message));
            }
            self.settings.primary_region = Some(region.clone()).filter(|region| !region.is_empty());
        }
        self.settings.survive = change.survive.unwrap_or(self.settings.survive);
        self.settings.is_paused = change.is_paused.unwrap_or(self.settings.is_paused);
        self.check_regions()?;
        match change.replicas {
            Some(replicas) if usize::from(replicas) > storage => Err(RefusalKind::Conflict
                .because(format!("{replicas} replicas need as many storage nodes, and the cluster has {storage}."))),
            _ => Ok(()),
        }
    }

    fn check_regions(&self) -> Result<(), Refusal> {
        let nodes = self.staying(NodeRole::Storage).map(|(id, _)| id).collect();
        if self.settings.survive == Survive::Zone || (self.settings.replicas == 5 && self.can_spread(&nodes, 5)) {
            return Ok(());
        }
        Err(RefusalKind::Conflict.because(
            "Surviving a region takes five replicas, on storage nodes in three regions with at most two of the five in \
             each. With two regions, restore from a backup instead.",
        ))
    }

    fn end_task(&mut self, report: &TaskReport) {
        let Some(plan) = self.groups.get_mut(&report.group) else { return };
        let Some(task) = plan.task.take_if(|task| task.id == report.task) else { return };
        let incarnations = report.voters.iter().map(|id| (id.node(), id.incarnation()));
        plan.incarnations.extend(incarnations.clone());
        match task.kind {
            TaskKind::Move { .. } => {
                let mut voters: BTreeSet<NodeId> = report.voters.iter().map(|id| id.node()).collect();
                plan.voters.retain(|node| voters.remove(node));
                plan.voters.extend(voters);
            }
            TaskKind::Split { cells } => {
                plan.cells.retain(|cell| !cells.contains(cell));
                let voters = plan.voters.clone();
                if let Some(group) = cells.first().copied() {
                    self.groups.insert(group, GroupPlan::new(cells, voters, incarnations.collect()));
                }
            }
        }
    }
}

/// Fails with words such as "2 of the 3 voters of group c0 (n1, n2)".
fn check_quorum(group: CellId, voters: &BTreeSet<NodeId>, is_up: impl Fn(&NodeId) -> bool) -> Result<(), String> {
    let down: Vec<String> = voters.iter().filter(|node| !is_up(node)).map(NodeId::to_string).collect();
    if voters.len() - down.len() > voters.len() / 2 {
        return Ok(());
    }
    Err(format!("{} of the {} voters of group {group} ({})", down.len(), voters.len(), down.join(", ")))
}

pub(super) fn is_word(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte))
}

/// Accepts `zone`, `region/zone` and the empty string.
///
/// # Errors
/// `Invalid`.
pub fn check_zone(zone: &str) -> Result<(), Refusal> {
    if zone.is_empty() || (zone.len() <= ZONE_BYTES_MAX && zone.splitn(2, '/').all(is_word)) {
        return Ok(());
    }
    Err(RefusalKind::Invalid.because(format!(
        "A zone is written zone or region/zone, in at most {ZONE_BYTES_MAX} letters, digits, '-', '_' and '.'."
    )))
}

pub(super) fn check_address(address: &str) -> Result<(), Refusal> {
    if (1..=ADDRESS_BYTES_MAX).contains(&address.len()) && address.bytes().all(|byte| byte.is_ascii_graphic()) {
        return Ok(());
    }
    Err(RefusalKind::Invalid.because(format!("An address has 1 to {ADDRESS_BYTES_MAX} ASCII characters and no space.")))
}
