//! A backup's bases and restorable periods. Reading them takes a few objects, however long the log is.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use bytes::Bytes;

use super::{
    BackupError, Store,
    envelope::damaged,
    objects::{
        BASES, Base, HEAD, Head, LOG, LogObject, Objects, START, Start, base_name, log_name, number_in, piece_name,
        volume_name,
    },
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
    /// The objects that were passed over. `None` if such an object is an error.
    losses: Option<Vec<BackupError>>,
    /// The place among those of a loss that may hide the newest part of the backup.
    lost_end: Option<usize>,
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
        Self::read(store, sealer, None).await
    }

    /// As [`open_sealed`](Self::open_sealed), for a restore: it passes over every lost object that it can do without.
    pub async fn salvage(store: Arc<dyn Store>, sealer: Sealer) -> Result<Self, BackupError> {
        Self::read(store, sealer, Some(Vec::new())).await
    }

    async fn read(
        store: Arc<dyn Store>,
        sealer: Sealer,
        mut losses: Option<Vec<BackupError>>,
    ) -> Result<Self, BackupError> {
        let (objects, start) = match (Objects::open(store.clone(), sealer.clone()).await, &mut losses) {
            (Err(error), Some(losses)) if error.is_loss() || matches!(error, BackupError::Empty) => {
                let Some(copy) = Objects::open_copy(store, sealer).await? else { return Err(error) };
                losses.push(if error.is_loss() { error } else { BackupError::Missing { object: START.into() } });
                copy
            }
            (opened, _) => opened?,
        };
        let (bases, base_keys, periods) = Default::default();
        let mut catalog = Self { objects, start, bases, base_keys, last_log: None, periods, losses, lost_end: None };
        let head = match catalog.tolerate(catalog.objects.get::<Head>(HEAD).await)? {
            Some(head) => head,
            None => Head { base: catalog.last_in(BASES).await?, log: catalog.last_in(LOG).await? },
        };
        // Before the log, so that every base finds its log objects.
        let lost_base = catalog.read_bases(head.base).await?;
        catalog.read_last_log(catalog.bases.values().map(|base| base.last_log).fold(head.log, u64::max)).await?;
        catalog.find_periods().await?;
        let last_log = catalog.last_log.as_ref().map(|(number, _)| *number);
        if catalog.periods.last().map(|period| period.last_log) != last_log {
            catalog.lost_end = catalog.lost_end.or(lost_base);
        }
        Ok(catalog)
    }

    /// `None` for a lost object, if this catalog passes over those.
    fn tolerate<T>(&mut self, read: Result<T, BackupError>) -> Result<Option<T>, BackupError> {
        match (read, &mut self.losses) {
            (Err(error), Some(losses)) if error.is_loss() => {
                losses.push(error);
                Ok(None)
            }
            (read, _) => read.map(Some),
        }
    }

    async fn last_in(&self, folder: &str) -> Result<u64, BackupError> {
        Ok(self.objects.list(folder).await?.iter().filter_map(|name| number_in(name)).max().unwrap_or(0))
    }

    /// Returns the place of the newest base among the losses, if it is lost.
    async fn read_bases(&mut self, known: u64) -> Result<Option<usize>, BackupError> {
        let mut lost = None;
        for number in self.start.base.. {
            let (object, place) = (base_name(number), self.losses().len());
            let read = match self.objects.find_with_key::<Base>(&object).await.transpose() {
                None if number > known => break,
                read => read.unwrap_or(Err(BackupError::Missing { object })),
            };
            lost = Some(place);
            if let Some((base, key)) = self.tolerate(read)? {
                self.bases.insert(number, base);
                self.base_keys.extend(key.map(|key| (number, key)));
                lost = None;
            }
        }
        Ok(lost)
    }

    async fn read_last_log(&mut self, known: u64) -> Result<(), BackupError> {
        for number in known.max(1).. {
            let (object, place) = (log_name(number), self.losses().len());
            let read = match self.objects.find::<LogObject>(&object).await.transpose() {
                None if number > known => break,
                read => read.unwrap_or(Err(BackupError::Missing { object })),
            };
            match self.tolerate(read)? {
                Some(object) => (self.last_log, self.lost_end) = (Some((number, object)), None),
                None => self.lost_end = self.lost_end.or(Some(place)),
            }
        }
        if self.last_log.is_none() {
            self.last_log = self.log_before(known).await?;
        }
        Ok(())
    }

    /// The last readable log object with a lower number.
    async fn log_before(&mut self, end: u64) -> Result<Option<(u64, LogObject)>, BackupError> {
        for number in (self.start.log..end).rev() {
            if let Some(object) = self.tolerate(self.objects.get(&log_name(number)).await)? {
                return Ok(Some((number, object)));
            }
        }
        Ok(None)
    }

    /// Walks back from chain to chain. Each ends just before the first object of the next.
    async fn find_periods(&mut self) -> Result<(), BackupError> {
        let end_of = |(number, object): &(u64, LogObject)| (*number, object.chain, object.complete_at());
        let mut end = self.last_log.as_ref().map(end_of);
        while let Some((last_log, chain, to)) = end {
            let bases = self.bases.iter().filter(|(_, base)| base.chain == chain && base.last_log <= last_log);
            let bases: Vec<u64> = bases.map(|(number, _)| *number).collect();
            if let Some(first) = bases.first() {
                self.periods.insert(0, Period { from: self.bases[first].from.min(to), to, bases, last_log });
            }
            end = self.log_before(chain).await?.as_ref().map(end_of);
        }
        Ok(())
    }

    /// The objects that [`salvage`](Self::salvage) has passed over.
    pub fn losses(&self) -> &[BackupError] {
        self.losses.as_deref().unwrap_or_default()
    }

    /// The one among those because of which the last period may not be the end of what was shipped.
    pub fn lost_end(&self) -> Option<&BackupError> {
        self.losses().get(self.lost_end?)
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
