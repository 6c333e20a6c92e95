//! Keeps the local archive complete by fetching missing or corrupt volumes from other replicas.
//!
//! A snapshot refers to volumes but does not contain them, so a replica must fetch them after installing one. All
//! volumes are also scrubbed periodically, since corruption of unread data could go unnoticed until no good copy is
//! left.

use std::{
    collections::BTreeMap,
    io,
    sync::{Mutex, MutexGuard, Weak},
    time::Duration,
};

use bytes::{Buf, Bytes};
use tokio::time::Instant;

use super::Host;
use crate::{
    history::{History, VolumeHash, hash},
    ids::{CellId, NodeId},
    journal,
    machine::Machine,
    mesh::{Incoming, Kind},
    reached, timer,
};

/// Interval between checks for volumes to fetch or scrub.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
const REPLY_TIMEOUT: Duration = Duration::from_secs(2);
/// A journal volume is four times as large as the others.
const JOURNAL_REPLY_TIMEOUT: Duration = Duration::from_secs(8);
/// Limits scrubbing to 10 MB/s, because the log's syncs share the disk.
pub(super) const PAUSE_PER_BYTE: Duration = Duration::from_nanos(100);

/// The duration of the last volume request to each peer. A peer with a hung disk looks healthy otherwise, and trying it
/// first would cost a timeout for each of thousands of volumes.
#[derive(Debug, Default)]
pub(super) struct FetchLatencies(Mutex<BTreeMap<NodeId, Duration>>);

impl FetchLatencies {
    fn took(&self) -> MutexGuard<'_, BTreeMap<NodeId, Duration>> {
        self.0.lock().expect("no code that holds this lock panics")
    }

    /// Sorts peers by latency, with untried ones first.
    fn quickest_first(&self, mut peers: Vec<NodeId>) -> Vec<NodeId> {
        let took = self.took();
        peers.sort_by_key(|peer| took.get(peer));
        peers
    }
}

impl<M: Machine> Host<M> {
    /// Reads a closed volume of a cell's history from memory, the disk or another replica. `None` if it does not exist
    /// or no replica supplies it.
    pub async fn volume(&self, cell: CellId, volume: u32) -> Option<Bytes> {
        let (expected, here) = self.look_up(cell, volume)?;
        if here.is_some() {
            return here;
        }
        match self.archive.read(cell.0, volume, &expected).await {
            Ok(Some(body)) => return Some(body),
            Ok(None) => {}
            Err(error) => tracing::warn!(%cell, volume, %error, "a volume of the history cannot be read"),
        }
        self.fetch(cell, volume, &expected).await
    }

    /// A closed volume's hash, and its bytes if they are in memory.
    fn look_up(&self, cell: CellId, volume: u32) -> Option<(VolumeHash, Option<Bytes>)> {
        let find = |history: &History| Some((history.hash(volume)?, history.volume(volume).cloned()));
        self.local().held.get(&cell)?.read(|replica| replica.histories().into_iter().find_map(find))
    }

    async fn fetch(&self, cell: CellId, volume: u32, expected: &VolumeHash) -> Option<Bytes> {
        let peers = self.replicas_of(cell).into_iter().filter(|node| *node != self.world.node);
        for node in self.fetch_latencies.quickest_first(peers.collect()) {
            let asked = Instant::now();
            let call = self.mesh.call(node, Kind::Volume, cell.0, |to| {
                to.extend_from_slice(&volume.to_le_bytes());
                to.extend_from_slice(expected);
            });
            let timeout = if volume < journal::FIRST_VOLUME { REPLY_TIMEOUT } else { JOURNAL_REPLY_TIMEOUT };
            let answer = timer::timeout(timeout, call).await;
            self.fetch_latencies.took().insert(node, asked.elapsed());
            let Ok(Ok(body)) = answer else { continue };
            if hash(&body) != *expected {
                continue;
            }
            reached!("history.volume_fetched");
            self.store_volume(cell, volume, body.clone()).await;
            return Some(body);
        }
        None
    }

    /// Writes a verified volume. Returns whether that succeeded.
    pub(super) async fn store_volume(&self, cell: CellId, volume: u32, body: Bytes) -> bool {
        match self.archive.write(cell.0, volume, body).await {
            Ok(()) => return true,
            // The caller can still use the volume, and it will be written again later.
            Err(error) if error.kind() == io::ErrorKind::StorageFull => {
                tracing::warn!(%cell, volume, "the disk has no room for a volume of the history: make room");
            }
            // A disk that fails a write may have lost other data too.
            Err(error) => self.world.fate.end(&format!("writing volume {volume} of the history of {cell}: {error}")),
        }
        false
    }

