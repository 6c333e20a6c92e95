//! Adapts a replica to openraft's state machine: applies committed entries, and builds and installs snapshots.
//!
//! The machine's type is erased here, so that openraft is compiled once in this crate rather than for each machine in
//! each binary.

use std::{
    fmt, io,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use bytes::Bytes;
use futures::{Stream, StreamExt, stream::BoxStream};
use openraft::{
    EntryPayload, RaftSnapshotBuilder,
    storage::{EntryResponder, RaftStateMachine},
};

use super::{
    body::Body,
    codec,
    state::LogPosition,
    types::{LogId, Membership, Payload, Snapshot, SnapshotMeta, StoredMembership, Types},
};
use crate::{
    archive::Archive,
    history::History,
    ids::CellId,
    limit,
    machine::Chunks,
    pieces, reached, seldom,
    snapshots::{SnapshotError, SnapshotMeta as StoredMeta, SnapshotStore},
    timer,
};

pub(super) type Entry = EntryPayload<Payload, Membership>;

/// Replaces a replica's state with a decoded snapshot.
pub(super) type Install = Box<dyn FnOnce(&SnapshotMeta) + Send>;

/// A replica with its machine type erased.
pub(crate) trait DynReplica: Send + Sync + 'static {
    /// The last applied entry and the membership as of that entry.
    fn applied(&self) -> (Option<LogId>, StoredMembership);
    /// Applies one entry. An error halts the replica.
    fn apply(&self, id: LogId, payload: Entry) -> Result<(), String>;
    /// Reports that the entry at `at` could not be applied.
    fn halted(&self, at: LogPosition, message: String);
    /// The snapshot metadata and a frozen copy of the current state. A halted replica returns no state.
    fn freeze(&self) -> (SnapshotMeta, Option<Box<dyn Frozen>>);
    /// Whether a snapshot would let the log be purged while a split still depends on it.
    fn holds_log(&self) -> bool {
        false
    }
    /// Reports that one history's volumes numbered below `before` are on the local disk.
    fn saved_history(&self, cell: CellId, before: u32);
    /// Decodes a snapshot without installing it.
    ///
    /// # Errors
    /// Fails if `data` is not a valid snapshot.
    fn restore(&self, data: &[u8]) -> Result<Install, String>;
}

/// A copy of the state that later entries do not affect.
pub(crate) trait Frozen: Send + Sync {
    fn snapshot(&self) -> Chunks<'_>;
    fn histories(&self) -> Vec<(CellId, &History)>;
}

/// Delay that the simulator can inject before applying entries, to model a busy CPU.
const INJECTED_DELAY: Duration = Duration::from_millis(30);

pub(crate) struct Applier {
    cell: CellId,
    replica: Arc<dyn DynReplica>,
    snapshots: SnapshotStore,
    archive: Archive,
    /// Set when a snapshot that was read for a peer turned out to be corrupt.
    damaged: Arc<AtomicBool>,
}

impl Applier {
    pub fn new(cell: CellId, replica: Arc<dyn DynReplica>, (snapshots, archive): (SnapshotStore, Archive)) -> Self {
        Self { cell, replica, snapshots, archive, damaged: Arc::default() }
    }

    /// Stores a snapshot that is being installed. The one installed at start-up is already stored and is not rewritten,
    /// since a full disk could not hold a second copy.
    async fn persist(&self, meta: &SnapshotMeta, data: &Bytes) -> Result<(), SnapshotError> {
        let meta = stored(meta);
        if self.snapshots.has(self.cell.0, &meta) {
            return self.snapshots.prune(self.cell.0).await;
        }
        let mut writer = self.snapshots.begin(self.cell.0, meta).await?;
        for chunk in chunks_of(data) {
            if let Err(error) = writer.push(chunk).await {
                writer.abandon().await?;
                return Err(error);
            }
        }
        writer.finish().await.map(|_| ())
    }
}

/// Sleeps before a retry if the disk is full. Returns any other error.
async fn wait_for_space(error: SnapshotError) -> Result<(), io::Error> {
    match error {
        SnapshotError::Io { source, .. } if source.kind() == io::ErrorKind::StorageFull => {
            reached!("snapshot.disk_full");
            timer::sleep(FULL_RETRY).await;
            Ok(())
        }
        error => Err(io::Error::other(error)),
    }
}

