//! Serves the shipper, and keeps the last restorable point in the meta cell, where it outlasts restarts.

use std::sync::Arc;

use bytes::Bytes;
use futures::future::BoxFuture;
use stakehold_actors::api::ApiError;
use stakehold_raft::{CellId, meta::MetaCommand, seam::Clock};

use super::{forecast, kernel::Kernel};
use crate::{
    frontend::service::backup::BackupSource,
    protocol::json::backup::{BackupStatus, RestoreHold},
    sys::threads::hop,
};

const SPACE: &str = "backup";
/// The value is a little-endian `u64`.
const KEY: &[u8] = b"restorable_at";

/// The meta cell's spaces that describe the old cluster, and that a restored one starts without.
pub const SPACES_NOT_RESTORED: [&str; 3] = [SPACE, forecast::NODE_SPACES[0], forecast::NODE_SPACES[1]];

pub(super) struct Backup {
    pub kernel: Kernel,
    pub clock: Arc<dyn Clock>,
}

impl BackupSource for Backup {
    fn pull(&self, request: Bytes) -> BoxFuture<'static, Result<Bytes, ApiError>> {
        let exchange = self.kernel.exchange.clone();
        let unknown = |_| ApiError::Invalid("The body is no request that this node's version knows.".into());
        hop::call(async move { exchange.serve_backup(&request).await.map_err(unknown) })
    }

    fn report(&self, restorable_at: Option<u64>) -> BoxFuture<'static, Result<(), ApiError>> {
        let (exchange, space, key) = (self.kernel.exchange.clone(), SPACE.into(), KEY.into());
        let command = match restorable_at {
            Some(at) => MetaCommand::Put { space, key, value: at.to_le_bytes().into(), expect: None },
            None => MetaCommand::Remove { space, key },
        };
        hop::call(async move { exchange.change_meta(command).await.map(drop) })
    }

    fn status(&self) -> Option<BackupStatus> {
        let meta = self.kernel.host.cell(CellId::META)?;
        let bytes = meta.read(|replica| replica.machine().meta().record(SPACE, KEY)?.value[..].try_into().ok())?;
        let restorable_at = u64::from_le_bytes(bytes);
        Some(BackupStatus { restorable_at, age_ms: self.clock.now_ms().saturating_sub(restorable_at) })
    }

    fn hold(&self) -> Option<RestoreHold> {
        self.kernel.exchange.hold().map(|hold| RestoreHold { cluster: hold.cluster, restored_to: hold.at })
    }

    fn resume(&self, force: bool) -> BoxFuture<'static, Result<(), ApiError>> {
        let exchange = self.kernel.exchange.clone();
        hop::call(async move { if force { exchange.resume().await } else { exchange.resume_if_reconciled().await } })
    }
}
