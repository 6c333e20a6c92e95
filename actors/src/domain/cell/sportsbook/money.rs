//! Moves a ticket's money between its wallet, its own ledger account and the house's book.

use stakehold_raft::machine::Stamp;

use crate::domain::{
    cell::{Cell, apply_context::ApplyContext},
    ledger::Account,
    records::Record,
    sportsbook::{Ticket, state::Sportsbook, tickets::LiveTicket},
    types::{Minor, Reference},
    wallet::{Wallet, Wallets, statement::LineKind},
};

impl Cell {
    /// The wallet must have the stake available.
    pub(super) fn take_stake(&mut self, ctx: &mut ApplyContext<'_>, live: &mut LiveTicket) {
        let ticket = &live.ticket;
        self.change_wallet(ticket, |wallet| {
            wallet.take(ticket.stake).expect("the funds were checked");
            wallet.in_tickets += ticket.stake;
            note(wallet, ctx.stamp, ticket, LineKind::Fund, ticket.stake);
        });
        ctx.post(Account::Wallet(ticket.account), ticket.stake_account(), ticket.stake);
        self.sportsbook.house.totals.open_tickets += 1;
        self.sportsbook.count(live, 1);
        live.is_at_risk = true;
    }

    /// Stops counting the ticket's stake and risk. The caller must post the stake elsewhere.
    pub(super) fn end_risk(&mut self, live: &mut LiveTicket) {
        let ticket = &live.ticket;
        self.change_wallet(ticket, |wallet| wallet.in_tickets -= ticket.stake);
        self.sportsbook.house.totals.open_tickets -= 1;
        self.sportsbook.count(live, -1);
        live.is_at_risk = false;
    }

    pub(super) fn pay_ticket(
        &mut self,
        ctx: &mut ApplyContext<'_>,
        ticket: &Ticket,
        source: Account,
        kind: LineKind,
        amount: Minor,
    ) {
        let split = self.change_wallet(ticket, |wallet| {
            let split = wallet.credit(amount);
            note(wallet, ctx.stamp, ticket, kind, amount);
            split
        });
        ctx.post(source, Account::Wallet(ticket.account), split.available);
        ctx.post(source, Account::Owed(ticket.account), split.owed);
    }

    /// Takes back part of a return. A shortfall becomes debt.
    pub(super) fn collect_return(&mut self, ctx: &mut ApplyContext<'_>, ticket: &Ticket, amount: Minor) {
        let split = self.change_wallet(ticket, |wallet| {
            let split = wallet.collect(amount);
            note(wallet, ctx.stamp, ticket, LineKind::Collect, amount);
            split
        });
        ctx.post(Account::Wallet(ticket.account), Account::Book, split.available);
        ctx.post(Account::Owed(ticket.account), Account::Book, split.owed);
    }

    fn change_wallet<R>(&mut self, ticket: &Ticket, change: impl FnOnce(&mut Wallet) -> R) -> R {
        self.wallets.change(ticket.account, change).expect("a ticket lives with its wallet")
    }

    pub(super) fn record_ticket(&mut self, at: Stamp, ticket: Ticket) {
        self.record(at, &Record::Ticket(Box::new(ticket)));
    }
}

impl Sportsbook {
    /// Adds a ticket's stake and risk to the totals, or with -1 takes them off.
    pub(super) fn count(&mut self, live: &LiveTicket, sign: i128) {
        self.house.totals.stakes += sign * i128::from(live.ticket.stake.0);
        self.house.totals.risk += sign * i128::from(live.ticket.risk().0);
        self.multiples_risk += sign * i128::from(live.multiples_risk().0);
    }

    /// The tickets that hold their stake.
    pub(in crate::domain::cell) fn at_risk(&self) -> impl Iterator<Item = &Ticket> {
        self.tickets.live.iter().filter(|(_, live)| live.is_at_risk).map(|(_, live)| &live.ticket)
    }

    /// Restores [`Wallet::in_tickets`], which a snapshot does not store.
    pub(in crate::domain::cell) fn count_stakes(&self, wallets: &mut Wallets) {
        for ticket in self.at_risk() {
            wallets.change(ticket.account, |wallet| wallet.in_tickets += ticket.stake);
        }
    }
}

fn note(wallet: &mut Wallet, at: Stamp, ticket: &Ticket, kind: LineKind, amount: Minor) {
    wallet.note(at, kind, amount, None, Reference::new(&format!("ticket-{}", ticket.ticket)).ok().as_ref());
}
