//! Counts what becomes of tickets, so that a workload that reaches nothing is noticed. It checks nothing.

use std::collections::BTreeMap;

use stakehold_actors::domain::{
    sportsbook::TicketStatus,
    types::{Minor, TicketId},
};
use stakehold_raft::CellId;

use super::facts::Facts;
use crate::books::Books;

/// By cell, the status and the return of each ticket that has had its stake taken and is neither refused nor final.
#[derive(Debug, Default)]
pub struct Census(BTreeMap<CellId, BTreeMap<TicketId, (TicketStatus, Minor)>>);

impl Census {
    pub fn count(&mut self, books: &Books, facts: &Facts<'_>, count: &mut impl FnMut(&'static str, u64)) {
        let (cell, known) = (books.cell(facts.entry.cell), self.0.entry(facts.entry.cell).or_default());
        for (id, _) in &facts.tickets {
            known.entry(*id).or_insert((TicketStatus::Waiting, Minor::ZERO));
        }
        known.retain(|id, (status, paid)| {
            let Some(Ok(ticket)) = cell.sportsbook().ticket(*id) else {
                let is_refused = *status == TicketStatus::Waiting;
                count(if is_refused { "ticket refused after its stake" } else { "ticket final" }, 1);
                return false;
            };
            if *status == TicketStatus::Waiting && ticket.status != *status {
                count("ticket accepted", 1);
            }
            if *status == TicketStatus::Settled {
                count("ticket corrected", u64::from(ticket.paid != *paid));
                count("ticket reopened", u64::from(ticket.status == TicketStatus::Open));
            } else if ticket.paid.is_positive() {
                count("ticket paid", 1);
                count("ticket paid on a system", u64::from(usize::from(ticket.sizes[0]) < ticket.legs.len()));
                count("ticket paid each-way", u64::from(ticket.each_way));
                count("ticket paid under Rule 4", u64::from(ticket.legs.iter().any(|leg| leg.deduction > 0)));
            }
            (*status, *paid) = (ticket.status, ticket.paid);
            true
        });
    }
}
