//! Endpoints for traded volume, positions, price history, trades and starting prices.

use stakehold_actors::{
    api::Request,
    domain::{
        reads::market_data::{HistoryQuery, TradesQuery},
        types::{MarketId, Refusal::*, RunnerId},
    },
};

use super::{
    ACCOUNT_PARAMETER, CURSOR, Endpoint, NoBody, PAGE_LIMIT, Special, description::get, errors::UNKNOWN_MARKET,
};
use crate::protocol::json::{
    market_data::{self, Position, Prices, Traded, Trades},
    starting_prices::StartingPrices,
};

const BUCKET_MS_DEFAULT: u64 = 60_000;

endpoints!(
    pub const TRADED: Endpoint<MarketId, NoBody, Traded> =
        get("/v1/markets/{market}/traded", "traded", "Get a market's traded volume by price")
            .refusals(&[UNKNOWN_MARKET])
            .special(Special::Traded);

    pub const POSITION: Endpoint<MarketId, NoBody, Position> =
        get("/v1/markets/{market}/position", "position", "Get an account's profit by runner")
            .query(&[ACCOUNT_PARAMETER])
            .refusals(&[UNKNOWN_MARKET])
            .call(|input, market, _| Ok(Request::Position { account: input.acting(input.owner())?, market }));

    pub const PRICES: Endpoint<MarketId, NoBody, Prices> =
        get("/v1/markets/{market}/prices", "prices", "Get a market's price history as candles")
            .query(&[
                ("runner", "Only this runner."),
                ("from", "Only trades at this time or later."),
                ("to", "Only trades before this time."),
                ("bucket_ms", "The length of a candle, from 1000 to 86400000. Defaults to 60000."),
            ])
            .refusals(&[UNKNOWN_MARKET, &[InvalidRunner, MarketFinal]])
            .call(|input, market, _| {
                let query = HistoryQuery {
                    runner: input.query.get("runner").map(RunnerId),
                    range: input.query.range(),
                    bucket_ms: input.query.get("bucket_ms").unwrap_or(BUCKET_MS_DEFAULT),
                };
                Ok(Request::PriceHistory { market, query })
            });

    pub const TRADES: Endpoint<MarketId, NoBody, Trades> =
        get("/v1/markets/{market}/trades", "trades", "List a market's trades, oldest first")
            .query(&[
                ("after", "Only trades with a greater feed sequence."),
                ("through", "Only trades up to and including this feed sequence."),
                CURSOR,
                PAGE_LIMIT,
            ])
            .refusals(&[UNKNOWN_MARKET])
            .call(|input, market, _| {
                let query = TradesQuery {
                    after: input.query.get("after").unwrap_or(0),
                    through: input.query.get("through").unwrap_or(u64::MAX),
                    resume: input.query.cursor(market_data::trade_key)?,
                    limit: input.query.limit(),
                };
                Ok(Request::Trades { market, query })
            });

    pub const STARTING_PRICES: Endpoint<MarketId, NoBody, StartingPrices> = get(
        "/v1/markets/{market}/starting-prices",
        "starting_prices",
        "Get a market's near, far and actual starting prices",
    )
    .refusals(&[UNKNOWN_MARKET])
    .call(|_, market, _| Ok(Request::StartingPrices { market }));
);
