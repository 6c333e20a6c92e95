//! At rest, an account's money follows from its payments, its bets as it reads them, and the last results.
//!
//! The sum is a range. It allows for the rounding of each fill, market and ticket, for a discount that began during a market,
//! and for winnings that have repaid a write-off.

use std::collections::{BTreeMap, BTreeSet};

use stakehold_actors::domain::{
    cell::Cell,
    command::{Command, Effect},
    corrections::Fix,
    ledger::Account,
    payments::PaymentStatus,
    sportsbook::{LegResult, Ticket, TicketStatus},
    types::{AccountId, MarketId, Side},
};

use super::{Deed, football::Fate, results::Results};
use crate::{
    books::{Books, final_tickets},
    cluster::provider::payments_of,
    oracles::{Violation, ensure, facts::Facts},
    table::Table,
};

#[derive(Debug, Default)]
pub struct Balances {
    /// Without a provider.
    paid_in: BTreeMap<AccountId, i64>,
    written_off: BTreeMap<AccountId, i64>,
    /// The highest so far, in basis points.
    discounts: BTreeMap<AccountId, u32>,
    fills: Table<(MarketId, AccountId), u32>,
    /// Whether staff have corrected anything, which may have voided a leg.
    has_corrections: bool,
}

/// What an account must have, and the sums that make it up.
#[derive(Debug, Default)]
struct Due {
    least: f64,
    most: f64,
    parts: Vec<String>,
}

impl Due {
    fn add(&mut self, what: impl std::fmt::Display, least: f64, most: f64) {
        (self.least, self.most) = (self.least + least, self.most + most);
        self.parts.push(format!("{what}: {least:.0} to {most:.0}"));
    }
}

impl Balances {
    pub fn follow(&mut self, command: &Command) {
        match *command {
            Command::Deposit { account, amount, .. } => *self.paid_in.entry(account).or_default() += amount.0,
            Command::Withdraw { account, amount, .. } => *self.paid_in.entry(account).or_default() -= amount.0,
            Command::SetDiscount { account, discount_bp, .. } => {
                let highest = self.discounts.entry(account).or_default();
                *highest = discount_bp.max(*highest);
            }
            Command::Correct(_) => self.has_corrections = true,
            _ => {}
        }
    }

