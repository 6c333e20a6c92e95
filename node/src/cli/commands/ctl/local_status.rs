//! `ctl cluster status` against a node that cannot verify tokens, as before a cluster's first quorum. It shows what the
//! node publishes without a token, at `/readyz` and `/metrics`.

use bytes::Bytes;
use hyper::Method;
use serde_json::json;

use super::{Output, Session, show};
use crate::protocol::endpoints;

const MESSAGE: &str = "The node cannot verify the token without a quorum, so it shows only its own state. \
    Start a majority of the nodes and check that they reach each other's QUIC ports.";

/// `None` if the node does not answer these routes either.
pub(super) async fn read(session: &Session<'_>) -> Option<Output> {
    let (status, reason) =
        session.client.round_trip(Method::GET, endpoints::node::READYZ.description.path, Bytes::new()).await.ok()?;
    let reason = (!status.is_success()).then(|| String::from_utf8_lossy(&reason).trim().to_owned());
    let metrics = session.client.with_token(None).fetch(endpoints::node::METRICS).await.ok()?;
    let metrics = String::from_utf8_lossy(&metrics);
    let replicas = labels(&metrics, "stakehold_leader", |_| true);
    let [leads, halted, troubles] =
        ["stakehold_leader", "stakehold_halted", "stakehold_trouble"].map(|name| labels(&metrics, name, |v| v == "1"));
    let list = |names: &[&str]| if names.is_empty() { "-".into() } else { show::name(&names.join(", ")) };
    let facts = show::facts(&[
        ("Node", session.client.url().into()),
        ("State", reason.as_ref().map_or_else(|| "ready".into(), |why| format!("not ready: {}", show::name(why)))),
        ("Replicas", list(&replicas)),
        ("Leads", list(&leads)),
        ("Halted", list(&halted)),
        ("Troubles", list(&troubles)),
    ]);
    let json = json!({
        "error": {"code": "UNAVAILABLE", "message": MESSAGE},
        "node": {
            "url": session.client.url(), "ready": reason.is_none(), "reason": reason,
            "replicas": replicas, "leads": leads, "halted": halted, "troubles": troubles,
        },
    });
    Some(Output { text: format!("{facts}\n{MESSAGE}"), json: json.to_string(), failed: true })
}

/// The label of each wanted sample of a metric with one label.
fn labels<'a>(metrics: &'a str, name: &str, wanted: fn(&str) -> bool) -> Vec<&'a str> {
    let sample = |line: &'a str| line.strip_prefix(name)?.strip_prefix('{')?.split_once('"')?.1.split_once("\"} ");
    metrics.lines().filter_map(sample).filter(|(_, value)| wanted(value)).map(|(label, _)| label).collect()
}
