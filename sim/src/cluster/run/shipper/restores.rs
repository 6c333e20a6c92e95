//! The `Backup` oracle. At rest, the backup must verify and restore exactly the committed cells. Restored to random
//! earlier times, it must have all that was committed before and nothing stamped later, and conserve money.

use std::sync::Arc;

use futures::executor::block_on;
use stakehold_actors::{
    domain::{
        cell::Cell,
        payments::{PaymentStatus, PaymentView},
        types::{Flow, MarketStatus},
    },
    shell::{Hold, recovery},
};
use stakehold_raft::{
    CellId,
    backup::{self, BackupError, Catalog, Cut, MemoryStore, Restored},
    machine::Stamp,
    meta::{Meta, WithMeta},
    seal::Sealer,
};

use super::successor::Successor;
use crate::{
    books::Books,
    cluster::{
        EPOCH_MS,
        node::tuned_cell,
        provider::{SimProvider, payments_of},
    },
    oracles::{Violation, ensure},
    plan::Setup,
    rng::{self, Rng},
};

/// Covers a node's clock being read up to one window late, and the drift of its timers.
const SLACK_MS: u64 = 100;
const RANDOM_TIMES: usize = 3;

/// What the cluster had committed at each moment.
#[derive(Default)]
pub(super) struct Committed {
    samples: Vec<Sample>,
    /// The most that any clock has been wrong.
    skew_ms: u64,
    /// The cells' digests at rest, and since when they have been those.
    resting: Option<(Vec<[u8; 32]>, Stamp)>,
    is_checked: bool,
}

struct Sample {
    at: Stamp,
    /// The latest in any cell.
    stamp: Stamp,
    /// By cell.
    postings: Vec<u64>,
}

fn violation(error: impl ToString) -> Violation {
    Violation::new("Backup", error.to_string())
}

fn cells(cut: &Cut<WithMeta<Cell>>) -> impl Iterator<Item = &Cell> {
    cut.iter().filter(|replica| replica.id() != CellId::META).map(|replica| replica.machine().cell())
}

impl Committed {
    pub fn sample(&mut self, now_us: u64, skew_ms: u64, books: &Books) {
        self.skew_ms = self.skew_ms.max(skew_ms);
        let stamp = books.cells.all().map(|cell| books.replica(cell).stamp()).max().unwrap_or(0);
        let postings = books.cells.all().map(|cell| books.cell(cell).postings()).collect();
        self.samples.push(Sample { at: EPOCH_MS + now_us / 1_000, stamp, postings });
    }

    /// Returns whether the check is done. It waits until the backup has the cells' present state.
    pub fn check(
        &mut self,
        now_us: u64,
        restorable_at: Option<Stamp>,
        books: &Books,
        (store, provider): (&Arc<MemoryStore>, Option<&SimProvider>),
        setup: &Setup,
    ) -> Result<bool, Violation> {
        if self.is_checked {
            return Ok(true);
        }
        let (now, digests) =
            (EPOCH_MS + now_us / 1_000, books.cells.all().map(|id| books.replica(id).digest()).collect());
        self.resting.take_if(|(known, _)| *known != digests);
        let (digests, since) = self.resting.get_or_insert((digests, now)).clone();
        if restorable_at.is_none_or(|at| at < since + SLACK_MS || at > now + SLACK_MS) {
            return Ok(false);
        }
        self.is_checked = true;
        let make = |id| match id {
            CellId::META => WithMeta::Meta(Meta::default()),
            id => WithMeta::Cell(tuned_cell(id, books.cells, setup.tuning.journal)),
        };
        let sealer =
            if setup.sealed { crate::sealing::sealer(rng::of(setup.choices, &[0x5EA2])) } else { Sealer::default() };
        let successor = provider.map(|provider| Successor { setup, provider });
        let rng = Rng::new(rng::of(setup.choices, &[0x2E57]));
        block_on(self.check_restores((store, sealer), &digests, make, successor, rng)).map(|()| true)
    }

