//! Moves a ticket's money between its wallet, its own ledger account and the house's book.

use stakehold_raft::machine::Stamp;

use super::{Host, LiveTicket, Sportsbook, Ticket};
use crate::domain::{
    base::{Base, Transfer},
    ledger::Account,
    types::{Minor, Reference},
    wallet::statement::LineKind,
};

impl Sportsbook {
    /// The wallet must have the stake available.
    pub(super) fn take_stake(&mut self, turn: &mut impl Host, live: &mut LiveTicket) {
        let ticket = &live.ticket;
        assert!(!live.is_at_risk, "ticket {} is staked once", ticket.ticket);
        move_money(turn, Base::debit, ticket, ticket.stake_account(), LineKind::Fund, ticket.stake);
        turn.wallets.change(ticket.account, |wallet| wallet.in_tickets += ticket.stake);
        self.house.totals.open_tickets += 1;
        self.count(live, 1);
        live.is_at_risk = true;
    }

    /// Stops counting the ticket's stake and risk. The caller must post the stake elsewhere.
    pub(super) fn end_risk(&mut self, turn: &mut impl Host, live: &mut LiveTicket) {
        let ticket = &live.ticket;
        assert!(live.is_at_risk && ticket.paid == Minor::ZERO, "ticket {} still holds its stake", ticket.ticket);
        let left = turn.wallets.change(ticket.account, |wallet| {
            wallet.in_tickets -= ticket.stake;
            wallet.in_tickets
        });
        assert!(left.is_some_and(|left| !left.is_negative()), "I2: the wallet has counted ticket {}", ticket.ticket);
        self.house.totals.open_tickets -= 1;
        self.count(live, -1);
        assert!(self.house.totals.stakes >= 0, "I1: the house has counted ticket {}", live.ticket.ticket);
        live.is_at_risk = false;
    }
}

pub(super) fn pay_ticket(turn: &mut impl Host, ticket: &Ticket, source: Account, kind: LineKind, amount: Minor) {
    move_money(turn, Base::credit, ticket, source, kind, amount);
}

/// Takes back part of a return. A shortfall becomes debt.
pub(super) fn collect_return(turn: &mut impl Host, ticket: &Ticket, amount: Minor) {
    assert!(amount <= ticket.paid, "ticket {} gives back no more than it was paid", ticket.ticket);
    move_money(turn, Base::collect, ticket, Account::Book, LineKind::Collect, amount);
}

fn move_money<R>(
    turn: &mut impl Host,
    how: fn(&mut Base, Stamp, Transfer<'_>) -> R,
    ticket: &Ticket,
    other: Account,
    kind: LineKind,
    amount: Minor,
) {
    let (now, reference) =
        (turn.now(), Reference::new(&format!("ticket-{}", ticket.ticket)).expect("short and visible"));
    how(turn, now, Transfer { account: ticket.account, other, amount, kind, reference: &reference });
}
