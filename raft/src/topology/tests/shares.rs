//! Balanced placement.

use super::*;

impl Model {
    /// The cells that each of these nodes holds, and those that it leads.
    fn shares(&self, of: impl Fn(&Node) -> bool) -> [Vec<usize>; 2] {
        let nodes = || self.topology.members().filter(|(_, node)| of(node)).map(|(id, _)| id);
        let cells = |id: NodeId, places: usize| {
            let groups = self.topology.groups.range(..CellId::META).map(|(_, plan)| plan);
            groups.filter(|plan| plan.voters.iter().take(places).any(|node| *node == id)).map(|p| p.cells.len()).sum()
        };
        [5, 1].map(|places| nodes().map(|id| cells(id, places)).collect())
    }

    #[track_caller]
    fn assert_even(&self) {
        let shares = self.shares(|_| true);
        assert!(self.topology.is_settled() && shares.iter().all(|cells| is_even(cells)), "{shares:?}");
    }
}

/// Within 15 % of the mean, or one cell.
fn is_even(cells: &[usize]) -> bool {
    let share = cells.iter().sum::<usize>() as f64 / cells.len() as f64;
    cells.iter().all(|count| (*count as f64 - share).abs() <= (share * 0.15).max(1.0) + 1e-9)
}

#[test]
fn a_new_cluster_is_even_from_its_start() {
    for cells in [16, 32, 64, 256] {
        for nodes in 3..=24 {
            let mut model = Model::found_with(&vec![""; nodes], cells, cells.min(nodes as u16), true);
            let before = model.topology.groups.clone();
            model.settle();
            model.assert_even();
            let is_unchanged = model.topology.groups.range(..CellId::META).eq(before.range(..CellId::META));
            assert!(is_unchanged || usize::from(cells) < 4 * nodes, "{nodes} nodes, {cells} cells");
        }
    }
}

#[test]
fn a_cluster_is_even_after_every_join_and_removal() {
    for cells in [16, 64, 256] {
        let mut model = Model::found_with(&[""; 3], cells, 3, true);
        for nodes in 4..=16 {
            model.join("");
            model.settle();
            model.assert_even();
            assert!(model.cell_counts().len() <= 3 * nodes, "{nodes} nodes: {:?}", model.cell_counts());
        }
        for id in 1..=13 {
            model.change(Change::Decommission(NodeId(id))).unwrap();
            model.settle();
            model.assert_even();
        }
    }
}

#[test]
fn an_existing_cluster_becomes_even_only_when_asked() {
    let mut model = Model::found_with(&[""; 12], 64, 12, false);
    model.settle();
    assert!(!is_even(&model.shares(|_| true)[1]));
    model.change(Change::Rebalance).unwrap();
    assert!(model.settle().len() < 18, "most of the 36 replicas stay");
    model.assert_even();
    assert_eq!(Topology::decode(&model.topology.encode()).map(|read| read.is_balanced()), Ok(true));
}

#[test]
fn zones_come_before_shares() {
    for zones in [&["a", "b", "c", "a", "b", "c", "a", "b", "c"][..], &["a", "b", "c", "a", "b", "a", "a"]] {
        let mut model = Model::found_with(zones, 64, zones.len() as u16, true);
        model.settle();
        assert!(model.topology.groups.values().all(|plan| !model.topology.is_concentrated(&plan.voters)));
        assert!(is_even(&model.shares(|_| true)[1]) && model.cell_counts().len() <= 2 * zones.len());
        for zone in ["a", "b", "c"] {
            let [held, _] = model.shares(|node| node.zone == zone);
            assert!(is_even(&held), "{zone} of {zones:?}: {held:?}");
        }
    }
}

#[test]
fn the_primary_region_shares_the_leaders() {
    let mut model = Model::found_with(&["eu/a", "eu/b", "eu/c", "us/a", "us/b", "ap/a", "ap/b"], 32, 7, true);
    let (survive, primary_region) = (Some(Survive::Region), Some("eu".into()));
    model.change(Change::Configure(SettingsChange { survive, primary_region, ..Default::default() })).unwrap();
    model.settle();
    let [held, led] = model.shares(|node| node.region() == "eu");
    assert!(is_even(&held) && is_even(&led), "{held:?} {led:?}");
    assert_eq!([held, led].map(|cells| cells.iter().sum::<usize>()), [64, 32]);
}

#[test]
fn neither_an_absence_nor_a_founders_few_groups_cause_a_split() {
    for groups in [1, 5] {
        let mut model = Model::found_with(&[""; 5], 32, groups, true);
        model.settle();
        model.down.insert(NodeId(2));
        model.now_ms += 600_000;
        model.settle();
        assert_eq!((model.voters().contains(&2), model.cell_counts().len()), (false, groups.into()));
    }
}

#[test]
fn the_placement_never_changes() {
    let model = Model::found_with(&[""; 7], 32, 7, true);
    let digits = |voters: &Vec<NodeId>| voters.iter().map(|node| node.0.to_string()).collect::<String>();
    let groups: Vec<String> = model.topology.target().range(..CellId::META).map(|(_, voters)| digits(voters)).collect();
    assert_eq!(
        groups.join(" "),
        "463 571 612 735 142 345 267",
        "golden: founders of different releases would disagree"
    );
}