/// Converts metadata to the store's form. Its `membership` field holds the whole encoded `meta`.
fn stored(meta: &SnapshotMeta) -> StoredMeta {
    let last = meta.last_log_id.unwrap_or_else(|| codec::log_id(0, 0));
    let mut log_id = Vec::new();
    codec::put_log_id(&mut log_id, &last);
    StoredMeta {
        index: last.index,
        term: last.leader_id.term,
        log_id: log_id.into(),
        membership: codec::encode_meta(meta).into(),
    }
}

fn chunks_of(data: &Bytes) -> impl Iterator<Item = Bytes> + '_ {
    let chunk = limit!(256 << 10, miniature = 4 << 10);
    (0..data.len()).step_by(chunk).map(move |at| data.slice(at..(at + chunk).min(data.len())))
}

impl RaftStateMachine<Types> for Applier {
    type SnapshotData = Body;
    type SnapshotBuilder = Builder;

    async fn applied_state(&mut self) -> Result<(Option<LogId>, StoredMembership), io::Error> {
        Ok(self.replica.applied())
    }

    async fn apply<S>(&mut self, mut entries: S) -> Result<(), io::Error>
    where
        S: Stream<Item = Result<EntryResponder<Types>, io::Error>> + Unpin + Send,
    {
        if seldom!("apply.late") {
            timer::sleep(INJECTED_DELAY).await;
        }
        while let Some(next) = entries.next().await {
            let (entry, responder) = next?;
            if let Err(message) = self.replica.apply(entry.log_id, entry.payload) {
                tracing::error!(cell = %self.cell, at = %entry.log_id, %message, "the replica of this cell has halted");
                self.replica.halted(entry.log_id.into(), message.clone());
                return Err(io::Error::other(message));
            }
            if let Some(responder) = responder {
                responder.send(());
            }
        }
        Ok(())
    }

    async fn try_create_snapshot_builder(&mut self, force: bool) -> Option<Builder> {
        if !force && self.replica.holds_log() {
            reached!("split.snapshot_deferred");
            return None;
        }
        Some(self.get_snapshot_builder().await)
    }

    async fn get_snapshot_builder(&mut self) -> Builder {
        let (meta, frozen) = self.replica.freeze();
        Builder {
            cell: self.cell,
            meta,
            frozen: frozen.map(Arc::from),
            replica: self.replica.clone(),
            snapshots: self.snapshots.clone(),
            archive: self.archive.clone(),
        }
    }

    async fn install_snapshot(&mut self, meta: &SnapshotMeta, body: Body) -> Result<(), io::Error> {
        let Body::InMemory(data) = body else {
            return Err(io::Error::other("a snapshot for a peer is not installed here"));
        };
        let install = self.replica.restore(&data).map_err(io::Error::other)?;
        // An error would stop the group, so retry on a full disk. The replica merely lags in the meantime.
        while let Err(error) = self.persist(meta, &data).await {
            wait_for_space(error).await?;
        }
        install(meta);
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> Result<Option<Snapshot>, io::Error> {
        if self.damaged.swap(false, Ordering::Relaxed) {
            let builder = Box::new(self.get_snapshot_builder().await);
            return Ok(Some(Snapshot { meta: builder.meta.clone(), snapshot: Body::Rebuild(builder) }));
        }
        let at_once = self.replica.applied().0.is_none();
        let (meta, snapshot) = match self.snapshots.hold(self.cell.0).filter(|_| !at_once) {
            Some(held) => (held.meta.clone(), Body::OnDisk { held: held.into(), damaged: self.damaged.clone() }),
            // At start-up there are no entries to delay, so read the snapshot on this task.
            None => {
                let read = self.snapshots.read(self.cell.0).await;
                let Some((meta, data)) = read.map_err(io::Error::other)? else { return Ok(None) };
                reached!("snapshot.read_back");
                (meta, Body::InMemory(data.into()))
            }
        };
        let meta = codec::decode_meta(&meta.membership)
            .ok_or_else(|| io::Error::other("the snapshot's membership is unreadable"))?;
        Ok(Some(Snapshot { meta, snapshot }))
    }
}

/// Serialises a frozen state while the replica keeps applying entries.
pub(crate) struct Builder {
    cell: CellId,
    meta: SnapshotMeta,
    frozen: Option<Arc<dyn Frozen>>,
    replica: Arc<dyn DynReplica>,
    snapshots: SnapshotStore,
    archive: Archive,
}

impl fmt::Debug for Builder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Builder").field("cell", &self.cell).finish_non_exhaustive()
    }
}