    async fn check_restores(
        &self,
        (store, sealer): (&Arc<MemoryStore>, Sealer),
        digests: &[[u8; 32]],
        make: impl Fn(CellId) -> WithMeta<Cell> + Copy,
        successor: Option<Successor<'_>>,
        mut rng: Rng,
    ) -> Result<(), Violation> {
        let open = async || Catalog::open_sealed(store.clone(), sealer.clone()).await.map_err(violation);
        let catalog = open().await?;
        backup::verify(&catalog, make, |mut cut| recovery::audit(&mut cut)).await.map_err(violation)?;
        let latest = backup::restore(&catalog, None, make, drop).await.map_err(violation)?;
        let restored = latest.cut.iter().filter(|replica| replica.id() != CellId::META).map(|replica| replica.digest());
        ensure!(restored.eq(digests.iter().copied()), "Backup", "the last point differs from the committed cells");
        let mut times: Vec<Stamp> = (0..RANDOM_TIMES)
            .map(|_| {
                let period = rng.pick(catalog.periods());
                period.from + rng.below(period.to - period.from + 1)
            })
            .collect();
        times.sort_unstable();
        for at in times {
            // A copy of the store would be needed to go back in time, hence the order.
            backup::prune(&open().await?, at, false).await.map_err(violation)?;
            let catalog = open().await?;
            match backup::restore(&catalog, Some(at), make, drop).await {
                Ok(mut restored) => {
                    // Mostly as if the backup had ended there, so that only the provider knows what came later.
                    restored.latest.take_if(|_| successor.is_some() && rng.percent(70));
                    let cut = self.check_cut(restored)?;
                    successor.iter().try_for_each(|successor| successor.run(at, &cut, &catalog))?;
                }
                // A period has no time but its end if a leader's clock was ahead during its only base.
                Err(BackupError::NotRestorable { .. })
                    if catalog.periods().iter().any(|p| (p.from, p.to) == (at, at)) => {}
                Err(error) => return Err(violation(error)),
            }
        }
        Ok(())
    }

    /// Returns the prepared cut.
    fn check_cut(&self, restored: Restored<WithMeta<Cell>>) -> Result<Cut<WithMeta<Cell>>, Violation> {
        let Restored { mut cut, at, latest, later_failure, .. } = restored;
        ensure!(later_failure.is_none(), "Backup", "the log after {at} cannot be replayed: {later_failure:?}");
        ensure!(cut.iter().all(|replica| replica.stamp() <= at), "Backup", "the cut at {at} has a later entry");
        let is_promised = |sample: &&Sample| sample.at + self.skew_ms + SLACK_MS <= at && sample.stamp <= at;
        if let Some(sample) = self.samples.iter().rfind(is_promised) {
            for (cell, promised) in cells(&cut).zip(&sample.postings) {
                let (id, found) = (cell.id(), cell.postings());
                ensure!(found >= *promised, "Backup", "{id} has {found} postings at {at}, and had {promised} before");
            }
        }
        check_prepared(&mut cut, latest.as_ref(), &Hold { cluster: String::new(), at }, at + 60_000)?;
        Ok(cut)
    }
}

/// Prepares the cut for a new cluster, which must move no money in or out, and leave nothing to bet on.
pub fn check_prepared(
    cut: &mut Cut<WithMeta<Cell>>,
    latest: Option<&Cut<WithMeta<Cell>>>,
    hold: &Hold,
    now: Stamp,
) -> Result<(), Violation> {
    let deposited = |cut: &Cut<WithMeta<Cell>>| cells(cut).map(|cell| cell.totals().external).sum::<i128>();
    let (before, at) = (deposited(cut), hold.at);
    recovery::prepare(cut, latest, hold, now, &[]).map_err(violation)?;
    ensure!(deposited(cut) == before, "Backup", "preparing the cut at {at} has paid money in or out");
    let is_unapproved = |it: &PaymentView| it.flow == Flow::Withdrawal && it.status == PaymentStatus::Requested;
    let unapproved = cells(cut).flat_map(payments_of).find(is_unapproved);
    ensure!(
        unapproved.is_none(),
        "Payments",
        "{unapproved:?} may have been rejected after {at}, and needs no approval"
    );
    for market in cells(cut).flat_map(|cell| cell.market_ids().filter_map(|id| cell.market(id))) {
        let is_empty = market.book().runners.iter().all(|runner| runner.to_back.is_empty() && runner.to_lay.is_empty());
        let is_safe = market.status() == MarketStatus::Closed || market.status() != MarketStatus::Open && is_empty;
        ensure!(is_safe, "Backup", "{} is open or has unmatched orders after a restore to {at}", market.id());
    }
    Ok(())
}
