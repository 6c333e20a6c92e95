//! Routes a client's call to its cell's leader.

use std::{pin::pin, time::Duration};

use futures::TryFutureExt;
use stakehold_raft::{CellId, NodeId, machine::Stamp, reached, seldom};

use super::{
    RETRY_PAUSE, Router,
    budget::RetryBudget,
    retry::{self, Operation},
    rpc::{PeerRequest, PeerResponse},
};
use crate::{
    api::{ApiError, Call, Details, Kind, Response, Retry},
    domain::market::BET_DELAY_MAX_S,
    shell::failure::Failure,
};

pub const BET_DELAY_MAX_MS: u64 = BET_DELAY_MAX_S as u64 * 1_000;
/// Time past its deadline in which a call may still receive the response that the deadline caused.
pub const RESPONSE_GRACE_MS: u64 = 600;

/// Serves calls for the cells that this node leads.
pub trait LocalHandler: Sync {
    /// `first_sent` is set on the retry of a bet, as in [`PeerRequest::CallAgain`]. With a `reason`, which may be empty,
    /// the call is recorded as an act.
    fn serve(
        &self,
        cell: CellId,
        call: &Call,
        first_sent: Option<Stamp>,
        reason: Option<&str>,
    ) -> impl Future<Output = Result<(Response, Details), Failure>> + Send;
}

/// Has the cell's leader serve the call, and retries as far as the request's [`Retry`] allows.
pub fn route<'a>(
    router: &'a Router,
    local: &'a impl LocalHandler,
    cell: CellId,
    call: &'a Call,
) -> impl Future<Output = Result<(Response, Details), ApiError>> {
    route_because(router, local, cell, call, None)
}

/// As [`route`], with the `reason` of [`LocalHandler::serve`].
pub fn route_because<'a>(
    router: &'a Router,
    local: &'a impl LocalHandler,
    cell: CellId,
    call: &'a Call,
    reason: Option<&'a str>,
) -> impl Future<Output = Result<(Response, Details), ApiError>> {
    let spec = call.request.spec();
    let is_idempotent = spec.retry == Retry::Idempotent;
    let first_sent = (spec.kind == Kind::Bet).then(|| router.now_ms());
    let call = RoutedCall {
        router,
        local,
        cell,
        call,
        reason,
        kind: spec.kind,
        is_idempotent,
        first_sent,
        is_retry: false,
        in_doubt: false,
    };
    retry::at_leader(router, cell, call).map_err(Failure::into_api)
}

struct RoutedCall<'a, H> {
    router: &'a Router,
    local: &'a H,
    cell: CellId,
    call: &'a Call,
    reason: Option<&'a str>,
    kind: Kind,
    is_idempotent: bool,
    /// Sent only with retries, so that clock skew affects no order while the leader stays the same.
    first_sent: Option<Stamp>,
    is_retry: bool,
    /// An earlier attempt may have taken effect.
    in_doubt: bool,
}

impl<H> RoutedCall<'_, H> {
    async fn forward(&self, node: NodeId, first_sent: Option<Stamp>) -> Result<PeerResponse, Failure> {
        let Self { router, cell, call, reason, .. } = *self;
        // The bet delay extends the deadline, and only the leader knows the current delay.
        let extension_ms = if self.kind == Kind::Bet { BET_DELAY_MAX_MS + RESPONSE_GRACE_MS } else { 0 };
        let request = match (first_sent, reason) {
            (Some(first_sent), _) => PeerRequest::CallAgain { cell, call: call.clone(), first_sent },
            (None, Some(reason)) => PeerRequest::CallBecause { cell, call: call.clone(), reason: reason.into() },
            (None, None) => PeerRequest::Call { cell, call: call.clone() },
        };
        router.request(node, &request, call.good_until.saturating_add(extension_ms)).await
    }
}

impl<H: LocalHandler> Operation for RoutedCall<'_, H> {
    type Output = (Response, Details);

    async fn attempt(&mut self, leader: NodeId) -> Result<Self::Output, Failure> {
        let first_sent = self.first_sent.filter(|_| self.is_retry);
        if leader == self.router.world.node {
            return self.local.serve(self.cell, self.call, first_sent, self.reason).await;
        }
        let forwarded = pin!(self.forward(leader, first_sent));
        let response = if self.is_idempotent {
            self.router.while_leading(self.cell, leader, forwarded).await
        } else {
            forwarded.await
        };
        match response? {
            _ if self.is_idempotent && seldom!("gateway.answer_lost") => Err(Failure::UNKNOWN),
            PeerResponse::Response(response) => Ok((response, Details::default())),
            PeerResponse::Detailed(response, details) => Ok((response, details)),
            _ => Err(Failure::UNAVAILABLE),
        }
    }

    fn on_failure(&mut self, failure: Failure, budget: &mut RetryBudget<'_>) -> Result<Duration, Failure> {
        match failure {
            Failure::Api(ApiError::Unknown) if self.is_idempotent => {
                reached!("gateway.asks_again");
                self.in_doubt = self.kind != Kind::Read;
                Ok(budget.back_off(self.call.good_until))
            }
            // These errors would promise the client that nothing happened.
            Failure::Api(ApiError::Busy { .. } | ApiError::DiskFull { .. }) if self.in_doubt => {
                reached!("gateway.busy_when_asked_again");
                Err(Failure::UNKNOWN)
            }
            Failure::WalletDown if self.in_doubt => Ok(budget.back_off(self.call.good_until)),
            // Only these failures prove that the cell has a leader. It has already waited for the wallet.
            Failure::WalletDown | Failure::Api(ApiError::Refused(_)) => {
                self.router.end_outage(self.cell);
                Err(failure)
            }
            Failure::Api(_) | Failure::NotLeader(_) => Err(failure),
        }
    }

    fn before_retry(&mut self, budget: &mut RetryBudget<'_>) -> Result<(), Failure> {
        self.is_retry = true;
        // A call in doubt keeps trying until its deadline, to learn the outcome.
        let is_exhausted = !self.in_doubt && budget.is_exhausted();
        reached!("gateway.nobody_leads", is_exhausted);
        if is_exhausted || self.router.time_until(self.call.good_until) <= RETRY_PAUSE {
            reached!("gateway.gave_up_with_the_outcome_open", self.in_doubt);
            return Err(Failure::UNAVAILABLE.or_unknown_if(self.in_doubt));
        }
        Ok(())
    }
}