/// Delay before a snapshot is retried on a full disk.
const FULL_RETRY: Duration = Duration::from_secs(1);

fn pieces_of(frozen: &Arc<dyn Frozen>, snapshots: &SnapshotStore) -> BoxStream<'static, Vec<u8>> {
    pieces::of(snapshots.disk(), frozen.clone(), |frozen| frozen.snapshot())
}

/// The whole snapshot in memory. Yields after each piece.
pub(super) async fn serialise(frozen: &Arc<dyn Frozen>, snapshots: &SnapshotStore) -> Vec<u8> {
    let (mut pieces, mut data) = (pieces_of(frozen, snapshots), Vec::new());
    while let Some(piece) = pieces.next().await {
        data.extend_from_slice(&piece);
        tokio::task::yield_now().await;
    }
    data
}

fn halted() -> io::Error {
    io::Error::other("a halted replica has no snapshot")
}

impl Builder {
    /// Replaces a corrupt snapshot and returns the new one's bytes. They are serialised from memory, since the disk may
    /// corrupt the new file too.
    pub(super) async fn rebuild(mut self) -> Result<Bytes, io::Error> {
        reached!("snapshot.mended_for_a_peer");
        let frozen = self.build().await?;
        Ok(serialise(&frozen, &self.snapshots).await.into())
    }

    /// Writes the snapshot durably and returns the frozen state.
    async fn build(&mut self) -> Result<Arc<dyn Frozen>, io::Error> {
        let frozen = self.frozen.take().ok_or_else(halted)?;
        Self::save_until_done(self.cell, &self.meta, &frozen, (&self.snapshots, &self.archive)).await?;
        for (cell, history) in frozen.histories() {
            self.replica.saved_history(cell, history.closed());
        }
        Ok(frozen)
    }

    /// An error would stop the group, so this retries on a full disk. The log merely grows in the meantime.
    pub(super) async fn save_until_done(
        group: CellId,
        meta: &SnapshotMeta,
        frozen: &Arc<dyn Frozen>,
        stores: (&SnapshotStore, &Archive),
    ) -> Result<(), io::Error> {
        while let Err(error) = Self::save(group, meta, frozen, stores).await {
            wait_for_space(error).await?;
        }
        Ok(())
    }

    /// Writes the snapshot, yielding after each piece.
    pub(super) async fn save(
        group: CellId,
        meta: &SnapshotMeta,
        frozen: &Arc<dyn Frozen>,
        (snapshots, archive): (&SnapshotStore, &Archive),
    ) -> Result<(), SnapshotError> {
        // The volumes that a snapshot refers to must be durable first, because the snapshot allows the log to be
        // purged.
        let mut volumes = Vec::new();
        for (cell, history) in frozen.histories() {
            volumes.extend(history.unsaved().map(|(number, volume)| (cell, number, volume)));
        }
        for (cell, number, volume) in volumes {
            let written = archive.write(cell.0, number, volume.clone()).await;
            written.map_err(|source| SnapshotError::Io { file: format!("volume {number}"), source })?;
        }
        let mut writer = snapshots.begin(group.0, stored(meta)).await?;
        let mut pieces = pieces_of(frozen, snapshots);
        while let Some(piece) = pieces.next().await {
            if let Err(error) = writer.push(piece.into()).await {
                writer.abandon().await?;
                return Err(error);
            }
            tokio::task::yield_now().await;
        }
        writer.finish().await?;
        reached!("snapshot.built");
        Ok(())
    }
}

impl RaftSnapshotBuilder<Types> for Builder {
    type SnapshotData = Body;

