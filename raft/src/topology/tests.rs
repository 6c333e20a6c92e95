mod shares;

use super::*;
use crate::{Cells, HostConfig, RaftId};

const NOW_MS: u64 = 1_000_000;

/// A topology whose tasks end at once, and whose nodes answer unless they are `down`.
struct Model {
    topology: Topology,
    down: BTreeSet<NodeId>,
    now_ms: u64,
}

impl Model {
    fn found(zones: &[&str], groups: u16) -> Self {
        Self::found_with(zones, 16, groups, false)
    }

    fn found_with(zones: &[&str], cells: u16, groups: u16, balanced: bool) -> Self {
        let mut config = HostConfig::new(Cells::new(cells).unwrap(), (1..=zones.len() as u16).map(NodeId));
        (config.groups, config.extra, config.balanced) = (Some(groups), vec![CellId::META], balanced);
        let mut topology = config.topology();
        topology.nodes.values_mut().zip(zones).for_each(|(node, zone)| node.zone = zone.to_string());
        Self { topology, down: BTreeSet::new(), now_ms: NOW_MS }
    }

    fn observed(&self) -> Observed {
        let report = |id: NodeId| {
            let groups = self.topology.groups.iter().filter(|(_, plan)| plan.voters.contains(&id));
            let replica = |plan: &GroupPlan| ReplicaReport {
                leads: plan.voters[0] == id,
                is_healthy: true,
                ..ReplicaReport::default()
            };
            (
                id,
                NodeReport {
                    replicas: groups.map(|(group, plan)| (*group, replica(plan))).collect(),
                    ..Default::default()
                },
            )
        };
        let up = self.topology.members().map(|(id, _)| id).filter(|id| !self.down.contains(id));
        let silent_ms = self.down.iter().map(|id| (*id, self.now_ms - NOW_MS)).collect();
        Observed { now_ms: self.now_ms, reports: up.map(report).collect(), silent_ms, ..Observed::default() }
    }

    fn change(&mut self, change: Change) -> Result<(), Refusal> {
        self.topology = self.topology.changed(&change, &self.observed())?;
        self.topology.version += 1;
        Ok(())
    }

    fn refusal(&mut self, change: Change) -> String {
        self.change(change).unwrap_err().message
    }

    fn applicant(&mut self, role: NodeRole, name: Option<&str>, zone: &str, replaces: Option<u16>) -> Applicant {
        let hash = *blake3::hash(&self.topology.version.to_le_bytes()).as_bytes();
        let token = JoinToken { role, expires_ms: self.now_ms + 60_000, uses: 1, replaces: replaces.map(NodeId) };
        self.change(Change::AddToken(hash, token)).unwrap();
        let (quic, http) = (format!("h:{}", self.topology.version), "http://h".into());
        Applicant { token: hash, key: hash, name: name.map(String::from), role, quic, http, zone: zone.into() }
    }

    fn join(&mut self, zone: &str) {
        let applicant = self.applicant(NodeRole::Storage, None, zone, None);
        self.change(Change::Join(applicant)).unwrap();
    }

    fn plan(&mut self) {
        self.topology = self.topology.planned(&self.observed());
        self.topology.version += 1;
    }

    /// Plans and ends tasks until nothing changes. Returns the voters after each move.
    fn settle(&mut self) -> Vec<BTreeSet<NodeId>> {
        let mut moves = Vec::new();
        for _ in 0..100 {
            self.now_ms += 1_000;
            self.plan();
            let groups = self.topology.groups.clone();
            for id in self.topology.nodes.keys() {
                let involves = |plan: &&GroupPlan| plan.incoming().chain(plan.outgoing()).any(|node| node == *id);
                assert!(groups.values().filter(involves).count() <= 2, "too many moves on {id}");
            }
            for (group, plan) in groups {
                let Some(task) = &plan.task else { continue };
                moves.extend(plan.moving_to().cloned());
                let nodes = plan.moving_to().cloned().unwrap_or(plan.voters.iter().copied().collect());
                let voters = nodes.into_iter().map(|node| RaftId::new(node, 1)).collect();
                self.change(Change::Report(TaskReport { group, task: task.id, voters })).unwrap();
            }
        }
        moves
    }

