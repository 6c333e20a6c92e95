//! What the operator sees of shared Raft groups.

use std::fs;

use serde_json::json;
use stakehold_tools::tools::harness::{Cluster, Layout};

use super::{
    markets::ctl,
    metrics,
    operation::logged,
    user::{ctl_json, has},
};
use crate::support::program;

/// Four cells in two groups.
pub async fn start(nodes: usize) -> Cluster {
    let layout = Layout { nodes, cells: Some(4), groups: Some(2) };
    Cluster::start_with_layout(program(), layout, &[]).await.unwrap()
}

#[tokio::test]
async fn the_status_and_the_metrics_name_each_cells_group() {
    let cluster = start(1).await;
    assert_eq!((cluster.cells(), cluster.groups()), (4, 2));
    let cells = ["c0", "c1", "c0", "c1", "meta"].map(|group| json!({"group": group}));
    let status = ctl_json(&cluster, "cluster status");
    assert!(has(&status, &json!({"groups": 2, "cells": cells})), "{status}");
    let text = ctl(&cluster, "cluster status");
    assert!(text.lines().any(|line| line.contains("c3 ") && line.contains(" c1")), "{text}");
    let metrics = metrics::of(&cluster.target().http).await;
    for sample in ["stakehold_raft_groups 2", r#"stakehold_cell_group{cell="c3",group="c1"} 1"#] {
        assert!(metrics.lines().any(|line| line == sample), "{metrics}");
    }
}

#[tokio::test]
async fn a_peer_with_other_groups_is_refused_until_its_record_is_restored() {
    let mut cluster = start(3).await;
    let path = cluster.founded().join("n3/founding.json");
    let record = fs::read_to_string(&path).unwrap();
    let rebuild = |cluster: &mut Cluster, record: &str| {
        cluster.kill(2);
        fs::remove_dir_all(cluster.data(2)).unwrap();
        fs::write(&path, record).unwrap();
        cluster.launch(2).unwrap();
    };
    rebuild(&mut cluster, &record.replace(r#""groups": 2"#, r#""groups": 3"#));
    let refusal = "refused a peer that has 3 Raft groups, while this node has 2";
    logged(cluster.nodes()[0].log(), 0, refusal).await;
    logged(cluster.nodes()[2].log(), 0, "refused a peer that has 2 Raft groups, while this node has 3").await;
    cluster.wait_ready(0).await.unwrap();
    assert_eq!(ctl_json(&cluster, "cluster status")["nodes"][2]["reachable"], false);

    rebuild(&mut cluster, &record);
    cluster.wait_ready(2).await.unwrap();
    assert_eq!(fs::read_to_string(cluster.nodes()[0].log()).unwrap().matches(refusal).count(), 1);
}
