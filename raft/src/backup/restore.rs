//! Finds the cut for a time, and what happened after it.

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
}

/// Restores the cells in memory, to the time `at` or else as far as the backup goes. `make` creates a cell's empty
/// machine as the nodes do, and `observer` gets the commands after the cut.
///
/// # Errors
/// If the time is not restorable, or an object that it needs is missing or damaged.
pub async fn restore<M: Machine>(
    catalog: &Catalog,
    at: Option<Stamp>,
    make: impl Fn(CellId) -> M,
    mut observer: impl FnMut(Executed<M>),
) -> Result<Restored<M>, BackupError> {
    let periods = catalog.periods();
    let newest = periods.last().ok_or(BackupError::NoBase)?;
    let Some(at) = at else {
        let base = *newest.bases.last().expect("a period has a base");
        let mut replay = Replay::load(catalog, base, &make).await?;
        let mut log = catalog.objects.log(catalog.bases[&base].first_log, newest.last_log);
        while let Some((number, object)) = log.try_next().await? {
            replay.push(number, object)?;
            replay.advance(Stamp::MAX, None)?;
        }
        replay.report_unapplied(&mut observer);
        return Ok(Restored { cut: replay.into_cut()?, at: newest.to, latest: None, later_failure: None });
    };
    let base_for = |period: &Period| {
        period.bases.iter().rfind(|base| (catalog.bases[*base].from..=period.to).contains(&at)).copied()
    };
    let found = periods.iter().enumerate().rev().find_map(|(nth, period)| Some((nth, base_for(period)?)));
    let (nth, base) = found.ok_or(BackupError::NotRestorable { at })?;
    let mut replay = Replay::load(catalog, base, &make).await?;
    let mut log = catalog.objects.log(catalog.bases[&base].first_log, periods[nth].last_log);
    let mut next_log = periods[nth].last_log + 1;
    while let Some((number, object)) = log.try_next().await? {
        let is_enough = object.complete_at() > at && number >= catalog.bases[&base].last_log;
        replay.push(number, object)?;
        replay.advance(at, None)?;
        if is_enough {
            next_log = number + 1;
            break;
        }
    }
    drop(log);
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
    Ok(Restored { cut, at, latest, later_failure })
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
