//! Routes for an account's results in settled markets.

use hyper::Method;
use stakehold_actors::api::Request;

use super::{AFTER, Act, CURSOR, PAGE_LIMIT, ROWS_LIMIT, Route, Special, call, route};
use crate::protocol::json::{cleared, orders};

pub(super) const MARKETS: Route = call(
    Method::GET,
    "/v1/accounts/{account}/cleared",
    "cleared_markets",
    "List an account's net and commission in settled markets, newest first",
    |input| {
        let (account, before) = (input.account()?, input.query.cursor(str::parse)?);
        Ok(Request::ClearedMarkets { account, before, limit: input.query.limit() })
    },
)
.query(&[CURSOR, ROWS_LIMIT])
.answer::<cleared::ClearedMarkets>();

pub(super) const MARKET: Route = call(
    Method::GET,
    "/v1/accounts/{account}/cleared/{market}",
    "cleared_market",
    "Get an account's net and commission in one market",
    |input| {
        Ok(Request::GetCleared { account: input.account()?, market: input.market()?, first: input.query.flag("first") })
    },
)
.query(&[("first", "Asks for the result before any correction.")])
.answer::<cleared::Cleared>();

pub(super) const ORDERS: Route = route(
    Method::GET,
    "/v1/accounts/{account}/cleared/{market}/orders",
    "cleared_orders",
    "List an account's settled bets in a market, with outcome and profit",
    Act::Special(Special::ClearedOrders),
)
.query(&[AFTER, PAGE_LIMIT])
.answer::<orders::Orders>();