    fn cell_counts(&self) -> Vec<usize> {
        self.topology.groups.range(..CellId::META).map(|(_, plan)| plan.cells.len()).collect()
    }

    fn voters(&self) -> BTreeSet<u16> {
        self.topology.groups.values().flat_map(|plan| &plan.voters).map(|node| node.0).collect()
    }
}

#[test]
fn a_founded_cluster_without_zones_moves_no_cell() {
    for (nodes, groups) in [(1, 1), (3, 1), (3, 16), (5, 5), (7, 16)] {
        let mut model = Model::found(&vec![""; nodes], groups);
        let before = model.topology.groups.clone();
        model.settle();
        assert!(model.topology.groups.range(..CellId::META).eq(before.range(..CellId::META)), "{nodes} nodes");
        assert_eq!(model.topology.groups[&CellId::META].voters.len(), nodes.min(5));
    }
}

#[test]
fn one_node_grows_to_five_and_shrinks_to_three_others_with_an_odd_number_of_voters() {
    let mut model = Model::found(&[""], 1);
    model.join("");
    assert_eq!(model.settle(), [], "a second node alone would only add a risk");
    model.join("");
    let mut moves = model.settle();
    assert_eq!(model.cell_counts(), [6, 5, 5]);
    (0..3).for_each(|_| model.join(""));
    moves.extend(model.settle());
    assert_eq!(model.cell_counts().len(), 6);
    (1..=3).for_each(|id| model.change(Change::Decommission(NodeId(id))).unwrap());
    moves.extend(model.settle());
    assert!(moves.iter().all(|voters| [3, 5].contains(&voters.len())), "{moves:?}");
    assert_eq!(model.voters(), [4, 5, 6].into());
    assert_eq!(model.topology.state_of(NodeId(1)), Some(NodeState::Removed));
    assert!(model.topology.is_settled());
    assert_eq!(model.cell_counts().iter().sum::<usize>(), 16);
}

#[test]
fn no_zone_keeps_a_majority() {
    let mut model = Model::found(&["a", "a", "b", "b", "c", "c"], 16);
    let exposed = |t: &Topology| t.groups.values().filter(|plan| t.is_concentrated(&plan.voters)).count();
    assert!(exposed(&model.topology) > 8, "founding ignores zones");
    model.settle();
    assert_eq!(exposed(&model.topology), 0);
    model.change(Change::Decommission(NodeId(5))).unwrap();
    assert!(model.refusal(Change::Decommission(NodeId(6))).contains("join another node in \"c\""));
}

#[test]
fn a_node_of_a_dead_zone_leaves_only_once_its_replicas_have_somewhere_to_go() {
    let mut model = Model::found(&["a", "a", "b", "b", "c", "c"], 16);
    model.settle();
    model.down.extend([NodeId(5), NodeId(6)]);
    assert!(model.refusal(Change::Decommission(NodeId(5))).contains("n6, which is down; join another node in \"c\""));
    model.join("d");
    for id in [5, 6] {
        model.change(Change::Decommission(NodeId(id))).unwrap();
    }
    model.settle();
    assert_eq!((model.voters(), model.topology.is_settled()), ([1, 2, 3, 4, 7].into(), true));
}

#[test]
fn surviving_a_region_takes_three_and_leaders_stay_in_the_primary() {
    let survive =
        SettingsChange { survive: Some(Survive::Region), primary_region: Some("eu".into()), ..Default::default() };
    let mut model = Model::found(&["eu/a", "eu/b", "eu/c", "us/a", "us/b"], 5);
    assert!(model.refusal(Change::Configure(survive.clone())).contains("restore from a backup"));
    model.join("ap/a");
    model.change(Change::Configure(survive)).unwrap();
    model.settle();
    for plan in model.topology.groups.values() {
        let mut regions: Vec<&str> = plan.voters.iter().map(|id| model.topology.nodes[id].region()).collect();
        assert_eq!(regions[..2], ["eu", "eu"]);
        regions.sort_unstable();
        assert_eq!(regions, ["ap", "eu", "eu", "us", "us"]);
    }
}

