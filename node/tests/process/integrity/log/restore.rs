//! A restore forks the log. The restored cluster signs nothing until it is reopened under a new epoch.

use std::{fs, process::Command};

use serde_json::{Value, json};
use stakehold_tools::tools::harness::Ports;

use super::support::{
    Running, WitnessProcess, assert_fails, bet, call, metric, open_accounts, open_market, run, success, text,
    until_published,
};
use crate::support::{PROGRAM, eventually, exchange::Exchange};

#[tokio::test]
async fn a_restored_log_waits_for_a_new_epoch_and_records_what_it_abandons() {
    let (dir, mut exchange) = (tempfile::tempdir().unwrap(), Exchange::start(1, &[]).await);
    let (old, key_file) = (exchange.operator.clone(), exchange.cluster.founded().join("log.key"));
    let [backup, restored, export] = ["backup", "restored", "export"].map(|name| dir.path().join(name));
    let witness = WitnessProcess::start(dir.path().join("witness"), old.ctl_text(&["log", "key"]).trim());
    exchange.cluster.set("LOG_WITNESSES", &witness.entry);
    exchange.cluster.set("LOG_WITNESS_QUORUM", "1");
    exchange.cluster.kill(0);
    exchange.cluster.launch_all().await.unwrap();
    open_accounts(&old, 2).await;
    let market = open_market(&old, 1, 2, 1).await;
    let kept = bet(&old, 1, market, "kept", &[500]).await;
    // The shipper dials the recorded address, and the harness has moved the node.
    old.ctl_text(&["nodes", "set", "1", "--http", &old.url]);
    assert_eq!(old.get("/v1/cluster/nodes").await["nodes"][0]["http"], old.url);
    let mut ship = Command::new(PROGRAM);
    ship.args(["backup", "run", "--once", text(&backup)]).env("STAKEHOLD_URL", &old.url);
    success(ship.env("STAKEHOLD_TOKEN", &old.token).output().unwrap());
    bet(&old, 2, market, "lost", &[500]).await;
    until_published(&old).await;
    let cell = ((market - 100_000_000) % 1_024).to_string();
    let abandoned = old.ctl_json(&["log", "checkpoint", &cell]);
    exchange.cluster.kill(0);

    let ports = Ports::reserve().unwrap();
    let port = ports.first().to_string();
    let layout = ["--nodes", "1", "--http-port", &port, "--quic-port", &port, "--log-key", text(&key_file), "--json"];
    let made = success(run(&[&["restore", text(&backup), "--dir", text(&restored)], &layout[..]].concat()));
    let made: Value = serde_json::from_str(&made).unwrap();
    let mut serve = Command::new(PROGRAM);
    serve.args(["serve", "--log-witnesses", &witness.entry, "--log-witness-quorum", "1", "--config"]);
    let log = fs::File::create(dir.path().join("node.log")).unwrap();
    let _node = Running(serve.arg(restored.join("n1/node.toml")).stderr(log).spawn().unwrap());
    let mut new = old.with_token(&made["operator_token"]);
    new.url = format!("http://127.0.0.1:{port}");
    eventually("the node is ready", async || run(&["health", "--url", &new.url]).status.success()).await;
    let cells = call(&new, "GET", "/v1/log", json!({})).await["cells"].clone();
    assert!(cells.as_array().unwrap().iter().all(|cell| cell["state"] == "RESTORED"), "{cells}");
    // By then an open log would have signed.
    let age = async || metric(&new, "stakehold_ledger_checkpoint_age_seconds").await;
    eventually("the checkpoints are overdue", async || age().await > 2.5).await;
    assert_eq!(new.code("GET", &format!("/v1/log/{cell}/checkpoint"), json!({})).await, "LOG_RESTORED");
    assert_eq!(metric(&new, "stakehold_ledger_witness_failures_total").await, 0.0);

    assert_fails(new.ctl(&["log", "reopen"]), "nothing was reopened");
    assert_eq!(new.code("POST", "/v1/log/0/reopen", json!({"epoch": 0})).await, "WRONG_STATE");
    let reopen = ["log", "reopen", "--abandoned", text(&witness.dir)];
    assert_eq!(new.ctl_text(&reopen).matches("continues under epoch 1").count(), 4);
    assert_eq!(new.ctl_text(&reopen).trim(), "No cell needs to be reopened.");
    let [origin, root] = ["origin", "root"].map(|name| abandoned[name].as_str().unwrap());
    let acts = new.get("/v1/acts").await.to_string();
    assert!(acts.contains(&format!("abandoned checkpoint: {origin} {} {root} ", abandoned["size"])), "{acts}");

    let trust = ["--key", made["log_key"].as_str().unwrap(), "--witness", witness.key()];
    let receipt = dir.path().join("receipt.json");
    fs::write(&receipt, new.ctl_text(&["log", "receipt", &market.to_string(), &kept.to_string()])).unwrap();
    let shown = success(run(&[&["verify", "receipt", text(&receipt)], &trust[..]].concat()));
    assert!(shown.contains(&format!("/c{cell}/e1")), "{shown}");
    let origins = new.ctl_text(&["log", "origins"]);
    let origin = origins.lines().find(|origin| origin.ends_with(&format!("/c{cell}/e1"))).unwrap();
    let cosigned = witness.checkpoint(origin);
    assert!(
        cosigned.contains(&format!("\r\n\r\n{origin}\n")) && cosigned.contains("— example.org/witness "),
        "{cosigned}"
    );
    assert!(origins.lines().count() == 4 && witness.checkpoint("other").starts_with("HTTP/1.0 404"));
    new.ctl_text(&["log", "export", text(&export)]);
    let shown = success(run(&[&["verify", "export", text(&export)], &trust[..]].concat()));
    assert!(shown.contains("c0 was reopened") && shown.matches(" 100000.00\n").count() == 2, "{shown}");
    assert_eq!(witness.refusals(), 0);
}
