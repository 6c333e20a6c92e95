//! Order placement and its reports as JSON.

use serde::{Deserialize, Serialize};
use stakehold_actors::{
    api::{NewOrder, PlaceReport, Request},
    domain::{
        ordering::order_details::OrderRefs,
        types::{AccountId, MarketId, Minor, OrderId, OrderView, Persistence, Reference, Refusal, RunnerId, Side},
    },
};
use utoipa::ToSchema;

pub use super::order_state::{Order, OrderFill, OrderStatus, Orders};
use super::{
    lines::{Line, runner_at},
    named,
};

/// One order of a batch.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct PlaceOrder {
    #[schema(value_type = u64)]
    pub runner: RunnerId,
    /// In a line market, `runner` may be the selection, with its handicap here.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<f64>)]
    pub handicap: Option<Line>,
    #[schema(value_type = named::Side)]
    pub side: Side,
    #[schema(value_type = named::Price)]
    pub price: u32,
    /// The backer's stake in minor units.
    #[schema(value_type = named::Amount)]
    pub size: Minor,
    #[serde(default)]
    #[schema(value_type = named::Persistence)]
    pub persistence: Persistence,
    #[serde(default)]
    pub fill_or_kill: bool,
    /// With `fill_or_kill`, the minimum size that must match. Defaults to the whole size.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<named::Amount>)]
    pub min_fill: Option<Minor>,
    #[serde(default)]
    pub post_only: bool,
    /// The client's label for the order. It need not be unique, and a replacement inherits it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>, max_length = 32)]
    pub order_ref: Option<Reference>,
    /// The client's label for a group of orders.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>, max_length = 15)]
    pub strategy_ref: Option<Reference>,
}

impl From<PlaceOrder> for NewOrder {
    fn from(order: PlaceOrder) -> Self {
        let PlaceOrder { runner, side, price, size, persistence, fill_or_kill, min_fill, post_only, .. } = order;
        let runner = runner_at(runner, order.handicap.map(|line| line.0));
        Self { runner, side, price, size, persistence, fill_or_kill, min_fill, post_only }
    }
}

impl From<NewOrder> for PlaceOrder {
    fn from(order: NewOrder) -> Self {
        let NewOrder { runner, side, price, size, persistence, fill_or_kill, min_fill, post_only } = order;
        Self {
            runner,
            side,
            price,
            size,
            persistence,
            fill_or_kill,
            min_fill,
            post_only,
            handicap: None,
            order_ref: None,
            strategy_ref: None,
        }
    }
}

/// Either `orders`, or the fields of one order directly.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Place {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<named::Reference>)]
    pub reference: Option<Reference>,
    /// The account to act for. Required with the operator's token.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<u64>)]
    pub account: Option<AccountId>,
    /// A batch, placed in sequence. Later orders may overtake one that needs more funding, finds its wallet busy, or is
    /// interrupted by a node failure.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(min_items = 1, max_items = 200)]
    pub orders: Option<Vec<PlaceOrder>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<u64>)]
    pub runner: Option<RunnerId>,
    /// In a line market, `runner` may be the selection, with its handicap here.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<f64>)]
    pub handicap: Option<Line>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<named::Side>)]
    pub side: Option<Side>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<named::Price>)]
    pub price: Option<u32>,
    /// The backer's stake in minor units.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<named::Amount>)]
    pub size: Option<Minor>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<named::Persistence>)]
    pub persistence: Option<Persistence>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fill_or_kill: Option<bool>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<named::Amount>)]
    pub min_fill: Option<Minor>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub post_only: Option<bool>,
    /// The client's label for the order. It need not be unique, and a replacement inherits it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>, max_length = 32)]
    pub order_ref: Option<Reference>,
    /// The client's label for a group of orders. In a batch, the default for each order.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>, max_length = 15)]
    pub strategy_ref: Option<Reference>,
    /// Refuses with `MARKET_CHANGED` unless the market has this `version` when the order executes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub market_version: Option<u64>,
}

impl Place {
    /// The request, and whether it is a batch. Fails as [`Self::orders`] does.
    pub fn into_request(
        self,
        account: AccountId,
        market: MarketId,
        reference: Reference,
    ) -> Result<(Request, bool), String> {
        let market_version = self.market_version;
        // A plain bet allocates no list of references.
        let is_plain = market_version.is_none() && self.refs().all(|refs| refs.is_empty());
        let refs = (!is_plain).then(|| self.refs().collect::<Vec<_>>());
        let (orders, batch) = self.orders()?;
        let request = match refs {
            None => Request::Place { account, market, reference, orders },
            Some(refs) => {
                Request::place(account, market, reference, orders.into_iter().zip(refs).collect(), market_version)
            }
        };
        Ok((request, batch))
    }

    /// Each order's references.
    fn refs(&self) -> impl Iterator<Item = OrderRefs> {
        let batch = self.orders.iter().flatten().map(|order| (&order.order_ref, &order.strategy_ref));
        let single = self.orders.is_none().then_some((&self.order_ref, &self.strategy_ref));
        batch.chain(single).map(|(order_ref, strategy_ref)| OrderRefs {
            order_ref: order_ref.clone(),
            strategy_ref: strategy_ref.as_ref().or(self.strategy_ref.as_ref()).cloned(),
        })
    }

