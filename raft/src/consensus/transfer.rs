//! Snapshots on the wire: in chunks, each answered, so that a transfer is bounded by progress and
//! not by size, and resumes where it stopped after a broken connection.

use std::{
    io,
    sync::{Mutex, MutexGuard},
    time::Duration,
};

use bytes::{Buf, Bytes};
use openraft::{
    RaftTypeConfig, StorageError,
    errors::{ErrorSource, NetworkError, StreamingError, Unreachable},
    raft::SnapshotResponse,
};
use tokio::time::Instant;
use xxhash_rust::xxh3::Xxh3;

use super::{
    body::Body,
    codec,
    network::Links,
    types::{RaftVote, Snapshot, SnapshotMeta, Types},
};
use crate::{
    ids::RaftId,
    limit,
    mesh::{Call, Kind, Lost},
    mistake, reached, seldom, timer,
};

/// "Go on from this offset."
const MORE: u8 = 0;
/// "Installed, or refused for a newer leader: here is my vote."
const DONE: u8 = 1;

/// A follower that has everything may take this many stall limits to install it, and so may a chunk on a full link.
const INSTALL_PATIENCE: u32 = 12;
const RETRY: Duration = Duration::from_millis(100);

/// Which snapshot a chunk belongs to: one that was begun is resumed only if it is the same.
#[derive(Clone, PartialEq, Eq)]
struct Whole {
    meta: Bytes,
    total: u64,
    hash: u64,
}

/// What a follower knows the whole by, taken in steps: others run in between.
async fn hash(data: &[u8]) -> u64 {
    const STEP: usize = 8 << 20;
    let mut hasher = Xxh3::new();
    for (number, step) in data.chunks(limit!(STEP, miniature = 4 << 10)).enumerate() {
        if number > 0 {
            tokio::task::yield_now().await;
        }
        hasher.update(step);
    }
    hasher.digest()
}

/// Ends the node, as any error of its disk does.
pub(super) fn disk_failed(error: io::Error) -> StorageError<Types> {
    StorageError::read_snapshot(None, <Types as RaftTypeConfig>::ErrorSource::from_error(&error))
}

async fn until(is_so: impl Fn() -> bool) {
    while !is_so() {
        timer::sleep(RETRY).await;
    }
}

/// A snapshot's bytes, if the follower is there to take them.
///
/// They are read from the disk with each try. For a follower that is away, or a voter that has lost its data and is not
/// replaced yet, that would be all the time. So this try lasts until somebody is there, and holds nothing.
async fn read_for(links: &Links, target: RaftId, body: Body) -> Result<Bytes, StreamingError<Types>> {
    let again = |why| StreamingError::Unreachable(Unreachable::from_string(why));
    let connected = || links.mesh.connected(target.node());
    let refuses = || links.answers.refuses(target, links.patience);
    if connected() {
        tokio::select! {
            biased;
            () = until(refuses) => { reached!("snapshot.not_read_in_vain"); }
            read = body.read() => return read.map_err(disk_failed)?.ok_or_else(|| again("the snapshot is damaged")),
        }
    } else {
        drop(body);
    }
    until(|| connected() && !refuses()).await;
    Err(again("the follower has only now come back"))
}

/// None, if a chunk has no answer in time. The `last` is installed first. Any other may be queued behind those of
/// other groups: if all of them began anew for that, the queue would only grow.
async fn answer_to(mut chunk: Call, last: bool, stall: Duration) -> Option<Result<Bytes, Lost>> {
    for _ in 0..INSTALL_PATIENCE {
        if let Ok(answer) = timer::timeout(stall, &mut chunk).await {
            return Some(answer);
        }
        if !last && (chunk.is_overtaken() || mistake!("transfer.sends_again_what_is_queued")) {
            break;
        }
    }
    None
}

