//! Reads a whole backup, and restores each of its periods in memory.

use std::collections::{BTreeMap, BTreeSet};

use futures::TryStreamExt as _;

use super::{
    BackupError, Catalog, Cut, Period,
    objects::{Start, start_copy_name},
    replay::{Expected, Replay, inconsistent},
};
use crate::{
    ids::CellId,
    machine::{Machine, Stamp},
};

/// What [`verify`] has read.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Verified {
    pub bases: u64,
    pub log_objects: u64,
    pub volumes: u64,
}

/// Checks the hash of every object, and that each base with the log gives the next base. `check` gets the cells at the
/// end of each period, for the machine's own invariants.
///
/// # Errors
/// Names the first object that is missing or damaged.
pub async fn verify<M: Machine>(
    catalog: &Catalog,
    make: impl Fn(CellId) -> M,
    mut check: impl FnMut(Cut<M>) -> Result<(), String>,
) -> Result<Verified, BackupError> {
    if catalog.periods().is_empty() {
        return Err(BackupError::NoBase);
    }
    let mut next_log = catalog.start.log;
    for period in catalog.periods() {
        read_unused(catalog, next_log, catalog.bases[&period.bases[0]].first_log - 1).await?;
        check(replay_period(catalog, period, &make).await?).map_err(|why| inconsistent(period.bases[0], why))?;
        next_log = period.last_log + 1;
    }
    let last_log = catalog.last_log.as_ref().map_or(0, |(number, _)| *number);
    read_unused(catalog, next_log, last_log).await?;
    for base in catalog.bases.keys() {
        // A base from before format 13 has none.
        catalog.objects.find::<Start>(&start_copy_name(*base)).await?;
    }
    let volumes: BTreeSet<_> = catalog.bases.values().flat_map(|base| base.volumes()).collect();
    for hash in &volumes {
        catalog.volume(hash).await?;
    }
    let log_objects = last_log + 1 - catalog.start.log;
    Ok(Verified { bases: catalog.bases.len() as u64, log_objects, volumes: volumes.len() as u64 })
}

/// Checks the hashes of log objects that precede a chain's first base.
async fn read_unused(catalog: &Catalog, first: u64, last: u64) -> Result<(), BackupError> {
    let mut log = catalog.objects.log(first, last);
    while log.try_next().await?.is_some() {}
    Ok(())
}

async fn replay_period<M: Machine>(
    catalog: &Catalog,
    period: &Period,
    make: &impl Fn(CellId) -> M,
) -> Result<Cut<M>, BackupError> {
    let mut replay = Replay::load(catalog, period.bases[0], make).await?;
    let mut later = period.bases[1..].iter().copied().peekable();
    let mut log = catalog.objects.log(catalog.bases[&period.bases[0]].first_log, period.last_log);
    while let Some((number, object)) = log.try_next().await? {
        if let Some(base) = later.next_if(|base| catalog.bases[base].first_log == number) {
            replay.check_compared()?;
            for (group, snapshot) in &catalog.bases[&base].groups {
                let mut digests = BTreeMap::new();
                for cell in snapshot.cells.keys() {
                    digests.insert(*cell, catalog.load(base, *group, *cell, make(*cell)).await?.digest());
                }
                replay.expect(*group, Expected { base, index: snapshot.index, digests });
            }
        }
        replay.push(number, object)?;
        replay.advance(Stamp::MAX, None)?;
        replay.forget_volumes();
    }
    replay.check_compared()?;
    replay.into_cut()
}
