//! Adds net and commission to a statement. A wallet knows only the payout, so the gateway asks the markets' cells.

use std::{collections::BTreeMap, time::Duration};

use futures::{StreamExt, stream};
use stakehold_raft::timer;

use super::fan_out::FanOut;
use crate::{
    api::{Request, Response, StatementLine},
    domain::{reads::cleared::ClearedAmounts, types::AccountId, wallet::statement::LineKind},
    shell::router::call::LocalHandler,
};

/// A statement needs only the wallet's cell, so it waits no longer than this for the others.
const WAIT_MS_MAX: u64 = 1_000;
/// Half of a node's concurrent archive reads.
const READS_AT_ONCE: usize = 4;

impl<H: LocalHandler> FanOut<'_, H> {
    /// See [`Details::settlements`](crate::api::Details::settlements).
    pub async fn settlements(self, account: AccountId, lines: &[StatementLine]) -> BTreeMap<u64, ClearedAmounts> {
        let reads: Vec<_> = lines
            .iter()
            .filter(|line| line.kind == LineKind::Settle.name())
            .map(|line| self.settlement(account, line))
            .collect();
        let mut answers = stream::iter(reads).buffer_unordered(READS_AT_ONCE);
        let mut found = BTreeMap::new();
        let collect = async {
            while let Some(answer) = answers.next().await {
                found.extend(answer);
            }
        };
        let wait_ms = self.call.good_until.saturating_sub(self.router.now_ms()).min(WAIT_MS_MAX);
        let _ = timer::timeout(Duration::from_millis(wait_ms), collect).await;
        found
    }

    async fn settlement(&self, account: AccountId, line: &StatementLine) -> Option<(u64, ClearedAmounts)> {
        let market = line.market?;
        match self
            .read(self.router.market_cell(market).ok()?, Request::GetCleared { account, market, first: true })
            .await
        {
            Ok(Response::Cleared(Some(cleared))) => Some((line.number, cleared.amounts)),
            _ => None,
        }
    }
}
