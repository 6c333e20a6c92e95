//! Settling tickets. Each outcome of a market is stored, and its tickets are then reviewed in bounded steps. A review
//! pays the difference between what is due now and what was paid, so settlement and correction are one rule.

use crate::domain::{
    cell::{Cell, apply_context::ApplyContext},
    deadlines::Deadline,
    ledger::Account,
    reads::outcome::{Outcome, Race},
    sportsbook::{Exposure, Leg, TicketStatus, tickets::LiveTicket},
    types::{MarketId, Minor, TicketId},
    wallet::{
        statement::LineKind,
        transfers::{CreditKind, CreditLine},
    },
};

impl Cell {
    pub(super) fn learn_outcome(&mut self, ctx: &ApplyContext<'_>, market: MarketId, outcome: Outcome, race: Race) {
        let Some(watch) = self.sportsbook.tickets.watches.get_mut(&market) else { return };
        (watch.outcome, watch.visited) = (outcome, None);
        watch.race = race;
        self.sportsbook.house.to_visit.insert(market);
        self.head.deadlines.set(self.next_step(ctx), Deadline::TicketStep);
    }

    /// Reviews the next tickets of the markets that have a new outcome.
    pub(in crate::domain::cell) fn ticket_step(&mut self, ctx: &mut ApplyContext<'_>) {
        let (count, mut ids) = (self.head.accounts_per_step as usize, Vec::new());
        let (to_visit, watches) = (&mut self.sportsbook.house.to_visit, &mut self.sportsbook.tickets.watches);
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
            self.schedule_step(ctx, Deadline::TicketStep);
        }
        self.review_tickets(ctx, &ids);
    }

    pub(in crate::domain::cell) fn review_tickets(&mut self, ctx: &mut ApplyContext<'_>, ids: &[TicketId]) {
        let released = ids.iter().flat_map(|id| self.review_ticket(ctx, *id)).collect();
        self.release_legs(ctx, released);
    }

    /// Returns the risk to release.
    fn review_ticket(&mut self, ctx: &mut ApplyContext<'_>, id: TicketId) -> Vec<Exposure> {
        let tickets = &self.sportsbook.tickets;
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
            self.settle_ticket(ctx, &mut live, due);
        } else {
            self.correct_ticket(ctx, &mut live, due);
        }
        // A correction has changed the legs before the review.
        let is_news = has_new_legs || payment != (live.ticket.status, live.ticket.paid);
        if is_news {
            self.record_ticket(ctx.stamp, live.ticket.clone());
        }
        if is_final && !self.awaits_amendment(id) {
            self.file_ticket(live);
        } else if is_news {
            self.sportsbook.tickets.live.insert(id, live);
        }
        released
    }

    /// The first decision: the stake goes to the house, which pays the return.
    fn settle_ticket(&mut self, ctx: &mut ApplyContext<'_>, live: &mut LiveTicket, due: Minor) {
        self.end_risk(live);
        let ticket = &mut live.ticket;
        ctx.post(ticket.stake_account(), Account::Book, ticket.stake);
        self.pay_ticket(ctx, ticket, Account::Book, LineKind::Settle, due);
        self.sportsbook.house.totals.result += i128::from((ticket.stake - due).0);
        let void = if self.rules.played_stakes { ticket.void_stake().min(due) } else { Minor::ZERO };
        let line = CreditLine {
            account: ticket.account,
            amount: due - void,
            kind: CreditKind::Settlement,
            left_market: ticket.stake - void,
        };
        self.count_credit(ctx.stamp, &line);
        (ticket.status, ticket.paid, ticket.settled) = (TicketStatus::Settled, due, Some(ctx.stamp));
    }

    /// An undecided ticket is due nothing, whatever it was paid before.
    fn correct_ticket(&mut self, ctx: &mut ApplyContext<'_>, live: &mut LiveTicket, due: Option<Minor>) {
        let ticket = &mut live.ticket;
        let (account, change) = (ticket.account, due.unwrap_or_default() - ticket.paid);
        let status = if due.is_some() { TicketStatus::Settled } else { TicketStatus::Open };
        if change == Minor::ZERO && status == ticket.status {
            return;
        }
        if change.is_positive() {
            self.pay_ticket(ctx, ticket, Account::Book, LineKind::Correct, change);
            let line = CreditLine { account, amount: change, kind: CreditKind::Correction, left_market: Minor::ZERO };
            self.count_credit(ctx.stamp, &line);
        } else if change.is_negative() {
            self.collect_return(ctx, ticket, -change);
            self.protections.count_result(ctx.stamp, account, Minor::ZERO, -change);
        }
        self.sportsbook.house.totals.result -= i128::from(change.0);
        (ticket.status, ticket.paid, ticket.settled) = (status, ticket.paid + change, due.map(|_| ctx.stamp));
    }

    fn file_ticket(&mut self, LiveTicket { mut ticket, is_at_risk, .. }: LiveTicket) {
        assert!(!is_at_risk, "ticket {} is final and undecided", ticket.ticket);
        self.sportsbook.tickets.remove(ticket.ticket);
        ticket.status = TicketStatus::Final;
        let newest = self.newest_ticket();
        let holder = self.sportsbook.tickets.holders.get_or_default(ticket.account);
        holder.filed.push(ticket, newest, &mut self.history, self.filing);
    }
}
