//! No member of staff corrects anything alone, or moves more than a threshold in all cells together.

use std::collections::BTreeMap;

use stakehold_actors::domain::{
    cell::Cell,
    command::Command,
    oversight::{
        admin::{Actor, AdminOutcome, AdminQuery},
        protection::ProtectionChange,
    },
    types::{MarketId, Side},
};

use super::Deed;
use crate::{
    books::{Books, Entry},
    oracles::{Violation, ensure},
};

#[derive(Debug, Default)]
pub struct FourEyes(BTreeMap<Actor, Alone>);

/// What one person has moved without approval.
#[derive(Debug, Default)]
struct Alone {
    deposits: i64,
    withdrawals: i64,
    markets: BTreeMap<MarketId, i128>,
}

/// The returns of the market's backs, which is no more than is at stake there.
fn matched(cell: &Cell, id: MarketId) -> i128 {
    let accounts = cell.market(id).into_iter().flat_map(|market| market.accounts());
    let orders = accounts.flat_map(|account| cell.orders_of(account, Some(id)));
    orders.filter(|order| order.side == Side::Back).map(|order| order.matched_value / 100).sum()
}

impl FourEyes {
    pub fn follow(
        &mut self,
        books: &Books,
        entry: &Entry<'_>,
        &Deed { command, actor, approver }: &Deed<'_>,
        changes_a_result: bool,
    ) -> Result<(), Violation> {
        let Some(actor @ Actor::Staff(_)) = actor else { return Ok(()) };
        if let Some(approver) = approver {
            ensure!(approver != actor, "FourEyes", "{actor:?} has proposed and approved {command:?}");
            return Ok(());
        }
        let is_lasting = match command {
            Command::Protect { change, .. } => {
                matches!(change, ProtectionChange::TimeOut { .. } | ProtectionChange::Exclude { .. })
            }
            command => changes_a_result || matches!(command, Command::Correct(_)),
        };
        ensure!(!is_lasting, "FourEyes", "{actor:?} alone has done {command:?}");
        let (cell, alone) = (books.cell(entry.cell), self.0.entry(actor).or_default());
        let AdminOutcome::Policy(policy) = cell.query_admin(&AdminQuery::Policy) else {
            unreachable!("it was asked for")
        };
        let (total, threshold) = match command {
            Command::Deposit { amount, .. } => {
                alone.deposits += amount.0;
                (alone.deposits.into(), policy.payment_threshold)
            }
            Command::Withdraw { amount, .. } => {
                alone.withdrawals += amount.0;
                (alone.withdrawals.into(), policy.payment_threshold)
            }
            Command::Settle { .. } | Command::Match { .. } => {
                // A result from staff rests wherever a bet was matched.
                let is_new = |id: &MarketId| {
                    cell.pending_result(*id)
                        .is_some_and(|pending| (pending.giver, pending.given) == (actor, entry.stamp))
                };
                let decided = Vec::from_iter(cell.market_ids().filter(is_new).map(|id| (id, matched(cell, id))));
                if decided.is_empty() {
                    return Ok(());
                }
                alone.markets.extend(decided);
                (alone.markets.values().sum::<i128>(), policy.market_threshold)
            }
            _ => return Ok(()),
        };
        ensure!(total <= threshold.0.into(), "FourEyes", "with {command:?}, {actor:?} alone has moved {total}");
        Ok(())
    }
}
