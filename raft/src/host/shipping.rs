//! Answers the requests of a [backup's shipper](crate::backup::Shipper).

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, MutexGuard},
    time::Duration,
};

use bytes::Bytes;
use futures::{StreamExt, future::join_all};
use tokio::sync::mpsc;

use super::{Host, RaftGroup};
use crate::{
    backup::protocol::{Chunk, ClusterFacts, Entry, Export, LogReply, Position, Request, Response, Wanted},
    cell_set::CellSet,
    consensus::{GroupLog, LogPosition},
    history::History,
    ids::CellId,
    limit,
    machine::Machine,
    pieces, plain,
    replica::{FrozenReplica, Replica},
    seam::Disk,
    timer,
};

/// Bytes of entries in a response, which each group's last entry may exceed.
const LOG_BYTES_MAX: usize = 8 << 20;
const PIECE_BYTES: usize = 4 << 20;
/// Snapshots that can be exported at once. A further one ends the oldest.
const EXPORTS_MAX: usize = 4;
/// An export whose next piece is not fetched for this long ends, and frees its copy of the state.
const EXPORT_IDLE: Duration = Duration::from_secs(120);

type Piece = Option<(CellId, Bytes)>;

/// The snapshots that shippers are reading, by id, oldest first.
#[derive(Default)]
pub(super) struct Exports(Mutex<Vec<(u64, mpsc::Receiver<Piece>)>>);

impl Exports {
    fn open(&self) -> MutexGuard<'_, Vec<(u64, mpsc::Receiver<Piece>)>> {
        self.0.lock().expect("no code that holds this lock panics")
    }

    /// A call that is dropped ends the export, so that no piece can be skipped.
    async fn next_piece(&self, id: u64) -> Option<Piece> {
        let (_, mut pieces) = self.open().extract_if(.., |(open, _)| *open == id).next()?;
        let piece = pieces.recv().await?;
        self.open().extend(piece.is_some().then_some((id, pieces)));
        Some(piece)
    }
}

impl<M: Machine> Host<M> {
    /// Answers a call of a [`Source`](crate::backup::Source). The response exposes the cells' whole state.
    /// `founding` tells this cluster from an earlier one with the same identity, or is 0.
    ///
    /// # Errors
    /// If the bytes are not a request that this version knows.
    pub async fn serve_backup(&self, request: &[u8], founding: u64) -> Result<Bytes, String> {
        let response = match plain::read(request)? {
            Request::Ends => Some(self.ends()),
            Request::Log(wanted) => Some(self.ship_logs(wanted).await),
            Request::BeginSnapshot { group, index_min } => self.export(group, index_min).map(Response::Snapshot),
            Request::NextPiece { export } => self.exports.next_piece(export).await.map(Response::Piece),
            Request::Volume { cell, number } => self.volume(cell, number).await.map(Response::Volume),
        };
        let (mut identity, cells) = (self.config.identity, self.config.cells);
        identity.iter_mut().rev().zip(founding.to_le_bytes()).for_each(|(byte, other)| *byte ^= other);
        let facts = ClusterFacts { identity, cells, congested_at: self.config.congested_at as u64 };
        Ok(plain::write(&(facts, response.unwrap_or(Response::Unavailable)), Vec::new()).into())
    }

    fn ends(&self) -> Response {
        let end = |cells: &CellSet<M>, applied| (cells.iter().map(Replica::id).collect(), position(applied));
        let local = self.local();
        let led = local.groups.iter().filter(|(_, group)| group.is_leader());
        Response::Ends(led.filter_map(|(id, group)| Some((*id, group.read_applied(end)?))).collect())
    }

    async fn ship_logs(&self, wanted: BTreeMap<CellId, Wanted>) -> Response {
        let local = self.local();
        let here = wanted.iter().filter_map(|(id, wanted)| Some((local.groups.get(id)?, local.logs.get(id)?, wanted)));
        let bytes_max = limit!(LOG_BYTES_MAX, miniature = 16 << 10) / here.clone().count().max(1);
        let replies = here.map(|(group, log, wanted)| async move {
            Some((group.id(), self.ship_log(group, log, *wanted, bytes_max).await?))
        });
        Response::Log(join_all(replies.collect::<Vec<_>>()).await.into_iter().flatten().collect())
    }

