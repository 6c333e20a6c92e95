//! Routes for placing, changing and listing orders.

use hyper::Method;
use stakehold_actors::{
    api::{CancelOrder, OrdersPage, Request, WhichOrder},
    domain::types::{AccountId, OrderId},
};

use super::{ACCOUNT, AFTER, Act, PAGE_LIMIT, Parameter, Route, Special, call, route};
use crate::protocol::{
    json::{accounts, changes, orders},
    problem::Problem,
};

const OWNER: Parameter =
    ("account", "Only this account's orders. Without it, the operator sees those of all accounts.");
const OPEN: Parameter = ("open", "1 or `true`: only orders that still rest in the book.");
const MARKET: Parameter = ("market", "Only in this market.");

pub(super) const PLACE: Route =
    call(Method::POST, "/v1/markets/{market}/orders", "place", "Place one order or many", |input| {
        let (market, mut body) = (input.market()?, input.json::<orders::Place>()?);
        let account = input.acting(body.account)?;
        let reference = input.reference(body.reference.take());
        let problem = |sentence| Problem::invalid(sentence).with_reference(Some(reference.clone()));
        let (request, batch) = body.into_request(account, market, reference.clone()).map_err(problem)?;
        input.single = !batch;
        Ok(request)
    })
    .body::<orders::Place>()
    .answer::<orders::Placed>();

pub(super) const CANCEL: Route =
    call(Method::POST, "/v1/markets/{market}/orders/cancel", "cancel", "Cancel orders, wholly or in part", |input| {
        let (market, body) = (input.market()?, input.json::<changes::Cancel>()?);
        let account = input.acting(body.account)?;
        Ok(Request::Cancel { account, market, orders: body.orders().map_err(Problem::invalid)? })
    })
    .body::<changes::Cancel>()
    .answer::<changes::Cancelled>();

pub(super) const CANCEL_ORDER: Route =
    call(Method::DELETE, "/v1/markets/{market}/orders/{order}", "cancel_order", "Cancel one order", |input| {
        let which = WhichOrder::Id(input.order()?);
        let account = input.acting(input.query.get("account").map(AccountId))?;
        let orders = vec![CancelOrder { which, reduction: None }];
        input.single = true;
        Ok(Request::Cancel { account, market: input.market()?, orders })
    })
    .query(&[ACCOUNT])
    .answer::<changes::Cancelled>();

pub(super) const REPLACE: Route = call(
    Method::POST,
    "/v1/markets/{market}/orders/{order}/replace",
    "replace",
    "Reprice an order's unmatched part",
    |input| {
        let body = input.json::<changes::Replace>()?;
        let (account, reference) = (input.acting(body.account)?, input.reference(body.reference));
        let (market, order, price) = (input.market()?, input.order()?, body.price);
        Ok(Request::replace(account, market, order, price, reference, body.market_version))
    },
)
.body::<changes::Replace>()
.answer::<orders::Order>();

pub(super) const PERSISTENCE: Route = call(
    Method::PUT,
    "/v1/markets/{market}/orders/{order}/persistence",
    "persistence",
    "Set what happens to an order's unmatched part when the market turns in-play",
    |input| {
        let body = input.json::<changes::ChangePersistence>()?;
        let (account, persistence) = (input.acting(body.account)?, body.persistence);
        Ok(Request::SetPersistence { account, market: input.market()?, order: input.order()?, persistence })
    },
)
.body::<changes::ChangePersistence>()
.answer::<orders::Order>();

pub(super) const LIST_ORDERS: Route = route(
    Method::GET,
    "/v1/orders",
    "list_orders",
    "List an account's orders by id, in every market that it has not left",
    Act::Special(Special::ListOrders),
)
.query(&[
    ACCOUNT,
    MARKET,
    OPEN,
    ("after", "Only orders with a greater id. Pass the last id for the next page."),
    ("limit", "Maximum number of orders. Defaults to all."),
])
.answer::<orders::Orders>();

pub(super) const ORDER: Route =
    call(Method::GET, "/v1/orders/{order}", "order", "Get an order with its fills and result", |input| {
        Ok(Request::GetOrder { account: input.owner(), order: input.order()? })
    })
    .query(&[OWNER])
    .answer::<orders::Order>();

pub(super) const MARKET_ORDER: Route = route(
    Method::GET,
    "/v1/markets/{market}/orders/{order}",
    "market_order",
    "Get an order of this market with its fills and result",
    Act::Special(Special::MarketOrder),
)
.query(&[OWNER])
.answer::<orders::Order>();

pub(super) const MARKET_ORDERS: Route = call(
    Method::GET,
    "/v1/markets/{market}/orders",
    "market_orders",
    "List a market's orders by id, with owners, fills and results",
    |input| {
        let query = input.query;
        let page =
            OrdersPage { open: query.flag("open"), after: query.get("after").map(OrderId), limit: query.limit() };
        Ok(Request::MarketOrders { account: input.owner(), market: input.market()?, page })
    },
)
.query(&[OWNER, OPEN, AFTER, PAGE_LIMIT])
.answer::<orders::Orders>();

pub(super) const CANCEL_ALL: Route =
    call(Method::POST, "/v1/orders/cancel-all", "cancel_all", "Cancel all unmatched orders of an account", |input| {
        let body = input.json::<changes::CancelAll>()?;
        Ok(Request::CancelAll { account: input.acting(body.account)?, market: body.market })
    })
    .body::<changes::CancelAll>()
    .answer::<changes::Cancelled>();

pub(super) const HEARTBEAT: Route =
    call(Method::POST, "/v1/heartbeat", "heartbeat", "Arm or renew the heartbeat that keeps orders alive", |input| {
        let body = input.json::<accounts::Heartbeat>()?;
        let (account, timeout_ms) = (input.acting(body.account)?, body.timeout_ms);
        Ok(match body.nonce {
            None => Request::Heartbeat { account, timeout_ms },
            Some(nonce) => Request::RenewHeartbeat { account, timeout_ms, nonce },
        })
    })
    .body::<accounts::Heartbeat>()
    .answer::<accounts::HeartbeatReport>();
