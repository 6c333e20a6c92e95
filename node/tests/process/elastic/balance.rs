//! A cluster that an older release founded gets its shares while bets flow.

use std::{fs, process::Command};

use serde_json::Value;

use crate::support::{eventually, load::Load, site::Site};

/// The cells that each of five nodes leads.
fn led(members: &Value) -> [usize; 5] {
    let groups = || members["groups"].as_array().unwrap().iter().filter(|group| group["group"] != "meta");
    [1, 2, 3, 4, 5].map(|node| {
        groups().filter(|group| group["leader"] == node).map(|group| group["cells"].as_array().unwrap().len()).sum()
    })
}

#[tokio::test]
#[ignore = "slow"]
async fn an_existing_cluster_is_rebalanced_without_a_failed_call() {
    let mut init = Command::new(env!("CARGO_BIN_EXE_stakehold"));
    init.arg("init");
    let (mut site, made) = Site::write(init, 5, &[]).await;
    assert_eq!(made["cells"], 32);
    for file in (1..=5).map(|node| site.path(format!("n{node}/founding.json"))) {
        let mut record: Value = serde_json::from_slice(&fs::read(&file).unwrap()).unwrap();
        assert_eq!(record.as_object_mut().unwrap().remove("balanced"), Some(true.into()));
        fs::write(file, record.to_string()).unwrap();
    }
    site.start().await;
    let (load, before) = (Load::start(site.api(1)).await, site.until_settled(1, 5).await);
    assert_eq!(before["balanced"], false);

    // The command is refused until the nodes have agreed on their format.
    let rebalance = || site.client(2, &["ctl", "nodes", "rebalance"]).output().unwrap().status.success();
    eventually("the cluster is rebalanced", async || rebalance()).await;
    eventually("each node leads its share", async || {
        led(&site.api(3).get("/v1/cluster/nodes").await).iter().all(|cells| (6..=7).contains(cells))
    })
    .await;
    let after = site.until_settled(3, 5).await;
    assert!(after["balanced"] == true && after["groups"] != before["groups"], "{after}");
    assert_eq!(load.finish(&site.api(1)).await, [""; 0]);
}
