//! The dearest permitted form of each customer operation.
//!
//! The operations come from the cluster's OpenAPI document, and so from its route table. A new one without a body is
//! sent as it is. One with a body stops the run until it has a form here.

use bytes::Bytes;
use hyper::Method;
use serde_json::{Value, json};
use stakehold_actors::domain::types::MarketId;

use super::fixtures::{Fixtures, ODDS, far_order};
use crate::{client::ClientError, protocol::endpoints};

/// These empty or close the account, so they come last, in this order.
const LAST: [&str; 3] = ["cancel_all", "time_out", "exclude"];
/// These can fill a market up to the limit of resting orders, so each gets one of its own.
const LEAVE_ORDERS: [&str; 5] = ["cancel", "cancel_order", "amend_orders", "replace", "replace_orders"];

/// An operation that needs neither the operator's token nor staff.
#[derive(Debug)]
pub(super) struct Route {
    pub name: String,
    method: Method,
    path: String,
    has_body: bool,
    is_stream: bool,
}

pub(super) struct Form {
    pub method: Method,
    pub path: String,
    pub body: Body,
}

pub(super) enum Body {
    Fixed(Bytes),
    /// No body, and a response without an end.
    Stream,
    /// The operation uses orders up, so each call first places new ones. The first one's id replaces `{order}`.
    OnNewOrders {
        place: (String, Bytes),
        make: fn(&[u64]) -> Option<Value>,
    },
}

/// The customer operations that are `wanted`, or all. Reads come first.
pub(super) fn routes(document: &Value, wanted: &[String]) -> Result<Vec<Route>, ClientError> {
    let mut routes = Vec::new();
    for (path, item) in document["paths"].as_object().into_iter().flatten() {
        for (method, operation) in item.as_object().into_iter().flatten() {
            let method = Method::from_bytes(method.to_uppercase().as_bytes()).ok();
            if let (Some(method), Some(name)) = (method, operation["operationId"].as_str())
                && operation["x-operator"] != true
            {
                let schema = operation["requestBody"]["content"]["application/json"]["schema"]["$ref"].as_str();
                let has_body = schema.is_some_and(|schema| !schema.ends_with("/Empty"));
                let is_stream = operation["responses"]["200"]["content"]["text/event-stream"].is_object();
                routes.push(Route { name: name.into(), method, path: path.clone(), has_body, is_stream });
            }
        }
    }
    if let Some(unknown) = wanted.iter().find(|name| routes.iter().all(|route| route.name != **name)) {
        let names = routes.iter().map(|route| &*route.name).collect::<Vec<_>>().join(", ");
        return Err(ClientError::Setup(format!("{unknown:?} is no customer operation; choose from {names}.")));
    }
    routes.retain(|route| wanted.is_empty() || wanted.contains(&route.name));
    // A registration shares its allowance of mail with a recovery, and is the dearer of the two.
    routes.sort_by_key(|Route { name, method, .. }| {
        (LAST.iter().position(|last| last == name), method != Method::GET, name != "register")
    });
    Ok(routes)
}

pub(super) fn dearest(route: &Route, fixtures: &Fixtures) -> Result<Form, ClientError> {
    let Fixtures { account, large, deep, auction, settled, order, ticket, .. } = *fixtures;
    let market = match &*route.name {
        "book" | "feed" | "place" | "place_batch" => deep,
        "starting_prices" => auction,
        "cleared_market" | "cleared_orders" => settled,
        "odds" => fixtures.offered[0],
        name => match LEAVE_ORDERS.iter().position(|other| *other == name) {
            Some(n) => fixtures.followed[n % fixtures.followed.len()],
            None => large,
        },
    };
    let body = body(route, market, fixtures)?;
    let value = |part: &str| match part {
        "{account}" => account.to_string(),
        "{market}" => market.to_string(),
        "{ticket}" => ticket.to_string(),
        "{event}" => fixtures.event.to_string(),
        "{order}" if matches!(body, Body::Fixed(_)) => order.to_string(),
        "{order}" => part.into(),
        "{cell}" | "{level}" => "0".into(),
        "{tile}" => "000".into(),
        _ if part.starts_with('{') => "1".into(),
        _ => part.into(),
    };
    let path = route.path.split('/').map(value).collect::<Vec<_>>().join("/") + &query(&route.name, fixtures);
    Ok(Form { method: route.method.clone(), path, body })
}

