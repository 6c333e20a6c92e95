//! Funding: the market's leader asks the wallet's leader to send money and order together to the market's cell.

use std::{pin::pin, sync::Arc, time::Duration};

use futures::future::join_all;
use stakehold_raft::{CellId, NodeId, machine::Stamp, seldom};
use tokio::task::coop::unconstrained;

use super::{Leaders, MostlyOne, lock, orphans::VERDICT_GRACE_MS, rejected_fundings::first_fundings};
use crate::{
    api::{ApiError, RequestId},
    domain::{
        command::{Command, Verdict},
        ordering::{fundings::Fundings, instruction::Fund},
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

/// The market's side, for fundings of one call, which share an account and a deadline. Returns each order's index, and
/// whether the wallet's cell has committed its funding.
pub async fn request(
    leaders: Arc<Leaders>,
    open: MostlyOne<Fund>,
    request_id: u64,
) -> MostlyOne<(u16, Result<(), Failure>)> {
    let (cell, good_until) = (leaders.router.wallet_cell(open[0].instruction.account()), open[0].admission.good_until);
    let results = MostlyOne::with_capacity(open.len());
    let mut funding = Funding { leaders: &leaders, cell, open, results, good_until, request_id, in_doubt: false };
    let result = retry::at_leader(&leaders.router, cell, &mut funding).await;
    funding.results.extend(funding.open.iter().map(|fund| (fund.instruction.reference().1, result.clone())));
    funding.results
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
    let is_pooled = leaders.local.live(cell)?.replica.read(|cell| cell.rules().pooled_funding);
    if is_pooled && let Some(all) = Fundings::new(funds.to_vec()) {
        return Ok(vec![commit(leaders, cell, funds, Command::FundAll(all), request_id).await; funds.len()]);
    }
    // They queue for capacity one by one. Running out of tokio's cooperative budget would reorder them.
    Ok(unconstrained(join_all(funds.iter().map(|fund| serve(leaders, cell, fund, request_id)))).await)
}

/// The wallet's side, for one funding.
pub async fn serve(leaders: &Leaders, cell: CellId, fund: &Fund, request_id: u64) -> Result<(), Failure> {
    commit(leaders, cell, std::slice::from_ref(fund), Command::Fund(fund.clone()), request_id).await
}

/// Commits the command that carries `funds`.
async fn commit(
    leaders: &Leaders,
    cell: CellId,
    funds: &[Fund],
    command: Command,
    request_id: u64,
) -> Result<(), Failure> {
    let leader = &leaders.local.live(cell)?;
    leaders.check_disk_space()?;
    let permit = leader.admission.admit_funding().await.inspect_err(|_| {
        lock(&leader.rejected_fundings).reject_all(first_fundings(funds), leader.replica.monotonic_ms());
    })?;
    // The disk may have filled while the funding was queued.
    leaders.check_disk_space()?;
    let _span = Span::start("commit", cell);
    let verdict = leader.ask_wallet(funds[0].instruction.account(), command, permit).await?;
    assert!(matches!(verdict, Verdict::Funding), "a funding was answered with {verdict:?}");
    for Fund { instruction, .. } in funds {
        let (account, market, (reference, index)) =
            (instruction.account(), instruction.market(), instruction.reference());
        tracing::debug!(request_id = %RequestId(request_id), %cell, %account, %market, %reference, index, "fund committed");
    }
    Ok(())
}

struct Funding<'a> {
    leaders: &'a Leaders,
    cell: CellId,
    /// The fundings that need another attempt.
    open: MostlyOne<Fund>,
    results: MostlyOne<(u16, Result<(), Failure>)>,
    good_until: Stamp,
    request_id: u64,
    /// An earlier attempt may have taken effect.
    in_doubt: bool,
}

impl Funding<'_> {
    async fn ask_for_one(&self, leader: NodeId, fund: &Fund) -> Result<(), Failure> {
        let Self { leaders, cell, good_until, request_id, .. } = *self;
        if leader == leaders.router.world.node {
            let deadline = good_until.saturating_add(VERDICT_GRACE_MS);
            return leaders.router.with_deadline(deadline, pin!(serve(leaders, cell, fund, request_id))).await;
        }
        let request = PeerRequest::Fund { cell, fund: fund.clone(), request_id };
        match ask_peer(&leaders.router, cell, leader, &request, good_until).await? {
            PeerResponse::Funding => Ok(()),
            _ => Err(Failure::UNAVAILABLE),
        }
    }

    async fn ask_for_all(&self, leader: NodeId) -> Result<Vec<Result<(), Failure>>, Failure> {
        let Self { leaders, cell, ref open, good_until, request_id, .. } = *self;
        if leader == leaders.router.world.node {
            let deadline = good_until.saturating_add(VERDICT_GRACE_MS);
            return leaders.router.with_deadline(deadline, pin!(serve_all(leaders, cell, open, request_id))).await;
        }
        let request = PeerRequest::FundAll { cell, funds: open.to_vec(), request_id };
        match ask_peer(&leaders.router, cell, leader, &request, good_until).await? {
            PeerResponse::Fundings(results) if results.len() == open.len() => Ok(results),
            _ => Err(Failure::UNAVAILABLE),
        }
    }
}

impl Operation for &mut Funding<'_> {
    type Output = ();

    async fn attempt(&mut self, leader: NodeId) -> Result<(), Failure> {
        if let [fund] = &self.open[..] {
            return self.ask_for_one(leader, fund).await;
        }
        // Boxed: this branch would enlarge the future of every single bet.
        let results = Box::pin(self.ask_for_all(leader)).await?;
        let mut again = None;
        for (fund, result) in std::mem::take(&mut self.open).into_iter().zip(results) {
            match result {
                Err(failure @ (Failure::NotLeader(_) | Failure::Api(ApiError::Unavailable | ApiError::Unknown))) => {
                    again = again.filter(|first| *first == Failure::UNKNOWN).or(Some(failure));
                    self.open.push(fund);
                }
                result => {
                    let result = result.map_err(|failure| failure.or_unknown_if(self.in_doubt));
                    self.results.push((fund.instruction.reference().1, result));
                }
            }
        }
        again.map_or(Ok(()), Err)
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
        if self.leaders.router.now_ms() >= self.good_until {
            return Err(Failure::UNAVAILABLE.or_unknown_if(self.in_doubt));
        }
        if !self.in_doubt && budget.is_exhausted() {
            return Err(Failure::WalletDown);
        }
        Ok(())
    }
}
