//! Chooses the node for a call, and sends the call in the protocol of the run.

use std::{
    collections::BTreeSet,
    io,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use stakehold_actors::{
    api::{ApiError, Request, Response},
    domain::types::{OrderId, Refusal},
};
use tokio::{
    sync::Semaphore,
    time::{Instant, timeout},
};

use super::{
    exchange_api::{self, Access},
    http::{Answer, Connection},
    run::Target,
    sample::Call,
    setup::insist,
    workload::Workload,
};
use crate::client::{
    self, ClientError, Leaders,
    cluster::{Exchange, Nodes, is_transient},
};

/// Timeout of one request, including connecting. Only a frozen node takes this long.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(20);
/// How long calls avoid a node after a connection to it broke.
const AVOID_FOR: Duration = Duration::from_secs(2);
/// An idle connection is dropped well before the node would close it.
const IDLE_MAX: Duration = Duration::from_secs(15);
/// The default of `limits.in_flight_per_connection`.
const CALLS_PER_QUIC_CONNECTION: usize = 1_024;

/// How bets reach the cluster. All clients of a run share it.
pub struct Transport {
    pub workload: Workload,
    wire: Wire,
    /// If set, a call goes to the leader of its market.
    leaders: Option<Leaders>,
    avoided_until: Mutex<Vec<Option<Instant>>>,
}

/// A protocol, with its connections by node.
pub enum Wire {
    Http {
        nodes: Vec<(String, Pool<Connection>)>,
        operator: String,
        wallet_tokens: Vec<String>,
    },
    /// Each client comes with a permit for each call that its connections can carry.
    Native(Vec<Vec<(Arc<dyn Exchange>, Semaphore)>>),
    Api {
        access: Box<Access>,
        nodes: Vec<Pool<exchange_api::Connection>>,
        reader: Arc<dyn Exchange>,
    },
}

impl Wire {
    /// Uses the operator's token if `wallet_tokens` is empty.
    pub fn http(target: &Target, wallet_tokens: Vec<String>) -> Self {
        let nodes = target.nodes.iter().map(|address| (address.clone(), Pool::new())).collect();
        Self::Http { nodes, operator: target.token.clone(), wallet_tokens }
    }

    /// Leaves the choice of the node to the target's own client.
    pub fn shared(target: &Target) -> Self {
        Self::Native(vec![vec![(target.exchange.clone(), Semaphore::new(Semaphore::MAX_PERMITS))]])
    }

    /// Has enough connections for `in_flight` calls, so that none queues in the client.
    pub fn quic(target: &client::Target, in_flight: u32, to_leader: bool) -> Result<Self, ClientError> {
        let clients = |target: &client::Target| -> Result<Vec<_>, ClientError> {
            let client =
                |_| Ok((Nodes::new(target, true)? as Arc<dyn Exchange>, Semaphore::new(CALLS_PER_QUIC_CONNECTION)));
            (0..(in_flight as usize).div_ceil(CALLS_PER_QUIC_CONNECTION)).map(client).collect()
        };
        if !to_leader {
            return Ok(Self::Native(vec![clients(target)?]));
        }
        let only = |node: &[_]| clients(&client::Target { nodes: node.to_vec(), ..target.clone() });
        target.nodes.chunks(1).map(only).collect::<Result<_, _>>().map(Self::Native)
    }

    pub fn api(target: &Target, access: Access) -> Self {
        let nodes = (0..access.nodes()).map(|_| Pool::new()).collect();
        Self::Api { access: Box::new(access), nodes, reader: target.exchange.clone() }
    }
}

impl Transport {
    pub fn new(wire: Wire, leaders: Option<Leaders>, workload: Workload) -> Self {
        let nodes = match &wire {
            Wire::Http { nodes, .. } => nodes.len(),
            Wire::Native(nodes) => nodes.len(),
            Wire::Api { nodes, .. } => nodes.len(),
        };
        Self { workload, wire, leaders, avoided_until: Mutex::new(vec![None; nodes]) }
    }

    pub(super) fn protocol(&self) -> &'static str {
        match self.wire {
            Wire::Http { .. } => "http",
            Wire::Native(_) => "quic",
            Wire::Api { .. } => "api",
        }
    }

    /// The node for a new call. `spread` distributes the calls that are not sent to a leader.
    pub(super) fn node_for(&self, call: Call, spread: usize) -> usize {
        let leader = |leaders: &Leaders| leaders.of(self.workload.bet(call.client, call.n).market);
        self.node_from(self.leaders.as_ref().and_then(leader).unwrap_or(spread), None)
    }

    /// The first node from `start` on that is not avoided. Returns `except` only if there is no other node.
    pub(super) fn node_from(&self, start: usize, except: Option<usize>) -> usize {
        let until = lock(&self.avoided_until);
        let rank = |&node: &usize| (Some(node) == except, until[node].is_some_and(|end| Instant::now() < end));
        (0..until.len()).map(|step| (start + step) % until.len()).min_by_key(rank).expect("a target has a node")
    }

    /// Returns `None` if the connection broke and the outcome is unknown.
    pub(super) async fn place(&self, node: usize, call: Call) -> Option<Answer> {
        let answer = timeout(REQUEST_TIMEOUT, self.send(node, call)).await.ok().flatten();
        if answer.is_none() {
            lock(&self.avoided_until)[node] = Some(Instant::now() + AVOID_FOR);
        }
        answer
    }

    /// Asks again for the answer to a call that was acknowledged with the first and last order `ids`.
    pub(super) async fn repeat(&self, node: usize, call: Call, ids: [u64; 2]) -> Option<Answer> {
        match &self.wire {
            Wire::Api { reader, .. } => look_up(&**reader, &self.workload, call, ids).await,
            Wire::Http { .. } | Wire::Native(_) => self.place(node, call).await,
        }
    }

    async fn send(&self, node: usize, Call { client, n, batch }: Call) -> Option<Answer> {
        let workload = &self.workload;
        match &self.wire {
            Wire::Http { nodes, operator, wallet_tokens } => {
                let (address, pool) = &nodes[node];
                let mut connection = pool.take(|| Connection::open(address, operator)).await?;
                if !wallet_tokens.is_empty() {
                    let wallet = workload.bet(client, n).account.0 - workload.account(1).0;
                    connection.set_token(&wallet_tokens[wallet as usize]);
                }
                let answer = connection.place(workload, client, n, batch).await;
                pool.give_back(connection, answer)
            }
            Wire::Api { access, nodes, .. } => {
                let mut connection = nodes[node].take(|| access.connect(node)).await?;
                let answer = connection.place(access, workload, client, n, batch).await;
                nodes[node].give_back(connection, answer)
            }
            Wire::Native(nodes) => {
                let ((bet, orders), reference) = (workload.orders(client, n, batch), workload.reference(client, n));
                let place = Request::Place { account: bet.account, market: bet.market, reference, orders };
                // The first client with room: fewer connections give fuller frames.
                let free = nodes[node].iter().find_map(|(exchange, room)| Some((exchange, room.try_acquire().ok()?)));
                let exchange = free.as_ref().map_or(&nodes[node][0].0, |(exchange, _permit)| exchange);
                native_answer(exchange.call(place).await)
            }
        }
    }
}