#[test]
fn changes_that_would_cost_a_quorum_are_refused() {
    let mut model = Model::found(&[""; 3], 3);
    assert!(model.refusal(Change::Decommission(NodeId(1))).contains("join another node first"));
    model.down.insert(NodeId(2));
    assert!(model.refusal(Change::Drain(NodeId(1))).contains("2 of the 3 voters of group c0 (n1, n2)"));
    model.down.clear();
    model.change(Change::Drain(NodeId(1))).unwrap();
    assert!(model.refusal(Change::Drain(NodeId(3))).contains("(n1, n3)"));
    model.change(Change::Undrain(NodeId(1))).unwrap();
    model.change(Change::Drain(NodeId(3))).unwrap();
    assert_eq!(model.change(Change::Drain(NodeId(9))).unwrap_err().kind, RefusalKind::UnknownNode);
}

#[test]
fn a_token_admits_one_key_and_answers_its_retry() {
    let mut model = Model::found(&[""; 3], 3);
    let applicant = model.applicant(NodeRole::Storage, None, "", None);
    let bad_zone = Applicant { zone: "a/b/c".into(), ..applicant.clone() };
    assert_eq!(model.change(Change::Join(bad_zone)).unwrap_err().kind, RefusalKind::Invalid);
    assert!(model.refusal(Change::Join(Applicant { role: NodeRole::Edge, ..applicant.clone() })).contains("storage"));
    for _ in 0..2 {
        model.change(Change::Join(applicant.clone())).unwrap();
        assert_eq!((model.topology.joined_with(&applicant.key), model.topology.last_id), (Some(NodeId(4)), NodeId(4)));
    }
    assert!(model.refusal(Change::Join(Applicant { key: [9; 32], ..applicant })).contains("spent"));
    let late = model.applicant(NodeRole::Storage, None, "", None);
    model.now_ms += 60_000;
    assert!(model.refusal(Change::Join(late)).contains("expired"));
}

#[test]
fn a_name_replaces_only_a_silent_member_and_an_edge_keeps_its_id() {
    let mut model = Model::found(&[""; 3], 3);
    let again = model.applicant(NodeRole::Storage, Some("n2"), "", None);
    assert!(model.refusal(Change::Join(again.clone())).contains("still answers"));
    model.down.insert(NodeId(2));
    model.change(Change::Join(again)).unwrap();
    let by_token = model.applicant(NodeRole::Storage, None, "", Some(1));
    model.change(Change::Join(by_token)).unwrap();
    model.settle();
    assert_eq!(model.voters(), [3, 4, 5].into());
    for _ in 0..2 {
        let edge = model.applicant(NodeRole::Edge, Some("edge"), "", None);
        model.change(Change::Join(edge.clone())).unwrap();
        assert_eq!(model.topology.joined_with(&edge.key), Some(NodeId(6)));
        model.down.insert(NodeId(6));
    }
}

#[test]
fn an_absent_node_is_replaced_only_if_the_zones_allow() {
    for (zones, expected) in [(["a", "b", "c", "c"], vec![1, 2, 3]), (["a", "a", "b", "c"], vec![1, 2, 3, 4])] {
        let mut model = Model::found(&zones, 8);
        model.settle();
        model.down.insert(NodeId(4));
        assert_eq!(model.settle(), [], "it has been silent for less than ten minutes");
        model.now_ms += 600_000;
        model.settle();
        assert_eq!(model.voters(), expected.into_iter().collect());
    }
}

