//! The routes for the cluster's members.

use serde_json::{Value, json};
use stakehold_raft::NodeId;

use super::{Served, raw::ask, sample_path, served};
use crate::{
    frontend::testing::{ADA_TOKEN, Lease, OPERATOR_TOKEN},
    identity::join_token::{JoinTokenText, secret_hash},
    protocol::endpoints::{Act, ROUTES, Special},
};

async fn post(served: &Served, path: &str, body: Value) -> (u16, Value) {
    let answer = ask(served.address, "POST", &format!("/v1/cluster/{path}"), OPERATOR_TOKEN, &body.to_string()).await;
    (answer.status, answer.json())
}

async fn list(served: &Served) -> Value {
    ask(served.address, "GET", "/v1/cluster/nodes", OPERATOR_TOKEN, "").await.json()
}

#[tokio::test]
async fn only_the_operator_has_access_and_a_change_needs_the_token_lease() {
    let served = served().await;
    let before = list(&served).await;
    *served.tap.lease.lock().unwrap() = Lease::Lost;
    for route in ROUTES.iter().filter(|route| matches!(route.act, Act::Special(Special::Members(_)))) {
        let status =
            async |token| ask(served.address, route.method.as_str(), &sample_path(route), token, "").await.status;
        let expected = if route.method == "GET" { 200 } else { 503 };
        assert_eq!((status(ADA_TOKEN).await, status(OPERATOR_TOKEN).await), (403, expected), "{}", route.name);
    }
    assert_eq!(list(&served).await, before);
}

#[tokio::test]
async fn a_decommission_is_previewed_begun_and_shown_as_moves() {
    let served = served().await;
    let before = list(&served).await;
    assert_eq!((&before["settled"], &before["warnings"]), (&json!(true), &json!([])));
    let (status, preview) = post(&served, "nodes/4/decommission", json!({"dry_run": true})).await;
    assert_eq!((status, &preview["nodes"][3]["state"]), (200, &json!("leaving")));
    assert_eq!(preview["steps_left"], before["nodes"][3]["replicas"]);
    assert_eq!(list(&served).await, before);

    assert_eq!(post(&served, "nodes/4/decommission", json!({})).await.1["settled"], false);
    served.members.plan();
    let first = list(&served).await["moves"][0].take();
    let shown = ["kind", "reason", "remove", "stage"].map(|field| first[field].clone());
    assert_eq!(shown, [json!("move"), json!("leaving"), json!([4]), json!("copying")]);

    let (status, refused) = post(&served, "nodes/3/decommission", json!({})).await;
    assert_eq!((status, &refused["error"]["code"]), (409, &json!("CHANGE_REFUSED")));
    assert!(refused["error"]["message"].as_str().unwrap().starts_with("n3 cannot leave"), "{refused}");
    assert_eq!(post(&served, "nodes/4/undrain", json!({})).await.1["nodes"][3]["state"], "active");
}

#[tokio::test]
async fn a_rebalance_can_be_previewed() {
    let served = served().await;
    for dry_run in [true, false] {
        assert_eq!(post(&served, "rebalance", json!({"dry_run": dry_run})).await.1["balanced"], true);
        assert_eq!(list(&served).await["balanced"], !dry_run);
    }
}

#[tokio::test]
async fn a_token_is_shown_once_and_listed_by_its_terms() {
    let served = served().await;
    let (status, mut issued) = post(&served, "join-tokens", json!({"role": "edge", "uses": 3, "ttl_s": 60})).await;
    let text = issued.as_object_mut().unwrap().remove("token").unwrap();
    let terms = json!({"role": "edge", "uses": 3, "expires_at": 1_700_000_060_000_u64, "replaces": null});
    assert_eq!((status, &issued), (201, &terms));
    let token = JoinTokenText::decode(text.as_str().unwrap().as_bytes()).unwrap();
    assert!(served.members.topology.lock().unwrap().tokens.contains_key(&secret_hash(&token.secret)));
    assert_eq!(list(&served).await["join_tokens"], json!([terms]));
    let revoked = ask(served.address, "DELETE", "/v1/cluster/join-tokens", OPERATOR_TOKEN, "").await;
    assert_eq!(revoked.json()["join_tokens"], json!([]));

    served.members.silent.lock().unwrap().insert(NodeId(1));
    let (status, refused) = post(&served, "join-tokens", json!({})).await;
    assert!(status == 409 && refused.to_string().contains("tls.ca_key"), "{refused}");
}

#[tokio::test]
async fn warnings_name_a_silent_node_and_a_zone_with_a_majority() {
    let served = served().await;
    for (node, zone) in [(1, "a"), (2, "a"), (3, "b")] {
        post(&served, &format!("nodes/{node}"), json!({"zone": zone})).await;
    }
    served.members.silent.lock().unwrap().insert(NodeId(4));
    let (_, listed) = post(&served, "nodes/4", json!({"zone": " c ", "http": "https://n4.example/"})).await;
    let node = &listed["nodes"][3];
    assert_eq!([&node["zone"], &node["http"]], ["c", "https://n4.example"]);
    assert_eq!((&node["reachable"], &node["busy_percent"]), (&json!(false), &Value::Null));
    assert!(listed["warnings"][0].as_str().unwrap().starts_with("One zone holds a majority"), "{listed}");
    assert_eq!(listed["warnings"][1], "n4 does not answer.");
}

#[tokio::test]
async fn bad_input_gets_its_reason_and_changes_nothing() {
    let served = served().await;
    let before = list(&served).await;
    for (path, body, status, words) in [
        ("nodes/9/drain", json!({}), 404, "n9 is not a member"),
        ("nodes/65537/drain", json!({}), 404, "n65537 is not a member"),
        ("nodes/1/decommission", json!({"dryrun": true}), 400, "unknown field `dryrun`"),
        ("nodes/1", json!({"zone": "a b"}), 400, "A zone is written"),
        ("nodes/1", json!({"zone": "a", "quic": "host"}), 400, "`quic` is a host and a port"),
        ("nodes/1", json!({"quic": "http://host:1"}), 400, "`quic` is a host and a port"),
        ("nodes/1", json!({"http": "host:80"}), 400, "`http` is a URL"),
        ("nodes/1", json!({"http": "http://host/v1"}), 400, "`http` is a URL"),
        ("join-tokens", json!({"ttl_s": 0}), 400, "`ttl_s` is from 1"),
        ("join-tokens", json!({"ttl_s": u64::MAX}), 400, "`ttl_s` is from 1"),
        ("join-tokens", json!({"uses": 0}), 400, "admits 1 to 1000"),
        ("join-tokens", json!({"role": "voter"}), 400, "`storage` or `edge`"),
        ("join-tokens", json!({"replaces": 9}), 404, "n9 is not a member"),
        ("settings", json!({"replicas": 2}), 400, "choose 1, 3 or 5"),
        ("settings", json!({"replicas": 5, "paused": true}), 409, "the cluster has 4"),
        ("settings", json!({"survive": "region"}), 409, "three regions"),
        ("settings", json!({"absent_after_s": u64::MAX}), 400, "5 seconds to 7 days"),
    ] {
        let (got, answer) = post(&served, path, body.clone()).await;
        assert!(got == status && answer.to_string().contains(words), "{path} {body}: {got} {answer}");
    }
    assert_eq!(list(&served).await, before);
}
