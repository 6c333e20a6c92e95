//! Endpoints that place, replace or amend several orders under one reference.

use stakehold_actors::{
    api::Request,
    domain::{
        ordering::batch::{Amendments, Batch},
        types::{MarketId, Refusal::*},
    },
};

use super::{
    Endpoint, ORDER_LIST_BYTES_MAX,
    description::post,
    errors::{DISK_FULL, EXECUTION, NEW_ORDER, PERSISTING, UNKNOWN_MARKET},
};
use crate::protocol::{
    json::{
        batches::{AmendOrders, PlaceBatch, ReplaceOrders},
        changes::Cancelled,
        orders::{Orders, Placed},
    },
    problem::Problem,
};

endpoints!(
    pub const PLACE: Endpoint<MarketId, PlaceBatch, Orders> =
        post("/v1/markets/{market}/orders/batch", "place_batch", "Place limit and starting-price orders, all or none")
            .body_bytes_max(ORDER_LIST_BYTES_MAX)
            .refusals(&[EXECUTION, NEW_ORDER, PERSISTING])
            .errors(&[DISK_FULL])
            .call(|input, market, PlaceBatch { account, reference, nonce, orders, market_version }| {
                let (account, reference, orders) =
                    (input.acting(account)?, input.reference(reference), convert(orders)?);
                Ok(Request::PlaceBatch(Box::new(Batch { account, market, reference, nonce, market_version, orders })))
            });

    pub const REPLACE: Endpoint<MarketId, ReplaceOrders, Placed> =
        post("/v1/markets/{market}/orders/replace", "replace_orders", "Reprice several orders")
            .body_bytes_max(ORDER_LIST_BYTES_MAX)
            .refusals(&[UNKNOWN_MARKET, &[MarketFinal, ReferenceReused]])
            .errors(&[DISK_FULL])
            .call(|input, market, ReplaceOrders { account, reference, nonce, orders, market_version }| {
                let (account, reference) = (input.acting(account)?, input.reference(reference));
                let orders = orders.into_iter().map(|new| (new.order, new.price)).collect();
                Ok(Request::ReplaceAll { account, market, reference, nonce, orders, market_version })
            });

    pub const AMEND: Endpoint<MarketId, AmendOrders, Cancelled> = post(
        "/v1/markets/{market}/orders/amend",
        "amend_orders",
        "Cancel or reduce orders or set their persistence, at most once",
    )
    .body_bytes_max(ORDER_LIST_BYTES_MAX)
    .refusals(&[UNKNOWN_MARKET, &[MarketFinal, ReferenceReused]])
    .call(|input, market, AmendOrders { account, reference, nonce, orders }| {
        let (account, reference) = (input.acting(account)?, Some(input.reference(reference)));
        Ok(Request::Amend(Box::new(Amendments { account, market, reference, nonce, changes: convert(orders)? })))
    });
);

fn convert<A, B: TryFrom<A, Error = &'static str>>(orders: Vec<A>) -> Result<Vec<B>, Problem> {
    let one = |(at, order)| B::try_from(order).map_err(|why| Problem::invalid(format!("`orders[{at}]` {why}.")));
    orders.into_iter().enumerate().map(one).collect()
}
