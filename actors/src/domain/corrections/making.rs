//! Makes [corrections](crate::domain::corrections), and tells the accounts concerned.

use std::collections::{BTreeMap, BTreeSet};

use stakehold_raft::CellId;

use super::{Corrected, Correction, CorrectionId, CorrectionMessage, Corrections, Fix, Host};
use crate::domain::{
    base::{Base, OperatorCall, operator_call},
    lifecycle::{Lifecycle, suspend, transition},
    market::{Changes, Market, MarketFix, Plan},
    reads::corrections::{Bets, LISTED_MAX, MATCHES_MAX},
    sportsbook::{LiveTicket, SpanLegs, Sportsbook},
    types::{AccountId, MarketId, Minor, Refusal},
    wallet::{debts::Debt, statement::LineKind, transfers::max_lines},
};

/// A correction that can no longer be refused.
pub(crate) enum Checked {
    Bets(Vec<(MarketId, Plan)>, Option<SpanLegs>),
    /// The ticket as it will be.
    Ticket(Box<LiveTicket>),
    WriteOff(Debt),
}

impl Corrections {
    pub(crate) fn correct(
        &mut self,
        turn: &mut impl Host,
        book: &mut Sportsbook,
        lifecycle: &mut Lifecycle,
        correction: &Correction,
    ) -> Result<(), Refusal> {
        if !correction.fix.is_allowed(turn.rules) {
            return Err(Refusal::WrongState);
        }
        operator_call(turn, &correction.reference, OperatorCall::Correct.content(correction), |turn| {
            let checked = check_correction(turn, book, correction)?;
            let id = self.add(turn.now(), turn.id, correction.clone());
            match checked {
                Checked::Bets(plans, legs) => {
                    plans
                        .into_iter()
                        .try_for_each(|(market, plan)| correct_market(turn, book, lifecycle, id, market, plan))?;
                    legs.iter().for_each(|legs| void_legs(turn, book, id, legs));
                }
                Checked::Ticket(live) => amend_ticket(turn, book, id, *live),
                Checked::WriteOff(debt) => {
                    turn.write_off(debt);
                    note_correction(turn, debt.account, id, Some(debt.market), debt.left);
                }
            }
            Ok(())
        })
    }

    /// Those with these ids, or without any, the latest.
    pub(crate) fn list(&self, ids: &[CorrectionId]) -> Vec<Corrected> {
        let made = &self.made;
        match ids {
            [] => made.values().rev().take(LISTED_MAX).cloned().collect(),
            ids => ids.iter().filter_map(|id| made.get(id)).cloned().collect(),
        }
    }
}

pub(crate) fn check_correction(base: &Base, book: &Sportsbook, correction: &Correction) -> Result<Checked, Refusal> {
    if !correction.fix.is_allowed(base.rules) {
        return Err(Refusal::WrongState);
    }
    correction.validate().map_err(|_| Refusal::InvalidDefinition)?;
    let in_market = |id, fix| {
        let plan = base.markets.get(id).ok_or(Refusal::UnknownMarket)?.plan_correction(fix)?;
        Ok::<_, Refusal>(Checked::Bets(vec![(id, plan)], None))
    };
    Ok(match correction.fix {
        Fix::VoidSpan { event, account, span } => {
            let markets = base.markets.markets_in(event)?.iter().copied();
            let markets =
                markets.filter(|id| base.markets.get(*id).is_some_and(|market| !market.finalised())).collect();
            check_span(base, book, SpanLegs { markets, account, span })?
        }
        Fix::VoidBets { market, bets: Bets { ref orders, account, span: Some(span) } }
            if orders.is_empty() && base.rules.exact_corrections =>
        {
            check_span(base, book, SpanLegs { markets: [market].into(), account, span })?
        }
        Fix::VoidBets { market, ref bets } => in_market(market, MarketFix::Void(bets))?,
        Fix::Factor { market, runner, factor } => in_market(market, MarketFix::Factor { runner, factor })?,
        Fix::NonRunner { market, runner, factor } => in_market(market, MarketFix::NonRunner { runner, factor })?,
        Fix::VoidTicket { ticket, leg } => Checked::Ticket(book.amended_ticket(ticket, leg, None)?.into()),
        Fix::Reprice { ticket, leg, price } => {
            Checked::Ticket(book.amended_ticket(ticket, Some(leg), Some(price))?.into())
        }
        Fix::WriteOff { account, market } => {
            Checked::WriteOff(*base.debts.open.get(&(account, market)).ok_or(Refusal::NothingToCorrect)?)
        }
    })
}

