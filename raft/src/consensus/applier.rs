//! A replica as openraft's state machine: feeds it committed entries, saves its snapshots and installs those of peers.
//!
//! What must never be here: the machine's type. openraft is compiled once, in this crate, and not again for each machine
//! in each program that runs one.

use std::{
    fmt, io,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use bytes::Bytes;
use futures::{Stream, StreamExt};
use openraft::{
    EmptyNode, EntryPayload, RaftSnapshotBuilder,
    storage::{EntryResponder, RaftStateMachine},
};

use super::{
    body::Body,
    codec,
    state::At,
    types::{LogId, Payload, Snapshot, SnapshotMeta, StoredMembership, Types},
};
use crate::{
    archive::Archive,
    history::History,
    ids::{CellId, RaftId},
    limit,
    machine::Chunks,
    mistake, reached, seldom,
    snapshots::{SnapshotError, SnapshotMeta as StoredMeta, SnapshotStore},
    timer,
};

pub(super) type Entry = EntryPayload<Payload, RaftId, EmptyNode>;

/// Puts what a snapshot says in the place of a replica's state.
pub(super) type Install = Box<dyn FnOnce(&SnapshotMeta) + Send>;

/// A replica, whatever its machine.
pub(crate) trait Driven: Send + Sync + 'static {
    /// The last entry that was applied, and the members since then.
    fn applied(&self) -> (Option<LogId>, StoredMembership);
    /// One entry; an error message halts the replica.
    fn apply(&self, id: LogId, payload: Entry) -> Result<(), String>;
    /// This entry could not be applied.
    fn halted(&self, at: At, message: String);
    /// The state as it is now, unless the replica has halted, and what a snapshot of it is called.
    fn freeze(&self) -> (SnapshotMeta, Option<Box<dyn Frozen>>);
    /// This node's disk has all volumes of the history with lower numbers.
    fn saved_history(&self, before: u32);
    /// Reads a snapshot, without a change yet.
    ///
    /// # Errors
    /// A sentence when it is none.
    fn restore(&self, data: &[u8]) -> Result<Install, String>;
}

/// A state that applies no longer touch.
pub(crate) trait Frozen: Send + Sync {
    fn snapshot(&self) -> Chunks<'_>;
    fn history(&self) -> Option<&History>;
}

/// How long committed entries wait when a simulation asks for it: the processor has other things to do.
const LATE: Duration = Duration::from_millis(30);

pub(crate) struct Applier {
    cell: CellId,
    replica: Arc<dyn Driven>,
    snapshots: SnapshotStore,
    archive: Archive,
    /// The snapshot that was last read for a peer was damaged.
    damaged: Arc<AtomicBool>,
}

impl Applier {
    pub fn new(cell: CellId, replica: Arc<dyn Driven>, (snapshots, archive): (SnapshotStore, Archive)) -> Self {
        Self { cell, replica, snapshots, archive, damaged: Arc::default() }
    }

    /// Writes a snapshot that a peer has sent into the store. The one that a replica starts from is there, and
    /// on a full disk there would be no room for it once more.
    async fn keep(&self, meta: &SnapshotMeta, data: &Bytes) -> Result<(), SnapshotError> {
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

/// Returns when it is worth another try.
async fn await_room(error: SnapshotError) -> Result<(), io::Error> {
    match error {
        SnapshotError::Io { source, .. }
            if source.kind() == io::ErrorKind::StorageFull && !mistake!("snapshot.full_disk_ends_the_node") =>
        {
            reached!("snapshot.disk_full");
            timer::sleep(FULL_RETRY).await;
            Ok(())
        }
        error => Err(io::Error::other(error)),
    }
}

/// The description as the store keeps it: its own index and term, and all of ours as one.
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
            timer::sleep(LATE).await;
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

    async fn get_snapshot_builder(&mut self) -> Builder {
        let (meta, frozen) = self.replica.freeze();
        Builder {
            cell: self.cell,
            meta,
            frozen,
            replica: self.replica.clone(),
            snapshots: self.snapshots.clone(),
            archive: self.archive.clone(),
        }
    }

    async fn install_snapshot(&mut self, meta: &SnapshotMeta, body: Body) -> Result<(), io::Error> {
        let Body::Here(data) = body else {
            return Err(io::Error::other("a snapshot for a peer is not installed here"));
        };
        let install = self.replica.restore(&data).map_err(io::Error::other)?;
        // An error here would end the group. A full disk only means that it lags meanwhile.
        while !mistake!("install.not_kept")
            && let Err(error) = self.keep(meta, &data).await
        {
            await_room(error).await?;
        }
        install(meta);
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> Result<Option<Snapshot>, io::Error> {
        if self.damaged.swap(false, Ordering::Relaxed) {
            let builder = Box::new(self.get_snapshot_builder().await);
            return Ok(Some(Snapshot { meta: builder.meta.clone(), snapshot: Body::Anew(builder) }));
        }
        let at_once = self.replica.applied().0.is_none() || mistake!("snapshot.read_between_entries");
        let (meta, snapshot) = match self.snapshots.hold(self.cell.0).filter(|_| !at_once) {
            Some(held) => (held.meta.clone(), Body::OnDisk { held: held.into(), damaged: self.damaged.clone() }),
            // The replica starts, and has nothing else to do.
            None => {
                let read = self.snapshots.read(self.cell.0).await;
                let Some((meta, data)) = read.map_err(io::Error::other)? else { return Ok(None) };
                reached!("snapshot.read_back");
                (meta, Body::Here(data.into()))
            }
        };
        let meta = codec::decode_meta(&meta.membership)
            .ok_or_else(|| io::Error::other("the snapshot's membership is unreadable"))?;
        Ok(Some(Snapshot { meta, snapshot }))
    }
}

/// Serialises a frozen replica while applies go on.
pub(crate) struct Builder {
    cell: CellId,
    meta: SnapshotMeta,
    frozen: Option<Box<dyn Frozen>>,
    replica: Arc<dyn Driven>,
    snapshots: SnapshotStore,
    archive: Archive,
}

impl fmt::Debug for Builder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Builder").field("cell", &self.cell).finish_non_exhaustive()
    }
}

