//! A backup's bases and restorable periods. Reading them takes a few objects, however long the log is.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use bytes::Bytes;

use super::{
    BackupError, Store,
    envelope::damaged,
    objects::{Base, HEAD, Head, LogObject, Objects, Start, base_name, log_name, piece_name, volume_name},
};
use crate::{
    history::{self, VolumeHash},
    ids::{CellId, Cells},
    machine::{Machine, Stamp},
    replica::Replica,
    seal::{KeyId, Sealer},
};

/// A backup as it was when it was opened. A shipper may append to it meanwhile.
#[derive(Debug)]
pub struct Catalog {
    pub(super) objects: Objects,
    pub(super) start: Start,
    pub(super) bases: BTreeMap<u64, Base>,
    /// The key of each encrypted base, and so of its snapshots and volumes.
    base_keys: BTreeMap<u64, KeyId>,
    /// With its number.
    pub(super) last_log: Option<(u64, LogObject)>,
    periods: Vec<Period>,
}

/// A time without gaps in the log. Every point in it can be restored.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Period {
    pub from: Stamp,
    pub to: Stamp,
    /// The numbers of its bases, ascending. Never empty.
    pub bases: Vec<u64>,
    /// The number of its last log object.
    pub last_log: u64,
}

impl Catalog {
    /// # Errors
    /// If the store fails or holds no backup, or one of the objects that this reads is missing or damaged.
    pub async fn open(store: Arc<dyn Store>) -> Result<Self, BackupError> {
        Self::open_sealed(store, Sealer::default()).await
    }

    /// As [`open`](Self::open), for a backup whose objects may be encrypted.
    ///
    /// # Errors
    /// Also if `sealer` lacks the key of an object.
    pub async fn open_sealed(store: Arc<dyn Store>, sealer: Sealer) -> Result<Self, BackupError> {
        let (objects, start) = Objects::open(store, sealer).await?;
        let head: Head = objects.get(HEAD).await?;
        // Before the log, so that every base finds its log objects.
        let (mut bases, mut base_keys) = (BTreeMap::new(), BTreeMap::new());
        for number in start.base.. {
            match objects.find_with_key::<Base>(&base_name(number)).await? {
                Some((base, key)) => {
                    bases.insert(number, base);
                    base_keys.extend(key.map(|key| (number, key)));
                }
                None if number <= head.base => return Err(BackupError::Missing { object: base_name(number) }),
                None => break,
            }
        }
        let known = bases.values().map(|base| base.last_log).fold(head.log, u64::max);
        let mut last_log = None;
        for number in known.max(1).. {
            match objects.find::<LogObject>(&log_name(number)).await? {
                Some(object) => last_log = Some((number, object)),
                None if number == known => return Err(BackupError::Missing { object: log_name(number) }),
                None => break,
            }
        }
        let mut catalog = Self { objects, start, bases, base_keys, last_log, periods: Vec::new() };
        catalog.periods = catalog.find_periods().await?;
        Ok(catalog)
    }

    /// Walks back from chain to chain. Each ends just before the first object of the next.
    async fn find_periods(&self) -> Result<Vec<Period>, BackupError> {
        let mut periods = Vec::new();
        let mut end = self.last_log.as_ref().map(|(number, object)| (*number, object.chain, object.complete_at()));
        while let Some((last_log, chain, to)) = end.take() {
            let bases: Vec<u64> = self.bases.iter().filter(|(_, base)| base.chain == chain).map(|(n, _)| *n).collect();
            if let Some(first) = bases.first() {
                periods.insert(0, Period { from: self.bases[first].from.min(to), to, bases, last_log });
            }
            if chain > self.start.log {
                let object: LogObject = self.objects.get(&log_name(chain - 1)).await?;
                end = Some((chain - 1, object.chain, object.complete_at()));
            }
        }
        Ok(periods)
    }

    /// The [identity](crate::HostConfig::identity) of the cluster that was backed up.
    pub fn identity(&self) -> [u8; 32] {
        self.start.cluster.identity
    }

    pub fn cells(&self) -> Cells {
        self.start.cluster.cells
    }

    /// Oldest first.
    pub fn periods(&self) -> &[Period] {
        &self.periods
    }

    /// The earliest time that a base can restore.
    pub fn base_time(&self, base: u64) -> Option<Stamp> {
        self.bases.get(&base).map(|base| base.from)
    }

    /// The key that a base is encrypted with. `None` if it is in the clear.
    pub fn base_key(&self, base: u64) -> Option<KeyId> {
        self.base_keys.get(&base).copied()
    }

    /// The keys of the objects that were read so far; `None` stands for those in the clear. After
    /// [`verify`](super::verify()), these are all that the backup needs.
    pub fn keys_read(&self) -> BTreeSet<Option<KeyId>> {
        self.objects.keys_read().clone()
    }

    /// Reads a closed volume.
    ///
    /// # Errors
    /// If the store fails, or the volume is missing or damaged.
    pub async fn volume(&self, hash: &VolumeHash) -> Result<Bytes, BackupError> {
        let name = volume_name(hash);
        let body: Bytes = self.objects.get(&name).await?;
        if history::hash(&body) == *hash { Ok(body) } else { Err(damaged(&name, "it is not the volume of that hash")) }
    }

    /// Reads one cell of a base. `machine` is that cell's empty machine.
    pub(super) async fn load<M: Machine>(
        &self,
        base: u64,
        group: CellId,
        cell: CellId,
        machine: M,
    ) -> Result<Replica<M>, BackupError> {
        let (snapshot, mut bytes) = (&self.bases[&base].groups[&group], Vec::new());
        let name = |piece| piece_name(base, snapshot.attempt, cell, piece);
        for piece in 0..snapshot.cells[&cell].pieces {
            bytes.extend_from_slice(&self.objects.get::<Bytes>(&name(piece)).await?);
        }
        let empty = Replica::new(cell, machine).with_bound(self.start.cluster.congested_at as usize);
        empty.restore(&bytes).map_err(|why| damaged(&name(0), why))
    }
}
