//! What one market reveals about the others of its event. A non-runner or a result suspends those that have the same
//! runners, by number and name, and they stay shut until it is dealt with or dismissed.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::{Host, Lifecycle, suspend};
use crate::domain::{
    base::Base,
    market::Market,
    sportsbook::Sportsbook,
    types::{MarketId, MarketResult, MarketStatus, Refusal, RunnerId},
};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum News {
    NonRunner(RunnerId),
    Result,
}

impl Lifecycle {
    /// Tells a new market what the others of its event have revealed.
    pub(super) fn catch_up_on_news(&mut self, base: &Base, id: MarketId) {
        let Some(new) = base.markets.get(id) else { return };
        let mut known = Vec::new();
        for earlier in base
            .markets
            .by_event
            .get(&new.definition().event)
            .into_iter()
            .flatten()
            .filter_map(|id| base.markets.get(*id))
        {
            let removed =
                earlier.definition().runners.iter().filter(|runner| earlier.require_runner(runner.id).is_err());
            let removed = removed.filter(|runner| new.definition().runners.iter().any(|same| same.is_same(runner)));
            known.extend(removed.map(|runner| News::NonRunner(runner.id)));
            let has_winners = matches!(
                self.known_result(earlier),
                Some(MarketResult::Fractions(_) | MarketResult::FinishingOrder(_))
            );
            known.extend((has_winners && winners_tell(earlier, new)).then_some(News::Result));
        }
        if !known.is_empty() && base.rules.known_outcomes {
            known.dedup();
            Arc::make_mut(&mut self.news).insert(id, known);
        }
    }

    pub(super) fn spread_news(&mut self, turn: &mut impl Host, book: &mut Sportsbook, news: Vec<(MarketId, News)>) {
        for (id, item) in news {
            // An inactive market refuses, and takes no bets anyway.
            let _ = suspend(turn, book, id);
            let known = Arc::make_mut(&mut self.news).entry(id).or_default();
            if !known.contains(&item) {
                known.push(item);
            }
        }
    }

    /// Forgets what the market has dealt with: its own non-runners, and everything once it is closed.
    pub(super) fn review_news(&mut self, base: &Base, id: MarketId) {
        let Some((mut known, market)) = self.news.get(&id).cloned().zip(base.markets.get(id)) else { return };
        known.retain(|item| {
            market.status() != MarketStatus::Closed
                && !matches!(*item, News::NonRunner(runner) if market.require_runner(runner).is_err())
        });
        let all = Arc::make_mut(&mut self.news);
        if known.is_empty() {
            all.remove(&id)
        } else {
            all.insert(id, known)
        };
    }

    pub(crate) fn dismiss_news(&mut self, base: &Base, id: MarketId) -> Result<(), Refusal> {
        base.markets.get(id).ok_or(Refusal::UnknownMarket)?;
        Arc::make_mut(&mut self.news).remove(&id);
        Ok(())
    }

    pub(super) fn require_no_news(&self, id: MarketId) -> Result<(), Refusal> {
        if self.news.contains_key(&id) { Err(Refusal::RelatedMarketChanged) } else { Ok(()) }
    }
}

pub(super) fn news_of_removal(base: &Base, id: MarketId, runner: RunnerId) -> Vec<(MarketId, News)> {
    let has_runner = |own: &Market, other: &Market| shared_runners(own, other).any(|shared| shared == runner);
    related(base, id, has_runner).map(|other| (other, News::NonRunner(runner))).collect()
}

/// A finishing order tells about every market with its runners, and winners only about those with another number of places.
/// One with as many may be about another period, such as half-time.
pub(super) fn news_of_result(base: &Base, id: MarketId, result: &MarketResult) -> Vec<(MarketId, News)> {
    let is_told = |own: &Market, other: &Market| match result {
        MarketResult::FinishingOrder(_) => shared_runners(own, other).next().is_some(),
        MarketResult::Fractions(_) => winners_tell(own, other),
        MarketResult::Void | MarketResult::Score(_) => false,
    };
    related(base, id, is_told).map(|other| (other, News::Result)).collect()
}

fn related(base: &Base, id: MarketId, is_told: impl Fn(&Market, &Market) -> bool) -> impl Iterator<Item = MarketId> {
    let own = base.markets.get(id).filter(|_| base.rules.known_outcomes);
    let others = own.and_then(|own| base.markets.by_event.get(&own.definition().event)).into_iter().flatten();
    let others = others.filter(move |other| **other != id).filter_map(|other| base.markets.get(*other));
    let unsettled = others.filter(|other| other.status() != MarketStatus::Closed);
    unsettled.filter(move |other| own.is_some_and(|own| is_told(own, other))).map(Market::id)
}

fn winners_tell(own: &Market, other: &Market) -> bool {
    other.definition().winners.max(1) != own.definition().winners.max(1) && shared_runners(own, other).next().is_some()
}

/// The runners that `other` still has, and that `own` lists under the same number and name.
fn shared_runners<'a>(own: &'a Market, other: &'a Market) -> impl Iterator<Item = RunnerId> + 'a {
    let listed = other.definition().runners.iter().filter(|runner| other.require_runner(runner.id).is_ok());
    listed.filter(|runner| own.definition().runners.iter().any(|same| same.is_same(runner))).map(|runner| runner.id)
}
