//! `recover-group`, after most replicas are destroyed.

use std::{
    collections::BTreeMap,
    fs,
    path::PathBuf,
    process::{Command, Stdio},
};

use serde_json::{Value, json};
use stakehold_actors::domain::types::MarketId;

use crate::support::{
    PROGRAM,
    client::Caller,
    eventually,
    load::{open_account, open_market, order_ids, orders},
    site::Site,
    store::{failure, success},
};

fn recover(site: &Site, nodes: &[u16], flags: &[&str]) -> Command {
    let mut command = Command::new(PROGRAM);
    command.arg("recover-group").args(nodes.iter().map(|node| site.path(format!("n{node}"))));
    command.args(flags).stdin(Stdio::null());
    command
}

/// The message of a run that writes nothing.
fn refusal(site: &Site, nodes: &[u16], flags: &[&str]) -> String {
    let message = failure(recover(site, nodes, flags).arg("--dir").arg(site.path("recovered")));
    assert!(!site.path("recovered").exists(), "{message}");
    message
}

fn data_of(site: &Site, node: u16) -> BTreeMap<PathBuf, blake3::Hash> {
    let entries = walkdir::WalkDir::new(site.path(format!("n{node}/data"))).min_depth(2).into_iter();
    let files = entries.map(|entry| entry.unwrap().into_path()).filter(|path| path.is_file());
    files.map(|path| (path.clone(), blake3::hash(&fs::read(path).unwrap()))).collect()
}

/// Accounts in all cells bet, so that money crosses between the groups.
async fn trade(api: &Caller, market: u64, rounds: std::ops::Range<u64>) {
    for round in rounds {
        for account in 1..=16 {
            api.ok("POST", &format!("/v1/markets/{market}/orders"), orders(account, round, 20)).await;
        }
    }
}

async fn found_with_market(nodes: u16) -> (Site, u64) {
    let site = Site::found(nodes).await;
    for account in 1..=16 {
        open_account(&site.api(1), account).await;
    }
    let market = open_market(&site.api(1), 1).await;
    (site, market)
}

#[tokio::test]
async fn one_disk_of_three_gives_back_every_bet_with_the_safeguards_of_a_restore() {
    let (mut old, market) = found_with_market(3).await;
    let api = old.api(1);
    trade(&api, market, 0..50).await;
    api.ok("POST", &format!("/v1/markets/{market}/orders"), orders(2, 1_000, 1)).await;
    let (ids, cluster) = (order_ids(&api, 2, None).await, api.get("/v1/cluster").await["cluster"].clone());
    eventually("the survivor has every entry", async || {
        let cells = api.get("/v1/cluster").await["cells"].clone();
        let is_level = |cell: &Value| {
            let replicas = cell["replicas"].as_array().unwrap();
            replicas.len() == 3 && replicas.iter().all(|replica| replica["applied"] == replicas[0]["applied"])
        };
        cells.as_array().unwrap().iter().all(is_level)
    })
    .await;
    assert!(refusal(&old, &[3], &["--yes"]).contains("is in use"));
    (1..=3).for_each(|node| old.kill(node));
    assert!(refusal(&old, &[2, 3], &["--yes"]).contains("Every group has a majority"));
    for node in [1, 2] {
        fs::remove_dir_all(old.path(format!("n{node}/data"))).unwrap();
    }
    let (before, asked) = (data_of(&old, 3), refusal(&old, &[3], &[]));
    assert!(asked.contains("If a disk of n1, n2 can still be read") && asked.contains("Cancelled"), "{asked}");

    let (mut site, made) = Site::write(recover(&old, &[3], &["--yes"]), 3, &[]).await;
    assert_eq!(data_of(&old, 3), before);
    let report = ["restored_from", "markets_suspended", "orders_cancelled"].map(|field| &made["restore"][field]);
    assert_eq!(report, [&cluster, &json!([market]), &json!(1)]);
    site.start().await;
    let api = site.api(2);
    assert_eq!(order_ids(&api, 2, None).await, ids);
    assert_eq!(api.get("/v1/audit").await["conserved"], true);
    assert_ne!(api.get("/v1/cluster").await["cluster"], cluster);
    let oldest = ["ctl", "events", "--cursor", "start", "--json", "--types", "market", "--limit", "1"];
    assert!(success(&mut site.client(2, &oldest)).contains(&market.to_string()));
    let withdraw = async || api.code("POST", "/v1/accounts/1/withdraw", json!({"reference": "w", "amount": 1})).await;
    assert_eq!(withdraw().await, "HELD");
    api.ok("POST", "/v1/cluster/resume", json!({"stopped": cluster})).await;
    eventually("a withdrawal", async || withdraw().await == "OK").await;
}

#[tokio::test]
async fn a_replica_that_lacks_what_other_cells_have_seen_is_refused() {
    let (mut site, market) = found_with_market(5).await;
    let groups = site.api(1).get("/v1/cluster/nodes").await["groups"].clone();
    let cell = json!(format!("c{}", MarketId(market).cell().unwrap()));
    let group = groups.as_array().unwrap().iter().find(|group| group["cells"].as_array().unwrap().contains(&cell));
    let voters: Vec<u16> = serde_json::from_value(group.unwrap()["voters"].clone()).unwrap();
    let [lost, also_lost, stale] = voters[..] else { panic!("{voters:?}") };
    site.kill(stale);
    trade(&site.api(lost), market, 0..2).await;
    site.running().into_iter().for_each(|node| site.kill(node));

    let survivors = Vec::from_iter((1..=5).filter(|node| ![lost, also_lost].contains(node)));
    let message = refusal(&site, &survivors, &["--yes"]);
    assert!(message.contains("disagree on the stream") && message.contains("`stakehold restore`"), "{message}");
    let message = refusal(&site, &[stale], &["--yes"]);
    assert!(message.contains("no replica of cell"), "{message}");
}
