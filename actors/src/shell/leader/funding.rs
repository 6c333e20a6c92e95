//! Funding: the market's leader asks the wallet's leader to send money and order together to the market's cell.

use std::{pin::pin, time::Duration};

use futures::future::join_all;
use stakehold_raft::{CellId, NodeId, machine::Stamp, seldom};
use tokio::task::coop::unconstrained;

use super::{
    Leaders, funding_batch::FundingBatch, lock, orphans::VERDICT_GRACE_MS, rejected_fundings::first_funding_of,
};
use crate::{
    api::{ApiError, RequestId},
    domain::{
        command::Priority,
        command::{Command, Verdict},
        ordering::instruction::{Fund, OrderKey},
    },
    shell::{
        failure::Failure,
        router::{
            RETRY_PAUSE, Router,
            budget::RetryBudget,
            retry::{self, Operation},
            rpc::{PeerRequest, PeerResponse},
        },
        trace::Span,
    },
};

/// The market's side. Succeeds once the wallet's cell has committed the funding.
pub fn request<'a>(
    leaders: &'a Leaders,
    batch: Option<&'a FundingBatch>,
    fund: &'a Fund,
    request_id: u64,
) -> impl Future<Output = Result<(), Failure>> {
    let cell = leaders.router.wallet_cell(fund.instruction.account());
    let funding = Funding { leaders, batch, cell, fund, request_id, in_doubt: false };
    Span::start("funding", cell).scope(retry::at_leader(&leaders.router, cell, funding))
}

/// Makes one attempt at the fundings of one call, which share an account and a deadline. `funds` must not be empty.
pub async fn attempt_all(
    leaders: &Leaders,
    leader: NodeId,
    funds: Vec<Fund>,
    request_id: u64,
) -> Result<Vec<Result<(), Failure>>, Failure> {
    let router = &leaders.router;
    let (cell, good_until) = (router.wallet_cell(funds[0].instruction.account()), funds[0].admission.good_until);
    if leader == router.world.node {
        let deadline = good_until.saturating_add(VERDICT_GRACE_MS);
        return router.with_deadline(deadline, pin!(serve_all(leaders, cell, &funds, request_id))).await;
    }
    match ask_peer(router, cell, leader, &PeerRequest::FundAll { cell, funds, request_id }, good_until).await? {
        PeerResponse::Fundings(results) => Ok(results),
        _ => Err(Failure::UNAVAILABLE),
    }
}

async fn ask_peer(
    router: &Router,
    cell: CellId,
    leader: NodeId,
    request: &PeerRequest,
    good_until: Stamp,
) -> Result<PeerResponse, Failure> {
    let response = router.while_leading(cell, leader, pin!(router.request(leader, request, good_until))).await?;
    if seldom!("fund.answer_lost") { Err(Failure::UNKNOWN) } else { Ok(response) }
}

/// The wallet's side, for fundings of one account. Returns a result for each.
pub async fn serve_all(
    leaders: &Leaders,
    cell: CellId,
    funds: &[Fund],
    request_id: u64,
) -> Result<Vec<Result<(), Failure>>, Failure> {
    let leader = &leaders.local.live(cell)?;
    leaders.check_disk_space()?;
    let (Some(first), Ok(permits)) = (funds.first(), leader.admission.admit_all(Priority::Funding, funds.len())) else {
        // They queue for capacity one by one. Running out of tokio's cooperative budget would reorder them.
        return Ok(unconstrained(join_all(funds.iter().map(|fund| serve(leaders, cell, fund, request_id)))).await);
    };
    let _span = Span::start("commit", cell);
    let commands = funds.iter().map(|fund| Command::Fund(fund.clone())).zip(permits);
    let verdicts = leader.ask_wallet(first.instruction.account(), commands);
    let mut results = Vec::with_capacity(funds.len());
    for (fund, verdict) in funds.iter().zip(verdicts) {
        results.push(verdict.await.map(|verdict| log_commit(&verdict, cell, fund, request_id)));
    }
    Ok(results)
}

/// The wallet's side, for one funding.
pub async fn serve(leaders: &Leaders, cell: CellId, fund: &Fund, request_id: u64) -> Result<(), Failure> {
    let leader = &leaders.local.live(cell)?;
    leaders.check_disk_space()?;
    let permit = leader.admission.admit_funding().await.inspect_err(|_| {
        if let Some(order) = first_funding_of(fund) {
            lock(&leader.rejected_fundings).reject(order, leader.replica.monotonic_ms());
        }
    })?;
    // The disk may have filled while the funding was queued.
    leaders.check_disk_space()?;
    let _span = Span::start("commit", cell);
    let verdict = leader.ask_wallet(fund.instruction.account(), [(Command::Fund(fund.clone()), permit)]).remove(0);
    verdict.await.map(|verdict| log_commit(&verdict, cell, fund, request_id))
}

fn log_commit(verdict: &Verdict, cell: CellId, fund: &Fund, request_id: u64) {
    assert!(matches!(verdict, Verdict::Funding), "a funding was answered with {verdict:?}");
    let OrderKey { account, market, reference, index } = fund.instruction.key();
    let request_id = RequestId(request_id);
    tracing::debug!(%request_id, %cell, %account, %market, %reference, index, "fund committed");
}

struct Funding<'a> {
    leaders: &'a Leaders,
    batch: Option<&'a FundingBatch>,
    cell: CellId,
    fund: &'a Fund,
    request_id: u64,
    /// An earlier attempt may have taken effect.
    in_doubt: bool,
}

impl Operation for Funding<'_> {
    type Output = ();

    async fn attempt(&self, leader: NodeId) -> Result<(), Failure> {
        if let Some(batch) = self.batch {
            return batch.attempt(leader, self.fund).await;
        }
        let Self { leaders, cell, fund, request_id, .. } = *self;
        let (router, good_until) = (&leaders.router, fund.admission.good_until);
        if leader == router.world.node {
            let deadline = good_until.saturating_add(VERDICT_GRACE_MS);
            return router.with_deadline(deadline, pin!(serve(leaders, cell, fund, request_id))).await;
        }
        let request = PeerRequest::Fund { cell, fund: fund.clone(), request_id };
        match ask_peer(router, cell, leader, &request, good_until).await? {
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
