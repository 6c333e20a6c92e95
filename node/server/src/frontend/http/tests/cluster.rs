//! The fields that a node adds to the status, and access to the node control.

use stakehold_actors::api::{CellView, ClusterStatus, Response};

use super::{raw::ask, served};
use crate::frontend::{
    service::dev::NodeControl,
    testing::{ADA_TOKEN, OPERATOR_TOKEN},
};

#[tokio::test]
async fn node_control_is_announced_only_in_dev_and_closed_to_accounts() {
    let served = served().await;
    let status = async || ask(served.address, "GET", "/v1/cluster", OPERATOR_TOKEN, "").await.json();
    assert_eq!(status().await.get("dev"), None);
    served.api.node_control.set(NodeControl { serving: 1, requests: tokio::sync::mpsc::channel(1).0 }).unwrap();
    assert_eq!(status().await["dev"], true);
    for (method, path) in [("GET", ""), ("POST", "/1/stop"), ("POST", "/1/start")] {
        assert_eq!(ask(served.address, method, &format!("/v1/dev/nodes{path}"), ADA_TOKEN, "").await.status, 403);
    }
}

#[tokio::test]
async fn only_waiting_messages_of_a_local_cell_have_an_age() {
    let served = served().await;
    served.tap.make_trouble();
    let local = served.api.backend.gauges().cells.remove(0);
    let outbox = vec![("c1".into(), 4), ("c2".into(), 0)];
    let cell = |cell| CellView { cell, leader: None, term: 1, replicas: Vec::new(), outbox: outbox.clone() };
    let cells = [local.cell, "remote".into()].map(cell).into();
    let status = ClusterStatus { cluster: String::new(), nodes: Vec::new(), cells };
    served.tap.answer_next(Ok(Response::Status(Box::new(status))));
    let status = ask(served.address, "GET", "/v1/cluster", OPERATOR_TOKEN, "").await.json();
    let ages = [(0, 0), (0, 1), (1, 0)].map(|(cell, to)| status["cells"][cell]["outbox"][to]["age_ms"].as_u64());
    assert_eq!(ages, [Some(local.outbox_age_ms), None, None]);
}