fn query(name: &str, fixtures: &Fixtures) -> String {
    match name {
        "book" => "?virtual=true&traded=true".into(),
        "markets" | "catalogue_events" | "browse_markets" => "?text=absent&limit=200".into(),
        "cleared_markets" | "account_payments" | "tickets" | "all_odds" => "?limit=200".into(),
        "cleared_orders" | "market_orders" | "trades" | "statement" => "?limit=1000".into(),
        "public_markets" => "?text=absent".into(),
        "activity" => "?limit=200".into(),
        "prices" => "?bucket_ms=1000".into(),
        "events" => "?cursor=start".into(),
        "stream" => {
            let markets: Vec<_> = fixtures.followed.iter().map(u64::to_string).collect();
            format!("?cursor=start&markets={}", markets.join(","))
        }
        _ => String::new(),
    }
}

fn body(route: &Route, market: u64, fixtures: &Fixtures) -> Result<Body, ClientError> {
    let on_new_orders = |count, make| {
        let orders = json!({ "orders": vec![far_order(); count] }).to_string().into();
        Ok(Body::OnNewOrders { place: (endpoints::orders::PLACE.at(MarketId(market)).path, orders), make })
    };
    fn each(ids: &[u64], item: fn(u64) -> Value) -> Option<Value> {
        Some(json!({ "orders": ids.iter().copied().map(item).collect::<Vec<_>>() }))
    }
    let password = "p".repeat(128);
    let body = match &*route.name {
        _ if route.is_stream => return Ok(Body::Stream),
        "cancel" => return on_new_orders(200, |ids| each(ids, |id| json!({ "order": id }))),
        "amend_orders" => return on_new_orders(60, |ids| each(ids, |id| json!({ "order": id, "cancel": true }))),
        "replace_orders" => return on_new_orders(60, |ids| each(ids, |id| json!({ "order": id, "price": 2_000 }))),
        "replace" => return on_new_orders(1, |_| Some(json!({ "price": 2_000 }))),
        "cancel_order" => return on_new_orders(1, |_| None),
        "cancel_all" => return on_new_orders(200, |_| Some(json!({}))),
        // Each order has the funds, plans a route through the whole book, and is then killed.
        "place" | "place_batch" => {
            let order = json!({ "runner": 1, "side": "BACK", "price": 101, "size": 100_000_000, "fill_or_kill": true });
            json!({ "orders": vec![order; 200] })
        }
        "persistence" => json!({ "persistence": "PERSIST" }),
        "cash_out" => json!({ "share_bp": 10_000, "min_value": 1_000_000_000_000_u64 }),
        "place_ticket" => ticket(&fixtures.offered),
        "heartbeat" => json!({ "timeout_ms": 86_400_000 }),
        "withdraw" | "begin_deposit" | "request_withdrawal" => json!({ "amount": 1_000 }),
        "set_limit" => json!({ "kind": "DEPOSIT", "period": "DAY", "amount": 1_000_000 }),
        "time_out" => json!({ "hours": 24 }),
        "exclude" => json!({ "months": 6 }),
        "log_in" | "set_password" => json!({ "user": "neighbour", "password": password }),
        "redeem_reset_code" => json!({ "code": "unknown", "password": password }),
        "present_factor" => json!({ "ticket": "unknown", "code": "000000" }),
        "begin_enrolment" => json!({ "kind": "TOTP" }),
        "confirm_enrolment" => json!({ "code": "000000" }),
        "register" => json!({
            "email": "neighbour@example.invalid", "password": "next door to 221 ".repeat(7), "name": "N".repeat(100),
            "date_of_birth": "1990-12-31", "country": "GB", "terms_version": "1",
        }),
        "confirm_registration" => json!({ "link": "A".repeat(50_000), "password": password }),
        "ask_for_recovery" => json!({ "email": "neighbour@example.invalid" }),
        "generic_webhook" | "stripe_webhook" | "identity_webhook" => json!({ "padding": vec![0; 100_000] }),
        "add_key" => json!({ "name": "neighbour" }),
        name if route.has_body => {
            return Err(ClientError::Setup(format!("`bench` has no request for the operation `{name}`.")));
        }
        _ if route.method == Method::POST => json!({}),
        _ => return Ok(Body::Fixed(Bytes::new())),
    };
    Ok(Body::Fixed(body.to_string().into()))
}

/// The named system with the most lines.
pub(super) fn ticket(markets: &[u64]) -> Value {
    let legs: Vec<_> = markets.iter().map(|market| json!({ "market": market, "runner": 1, "price": ODDS })).collect();
    json!({ "legs": legs, "system": "GOLIATH", "unit": 1 })
}
