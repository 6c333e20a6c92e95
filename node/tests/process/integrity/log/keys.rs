//! Clusters that lack the key on all or some nodes, and settings that are wrong.

use std::fs;

use serde_json::{Value, json};
use stakehold_tools::tools::harness::Ports;

use super::support::{assert_fails, bet, open_accounts, open_market, run, success, text, until_published};
use crate::support::{eventually, exchange::Exchange};

#[tokio::test]
async fn a_cluster_without_a_key_takes_bets_and_signs_once_one_replica_has_one() {
    let (dir, mut exchange) = (tempfile::tempdir().unwrap(), Exchange::start(3, &[("LOG_KEY", "")]).await);
    let operator = exchange.operator.clone();
    open_accounts(&operator, 2).await;
    let market = open_market(&operator, 1, 2, 1).await;
    bet(&operator, 1, market, "makers", &[200; 200]).await;
    bet(&operator, 1, market, "more", &[200; 5]).await;
    let order = bet(&operator, 2, market, "taker", &[41_000]).await;
    let receipt = format!("/v1/markets/{market}/orders/{order}/receipt");
    for path in ["/v1/log", "/v1/log/0/checkpoint", "/v1/log/0/tile/0/000", "/v1/log/0/tile/entries/000.p/1", &receipt]
    {
        let (status, answer) = operator.send("GET", path, &json!({})).await;
        assert_eq!((status, &answer["error"]["code"]), (404, &json!("LOG_OFF")), "{path}");
    }
    assert_fails(operator.ctl(&["log", "export", text(&dir.path().join("export"))]), "has no `log.key`");
    assert!(!dir.path().join("export").exists());

    let file = dir.path().join("new.key");
    let key = success(run(&["keys", "log", text(&file), "--origin", "https://example.org/ledger/"]));
    assert!(key.starts_with("example.org/ledger+"));
    assert_fails(run(&["keys", "log", text(&file), "--origin", "other"]), "cannot be written");
    fs::write(&file, format!("\u{feff}\"{}\" \r\n", fs::read_to_string(&file).unwrap().trim())).unwrap();
    exchange.cluster.set("LOG_KEY", text(&file));
    (0..3).for_each(|node| exchange.cluster.kill(node));
    exchange.cluster.launch_all().await.unwrap();
    until_published(&operator).await;

    // Only the third node keeps the key, so it must sign for the other leaders.
    exchange.cluster.set("LOG_KEY", "");
    (0..2).for_each(|node| exchange.cluster.kill(node));
    exchange.cluster.launch_all().await.unwrap();
    // Refused until the restarted nodes count as up.
    let drain = async || operator.code("POST", "/v1/cluster/nodes/3/drain", json!({})).await == "OK";
    eventually("the third node is drained", drain).await;
    eventually("the third node leads no cell", async || {
        let cells = operator.get("/v1/cluster").await["cells"].clone();
        cells.as_array().unwrap().iter().all(|cell| cell["leader"] == 1 || cell["leader"] == 2)
    })
    .await;
    let saved = dir.path().join("receipt.json");
    fs::write(&saved, operator.ctl_text(&["log", "receipt", &market.to_string(), &order.to_string()])).unwrap();
    let verified = success(run(&["verify", "receipt", text(&saved), "--key", &key, "--json"]));
    let leaves = serde_json::from_str::<Value>(&verified).unwrap()["leaves"].as_array().unwrap().len();
    assert_eq!(leaves, 206, "two pages have the order and its fills");

    let private = fs::read_to_string(&file).unwrap();
    let mistaken = run(&["verify", "receipt", text(&saved), "--key", &private]);
    assert!(!String::from_utf8_lossy(&mistaken.stderr).contains(private.rsplit('"').nth(1).unwrap()));
    assert_fails(mistaken, "is a private key");
}

#[test]
fn wrong_settings_stop_a_node_before_it_starts() {
    let (dir, ports) = (tempfile::tempdir().unwrap(), Ports::reserve().unwrap());
    let port = ports.first().to_string();
    let layout = ["--nodes", "1", "--http-port", &port, "--quic-port", &port];
    let made = success(run(&[&["init", "--json", "--dir", text(dir.path())], &layout[..]].concat()));
    let key = serde_json::from_str::<Value>(&made).unwrap()["log_key"].as_str().unwrap().to_owned();
    let config = dir.path().join("n1/node.toml");
    let check = |flags: &[&str]| run(&[&["serve", "--check", "--config", text(&config)], flags].concat());
    assert!(success(check(&[])).contains(&key));
    assert_fails(check(&["--log-key", text(&dir.path().join("absent"))]), "absent cannot be read");
    assert_fails(check(&["--log-key", text(&dir.path().join("ca.key"))]), "does not begin with PRIVATE+KEY+");
    assert_fails(check(&["--log-witness-quorum", "1"]), "`log.witnesses` names 0");
    assert_fails(check(&["--log-witnesses", &key]), "Entry 1 of `log.witnesses` is not a verifier key and a URL");
    assert_fails(check(&["--log-witnesses", &format!("{key} http://127.0.0.1:{port}")]), "not the key of a witness");
    fs::remove_file(dir.path().join("n1/log.key")).unwrap();
    assert!(!success(check(&[])).contains(&key), "the default file may be missing");
}