/// Only the accounts' cells know whether there are tickets in the span.
fn check_span(base: &Base, book: &Sportsbook, legs: SpanLegs) -> Result<Checked, Refusal> {
    let (mut plans, mut matches) = (Vec::new(), 0);
    for &market in &legs.markets {
        let bets = Bets { orders: Vec::new(), account: legs.account, span: Some(legs.span) };
        let plan = match base.markets.get(market).ok_or(Refusal::UnknownMarket)?.plan_correction(MarketFix::Void(&bets))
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
    if plans.is_empty() && cells_with(book, &legs).is_empty() {
        return Err(Refusal::NothingToCorrect);
    }
    Ok(Checked::Bets(plans, Some(legs)))
}

fn cells_with(book: &Sportsbook, legs: &SpanLegs) -> BTreeSet<CellId> {
    let listings = legs.markets.iter().filter_map(|market| book.listings.get(market));
    listings.flat_map(|listing| listing.subscribers.iter().copied()).collect()
}

fn void_legs(turn: &mut impl Host, book: &mut Sportsbook, correction: CorrectionId, legs: &SpanLegs) {
    // That refuses the tickets in their bet delay. A market that is inactive or closed has none.
    legs.markets.iter().for_each(|id| _ = suspend(turn, book, *id));
    for cell in cells_with(book, legs) {
        tell(turn, book, cell, CorrectionMessage::VoidLegs { correction, legs: legs.clone() });
    }
}

fn amend_ticket(turn: &mut impl Host, book: &mut Sportsbook, correction: CorrectionId, live: LiveTicket) {
    note_correction(turn, live.ticket.account, correction, None, Minor::ZERO);
    book.replace_ticket(turn, live);
}

fn correct_market(
    turn: &mut impl Host,
    book: &mut Sportsbook,
    lifecycle: &mut Lifecycle,
    correction: CorrectionId,
    id: MarketId,
    plan: Plan,
) -> Result<(), Refusal> {
    let market = turn.markets.get(id).ok_or(Refusal::UnknownMarket)?;
    let (voided, outcome, race) = (market.voided_by(&plan), market.outcome(), market.race());
    let is_score = turn.rules.results_rest && turn.matches.follows_score(market);
    let mut parties: BTreeMap<CellId, Vec<AccountId>> = BTreeMap::new();
    for account in market.parties_to(&plan) {
        parties.entry(turn.wallet_cell(account)).or_default().push(account);
    }
    for (cell, accounts) in parties.iter().flat_map(|(cell, all)| all.chunks(max_lines()).map(|some| (*cell, some))) {
        tell(turn, book, cell, CorrectionMessage::Notice { market: id, correction, accounts: accounts.to_vec() });
    }
    for fill in voided {
        turn.record_void(fill, correction);
    }
    let act = |market: &mut Market, changes: &mut Changes| {
        market.correct(plan, changes);
        Ok(())
    };
    if outcome.result.is_some() {
        lifecycle.begin_payout(turn, book, id, is_score, act)?;
    } else {
        transition(turn, book, id, act)?;
    }
    // Another factor can change a leg's deduction, and leave the outcome's sum of them as it was.
    if turn.markets.get(id).is_some_and(|market| market.outcome() == outcome && market.race() != race) {
        book.send_outcome(turn, id);
    }
    Ok(())
}

/// A message for this cell is applied at once.
fn tell(turn: &mut impl Host, book: &mut Sportsbook, to: CellId, message: CorrectionMessage) {
    if to == turn.id {
        receive(turn, book, message);
    } else {
        turn.send_correction(to, message);
    }
}

pub(crate) fn receive(turn: &mut impl Host, book: &mut Sportsbook, message: CorrectionMessage) {
    match message {
        CorrectionMessage::Notice { market, correction, accounts } => {
            for account in accounts {
                note_correction(turn, account, correction, Some(market), Minor::ZERO);
            }
        }
        CorrectionMessage::Paid { market, lines } => turn.release_holds(market, &lines),
        CorrectionMessage::VoidLegs { correction, legs } => {
            Vec::from_iter(book.tickets_without(&legs))
                .into_iter()
                .for_each(|live| amend_ticket(turn, book, correction, live));
        }
    }
}

fn note_correction(turn: &mut impl Host, account: AccountId, id: CorrectionId, of: Option<MarketId>, amount: Minor) {
    let now = turn.now();
    turn.wallets.change(account, |wallet| wallet.note(now, LineKind::Correct, amount, of, id.reference().as_ref()));
}
