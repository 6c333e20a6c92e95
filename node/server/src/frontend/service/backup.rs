//! The front ends' interface to the backup, and to the hold after a restore.

use std::sync::Arc;

use bytes::Bytes;
use futures::future::BoxFuture;
use stakehold_actors::api::ApiError;

use super::Api;
use crate::protocol::json::backup::{BackupStatus, RestoreHold};

/// Checks no rights.
pub(crate) trait BackupSource: Send + Sync + 'static {
    /// Answers a request of the shipper.
    fn pull(&self, request: Bytes) -> BoxFuture<'static, Result<Bytes, ApiError>>;

    /// Records the last restorable point. `None` forgets it.
    fn report(&self, restorable_at: Option<u64>) -> BoxFuture<'static, Result<(), ApiError>>;

    /// According to this node's replica of the meta cell, as is [`hold`](Self::hold).
    fn status(&self) -> Option<BackupStatus>;

    fn hold(&self) -> Option<RestoreHold>;

    /// Without `force`, fails with `Held` until the payments are reconciled.
    fn resume(&self, force: bool) -> BoxFuture<'static, Result<(), ApiError>>;
}

impl Api {
    pub(crate) fn use_backup(&self, source: Arc<dyn BackupSource>) {
        self.metrics.watch_backup(self.backup.get_or_init(|| source));
    }

    pub(in crate::frontend) fn backup(&self) -> Result<&dyn BackupSource, ApiError> {
        self.backup.get().map(Arc::as_ref).ok_or(ApiError::Unavailable)
    }
}
