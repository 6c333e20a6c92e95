//! Cash-out and its quote as JSON.

use serde::{Deserialize, Serialize};
use stakehold_actors::domain::{
    ordering::cash_out::{CashOutRecord, CashedOut as ApiCashedOut, Hedge, Quote, WHOLE_BP},
    types::{AccountId, MarketId, Minor, OrderId, Reference, RunnerId, Side},
};
use utoipa::ToSchema;

use super::{all, mirror, named, orders::Order};

/// Cancels the account's unmatched orders in the market and hedges its matched bets, all or nothing.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct CashOut {
    /// The account to act for. Required with the operator's token.
    #[schema(value_type = Option<u64>)]
    pub account: Option<AccountId>,
    #[schema(value_type = Option<named::Reference>)]
    pub reference: Option<Reference>,
    /// The part of the position to hedge, in basis points.
    #[serde(default = "whole")]
    #[schema(minimum = 1, maximum = 10_000, default = 10_000)]
    pub share_bp: u32,
    /// Refuses with `VALUE_TOO_LOW` below this `value`, which may be negative. The default is the value at the last traded
    /// prices, less a tenth of the stake.
    #[schema(value_type = Option<i64>)]
    pub min_value: Option<Minor>,
    /// Takes any price. It excludes `min_value`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub any_price: bool,
    /// Refuses with `MARKET_CHANGED` unless the market has this `version` when the cash-out executes.
    pub market_version: Option<u64>,
}

fn whole() -> u32 {
    WHOLE_BP
}

/// What a cash-out would do now. It is not an offer: pass its `value` as `min_value` to get no less.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct CashOutQuote {
    /// The profit before commission in the worst result afterwards. Negative for a loss.
    #[schema(value_type = i64)]
    pub value: Minor,
    /// The account's margin in the market afterwards.
    #[schema(value_type = i64)]
    pub exposure: Minor,
    /// What the wallet must add to the margin. Only a `COVERED` market can need any.
    #[schema(value_type = i64)]
    pub funds_needed: Minor,
    /// The number of unmatched orders to cancel.
    pub cancelled_orders: u32,
    pub hedges: Vec<CashOutHedge>,
}

mirror! {
    /// The bet that a cash-out would place on one runner.
    CashOutHedge = Hedge {
        #[schema(value_type = u64)]
        runner: RunnerId,
        #[schema(value_type = named::Side)]
        side: Side,
        /// The worst price that it takes.
        price: u32,
        #[schema(value_type = i64)]
        size: Minor,
    }
}

/// An accepted cash-out. Margin returns at once, and profit at settlement.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct CashedOut {
    /// The profit before commission in the worst result. Negative for a loss.
    #[schema(value_type = i64)]
    pub value: Minor,
    /// The account's margin in the market.
    #[schema(value_type = i64)]
    pub exposure: Minor,
    /// The number of unmatched orders that were cancelled.
    pub cancelled_orders: u32,
    /// The hedges.
    pub orders: Vec<Order>,
}

mirror! {
    CashOutEvent = CashOutRecord {
        #[schema(value_type = u64)]
        account: AccountId,
        #[schema(value_type = u64)]
        market: MarketId,
        #[schema(value_type = String)]
        reference: Reference,
        share_bp: u32,
        #[schema(value_type = i64)]
        value: Minor,
        /// The ids of the hedges.
        #[schema(value_type = Vec<u64>)]
        orders: Vec<OrderId>,
    }
}

impl From<Quote> for CashOutQuote {
    fn from(Quote { value, exposure, funds_needed, cancelled, hedges }: Quote) -> Self {
        Self { value, exposure, funds_needed, cancelled_orders: cancelled, hedges: all(hedges) }
    }
}

impl From<CashOutQuote> for Quote {
    fn from(CashOutQuote { value, exposure, funds_needed, cancelled_orders, hedges }: CashOutQuote) -> Self {
        Self { value, exposure, funds_needed, cancelled: cancelled_orders, hedges: all(hedges) }
    }
}

impl From<ApiCashedOut> for CashedOut {
    fn from(ApiCashedOut { value, exposure, cancelled, orders }: ApiCashedOut) -> Self {
        Self { value, exposure, cancelled_orders: cancelled, orders: all(orders) }
    }
}

impl From<CashedOut> for ApiCashedOut {
    fn from(CashedOut { value, exposure, cancelled_orders, orders }: CashedOut) -> Self {
        Self { value, exposure, cancelled: cancelled_orders, orders: all(orders) }
    }
}
