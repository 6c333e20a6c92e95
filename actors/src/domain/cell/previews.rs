//! Shows what a [correction](crate::domain::cell::corrections) would do now.

use std::collections::BTreeSet;

use super::{Cell, corrections::Checked};
use crate::domain::{
    corrections::{Aftermath, Correction, PREVIEWED_MAX},
    reads::corrections::{Impact, Preview},
    sportsbook::{SpanLegs, VoidedTicket, tickets::LiveTicket},
    types::{AccountId, Minor, Refusal},
    wallet::debts::Debt,
};

impl Cell {
    /// An account's amounts add up over the markets.
    ///
    /// # Errors
    /// The refusal that the correction would get.
    pub fn preview_correction(&self, correction: &Correction) -> Result<Preview, Refusal> {
        let alone = |impact| Preview { accounts: vec![impact], ..Preview::default() };
        let plans = match self.check_correction(correction)? {
            Checked::Bets(plans, _) => plans,
            Checked::Ticket(live) => return Ok(alone(self.impact_on_ticket(*live))),
            Checked::WriteOff(Debt { account, left, .. }) => {
                return Ok(alone(Impact { account, least: left, most: left, collected: Minor::ZERO }));
            }
        };
        let mut total = Preview::default();
        for (id, plan) in plans {
            let preview = self.market(id).ok_or(Refusal::UnknownMarket)?.preview(plan);
            (total.matches, total.stake) = (total.matches + preview.matches, total.stake + preview.stake);
            total.accounts.extend(preview.accounts);
        }
        Ok(Preview { accounts: Impact::by_account(total.accounts), ..total })
    }

    /// It is empty for a correction that would be refused.
    pub fn aftermath(&self, correction: &Correction, debtors: &BTreeSet<AccountId>) -> Aftermath {
        let Ok(Checked::Bets(plans, legs)) = self.check_correction(correction) else { return Aftermath::default() };
        let mut aftermath = Aftermath { legs, ..Aftermath::default() };
        for (market, plan) in plans.iter().filter_map(|(id, plan)| Some((self.market(*id)?, plan))) {
            let ((least, most), sum) = (market.house_gain(plan), aftermath.house);
            aftermath.house = (sum.0 + least, sum.1 + most);
            if !debtors.is_empty() {
                aftermath.hedges.extend(market.debtors_hedges(plan, debtors));
            }
        }
        aftermath.hedges.truncate(PREVIEWED_MAX);
        aftermath
    }

    /// The first of this cell's tickets that have such legs, and the number of the others.
    pub fn voided_tickets(&self, legs: &SpanLegs) -> (Vec<VoidedTicket>, u64) {
        let row = |live: LiveTicket| VoidedTicket {
            ticket: live.ticket.ticket,
            stake: live.ticket.stake,
            impact: self.impact_on_ticket(live),
        };
        let mut tickets = self.tickets_without(legs);
        (tickets.by_ref().take(PREVIEWED_MAX).map(row).collect(), tickets.count() as u64)
    }
}
