//! What a market's offer quotes at one moment, and why it withholds the rest.

use std::{collections::BTreeMap, fmt};

use serde::{Deserialize, Serialize};
use stakehold_raft::machine::Stamp;

use super::{
    EachWay, OddsSource, Offer, each_way::least_runners, line_prices, listing::Listing, standard_terms, sure_profit,
};
use crate::domain::{
    market::Market,
    types::{MarketStatus, RunnerId},
};

/// Why the house does not take some bets that its offer names.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum Withheld {
    /// This and the next three leave the market without a quote.
    FeedEnded,
    CeilingsEnded,
    NeedsFeed,
    SureProfit,
    /// This and the next two stop each-way legs.
    PlaceMarket,
    FieldTooSmall,
    EachWaySureProfit,
    /// Each-way singles are still taken.
    EachWayMultiples,
}

impl fmt::Display for Withheld {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::FeedEnded => "Nothing is quoted: the feed has no prices that are valid now and in this epoch, or newer prices in the match have ended them.",
            Self::CeilingsEnded => "Nothing is quoted: the ceilings ended with the market's epoch, or by newer prices in the match. Set the offer again.",
            Self::NeedsFeed => "Nothing is quoted: in play, a market with a firm delay takes only fed prices.",
            Self::SureProfit => "Nothing is quoted: the prices or ceilings make a book below 100 %, so backing several runners is a sure profit.",
            Self::PlaceMarket => "Each-way is not quoted: the place market is not open, or lacks a runner.",
            Self::FieldTooSmall => "Each-way is not quoted: too few runners remain for the fixed terms.",
            Self::EachWaySureProfit => "Each-way is not quoted: at these prices and terms it is a sure profit, alone or with bets in the place market.",
            Self::EachWayMultiples => "Each-way is taken only in singles: the place book is below 100 %, so multiples could be a sure profit.",
        })
    }
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Board {
    pub has_quotes: bool,
    pub each_way: Option<EachWay>,
    pub withheld: Option<Withheld>,
}

impl Listing {
    /// `place` is the market that fixed each-way terms name. `siblings` are the listed markets of the same event, and
    /// `is_out` tells the runners that the score has ruled out.
    pub fn board<'a>(
        &self,
        now: Stamp,
        market: &Market,
        place: Option<&Market>,
        siblings: impl Iterator<Item = (&'a Self, &'a Market)> + Clone,
        is_out: impl Fn(RunnerId) -> bool,
    ) -> Board {
        let Some(offer) = &self.offer else { return Board { has_quotes: false, each_way: None, withheld: None } };
        let terms = offer.each_way.map(|offered| current_terms(offered, market, place));
        let each_way = terms.and_then(Result::ok).map(|(_, terms)| terms);
        let prices = match self.highest_prices(now, offer, market, place) {
            Ok(prices) => prices,
            Err(withheld) => return Board { has_quotes: false, each_way, withheld: Some(withheld) },
        };
        let place_prices = |places| place_prices(now, market, place, places, siblings.clone());
        // A bet on a runner's place also pays if it wins.
        let winners = usize::from(market.definition().winners);
        let covers = place_prices(winners + 1).into_iter().chain(std::iter::repeat(None));
        let out = market.live_runners().map(is_out).chain(std::iter::repeat(false));
        let possible = prices.iter().zip(covers).zip(out).filter(|(_, is_out)| !is_out);
        if sure_profit::in_singles(&Vec::from_iter(possible.map(|((own, cover), _)| cover.max(*own))), winners) {
            return Board { has_quotes: false, each_way, withheld: Some(Withheld::SureProfit) };
        }
        let (each_way, withheld) = match terms {
            Some(Err(withheld)) => (None, Some(withheld)),
            Some(Ok((places, terms)))
                if sure_profit::in_each_way_singles(&prices, &place_prices(places), places, terms.divisor) =>
            {
                (None, Some(Withheld::EachWaySureProfit))
            }
            Some(Ok((places, terms))) if sure_profit::in_place_parts(&prices, places, terms.divisor) => {
                (each_way, Some(Withheld::EachWayMultiples))
            }
            Some(Ok(_)) | None => (each_way, None),
        };
        Board { has_quotes: true, each_way, withheld }
    }

    /// The most that each runner can be quoted at, if the market has quotes.
    fn highest_prices(
        &self,
        now: Stamp,
        offer: &Offer,
        market: &Market,
        place: Option<&Market>,
    ) -> Result<Vec<Option<u32>>, Withheld> {
        let highest = match &offer.source {
            OddsSource::Feed => {
                &self.current_feed(market).filter(|feed| now < feed.valid_until).ok_or(Withheld::FeedEnded)?.prices
            }
            OddsSource::Derived(_) if market.has_firm_delay() => return Err(Withheld::NeedsFeed),
            OddsSource::Derived(_) if self.supplement.ceilings_epoch != market.trading_epoch() => {
                return Err(Withheld::CeilingsEnded);
            }
            OddsSource::Derived(derivation) => &derivation.ceilings,
        };
        let highest: BTreeMap<_, _> = highest.iter().copied().collect();
        let mut prices: Vec<_> = market.live_runners().map(|runner| highest.get(&runner).copied()).collect();
        if !market.definition().complete {
            // Unlisted runners can take every place.
            prices.resize(prices.len() + usize::from(place.unwrap_or(market).definition().winners), None);
        }
        let is_sure = match market.definition() {
            definition if definition.has_lines() => line_prices::has_sure_profit(definition, &prices),
            definition => sure_profit::in_singles(&prices, definition.winners.into()),
        };
        if is_sure {
            return Err(Withheld::SureProfit);
        }
        Ok(prices)
    }
}

/// Each live runner's highest price in the markets on the same race that pay at least `places`.
fn place_prices<'a>(
    now: Stamp,
    market: &Market,
    place: Option<&Market>,
    places: usize,
    siblings: impl Iterator<Item = (&'a Listing, &'a Market)>,
) -> Vec<Option<u32>> {
    let mut highest = BTreeMap::new();
    for (listing, other) in siblings.filter(|(_, other)| usize::from(other.definition().winners) >= places.max(2)) {
        let is_same_race = place.is_some_and(|place| place.id() == other.id())
            || other.definition().runners == market.definition().runners;
        let offer = listing.offer.as_ref().filter(|_| is_same_race);
        let prices = offer.and_then(|offer| listing.highest_prices(now, offer, other, None).ok());
        for (runner, price) in other.live_runners().zip(prices.unwrap_or_default()) {
            let known: &mut Option<u32> = highest.entry(runner).or_default();
            *known = price.max(*known);
        }
    }
    market.live_runners().map(|runner| highest.get(&runner).copied().flatten()).collect()
}

/// The number of places and the terms of a leg that is struck now.
fn current_terms(offered: EachWay, market: &Market, place: Option<&Market>) -> Result<(usize, EachWay), Withheld> {
    let runners = market.live_runners().count();
    let Some(place) = place else {
        let (places, divisor) = standard_terms(runners, offered == EachWay::HANDICAP);
        return Ok((places, EachWay { place_market: market.id(), divisor }));
    };
    if place.status() != MarketStatus::Open || market.live_runners().any(|runner| place.require_runner(runner).is_err())
    {
        return Err(Withheld::PlaceMarket);
    }
    // Terms that were generous for the declared field stand until a runner is removed.
    let places = usize::from(place.definition().winners);
    if runners < least_runners(places).min(market.definition().runners.len()) {
        return Err(Withheld::FieldTooSmall);
    }
    Ok((places, offered))
}