    pub fn hear(&mut self, facts: &Facts<'_>, deeds: &[Deed<'_>]) {
        facts.fills.iter().for_each(|fill| *self.fills.entry((fill.market, fill.account)).or_default() += 1);
        // A write-off names no amount, so that is read from the ledger.
        for deed in deeds {
            let Command::Correct(correction) = deed.command else { continue };
            let Fix::WriteOff { account, .. } = correction.fix else { continue };
            let postings = facts.entry.effects.iter().flat_map(|effect| match effect {
                Effect::Posted(postings) => &postings[..],
                _ => &[],
            });
            let gifts = postings.filter(|it| (it.debit, it.credit) == (Account::Commission, Account::Owed(account)));
            *self.written_off.entry(account).or_default() += gifts.map(|posting| posting.amount.0).sum::<i64>();
        }
    }

    pub fn at_rest(&self, books: &Books, results: &Results) -> Result<(), Violation> {
        let cells = || books.cells.all().map(|id| books.cell(id));
        let (mut owned, mut in_markets) = (BTreeMap::<AccountId, i128>::new(), BTreeSet::new());
        for (place, balance) in cells().flat_map(Cell::balances) {
            let account = match place {
                Account::Wallet(account) | Account::Owed(account) | Account::Payout(account) => account,
                Account::Margin(_, account) | Account::Held(_, account) | Account::Ticket(_, account) => {
                    in_markets.insert(account);
                    account
                }
                _ => continue,
            };
            *owned.entry(account).or_default() += balance;
            if let Account::Margin(market, _) = place {
                let is_held = cells().flat_map(|cell| cell.debts().largest()).any(|debt| debt.market == market);
                let has_result = results.of(market).is_some();
                ensure!(
                    !has_result || is_held,
                    "Balances",
                    "{market} has its result, and keeps {balance} of {account}"
                );
            }
        }
        for (home, account) in cells().flat_map(|cell| cell.accounts().map(move |account| (cell, account))) {
            let (has, due) = (owned.get(&account).copied().unwrap_or(0), self.due(books, results, home, account)?);
            ensure!(
                (due.least..=due.most).contains(&(has as f64)),
                "Balances",
                "account {account} has {has}, and must have {:.0} to {:.0} from {}",
                due.least,
                due.most,
                due.parts.join("; ")
            );
            // Its limits on stakes and losses count this.
            let counted = home.account_view(account).map_or(0, |view| view.in_markets.0);
            ensure!(
                counted == 0 || in_markets.contains(&account),
                "Shares",
                "account {account} has nothing in markets, and {counted} count against its limits"
            );
        }
        Ok(())
    }

    fn due(&self, books: &Books, results: &Results, home: &Cell, account: AccountId) -> Result<Due, Violation> {
        let mut due = Due::default();
        let payments = payments_of(home).into_iter().filter(|payment| payment.id.account == account);
        let through_provider = payments.map(|payment| match payment.status {
            PaymentStatus::Captured => payment.amount.0,
            PaymentStatus::Paid => -payment.amount.0,
            _ => 0,
        });
        let paid = (self.paid_in.get(&account).unwrap_or(&0) + through_provider.sum::<i64>()) as f64;
        due.add("payments", paid, paid);
        if let Some(amount) = self.written_off.get(&account) {
            due.add("write-offs", 0.0, *amount as f64);
        }
        let discount = f64::from(self.discounts.get(&account).copied().unwrap_or(0)) / 10_000.0;
        for cell in books.cells.all().map(|id| books.cell(id)) {
            for (market, fates) in cell.market_ids().filter_map(|id| Some((cell.market(id)?, results.of(id)?))) {
                let mut bets = cell.orders_of(account, Some(market.id()));
                bets.retain(|bet| bet.matched.is_positive());
                let nets = bets.iter().map(|bet| {
                    let (stake, Fate { won, lost }) = (bet.matched.0 as f64, fates[&bet.runner]);
                    let of_backer = won * (bet.matched_value as f64 / 100.0 - stake) - lost * stake;
                    if bet.side == Side::Back { of_backer } else { -of_backer }
                });
                let Some(net) = nets.reduce(|sum, net| sum + net) else { continue };
                let commission = net.max(0.0) * f64::from(market.definition().commission_bp) / 10_000.0;
                let rounding = f64::from(1 + self.fills[&(market.id(), account)]);
                due.add(market.id(), net - commission - rounding, net - commission * (1.0 - discount) + rounding);
            }
        }
        let tickets =
            [home.sportsbook().tickets(account, None, u32::MAX), final_tickets(home, account, None, u32::MAX)];
        for ticket in tickets.iter().flat_map(|page| &page.items) {
            let is_decided = ticket.legs.iter().flat_map(|leg| leg.markets()).all(|id| results.of(id).is_some());
            let net = match ticket.status {
                TicketStatus::Refused => continue,
                TicketStatus::Waiting | TicketStatus::Open => {
                    ensure!(!is_decided, "Balances", "all markets have their results, and {ticket:?} is undecided");
                    // Its first decision has taken the stake for good.
                    if home.balances().contains_key(&Account::Ticket(ticket.ticket, account)) {
                        continue;
                    }
                    (ticket.paid - ticket.stake).0 as f64
                }
                TicketStatus::Settled | TicketStatus::Final => {
                    self.returns(results, ticket).unwrap_or(ticket.paid.0 as f64) - ticket.stake.0 as f64
                }
            };
            let lines = (ticket.stake.0 / ticket.unit.0) as f64;
            due.add(format_args!("ticket {}", ticket.ticket), net - lines, net + 1.0);
        }
        Ok(due)
    }

    /// `None` for an each-way ticket, and for one that was decided before all its legs.
    fn returns(&self, results: &Results, ticket: &Ticket) -> Option<f64> {
        // The sum of the products of each number of legs.
        let mut lines = vec![1.0];
        for leg in &ticket.legs {
            let Fate { won, lost } = results.of(leg.market).filter(|_| !ticket.each_way)?[&leg.runner];
            let price = 1.0 + (f64::from(leg.price) / 100.0 - 1.0) * (1.0 - f64::from(leg.deduction) / 100.0);
            let may_be_void = self.has_corrections || results.is_removed(leg.market, leg.runner);
            let factor =
                if may_be_void && leg.win == Some(LegResult::Void) { 1.0 } else { won * price + 1.0 - won - lost };
            lines.push(0.0);
            (1..lines.len()).rev().for_each(|size| lines[size] += lines[size - 1] * factor);
        }
        Some(ticket.unit.0 as f64 * ticket.sizes.iter().map(|size| lines[usize::from(*size)]).sum::<f64>())
    }
}
