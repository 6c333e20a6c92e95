//! Runs the log thread's calls to the exchange on the working thread. The log thread therefore never holds a lock that
//! matching needs, which its low priority would make dangerous.

use std::sync::{Arc, Weak};

use stakehold_actors::{
    api::{journal::JournalError, ledger_log::LogReplica},
    domain::ledger::log::SaltSecret,
    shell::Exchange,
};
use stakehold_raft::{
    CellId, Cells, NodeId,
    journal::{Page, Position},
};
use tokio::runtime::Handle;

/// Each method returns nothing once the node has stopped.
pub(super) struct Link {
    working: Handle,
    exchange: Weak<Exchange>,
}

impl Link {
    /// Call this on the working thread.
    pub fn new(exchange: &Arc<Exchange>) -> Self {
        Self { working: Handle::current(), exchange: Arc::downgrade(exchange) }
    }

    async fn run<T, F>(&self, work: impl FnOnce(Arc<Exchange>) -> F + Send + 'static) -> Option<T>
    where
        T: Send + 'static,
        F: Future<Output = Option<T>> + Send,
    {
        let exchange = self.exchange.clone();
        self.working.spawn(async move { work(exchange.upgrade()?).await }).await.ok()?
    }

    pub async fn replicas(&self, cells: Cells) -> Vec<(CellId, LogReplica)> {
        let all = move |exchange: Arc<Exchange>| async move {
            Some(cells.all().filter_map(|cell| Some((cell, exchange.ledger_log().replica(cell)?))).collect())
        };
        self.run(all).await.unwrap_or_default()
    }

    pub async fn replica(&self, cell: CellId) -> Option<LogReplica> {
        self.run(move |exchange| async move { exchange.ledger_log().replica(cell) }).await
    }

    pub async fn read(&self, cell: CellId, after: Position) -> Option<Result<Page, JournalError>> {
        self.run(move |exchange| async move { Some(exchange.ledger_log().read(cell, after).await) }).await
    }

    pub async fn open(&self, cell: CellId, secret: SaltSecret) {
        let open = move |exchange: Arc<Exchange>| async move {
            exchange.ledger_log().open(cell, secret);
            Some(())
        };
        self.run(open).await;
    }

    pub async fn ask_peer(&self, node: NodeId, cell: CellId, request: Vec<u8>) -> Option<Vec<u8>> {
        self.run(move |exchange| async move { exchange.ledger_log().ask_peer(node, cell, request).await }).await
    }
}