    async fn build_snapshot(&mut self) -> Result<Snapshot, io::Error> {
        self.build().await?;
        // The body can be empty: openraft calls `get_current_snapshot` when a peer needs the bytes.
        Ok(Snapshot { meta: self.meta.clone(), snapshot: Body::InMemory(Bytes::new()) })
    }
}

#[cfg(test)]
mod tests {
    use std::sync::OnceLock;

    use super::*;
    use crate::{
        cell_set::{CellSet, Split, Steps},
        consensus::{Shared, Watched, Watcher},
        disk::{Faults, MemDisk},
        ids::{NodeId, RaftId},
        machine::Stamp,
        replica::tests::{Counter, cell},
    };

    impl Watcher<Counter> for () {
        fn applied(&self, _: LogPosition, _: Steps<Counter>, _: Option<Stamp>) {}
        fn split(&self) {}
        fn restored(&self, _: LogPosition) {}
        fn halted(&self, _: LogPosition, _: String) {}
    }

    #[tokio::test]
    async fn a_group_takes_no_snapshot_while_its_log_is_the_only_copy_of_a_split() {
        let disk = MemDisk::new(1);
        let snapshots = SnapshotStore::open(Arc::new(disk.boot()), "snapshots").await.unwrap();
        let archive = Archive::open(Arc::new(disk.boot())).await.unwrap();
        let (shared, own) = (Arc::new(Shared::new(CellSet::new([cell(0), cell(1)]))), RaftId::new(NodeId(1), 0));
        let replica = Arc::new(Watched::new((CellId(0), own), shared.clone(), Arc::new(())));
        let mut applier = Applier::new(CellId(0), replica, (snapshots, archive));
        shared.write(|cells| cells.split(Split { cells: [CellId(1)].into(), voters: [own].into(), term: 1, index: 5 }));
        assert!(applier.try_create_snapshot_builder(false).await.is_none());
        shared.write(|cells| cells.complete_split(CellId(1)));
        assert!(applier.try_create_snapshot_builder(false).await.is_some());
    }

    /// A replica that only records which snapshot it installed.
    #[derive(Default)]
    struct Blank(Arc<OnceLock<LogId>>);

    impl DynReplica for Blank {
        fn applied(&self) -> (Option<LogId>, StoredMembership) {
            (self.0.get().copied(), StoredMembership::default())
        }

        fn apply(&self, _: LogId, _: Entry) -> Result<(), String> {
            Ok(())
        }

        fn halted(&self, _: LogPosition, _: String) {}

        fn freeze(&self) -> (SnapshotMeta, Option<Box<dyn Frozen>>) {
            (SnapshotMeta::default(), None)
        }

        fn saved_history(&self, _: CellId, _: u32) {}

        fn restore(&self, _: &[u8]) -> Result<Install, String> {
            let applied = self.0.clone();
            Ok(Box::new(move |meta| applied.set(meta.last_log_id.unwrap()).unwrap()))
        }
    }

    #[tokio::test]
    async fn a_snapshot_is_read_once_at_start_and_again_for_each_transfer() {
        let disk = MemDisk::new(1);
        let snapshots = SnapshotStore::open(Arc::new(disk.boot()), "snapshots").await.unwrap();
        let archive = Archive::open(Arc::new(disk.boot())).await.unwrap();
        let mut applier = Applier::new(CellId(3), Arc::new(Blank::default()), (snapshots, archive));
        let meta = SnapshotMeta { last_log_id: Some(codec::log_id(1, 9)), ..SnapshotMeta::default() };
        let state = Bytes::from_static(b"a state");
        applier.persist(&meta, &state).await.unwrap();
        // As openraft does when it starts.
        let read = applier.get_current_snapshot().await.unwrap().expect("there is one");
        applier.install_snapshot(&read.meta, read.snapshot).await.unwrap();
        disk.set_faults(Faults { fail_read: Some(1), ..Faults::default() });
        let again = applier.get_current_snapshot().await.unwrap().expect("it is still there");
        assert!(again.meta == meta);
        assert!(again.snapshot.read().await.is_err(), "only for a peer the disk is asked");
        let for_a_peer = applier.get_current_snapshot().await.unwrap().expect("it is still there");
        assert_eq!(for_a_peer.snapshot.read().await.unwrap(), Some(state));
    }
}
