//! Reads an account's funds after the money that its markets owe to the wallet has arrived.

use std::{collections::BTreeMap, time::Duration};

use futures::future::join_all;
use stakehold_raft::timer;

use super::fan_out::FanOut;
use crate::{
    api::{AccountView, ApiError, Request, Response},
    domain::types::AccountId,
    shell::{
        failure::{BUSY, Failure},
        replica::CellReplica,
        router::{POLL_PAUSE, Router, call::LocalHandler},
    },
};

/// Covers an election. A balance stays readable while a market's cell is down.
const WAIT_MAX: Duration = Duration::from_secs(2);

impl<H: LocalHandler> FanOut<'_, H> {
    pub async fn funds(self, account: AccountId) -> Result<Response, ApiError> {
        let before = self.account(account).await?;
        let by_cell: BTreeMap<_, _> =
            before.markets.iter().filter_map(|&market| Some((self.router.market_cell(market).ok()?, market))).collect();
        if by_cell.is_empty() {
            return Ok(Response::Funds { account: before, complete: true });
        }
        let waits = join_all(
            by_cell.into_iter().map(|(cell, market)| self.read(cell, Request::AwaitCredits { account, market })),
        );
        // The second read needs time too.
        let wait = WAIT_MAX.min(self.router.time_until(self.call.good_until) / 2);
        let complete = timer::timeout(wait, waits).await.is_ok_and(|answers| answers.iter().all(Result::is_ok));
        Ok(Response::Funds { account: self.account(account).await?, complete })
    }

    pub(super) async fn account(&self, account: AccountId) -> Result<AccountView, ApiError> {
        match self.read(self.router.wallet_cell(account), Request::GetAccount { account }).await? {
            Response::Account(view) => Ok(view),
            _ => Err(ApiError::Unavailable),
        }
    }
}

/// Serves [`Request::AwaitCredits`] on the leader of a market's cell. The call's deadline bounds it.
pub async fn await_credits(router: &Router, replica: &CellReplica, account: AccountId) -> Result<(), Failure> {
    replica.read_barrier().await?;
    while replica.read(|cell| cell.markets().has_payout_for(account)) {
        timer::sleep(POLL_PAUSE).await;
    }
    if replica.flush_outbox(router.wallet_cell(account), WAIT_MAX).await { Ok(()) } else { Err(BUSY.into()) }
}
