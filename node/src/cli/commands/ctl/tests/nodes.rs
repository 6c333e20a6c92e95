//! `ctl nodes`, `ctl cluster set` and `ctl cluster moves`.

use serde_json::Value;
use stakehold_raft::{
    NodeId,
    topology::{NodeRole, NodeState},
};

use super::*;
use crate::identity::join_token::JoinTokenText;

fn state_of(served: &Served, node: u16) -> NodeState {
    served.members.topology.lock().unwrap().nodes[&NodeId(node)].state
}

fn edit(served: &Served, node: u16, edit: impl FnOnce(&mut stakehold_raft::topology::Node)) {
    edit(served.members.topology.lock().unwrap().nodes.get_mut(&NodeId(node)).unwrap());
}

/// Runs the command, and `interfere` once it has made the node leave.
async fn decommission_and(served: &Served, interfere: impl AsyncFnOnce()) -> Output {
    let meanwhile = async {
        while state_of(served, 4) != NodeState::Leaving {
            tokio::task::yield_now().await;
        }
        interfere().await;
    };
    tokio::join!(operator(served, "nodes decommission n4 --timeout 60s"), meanwhile).0
}

#[tokio::test]
async fn the_output_of_token_and_replace_is_a_join_file() {
    let served = served().await;
    let text = operator(&served, "nodes token --edge --pool 3 --ttl 2d").await.text;
    assert_eq!(JoinTokenText::decode(text.as_bytes()).unwrap().role, NodeRole::Edge);
    let json = operator(&served, "nodes replace 3").await.json;
    assert_eq!(JoinTokenText::decode(json.as_bytes()).unwrap().role, NodeRole::Storage);
    let tokens = async || {
        serde_json::from_str::<Value>(&operator(&served, "nodes list").await.json).unwrap()["join_tokens"].take()
    };
    let listed = tokens().await;
    assert_eq!([&listed[0]["replaces"], &listed[1]["uses"]], [3, 3]);
    assert_eq!(listed[1]["expires_at"], 1_700_000_000_000_u64 + 2 * 86_400_000);
    operator(&served, "nodes token --revoke-all").await;
    assert_eq!(tokens().await, serde_json::json!([]));
}

#[tokio::test]
async fn a_node_is_found_by_its_number_before_any_name() {
    let served = served().await;
    for (node, name) in [(1, "web"), (2, "web"), (3, "n4"), (4, "db\u{1b}")] {
        edit(&served, node, |node| node.name = name.into());
    }
    assert!(operator(&served, "nodes list").await.text.contains(r"db\u{1b}"));
    operator(&served, "nodes drain n4 --no-wait").await;
    assert_eq!([3, 4].map(|node| state_of(&served, node)), [NodeState::Active, NodeState::Drained]);
    assert_eq!(operator(&served, "nodes undrain db\u{1b}").await.text, "n4 is active.");
    for (node, words) in [("web", "give one of n1, n2"), ("9", "has no node \"9\""), ("nn4", "has no node")] {
        let error = run_line(&served, OPERATOR_TOKEN, &format!("nodes drain {node}")).await.unwrap_err();
        assert!(error.to_string().contains(words), "{error}");
    }
}

#[tokio::test]
async fn a_decommission_is_followed_through_another_node_when_the_first_one_stops() {
    let (leaving, staying) = (served().await, served().await);
    edit(&leaving, 2, |node| node.http = format!("http://{}", staying.address));
    staying.members.topology.lock().unwrap().version = 9;
    edit(&staying, 4, |node| node.state = NodeState::Removed);
    let output = decommission_and(&leaving, async || leaving.stop.cancel()).await;
    assert!(!output.failed && output.text.starts_with("n4 is removed"), "{output:?}");
}

#[tokio::test]
async fn a_wait_fails_when_the_operation_is_cancelled_paused_or_late() {
    let served = served().await;
    assert!(operator(&served, "nodes decommission 4 --dry-run").await.text.contains("n4 can leave"));
    assert_eq!(state_of(&served, 4), NodeState::Active);
    assert!(decommission_and(&served, async || drop(operator(&served, "nodes undrain 4").await)).await.failed);

    assert!(operator(&served, "nodes decommission 4 --timeout 1s").await.failed);
    assert_eq!(state_of(&served, 4), NodeState::Leaving);
    assert!(!operator(&served, "cluster moves --pause --wait").await.failed);
    assert!(operator(&served, "cluster moves --wait").await.failed);

    operator(&served, "cluster moves --resume").await;
    served.members.plan();
    let shown = operator(&served, "cluster moves").await.text;
    assert!(shown.contains("n4 to n") && shown.contains("copying"), "{shown}");
}

#[tokio::test]
async fn settings_and_zones_go_out_as_typed() {
    let served = served().await;
    operator(&served, "nodes set n2 --zone eu/a --no-wait").await;
    let output =
        operator(&served, "cluster set --survive ZONE --primary-region eu --absent-after 1h30m --no-wait").await;
    let settings = &serde_json::from_str::<Value>(&output.json).unwrap()["settings"];
    assert_eq!((&settings["primary_region"], &settings["absent_after_s"]), (&"eu".into(), &5_400.into()));
    for bad in ["0s", "-5m", "1.5s", "1mo", "400d", "soon", ""] {
        assert!(parse::duration(bad).is_err(), "{bad}");
    }
}
