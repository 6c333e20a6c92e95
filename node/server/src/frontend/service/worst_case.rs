//! Measures the winnings that corrections could not get back. Markets and wallets are in different cells, so the node
//! that asks joins them. It reads in pages, between which the cells serve bets.

use std::{
    collections::BTreeMap,
    sync::{Mutex, PoisonError},
    time::Duration,
};

use futures::future::try_join_all;
use stakehold_actors::{
    api::ApiError,
    domain::{
        oversight::{AdminOutcome, AdminQuery},
        types::{AccountId, HOME, Minor},
    },
};
use stakehold_raft::{CellId, ids::kind};
use tokio::task::yield_now;

use super::Api;

const WAIT_MAX: Duration = Duration::from_secs(5);
/// Wallets that one request reads.
const WALLETS_MAX: usize = 2_000;

type Payouts = BTreeMap<AccountId, i128>;

impl Api {
    /// In minor units. `None` if a cell does not answer in time.
    pub(crate) async fn unrecoverable_winnings(&self) -> Option<i128> {
        let measured = tokio::time::timeout(WAIT_MAX, self.measure_winnings()).await.ok().and_then(Result::ok);
        self.metrics.worst_case().set(measured);
        measured
    }

    /// For a scrape. Only the leader of cell 0 publishes the figure, and renews it in the background.
    pub(crate) fn renew_worst_case(&self) {
        let home = HOME.to_string();
        if !self.backend.gauges().cells.iter().any(|cell| cell.leads && cell.cell == home) {
            self.metrics.worst_case().set(None);
        } else if self.metrics.worst_case().take_turn(self.monotonic_ms()) {
            let api = self.shared();
            tokio::spawn(Box::pin(async move { api.unrecoverable_winnings().await }));
        }
    }

    async fn measure_winnings(&self) -> Result<i128, ApiError> {
        let cells = self.backend.cells().ok_or(ApiError::Unavailable)?;
        let by_wallet_cell = Mutex::new(BTreeMap::<CellId, Payouts>::new());
        let add = |page: Vec<(AccountId, Minor)>| {
            let mut all = by_wallet_cell.lock().unwrap_or_else(PoisonError::into_inner);
            for (account, amount) in page {
                let payouts = all.entry(cells.cell_of(kind::ACCOUNT, account.0)).or_default();
                *payouts.entry(account).or_default() += i128::from(amount.0);
            }
        };
        let gather = async |cell| {
            let mut after = None;
            loop {
                let AdminOutcome::Payouts(page) = self.read_admin(cell, AdminQuery::Payouts(after)).await? else {
                    return Err(ApiError::Unavailable);
                };
                add(page.items);
                after = page.next;
                if after.is_none() {
                    return Ok(());
                }
                yield_now().await;
            }
        };
        try_join_all(cells.all().map(gather)).await?;
        let all = by_wallet_cell.into_inner().unwrap_or_else(PoisonError::into_inner);
        Ok(try_join_all(all.into_iter().map(|(cell, payouts)| self.shortfall(cell, payouts))).await?.into_iter().sum())
    }

    /// The part of the payouts that the cell's wallets no longer hold.
    async fn shortfall(&self, cell: CellId, payouts: Payouts) -> Result<i128, ApiError> {
        let (mut rest, mut sum) = (payouts.into_iter().peekable(), 0);
        while rest.peek().is_some() {
            let (accounts, paid): (Vec<_>, Vec<_>) = rest.by_ref().take(WALLETS_MAX).unzip();
            let AdminOutcome::Available(held) = self.read_admin(cell, AdminQuery::Available(accounts)).await? else {
                return Err(ApiError::Unavailable);
            };
            sum += paid.iter().zip(held).map(|(paid, held)| (paid - i128::from(held.0)).max(0)).sum::<i128>();
            yield_now().await;
        }
        Ok(sum)
    }
}
