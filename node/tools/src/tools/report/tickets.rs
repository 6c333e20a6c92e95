//! The report on the sportsbook's tickets.

use std::collections::BTreeMap;

use stakehold_actors::domain::{
    sportsbook::TicketStatus,
    types::{Minor, TicketId, decimals::Decimals},
};

use super::{Entry, Field, ReportError, Sheet, Table};
use crate::protocol::json::tickets::{Ticket, TicketLeg};

/// A row for each acceptance, settlement and correction. Its amounts are changes, so that each total counts once.
#[derive(Default)]
pub(super) struct Tickets {
    /// What each accepted ticket has been paid; `None` until its first settlement.
    paid: BTreeMap<TicketId, Option<Minor>>,
}

impl Table for Tickets {
    fn columns(&self) -> &'static str {
        "cell sequence account ticket change legs lines stake paid reference"
    }

    fn types(&self) -> &'static [&'static str] {
        &["ticket"]
    }

    fn take(&mut self, entry: &Entry<'_>, sheet: &mut Sheet<'_>) -> Result<(), ReportError> {
        let ticket: Ticket = entry.data()?;
        let (change, stake, paid) = match self.paid.get(&ticket.ticket) {
            _ if ticket.status == TicketStatus::Refused => return Ok(()),
            None => ("PLACED", ticket.stake, None),
            Some(None) if ticket.status == TicketStatus::Settled => ("SETTLED", Minor::ZERO, Some(ticket.paid)),
            Some(Some(before)) if *before != ticket.paid => ("CORRECTED", Minor::ZERO, Some(ticket.paid)),
            Some(_) => return Ok(()),
        };
        let before = self.paid.insert(ticket.ticket, paid).flatten().unwrap_or_default();
        let leg = |leg: &TicketLeg| format!("{}:{}@{}", leg.market, leg.runner, Decimals::TWO.format(leg.price));
        let legs = ticket.legs.iter().map(leg).collect::<Vec<_>>().join(" ");
        let mut fields = entry.place();
        fields.extend([Field::number(ticket.account), Field::number(ticket.ticket), Field::word(change)]);
        fields.extend([Field::Text(legs), Field::number(ticket.lines)]);
        fields.extend([stake, ticket.paid - before].map(|amount| Field::Sum(amount.0.into())));
        fields.push(Field::Text(ticket.reference.as_str().into()));
        Ok(sheet.item(entry.at, &fields)?)
    }
}