/// Sends a snapshot and waits until it is installed.
pub(super) async fn send(
    links: &Links,
    target: RaftId,
    vote: RaftVote,
    snapshot: Snapshot,
) -> Result<SnapshotResponse<Types>, StreamingError<Types>> {
    let data = read_for(links, target, snapshot.snapshot).await?;
    let whole =
        Whole { meta: codec::encode_meta(&snapshot.meta).into(), total: data.len() as u64, hash: hash(&data).await };
    let mut offset = 0u64;
    let mut moved = Instant::now();
    loop {
        if offset > 0 && seldom!("snapshot.transfer_given_up") {
            return Err(StreamingError::Unreachable(Unreachable::from_string("the snapshot transfer was given up")));
        }
        let end = (offset + links.snapshot_chunk as u64).min(whole.total);
        let chunk = data.slice(offset as usize..end as usize);
        let call = links.mesh.call(target.node(), Kind::SnapshotChunk, links.group, |to| {
            codec::put_target(to, target);
            codec::put_vote(to, &vote);
            to.extend_from_slice(&(whole.meta.len() as u32).to_le_bytes());
            to.extend_from_slice(&whole.meta);
            to.extend_from_slice(&whole.total.to_le_bytes());
            to.extend_from_slice(&whole.hash.to_le_bytes());
            to.extend_from_slice(&offset.to_le_bytes());
            to.extend_from_slice(&chunk);
        });
        let last = end == whole.total;
        match answer_to(call, last, links.snapshot_stall).await {
            Some(Ok(mut answer)) => match answer.try_get_u8() {
                Ok(MORE) => {
                    let wanted = answer.try_get_u64_le().unwrap_or(u64::MAX);
                    if wanted > whole.total {
                        return Err(StreamingError::Network(NetworkError::from_string(
                            "a snapshot answer is unreadable",
                        )));
                    }
                    if wanted > offset {
                        moved = Instant::now();
                    }
                    offset = wanted;
                }
                Ok(DONE) => {
                    let vote = codec::take_vote(&mut answer)
                        .ok_or_else(|| NetworkError::from_string("a snapshot answer is unreadable"))?;
                    return Ok(SnapshotResponse::new(vote));
                }
                _ => return Err(StreamingError::Unreachable(Unreachable::from_string("the snapshot was refused"))),
            },
            Some(Err(_)) => timer::sleep(RETRY).await,
            None => {}
        }
        if moved.elapsed() > links.snapshot_stall && !last {
            return Err(StreamingError::Unreachable(Unreachable::from_string("the snapshot transfer does not move")));
        }
        if moved.elapsed() > links.snapshot_stall * INSTALL_PATIENCE {
            return Err(StreamingError::Unreachable(Unreachable::from_string("the snapshot is not being installed")));
        }
    }
}

/// What a follower has of a snapshot so far.
struct Part {
    whole: Whole,
    have: Vec<u8>,
    /// Of what it has.
    hasher: Xxh3,
    /// When the last piece came.
    heard: Instant,
}

impl Part {
    /// Nothing yet, with room for all of it: to grow would copy all that is there. None if there is no room.
    fn none_of(whole: Whole) -> Option<Self> {
        let mut have = Vec::new();
        have.try_reserve_exact(usize::try_from(whole.total).ok()?).ok()?;
        Some(Self { whole, have, hasher: Xxh3::new(), heard: Instant::now() })
    }
}

/// The snapshot that a follower is being sent.
#[derive(Default)]
pub(super) struct Receiving(Mutex<Option<Part>>);

/// What to do after a chunk.
pub(super) enum Taken {
    /// Answer with these bytes.
    Answer(Vec<u8>),
    /// It is complete: install it and answer with [`done`].
    Install(RaftVote, Snapshot),
    /// Not understood.
    Refuse,
}

impl Receiving {
    fn lock(&self) -> MutexGuard<'_, Option<Part>> {
        self.0.lock().expect("no code that holds this lock panics")
    }

    /// Forgets a snapshot of which nothing has come for long. Not as soon as its sender gives up: after a short break
    /// it goes on where it stopped.
    pub fn forget_abandoned(&self, stall: Duration) {
        let mut guard = self.lock();
        if guard.as_ref().is_some_and(|part| part.heard.elapsed() > stall * INSTALL_PATIENCE) {
            *guard = None;
        }
    }

    /// Takes a chunk; `body` follows the target.
    pub fn take(&self, body: Bytes) -> Taken {
        self.try_take(body).unwrap_or(Taken::Refuse)
    }

    fn try_take(&self, mut body: Bytes) -> Option<Taken> {
        let vote = codec::take_vote(&mut body)?;
        let meta_len = body.try_get_u32_le().ok()? as usize;
        if meta_len > body.len() {
            return None;
        }
        let meta = body.split_to(meta_len);
        let parsed: SnapshotMeta = codec::decode_meta(&meta)?;
        let total = body.try_get_u64_le().ok()?;
        let hash = body.try_get_u64_le().ok()?;
        let offset = body.try_get_u64_le().ok()?;
        let whole = Whole { meta, total, hash };
        let mut guard = self.lock();
        let goes_on = |part: &Part| part.whole == whole || mistake!("transfer.two_in_one");
        let mut part = match guard.take().filter(goes_on) {
            Some(part) => part,
            None => Part::none_of(whole)?,
        };
        part.heard = Instant::now();
        if offset == part.have.len() as u64 && offset + body.len() as u64 <= total {
            part.have.extend_from_slice(&body);
            part.hasher.update(&body);
        }
        let have = part.have.len() as u64;
        if have < total {
            *guard = Some(part);
            let mut answer = vec![MORE];
            answer.extend_from_slice(&have.to_le_bytes());
            return Some(Taken::Answer(answer));
        }
        if part.hasher.digest() != hash && !mistake!("transfer.two_in_one") {
            return None;
        }
        Some(Taken::Install(vote, Snapshot { meta: parsed, snapshot: Body::Here(part.have.into()) }))
    }
}

