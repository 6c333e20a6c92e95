//! Gives the sportsbook a bankroll, and offers the demo's markets at odds derived from the bots' books. A bankroll or
//! an offer that already exists is kept.

use std::time::Duration;

use stakehold_actors::{
    api::{
        MarketView, Response,
        sportsbook::{BookRequest, BookResponse},
    },
    domain::{
        sportsbook::{Derivation, EachWay, HouseTerms, OddsSource, Offer},
        types::{MarketId, Minor},
    },
};

use super::{Demo, odds::Odds, tolerate};
use crate::client::{ClientError, unexpected};

const BANKROLL: Minor = Minor(100_000_000);
/// The most risk on a runner, from singles and again from multiples.
const RUNNER_LIMIT: Minor = Minor(25_000_000);
/// The ceiling of every price in a match, in hundredths.
const MATCH_CEILING: u32 = 5_000;
/// A race's ceilings pay this share of the fair winnings. That is below the bots' drift, so a price normally holds
/// until the off, and a user has time to fill a slip.
const RACE_SHARE: f64 = 0.8;
const RETRY_PAUSE: Duration = Duration::from_secs(1);

/// Sets the bankroll if it is 0.
pub async fn fund(demo: &Demo) -> Result<(), ClientError> {
    if let BookResponse::House(terms, _) = call(demo, BookRequest::House).await?
        && terms.bankroll == Minor::ZERO
    {
        call(demo, BookRequest::SetTerms(HouseTerms { bankroll: BANKROLL, ..terms })).await?;
    }
    Ok(())
}

/// A data directory of an older format refuses the terms until it is upgraded.
pub async fn fund_eventually(demo: &Demo) {
    while tolerate(fund(demo).await).is_none() {
        tokio::time::sleep(RETRY_PAUSE).await;
    }
}

/// Offers the markets of one event. A place market only decides the place part of each-way tickets.
pub async fn offer_event(demo: &Demo, markets: &[(MarketView, Odds)]) -> Result<(), ClientError> {
    let place_market = markets.iter().find(|(_, odds)| odds.winners() > 1).map(|(view, _)| view.summary.market);
    for (view, odds) in markets.iter().filter(|(_, odds)| odds.winners() == 1) {
        let market = view.summary.market;
        if let BookResponse::Offer(known) = call(demo, BookRequest::Offer { market }).await?
            && known.offer.is_none()
        {
            let offer = offer(view, odds, place_market, demo.clock.now_ms());
            call(demo, BookRequest::SetOffer { market, offer: Some(offer) }).await?;
        }
    }
    Ok(())
}

pub fn offer(market: &MarketView, odds: &Odds, place_market: Option<MarketId>, now_ms: u64) -> Offer {
    let is_race = market.definition.market_type == "WIN";
    let ceiling = |chance: f64| {
        if is_race { 100 + ((1.0 / chance - 1.0) * RACE_SHARE * 10.0) as u32 * 10 } else { MATCH_CEILING }
    };
    let chances = odds.chances(market, 0.0, now_ms).into_iter();
    let ceilings = chances.map(|(runner, chance)| (runner, ceiling(chance).clamp(101, MATCH_CEILING))).collect();
    Offer {
        source: OddsSource::Derived(Derivation { depth: Minor(500), margin_bp: 500, max_spread: 20, ceilings }),
        singles_limit: RUNNER_LIMIT,
        multiples_limit: RUNNER_LIMIT,
        related: Vec::new(),
        each_way: place_market.map(|place_market| EachWay { place_market, divisor: 4 }),
    }
}

async fn call(demo: &Demo, request: BookRequest) -> Result<BookResponse, ClientError> {
    match demo.exchange.call(request.into()).await? {
        Response::Sportsbook(response) => Ok(*response),
        other => Err(unexpected(&other)),
    }
}