/// The idle connections to one node, with the most recently used one last.
pub struct Pool<C>(Mutex<Vec<(C, Instant)>>);

impl<C> Pool<C> {
    fn new() -> Self {
        Self(Mutex::default())
    }

    async fn take<F: Future<Output = io::Result<C>>>(&self, open: impl FnOnce() -> F) -> Option<C> {
        let idle = lock(&self.0).pop().filter(|(_, since)| since.elapsed() < IDLE_MAX);
        match idle {
            Some((connection, _)) => Some(connection),
            // Boxed: a handshake would enlarge the future of every call.
            None => Box::pin(open()).await.ok(),
        }
    }

    /// After a failure the idle connections are dropped too, since each would cost another call.
    fn give_back(&self, connection: C, answer: io::Result<Answer>) -> Option<Answer> {
        match answer {
            Ok(_) => lock(&self.0).push((connection, Instant::now())),
            Err(_) => lock(&self.0).clear(),
        }
        answer.ok()
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Reads back the orders `ids` of a request whose repeat would not name them. `None` if the cluster does not answer.
async fn look_up(
    exchange: &dyn Exchange,
    workload: &Workload,
    Call { client, n, .. }: Call,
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

pub(super) fn native_answer(answer: Result<Response, ClientError>) -> Option<Answer> {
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
        Err(ClientError::Api(ApiError::Unknown)) => Some(Answer::Refused("OUTCOME_UNKNOWN".into())),
        Err(error) if is_transient(&error) => None,
        Err(error) => Some(Answer::Refused(error.to_string())),
    }
}

/// The refusal's API code.
pub(super) fn code_of(refusal: &Refusal) -> String {
    serde_json::to_value(refusal).ok().and_then(|value| value.as_str().map(str::to_owned)).unwrap_or_default()
}
