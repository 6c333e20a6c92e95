//! The shipper's requests to a node, and the responses. Both are postcard: append variants only.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use bytes::Bytes;
use futures::future::BoxFuture;
use serde::{Deserialize, Serialize};

use super::BackupError;
pub(crate) use super::objects::{Chunk, ClusterFacts, Entry, Position};
use crate::{
    history::VolumeHash,
    ids::{CellId, NodeId},
    machine::Stamp,
    plain, timer,
};

/// The shipper's connection to a cluster.
pub trait Source: Send + Sync + 'static {
    /// The nodes that may hold replicas.
    fn nodes(&self) -> Vec<NodeId>;

    /// Returns the result of [`Host::serve_backup`](crate::Host::serve_backup) on that node. The shipper drops a call
    /// that takes too long.
    fn call(&self, node: NodeId, request: Bytes) -> BoxFuture<'static, Result<Bytes, String>>;
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Request {
    Ends,
    /// By group. Every replica also retains its log from the wanted position on.
    Log(BTreeMap<CellId, Wanted>),
    /// Freezes the group, if the replica has applied this index.
    BeginSnapshot {
        group: CellId,
        index_min: u64,
    },
    NextPiece {
        export: u64,
    },
    Volume {
        cell: CellId,
        number: u32,
    },
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct Wanted {
    pub after: Position,
    /// The node that is to send the entries, instead of the leader.
    pub follower: Option<NodeId>,
}

/// Is sent together with the node's [`ClusterFacts`].
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Response {
    /// The cells and the applied position of each group that the node leads.
    Ends(BTreeMap<CellId, (BTreeSet<CellId>, Position)>),
    Log(BTreeMap<CellId, LogReply>),
    Snapshot(Export),
    /// The pieces of a cell are consecutive. `None` ends the snapshot.
    Piece(Option<(CellId, Bytes)>),
    Volume(Bytes),
    Unavailable,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum LogReply {
    Entries {
        chunk: Chunk,
        /// Whether further applied entries did not fit.
        has_more: bool,
        /// Set if the leader has sent all that was committed at this time.
        complete_at: Option<Stamp>,
        /// The latest stamp in the group's cells.
        stamp: Stamp,
    },
    /// The leader's log does not continue from the wanted position.
    Gap,
    /// This replica was not asked for entries, and has some.
    Available,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Export {
    pub id: u64,
    pub index: u64,
    pub is_shared: bool,
    /// Every cell, with its closed volumes.
    pub volumes: BTreeMap<CellId, Vec<(u32, VolumeHash)>>,
}

/// A [`Source`] with typed calls and a timeout.
#[derive(Clone)]
pub(super) struct Nodes {
    pub source: Arc<dyn Source>,
    pub timeout: Duration,
}

impl Nodes {
    pub async fn call_any_cluster(
        &self,
        node: NodeId,
        request: &Request,
    ) -> Result<(ClusterFacts, Response), BackupError> {
        let call = self.source.call(node, plain::write(request, Vec::new()).into());
        let bytes = timer::timeout(self.timeout, call).await.unwrap_or_else(|_| Err("it does not answer".into()));
        bytes.and_then(|bytes| plain::read(&bytes)).map_err(|why| BackupError::Source(format!("{node}: {why}")))
    }

    pub async fn call(&self, node: NodeId, cluster: ClusterFacts, request: &Request) -> Result<Response, BackupError> {
        match self.call_any_cluster(node, request).await? {
            (facts, response) if facts == cluster => Ok(response),
            _ => Err(BackupError::Source(format!("{node} belongs to another cluster than the backup"))),
        }
    }
}
