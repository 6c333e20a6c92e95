//! Cancels. Their responses wait briefly for the other cells involved, so that the client can bet again at once.

use std::time::Duration;

use futures::future::join_all;

use super::{Leaders, cell::CellLeader, verdicts};
use crate::{
    api::{CancelOrder, CancelReport, Response},
    domain::{
        command::Priority,
        command::{Command, Verdict},
        ordering::batch::Amendments,
        types::{AccountId, MarketId, Minor},
    },
    shell::failure::Failure,
};

/// How long a cancel-all waits for the other cells. It covers packet loss, a slow disk or an election. A cell that is
/// down cancels when it returns.
const EVERYWHERE_WAIT: Duration = Duration::from_secs(1);

pub async fn orders(
    leaders: &Leaders,
    leader: &CellLeader,
    account: AccountId,
    market: MarketId,
    orders: Vec<CancelOrder>,
) -> Result<Response, Failure> {
    // All or none: a reduction is not idempotent, so the client must know which were made.
    let permits = leader.admission.admit_all(Priority::Other, orders.len())?;
    let commands = orders.into_iter().map(|CancelOrder { which, reduction }| Command::Cancel {
        account,
        market,
        which,
        reduction,
        in_funding: false,
    });
    let results = join_all(leader.ask_market(market, commands.zip(permits))).await;
    let mut reports = Vec::with_capacity(results.len());
    let mut total = Minor::ZERO;
    for verdict in verdicts::all_or_unknown(results)? {
        reports.push(match verdict {
            Verdict::Cancelled { order, cancelled, released } => {
                total += released;
                CancelReport { order, outcome: Ok(cancelled) }
            }
            Verdict::Refused(refusal) => CancelReport { order: None, outcome: Err(refusal) },
            other => unreachable!("a cancel was answered with {other:?}"),
        });
    }
    let funds_pending = !is_refunded(leaders, leader, account, total).await;
    Ok(Response::Cancelled { reports, funds_pending })
}

pub async fn amend(leaders: &Leaders, leader: &CellLeader, call: Box<Amendments>) -> Result<Response, Failure> {
    let verdict = leader.market_command(call.market, Command::Amend(call.clone())).await?;
    amended(leaders, leader, &call, verdict).await
}

/// The response to amendments that have this verdict.
pub async fn amended(
    leaders: &Leaders,
    leader: &CellLeader,
    call: &Amendments,
    verdict: Verdict,
) -> Result<Response, Failure> {
    match verdict {
        Verdict::Amended { outcomes, released } => {
            let funds_pending = !is_refunded(leaders, leader, call.account, released).await;
            let report = |(&(order, _), outcome)| CancelReport { order: Some(order), outcome };
            Ok(Response::Cancelled { reports: call.changes.iter().zip(outcomes).map(report).collect(), funds_pending })
        }
        verdict => verdicts::plain(verdict),
    }
}

pub async fn in_market(
    leaders: &Leaders,
    leader: &CellLeader,
    account: AccountId,
    market: MarketId,
) -> Result<Response, Failure> {
    match leader.market_command(market, Command::CancelAll { account, market }).await? {
        Verdict::CancelledAll { orders, released } => {
            let funds_pending = !is_refunded(leaders, leader, account, released).await;
            let reports = orders
                .into_iter()
                .map(|(order, cancelled)| CancelReport { order: Some(order), outcome: Ok(cancelled) })
                .collect();
            Ok(Response::Cancelled { reports, funds_pending })
        }
        verdict => verdicts::plain(verdict),
    }
}

pub async fn everywhere(leaders: &Leaders, leader: &CellLeader, account: AccountId) -> Result<Response, Failure> {
    verdicts::plain(leader.wallet_command(account, Command::CancelEverywhere { account }).await?)?;
    // Each market cancels when the message arrives. Without this wait it could cancel a bet placed after the response.
    let replica = &leader.replica;
    join_all(leaders.router.cells.all().map(|cell| replica.flush_outbox(cell, EVERYWHERE_WAIT))).await;
    let funds_pending = replica.read(|cell| cell.account_view(account)).is_some_and(|view| !view.markets.is_empty());
    Ok(Response::Cancelled { reports: Vec::new(), funds_pending })
}

/// Waits briefly for the wallet's cell to credit the released money.
async fn is_refunded(leaders: &Leaders, leader: &CellLeader, account: AccountId, released: Minor) -> bool {
    released == Minor::ZERO || leaders.wait_for_releases(&leader.replica, account).await
}
