//! Builds [`Members`] from a topology and the nodes' reports.

use std::collections::{BTreeMap, BTreeSet};

use stakehold_raft::{
    CellId, NodeId,
    topology::{GroupPlan, JoinToken, Node, NodeReport, NodeRole, NodeState, Settings, Survive, TaskKind, Topology},
};

use super::{JoinTokenTerms, Member, Members, Move, MoveKind, PlacementSettings, RaftGroup};
use crate::protocol::json::word;

type Reports = BTreeMap<NodeId, NodeReport>;

impl Members {
    pub fn new(topology: &Topology, reports: &Reports, now_ms: u64) -> Self {
        let leaders: BTreeMap<CellId, NodeId> =
            topology.groups.keys().filter_map(|group| Some((*group, leader(reports, *group)?))).collect();
        let member = |(id, node): (&NodeId, &Node)| {
            let report = reports.get(id).filter(|_| node.state != NodeState::Removed);
            Member {
                node: id.0,
                name: node.name.clone(),
                role: node.role,
                zone: node.zone.clone(),
                state: node.state,
                since: Some(node.since_ms).filter(|ms| *ms > 0),
                http: node.http.clone(),
                quic: node.quic.clone(),
                reachable: report.is_some(),
                absent: node.is_absent,
                can_sign: report.is_some_and(|report| report.can_sign),
                busy_percent: report.map(|report| report.busy_percent),
                replicas: topology.groups.values().filter(|plan| plan.voters.contains(id)).count(),
                leads: leaders.values().filter(|leader| *leader == id).count(),
            }
        };
        let target = topology.target();
        let group = |(group, plan): (&CellId, &GroupPlan)| RaftGroup {
            group: group.to_string(),
            cells: names(&plan.cells),
            voters: numbers(plan.voters.iter().copied()),
            leader: leaders.get(group).map(|leader| leader.0),
            target: numbers(target.get(group).into_iter().flatten().copied()),
        };
        let stage = |group: &CellId| reports[leaders.get(group)?].replicas[group].stage.clone();
        let usable = topology.tokens.values().filter(|token| token.uses > 0 && token.expires_ms > now_ms);
        let mut join_tokens: Vec<JoinTokenTerms> = usable.map(JoinTokenTerms::from).collect();
        join_tokens.sort_by_key(|token| token.expires_at);
        Self {
            version: topology.version,
            settled: topology.is_settled() && changing(topology, reports).is_empty(),
            steps_left: topology.steps_left(),
            settings: (&topology.settings).into(),
            balanced: topology.is_balanced(),
            nodes: topology.nodes.iter().map(member).collect(),
            groups: topology.groups.iter().map(group).collect(),
            moves: topology.groups.iter().filter_map(|(group, plan)| task(*group, plan, stage(group))).collect(),
            join_tokens,
            warnings: warnings(topology, reports),
        }
    }
}

/// A deposed leader may not know it yet. It has applied less than its successor.
fn leader(reports: &Reports, group: CellId) -> Option<NodeId> {
    let replicas = reports.iter().filter_map(|(node, report)| Some((*node, report.replicas.get(&group)?)));
    replicas.filter(|(_, replica)| replica.leads).max_by_key(|(_, replica)| replica.applied).map(|(node, _)| node)
}

fn task(group: CellId, plan: &GroupPlan, stage: Option<String>) -> Option<Move> {
    let task = plan.task.as_ref()?;
    let (kind, reason, cancelled, cells) = match &task.kind {
        TaskKind::Move { reason, is_cancelled, .. } => (MoveKind::Move, Some(*reason), *is_cancelled, Vec::new()),
        TaskKind::Split { cells } => (MoveKind::Split, None, false, names(cells)),
    };
    let (add, remove) = (numbers(plan.incoming()), numbers(plan.outgoing()));
    Some(Move { group: group.to_string(), kind, reason, add, remove, cells, cancelled, began_at: task.began_ms, stage })
}

/// The groups of three or more voters that have a majority in one failure domain, although the storage nodes span
/// three domains or more.
pub fn exposed_groups(topology: &Topology) -> Vec<CellId> {
    let domains: BTreeSet<&str> = topology
        .staying(NodeRole::Storage)
        .map(|(_, node)| match topology.settings.survive {
            Survive::Zone => node.zone.as_str(),
            Survive::Region => node.region(),
        })
        .collect();
    let is_exposed = |plan: &GroupPlan| plan.voters.len() >= 3 && topology.is_concentrated(&plan.voters);
    topology.groups.iter().filter(|(_, plan)| domains.len() >= 3 && is_exposed(plan)).map(|(id, _)| *id).collect()
}

fn warnings(topology: &Topology, reports: &Reports) -> Vec<String> {
    if topology.version == 0 {
        return vec![
            "Members cannot change, and other nodes do not report, until every founder has run this version's format \
             at the same time."
                .into(),
        ];
    }
    let mut warnings = Vec::new();
    let (exposed, domain) = (names(&exposed_groups(topology)), word(topology.settings.survive));
    if !exposed.is_empty() {
        let groups = exposed.join(", ");
        warnings.push(format!("One {domain} holds a majority of these groups, which stop if it fails: {groups}."));
    }
    for (id, node) in topology.members().filter(|(id, _)| !reports.contains_key(id)) {
        warnings.push(match (node.state, node.is_absent) {
            (NodeState::Leaving, _) => continue,
            (_, true) => format!("{id} is absent; start it, or replace or decommission it."),
            (_, false) => format!("{id} does not answer."),
        });
    }
    let changing = names(&changing(topology, reports));
    if !changing.is_empty() {
        warnings.push(format!("A replica is being rebuilt in these groups; empty no node: {}.", changing.join(", ")));
    }
    let (storage, replicas) = (topology.staying(NodeRole::Storage).count(), topology.replica_count());
    if storage > 1 && replicas < topology.settings.replicas.into() {
        let wanted = topology.settings.replicas;
        warnings
            .push(format!("Groups get {wanted} replicas once there are {wanted} storage nodes; there are {storage}."));
    }
    if topology.settings.is_paused && !topology.is_settled() {
        warnings.push("Moves are paused, so no replica is repaired or moved until they are resumed.".into());
    }
    warnings
}

/// The groups whose members change although they have no move.
fn changing(topology: &Topology, reports: &BTreeMap<NodeId, NodeReport>) -> BTreeSet<CellId> {
    let has_stage = |node, group| Some(reports.get(node)?.replicas.get(group)?.stage.is_some());
    let idle = topology.groups.iter().filter(|(_, plan)| plan.task.is_none());
    let changing = idle.filter(|(group, plan)| plan.voters.iter().any(|node| has_stage(node, *group) == Some(true)));
    changing.map(|(group, _)| *group).collect()
}

fn numbers(nodes: impl Iterator<Item = NodeId>) -> Vec<u16> {
    nodes.map(|node| node.0).collect()
}

fn names<'a>(cells: impl IntoIterator<Item = &'a CellId>) -> Vec<String> {
    cells.into_iter().map(CellId::to_string).collect()
}

impl From<&Settings> for PlacementSettings {
    fn from(settings: &Settings) -> Self {
        Self {
            replicas: settings.replicas,
            survive: settings.survive,
            primary_region: settings.primary_region.clone(),
            paused: settings.is_paused,
            absent_after_s: settings.absent_after_ms / 1_000,
        }
    }
}

impl From<&JoinToken> for JoinTokenTerms {
    fn from(token: &JoinToken) -> Self {
        let replaces = token.replaces.map(|node| node.0);
        Self { role: token.role, uses: token.uses, expires_at: token.expires_ms, replaces }
    }
}
