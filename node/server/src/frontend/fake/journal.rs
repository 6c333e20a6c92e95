//! The fake backend's journal.

use futures::future::BoxFuture;
use stakehold_actors::api::journal::{JournalError, JournalRead};
use stakehold_raft::{
    CellId, Cells,
    journal::{Page, Position, PositionError},
};

use crate::frontend::service::backend::{ClusterInfo, JournalSource};

pub const CLUSTER: &str = "fake";
pub(crate) const OLDEST: Position = Position { sequence: 9, at: 90 };

/// One cell that reports every position as trimmed.
pub struct Trimmed;

impl JournalSource for Trimmed {
    fn cluster(&self) -> Option<ClusterInfo> {
        Some(ClusterInfo { id: CLUSTER.into(), cells: Cells::new(1).unwrap() })
    }

    fn read(&self, _: CellId, _: JournalRead) -> BoxFuture<'_, Result<Page, JournalError>> {
        Box::pin(async { Err(PositionError::Trimmed(OLDEST).into()) })
    }
}
