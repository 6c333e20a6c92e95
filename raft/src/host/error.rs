//! Errors of the host and its groups.

use thiserror::Error;

use crate::ids::{CellId, NodeId};

/// Why a host did not start.
#[derive(Debug, Error)]
pub enum HostError {
    #[error("the log in the data directory cannot be opened: {0}")]
    Log(String),
    #[error("the snapshots in the data directory cannot be opened: {0}")]
    Snapshots(String),
    #[error(
        "cell {cell} cannot be read from the data directory ({reason}): look at its disk, then start this node again"
    )]
    Cell { cell: CellId, reason: String },
    #[error(
        "cell {cell} is not whole ({why}), and no other node has it: move the data directory aside, and restore it from a backup"
    )]
    OnlyReplica { cell: CellId, why: String },
    #[error(
        "{missing} is missing from the data directory: mount or restore it; only if the cluster is ready without this node, empty its data directory and let it rejoin"
    )]
    HalfMissing { missing: &'static str },
    #[error("the replication settings do not fit together: {0}")]
    Config(String),
}

/// Why a proposal returned no verdict.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum ProposeError {
    /// Nothing was proposed: the queue of the cell is full. Retry after a moment.
    #[error("cell {0} has too much waiting; try again in a moment")]
    Busy(CellId),
    /// Nothing was proposed. Retry at the leader, if it is known.
    #[error("this node does not lead the cell")]
    NotLeader { leader: Option<NodeId> },
    /// Leadership changed while the command was in flight, so it may or may not be committed. Retry with the same
    /// reference.
    #[error("the outcome is not known; ask again with the same reference")]
    Unknown,
    /// This replica of the cell has stopped at an entry it could not apply.
    #[error("this replica of the cell has halted; see the cluster's status")]
    Halted,
}

/// Why a linearizable read failed.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum ReadError {
    #[error("this node does not lead the cell")]
    NotLeader { leader: Option<NodeId> },
    #[error("no quorum confirmed that this node still leads")]
    NoQuorum,
    #[error("this replica of the cell has halted; see the cluster's status")]
    Halted,
}

/// Why a request to another node failed.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum RequestError {
    #[error("{0} is not connected")]
    NotConnected(NodeId),
    #[error("too many requests to {0} are under way")]
    Busy(NodeId),
    /// The connection broke or the deadline passed. The request may or may not have been executed.
    #[error("no answer from {0}; it may or may not have been carried out")]
    NoAnswer(NodeId),
    #[error("{0} cannot answer this")]
    Refused(NodeId),
    /// The request was executed, but its reply exceeds the mesh's message size limit.
    #[error("the answer of {0} is too large to be sent")]
    TooLarge(NodeId),
}

/// Why a subscription returned no effects.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
pub enum EffectsError {
    /// The effects of this many entries were missed. Read the state again, then continue.
    #[error("{0} entries were missed: read the state again")]
    Lagged(u64),
    #[error("the cell has stopped")]
    Closed,
}
