//! Reference for the markets of an event that have the same runners (exchange rules, section 3).

use stakehold_actors::domain::types::{MarketId, MarketResult, MarketStatus, RunnerId};

use super::{
    cell::{Cell, KNOWN_OUTCOMES},
    market::Market,
};

impl Market {
    /// Whether it has not dealt with something that a related market has revealed.
    pub(super) fn awaits_news(&self) -> bool {
        self.status != MarketStatus::Closed
            && self.news.iter().any(|news| news.is_none_or(|runner| self.live.contains(&runner)))
    }

    fn still_shares(&self, other: &Market, runner: RunnerId) -> bool {
        let name = |market: &Market| {
            market
                .definition
                .runners
                .iter()
                .find(|listed| listed.id == runner)
                .map(|listed| listed.name.trim().to_lowercase())
        };
        self.live.contains(&runner) && name(self) == name(other)
    }
}

impl Cell {
    pub(super) fn spread_removal(&mut self, id: MarketId, runner: RunnerId) {
        self.spread(id, Some(runner), |own, other| other.still_shares(own, runner));
    }

    pub(super) fn spread_result(&mut self, id: MarketId, result: &MarketResult) {
        self.spread(id, None, |own, other| {
            let tells = match result {
                MarketResult::FinishingOrder(_) => true,
                MarketResult::Fractions(_) => other.definition.winners.max(1) != own.definition.winners.max(1),
                MarketResult::Score(_) | MarketResult::Void => false,
            };
            tells && other.live.iter().any(|runner| other.still_shares(own, *runner))
        });
    }

    /// A new market learns of the event's earlier non-runners and winners.
    pub(super) fn inherit_news(&mut self, id: MarketId) {
        let (new, mut news) = (&self.markets[&id], Vec::new());
        for earlier in self.events[&new.definition.event].iter().map(|other| &self.markets[other]) {
            let has_winners = earlier
                .result
                .iter()
                .chain(earlier.rest.iter().map(|rest| &rest.result))
                .any(|result| *result != MarketResult::Void);
            for runner in new.live.iter().filter(|runner| new.still_shares(earlier, **runner)) {
                news.extend((!earlier.live.contains(runner)).then_some(Some(*runner)));
                news.extend(
                    (has_winners && earlier.definition.winners.max(1) != new.definition.winners.max(1)).then_some(None),
                );
            }
        }
        news.retain(|_| self.format >= KNOWN_OUTCOMES);
        self.markets.entry(id).and_modify(|market| market.news = news);
    }

    fn spread(&mut self, id: MarketId, news: Option<RunnerId>, concerns: impl Fn(&Market, &Market) -> bool) {
        let own = &self.markets[&id];
        let mut others = self.events[&own.definition.event].clone();
        others.retain(|other| self.format >= KNOWN_OUTCOMES && *other != id && concerns(own, &self.markets[other]));
        for other in others {
            let _ = self.halt(other);
            self.markets.entry(other).and_modify(|market| market.news.push(news));
        }
    }
}
