//! Makes [corrections](crate::domain::corrections), and tells the accounts concerned.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use stakehold_raft::{CellId, machine::Stamp};

use super::{
    Cell,
    apply_context::{ApplyContext, max_lines},
    lifecycle::Call,
};
use crate::domain::{
    command::{Message, Verdict},
    corrections::{Corrected, Correction, CorrectionId, CorrectionMessage, Fix, LISTED_MAX},
    market::{Changes, Market, MarketFix, Plan},
    past::format,
    reads::corrections::{Bets, MATCHES_MAX},
    records::Record,
    retries::references::Stored,
    sportsbook::{SpanLegs, tickets::LiveTicket},
    types::{AccountId, MarketId, Minor, Refusal, content::content},
    wallet::{debts::Debt, statement::LineKind},
};

/// A correction that can no longer be refused.
pub(super) enum Checked {
    Bets(Vec<(MarketId, Plan)>, Option<SpanLegs>),
    /// The ticket as it will be.
    Ticket(Box<LiveTicket>),
    WriteOff(Debt),
}

impl Cell {
    pub(super) fn check_correction(&self, correction: &Correction) -> Result<Checked, Refusal> {
        if !correction.fix.is_allowed(self.rules) {
            return Err(Refusal::WrongState);
        }
        correction.validate().map_err(|_| Refusal::InvalidDefinition)?;
        let in_market = |id, fix| {
            let plan = self.market(id).ok_or(Refusal::UnknownMarket)?.plan_correction(fix)?;
            Ok::<_, Refusal>(Checked::Bets(vec![(id, plan)], None))
        };
        Ok(match correction.fix {
            Fix::VoidSpan { event, account, span } => {
                let markets = self.markets_in(event)?.iter().copied();
                let markets = markets.filter(|id| self.market(*id).is_some_and(|market| !market.finalised())).collect();
                self.check_span(SpanLegs { markets, account, span })?
            }
            Fix::VoidBets { market, bets: Bets { ref orders, account, span: Some(span) } }
                if orders.is_empty() && self.rules.exact_corrections =>
            {
                self.check_span(SpanLegs { markets: [market].into(), account, span })?
            }
            Fix::VoidBets { market, ref bets } => in_market(market, MarketFix::Void(bets))?,
            Fix::Factor { market, runner, factor } => in_market(market, MarketFix::Factor { runner, factor })?,
            Fix::NonRunner { market, runner, factor } => in_market(market, MarketFix::NonRunner { runner, factor })?,
            Fix::VoidTicket { ticket, leg } => Checked::Ticket(self.amended_ticket(ticket, leg, None)?.into()),
            Fix::Reprice { ticket, leg, price } => {
                Checked::Ticket(self.amended_ticket(ticket, Some(leg), Some(price))?.into())
            }
            Fix::WriteOff { account, market } => Checked::WriteOff(
                *self.admin.corrections.debts.get(&(account, market)).ok_or(Refusal::NothingToCorrect)?,
            ),
        })
    }

    /// Only the accounts' cells know whether there are tickets in the span.
    fn check_span(&self, legs: SpanLegs) -> Result<Checked, Refusal> {
        let (mut plans, mut matches) = (Vec::new(), 0);
        for &market in &legs.markets {
            let bets = Bets { orders: Vec::new(), account: legs.account, span: Some(legs.span) };
            let plan = match self.market(market).ok_or(Refusal::UnknownMarket)?.plan_correction(MarketFix::Void(&bets))
            {
                Err(Refusal::NothingToCorrect) => continue,
                plan => plan?,
            };
            matches += plan.matches();
            if matches > MATCHES_MAX {
                return Err(Refusal::CorrectionTooLarge);
            }
            plans.push((market, plan));
        }
        if plans.is_empty() && self.cells_with(&legs).is_empty() {
            return Err(Refusal::NothingToCorrect);
        }
        Ok(Checked::Bets(plans, Some(legs)))
    }

    fn cells_with(&self, legs: &SpanLegs) -> BTreeSet<CellId> {
        let listings = legs.markets.iter().filter_map(|market| self.sportsbook.listings.get(market));
        listings.flat_map(|listing| listing.subscribers.iter().copied()).collect()
    }

    fn void_legs(&mut self, ctx: &mut ApplyContext<'_>, correction: CorrectionId, legs: &SpanLegs) {
        // That refuses the tickets in their bet delay. A market that is inactive or closed has none.
        legs.markets.iter().for_each(|id| _ = self.suspend(ctx, *id));
        for cell in self.cells_with(legs) {
            self.tell(ctx, cell, CorrectionMessage::VoidLegs { correction, legs: legs.clone() });
        }
    }

    fn amend_ticket(&mut self, ctx: &mut ApplyContext<'_>, correction: CorrectionId, live: LiveTicket) {
        self.note_correction(ctx.stamp, live.ticket.account, correction, None, Minor::ZERO);
        self.replace_ticket(ctx, live);
    }

