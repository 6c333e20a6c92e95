//! Routes that place, replace or amend several orders under one reference.

use hyper::Method;
use stakehold_actors::{
    api::Request,
    domain::ordering::batch::{Amendments, Batch},
};

use super::{Route, call};
use crate::protocol::{
    json::{
        batches::{AmendOrders, PlaceBatch, ReplaceOrders},
        changes, orders,
    },
    problem::Problem,
};

pub(super) const PLACE: Route = call(
    Method::POST,
    "/v1/markets/{market}/orders/batch",
    "place_batch",
    "Place limit and starting-price orders, all or none",
    |input| {
        let PlaceBatch { account, reference, nonce, orders, market_version } = input.json()?;
        let (account, market, reference) = (input.acting(account)?, input.market()?, input.reference(reference));
        let orders = convert(orders)?;
        Ok(Request::PlaceBatch(Box::new(Batch { account, market, reference, nonce, market_version, orders })))
    },
)
.body::<PlaceBatch>()
.answer::<orders::Orders>();

pub(super) const REPLACE: Route =
    call(Method::POST, "/v1/markets/{market}/orders/replace", "replace_orders", "Reprice several orders", |input| {
        let ReplaceOrders { account, reference, nonce, orders, market_version } = input.json()?;
        let (account, market, reference) = (input.acting(account)?, input.market()?, input.reference(reference));
        let orders = orders.into_iter().map(|new| (new.order, new.price)).collect();
        Ok(Request::ReplaceAll { account, market, reference, nonce, orders, market_version })
    })
    .body::<ReplaceOrders>()
    .answer::<orders::Placed>();

pub(super) const AMEND: Route = call(
    Method::POST,
    "/v1/markets/{market}/orders/amend",
    "amend_orders",
    "Cancel or reduce orders or set their persistence, at most once",
    |input| {
        let AmendOrders { account, reference, nonce, orders } = input.json()?;
        let (account, market, reference) = (input.acting(account)?, input.market()?, Some(input.reference(reference)));
        Ok(Request::Amend(Box::new(Amendments { account, market, reference, nonce, changes: convert(orders)? })))
    },
)
.body::<AmendOrders>()
.answer::<changes::Cancelled>();

fn convert<A, B: TryFrom<A, Error = &'static str>>(orders: Vec<A>) -> Result<Vec<B>, Problem> {
    let one = |(at, order)| B::try_from(order).map_err(|why| Problem::invalid(format!("`orders[{at}]` {why}.")));
    orders.into_iter().enumerate().map(one).collect()
}
