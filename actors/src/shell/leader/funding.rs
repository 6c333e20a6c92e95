//! Funding: the market's leader asks the wallet's leader to send money and order together to the market's cell.

use std::{pin::pin, time::Duration};

use stakehold_raft::{CellId, NodeId, seldom};

use super::{Leaders, lock, orphans::VERDICT_GRACE_MS, rejected_fundings::first_funding_of};
use crate::{
    api::{ApiError, RequestId},
    domain::{
        cell::Cell,
        command::{Command, Fund, OrderKey, Verdict},
    },
    shell::{
        failure::Failure,
        router::{
            RETRY_PAUSE,
            budget::RetryBudget,
            retry::{self, Operation},
            rpc::{PeerRequest, PeerResponse},
        },
    },
};

/// The market's side. Succeeds once the wallet's cell has committed the funding.
pub fn request<'a>(leaders: &'a Leaders, fund: &'a Fund, request_id: u64) -> impl Future<Output = Result<(), Failure>> {
    let cell = leaders.router.wallet_cell(fund.instruction.account());
    retry::at_leader(&leaders.router, cell, Funding { leaders, cell, fund, request_id, in_doubt: false })
}

/// The wallet's side.
pub async fn serve(leaders: &Leaders, cell: CellId, fund: &Fund, request_id: u64) -> Result<(), Failure> {
    let leader = leaders.local.live(cell)?;
    leaders.check_disk_space()?;
    let permit = leader.admission.admit_funding().await.inspect_err(|_| {
        if let Some(order) = first_funding_of(fund) {
            lock(&leader.rejected_fundings).reject(order, leader.replica.monotonic_ms());
        }
    })?;
    // The disk may have filled while the funding was queued.
    leaders.check_disk_space()?;
    // Older formats refuse a funding of zero, and the market's cell may have been raised first. Any excess returns.
    let amount = if fund.amount.is_positive() { fund.amount } else { leader.replica.read(Cell::least_funding) };
    let command = Command::Fund(Fund { amount, ..fund.clone() });
    let verdict = leader.ask_wallet(fund.instruction.account(), command, permit);
    match verdict.await? {
        Verdict::Funding => {
            let OrderKey { account, market, reference, index } = fund.instruction.key();
            let request_id = RequestId(request_id);
            tracing::debug!(%request_id, %cell, %account, %market, %reference, index, "fund committed");
            Ok(())
        }
        other => unreachable!("a funding was answered with {other:?}"),
    }
}

struct Funding<'a> {
    leaders: &'a Leaders,
    cell: CellId,
    fund: &'a Fund,
    request_id: u64,
    /// An earlier attempt may have taken effect.
    in_doubt: bool,
}

impl Operation for Funding<'_> {
    type Output = ();

    async fn attempt(&self, leader: NodeId) -> Result<(), Failure> {
        let Self { leaders, cell, fund, request_id, .. } = *self;
        let (router, good_until) = (&leaders.router, fund.admission.good_until);
        if leader == router.world.node {
            let deadline = good_until.saturating_add(VERDICT_GRACE_MS);
            return router.with_deadline(deadline, pin!(serve(leaders, cell, fund, request_id))).await;
        }
        let request = PeerRequest::Fund { cell, fund: fund.clone(), request_id };
        match router.while_leading(cell, leader, pin!(router.request(leader, &request, good_until))).await? {
            PeerResponse::Funding if seldom!("fund.answer_lost") => Err(Failure::UNKNOWN),
            PeerResponse::Funding => Ok(()),
            _ => Err(Failure::UNAVAILABLE),
        }
    }

    fn on_failure(&mut self, failure: Failure, _: &mut RetryBudget<'_>) -> Result<Duration, Failure> {
        match failure {
            // Funding twice is harmless: money for an order that already has a verdict is returned.
            Failure::Api(ApiError::Unknown) => {
                self.in_doubt = true;
                Ok(RETRY_PAUSE)
            }
            failure => Err(failure.or_unknown_if(self.in_doubt)),
        }
    }

    fn before_retry(&mut self, budget: &mut RetryBudget<'_>) -> Result<(), Failure> {
        if self.leaders.router.now_ms() >= self.fund.admission.good_until {
            return Err(Failure::UNAVAILABLE.or_unknown_if(self.in_doubt));
        }
        if !self.in_doubt && budget.is_exhausted() {
            return Err(Failure::WalletDown);
        }
        Ok(())
    }
}