    pub(super) fn correct(&mut self, ctx: &mut ApplyContext<'_>, correction: &Correction) -> Result<Verdict, Refusal> {
        if !correction.fix.is_allowed(self.rules) {
            return Err(Refusal::WrongState);
        }
        self.operator_call(&correction.reference, content(&Call::Correct(correction)), |cell| {
            let checked = cell.check_correction(correction)?;
            let id = Arc::make_mut(&mut cell.admin.corrections).add(ctx.stamp, cell.head.id, correction.clone());
            match checked {
                Checked::Bets(plans, legs) => {
                    plans.into_iter().try_for_each(|(market, plan)| cell.correct_market(ctx, id, market, plan))?;
                    legs.iter().for_each(|legs| cell.void_legs(ctx, id, legs));
                }
                Checked::Ticket(live) => cell.amend_ticket(ctx, id, *live),
                Checked::WriteOff(debt) => {
                    cell.write_off(ctx, debt);
                    cell.note_correction(ctx.stamp, debt.account, id, Some(debt.market), debt.left);
                }
            }
            Ok(Stored::Done)
        })
    }

    fn correct_market(
        &mut self,
        ctx: &mut ApplyContext<'_>,
        correction: CorrectionId,
        id: MarketId,
        plan: Plan,
    ) -> Result<(), Refusal> {
        let market = self.market(id).ok_or(Refusal::UnknownMarket)?;
        let (voided, outcome, race) = (market.voided_by(&plan), market.outcome(), market.race());
        let is_score = self.rules.results_rest && self.follows_score(market);
        let mut parties: BTreeMap<CellId, Vec<AccountId>> = BTreeMap::new();
        for account in market.parties_to(&plan) {
            parties.entry(self.wallet_cell(account)).or_default().push(account);
        }
        for (cell, accounts) in parties.iter().flat_map(|(cell, all)| all.chunks(max_lines()).map(|some| (*cell, some)))
        {
            self.tell(ctx, cell, CorrectionMessage::Notice { market: id, correction, accounts: accounts.to_vec() });
        }
        for fill in voided {
            self.record(ctx.stamp, &Record::Void { fill, correction: correction.0 });
        }
        let act = |market: &mut Market, changes: &mut Changes| {
            market.correct(plan, changes);
            Ok(())
        };
        if outcome.result.is_some() {
            self.begin_payout(ctx, id, is_score, act)?;
        } else {
            self.transition(ctx, id, act)?;
        }
        // Another factor can change a leg's deduction, and leave the outcome's sum of them as it was.
        if self.market(id).is_some_and(|market| market.outcome() == outcome && market.race() != race) {
            self.send_outcome(ctx, id);
        }
        Ok(())
    }

    /// A message for this cell is applied at once.
    pub(super) fn tell(&mut self, ctx: &mut ApplyContext<'_>, to: CellId, message: CorrectionMessage) {
        if to == self.head.id {
            self.correction_message(ctx, message);
        } else {
            self.send(ctx, to, Message::Correction(Box::new(message)));
        }
    }

    pub(super) fn correction_message(&mut self, ctx: &mut ApplyContext<'_>, message: CorrectionMessage) {
        match message {
            CorrectionMessage::Notice { market, correction, accounts } => {
                for account in accounts {
                    self.note_correction(ctx.stamp, account, correction, Some(market), Minor::ZERO);
                }
            }
            CorrectionMessage::Paid { market, lines } => self.release_holds(ctx, market, &lines),
            CorrectionMessage::VoidLegs { correction, legs } => {
                self.raise(ctx, format::EXACT_CORRECTIONS);
                Vec::from_iter(self.tickets_without(&legs))
                    .into_iter()
                    .for_each(|live| self.amend_ticket(ctx, correction, live));
            }
        }
    }

    fn note_correction(
        &mut self,
        at: Stamp,
        account: AccountId,
        id: CorrectionId,
        of: Option<MarketId>,
        amount: Minor,
    ) {
        self.wallets.change(account, |wallet| wallet.note(at, LineKind::Correct, amount, of, id.reference().as_ref()));
    }

    /// Those with these ids, or without any, the latest.
    pub(super) fn corrections(&self, ids: &[CorrectionId]) -> Vec<Corrected> {
        let made = &self.admin.corrections.made;
        match ids {
            [] => made.values().rev().take(LISTED_MAX).cloned().collect(),
            ids => ids.iter().filter_map(|id| made.get(id)).cloned().collect(),
        }
    }

    /// The number of corrections so far, and of the debts that hold gains.
    pub fn correction_counts(&self) -> (u64, u64) {
        (self.admin.corrections.made.len() as u64, self.admin.corrections.debts.len() as u64)
    }
}
