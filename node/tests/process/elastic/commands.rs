//! An operator replaces, drains and removes nodes with `ctl`, and clients work with the members that result.

use std::process::Output;

use serde_json::{Value, json};
use stakehold::client::{LeaderClient, Target, target::NodeAddress};
use stakehold_actors::{api::Request, domain::types::MarketId};

use crate::support::{eventually, load::open_market, site::Site};

/// Standard output and standard error of a command that succeeds.
fn ctl(site: &Site, via: u16, line: &str) -> (String, String) {
    let output = site.client(via, &["ctl"]).args(line.split(' ')).output().unwrap();
    assert!(output.status.success(), "{line}: {output:?}");
    let Output { stdout, stderr, .. } = output;
    (String::from_utf8(stdout).unwrap(), String::from_utf8(stderr).unwrap())
}

fn ctl_json(site: &Site, via: u16, line: &str) -> Value {
    serde_json::from_str(&ctl(site, via, &format!("{line} --json")).0).unwrap()
}

#[tokio::test]
#[ignore = "slow"]
async fn ctl_replaces_drains_and_removes_nodes_even_through_the_node_that_leaves() {
    let mut site = Site::found(3).await;
    let market = MarketId(open_market(&site.api(1), 1).await);
    let (token, hint) = ctl(&site, 1, "nodes replace n1");
    assert!(token.lines().count() == 1 && hint.contains("n1 begins to leave"), "{hint}");
    site.join(4, &token, &["--name", "fourth"]).await;
    site.join(5, &ctl(&site, 4, "nodes token").0, &[]).await;
    site.join(6, &ctl(&site, 4, "nodes token --edge").0, &["--edge"]).await;
    assert_eq!(ctl_json(&site, 6, "cluster moves --wait --timeout 4m")["settled"], true);

    let (result, progress) = ctl(&site, 2, "nodes decommission 2 --timeout 4m");
    assert!(result.starts_with("n2 is removed") && progress.contains("Replicas left on n2"), "{result}{progress}");
    site.until_settled(4, 4).await;
    let refused = site.client(4, &["ctl", "nodes", "decommission", "fourth"]).output().unwrap();
    assert!(String::from_utf8_lossy(&refused.stderr).contains("n4 cannot leave"), "{refused:?}");

    // The last move's new replica may still be catching up, and the drain is refused until it has.
    let drain = ["ctl", "nodes", "drain", "fourth", "--timeout", "4m"];
    eventually("n4 is drained", async || site.client(4, &drain).output().unwrap().status.success()).await;
    let status = ctl_json(&site, 6, "cluster status");
    let nodes =
        status["nodes"].as_array().unwrap().iter().map(|node| json!([node["node"], node["role"], node["state"]]));
    let expected =
        json!([[3, "storage", "active"], [4, "storage", "drained"], [5, "storage", "active"], [6, "edge", "active"]]);
    assert_eq!(Value::from_iter(nodes), expected);
    ctl(&site, 6, "nodes undrain n4");

    let ids = [6, 5, 4, 3];
    let address = |id: u16| NodeAddress { id, http: site.api(id).url, quic: String::new() };
    let target =
        Target { token: Some(site.operator_token().into()), nodes: ids.map(address).into(), ..Target::default() };
    let client = LeaderClient::http(&target).unwrap();
    let cell = json!(format!("c{}", market.cell().unwrap()));
    eventually("the client finds the market's leader", async || {
        client.leaders().refresh().await;
        let list = site.api(6).get("/v1/cluster/nodes").await;
        let mut groups = list["groups"].as_array().unwrap().iter();
        let group = groups.find(|group| group["cells"].as_array().unwrap().contains(&cell)).unwrap();
        let is_found = client.leaders().of(market).is_some_and(|at| group["leader"] == ids[at]);
        is_found && client.call(Request::GetMarket { market }).await.is_ok()
    })
    .await;
}
