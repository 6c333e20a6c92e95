//! No member of staff corrects anything alone, or moves more than a threshold in all cells together.

use std::collections::BTreeMap;

use stakehold_actors::domain::{
    cell::Cell,
    command::{Approval, Command, Verdict},
    customers::protection::ProtectionChange,
    oversight::{AdminOutcome, AdminQuery},
    types::{Actor, ApprovalId, MarketId, Side},
};
use stakehold_raft::replica::{Item, Outcome};

use super::Deed;
use crate::{
    books::{Books, Entry},
    oracles::{Violation, ensure},
};

#[derive(Debug, Default)]
pub struct FourEyes {
    alone: BTreeMap<Actor, Alone>,
    /// The proposals of another result for a market in which one rests.
    contests: BTreeMap<ApprovalId, MarketId>,
}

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
    /// A result does not pay while another one waits for approval. Call it after each entry.
    pub fn hear(&mut self, books: &Books, entry: &Entry<'_>) -> Result<(), Violation> {
        let cell = books.cell(entry.cell);
        for (item, outcome) in entry.items.iter().zip(entry.outcomes) {
            match (item, outcome) {
                (Item::Command(command), Outcome::Verdict(Verdict::ApprovalRequired(id)))
                    if let Command::Settle { market, .. } | Command::Resettle { market, .. } = *command.bare()
                        && cell.pending_result(market).is_some() =>
                {
                    self.contests.insert(*id, market);
                }
                _ => {}
            }
        }
        for (id, market) in
            self.contests.extract_if(.., |id, market| id.cell() == entry.cell && cell.pending_result(*market).is_none())
        {
            // Someone with the right to may have given the market a result meanwhile.
            let is_given = entry.items.iter().any(|item| {
                matches!(item, Item::Command(command) if matches!(command.bare(), Command::Settle { .. } | Command::Resettle { .. } | Command::Decide(_)))
            });
            let waits = cell.approval(id).is_some_and(Approval::is_pending);
            ensure!(!waits || is_given, "FourEyes", "{market} has paid, and proposal {id} of another result waits");
        }
        Ok(())
    }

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
        let (cell, alone) = (books.cell(entry.cell), self.alone.entry(actor).or_default());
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
