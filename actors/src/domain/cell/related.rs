//! What one market reveals about the others of its event. A non-runner or a result suspends those that have the same
//! runners, by number and name, and they stay shut until it is dealt with or dismissed.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::{Cell, apply_context::ApplyContext};
use crate::domain::{
    command::Command,
    market::Market,
    types::{MarketId, MarketResult, MarketStatus, Refusal, RunnerId},
};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum News {
    NonRunner(RunnerId),
    Result,
}

impl Cell {
    /// The other markets that the command would tell something about.
    pub(super) fn news_of(&self, command: &Command) -> Vec<(MarketId, News)> {
        match *command {
            Command::RemoveRunner { market, runner, .. } => self.news_of_removal(market, runner),
            Command::Settle { market, ref result, .. } => self.news_of_result(market, result),
            _ => Vec::new(),
        }
    }

    pub(super) fn news_of_removal(&self, id: MarketId, runner: RunnerId) -> Vec<(MarketId, News)> {
        let has_runner = |own: &Market, other: &Market| shared_runners(own, other).any(|shared| shared == runner);
        self.related(id, has_runner).map(|other| (other, News::NonRunner(runner))).collect()
    }

    /// A finishing order tells about every market with its runners, and winners only about those with another number of places.
    /// One with as many may be about another period, such as half-time.
    pub(super) fn news_of_result(&self, id: MarketId, result: &MarketResult) -> Vec<(MarketId, News)> {
        let is_told = |own: &Market, other: &Market| match result {
            MarketResult::FinishingOrder(_) => shared_runners(own, other).next().is_some(),
            MarketResult::Fractions(_) => winners_tell(own, other),
            MarketResult::Void | MarketResult::Score(_) => false,
        };
        self.related(id, is_told).map(|other| (other, News::Result)).collect()
    }

    /// Tells a new market what the others of its event have revealed.
    pub(super) fn catch_up_on_news(&mut self, id: MarketId) {
        let Some(new) = self.market(id) else { return };
        let mut known = Vec::new();
        for earlier in
            self.head.events.get(&new.definition().event).into_iter().flatten().filter_map(|id| self.market(*id))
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
        if !known.is_empty() && self.rules.known_outcomes {
            known.dedup();
            Arc::make_mut(&mut self.news).insert(id, known);
        }
    }

    fn related(&self, id: MarketId, is_told: impl Fn(&Market, &Market) -> bool) -> impl Iterator<Item = MarketId> {
        let own = self.market(id).filter(|_| self.rules.known_outcomes);
        let others = own.and_then(|own| self.head.events.get(&own.definition().event)).into_iter().flatten();
        let others = others.filter(move |other| **other != id).filter_map(|other| self.market(*other));
        let unsettled = others.filter(|other| other.status() != MarketStatus::Closed);
        unsettled.filter(move |other| own.is_some_and(|own| is_told(own, other))).map(Market::id)
    }

    pub(super) fn spread_news(&mut self, ctx: &mut ApplyContext<'_>, news: Vec<(MarketId, News)>) {
        for (id, item) in news {
            // An inactive market refuses, and takes no bets anyway.
            let _ = self.suspend(ctx, id);
            let known = Arc::make_mut(&mut self.news).entry(id).or_default();
            if !known.contains(&item) {
                known.push(item);
            }
        }
    }

    /// Forgets what the market has dealt with: its own non-runners, and everything once it is closed.
    pub(super) fn review_news(&mut self, id: MarketId) {
        let Some((mut known, market)) = self.news.get(&id).cloned().zip(self.market(id)) else { return };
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

    pub(super) fn dismiss_news(&mut self, id: MarketId) -> Result<(), Refusal> {
        self.market(id).ok_or(Refusal::UnknownMarket)?;
        Arc::make_mut(&mut self.news).remove(&id);
        Ok(())
    }

    pub(super) fn require_no_news(&self, id: MarketId) -> Result<(), Refusal> {
        if self.news.contains_key(&id) { Err(Refusal::RelatedMarketChanged) } else { Ok(()) }
    }
}

fn winners_tell(own: &Market, other: &Market) -> bool {
    other.definition().winners.max(1) != own.definition().winners.max(1) && shared_runners(own, other).next().is_some()
}

/// The runners that `other` still has, and that `own` lists under the same number and name.
fn shared_runners<'a>(own: &'a Market, other: &'a Market) -> impl Iterator<Item = RunnerId> + 'a {
    let listed = other.definition().runners.iter().filter(|runner| other.require_runner(runner.id).is_ok());
    listed.filter(|runner| own.definition().runners.iter().any(|same| same.is_same(runner))).map(|runner| runner.id)
}
