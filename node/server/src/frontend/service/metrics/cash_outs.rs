//! Counts of the cash-outs that this node has answered with a verdict.

use std::{
    fmt,
    sync::atomic::{AtomicU64, Ordering::Relaxed},
};

use stakehold_actors::api::ApiError;

use super::Encoder;

#[derive(Debug, Default)]
pub(crate) struct CashOutMetrics {
    accepted: AtomicU64,
    refused: AtomicU64,
}

impl CashOutMetrics {
    pub fn count<T>(&self, outcome: &Result<T, ApiError>) {
        let counter = match outcome {
            Ok(_) => &self.accepted,
            Err(ApiError::Refused(_)) => &self.refused,
            Err(_) => return,
        };
        counter.fetch_add(1, Relaxed);
    }

    pub(super) fn encode(&self, to: &mut Encoder<'_>) -> fmt::Result {
        to.counter("cash_outs_accepted", "Cash-outs answered as accepted, with repeats", self.accepted.load(Relaxed))?;
        to.counter("cash_outs_refused", "Cash-outs answered with a refusal, with repeats", self.refused.load(Relaxed))
    }
}