    /// Handles a peer's request for a volume.
    pub(super) fn handle_volume_request(&self, incoming: Incoming) {
        let (cell, mut asked) = (CellId(incoming.group), incoming.body);
        let volume = asked.try_get_u32_le().ok();
        // A different hash means that the replicas have diverged. It must not mark the local file as corrupt.
        let (own, here) = volume.and_then(|volume| self.look_up(cell, volume)).unzip();
        let expected = VolumeHash::try_from(&*asked).ok().filter(|expected| own.is_none_or(|own| own == *expected));
        let (archive, mesh) = (self.archive.clone(), self.mesh.clone());
        let answer = async move {
            let body = match (here.flatten(), volume.zip(expected)) {
                (None, Some((volume, expected))) => archive.read(cell.0, volume, &expected).await.ok().flatten(),
                (here, _) => here,
            };
            mesh.reply(incoming.reply, |to| to.extend_from_slice(body.as_deref().unwrap_or_default()));
        };
        // The task that polls answers lives as long as the host.
        let _ = self.answers.send(Box::pin(answer));
    }

    /// A volume of the cell's history that should be on this node's disk and is not, if there is one.
    pub fn missing_volume(&self, cell: CellId) -> Option<u32> {
        self.missing_from(cell, 0)
    }

    fn missing_from(&self, cell: CellId, first: u32) -> Option<u32> {
        let missing = |history: &History| {
            let mut volume = self.archive.first_missing(cell.0, first.max(history.first));
            // A volume that is still in memory need not be on disk yet.
            while history.volume(volume).is_some() {
                volume = self.archive.first_missing(cell.0, volume + 1);
            }
            (volume < history.closed()).then_some(volume)
        };
        self.local().held.get(&cell)?.read(|replica| replica.histories().into_iter().find_map(missing))
    }

    /// Deletes the files of trimmed journal volumes. The trim is committed, so a restart applies it again.
    async fn delete_trimmed(&self, cell: CellId) {
        let oldest = self
            .local()
            .held
            .get(&cell)
            .and_then(|group| group.read(|replica| Some(replica.machine().journal()?.history().first)));
        if let Some(oldest) = oldest
            && let Err(error) = self.archive.trim(cell.0, oldest).await
        {
            self.world.fate.end(&format!("deleting a journal volume of {cell}: {error}"));
        }
    }

    /// Fetches missing volumes from `first` on, unthrottled. Stops at and returns one that cannot be fetched or stored.
    async fn fetch_from(&self, cell: CellId, first: u32) -> Option<u32> {
        loop {
            let missing = self.missing_from(cell, first)?;
            self.volume(cell, missing).await;
            if !self.archive.has(cell.0, missing) {
                return Some(missing);
            }
        }
    }

    /// Verifies a volume's file, if present, and sleeps to limit the read rate. Returns false if the check was
    /// inconclusive.
    async fn check(&self, cell: CellId, volume: u32) -> bool {
        if self.archive.has(cell.0, volume) {
            let Some(body) = self.volume(cell, volume).await else { return !self.archive.has(cell.0, volume) };
            timer::sleep(PAUSE_PER_BYTE * body.len() as u32).await;
        }
        true
    }
}

/// Periodically fetches missing volumes. An unavailable one delays those after it until the next interval.
pub(super) async fn fetch_missing<M: Machine>(host: Weak<Host<M>>) {
    let mut next: BTreeMap<CellId, u32> = BTreeMap::new();
    loop {
        timer::sleep(CHECK_INTERVAL).await;
        let Some(host) = host.upgrade() else { return };
        for cell in host.local().held.keys() {
            host.delete_trimmed(*cell).await;
            let first = next.remove(cell).unwrap_or(0);
            if let Some(failed) = host.fetch_from(*cell, first).await {
                next.insert(*cell, failed + 1);
            }
        }
    }
}

/// Scrubs all volumes at start-up, and then as often as [the log and snapshots](super::scrub). A pass stays open until
/// the next starts, because a rebuilt replica learns the expected hashes only later.
pub(super) async fn scrub_volumes<M: Machine>(host: Weak<Host<M>>) {
    let (mut began, mut next) = (Instant::now(), BTreeMap::<(CellId, usize), u32>::new());
    loop {
        timer::sleep(CHECK_INTERVAL).await;
        let Some(host) = host.upgrade() else { return };
        if began.elapsed() >= host.config.scrub_every {
            began = Instant::now();
            next.clear();
        }
        for (cell, group) in &host.local().held {
            let ranges: Vec<_> = group
                .read(|replica| replica.histories().iter().map(|history| (history.first, history.closed())).collect());
            for (history, (first, closed)) in ranges.into_iter().enumerate() {
                let next = next.entry((*cell, history)).or_default();
                let mut first_in_doubt = None;
                for volume in first.max(*next)..closed {
                    if !host.check(*cell, volume).await {
                        first_in_doubt.get_or_insert(volume);
                    }
                }
                *next = first_in_doubt.unwrap_or(closed);
            }
        }
    }
}
