//! The way back from a lost operator's token.

use std::process::Command;

use serde_json::json;

use crate::support::{PROGRAM, exchange::Exchange};

#[tokio::test]
async fn only_the_cas_key_yields_a_new_operators_token() {
    let exchange = Exchange::start(1, &[]).await;
    let (founded, node) = (exchange.cluster.founded(), exchange.cluster.nodes()[0].quic.to_string());
    let recover = |directory: &std::path::Path| {
        Command::new(PROGRAM).args(["recover-token", "--node", &node, "--dir"]).arg(directory).output().unwrap()
    };

    let other = tempfile::tempdir().unwrap();
    let foreign = other.path().join("cluster");
    assert!(
        Command::new(PROGRAM).args(["init", "--nodes", "1", "--dir"]).arg(&foreign).output().unwrap().status.success()
    );
    assert!(String::from_utf8_lossy(&recover(&foreign).stderr).contains("No node of cluster"));
    std::fs::copy(founded.join("ca.pem"), foreign.join("ca.pem")).unwrap();
    std::fs::copy(founded.join("n1/node.key"), foreign.join("ca.key")).unwrap();
    assert!(String::from_utf8_lossy(&recover(&foreign).stderr).contains("ca.key is not the key of ca.pem"));

    let printed = String::from_utf8(recover(&founded).stdout).unwrap();
    let recovered = exchange.operator.with_token(&printed.split_whitespace().last().unwrap().into());
    recovered.ok("DELETE", "/v1/operator/tokens", json!({})).await;
    assert_eq!(exchange.operator.code("GET", "/v1/cluster", json!({})).await, "UNAUTHORIZED");
    let acts = recovered.get("/v1/acts").await;
    let actions: Vec<_> = acts["acts"].as_array().unwrap().iter().map(|act| &act["deed"]["action"]).collect();
    assert_eq!(actions, ["revoke_operator_tokens", "recover_operator_token"]);
}
