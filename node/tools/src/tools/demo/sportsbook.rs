//! Gives the sportsbook a bankroll, and offers the demo's markets and feeds their prices. A bankroll or an offer with a
//! feed that already exists is kept.

use std::time::Duration;

use stakehold_actors::{
    api::{
        MarketView, Response,
        sportsbook::{BookRequest, BookResponse},
    },
    domain::{
        sportsbook::{EachWay, FeedOdds, HouseTerms, OddsSource, Offer},
        types::{Minor, RunnerId},
    },
};

use super::{Demo, odds::Odds, tolerate};
use crate::client::{ClientError, unexpected};

const BANKROLL: Minor = Minor(100_000_000);
/// The most risk on a runner, from singles and again from multiples.
const RUNNER_LIMIT: Minor = Minor(25_000_000);
/// In hundredths.
const PRICE_MAX: u32 = 5_000;
/// Prices pay this share of the fair winnings.
const SHARE: f64 = 0.8;
const VALID_MS: u64 = 3_600_000;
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
            && known.offer.is_none_or(|offer| offer.source != OddsSource::Feed)
        {
            let offer = Offer {
                source: OddsSource::Feed,
                singles_limit: RUNNER_LIMIT,
                multiples_limit: RUNNER_LIMIT,
                related: Vec::new(),
                each_way: place_market.map(|place_market| EachWay { place_market, divisor: 4 }),
            };
            call(demo, BookRequest::SetOffer { market, offer: Some(offer) }).await?;
        }
        feed(demo, view, odds, 0.0).await?;
    }
    Ok(())
}

/// Sends the prices unless they are quoted already.
pub async fn feed(demo: &Demo, view: &MarketView, odds: &Odds, progress: f64) -> Result<(), ClientError> {
    let (market, prices) = (view.summary.market, prices(view, odds, progress));
    if let BookResponse::Odds(now) = call(demo, BookRequest::Odds { market }).await?
        && !now.quotes.into_iter().eq(prices.iter().map(|&(runner, price)| (runner, Some(price))))
    {
        let odds = FeedOdds {
            epoch: now.epoch,
            sequence: now.sequence + 1,
            prices,
            valid_until: demo.clock.now_ms() + VALID_MS,
        };
        call(demo, BookRequest::SetOdds { market, odds }).await?;
    }
    Ok(())
}

/// They ignore the bots' drift, so they hold until the off, and a user has time to fill a slip.
pub fn prices(market: &MarketView, odds: &Odds, progress: f64) -> Vec<(RunnerId, u32)> {
    let price = |chance: f64| ((100.0 + (1.0 / chance - 1.0) * SHARE * 100.0) as u32).clamp(101, PRICE_MAX);
    odds.chances(market, progress, 0).into_iter().map(|(runner, chance)| (runner, price(chance))).collect()
}

async fn call(demo: &Demo, request: BookRequest) -> Result<BookResponse, ClientError> {
    match demo.exchange.call(request.into()).await? {
        Response::Sportsbook(response) => Ok(*response),
        other => Err(unexpected(&other)),
    }
}
