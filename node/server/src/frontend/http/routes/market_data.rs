//! Routes for traded volume, positions, price history, trades and starting prices.

use hyper::Method;
use stakehold_actors::{
    api::Request,
    domain::{
        reads::market_data::{HistoryQuery, TradesQuery},
        types::RunnerId,
    },
};

use super::{ACCOUNT, Act, CURSOR, PAGE_LIMIT, Route, Special, call, route};
use crate::protocol::json::{market_data, starting_prices::StartingPrices};

const BUCKET_MS_DEFAULT: u64 = 60_000;

pub(super) const TRADED: Route = route(
    Method::GET,
    "/v1/markets/{market}/traded",
    "traded",
    "Get a market's traded volume by price",
    Act::Special(Special::Traded),
)
.answer::<market_data::Traded>();

pub(super) const POSITION: Route =
    call(Method::GET, "/v1/markets/{market}/position", "position", "Get an account's profit by runner", |input| {
        Ok(Request::Position { account: input.acting(input.owner())?, market: input.market()? })
    })
    .query(&[ACCOUNT])
    .answer::<market_data::Position>();

pub(super) const PRICES: Route =
    call(Method::GET, "/v1/markets/{market}/prices", "prices", "Get a market's price history as candles", |input| {
        let query = HistoryQuery {
            runner: input.query.get("runner").map(RunnerId),
            range: input.query.range(),
            bucket_ms: input.query.get("bucket_ms").unwrap_or(BUCKET_MS_DEFAULT),
        };
        Ok(Request::PriceHistory { market: input.market()?, query })
    })
    .query(&[
        ("runner", "Only this runner."),
        ("from", "Only trades at this time or later."),
        ("to", "Only trades before this time."),
        ("bucket_ms", "The length of a candle, from 1000 to 86400000. Defaults to 60000."),
    ])
    .answer::<market_data::Prices>();

pub(super) const TRADES: Route =
    call(Method::GET, "/v1/markets/{market}/trades", "trades", "List a market's trades, oldest first", |input| {
        let query = TradesQuery {
            after: input.query.get("after").unwrap_or(0),
            through: input.query.get("through").unwrap_or(u64::MAX),
            resume: input.query.cursor(market_data::trade_key)?,
            limit: input.query.limit(),
        };
        Ok(Request::Trades { market: input.market()?, query })
    })
    .query(&[
        ("after", "Only trades with a greater feed sequence."),
        ("through", "Only trades up to and including this feed sequence."),
        CURSOR,
        PAGE_LIMIT,
    ])
    .answer::<market_data::Trades>();

pub(super) const STARTING_PRICES: Route = call(
    Method::GET,
    "/v1/markets/{market}/starting-prices",
    "starting_prices",
    "Get a market's near, far and actual starting prices",
    |input| Ok(Request::StartingPrices { market: input.market()? }),
)
.answer::<StartingPrices>();
