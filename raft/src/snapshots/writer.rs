//! Writes a snapshot file and makes it visible.

use std::sync::atomic::Ordering;

use bytes::Bytes;

use super::{
    SnapshotError, SnapshotMeta, SnapshotStore, failed,
    header::{Header, body_at},
    pieces::Pieces,
};
use crate::{limit, seal::KeyId, wal::Group};

/// Body bytes written between syncs. One large sync would delay the log's syncs.
pub(super) const SYNC_INTERVAL_BYTES: u64 = 1 << 20;

/// A snapshot being written. Dropping it leaves a temporary file, which the next [`SnapshotStore::open`] removes.
#[derive(Debug)]
pub struct Writer {
    store: SnapshotStore,
    group: Group,
    meta: SnapshotMeta,
    file: String,
    body_at: u64,
    written: u64,
    /// Number of body bytes that are durable.
    synced: u64,
    hasher: Box<blake3::Hasher>,
    /// `None` if the body is written in the clear.
    pieces: Option<Box<Pieces>>,
}

impl Writer {
    /// Appends to the body.
    ///
    /// # Errors
    /// Returns any disk error, after which the writer must be dropped or abandoned.
    pub async fn push(&mut self, chunk: Bytes) -> Result<(), SnapshotError> {
        match self.pieces.as_mut().map(|pieces| pieces.seal(&chunk, false)) {
            Some(sealed) if sealed.is_empty() => Ok(()),
            Some(sealed) => self.write(sealed.into()).await,
            None => self.write(chunk).await,
        }
    }

    async fn write(&mut self, chunk: Bytes) -> Result<(), SnapshotError> {
        self.hasher.update(&chunk);
        let offset = self.body_at + self.written;
        self.written += chunk.len() as u64;
        let sync = self.written - self.synced >= limit!(SYNC_INTERVAL_BYTES, miniature = 2 * super::BLOCK);
        self.store.disk.write(&self.file, offset, chunk, sync).await.map_err(failed(&self.file))?;
        if sync {
            self.synced = self.written;
        }
        Ok(())
    }

    /// Discards the snapshot and frees its space.
    ///
    /// # Errors
    /// Returns any disk error.
    pub async fn abandon(self) -> Result<(), SnapshotError> {
        self.store.disk.remove(&self.file).await.map_err(failed(&self.file))
    }

    /// Makes the snapshot durable and visible, then removes the group's older ones once they are no longer held.
    ///
    /// # Errors
    /// Returns any disk error. The older snapshot is never removed before the new one is durable.
    pub async fn finish(mut self) -> Result<SnapshotMeta, SnapshotError> {
        if let Some(last) = self.pieces.take().map(|mut pieces| pieces.seal(&[], true))
            && let Err(error) = self.write(last.into()).await
        {
            self.abandon().await?;
            return Err(error);
        }
        let Self { store, group, meta, file, body_at, written, hasher, .. } = self;
        let key = store.sealer.current();
        let header = Header { group, meta, key, body_at, body_len: written, hash: hasher.finalize() };
        let disk = &store.disk;
        if let Err(error) = disk.write(&file, 0, header.encode(), true).await {
            // Some file systems report a full disk only on sync. Free the space for the next attempt.
            disk.remove(&file).await.map_err(failed(&file))?;
            return Err(failed(&file)(error));
        }
        let id = (header.meta.index, header.meta.term);
        let renaming = store.lock_renames().await;
        disk.rename(&file, &store.file(group, id)).await.map_err(failed(&file))?;
        store.list(&header);
        drop(renaming);
        store.prune(group).await?;
        Ok(header.meta)
    }
}

impl SnapshotStore {
    /// Starts writing a snapshot, which is invisible until [`Writer::finish`].
    ///
    /// # Errors
    /// Returns any disk error.
    pub async fn begin(&self, group: Group, meta: SnapshotMeta) -> Result<Writer, SnapshotError> {
        let attempt = self.attempts.fetch_add(1, Ordering::Relaxed);
        let file = format!("{}/{group}-{}-{}.{attempt}.tmp", self.dir, meta.index, meta.term);
        let pieces = self.sealer.current().map(|_| self.pieces(group, (meta.index, meta.term)));
        let key_bytes = pieces.as_ref().map_or(0, |_| KeyId::BYTES);
        let body_at = body_at(meta.log_id.len() + meta.membership.len() + key_bytes);
        self.disk.create(&file, body_at).await.map_err(failed(&file))?;
        let hasher = Box::new(blake3::Hasher::new());
        Ok(Writer { store: self.clone(), group, meta, file, body_at, written: 0, synced: 0, hasher, pieces })
    }
}
