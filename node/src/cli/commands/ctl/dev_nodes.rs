//! `ctl cluster stop-node` and `start-node`.

use super::{Output, Session, show};
use crate::{
    client::{ClientError, HttpClient},
    protocol::{
        endpoints::{Endpoint, NoBody},
        json::dev::DevNodes,
    },
};

/// Parses `2` or `n2`.
pub(super) fn number(text: &str) -> Result<u16, String> {
    let text = text.trim();
    text.strip_prefix(['n', 'N']).unwrap_or(text).parse().map_err(|_| "expected a node such as 2 or n2".into())
}

/// Tries each known node, because the usual one may be stopped. Both actions are idempotent.
pub(super) async fn run(
    session: &Session<'_>,
    node: u16,
    action: Endpoint<u64, NoBody, DevNodes>,
) -> Result<Output, ClientError> {
    let mut answer = session.client.send(action.at(node.into())).await;
    for client in HttpClient::for_each_node(session.targets)?.iter().skip(1) {
        if matches!(answer, Err(ClientError::Unreachable { .. } | ClientError::Lost { .. })) {
            answer = client.send(action.at(node.into())).await;
        }
    }
    let body = answer?;
    let mut table = show::table(&["Node", "State", "URL"], &[]);
    for node in &body.nodes {
        let state = if node.running { "running" } else { "stopped" };
        table.add_row([node.node.to_string(), state.to_owned(), node.http.clone()]);
    }
    Ok(Output::with_body(table.to_string(), &body))
}
