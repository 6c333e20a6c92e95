//! Which prices and each-way terms the reference withholds.

use stakehold_actors::domain::{
    sportsbook::{EachWay, OddsSource},
    types::{MarketId, MarketResult, MarketStatus, Refusal},
};

use super::super::{
    cell::{Cell, SAFEGUARDS},
    lines,
    market::Market,
};

/// Below any difference that the workload's prices can make.
const TOLERANCE: f64 = 1e-11;

/// The number of places and the divisor.
pub fn terms(runners: usize, is_handicap: bool) -> (usize, u8) {
    let table = [(16, true, (4, 4)), (12, true, (3, 4)), (8, false, (3, 5)), (5, false, (2, 4))];
    let fits = |(least, only_handicaps, _): &&(usize, bool, _)| runners >= *least && (is_handicap || !only_handicaps);
    table.iter().find(fits).map_or((1, 1), |(.., terms)| *terms)
}

/// The epoch in which the market takes its next bet, unless it is interrupted first.
pub fn next_epoch(market: &Market) -> u64 {
    if market.status == MarketStatus::Open { market.epoch } else { market.epoch + 1 }
}

impl Cell {
    /// The highest price of each runner that can win; 0 for one that has none. `None` if there are no prices.
    fn highest(&self, market: &Market) -> Option<Vec<f64>> {
        let listing = self.book.listings.get(&market.id)?;
        let prices = match &listing.offer.as_ref()?.source {
            OddsSource::Feed => &self.feed(market).filter(|feed| self.stamp < feed.valid_until)?.prices,
            OddsSource::Derived(_) if market.is_firm() || listing.epoch != next_epoch(market) => return None,
            OddsSource::Derived(derivation) => &derivation.ceilings,
        };
        let price =
            |runner| prices.iter().find(|(id, _)| id == runner).map_or(0.0, |(_, price)| f64::from(*price) / 100.0);
        let unlisted = if market.definition.complete { 0 } else { 1_000 };
        let prices: Vec<f64> = market.live.iter().map(price).chain(vec![0.0; unlisted]).collect();
        if market.definition.winners == 0 {
            let hundredths: Vec<i64> = prices.iter().map(|price| (price * 100.0).round() as i64).collect();
            return (!lines::has_sure_profit(&market.definition, &hundredths)).then_some(prices);
        }
        (!is_short(&prices, market.definition.winners.into(), 1)).then_some(prices)
    }

    /// For each live runner, the chance of being in so many places that the place markets' prices allow.
    fn caps(&self, market: &Market, places: usize) -> Vec<f64> {
        let place_market = self.offer(market.id).and_then(|offer| offer.each_way).map(|terms| terms.place_market);
        let rivals = self.markets.values().filter(|other| {
            let (own, theirs) = (&market.definition, &other.definition);
            (theirs.event == own.event && usize::from(theirs.winners) >= places.max(2))
                && (Some(other.id) == place_market || theirs.runners == own.runners)
        });
        let mut caps = vec![1.0_f64; market.live.len()];
        for (other, prices) in rivals.filter_map(|other| Some((other, self.highest(other)?))) {
            for (cap, runner) in caps.iter_mut().zip(&market.live) {
                *cap =
                    cap.min(other.live.iter().position(|id| id == runner).map_or(1.0, |at| 1.0 / prices[at].max(1.0)));
            }
        }
        caps
    }

    /// As `highest`, unless backing some runners to be placed instead makes the book short.
    fn quoted_prices(&self, market: &Market) -> Option<Vec<f64>> {
        let (prices, winners) = (self.highest(market)?, usize::from(market.definition.winners));
        let caps = self.caps(market, winners + 1).into_iter().chain(std::iter::repeat(1.0));
        let best: Vec<f64> = prices.iter().zip(caps).map(|(price, cap)| price.max(1.0 / cap)).collect();
        let is_out = |at: usize| market.live.get(at).is_some_and(|runner| self.is_ruled_out(market, *runner));
        let best = Vec::from_iter((0..best.len()).filter(|at| !is_out(*at)).map(|at| best[at]));
        (!is_short(&best, winners, 1)).then_some(prices)
    }

