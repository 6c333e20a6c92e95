//! A reader of a cell's journal must arrive at the cell's state: the opening balances and the postings give every
//! balance, and the order, fill and ticket records give every order and ticket. Only a trim may drop records, and only
//! old ones.

use std::collections::BTreeMap;

use stakehold_actors::domain::{
    cell::Cell,
    command::Command,
    ledger::Account,
    market::Market,
    records::Record,
    sportsbook::{Ticket, TicketStatus},
    types::{AccountId, Minor, OrderId, OrderView, RunnerId, Side, TicketId},
};
use stakehold_raft::{Machine, journal::Position, machine::Stamp, replica::Item};

use super::{Violation, ensure, facts::Facts};
use crate::{
    books::{final_tickets, journal_page},
    table::Table,
};

#[derive(Debug, Default)]
pub struct Reader {
    position: Position,
    opened_at: Stamp,
    trimmed_before: Stamp,
    balances: BTreeMap<Account, i128>,
    orders: Table<(AccountId, OrderId), OrderView>,
    /// Σ size and Σ size × price.
    fills: Table<(AccountId, OrderId, RunnerId, Side), (Minor, i128)>,
    tickets: Table<TicketId, Ticket>,
}

impl Reader {
    /// Reads the records that the entry wrote, and adds to the facts what only they tell.
    pub fn entry(&mut self, cell: &Cell, facts: &mut Facts<'_>) -> Result<(), Violation> {
        let entry = facts.entry;
        let (Some(journal), id) = (cell.journal(), entry.cell) else { return Ok(()) };
        for item in entry.items {
            if let Item::Command(Command::TrimJournal { before }) = item {
                self.trimmed_before = self.trimmed_before.max(*before);
            }
        }
        let (start, before) = (journal.start(), self.trimmed_before);
        ensure!(
            start.sequence == 0 || start.at < before,
            "Journal",
            "{id} dropped {start:?} in a trim before {before}"
        );
        while self.position != journal.end() {
            let after = self.position;
            let unreadable = || Violation::new("Journal", format!("{id} has no valid records after {after:?}"));
            for (position, record) in journal_page(journal, after).ok_or_else(unreadable)?.records() {
                self.position = position;
                self.apply(postcard::from_bytes(record).map_err(|_| unreadable())?, facts);
            }
        }
        Ok(())
    }

    fn apply(&mut self, record: Record, facts: &mut Facts<'_>) {
        match record {
            Record::Open { .. } => self.opened_at = self.position.at,
            Record::Balances(balances) => self.balances.extend(balances),
            Record::Post(postings) => {
                for posting in postings {
                    *self.balances.entry(posting.debit).or_default() -= i128::from(posting.amount.0);
                    *self.balances.entry(posting.credit).or_default() += i128::from(posting.amount.0);
                }
            }
            Record::Order { account, order, sp, .. } => {
                facts.sp_orders.extend(sp.map(|_| order.order));
                self.orders.insert((account, order.order), order);
            }
            Record::Fill(fill) => {
                facts.fills.push(fill);
                let (size, value) = self.fills.entry((fill.account, fill.order, fill.runner, fill.side)).or_default();
                *size += fill.size;
                *value += i128::from(fill.size.0) * i128::from(fill.price);
            }
            Record::CashOut(record) => facts.cash_outs.push(*record),
            Record::Ticket(ticket) => drop(self.tickets.insert(ticket.ticket, *ticket)),
            Record::Market(_)
            | Record::Account { .. }
            | Record::Cut { .. }
            | Record::Event(_)
            | Record::Act(_)
            | Record::Login { .. }
            | Record::Limit { .. }
            | Record::Case(_)
            | Record::Void { .. }
            | Record::Payment { .. } => {}
        }
    }

    /// Compares all that was read with the cell.
    pub fn cell(&mut self, cell: &Cell) -> Result<(), Violation> {
        if cell.journal().is_none() {
            return Ok(());
        }
        self.balances.retain(|account, balance| *balance != 0 && !matches!(account, Account::Transit { .. }));
        let (read, balances) = (&self.balances, cell.balances());
        ensure!(*read == balances, "Journal", "{} has {balances:?}, and its journal gives {read:?}", cell.id());
        for account in cell.accounts() {
            let (live, filed) =
                (cell.sportsbook().tickets(account, None, u32::MAX), final_tickets(cell, account, None, u32::MAX));
            // That a ticket becomes final is not recorded.
            let filed = filed.items.into_iter().map(|ticket| Ticket { status: TicketStatus::Settled, ..ticket });
            for ticket in live.items.into_iter().chain(filed) {
                let read = self.tickets.get(&ticket.ticket);
                ensure!(read == Some(&ticket), "Journal", "{ticket:?} is recorded as {read:?}");
            }
        }
        // A settlement records its orders step by step.
        let mut markets = cell.market_ids().filter_map(|id| cell.market(id)).filter(|market| !market.settling());
        markets.try_for_each(|market| self.market(market))
    }

    fn market(&self, market: &Market) -> Result<(), Violation> {
        let may_be_reduced = market.view().runners.iter().any(|runner| runner.removed.is_some());
        for account in market.accounts() {
            for order in market.orders_of(account) {
                let is_older = order.placed <= self.opened_at;
                let read = self.orders.get(&(account, order.order));
                ensure!(read.map_or(is_older, |read| *read == order), "Journal", "{order:?} is recorded as {read:?}");
                let fills = self.fills.get(&(account, order.order, order.runner, order.side));
                let (size, value) = fills.copied().unwrap_or_default();
                let agree = size == order.matched + order.voided
                    && (value == order.matched_value || may_be_reduced || order.voided.is_positive());
                ensure!(is_older || agree, "Journal", "the fill records of {order:?} give (size, value) {fills:?}");
            }
        }
        Ok(())
    }
}
