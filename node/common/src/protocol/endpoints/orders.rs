//! Endpoints for placing, changing and listing orders.

use serde::{Deserialize, Serialize};
use stakehold_actors::{
    api::{CancelOrder, OrdersPage, Request, WhichOrder},
    domain::types::{
        AccountId, MarketId, OrderId, Persistence, Reference,
        Refusal::{self, *},
    },
};
use utoipa::ToSchema;

use super::{
    ACCOUNT_PARAMETER, AFTER, Endpoint, NoBody, ORDER_LIST_BYTES_MAX, PAGE_LIMIT, Parameter, Special,
    description::{delete, get, post, put},
    errors::{DISK_FULL, EXECUTION, NEW_ORDER, PERSISTING, UNKNOWN_ACCOUNT, UNKNOWN_MARKET},
};
use crate::protocol::{
    json::{
        accounts::HeartbeatReport,
        changes::{Cancel, Cancelled},
        named,
        orders::{Order, Orders, Place, Placed},
    },
    problem::Problem,
    rule_texts::{MINIMUM_STAKE, SELF_TRADE},
};

const OWNER: Parameter =
    ("account", "Only this account's orders. Without it, the operator sees those of all accounts.");
const OPEN: Parameter = ("open", "1 or `true`: only orders that still rest in the book.");
const MARKET: Parameter = ("market", "Only in this market.");

const RESTING_ORDER: &[Refusal] = &[UnknownMarket, UnknownOrder, MarketClosed, OrderDone, StartingPriceBinding];

