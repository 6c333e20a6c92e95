//! Takes a node's own request, which is not a client's call, to its cell's leader and serves it there.

use std::{pin::pin, time::Duration};

use stakehold_raft::{CellId, Cells, NodeId};

use super::{Leaders, cell::CellLeader};
use crate::shell::{
    failure::Failure,
    router::{
        RETRY_PAUSE,
        budget::RetryBudget,
        retry::{Operation, at_leader},
        rpc::{PeerRequest, PeerResponse},
    },
};

pub trait Direct: Sync {
    type Outcome: Send;
    /// Whether a full disk rejects the request, as it does an order.
    const NEEDS_DISK_SPACE: bool = false;

    fn target(&self, cells: Cells) -> Result<CellId, Failure>;

    fn repeat(&self) -> Repeat;

    fn to_peer(&self) -> PeerRequest;

    fn outcome(response: PeerResponse) -> Option<Self::Outcome>;

    fn execute(
        &self,
        leaders: &Leaders,
        leader: &CellLeader,
    ) -> impl Future<Output = Result<Self::Outcome, Failure>> + Send;
}

/// What to do after an attempt with an unknown outcome.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Repeat {
    Read,
    /// Repeat it, but never claim that it had no effect.
    Idempotent,
    /// A late repeat could undo a newer change.
    Never,
}

/// The gateway's side.
pub async fn request<R: Direct>(leaders: &Leaders, request: &R) -> Result<R::Outcome, Failure> {
    let router = &leaders.router;
    let (cell, deadline) = (request.target(router.cells)?, router.default_deadline());
    at_leader(router, cell, DirectCall { leaders, cell, request, deadline, in_doubt: false }).await
}

/// The leader's side.
pub async fn serve<R: Direct>(leaders: &Leaders, request: &R) -> Result<R::Outcome, Failure> {
    let leader = &leaders.local.live(request.target(leaders.router.cells)?)?;
    if R::NEEDS_DISK_SPACE && leader.replica.group.is_leader() {
        leaders.check_disk_space()?;
    }
    leaders.router.with_deadline(leaders.router.default_deadline(), pin!(request.execute(leaders, leader))).await
}

struct DirectCall<'a, R> {
    leaders: &'a Leaders,
    cell: CellId,
    request: &'a R,
    deadline: u64,
    /// An earlier attempt may have taken effect.
    in_doubt: bool,
}

impl<R: Direct> Operation for DirectCall<'_, R> {
    type Output = R::Outcome;

    async fn attempt(&mut self, leader: NodeId) -> Result<R::Outcome, Failure> {
        let router = &self.leaders.router;
        if leader == router.world.node {
            return serve(self.leaders, self.request).await;
        }
        let request = self.request.to_peer();
        let response = pin!(router.request(leader, &request, self.deadline));
        let response = match self.request.repeat() {
            Repeat::Read | Repeat::Idempotent => router.while_leading(self.cell, leader, response).await,
            Repeat::Never => response.await,
        };
        R::outcome(response?).ok_or(Failure::UNAVAILABLE)
    }

    fn on_failure(&mut self, failure: Failure, _: &mut RetryBudget<'_>) -> Result<Duration, Failure> {
        if failure != Failure::UNKNOWN || self.request.repeat() == Repeat::Never {
            return Err(failure.or_unknown_if(self.in_doubt));
        }
        self.in_doubt = self.request.repeat() == Repeat::Idempotent;
        Ok(RETRY_PAUSE)
    }

    fn before_retry(&mut self, budget: &mut RetryBudget<'_>) -> Result<(), Failure> {
        let is_over = self.leaders.router.now_ms() >= self.deadline || budget.is_exhausted();
        if is_over { Err(Failure::UNAVAILABLE.or_unknown_if(self.in_doubt)) } else { Ok(()) }
    }
}
