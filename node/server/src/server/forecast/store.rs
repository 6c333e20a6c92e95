//! This node's access to the forecast's records.

use std::sync::Arc;

use stakehold_actors::api::ApiError;
use stakehold_raft::{
    CellId,
    meta::{Meta, MetaCommand},
    seam::Clock,
};

use crate::server::kernel::Kernel;

#[derive(Clone)]
pub struct Store {
    pub kernel: Kernel,
    pub clock: Arc<dyn Clock>,
}

impl Store {
    /// Reads the local replica of the meta cell, which may lag.
    pub fn read<T>(&self, read: impl FnOnce(&Meta) -> T) -> Result<T, ApiError> {
        let meta = self.kernel.host.cell(CellId::META).ok_or(ApiError::Unavailable)?;
        Ok(meta.read(|replica| read(replica.machine().meta())))
    }

    /// Changes the meta cell through its leader, and returns the record's version.
    pub async fn write(&self, command: MetaCommand) -> Result<u64, ApiError> {
        self.kernel.exchange.change_meta(command).await
    }

    pub fn is_leader(&self) -> bool {
        self.kernel.host.cell(CellId::META).is_some_and(|meta| meta.is_leader())
    }
}