/// The answer when a snapshot is installed.
pub(super) fn done(response: &SnapshotResponse<Types>) -> Vec<u8> {
    let mut answer = vec![DONE];
    codec::put_vote(&mut answer, &response.vote);
    answer
}

#[cfg(test)]
mod tests {
    use std::sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    };

    use xxhash_rust::xxh3::xxh3_64;

    use super::*;
    use crate::{
        ids::NodeId,
        mesh::Mesh,
        seam::{Class, Transport},
    };

    #[derive(Default)]
    struct Wire(AtomicBool);

    impl Transport for Wire {
        fn send(&self, _to: NodeId, _class: Class, _frame: Bytes) -> bool {
            false
        }

        fn connected(&self, _to: NodeId) -> bool {
            self.0.load(Ordering::Relaxed)
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_snapshot_for_a_follower_that_is_away_is_not_read_again_until_it_is_there() {
        let wire = Arc::new(Wire::default());
        let links = Links {
            mesh: Arc::new(Mesh::new(wire.clone(), Arc::default(), 4, 0)),
            group: 0,
            answers: Arc::default(),
            heartbeat: Duration::from_millis(100),
            patience: Duration::from_secs(1),
            snapshot_stall: Duration::from_secs(5),
            snapshot_chunk: 1_024,
        };
        let data = Bytes::from(vec![7; 10_000]);
        let snapshot = Snapshot { meta: SnapshotMeta::default(), snapshot: Body::Here(data.clone()) };
        let target = RaftId::new(NodeId(2), 0);
        let mut sent = std::pin::pin!(send(&links, target, RaftVote::new(1, target), snapshot));
        assert!(timer::timeout(Duration::from_secs(3_600), sent.as_mut()).await.is_err(), "it is tried again");
        assert!(data.is_unique(), "it is kept in memory");
        wire.0.store(true, Ordering::Relaxed);
        // Its node is back, with an empty disk.
        let snapshot = Snapshot { meta: SnapshotMeta::default(), snapshot: Body::Here(data.clone()) };
        let mut next = std::pin::pin!(send(&links, target, RaftVote::new(1, target), snapshot));
        for _ in 0..1_000 {
            links.answers.refused(target, links.answers.sending(1));
            let either = futures::future::select(sent.as_mut(), next.as_mut());
            assert!(timer::timeout(RETRY, either).await.is_err(), "it is tried again");
            assert!(data.is_unique(), "it is being sent");
        }
        assert!(matches!(sent.await, Err(StreamingError::Unreachable(_))));
    }

    #[tokio::test]
    async fn what_comes_in_pieces_is_taken_as_a_whole_or_not_at_all() {
        const PIECE: usize = 1_000_003;
        let data: Vec<u8> = (0..9_u32 << 20).map(|n| (n / 4_099) as u8).collect();
        let hash = hash(&data).await;
        assert_eq!(hash, xxh3_64(&data), "nodes of other versions take it in one step");
        let meta = codec::encode_meta(&SnapshotMeta::default());
        let receiving = Receiving::default();
        let send = |hash: u64| {
            let mut taken = Taken::Refuse;
            for (number, piece) in data.chunks(PIECE).enumerate() {
                let mut body = Vec::new();
                codec::put_vote(&mut body, &RaftVote::new(1, RaftId::new(NodeId(2), 0)));
                body.extend_from_slice(&(meta.len() as u32).to_le_bytes());
                body.extend_from_slice(&meta);
                for field in [data.len() as u64, hash, (number * PIECE) as u64] {
                    body.extend_from_slice(&field.to_le_bytes());
                }
                body.extend_from_slice(piece);
                taken = receiving.take(body.into());
            }
            taken
        };
        assert!(matches!(send(hash), Taken::Install(_, Snapshot { snapshot: Body::Here(body), .. }) if body == data));
        assert!(matches!(send(!hash), Taken::Refuse));
    }

    #[tokio::test(start_paused = true)]
    async fn what_came_of_an_abandoned_snapshot_is_forgotten_after_a_while() {
        let (receiving, stall) = (Receiving::default(), Duration::from_secs(5));
        *receiving.lock() = Part::none_of(Whole { meta: Bytes::new(), total: 2, hash: 0 });
        timer::sleep(stall * (INSTALL_PATIENCE - 1)).await;
        receiving.forget_abandoned(stall);
        assert!(receiving.lock().is_some(), "its sender may go on");
        timer::sleep(stall * 2).await;
        receiving.forget_abandoned(stall);
        assert!(receiving.lock().is_none());
    }
}
