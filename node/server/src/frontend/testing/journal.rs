//! The exchange's journal, which a test can make appear trimmed.

use std::sync::atomic::{AtomicBool, Ordering};

use futures::future::BoxFuture;
use stakehold_actors::api::journal::{JournalError, JournalRead};
use stakehold_raft::{
    CellId,
    journal::{Page, Position, PositionError},
};

use crate::{
    frontend::service::backend::{ClusterInfo, JournalSource},
    server::gateway::Gateway,
};

pub const CLUSTER: &str = "tested";
pub const OLDEST: Position = Position { sequence: 9, at: 90 };

pub struct Journal {
    gateway: Gateway,
    /// Every position is before [`OLDEST`].
    pub is_trimmed: AtomicBool,
}

impl Journal {
    pub(super) fn new(gateway: Gateway) -> Self {
        Self { gateway, is_trimmed: AtomicBool::new(false) }
    }
}

impl JournalSource for Journal {
    fn cluster(&self) -> Option<ClusterInfo> {
        self.gateway.cluster()
    }

    fn read(&self, cell: CellId, read: JournalRead) -> BoxFuture<'_, Result<Page, JournalError>> {
        match self.is_trimmed.load(Ordering::Relaxed) {
            true => Box::pin(async { Err(PositionError::Trimmed(OLDEST).into()) }),
            false => self.gateway.read(cell, read),
        }
    }
}