    /// The orders, and whether they came as a batch.
    ///
    /// # Errors
    /// A sentence that names the missing or superfluous field.
    pub fn orders(self) -> Result<(Vec<NewOrder>, bool), String> {
        if let Some(orders) = self.orders {
            let single = [
                ("runner", self.runner.is_some()),
                ("handicap", self.handicap.is_some()),
                ("side", self.side.is_some()),
                ("price", self.price.is_some()),
                ("size", self.size.is_some()),
                ("persistence", self.persistence.is_some()),
                ("fill_or_kill", self.fill_or_kill.is_some()),
                ("min_fill", self.min_fill.is_some()),
                ("post_only", self.post_only.is_some()),
                ("order_ref", self.order_ref.is_some()),
            ];
            if let Some((name, _)) = single.iter().find(|(_, given)| *given) {
                return Err(format!("`{name}` belongs into each of the `orders`, or leave `orders` out to place one."));
            }
            return Ok((orders.into_iter().map(Into::into).collect(), true));
        }
        let missing = |name| format!("The body has no `{name}`: an order needs `runner`, `side`, `price` and `size`.");
        let order = NewOrder {
            runner: runner_at(self.runner.ok_or_else(|| missing("runner"))?, self.handicap.map(|line| line.0)),
            side: self.side.ok_or_else(|| missing("side"))?,
            price: self.price.ok_or_else(|| missing("price"))?,
            size: self.size.ok_or_else(|| missing("size"))?,
            persistence: self.persistence.unwrap_or_default(),
            fill_or_kill: self.fill_or_kill.unwrap_or_default(),
            min_fill: self.min_fill,
            post_only: self.post_only.unwrap_or_default(),
        };
        Ok((vec![order], false))
    }
}

/// The result of placing orders.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Placed {
    #[schema(value_type = u64)]
    pub market: MarketId,
    #[schema(value_type = String)]
    pub reference: Reference,
    pub orders: Vec<PlacedOrder>,
}

/// The result for one order: accepted (`OPEN` or `DONE`), or `REFUSED` with a code and message.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct PlacedOrder {
    pub index: u16,
    pub status: OrderStatus,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>, example = "INSUFFICIENT_FUNDS")]
    pub code: Option<Refusal>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub message: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<u64>)]
    pub order: Option<OrderId>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<u64>)]
    pub runner: Option<RunnerId>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<named::Side>)]
    pub side: Option<Side>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub price: Option<u32>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<i64>)]
    pub size: Option<Minor>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<named::Persistence>)]
    pub persistence: Option<Persistence>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<i64>)]
    pub matched: Option<Minor>,
    /// Average matched price in hundredths, rounded half up.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub average_price: Option<u64>,
    /// Sum of size × price in hundredths over all fills. Divide by `matched` for the exact average price.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub matched_value: Option<i64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<i64>)]
    pub remaining: Option<Minor>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<i64>)]
    pub cancelled: Option<Minor>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<i64>)]
    pub lapsed: Option<Minor>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<i64>)]
    pub voided: Option<Minor>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub placed: Option<u64>,
    /// The account's own resting orders that this order cancelled instead of matching them, the first 200.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(value_type = Vec<u64>, max_items = 200)]
    pub self_cancelled: Vec<OrderId>,
    /// The client's label for the order. It need not be unique, and a replacement inherits it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>, max_length = 32)]
    pub order_ref: Option<Reference>,
    /// The client's label for a group of orders.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>, max_length = 15)]
    pub strategy_ref: Option<Reference>,
}

impl From<PlaceReport> for PlacedOrder {
    fn from(report: PlaceReport) -> Self {
        match report.outcome {
            Ok(view) => {
                let order = Order::from(view);
                Self {
                    index: report.index,
                    status: order.status,
                    code: None,
                    message: None,
                    order: Some(order.order),
                    runner: Some(order.runner),
                    side: Some(order.side),
                    price: Some(order.price),
                    size: Some(order.size),
                    persistence: Some(order.persistence),
                    matched: Some(order.matched),
                    average_price: order.average_price,
                    matched_value: Some(order.matched_value),
                    remaining: Some(order.remaining),
                    cancelled: Some(order.cancelled),
                    lapsed: Some(order.lapsed),
                    voided: Some(order.voided),
                    placed: Some(order.placed),
                    self_cancelled: order.self_cancelled,
                    order_ref: None,
                    strategy_ref: None,
                }
            }
            Err(refusal) => Self {
                index: report.index,
                status: OrderStatus::Refused,
                code: Some(refusal),
                message: Some(refusal.sentence().into()),
                order: None,
                runner: None,
                side: None,
                price: None,
                size: None,
                persistence: None,
                matched: None,
                average_price: None,
                matched_value: None,
                remaining: None,
                cancelled: None,
                lapsed: None,
                voided: None,
                placed: None,
                self_cancelled: Vec::new(),
                order_ref: None,
                strategy_ref: None,
            },
        }
    }
}

impl PlacedOrder {
    /// Converts back to a report. Returns `None` if an accepted order lacks a field.
    pub(crate) fn into_report(self, market: MarketId, reference: &Reference) -> Option<PlaceReport> {
        let outcome = match self.code {
            Some(refusal) => Err(refusal),
            None => Ok(OrderView {
                order: self.order?,
                market,
                runner: self.runner?,
                side: self.side?,
                price: self.price?,
                size: self.size?,
                persistence: self.persistence?,
                matched: self.matched?,
                matched_value: i128::from(self.matched_value?),
                remaining: self.remaining?,
                cancelled: self.cancelled?,
                lapsed: self.lapsed?,
                voided: self.voided?,
                placed: self.placed?,
                reference: reference.clone(),
                index: self.index,
            }),
        };
        Some(PlaceReport { index: self.index, outcome })
    }
}
