//! A disk whose files stay as they are.

use std::{io, sync::Arc};

use bytes::Bytes;
use futures::future::{BoxFuture, ok};

use crate::seam::Disk;

/// Drops every change. Opening a log or a store tidies its files, which an inspection must not do.
pub(crate) struct Untouched(pub Arc<dyn Disk>);

type Done<T> = BoxFuture<'static, io::Result<T>>;

impl Disk for Untouched {
    fn create(&self, _: &str, _: u64) -> Done<()> {
        Box::pin(ok(()))
    }

    fn write(&self, _: &str, _: u64, _: Bytes, _: bool) -> Done<()> {
        Box::pin(ok(()))
    }

    fn read(&self, name: &str, offset: u64, len: u64) -> Done<Vec<u8>> {
        self.0.read(name, offset, len)
    }

    fn uncache(&self, _: &str) {}

    fn len(&self, name: &str) -> Done<u64> {
        self.0.len(name)
    }

    fn replace(&self, _: &str, _: Bytes) -> Done<()> {
        Box::pin(ok(()))
    }

    fn rename(&self, _: &str, _: &str) -> Done<()> {
        Box::pin(ok(()))
    }

    fn remove(&self, _: &str) -> Done<()> {
        Box::pin(ok(()))
    }

    fn list(&self, dir: &str) -> Done<Vec<String>> {
        self.0.list(dir)
    }

    fn syncs(&self) -> u64 {
        0
    }
}
