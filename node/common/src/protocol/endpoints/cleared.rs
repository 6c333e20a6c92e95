//! Endpoints for an account's results in settled markets.

use stakehold_actors::{
    api::Request,
    domain::types::{AccountId, MarketId},
};

use super::{
    AFTER, CURSOR, Endpoint, NoBody, PAGE_LIMIT, ROWS_LIMIT, Special, description::get, errors::UNKNOWN_MARKET,
};
use crate::protocol::json::{
    cleared::{Cleared, ClearedMarkets},
    orders::Orders,
};

endpoints!(
    pub const MARKETS: Endpoint<AccountId, NoBody, ClearedMarkets> = get(
        "/v1/accounts/{account}/cleared",
        "cleared_markets",
        "List an account's net and commission in settled markets, newest first",
    )
    .query(&[CURSOR, ROWS_LIMIT])
    .call(|input, account, _| {
        Ok(Request::ClearedMarkets { account, before: input.query.cursor(str::parse)?, limit: input.query.limit() })
    });

    pub const MARKET: Endpoint<(AccountId, MarketId), NoBody, Cleared> = get(
        "/v1/accounts/{account}/cleared/{market}",
        "cleared_market",
        "Get an account's net and commission in one market",
    )
    .query(&[("first", "Asks for the result before any correction.")])
    .refusals(&[UNKNOWN_MARKET])
    .call(|input, (account, market), _| Ok(Request::GetCleared { account, market, first: input.query.flag("first") }));

    pub const ORDERS: Endpoint<(AccountId, MarketId), NoBody, Orders> = get(
        "/v1/accounts/{account}/cleared/{market}/orders",
        "cleared_orders",
        "List an account's settled bets in a market, with outcome and profit",
    )
    .query(&[AFTER, PAGE_LIMIT])
    .refusals(&[UNKNOWN_MARKET])
    .special(Special::ClearedOrders);
);
