//! A backup source that remembers what it was told, for an exchange that is on hold.

use std::{future::ready, sync::Mutex};

use bytes::Bytes;
use futures::future::BoxFuture;
use stakehold_actors::api::ApiError;

use crate::{
    frontend::service::backup::BackupSource,
    protocol::json::backup::{BackupStatus, RestoreHold},
};

pub(crate) const OLD_CLUSTER: &str = "0123456789abcdef0123456789abcdef";

#[derive(Default)]
pub struct FakeBackup {
    restorable_at: Mutex<Option<u64>>,
    is_resumed: Mutex<bool>,
}

impl BackupSource for FakeBackup {
    fn pull(&self, request: Bytes) -> BoxFuture<'static, Result<Bytes, ApiError>> {
        Box::pin(ready(Ok(request)))
    }

    fn report(&self, restorable_at: Option<u64>) -> BoxFuture<'static, Result<(), ApiError>> {
        *self.restorable_at.lock().unwrap() = restorable_at;
        Box::pin(ready(Ok(())))
    }

    fn status(&self) -> Option<BackupStatus> {
        self.restorable_at.lock().unwrap().map(|restorable_at| BackupStatus { restorable_at, age_ms: 1_500 })
    }

    fn hold(&self) -> Option<RestoreHold> {
        (!*self.is_resumed.lock().unwrap()).then(|| RestoreHold { cluster: OLD_CLUSTER.into(), restored_to: 7 })
    }

    fn resume(&self, _: bool) -> BoxFuture<'static, Result<(), ApiError>> {
        *self.is_resumed.lock().unwrap() = true;
        Box::pin(ready(Ok(())))
    }
}