#[test]
fn a_move_to_a_silent_node_is_cancelled_and_ends_only_by_its_report() {
    let mut model = Model::found(&[""; 3], 16);
    model.join("");
    model.plan();
    let (&group, plan) = model.topology.groups.iter().find(|(_, plan)| plan.task.is_some()).unwrap();
    let (task, voters) = (plan.task.clone().unwrap().id, plan.voters.iter().map(|id| RaftId::new(*id, 0)).collect());
    model.down.insert(NodeId(4));
    model.now_ms += 30_000;
    model.plan();
    let kind = |model: &Model| model.topology.groups[&group].task.clone().map(|task| task.kind);
    assert!(matches!(kind(&model), Some(TaskKind::Move { is_cancelled: true, .. })));
    let report = TaskReport { group, task, voters };
    model.change(Change::Report(TaskReport { task: task - 1, ..report.clone() })).unwrap();
    assert!(kind(&model).is_some(), "the report of an earlier task");
    model.change(Change::Report(report)).unwrap();
    assert_eq!((kind(&model), model.voters()), (None, [1, 2, 3].into()));
}

#[test]
fn load_moves_a_leader_unless_its_market_is_in_play() {
    let model = Model::found(&[""; 3], 6);
    let moved = |overloaded_ms: u64, in_play: &[CellId]| {
        let mut observed = model.observed();
        let report = observed.reports.get_mut(&NodeId(1)).unwrap();
        report.busy_percent = 80;
        for (group, replica) in &mut report.replicas {
            replica.items_per_s = u32::from(*group != CellId::META) * 1_000;
            replica.avoids_hand_over = in_play.contains(group);
        }
        assert_eq!(observed.overloaded(&model.topology), [NodeId(1)]);
        observed.overloaded_ms.insert(NodeId(1), overloaded_ms);
        let next = model.topology.planned(&observed).planned(&observed);
        next.groups.into_iter().filter(|(_, plan)| plan.leader_by_load.is_some()).map(|(id, _)| id).collect::<Vec<_>>()
    };
    let led = model.topology.groups.range(..CellId::META).filter(|(_, plan)| plan.voters[0] == NodeId(1));
    let led: Vec<CellId> = led.map(|(id, _)| *id).collect();
    assert_eq!(moved(59_000, &[]), []);
    assert_eq!(moved(60_000, &led[1..]), led[..1]);
    assert_eq!(moved(60_000, &led), []);
}

/// Values with every variant and optional field, for the golden encodings.
pub(crate) fn sample() -> (Topology, NodeReport, Vec<Change>) {
    let mut model = Model::found(&["eu/a", "eu/b", "eu/c"], 2);
    let applicant = model.applicant(NodeRole::Storage, Some("new"), "us/a", Some(1));
    model.change(Change::Join(applicant.clone())).unwrap();
    model.plan();
    let mut topology = model.topology;
    let split = Task { id: 9, began_ms: NOW_MS, kind: TaskKind::Split { cells: [CellId(3)].into() } };
    topology
        .groups
        .entry(CellId(1))
        .and_modify(|plan| (plan.task, plan.leader_by_load) = (Some(split), Some(NodeId(2))));
    let (id, stage) = (RaftId::new(NodeId(2), 7), Some("splitting".into()));
    let replica =
        ReplicaReport { id, leads: true, applied: 300, has_volumes: true, items_per_s: 9, stage, ..Default::default() };
    let report = NodeReport { version: 5, can_sign: true, busy_percent: 60, replicas: [(CellId(1), replica)].into() };
    let settings = SettingsChange {
        replicas: Some(5),
        survive: Some(Survive::Region),
        primary_region: Some("eu".into()),
        is_paused: Some(true),
        absent_after_ms: Some(9_000),
    };
    let changes = vec![
        Change::AddToken([1; 32], JoinToken { role: NodeRole::Edge, expires_ms: NOW_MS, uses: 2, replaces: None }),
        Change::Join(applicant),
        Change::Drain(NodeId(1)),
        Change::Undrain(NodeId(1)),
        Change::Decommission(NodeId(1)),
        Change::Update { node: NodeId(1), zone: Some("a".into()), quic: Some("h:1".into()), http: None },
        Change::Configure(settings),
        Change::Report(TaskReport { group: CellId(1), task: 9, voters: [id].into() }),
        Change::Rebalance,
    ];
    (topology, report, changes)
}