/// A snapshot is made and written in pieces of about this size.
const PIECE: usize = 64 << 10;
/// Until a snapshot that found no room on the disk is tried again.
const FULL_RETRY: Duration = Duration::from_secs(1);

fn next_piece(chunks: &mut Chunks<'_>) -> Option<Vec<u8>> {
    let mut piece = Vec::with_capacity(PIECE);
    while piece.len() < limit!(PIECE, miniature = 4 << 10)
        && let Some(chunk) = chunks.next()
    {
        piece.extend_from_slice(&chunk);
    }
    (!piece.is_empty()).then_some(piece)
}

fn halted() -> io::Error {
    io::Error::other("a halted replica has no snapshot")
}

impl Builder {
    /// Writes a snapshot in the place of a damaged one. What is returned comes from memory: a disk that has lost the one
    /// may lose the other.
    pub(super) async fn mend(mut self) -> Result<Bytes, io::Error> {
        reached!("snapshot.mended_for_a_peer");
        let frozen = self.build().await?;
        let (mut chunks, mut data) = (frozen.snapshot(), Vec::new());
        while let Some(piece) = next_piece(&mut chunks) {
            data.extend_from_slice(&piece);
            tokio::task::yield_now().await;
        }
        Ok(data.into())
    }

    /// Returns the state when its snapshot is durable.
    async fn build(&mut self) -> Result<Box<dyn Frozen>, io::Error> {
        let frozen = self.frozen.take().ok_or_else(halted)?;
        // An error here would end the group. A full disk only means that the log grows meanwhile.
        while let Err(error) = self.save(&*frozen).await {
            await_room(error).await?;
        }
        if let Some(history) = frozen.history() {
            self.replica.saved_history(history.closed());
        }
        Ok(frozen)
    }

    /// Others run in between: a piece is a few hundred microseconds of work.
    async fn save(&self, frozen: &dyn Frozen) -> Result<(), SnapshotError> {
        // What a snapshot only names must be on the disk before it is, for then the log is let go.
        for (number, volume) in frozen.history().into_iter().flat_map(History::unsaved) {
            if !mistake!("history.named_and_not_written") {
                let written = self.archive.write(self.cell.0, number, volume.clone()).await;
                written.map_err(|source| SnapshotError::Io { file: format!("volume {number}"), source })?;
            }
        }
        let mut meta = self.meta.clone();
        if let Some(last) = meta.last_log_id.as_mut().filter(|last| last.index > 0 && mistake!("snapshot.says_less")) {
            last.index -= 1;
        }
        let mut writer = self.snapshots.begin(self.cell.0, stored(&meta)).await?;
        let mut chunks = frozen.snapshot();
        while let Some(piece) = next_piece(&mut chunks) {
            if let Err(error) = writer.push(piece.into()).await {
                if !mistake!("snapshot.without_room_keeps_what_it_had") {
                    writer.abandon().await?;
                }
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
        // What it was made for is in the store; openraft asks there for the bytes when a peer needs them.
        Ok(Snapshot { meta: self.meta.clone(), snapshot: Body::Here(Bytes::new()) })
    }
}

#[cfg(test)]
mod tests {
    use std::sync::OnceLock;

    use super::*;
    use crate::disk::{Faults, MemDisk};

    /// Knows only which snapshot it has installed.
    #[derive(Default)]
    struct Blank(Arc<OnceLock<LogId>>);

    impl Driven for Blank {
        fn applied(&self) -> (Option<LogId>, StoredMembership) {
            (self.0.get().copied(), StoredMembership::default())
        }

        fn apply(&self, _: LogId, _: Entry) -> Result<(), String> {
            Ok(())
        }

        fn halted(&self, _: At, _: String) {}

        fn freeze(&self) -> (SnapshotMeta, Option<Box<dyn Frozen>>) {
            (SnapshotMeta::default(), None)
        }

        fn saved_history(&self, _: u32) {}

        fn restore(&self, _: &[u8]) -> Result<Install, String> {
            let applied = self.0.clone();
            Ok(Box::new(move |meta| applied.set(meta.last_log_id.unwrap()).unwrap()))
        }
    }

    #[tokio::test]
    async fn what_a_replica_starts_from_is_read_once_and_what_a_peer_gets_each_time() {
        let disk = MemDisk::new(1);
        let snapshots = SnapshotStore::open(Arc::new(disk.boot()), "snapshots").await.unwrap();
        let archive = Archive::open(Arc::new(disk.boot())).await.unwrap();
        let mut applier = Applier::new(CellId(3), Arc::new(Blank::default()), (snapshots, archive));
        let meta = SnapshotMeta { last_log_id: Some(codec::log_id(1, 9)), ..SnapshotMeta::default() };
        let state = Bytes::from_static(b"a state");
        applier.keep(&meta, &state).await.unwrap();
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
