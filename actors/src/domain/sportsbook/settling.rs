//! Settling tickets. Each outcome of a market is stored, and its tickets are then reviewed in bounded steps. A review
//! pays the difference between what is due now and what was paid, so settlement and correction are one rule.

use super::{
    Exposure, Host, Leg, LiveTicket, Sportsbook, TicketStatus,
    money::{collect_return, pay_ticket},
};
use crate::domain::{
    base::Base,
    deadlines::Deadline,
    ledger::Account,
    reads::outcome::{Outcome, Race},
    types::{MarketId, Minor, TicketId},
    wallet::{
        statement::LineKind,
        transfers::{CreditKind, CreditLine, Payout},
    },
};

impl Sportsbook {
    pub(super) fn learn_outcome(&mut self, turn: &mut impl Host, market: MarketId, outcome: Outcome, race: Race) {
        let now = turn.now();
        let Some(watch) = self.tickets.watches.get_mut(&market) else { return };
        (watch.outcome, watch.visited) = (outcome, None);
        watch.race = race;
        self.house.to_visit.insert(market);
        let due = turn.next_step(now);
        turn.deadlines.set(due, Deadline::TicketStep);
    }

    /// Reviews the next tickets of the markets that have a new outcome.
    pub(crate) fn ticket_step(&mut self, turn: &mut impl Host) {
        let now = turn.now();
        let (count, mut ids) = (turn.accounts_per_step as usize, Vec::new());
        let (to_visit, watches) = (&mut self.house.to_visit, &mut self.tickets.watches);
        let mut is_unfinished = false;
        while let Some(market) = to_visit.first() {
            if let Some(watch) = watches.get_mut(market) {
                let next: Vec<_> = watch.unvisited().take(count - ids.len()).collect();
                watch.visited = next.last().copied().or(watch.visited);
                ids.extend(next);
                if watch.unvisited().next().is_some() {
                    is_unfinished = true;
                    break;
                }
            }
            to_visit.pop_first();
        }
        if is_unfinished {
            turn.schedule_step(now, Deadline::TicketStep);
        }
        self.review_tickets(turn, &ids);
    }

    pub(crate) fn review_tickets(&mut self, turn: &mut impl Host, ids: &[TicketId]) {
        let released = ids.iter().flat_map(|id| self.review_ticket(turn, *id)).collect();
        self.release_legs(turn, released);
    }

    /// Returns the risk to release.
    fn review_ticket(&mut self, turn: &mut impl Host, id: TicketId) -> Vec<Exposure> {
        let tickets = &self.tickets;
        let Some(before) = tickets.live.get(&id).filter(|live| live.is_accepted()) else { return Vec::new() };
        let mut live = before.clone();
        tickets.update_legs(&mut live);
        let (has_new_legs, due) = (live.ticket != before.ticket, live.ticket.due());
        let payment = (live.ticket.status, live.ticket.paid);
        let is_final = live.ticket.legs.iter().flat_map(Leg::markets).all(|market| tickets.outcome(market).is_final);

        let mut released = Vec::new();
        if let Some(due) = due.filter(|_| live.is_at_risk) {
            // A market with a result has dropped its risk by itself.
            let exposures = live.exposures().into_iter();
            released.extend(exposures.filter(|exposure| tickets.outcome(exposure.market).result.is_none()));
            self.settle_ticket(turn, &mut live, due);
        } else {
            self.correct_ticket(turn, &mut live, due);
        }
        // A correction has changed the legs before the review.
        let is_news = has_new_legs || payment != (live.ticket.status, live.ticket.paid);
        if is_news {
            turn.record_ticket(live.ticket.clone());
        }
        if is_final && !turn.awaits_amendment(id) {
            self.file_ticket(turn, live);
        } else if is_news {
            self.tickets.live.insert(id, live);
        }
        released
    }

    /// The first decision: the stake goes to the house, which pays the return.
    fn settle_ticket(&mut self, turn: &mut impl Host, live: &mut LiveTicket, due: Minor) {
        self.end_risk(turn, live);
        let ticket = &mut live.ticket;
        turn.ledger.post(ticket.stake_account(), Account::Book, ticket.stake);
        pay_ticket(turn, ticket, Account::Book, LineKind::Settle, due);
        self.house.totals.result += i128::from((ticket.stake - due).0);
        let void = if turn.rules.played_stakes { ticket.void_stake().min(due) } else { Minor::ZERO };
        let line = CreditLine {
            account: ticket.account,
            amount: due - void,
            kind: CreditKind::Settlement,
            left_market: ticket.stake - void,
        };
        turn.wallets.report(Payout::Credit(line));
        (ticket.status, ticket.paid, ticket.settled) = (TicketStatus::Settled, due, Some(turn.now()));
    }

    /// An undecided ticket is due nothing, whatever it was paid before.
    fn correct_ticket(&mut self, turn: &mut impl Host, live: &mut LiveTicket, due: Option<Minor>) {
        let ticket = &mut live.ticket;
        let (account, change) = (ticket.account, due.unwrap_or_default() - ticket.paid);
        let status = if due.is_some() { TicketStatus::Settled } else { TicketStatus::Open };
        if change == Minor::ZERO && status == ticket.status {
            return;
        }
        assert!(!live.is_at_risk, "ticket {} is corrected only after its first decision", ticket.ticket);
        if change.is_positive() {
            pay_ticket(turn, ticket, Account::Book, LineKind::Correct, change);
            let line = CreditLine { account, amount: change, kind: CreditKind::Correction, left_market: Minor::ZERO };
            turn.wallets.report(Payout::Credit(line));
        } else if change.is_negative() {
            collect_return(turn, ticket, -change);
            turn.wallets.report(Payout::TakenBack(account, -change));
        }
        self.house.totals.result -= i128::from(change.0);
        (ticket.status, ticket.paid, ticket.settled) = (status, ticket.paid + change, due.map(|_| turn.now()));
    }

    fn file_ticket(&mut self, turn: &mut impl Host, LiveTicket { mut ticket, is_at_risk, .. }: LiveTicket) {
        assert!(!is_at_risk, "ticket {} is final and undecided", ticket.ticket);
        self.tickets.remove(ticket.ticket);
        ticket.status = TicketStatus::Final;
        let newest = self.newest_ticket(turn);
        let holder = self.tickets.holders.get_or_default(ticket.account);
        let Base { history, filing, .. } = &mut **turn;
        holder.filed.push(ticket, newest, history, *filing);
    }
}
