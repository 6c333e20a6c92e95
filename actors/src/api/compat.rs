//! Rewrites answers for programs that were built before format 11 and cannot decode newer enum variants.

use super::{ApiError, Response};
use crate::domain::types::{OrderView, Persistence, Refusal};

/// Shows `MARKET_ON_CLOSE` as `LAPSE`, a stake or loss limit as `ACCOUNT_CAP`, another newer refusal as `WRONG_STATE`,
/// `Held` as `Unavailable` and `FreshLoginRequired` as `Forbidden`. A call that waits for approval is `Unknown`, since it
/// may still take effect.
///
/// # Errors
/// The error of `answer`.
pub fn for_first_release(mut answer: Result<Response, ApiError>) -> Result<Response, ApiError> {
    match &mut answer {
        Ok(Response::Order(order)) => rewrite_order(order),
        Ok(Response::Orders(orders)) => orders.iter_mut().for_each(rewrite_order),
        Ok(Response::Placed { reports, .. }) => {
            reports.iter_mut().for_each(|report| report.outcome.as_mut().map_or_else(rewrite_refusal, rewrite_order));
        }
        Ok(Response::Cancelled { reports, .. }) => {
            reports.iter_mut().filter_map(|report| report.outcome.as_mut().err()).for_each(rewrite_refusal);
        }
        Err(ApiError::Refused(refusal)) => rewrite_refusal(refusal),
        Err(error @ ApiError::Held) => *error = ApiError::Unavailable,
        Err(error @ ApiError::ApprovalRequired { .. }) => *error = ApiError::Unknown,
        Err(error @ ApiError::FreshLoginRequired) => *error = ApiError::Forbidden,
        _ => {}
    }
    answer
}

fn rewrite_order(order: &mut OrderView) {
    if order.persistence == Persistence::MarketOnClose {
        order.persistence = Persistence::Lapse;
    }
}

fn rewrite_refusal(refusal: &mut Refusal) {
    if matches!(refusal, Refusal::StakeLimit | Refusal::LossLimit) {
        *refusal = Refusal::AccountCap;
    } else if *refusal > Refusal::MarketFinal {
        *refusal = Refusal::WrongState;
    }
}
