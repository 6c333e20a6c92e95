//! The retry loop of client calls and fundings. It follows the leader; an [`Operation`] decides when to give up.

use std::time::Duration;

use stakehold_raft::{CellId, NodeId, timer};

use super::{RETRY_PAUSE, Router, budget::RetryBudget};
use crate::{api::ApiError, shell::failure::Failure};

/// A request for a cell's leader, with its retry policy.
pub trait Operation {
    type Output;

    /// Makes one attempt. `leader` may be this node.
    fn attempt(&mut self, leader: NodeId) -> impl Future<Output = Result<Self::Output, Failure>> + Send;

    /// Handles a failure other than a missing leader. Returns the pause before a retry, or the final failure.
    fn on_failure(&mut self, failure: Failure, budget: &mut RetryBudget<'_>) -> Result<Duration, Failure>;

    /// Returns the final failure if the deadline or the budget allows no retry.
    fn before_retry(&mut self, budget: &mut RetryBudget<'_>) -> Result<(), Failure>;
}

pub async fn at_leader<O: Operation>(router: &Router, cell: CellId, mut operation: O) -> Result<O::Output, Failure> {
    let mut budget = RetryBudget::new(router, cell);
    let mut redirect = None;
    loop {
        let leader = redirect.take().or_else(|| router.host.leader_of(cell));
        let failure = match leader {
            Some(node) => match operation.attempt(node).await {
                Ok(output) => {
                    router.end_outage(cell);
                    return Ok(output);
                }
                Err(failure) => failure,
            },
            None => Failure::NotLeader(None),
        };
        let (mut stale_leader, mut pause) = (None, RETRY_PAUSE);
        match failure {
            Failure::NotLeader(Some(next)) if leader != Some(NodeId(next)) => {
                router.remember_leader(cell, NodeId(next));
                redirect = Some(NodeId(next));
            }
            Failure::NotLeader(_) | Failure::Api(ApiError::Unavailable) => stale_leader = leader,
            failure => pause = operation.on_failure(failure, &mut budget)?,
        }
        operation.before_retry(&mut budget)?;
        if let Some(node) = stale_leader {
            router.host.doubt_leader(cell, node);
        }
        if redirect.is_none() {
            timer::sleep(pause).await;
        }
    }
}