    async fn ship_log(
        &self,
        group: &Arc<RaftGroup<M>>,
        log: &GroupLog,
        wanted: Wanted,
        bytes_max: usize,
    ) -> Option<LogReply> {
        let after = LogPosition { term: wanted.after.term, index: wanted.after.index };
        group.engine()?.hold_log_after(after.index);
        // Read first: all that was acknowledged by now is applied after the ReadIndex round.
        let now = self.now_ms();
        let leads = wanted.follower.is_none() && group.is_leader() && group.read_index().await.is_ok();
        let (applied, stamp, splits) = group.read_applied(|cells, applied| {
            (applied, cells.iter().map(Replica::stamp).max().unwrap_or(0), cells.splits().to_vec())
        })?;
        if !leads && wanted.follower != Some(self.node()) {
            return (applied != after && log.committed_after(after, applied, 0).is_some())
                .then_some(LogReply::Available);
        }
        let Some((batches, last)) = log.committed_after(after, applied, bytes_max) else {
            return leads.then_some(LogReply::Gap);
        };
        let splits = splits.into_iter().filter(|split| (after.index + 1..=last.index).contains(&split.index));
        let splits = splits.map(|split| (split.index, Entry::Split { term: split.term, cells: split.cells }));
        let mut entries: Vec<_> =
            batches.into_iter().map(|(at, body)| (at, Entry::Batches(body))).chain(splits).collect();
        entries.sort_by_key(|(index, _)| *index);
        let (chunk, has_more) = (Chunk { after: after.index, last: position(last), entries }, last != applied);
        Some(LogReply::Entries { chunk, has_more, complete_at: (leads && !has_more).then_some(now), stamp })
    }

    fn export(&self, group: CellId, index_min: u64) -> Option<Export> {
        let id = self.world.entropy.next_u64();
        let (export, frozen) =
            self.local().groups.get(&group)?.read_applied(|cells, LogPosition { index, .. }| {
                (index >= index_min).then(|| {
                    let volumes =
                        |replica: &Replica<M>| replica.histories().into_iter().flat_map(History::hashes).collect();
                    let volumes = cells.iter().map(|replica| (replica.id(), volumes(replica))).collect();
                    let frozen: Vec<_> = cells.iter().map(|replica| (replica.id(), replica.freeze())).collect();
                    (Export { id, index, is_shared: cells.is_shared(), volumes }, frozen)
                })
            })??;
        let ((sender, pieces), disk) = (mpsc::channel(1), self.world.disk.clone());
        self.spawn(async move {
            serialise(&*disk, frozen, &sender).await;
        });
        let mut open = self.exports.open();
        if open.len() >= EXPORTS_MAX {
            open.remove(0);
        }
        open.push((id, pieces));
        Some(export)
    }
}

fn position(LogPosition { term, index }: LogPosition) -> Position {
    Position { term, index }
}

/// Returns `None` if the export was abandoned.
async fn serialise<M: Machine>(
    disk: &dyn Disk,
    cells: Vec<(CellId, FrozenReplica<M>)>,
    sender: &mpsc::Sender<Piece>,
) -> Option<()> {
    let send = |piece| async { timer::timeout(EXPORT_IDLE, sender.send(piece)).await.ok()?.ok() };
    for (cell, replica) in cells {
        let (mut parts, mut piece) = (pieces::of(disk, Arc::new(replica), FrozenReplica::snapshot), Vec::new());
        while let Some(part) = parts.next().await {
            if piece.len() >= limit!(PIECE_BYTES, miniature = 16 << 10) {
                send(Some((cell, std::mem::take(&mut piece).into()))).await?;
            }
            piece.extend_from_slice(&part);
            tokio::task::yield_now().await;
        }
        send(Some((cell, piece.into()))).await?;
    }
    send(None).await
}
