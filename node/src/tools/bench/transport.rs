//! Sends one client's bets in the protocol of the run.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use stakehold_actors::{
    api::{ApiError, Request, Response},
    domain::types::{OrderId, Refusal},
};

use super::{
    exchange_api::{self, Access},
    http::{Answer, Connection},
    run::{Mode, Target},
    setup::insist,
    workload::Workload,
};
use crate::client::{
    ClientError,
    cluster::{Exchange, is_transient},
};

/// Timeout of one request, including connecting. Only a frozen node takes this long.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(20);

/// How a client's bets reach the cluster.
pub(super) enum Transport {
    /// Sends to the first of `nodes`.
    Http {
        connection: Option<Connection>,
        nodes: Vec<String>,
        token: String,
    },
    Native(Arc<dyn Exchange>),
    Api {
        connection: Option<exchange_api::Connection>,
        access: Arc<Access>,
    },
}

impl Transport {
    /// A client bets through one node. With `again` it verifies through the others, if there are any.
    pub fn new(target: &Target, mode: Mode, client: u32, again: bool) -> Transport {
        match mode {
            Mode::Http => {
                let mut nodes = target.nodes.clone();
                let own = client as usize % nodes.len();
                nodes.rotate_left(own);
                let others = nodes.split_off(1);
                let nodes = if again && !others.is_empty() { others } else { nodes };
                Transport::Http { connection: None, nodes, token: target.token.clone() }
            }
            Mode::Quic => Transport::Native(target.exchange.clone()),
        }
    }

    /// Switches to the next node, if there is one.
    pub fn next_node(&mut self) {
        if let Transport::Http { connection, nodes, .. } = self
            && nodes.len() > 1
        {
            *connection = None;
            nodes.rotate_left(1);
        }
    }

    /// Returns `None` if the connection broke and the outcome is unknown.
    pub async fn place(&mut self, workload: &Workload, client: u32, n: u64, batch: u32) -> Option<Answer> {
        match self {
            Transport::Http { connection, nodes, token } => {
                let whole = async {
                    let mut open = match connection.take() {
                        Some(open) => open,
                        None => Connection::open(&nodes[0], token).await?,
                    };
                    open.place(workload, client, n, batch).await.inspect(|_| *connection = Some(open))
                };
                tokio::time::timeout(REQUEST_TIMEOUT, whole).await.ok()?.ok()
            }
            Transport::Api { connection, access } => {
                let whole = async {
                    let mut open = match connection.take() {
                        Some(open) => open,
                        None => access.connect(client as usize).await?,
                    };
                    open.place(access, workload, client, n, batch).await.inspect(|_| *connection = Some(open))
                };
                tokio::time::timeout(REQUEST_TIMEOUT, whole).await.ok()?.ok()
            }
            Transport::Native(exchange) => {
                let (bet, orders) = workload.orders(client, n, batch);
                let reference = workload.reference(client, n);
                let place = Request::Place { account: bet.account, market: bet.market, reference, orders };
                native_answer(exchange.call(place).await)
            }
        }
    }
}

/// Reads back the orders `ids` of a request whose repeat would not name them. `None` if the cluster does not answer.
pub(super) async fn look_up(
    exchange: &dyn Exchange,
    workload: &Workload,
    client: u32,
    n: u64,
    ids: [u64; 2],
) -> Option<Answer> {
    for id in BTreeSet::from(ids) {
        let request = Request::GetOrder { account: Some(workload.bet(client, n).account), order: OrderId(id) };
        match insist(exchange, request).await {
            Ok(Response::OrderDetail(found)) if found.order.reference == workload.reference(client, n) => {}
            Err(error) if is_transient(&error) => return None,
            other => return native_answer(other),
        }
    }
    Some(Answer::Taken { first: ids[0], last: ids[1] })
}

fn native_answer(answer: Result<Response, ClientError>) -> Option<Answer> {
    match answer {
        Ok(Response::Placed { reports, .. }) => {
            let mut numbers = Vec::with_capacity(reports.len());
            for report in reports {
                match report.outcome {
                    Ok(view) => numbers.push(view.order.0),
                    Err(refusal) => return Some(Answer::Refused(code_of(&refusal))),
                }
            }
            Some(Answer::Taken { first: *numbers.first()?, last: *numbers.last()? })
        }
        Ok(_) => Some(Answer::Refused("ANSWER_WITHOUT_ORDER".into())),
        Err(ClientError::Api(ApiError::Refused(refusal))) => Some(Answer::Refused(code_of(&refusal))),
        Err(ClientError::Api(ApiError::Busy { .. })) => Some(Answer::Refused("BUSY".into())),
        Err(ClientError::Api(ApiError::DiskFull { .. })) => Some(Answer::Refused("DISK_FULL".into())),
        Err(ClientError::Api(ApiError::Unavailable)) => Some(Answer::Refused("UNAVAILABLE".into())),
        Err(error) if is_transient(&error) => None,
        Err(error) => Some(Answer::Refused(error.to_string())),
    }
}

/// The refusal's API code.
fn code_of(refusal: &Refusal) -> String {
    serde_json::to_value(refusal).ok().and_then(|value| value.as_str().map(str::to_owned)).unwrap_or_default()
}
