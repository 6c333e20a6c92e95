//! Gives a market its result, replaces it, and makes it final.

use std::{cmp::Reverse, sync::Arc};

use super::{Host, Lifecycle, related::news_of_result, transition};
use crate::domain::{
    base::{Base, OperatorCall, operator_call},
    deadlines::Deadline,
    market::{Changes, Market},
    retries::references::{Key, Known},
    sportsbook::Sportsbook,
    types::{MarketId, MarketResult, Reference, Refusal, WinFraction},
};

impl Lifecycle {
    pub(crate) fn settle(
        &mut self,
        turn: &mut impl Host,
        book: &mut Sportsbook,
        market: MarketId,
        result: MarketResult,
        reference: &Reference,
    ) -> Result<(), Refusal> {
        let content = content_of_result(turn, market, &result, reference, |result| {
            OperatorCall::Settle.content(&(market, result))
        });
        operator_call(turn, reference, content, |turn| self.settle_by_hand(turn, book, market, result))
    }

    fn settle_by_hand(
        &mut self,
        turn: &mut impl Host,
        book: &mut Sportsbook,
        market: MarketId,
        result: MarketResult,
    ) -> Result<(), Refusal> {
        book.check_finishing_order(turn, market, &result)?;
        let news = news_of_result(turn, market, &result);
        self.give_result(turn, book, market, result, false)?;
        self.spread_news(turn, book, news);
        Ok(())
    }

    pub(crate) fn resettle(
        &mut self,
        turn: &mut impl Host,
        book: &mut Sportsbook,
        market: MarketId,
        result: MarketResult,
        reference: &Reference,
    ) -> Result<(), Refusal> {
        let content = content_of_result(turn, market, &result, reference, |result| {
            OperatorCall::Resettle.content(&(market, result))
        });
        operator_call(turn, reference, content, |turn| {
            if self.pending.contains_key(&market) {
                return self.settle_by_hand(turn, book, market, result);
            }
            book.check_finishing_order(turn, market, &result)?;
            self.begin_payout(turn, book, market, false, |market, changes| market.resettle(result, changes))?;
            Ok(())
        })
    }

    /// Gives the market a result, and schedules the first step.
    pub(crate) fn begin_payout(
        &mut self,
        turn: &mut impl Host,
        book: &mut Sportsbook,
        id: MarketId,
        is_score: bool,
        act: impl FnOnce(&mut Market, &mut Changes) -> Result<(), Refusal>,
    ) -> Result<(), Refusal> {
        let now = turn.now();
        transition(turn, book, id, act)?;
        if self.pending.contains_key(&id) {
            Arc::make_mut(&mut self.pending).remove(&id);
        }
        if is_score {
            turn.follow_score(id);
        }
        self.forget_revealed(id);
        self.review_news(turn, id);
        turn.derive_guards(id);
        turn.deadlines.set(now, Deadline::Settlement(id));
        Ok(())
    }
}

/// A caller that names only the winners gets the losers filled in from the runners of that moment. So its retry lacks
/// those that have been removed since, and is still the same call.
fn content_of_result(
    base: &Base,
    id: MarketId,
    result: &MarketResult,
    reference: &Reference,
    content: impl Fn(&MarketResult) -> u64,
) -> u64 {
    let is_reused = |content: &u64| base.verdicts.lookup_call(Key::operator(reference), *content) == Known::Reused;
    let own = content(result);
    let market = base.markets.get(id).filter(|_| base.rules.results_rest && is_reused(&own));
    let (Some(market), MarketResult::Fractions(mut fractions)) = (market, result.clone()) else { return own };
    let mut removed = Vec::from_iter(market.state().removed_at);
    removed.sort_by_key(|(_, at)| Reverse(*at));
    let mut earlier = removed.into_iter().map(|(runner, _)| {
        fractions.push((runner, WinFraction { numerator: 0, denominator: 1 }));
        fractions.sort_by_cached_key(|(id, _)| market.definition().runners.iter().position(|runner| runner.id == *id));
        content(&MarketResult::Fractions(fractions.clone()))
    });
    earlier.find(|content| !is_reused(content)).unwrap_or(own)
}

/// Makes the result permanent, schedules the archiving of the orders, drops the verdicts and notifies the wallets.
pub(crate) fn finalise(turn: &mut impl Host, book: &mut Sportsbook, id: MarketId) -> Result<(), Refusal> {
    let filed = turn.rules.orders_are_filed;
    let slot = turn.markets.slot(id).filter(|slot| filed && !slot.market.finalised());
    let before = slot.map(|slot| slot.market.clone());
    transition(turn, book, id, |market, _| market.finalise())?;
    turn.retire(id, before);
    Ok(())
}
