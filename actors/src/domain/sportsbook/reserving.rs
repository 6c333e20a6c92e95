//! Reserving a ticket's legs. Its cell asks each leg's cell, and opens the ticket once all have agreed. A decline, a
//! related leg or the deadline returns the stake.

use std::collections::BTreeMap;

use stakehold_raft::CellId;

use super::{
    BookMessage, Exposure, Host, LiveTicket, PricedLeg, Reservation, Sportsbook, TicketStatus, booking::Stage,
    money::pay_ticket,
};
use crate::domain::{
    customers::Customers,
    deadlines::Deadline,
    ordering::batch::BatchRefusal,
    types::{Reference, Refusal, TicketId},
    wallet::statement::LineKind,
};

/// How long a refused ticket answers retries of its reference.
const REFUSAL_KEPT_MS: u64 = 60_000;

impl Sportsbook {
    pub(super) fn reserve_legs(&mut self, turn: &mut impl Host, id: TicketId, prices: &[PricedLeg]) {
        for (&terms, leg) in prices.iter().zip(0..) {
            // A leg in this cell answers at once, and may have refused the ticket.
            let Some(live) = self.waiting_ticket(id) else { return };
            let (exposure, good_until) = (live.exposure(leg.into()), live.good_until);
            let to = turn.market_cell(exposure.market).expect("the legs were checked");
            self.send_to_book(
                turn,
                to,
                BookMessage::Reserve(Reservation { ticket: id, leg, exposure, terms, good_until }),
            );
        }
    }

    pub(super) fn waiting_ticket(&self, id: TicketId) -> Option<&LiveTicket> {
        self.tickets.live.get(&id).filter(|live| live.ticket.status == TicketStatus::Waiting)
    }

    pub(super) fn leg_reserved(
        &mut self,
        turn: &mut impl Host,
        id: TicketId,
        leg: u8,
        exposure: Exposure,
        keys: Vec<Reference>,
        deducted: u32,
    ) {
        if self.waiting_ticket(id).is_none() {
            return self.release_legs(turn, vec![exposure]);
        }
        if self.note_reserved(turn, id, leg, keys, deducted) {
            self.open_ticket(turn, id);
        }
    }

    /// Refuses the waiting ticket if the leg is related to another. Returns whether all legs are now reserved.
    pub(super) fn note_reserved(
        &mut self,
        turn: &mut impl Host,
        id: TicketId,
        leg: u8,
        keys: Vec<Reference>,
        deducted: u32,
    ) -> bool {
        let live = self.tickets.live.get_mut(&id).expect("it waits");
        live.reserved[usize::from(leg)] = Some(deducted);
        let relates =
            |a: &Reference, b: &Reference| a == b || (live.booking.is_some() && (has_part(a, b) || has_part(b, a)));
        if let Some(&(_, other)) = live.related.iter().find(|(key, _)| keys.iter().any(|own| relates(own, key))) {
            self.refuse_ticket(turn, id, Refusal::RelatedLegs, Some(leg.max(other)));
            return false;
        }
        live.related.extend(keys.into_iter().map(|key| (key, leg)));
        !live.reserved.contains(&None)
    }

    pub(super) fn open_ticket(&mut self, turn: &mut impl Host, id: TicketId) {
        let live = self.tickets.live.get_mut(&id).expect("it waits");
        (live.ticket.status, live.related) = (TicketStatus::Open, Vec::new());
        turn.deadlines.clear(live.good_until.saturating_add(1), Deadline::Ticket(id));
        let ticket = live.ticket.clone();
        self.report_stake(turn, &ticket);
        turn.record_ticket(ticket);
        // An outcome may have come while the ticket waited.
        self.review_tickets(turn, &[id]);
    }

    /// Does nothing unless the ticket is waiting.
    pub(super) fn refuse_ticket(&mut self, turn: &mut impl Host, id: TicketId, refusal: Refusal, leg: Option<u8>) {
        let Some(mut live) = self.waiting_ticket(id).cloned() else { return };
        turn.deadlines.clear(live.good_until.saturating_add(1), Deadline::Ticket(id));
        let exposures = live.exposures();
        self.end_risk(turn, &mut live);
        pay_ticket(turn, &live.ticket, live.ticket.stake_account(), LineKind::Return, live.ticket.stake);
        live.ticket.status = TicketStatus::Refused;
        turn.record_ticket(live.ticket.clone());
        self.tickets.remove(id);
        self.keep_refused(turn, live, BatchRefusal { refusal, index: leg.map(u16::from) });
        self.release_legs(turn, exposures);
    }

    pub(super) fn keep_refused(&mut self, turn: &mut impl Host, mut live: LiveTicket, refusal: BatchRefusal) {
        // Whole seconds, so that a flood of refusals adds few ticks to the log.
        let due = turn.now().saturating_add(REFUSAL_KEPT_MS) / 1_000 * 1_000;
        turn.deadlines.set(due, Deadline::Ticket(live.ticket.ticket));
        (live.ticket.status, live.refusal, live.is_held) = (TicketStatus::Refused, Some(refusal), false);
        (live.ticket.legs, live.reserved, live.related, live.booking) = Default::default();
        self.tickets.insert(live);
    }

    pub(crate) fn ticket_due(&mut self, turn: &mut impl Host, customers: &Customers, id: TicketId) {
        let Some(live) = self.tickets.live.get(&id) else { return };
        if live.refusal.is_some() {
            self.tickets.remove(id);
        } else if live.booking.as_ref().is_some_and(|booking| booking.stage == Stage::Delayed) {
            self.end_ticket_delay(turn, customers, id);
        } else {
            let silent = live.reserved.iter().position(Option::is_none).filter(|_| !live.is_held).map(|leg| leg as u8);
            self.leg_failed(turn, id, Refusal::Expired, silent);
        }
    }

    /// Sends one message to each cell, with one sum for each limit.
    pub(super) fn release_legs(&mut self, turn: &mut impl Host, mut exposures: Vec<Exposure>) {
        let limit = |exposure: &Exposure| (exposure.market, exposure.runner, exposure.is_single);
        exposures.sort_by_key(limit);
        let mut by_cell: BTreeMap<CellId, Vec<Exposure>> = BTreeMap::new();
        for same in exposures.chunk_by(|a, b| limit(a) == limit(b)) {
            let cell = turn.market_cell(same[0].market).expect("the leg was reserved there");
            by_cell.entry(cell).or_default().push(Exposure { risk: same.iter().map(|one| one.risk).sum(), ..same[0] });
        }
        for (cell, exposures) in by_cell {
            self.send_to_book(turn, cell, BookMessage::Release(exposures));
        }
    }
}

/// Whether the first key is that of a whole event, and the second names a part of it.
fn has_part(whole: &Reference, part: &Reference) -> bool {
    whole.as_str().strip_prefix("event-").is_some_and(|id| id.parse::<u64>().is_ok())
        && part.as_str().strip_prefix(whole.as_str()).is_some_and(|rest| rest.starts_with('-'))
}