    pub(super) fn has_quotes(&self, market: &Market) -> bool {
        self.format < SAFEGUARDS || self.quoted_prices(market).is_some()
    }

    /// The terms on offer now, to singles or to multiples.
    pub(super) fn each_way(&self, id: MarketId, is_multiple: bool) -> Option<EachWay> {
        let (market, offered) = (&self.markets[&id], self.offer(id)?.each_way?);
        let (places, given) = match self.markets.get(&offered.place_market) {
            None => {
                let (places, divisor) = terms(market.live.len(), offered.divisor == 4);
                (places, EachWay { place_market: id, divisor })
            }
            Some(place) if place.status != MarketStatus::Open => return None,
            Some(_) if self.format < SAFEGUARDS => return Some(offered),
            Some(place) => {
                let (places, runners) = (usize::from(place.definition.winners), market.live.len());
                let is_small = runners < [5, 8].get(places - 2).copied().unwrap_or(4 * places);
                if (is_small && !market.factors.is_empty()) || market.live.iter().any(|id| !place.live.contains(id)) {
                    return None;
                }
                (places, offered)
            }
        };
        let caps = self.caps(market, places);
        let is_sure = |prices: Vec<f64>| {
            gains_each_way(&prices, &caps, places, given.divisor)
                || (is_multiple && is_short(&prices, places, given.divisor))
        };
        (!self.quoted_prices(market).is_some_and(is_sure)).then_some(given)
    }

    pub(in super::super) fn date_ceilings(&mut self) {
        for (id, listing) in &mut self.book.listings {
            listing.epoch = next_epoch(&self.markets[id]);
        }
    }

    pub(in super::super) fn require_places(&self, id: MarketId, result: &MarketResult) -> Result<(), Refusal> {
        let handicaps = self.book.listings.get(&id).into_iter().flat_map(|listing| &listing.standard_legs);
        let places = handicaps.map(|is_handicap| terms(self.markets[&id].live.len(), *is_handicap).0).max();
        let is_enough = |places| match result {
            MarketResult::Void | MarketResult::Score(_) => true,
            MarketResult::Fractions(_) => places == 1,
            MarketResult::FinishingOrder(order) => order.concat().len() >= places || order.last() == Some(&vec![]),
        };
        match result {
            MarketResult::FinishingOrder(_) if self.format < SAFEGUARDS => Err(Refusal::InvalidResult),
            _ if places.is_none_or(is_enough) => Ok(()),
            _ => Err(Refusal::FinishingOrderRequired),
        }
    }
}

fn place_price(price: f64, divisor: u8) -> f64 {
    1.0 + (price - 1.0) / f64::from(divisor)
}

fn is_short(prices: &[f64], places: usize, divisor: u8) -> bool {
    let book: f64 =
        prices.iter().map(|price| if *price > 0.0 { 1.0 / place_price(*price, divisor) } else { 1.0 }).sum();
    book + TOLERANCE < places.min(prices.len()) as f64
}

/// The dual of the exchange's test: some weight on the win makes the runners' best chances fall short of the places.
fn gains_each_way(prices: &[f64], caps: &[f64], places: usize, divisor: u8) -> bool {
    let slopes = prices.iter().filter(|price| **price > 0.0).map(|price| price / place_price(*price, divisor));
    slopes.chain([0.0]).any(|weight| {
        let best = |(at, &price): (usize, &f64)| {
            let cap = caps.get(at).copied().unwrap_or(1.0);
            if price == 0.0 {
                return cap * (1.0 + weight);
            }
            let place = place_price(price, divisor);
            let wins = [0.0, (2.0 - cap * place).clamp(0.0, 1.0) / price, 1.0 / price];
            wins.map(|win| ((2.0 - win * price) / place).min(cap) + weight * win).into_iter().fold(0.0, f64::max)
        };
        prices.iter().enumerate().map(best).sum::<f64>() - weight + TOLERANCE < places.min(prices.len()) as f64
    })
}
