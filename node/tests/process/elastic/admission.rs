//! Joins that are refused or repeated, replacement, drains and edges.

use std::fs;

use serde_json::{Value, json};

use crate::support::{
    eventually,
    load::{open_account, open_market, order_ids, orders},
    site::Site,
};

#[tokio::test]
#[ignore = "slow"]
async fn unsafe_joins_and_departures_are_refused() {
    let mut site = Site::found(3).await;
    let api = site.api(1);
    let token = site.token(1, json!({})).await;
    let (status, refusal) = api.send("POST", "/v1/cluster/nodes/3/decommission", &json!({})).await;
    assert!(status == 409 && refusal.to_string().contains("join another node first"), "{refusal}");

    api.ok("POST", "/v1/cluster/nodes/3/drain", json!({})).await;
    eventually("a drained node leads nothing", async || api.get("/v1/cluster/nodes").await["nodes"][2]["leads"] == 0)
        .await;
    assert_eq!(site.api(3).send("GET", "/readyz", &json!({})).await.0, 503);
    let (status, refusal) = api.send("POST", "/v1/cluster/nodes/2/drain", &json!({})).await;
    assert!(status == 409 && refusal.to_string().contains("(n2, n3)"), "{refusal}");
    api.ok("POST", "/v1/cluster/nodes/3/undrain", json!({})).await;

    let founding: serde_json::Value =
        serde_json::from_slice(&fs::read(site.path("n1/founding.json")).unwrap()).unwrap();
    let name_of_n1 = format!("n1.{}.STAKEHOLD", founding["cluster"].as_str().unwrap());
    for (token, flags, expected) in [
        (&token[..], &["--san", &name_of_n1][..], "identify nodes"),
        (&token, &["--zone", "eu west"], "A zone is written"),
        (&token, &["--name", "n2"], "still answers"),
        (&token, &["--edge"], "not for an edge"),
        (&token[..100], &[], "cut short"),
    ] {
        site.prepare(4, token, flags);
        let (code, refusal) = site.refusal_of(4);
        assert!(code == Some(1) && refusal.contains(expected), "{refusal}");
    }
    site.join(4, &token, &[]).await;
    site.prepare(5, &token, &[]);
    assert!(site.refusal_of(5).1.contains("The join token is spent"));

    // As if the node had crashed before it wrote its last file.
    site.kill(4);
    fs::remove_file(site.path("n4/founding.json")).unwrap();
    fs::remove_dir_all(site.path("n4/data")).unwrap();
    site.launch(4);
    site.until_ready(4).await;
    site.until_settled(1, 4).await;

    // The node is down while it is removed, so only its peers can tell it.
    site.kill(4);
    api.ok("POST", "/v1/cluster/nodes/4/decommission", json!({})).await;
    site.until_settled(1, 3).await;
    site.launch(4);
    eventually("the removed node stops", async || site.exit_of(4).is_some()).await;
    let (code, refusal) = site.refusal_of(4);
    assert!(code == Some(3) && refusal.contains("n4 was removed from the cluster"), "{refusal}");
}

#[tokio::test]
async fn a_dead_node_is_replaced_and_an_edge_serves_bets_and_books() {
    let mut site = Site::found(3).await;
    site.kill(3);
    let token = site.token(1, json!({"replaces": 3})).await;
    site.join(4, &token, &[]).await;
    let token = site.token(1, json!({"role": "edge"})).await;
    site.join(5, &token, &["--edge"]).await;
    let list = site.until_settled(5, 4).await;
    for group in list["groups"].as_array().unwrap() {
        let mut voters: Vec<u64> = serde_json::from_value(group["voters"].clone()).unwrap();
        voters.sort_unstable();
        assert_eq!(voters, [1, 2, 4], "{list}");
    }

    site.kill(1);
    let edge = site.api(5);
    open_account(&edge, 1).await;
    let market = open_market(&edge, 1).await;
    edge.ok("POST", &format!("/v1/markets/{market}/orders"), orders(1, 1, 2)).await;
    assert_eq!(order_ids(&site.api(4), 1, None).await.len(), 2);
    let book = edge.get(&format!("/v1/markets/{market}/book")).await;
    let cached = format!("/v1/markets/{market}/book?cached=1");
    eventually("the cached book is current", async || edge.get(&cached).await["runners"] == book["runners"]).await;

    // Only the storage node raises the alert.
    site.kill(5);
    let api = site.api(4);
    api.ok("POST", "/v1/cluster/settings", json!({"absent_after_s": 5})).await;
    let absent = |list: Value| list["nodes"].as_array().unwrap().iter().filter(|node| node["absent"] == true).count();
    eventually("both are absent", async || absent(api.get("/v1/cluster/nodes").await) == 2).await;
    let metrics = api.request("GET", "/metrics", &Value::Null).await.unwrap().into_body();
    let metrics = http_body_util::BodyExt::collect(metrics).await.unwrap().to_bytes();
    for (member, value) in [(1, 1), (5, 0)] {
        assert!(String::from_utf8_lossy(&metrics).contains(&format!("member_absent{{member=\"n{member}\"}} {value}")));
    }
}

#[tokio::test]
#[ignore = "slow"]
async fn a_node_that_was_away_finds_members_that_it_never_knew() {
    let mut site = Site::found(3).await;
    let token = site.token(1, json!({"uses": 3})).await;
    open_account(&site.api(1), 1).await;
    site.kill(1);
    for node in 4..=6 {
        site.join(node, &token, &[]).await;
    }
    for node in [2, 3] {
        let path = format!("/v1/cluster/nodes/{node}/decommission");
        eventually("a node may leave", async || site.api(4).send("POST", &path, &json!({})).await.0 == 200).await;
    }
    site.api(4).ok("POST", "/v1/cluster/settings", json!({"absent_after_s": 5})).await;
    for node in [2, 3] {
        eventually("a removed node stops", async || site.exit_of(node).is_some()).await;
    }
    site.launch(1);
    site.until_ready(1).await;
    site.until_settled(1, 4).await;
    assert_eq!(site.api(1).get("/v1/accounts/1").await["available"], 1_000_000_000);
}
