//! Decides whether staff pay a customer's withdrawal.

use futures::future::try_join_all;

use super::{Leaders, cell::CellLeader, direct, formats};
use crate::{
    api::ApiError,
    domain::{
        cell::Cell,
        oversight::{AdminOutcome, AdminQuery, AdminRequest},
        payments::StaffTerms,
        types::Refusal,
    },
    shell::{failure::Failure, limits::Rules},
};

const UNDECIDED: &str = "Withdrawals are paused, and nothing was debited. Earlier ones were paid outside the exchange, so \
                         the operator must first say who pays them now, with `payments.staff_payouts`.";
const NOT_UPGRADED: &str = "Withdrawals are paused, and nothing was debited. Staff pay them once all nodes are upgraded, \
                            unless the operator sets `payments.staff_payouts` to false.";

/// The terms on which staff pay, or `None` if they do not. `stored` finds the verdict of a retry, which stands even
/// while new withdrawals are refused.
pub async fn terms(
    leaders: &Leaders,
    leader: &CellLeader,
    rules: &Rules,
    stored: impl FnOnce(&Cell) -> Option<Result<(), Refusal>>,
) -> Result<Option<StaffTerms>, Failure> {
    let Some(terms) = rules.staff_payouts else { return Ok(None) };
    let why = if !rules.staff_payouts_by_default {
        return Ok(Some(terms));
    } else if !formats::allow(&leader.replica, |rules| rules.unpaid_withdrawals).await? {
        NOT_UPGRADED
    } else if has_unpaid_withdrawals(leaders).await? {
        UNDECIDED
    } else {
        return Ok(Some(terms));
    };
    leader.replica.read_barrier().await?;
    let Some(verdict) = leader.replica.read(stored) else {
        tracing::warn!(cell = %leader.replica.id, "a customer was refused: {why}");
        return Err(ApiError::Invalid(why.into()).into());
    };
    // A refusal is given from here: if it were evicted before the command ran, the retry would count as new.
    verdict?;
    Ok(Some(terms))
}

/// Asks every cell once. Without the setting, no customer can change the answer.
async fn has_unpaid_withdrawals(leaders: &Leaders) -> Result<bool, Failure> {
    if let Some(known) = leaders.has_unpaid_withdrawals.get() {
        return Ok(*known);
    }
    let ask =
        async |cell| match direct::request(leaders, &AdminRequest::Read(cell, AdminQuery::UnpaidWithdrawals)).await {
            Ok(AdminOutcome::UnpaidWithdrawals(Some(has_any))) => Ok(has_any),
            // The cell has no leader, or is about to be raised.
            _ => Err(Failure::UNAVAILABLE),
        };
    let answers = try_join_all(leaders.router.cells.all().map(ask)).await?;
    Ok(*leaders.has_unpaid_withdrawals.get_or_init(|| answers.contains(&true)))
}
