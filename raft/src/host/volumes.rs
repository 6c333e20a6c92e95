//! The cells' histories on this node: a volume that is missing or rotten here is fetched from another replica.
//!
//! A replica that was sent a snapshot has none of the volumes that the snapshot names. And what nobody reads for
//! years rots unseen, until the last good one is gone: so all of them are read, one after the other, now and then.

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
    machine::Machine,
    mesh::{Incoming, Kind},
    mistake, reached, timer,
};

/// How often a node looks whether there is anything to fetch or to read back.
const LOOK_EVERY: Duration = Duration::from_secs(1);
const ANSWER_WITHIN: Duration = Duration::from_secs(2);
/// Volumes are read back at 10 MB a second or less: the log's syncs need the same disk.
const PAUSE_PER_BYTE: Duration = Duration::from_nanos(100);

/// How long each peer has taken when it was last asked for a volume. One whose disk hangs is connected and answers
/// everything else: asked first, it would be waited for with each of thousands.
#[derive(Debug, Default)]
pub(super) struct Lenders(Mutex<BTreeMap<NodeId, Duration>>);

impl Lenders {
    fn took(&self) -> MutexGuard<'_, BTreeMap<NodeId, Duration>> {
        self.0.lock().expect("no code that holds this lock panics")
    }

    /// Who was never asked may be the quickest.
    fn quickest_first(&self, mut peers: Vec<NodeId>) -> Vec<NodeId> {
        let took = self.took();
        peers.sort_by_key(|peer| took.get(peer));
        peers
    }
}

impl<M: Machine> Host<M> {
    /// A closed volume of a cell's history: from memory, from the disk, or from another replica. None if there is no
    /// such, or nobody who has it answers.
    pub async fn volume(&self, cell: CellId, volume: u32) -> Option<Bytes> {
        let (must, here) = self.cell(cell)?.read(|replica| {
            let history = replica.machine().history()?;
            Some((history.hash(volume)?, history.volume(volume).cloned()))
        })?;
        if here.is_some() {
            return here;
        }
        if self.archive.has(cell.0, volume) && mistake!("history.reader_is_sent_away") {
            return self.archive.read(cell.0, volume, &must).await.ok()?;
        }
        match self.archive.read(cell.0, volume, &must).await {
            Ok(Some(body)) => return Some(body),
            Ok(None) => {}
            Err(error) => tracing::warn!(%cell, volume, %error, "a volume of the history cannot be read"),
        }
        self.fetch(cell, volume, &must).await
    }

    async fn fetch(&self, cell: CellId, volume: u32, must: &VolumeHash) -> Option<Bytes> {
        let peers = self.placement.get(&cell)?.iter().copied().filter(|node| *node != self.world.node);
        for node in self.lenders.quickest_first(peers.collect()) {
            let asked = Instant::now();
            let call = self.mesh.call(node, Kind::Volume, cell.0, |to| {
                to.extend_from_slice(&volume.to_le_bytes());
                to.extend_from_slice(must);
            });
            let answer = timer::timeout(ANSWER_WITHIN, call).await;
            self.lenders.took().insert(node, asked.elapsed());
            let Ok(Ok(body)) = answer else { continue };
            if hash(&body) != *must && !mistake!("history.any_answer_is_the_volume") {
                continue;
            }
            reached!("history.volume_fetched");
            match self.archive.write(cell.0, volume, body.clone()).await {
                Ok(()) => {}
                // It is of use to whoever asked, and will be fetched again.
                Err(error) if error.kind() == io::ErrorKind::StorageFull => {
                    tracing::warn!(%cell, volume, "the disk has no room for a volume of the history: make room");
                }
                // Nobody knows what else such a disk has not kept.
                Err(error) => {
                    self.world.fate.end(&format!("writing volume {volume} of the history of {cell}: {error}"));
                }
            }
            return Some(body);
        }
        None
    }

    /// Another replica lacks a volume.
    pub(super) fn take_volume(&self, incoming: Incoming) {
        let (cell, mut asked) = (CellId(incoming.group), incoming.body);
        let volume = asked.try_get_u32_le().ok();
        // Whoever wants another one than this replica has closed differs from it: the file here is not rotten for that.
        let own = volume.and_then(|volume| self.cell(cell)?.read(|replica| replica.machine().history()?.hash(volume)));
        let must = VolumeHash::try_from(&*asked).ok().filter(|must| own.is_none_or(|own| own == *must));
        let here = volume
            .and_then(|volume| self.cell(cell)?.read(|replica| replica.machine().history()?.volume(volume).cloned()));
        let (archive, mesh) = (self.archive.clone(), self.mesh.clone());
        let answer = async move {
            let body = match (here, volume.zip(must)) {
                (None, Some((volume, must))) => archive.read(cell.0, volume, &must).await.ok().flatten(),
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
        self.cell(cell)?.read(|replica| {
            let history = replica.machine().history()?;
            let mut volume = self.archive.first_missing(cell.0, first);
            // What is in memory need not be on the disk yet.
            while history.volume(volume).is_some() {
                volume = self.archive.first_missing(cell.0, volume + 1);
            }
            (volume < history.closed()).then_some(volume)
        })
    }

    /// Fetches what is missing from this volume on, without a pause, up to one that cannot be had or kept: that one.
    async fn fetch_from(&self, cell: CellId, first: u32) -> Option<u32> {
        loop {
            let missing = self.missing_from(cell, first)?;
            self.volume(cell, missing).await;
            if !self.archive.has(cell.0, missing) {
                return Some(missing);
            }
        }
    }

    /// Reads a volume's file, if there is one, and pauses. False if it is still not known whether that is good.
    async fn check(&self, cell: CellId, volume: u32) -> bool {
        if self.archive.has(cell.0, volume) {
            let Some(body) = self.volume(cell, volume).await else { return !self.archive.has(cell.0, volume) };
            timer::sleep(PAUSE_PER_BYTE * body.len() as u32).await;
        }
        true
    }
}

/// Fetches what is missing here. A volume that nobody can give holds up those behind it until the next look.
pub(super) async fn fetch_missing<M: Machine>(host: Weak<Host<M>>) {
    let mut next: BTreeMap<CellId, u32> = BTreeMap::new();
    loop {
        timer::sleep(LOOK_EVERY).await;
        let Some(host) = host.upgrade() else { return };
        for cell in host.groups.keys().filter(|_| !mistake!("history.never_fetched")) {
            let first = next.remove(cell).unwrap_or(0);
            if let Some(failed) = host.fetch_from(*cell, first).await {
                next.insert(*cell, failed + 1);
            }
        }
    }
}

/// Finds what is rotten: in a round when the node starts, and then as often as [the rest](super::scrub) is read back.
/// A round goes on until the next begins, since a replica that is rebuilt learns only later what its files must be.
pub(super) async fn read_back<M: Machine>(host: Weak<Host<M>>) {
    let (mut began, mut next) = (Instant::now(), BTreeMap::<CellId, u32>::new());
    loop {
        timer::sleep(LOOK_EVERY).await;
        let Some(host) = host.upgrade() else { return };
        if began.elapsed() >= host.config.scrub_every && !mistake!("history.read_back_only_once") {
            began = Instant::now();
            next.clear();
        }
        for (cell, group) in &host.groups {
            let closed = group.read(|replica| replica.machine().history().map_or(0, History::closed));
            let mut first_in_doubt = None;
            for volume in next.get(cell).copied().unwrap_or(0)..closed {
                if !host.check(*cell, volume).await {
                    first_in_doubt.get_or_insert(volume);
                }
            }
            next.insert(*cell, first_in_doubt.unwrap_or(closed));
        }
    }
}
