//! Opens and suspends a market, turns it in-play and removes a runner. A command that advances the market's epoch also
//! refuses the instructions that were waiting for funds.

use std::sync::Arc;

use stakehold_raft::reached;

use super::{Host, Lifecycle, related::news_of_removal};
use crate::domain::{
    base::{Base, OperatorCall, operator_call},
    deadlines::Deadline,
    market::{Changes, Market},
    sportsbook::Sportsbook,
    types::{MarketId, MarketStatus, Reference, Refusal, RunnerId},
};

impl Lifecycle {
    pub(crate) fn open(
        &mut self,
        turn: &mut impl Host,
        book: &mut Sportsbook,
        market: MarketId,
    ) -> Result<(), Refusal> {
        transition(turn, book, market, |market, changes| market.open(changes))
            .inspect(|()| self.forget_revealed(market))
    }

    pub(crate) fn remove_runner(
        &mut self,
        turn: &mut impl Host,
        book: &mut Sportsbook,
        market: MarketId,
        runner: RunnerId,
        factor: u32,
        reference: &Reference,
    ) -> Result<(), Refusal> {
        operator_call(turn, reference, OperatorCall::Remove.content(&(market, runner, factor)), |turn| {
            let (rules, pending) = (turn.rules, self.pending_without(market, runner)?);
            transition(turn, book, market, |market, changes| market.remove_runner(rules, runner, factor, changes))?;
            if let Some(pending) = pending {
                Arc::make_mut(&mut self.pending).insert(market, pending);
            }
            self.review_news(turn, market);
            self.spread_news(turn, book, news_of_removal(turn, market, runner));
            Ok(())
        })
    }
}

pub(crate) fn suspend(turn: &mut impl Host, book: &mut Sportsbook, market: MarketId) -> Result<(), Refusal> {
    transition(turn, book, market, |market, changes| market.suspend(changes))
}

pub(crate) fn turn_in_play(
    turn: &mut impl Host,
    book: &mut Sportsbook,
    market: MarketId,
    bet_delay_s: u16,
) -> Result<(), Refusal> {
    begin_reconciliation(turn, book, market, |market, changes| market.turn_in_play(bet_delay_s, changes))
}

/// Runs a transition that may begin a reconciliation, and schedules the first step if it does.
pub(crate) fn begin_reconciliation(
    turn: &mut impl Host,
    book: &mut Sportsbook,
    id: MarketId,
    act: impl FnOnce(&mut Market, &mut Changes) -> Result<(), Refusal>,
) -> Result<(), Refusal> {
    let is_scheduled = turn.markets.get(id).is_some_and(Market::reconciling);
    transition(turn, book, id, act)?;
    if !is_scheduled {
        schedule_reconciliation(turn, id);
    }
    Ok(())
}

pub(crate) fn reconciliation_step(turn: &mut impl Host, book: &mut Sportsbook, id: MarketId) {
    let step = |market: &mut Market, changes: &mut Changes| {
        market.reconciliation_step(changes);
        Ok(())
    };
    if transition(turn, book, id, step).is_ok() {
        schedule_reconciliation(turn, id);
    }
}

fn schedule_reconciliation(turn: &mut impl Host, id: MarketId) {
    let now = turn.now();
    if turn.markets.get(id).is_some_and(Market::reconciling) {
        let due = turn.next_step(now);
        turn.deadlines.set(due, Deadline::Reconciliation(id));
    }
}

/// Suspends a market at its scheduled start, if it is open and not yet in play. It must not open later as if its event
/// had not begun.
pub(crate) fn start(turn: &mut impl Host, book: &mut Sportsbook, id: MarketId) {
    let open =
        turn.markets.slot(id).is_some_and(|slot| slot.market.status() == MarketStatus::Open && !slot.market.in_play());
    if open {
        reached!("market.suspended_at_its_start");
        let suspended = suspend(turn, book, id);
        assert_eq!(suspended, Ok(()), "an open market can be suspended");
    }
    let has_missed_start = !open || turn.rules.known_outcomes;
    set_missed_start(turn, id, has_missed_start);
}

pub(crate) fn set_missed_start(base: &mut Base, id: MarketId, has_missed_start: bool) {
    if let Some(slot) = base.markets.slot_mut(id).filter(|_| base.rules.market_safeguards) {
        Arc::make_mut(&mut slot.market).set_missed_start(has_missed_start);
    }
}

/// Changes a market, and tells the tickets that depend on it.
pub(crate) fn transition(
    turn: &mut impl Host,
    book: &mut Sportsbook,
    id: MarketId,
    act: impl FnOnce(&mut Market, &mut Changes) -> Result<(), Refusal>,
) -> Result<(), Refusal> {
    turn.change_market(id, act)?;
    book.publish_outcome(turn, id);
    Ok(())
}
