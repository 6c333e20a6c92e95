//! Finds the cut for a time, and what happened after it.

use std::collections::BTreeSet;

use futures::TryStreamExt as _;

use super::{
    BackupError, Catalog, Cut, Executed, Period,
    replay::{Observer, Replay},
};
use crate::{
    ids::CellId,
    machine::{Machine, Stamp},
};

/// The result of [`restore`].
#[derive(Debug)]
#[non_exhaustive]
pub struct Restored<M: Machine> {
    /// Has every write that was acknowledged before [`at`](Self::at), less the clock skew.
    pub cut: Cut<M>,
    pub at: Stamp,
    /// The newest state that the backup has, without its volumes. `None` if that is the cut itself.
    pub latest: Option<Cut<M>>,
    /// Why the backup could not be read to its end. The cut is not affected.
    pub later_failure: Option<BackupError>,
    /// Why newer bases were not used.
    pub passed_over: Vec<BackupError>,
}

/// Restores the cells in memory, to the time `at` or else as far as the backup goes. `make` creates a cell's empty
/// machine as the nodes do, and `observer` gets the commands after the cut.
///
/// # Errors
/// If the time is not restorable, or an object is missing or damaged for which no older base makes up.
pub async fn restore<M: Machine>(
    catalog: &Catalog,
    at: Option<Stamp>,
    make: impl Fn(CellId) -> M,
    mut observer: impl FnMut(Executed<M>),
) -> Result<Restored<M>, BackupError> {
    let periods = catalog.periods();
    let newest = periods.last().ok_or(BackupError::NoBase)?;
    let is_usable =
        |period: &Period, base: &u64| at.is_none_or(|at| (catalog.bases[base].from..=period.to).contains(&at));
    let nth = periods.iter().rposition(|period| period.bases.iter().any(|base| is_usable(period, base)));
    let nth = nth.ok_or(BackupError::NotRestorable { at: at.unwrap_or_default() })?;
    let mut bases = periods[nth].bases.iter().rev().filter(|base| is_usable(&periods[nth], base));
    let mut passed_over = Vec::new();
    let (mut replay, next_log) = loop {
        let Some(base) = bases.next() else { return Err(passed_over.remove(0)) };
        match replay_until(catalog, &periods[nth], *base, at, &make).await {
            Err(error) if error.is_loss() => passed_over.push(error),
            replayed => break replayed?,
        }
    };
    let Some(at) = at else {
        replay.report_unapplied(&mut observer);
        return Ok(Restored { cut: replay.into_cut()?, at: newest.to, latest: None, later_failure: None, passed_over });
    };
    let cut = replay.copy_cut()?;
    let mut later_failure =
        replay_rest(catalog, &mut replay, (next_log, periods[nth].last_log), &mut observer).await.err();
    let mut latest = replay.into_cut().ok();
    for period in &periods[nth + 1..] {
        if later_failure.is_some() {
            break;
        }
        match replay_period(catalog, period, &make, &mut observer).await {
            Ok(cut) => latest = Some(cut),
            Err(error) => later_failure = Some(error),
        }
    }
    Ok(Restored { cut, at, latest, later_failure, passed_over })
}

/// Replays the log on one base, to the time `at` or the period's end. Also returns the number of the next log object.
async fn replay_until<M: Machine>(
    catalog: &Catalog,
    period: &Period,
    number: u64,
    at: Option<Stamp>,
    make: &impl Fn(CellId) -> M,
) -> Result<(Replay<M>, u64), BackupError> {
    let base = &catalog.bases[&number];
    // The log gives the volumes that an older base lacks, so a loss among them is found while that can still help.
    let oldest: BTreeSet<_> = catalog.bases[&period.bases[0]].volumes().collect();
    for hash in base.volumes().filter(|hash| !oldest.contains(hash)) {
        catalog.volume(hash).await?;
    }
    let mut replay = Replay::load(catalog, number, make).await?;
    let mut log = catalog.objects.log(base.first_log, period.last_log);
    let (mut next_log, mut reached) = (base.first_log, None);
    while at.zip(reached).is_none_or(|(at, reached)| reached <= at) {
        let (number, object) = match (log.try_next().await, reached) {
            (Ok(Some(read)), _) => read,
            (Ok(None), _) => break,
            (Err(cause), Some(until)) if cause.is_loss() && at == Some(until) => break,
            (Err(cause), Some(until)) if cause.is_loss() => {
                return Err(BackupError::EndsEarly { until, cause: cause.into() });
            }
            (Err(error), _) => return Err(error),
        };
        (next_log, reached) = (number + 1, (number >= base.last_log).then_some(object.complete_at()));
        replay.push(number, object)?;
        replay.advance(at.unwrap_or(Stamp::MAX), None)?;
    }
    Ok((replay, next_log))
}

async fn replay_period<M: Machine>(
    catalog: &Catalog,
    period: &Period,
    make: &impl Fn(CellId) -> M,
    observer: Observer<'_, M>,
) -> Result<Cut<M>, BackupError> {
    let mut replay = Replay::load(catalog, period.bases[0], make).await?;
    replay_rest(catalog, &mut replay, (catalog.bases[&period.bases[0]].first_log, period.last_log), observer).await?;
    replay.into_cut()
}

/// Applies what is queued, and then the log objects `first..=last`.
async fn replay_rest<M: Machine>(
    catalog: &Catalog,
    replay: &mut Replay<M>,
    (first, last): (u64, u64),
    observer: Observer<'_, M>,
) -> Result<(), BackupError> {
    let mut log = catalog.objects.log(first, last);
    loop {
        replay.advance(Stamp::MAX, Some(&mut *observer))?;
        replay.forget_volumes();
        let Some((number, object)) = log.try_next().await? else { break };
        replay.push(number, object)?;
    }
    replay.report_unapplied(observer);
    Ok(())
}
