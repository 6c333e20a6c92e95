//! Turns the cell's verdicts into responses.

use super::order::OrderVerdict;
use crate::{
    api::{ApiError, Response},
    domain::{
        command::Verdict,
        ordering::{batch::Batch, cash_out::CashOut, instruction::Instruction},
        types::{AccountId, EventId, MarketId, Refusal},
    },
    shell::{failure::Failure, replica::CellReplica},
};

/// The response that carries only the verdict.
pub fn plain(verdict: Verdict) -> Result<Response, Failure> {
    match verdict {
        Verdict::Done => Ok(Response::Done),
        Verdict::Refused(refusal) => Err(refusal.into()),
        Verdict::Wallet(receipt) => Ok(Response::Wallet(receipt)),
        Verdict::Order(order) | Verdict::Accepted(order) => Ok(Response::Order(order)),
        Verdict::Heartbeat { expired_at } => Ok(Response::Heartbeat { expired_at }),
        Verdict::ApprovalRequired(approval) => Err(ApiError::ApprovalRequired { approval }.into()),
        Verdict::Forbidden => Err(ApiError::Forbidden.into()),
        other => unreachable!("a plain command was answered with {other:?}"),
    }
}

/// Completes the verdict of a batch's first order with what the cell has stored.
pub fn of_batch(first: OrderVerdict, replica: &CellReplica, batch: &Batch) -> Result<Response, Failure> {
    let stored = || replica.read(|cell| cell.batch_outcome(&Instruction::Batch(Box::new(batch.clone()))));
    Ok(Response::Batch(match first {
        Ok(order) if batch.orders.len() == 1 => Ok(vec![order]),
        // The verdicts are gone only if the market has become final since.
        Ok(_) => stored().ok_or(Failure::UNKNOWN)?,
        Err(Refusal::ReferenceReused) => return Err(Refusal::ReferenceReused.into()),
        Err(refusal) => stored().unwrap_or(Err(refusal.into())),
    }))
}

/// The stored answer to an accepted cash-out. It is gone only if the market has been sealed or become final since.
pub fn of_cash_out(replica: &CellReplica, call: &CashOut) -> Result<Response, Failure> {
    let instruction = Instruction::CashOut(Box::new(call.clone()));
    replica.read(|cell| cell.cashed_out(&instruction)).map(Response::CashedOut).ok_or(Failure::UNKNOWN)
}

/// Shows the market after a successful change.
pub fn with_market(verdict: Verdict, replica: &CellReplica, market: MarketId) -> Result<Response, Failure> {
    let market = match verdict {
        Verdict::MarketCreated(created) => created,
        Verdict::Done => market,
        verdict => return plain(verdict),
    };
    let view = replica.read(|cell| cell.market_view(market)).ok_or(Refusal::UnknownMarket)?;
    Ok(Response::Market(Box::new(view)))
}

/// Shows the account after a successful change.
pub fn with_account(verdict: Verdict, replica: &CellReplica, account: AccountId) -> Result<Response, Failure> {
    plain(verdict)?;
    Ok(Response::Account(replica.read(|cell| cell.account_view(account)).ok_or(Refusal::UnknownAccount)?))
}

/// Shows the event after a successful change.
pub fn with_event(verdict: Verdict, replica: &CellReplica, event: EventId) -> Result<Response, Failure> {
    plain(verdict)?;
    Ok(Response::Event(Box::new(replica.read(|cell| cell.markets().event(event)).ok_or(Refusal::UnknownEvent)?)))
}

/// Combines the results of a batch. A failure that promises "nothing happened" is returned only if that holds for every
/// part; otherwise the outcome is unknown.
pub fn all_or_unknown<T>(results: Vec<Result<T, Failure>>) -> Result<Vec<T>, Failure> {
    let in_doubt = results.iter().any(|result| result.as_ref().err().is_none_or(|error| *error == Failure::UNKNOWN));
    results.into_iter().map(|result| result.map_err(|failure| failure.or_unknown_if(in_doubt))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_partly_executed_batch_has_an_unknown_outcome() {
        let (nowhere, busy) = (Failure::NotLeader(None), Failure::Api(ApiError::Busy { retry_after_ms: 20 }));
        let unknown = Failure::Api(ApiError::Unknown);
        let done = || Ok(Verdict::Done);
        assert_eq!(all_or_unknown(vec![done(), done()]), Ok(vec![Verdict::Done, Verdict::Done]));
        for (verdicts, why) in [
            (vec![done(), Err(busy.clone())], &unknown),
            (vec![Err(nowhere.clone()), done()], &unknown),
            (vec![Err(nowhere.clone()), Err(unknown.clone())], &unknown),
            (vec![Err(nowhere.clone()), Err(busy)], &nowhere),
        ] {
            assert_eq!(all_or_unknown(verdicts).as_ref(), Err(why));
        }
    }
}
