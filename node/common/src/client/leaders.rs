//! Tracks which node leads each cell.
//!
//! Each node is asked only about itself, so a response never supplies an address.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use futures::future::join_all;
use stakehold_actors::domain::types::MarketId;
use stakehold_raft::CellId;
use tokio::{
    task::JoinSet,
    time::{sleep, timeout},
};

use super::{ClientError, HttpClient, Target};
use crate::protocol::endpoints;

const POLL_INTERVAL: Duration = Duration::from_secs(1);
const POLL_TIMEOUT: Duration = Duration::from_secs(2);

/// The leaders among a target's nodes. They are hints: a node forwards the calls for a cell that it does not lead.
///
/// Each node is polled once a second while there are look-ups. Clones share the polling, which ends with the last one.
#[derive(Clone, Debug)]
pub struct Leaders {
    shared: Arc<Shared>,
    _pollers: Arc<JoinSet<()>>,
}

#[derive(Debug)]
struct Shared {
    urls: Vec<String>,
    clients: Vec<HttpClient>,
    table: Mutex<Table>,
}

/// Nodes are identified by their index in [`Target::nodes`].
#[derive(Debug, Default)]
struct Table {
    leaders: BTreeMap<CellId, usize>,
    /// The nodes whose last poll failed.
    silent: Vec<usize>,
    lookups: u64,
}

/// How suitable a node is for a call, best first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Rank {
    Leader,
    Other,
    Silent,
}

impl Leaders {
    /// Starts to poll the HTTP addresses in [`Target::nodes`]. Requires a tokio runtime.
    ///
    /// # Errors
    /// When an address or the CA is not usable.
    pub fn watch(target: &Target) -> Result<Self, ClientError> {
        let urls: Vec<String> = target.nodes.iter().map(|node| node.http.clone()).collect();
        let client = |url: &String| HttpClient::new(&Target { http: url.clone(), token: None, ..target.clone() });
        let clients = urls.iter().map(client).collect::<Result<_, _>>()?;
        let shared = Arc::new(Shared { urls, clients, table: Mutex::default() });
        // One task per node, so that a frozen node does not delay the news of its successor.
        let pollers = (0..target.nodes.len()).map(|node| shared.clone().keep_polling(node)).collect();
        Ok(Self { shared, _pollers: Arc::new(pollers) })
    }

    /// Polls all nodes now, which takes at most 2 s.
    pub async fn refresh(&self) {
        join_all((0..self.shared.clients.len()).map(|node| self.shared.poll(node))).await;
    }

    /// The index in [`Target::nodes`] of the market's leader, if it is known. Does no I/O.
    pub fn of(&self, market: MarketId) -> Option<usize> {
        self.look_up().leader(market)
    }

    pub(super) fn rank(&self, node: usize, market: Option<MarketId>) -> Rank {
        self.look_up().rank(node, market)
    }

    pub(super) fn watches(&self, target: &Target) -> bool {
        target.nodes.iter().map(|node| &node.http).eq(&self.shared.urls)
    }

    fn look_up(&self) -> MutexGuard<'_, Table> {
        let mut table = self.shared.table();
        table.lookups += 1;
        table
    }
}

impl Shared {
    async fn keep_polling(self: Arc<Self>, node: usize) {
        let mut seen = None;
        loop {
            let lookups = self.table().lookups;
            if seen.replace(lookups) != Some(lookups) {
                self.poll(node).await;
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    async fn poll(&self, node: usize) {
        let led = timeout(POLL_TIMEOUT, cells_led_by(&self.clients[node])).await;
        self.table().record(node, led.ok().and_then(Result::ok));
    }

    fn table(&self) -> MutexGuard<'_, Table> {
        self.table.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Table {
    /// Replaces what is known of a node. If two nodes claim a cell, the later claim wins.
    fn record(&mut self, node: usize, led: Option<Vec<CellId>>) {
        self.leaders.retain(|_, leader| *leader != node);
        self.silent.retain(|silent| *silent != node);
        match led {
            Some(cells) => self.leaders.extend(cells.into_iter().map(|cell| (cell, node))),
            None => self.silent.push(node),
        }
    }

    fn leader(&self, market: MarketId) -> Option<usize> {
        self.leaders.get(&CellId(market.cell()?)).copied()
    }

    fn rank(&self, node: usize, market: Option<MarketId>) -> Rank {
        if market.and_then(|market| self.leader(market)) == Some(node) {
            Rank::Leader
        } else if self.silent.contains(&node) {
            Rank::Silent
        } else {
            Rank::Other
        }
    }
}

pub(super) async fn cells_led_by(node: &HttpClient) -> Result<Vec<CellId>, ClientError> {
    let led = node.send(endpoints::node::LEADERS).await?;
    Ok(led.cells.into_iter().map(CellId).collect())
}

#[cfg(test)]
mod tests {
    use super::{Rank::*, *};

    #[test]
    fn the_latest_claim_wins_and_a_silent_node_comes_last() {
        let mut table = Table::default();
        for (node, led, ranks) in [
            (0, Some(4), [Leader, Other]),
            (1, Some(4), [Other, Leader]),
            (0, Some(5), [Other, Leader]),
            (1, None, [Other, Silent]),
            (1, Some(5), [Other, Other]),
        ] {
            table.record(node, led.map(|cell| vec![CellId(cell)]));
            assert_eq!([0, 1].map(|node| table.rank(node, Some(MarketId::new(4, 1)))), ranks);
        }
    }
}
