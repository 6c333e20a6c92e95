//! `ctl hook` on a real node.

use serde_json::{Value, json};
use stakehold_tools::tools::harness::Cluster;

use super::{
    markets::ctl_command,
    user::{User, start},
};

fn hook(cluster: &Cluster, verb: &str, arguments: &Value) -> Value {
    let output = ctl_command(cluster, "hook").args([verb, &arguments.to_string()]).output().unwrap();
    let answer: Value = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!(output.status.success(), answer["error"].is_null(), "{answer}");
    answer
}

fn path(created: &Value) -> String {
    format!("markets/{}", created["marketId"].as_str().unwrap().strip_prefix("1.").unwrap())
}

#[tokio::test]
async fn the_hook_runs_markets_from_creation_to_their_result() {
    let cluster = start(1, &[]).await;
    let operator = User::operator(&cluster);
    let runners = [11, 12, 13].map(|id| json!({"id": id, "name": "Horse"}));
    let race = json!({"eventName": "Ascot", "eventTypeId": "7", "marketType": "WIN", "marketName": "1m",
        "marketBaseRate": 2.5, "turnInPlayEnabled": true, "bspMarket": true, "runners": runners});
    let created = hook(&cluster, "create-market", &race);
    assert_eq!(created["selectionIds"], json!([11, 12, 13]));
    let event = format!("catalogue/events/{}", created["eventId"].as_str().unwrap());
    operator.expect(&event, json!({"name": "Ascot", "sport": {"id": 7}})).await;
    operator.expect(&path(&created), json!({"status": "OPEN", "commission_bp": 250, "non_runners": "UNCOVERED"})).await;
    let (half, removed) = (json!({"numerator": 1, "denominator": 2}), json!([{}, {}, {"removed": 16_200}]));
    for (verb, mut arguments, state) in [
        ("suspend", json!({}), json!({"status": "SUSPENDED"})),
        ("remove-runner", json!({"selectionId": 13, "reductionFactor": 16.2}), json!({"runners": removed})),
        ("reconcile", json!({}), json!({"reconciliation": "DONE"})),
        ("resume", json!({}), json!({"status": "OPEN"})),
        ("turn-inplay", json!({"betDelay": 5}), json!({"in_play": true, "bet_delay_s": 5})),
        ("settle", json!({"winners": [11, 12]}), json!({"result": {"fractions": [half, half]}})),
    ] {
        arguments["marketId"] = created["marketId"].clone();
        assert_eq!(hook(&cluster, verb, &arguments)["error"], Value::Null);
        operator.expect(&path(&created), state).await;
    }
    let game = hook(&cluster, "create-market", &json!({"eventName": "Cup", "crossMatching": true, "runners": runners}));
    hook(&cluster, "void", &json!({"marketId": game["marketId"]}));
    operator.expect(&path(&game), json!({"flags": {"cross_matching": true}, "result": {"void": true}})).await;

    let id = &created["marketId"];
    for (verb, arguments, reason) in [
        ("abandon", json!({}), "unsupported verb"),
        ("suspend", json!("1.1"), "expected an object"),
        ("suspend", json!({"marketId": "2.1"}), "`marketId` is like"),
        ("suspend", json!({"marketId": id}), "closed"),
        ("settle", json!({"marketId": id, "winners": [9]}), "no selection 9"),
        ("remove-runner", json!({"marketId": id, "selectionId": 11}), "no `reductionFactor`"),
        ("create-market", json!({"eventName": "Runs", "bettingType": "LINE", "runners": runners}), "not offered"),
    ] {
        let answer = hook(&cluster, verb, &arguments);
        assert!(answer["error"].as_str().is_some_and(|error| error.contains(reason)), "{verb}: {answer}");
    }
}