endpoints!(
    pub const PLACE: Endpoint<MarketId, Place, Placed> =
        post("/v1/markets/{market}/orders", "place", "Place one order or many")
            .notes(&[SELF_TRADE, MINIMUM_STAKE])
            .body_bytes_max(ORDER_LIST_BYTES_MAX)
            .refusals(&[EXECUTION, NEW_ORDER, PERSISTING, &[NotFilled]])
            .errors(&[DISK_FULL])
            .call(|input, market, mut body| {
                let (account, reference) = (input.acting(body.account)?, input.reference(body.reference.take()));
                let problem = |sentence| Problem::invalid(sentence).with_reference(Some(reference.clone()));
                let (request, batch) = body.into_request(account, market, reference.clone()).map_err(problem)?;
                input.single = !batch;
                Ok(request)
            });

    pub const CANCEL: Endpoint<MarketId, Cancel, Cancelled> =
        post("/v1/markets/{market}/orders/cancel", "cancel", "Cancel orders, wholly or in part")
            .body_bytes_max(ORDER_LIST_BYTES_MAX)
            .cancels()
            .refusals(&[UNKNOWN_MARKET])
            .call(|input, market, body| {
                let account = input.acting(body.account)?;
                Ok(Request::Cancel { account, market, orders: body.orders().map_err(Problem::invalid)? })
            });

    pub const CANCEL_ORDER: Endpoint<(MarketId, OrderId), NoBody, Cancelled> =
        delete("/v1/markets/{market}/orders/{order}", "cancel_order", "Cancel one order")
            .query(&[ACCOUNT_PARAMETER])
            .cancels()
            .refusals(&[RESTING_ORDER])
            .call(|input, (market, order), _| {
                let account = input.acting(input.query.get("account").map(AccountId))?;
                let orders = vec![CancelOrder { which: WhichOrder::Id(order), reduction: None }];
                input.single = true;
                Ok(Request::Cancel { account, market, orders })
            });

    pub const REPLACE: Endpoint<(MarketId, OrderId), Replace, Order> =
        post("/v1/markets/{market}/orders/{order}/replace", "replace", "Reprice an order's unmatched part")
            .notes(&[SELF_TRADE])
            .refusals(&[EXECUTION, RESTING_ORDER])
            .errors(&[DISK_FULL])
            .call(|input, (market, order), Replace { account, price, reference, market_version }| {
                let (account, reference) = (input.acting(account)?, input.reference(reference));
                Ok(Request::replace(account, market, order, price, reference, market_version))
            });

    pub const PERSISTENCE: Endpoint<(MarketId, OrderId), ChangePersistence, Order> = put(
        "/v1/markets/{market}/orders/{order}/persistence",
        "persistence",
        "Set what happens to an order's unmatched part when the market turns in-play",
    )
    .refusals(&[RESTING_ORDER, PERSISTING])
    .call(|input, (market, order), ChangePersistence { account, persistence }| {
        Ok(Request::SetPersistence { account: input.acting(account)?, market, order, persistence })
    });

    pub const LIST_ORDERS: Endpoint<(), NoBody, Orders> =
        get("/v1/orders", "list_orders", "List an account's orders by id, in every market that it has not left")
            .query(&[
                ACCOUNT_PARAMETER,
                MARKET,
                OPEN,
                ("after", "Only orders with a greater id. Pass the last id for the next page."),
                ("limit", "Maximum number of orders. Defaults to all."),
            ])
            .refusals(&[UNKNOWN_ACCOUNT, UNKNOWN_MARKET])
            .special(Special::ListOrders);

    pub const CANCEL_ALL: Endpoint<(), CancelAll, Cancelled> =
        post("/v1/orders/cancel-all", "cancel_all", "Cancel all unmatched orders of an account")
            .cancels()
            .refusals(&[UNKNOWN_ACCOUNT, UNKNOWN_MARKET])
            .call(|input, (), CancelAll { account, market }| {
                Ok(Request::CancelAll { account: input.acting(account)?, market })
            });

    pub const HEARTBEAT: Endpoint<(), Heartbeat, HeartbeatReport> =
        post("/v1/heartbeat", "heartbeat", "Arm or renew the heartbeat that keeps orders alive")
            .refusals(&[UNKNOWN_ACCOUNT])
            .call(|input, (), Heartbeat { account, timeout_ms, nonce }| {
                let account = input.acting(account)?;
                Ok(match nonce {
                    None => Request::Heartbeat { account, timeout_ms },
                    Some(nonce) => Request::RenewHeartbeat { account, timeout_ms, nonce },
                })
            });

    pub const ORDER: Endpoint<OrderId, NoBody, Order> =
        get("/v1/orders/{order}", "order", "Get an order with its fills and result")
            .query(&[OWNER])
            .refusals(&[&[UnknownOrder]])
            .call(|input, order, _| Ok(Request::GetOrder { account: input.owner(), order }));

    pub const MARKET_ORDER: Endpoint<(MarketId, OrderId), NoBody, Order> = get(
        "/v1/markets/{market}/orders/{order}",
        "market_order",
        "Get an order of this market with its fills and result",
    )
    .query(&[OWNER])
    .refusals(&[&[UnknownOrder]])
    .special(Special::MarketOrder);

    pub const MARKET_ORDERS: Endpoint<MarketId, NoBody, Orders> = get(
        "/v1/markets/{market}/orders",
        "market_orders",
        "List a market's orders by id, with owners, fills and results",
    )
    .query(&[OWNER, OPEN, AFTER, PAGE_LIMIT])
    .refusals(&[UNKNOWN_MARKET, &[MarketFinal]])
    .call(|input, market, _| {
        let query = input.query;
        let page =
            OrdersPage { open: query.flag("open"), after: query.get("after").map(OrderId), limit: query.limit() };
        Ok(Request::MarketOrders { account: input.owner(), market, page })
    });
);

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Replace {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<u64>)]
    pub account: Option<AccountId>,
    /// The new price in hundredths. The order loses its time priority. A post-only order stays post-only and is refused
    /// if it would match.
    #[schema(value_type = named::Price)]
    pub price: u32,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<named::Reference>)]
    pub reference: Option<Reference>,
    /// Refuses with `MARKET_CHANGED` unless the market has this `version` when the order executes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub market_version: Option<u64>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ChangePersistence {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<u64>)]
    pub account: Option<AccountId>,
    #[schema(value_type = named::Persistence)]
    pub persistence: Persistence,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct CancelAll {
    /// The account to act for. Required with the operator's token.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<u64>)]
    pub account: Option<AccountId>,
    /// The market to cancel in. If omitted, every market cancels independently, the call waits at most a second for
    /// each, and the response lists no orders. Orders still in their bet delay or being funded are cancelled too, but
    /// never listed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<u64>)]
    pub market: Option<MarketId>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Heartbeat {
    /// The account to act for. Required with the operator's token.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<u64>)]
    pub account: Option<AccountId>,
    /// All of the account's unmatched orders are cancelled unless another heartbeat arrives within this many
    /// milliseconds: 500 to 86,400,000 (one day). 0 disarms the heartbeat.
    #[schema(example = 5_000, maximum = 86_400_000)]
    pub timeout_ms: u64,
    /// Asks for `expired_at`. Use a new number for each call, and the same one for its retries.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub nonce: Option<u64>,
}
