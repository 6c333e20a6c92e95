//! The exchange's interface to the component that builds and signs the [ledger log](LedgerLog), which a node supplies.

use futures::future::BoxFuture;
use stakehold_raft::{CellId, NodeId, journal::Position};

use crate::domain::ledger::log::LedgerLog;

/// Answers the requests that nodes exchange about their logs. The exchange carries them as opaque bytes.
pub trait LogHandler: Send + Sync + 'static {
    /// `None` if the handler has stopped, or cannot decode the request.
    fn handle(&self, cell: CellId, request: Vec<u8>) -> BoxFuture<'static, Option<Vec<u8>>>;
}

/// A local replica, as far as the log is concerned.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogReplica {
    pub log: LedgerLog,
    /// The position after the newest record. `None` if the cell's format has no journal.
    pub end: Option<Position>,
    pub has_whole_journal: bool,
    /// Whether `journal_keep_days` is set. `None` while this node cannot tell.
    pub trims_journal: Option<bool>,
    pub leads: bool,
    /// The cell's other voters.
    pub peers: Vec<NodeId>,
}
