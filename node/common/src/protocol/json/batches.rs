//! Calls that place, replace or amend several orders under one reference, as JSON.

use serde::{Deserialize, Serialize};
use stakehold_actors::domain::{
    ordering::{
        batch::{Amendment, BatchOrder as ApiOrder, NewOrder},
        order_details::OrderRefs,
        starting_price::OrderType,
    },
    types::{AccountId, Minor, OrderId, Persistence, Reference, RunnerId, Side},
};
use utoipa::ToSchema;

use super::named;

/// Defines a body with the fields that all of these calls share.
macro_rules! body {
    ($(#[$meta:meta])* $name:ident { $($fields:tt)* }) => {
        $(#[$meta])*
        #[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
        #[serde(deny_unknown_fields)]
        pub struct $name {
            /// The account to act for. Required with the operator's token.
            #[schema(value_type = Option<u64>)]
            pub account: Option<AccountId>,
            #[schema(value_type = Option<named::Reference>)]
            pub reference: Option<Reference>,
            /// Part of the content: a repeat with another nonce gets `REFERENCE_REUSED` instead of the first answer.
            #[serde(default)]
            pub nonce: u64,
            $($fields)*
        }
    };
}

body! {
    /// Orders that are funded together, and accepted all or not at all.
    PlaceBatch {
        #[schema(min_items = 1, max_items = 200)]
        pub orders: Vec<BatchOrder>,
        /// Refuses with `MARKET_CHANGED` unless the market has this `version` when the batch executes.
        pub market_version: Option<u64>,
    }
}

body! {
    /// Moves orders in turn, after one bet delay. Each has its own outcome.
    ReplaceOrders {
        #[schema(min_items = 1, max_items = 60)]
        pub orders: Vec<NewPrice>,
        /// Refuses with `MARKET_CHANGED` unless the market has this `version` when an order executes.
        pub market_version: Option<u64>,
    }
}

body! {
    /// Changes resting orders at most once. Each has its own outcome.
    AmendOrders {
        #[schema(min_items = 1, max_items = 60)]
        pub orders: Vec<OrderChange>,
    }
}

/// An order for the book or for the starting price (SP).
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct BatchOrder {
    #[schema(value_type = u64)]
    pub runner: RunnerId,
    #[schema(value_type = named::Side)]
    pub side: Side,
    #[serde(default, rename = "type")]
    #[schema(value_type = named::OrderType)]
    pub order_type: OrderType,
    /// The worst acceptable price. Every type but `MARKET_ON_CLOSE` has one.
    #[schema(value_type = Option<named::Price>)]
    pub price: Option<u32>,
    /// The backer's stake. Not for an SP lay, whose stake follows from the SP.
    #[schema(value_type = Option<named::Amount>)]
    pub size: Option<Minor>,
    /// Instead of `size`, the most that an SP order can lose. At least 1000 for a lay.
    #[schema(value_type = Option<named::Amount>)]
    pub liability: Option<Minor>,
    /// Ignored for SP orders.
    #[serde(default)]
    #[schema(value_type = named::Persistence)]
    pub persistence: Persistence,
    /// An order that cannot be filled is cancelled at once, and does not fail the batch.
    #[serde(default)]
    pub fill_or_kill: bool,
    #[schema(value_type = Option<named::Amount>)]
    pub min_fill: Option<Minor>,
    #[serde(default)]
    pub post_only: bool,
    /// The client's label for the order.
    #[schema(value_type = Option<String>, max_length = 32)]
    pub order_ref: Option<Reference>,
    /// The client's label for a group of orders.
    #[schema(value_type = Option<String>, max_length = 15)]
    pub strategy_ref: Option<Reference>,
}

impl TryFrom<BatchOrder> for ApiOrder {
    type Error = &'static str;

    fn try_from(given: BatchOrder) -> Result<Self, Self::Error> {
        let BatchOrder { runner, side, order_type, persistence, fill_or_kill, min_fill, post_only, .. } = given;
        let price = match (order_type, given.price) {
            (OrderType::MarketOnClose, None) => 0,
            (OrderType::MarketOnClose, Some(_)) => return Err("takes no `price`; for a limit, use LIMIT_ON_CLOSE"),
            (_, price) => price.ok_or("needs a `price`, or the `type` MARKET_ON_CLOSE")?,
        };
        let size = match (order_type != OrderType::Limit, side, given.size, given.liability) {
            (false, _, Some(size), None) | (true, Side::Back, Some(size), None) | (true, _, None, Some(size)) => size,
            (false, ..) => return Err("needs a `size` and no `liability`"),
            (true, Side::Back, ..) => return Err("needs either a `size` or a `liability`"),
            (true, Side::Lay, ..) => return Err("lays at the starting price, so it needs a `liability` and no `size`"),
        };
        let order = NewOrder { runner, side, price, size, persistence, fill_or_kill, min_fill, post_only };
        Ok(Self { order, order_type, refs: OrderRefs { order_ref: given.order_ref, strategy_ref: given.strategy_ref } })
    }
}

impl From<ApiOrder> for BatchOrder {
    fn from(ApiOrder { order, order_type, refs }: ApiOrder) -> Self {
        Self {
            runner: order.runner,
            side: order.side,
            order_type,
            price: (order_type != OrderType::MarketOnClose).then_some(order.price),
            size: (order_type == OrderType::Limit).then_some(order.size),
            liability: (order_type != OrderType::Limit).then_some(order.size),
            persistence: order.persistence,
            fill_or_kill: order.fill_or_kill,
            min_fill: order.min_fill,
            post_only: order.post_only,
            order_ref: refs.order_ref,
            strategy_ref: refs.strategy_ref,
        }
    }
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewPrice {
    #[schema(value_type = u64)]
    pub order: OrderId,
    #[schema(value_type = named::Price)]
    pub price: u32,
}

/// An order with exactly one of `cancel: true`, `reduction` and `persistence`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct OrderChange {
    #[schema(value_type = u64)]
    pub order: OrderId,
    #[serde(default)]
    pub cancel: bool,
    /// Amount to take off the unmatched size.
    #[schema(value_type = Option<named::Amount>)]
    pub reduction: Option<Minor>,
    #[schema(value_type = Option<named::Persistence>)]
    pub persistence: Option<Persistence>,
}

impl TryFrom<OrderChange> for (OrderId, Amendment) {
    type Error = &'static str;

    fn try_from(OrderChange { order, cancel, reduction, persistence }: OrderChange) -> Result<Self, Self::Error> {
        match (cancel, reduction, persistence) {
            (true, None, None) | (false, Some(_), None) => Ok((order, Amendment::Cancel { reduction })),
            (false, None, Some(persistence)) => Ok((order, Amendment::SetPersistence(persistence))),
            _ => Err("needs exactly one of `cancel`: true, `reduction` and `persistence`"),
        }
    }
}

impl From<(OrderId, Amendment)> for OrderChange {
    fn from((order, change): (OrderId, Amendment)) -> Self {
        match change {
            Amendment::Cancel { reduction } => {
                Self { order, cancel: reduction.is_none(), reduction, persistence: None }
            }
            Amendment::SetPersistence(to) => Self { order, cancel: false, reduction: None, persistence: Some(to) },
        }
    }
}
