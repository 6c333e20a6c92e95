//! Snapshot transfer. Each chunk is acknowledged, so a transfer times out on lack of progress rather than on size, and
//! resumes after a broken connection.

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
    reached, seldom, timer,
};

/// Reply tag: continue from the offset that follows.
const MORE: u8 = 0;
/// Reply tag: installed, or refused because of a newer leader. The follower's vote follows.
const DONE: u8 = 1;

/// Stall timeouts allowed for installing a complete snapshot, or for a chunk on a congested link.
const INSTALL_STALLS: u32 = 12;
const RETRY: Duration = Duration::from_millis(100);

/// Identifies a chunk's snapshot. A partial transfer resumes only if this matches.
#[derive(Clone, PartialEq, Eq)]
struct SnapshotId {
    meta: Bytes,
    total: u64,
    hash: u64,
}

/// Hashes a snapshot in steps, yielding between them.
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

/// Wraps a disk error as a storage error, which terminates the node.
pub(super) fn disk_failed(error: io::Error) -> StorageError<Types> {
    StorageError::read_snapshot(None, <Types as RaftTypeConfig>::ErrorSource::from_error(&error))
}

async fn until(condition: impl Fn() -> bool) {
    while !condition() {
        timer::sleep(RETRY).await;
    }
}

/// Loads a snapshot's bytes if the follower can receive them.
///
/// Every attempt reads the disk, and openraft would retry constantly for a follower that is down, or that lost its data
/// and is not replaced yet. In that case this drops the body and waits for the follower before failing.
async fn read_for(links: &Links, target: RaftId, body: Body) -> Result<Bytes, StreamingError<Types>> {
    let again = |why| StreamingError::Unreachable(Unreachable::from_string(why));
    let connected = || links.mesh.connected(target.node());
    let refuses = || links.answers.refuses(target, links.timeout);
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

/// Waits for a chunk's reply, or returns `None` on timeout. The `last` chunk gets extra time for installation. Others
/// get it while they may be queued behind other groups' chunks, since resending would only lengthen the queue.
async fn answer_to(mut chunk: Call, last: bool, stall: Duration) -> Option<Result<Bytes, Lost>> {
    for _ in 0..INSTALL_STALLS {
        if let Ok(answer) = timer::timeout(stall, &mut chunk).await {
            return Some(answer);
        }
        if !last && chunk.is_overtaken() {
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
    let id = SnapshotId {
        meta: codec::encode_meta(&snapshot.meta).into(),
        total: data.len() as u64,
        hash: hash(&data).await,
    };
    let mut offset = 0u64;
    let mut moved = Instant::now();
    loop {
        if offset > 0 && seldom!("snapshot.transfer_given_up") {
            return Err(StreamingError::Unreachable(Unreachable::from_string("the snapshot transfer was given up")));
        }
        let end = (offset + links.snapshot_chunk as u64).min(id.total);
        let chunk = data.slice(offset as usize..end as usize);
        let call = links.mesh.call(target.node(), Kind::SnapshotChunk, links.group, |to| {
            codec::put_target(to, target);
            codec::put_vote(to, &vote);
            to.extend_from_slice(&(id.meta.len() as u32).to_le_bytes());
            to.extend_from_slice(&id.meta);
            to.extend_from_slice(&id.total.to_le_bytes());
            to.extend_from_slice(&id.hash.to_le_bytes());
            to.extend_from_slice(&offset.to_le_bytes());
            to.extend_from_slice(&chunk);
        });
        let last = end == id.total;
        match answer_to(call, last, links.snapshot_stall).await {
            Some(Ok(mut answer)) => match answer.try_get_u8() {
                Ok(MORE) => {
                    let wanted = answer.try_get_u64_le().unwrap_or(u64::MAX);
                    if wanted > id.total {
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
        if moved.elapsed() > links.snapshot_stall * INSTALL_STALLS {
            return Err(StreamingError::Unreachable(Unreachable::from_string("the snapshot is not being installed")));
        }
    }
}

/// A partly received snapshot.
struct Partial {
    id: SnapshotId,
    have: Vec<u8>,
    /// Running hash of the received bytes.
    hasher: Xxh3,
    /// When the last chunk arrived.
    heard: Instant,
}

impl Partial {
    /// Allocates the whole buffer up front, to avoid copying as it grows. `None` if the allocation fails.
    fn allocate(id: SnapshotId) -> Option<Self> {
        let mut have = Vec::new();
        have.try_reserve_exact(usize::try_from(id.total).ok()?).ok()?;
        Some(Self { id, have, hasher: Xxh3::new(), heard: Instant::now() })
    }
}

/// The follower's side of a snapshot transfer.
#[derive(Default)]
pub(super) struct Receiving(Mutex<Option<Partial>>);

/// What to do after a chunk.
pub(super) enum ChunkOutcome {
    /// Answer with these bytes.
    Answer(Vec<u8>),
    /// The snapshot is complete: install it and reply with [`done`].
    Install(RaftVote, Snapshot),
    /// The chunk is malformed, the hash is wrong, or the buffer cannot be allocated.
    Refuse,
}

impl Receiving {
    fn lock(&self) -> MutexGuard<'_, Option<Partial>> {
        self.0.lock().expect("no code that holds this lock panics")
    }

    /// Drops a partial snapshot after a long time without chunks. It outlasts the sender's timeout, so that a transfer
    /// can resume after a short interruption.
    pub fn forget_abandoned(&self, stall: Duration) {
        let mut guard = self.lock();
        if guard.as_ref().is_some_and(|part| part.heard.elapsed() > stall * INSTALL_STALLS) {
            *guard = None;
        }
    }

    /// Handles a chunk. `body` starts after the target id.
    pub fn take(&self, body: Bytes) -> ChunkOutcome {
        self.try_take(body).unwrap_or(ChunkOutcome::Refuse)
    }

    fn try_take(&self, mut body: Bytes) -> Option<ChunkOutcome> {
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
        let id = SnapshotId { meta, total, hash };
        let mut guard = self.lock();
        let mut part = match guard.take().filter(|part| part.id == id) {
            Some(part) => part,
            None => Partial::allocate(id)?,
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
            return Some(ChunkOutcome::Answer(answer));
        }
        if part.hasher.digest() != hash {
            return None;
        }
        Some(ChunkOutcome::Install(vote, Snapshot { meta: parsed, snapshot: Body::InMemory(part.have.into()) }))
    }
}

/// Encodes the reply to an installed snapshot.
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
            timeout: Duration::from_secs(1),
            snapshot_stall: Duration::from_secs(5),
            snapshot_chunk: 1_024,
        };
        let data = Bytes::from(vec![7; 10_000]);
        let snapshot = Snapshot { meta: SnapshotMeta::default(), snapshot: Body::InMemory(data.clone()) };
        let target = RaftId::new(NodeId(2), 0);
        let mut sent = std::pin::pin!(send(&links, target, RaftVote::new(1, target), snapshot));
        assert!(timer::timeout(Duration::from_secs(3_600), sent.as_mut()).await.is_err(), "it is tried again");
        assert!(data.is_unique(), "it is kept in memory");
        wire.0.store(true, Ordering::Relaxed);
        // Its node is back, with an empty disk.
        let snapshot = Snapshot { meta: SnapshotMeta::default(), snapshot: Body::InMemory(data.clone()) };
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
    async fn chunks_are_installed_only_if_the_hash_matches() {
        const PIECE: usize = 1_000_003;
        let data: Vec<u8> = (0..9_u32 << 20).map(|n| (n / 4_099) as u8).collect();
        let hash = hash(&data).await;
        assert_eq!(hash, xxh3_64(&data), "nodes of other versions take it in one step");
        let meta = codec::encode_meta(&SnapshotMeta::default());
        let receiving = Receiving::default();
        let send = |hash: u64| {
            let mut taken = ChunkOutcome::Refuse;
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
        assert!(
            matches!(send(hash), ChunkOutcome::Install(_, Snapshot { snapshot: Body::InMemory(body), .. }) if body == data)
        );
        assert!(matches!(send(!hash), ChunkOutcome::Refuse));
    }

    #[tokio::test(start_paused = true)]
    async fn an_abandoned_partial_snapshot_expires() {
        let (receiving, stall) = (Receiving::default(), Duration::from_secs(5));
        *receiving.lock() = Partial::allocate(SnapshotId { meta: Bytes::new(), total: 2, hash: 0 });
        timer::sleep(stall * (INSTALL_STALLS - 1)).await;
        receiving.forget_abandoned(stall);
        assert!(receiving.lock().is_some(), "its sender may go on");
        timer::sleep(stall * 2).await;
        receiving.forget_abandoned(stall);
        assert!(receiving.lock().is_none());
    }
}
