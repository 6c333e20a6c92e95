//! Order placement, reports and state as JSON.

use serde::{Deserialize, Serialize};
use stakehold_actors::{
    api::{NewOrder, PlaceReport},
    domain::types::{AccountId, MarketId, Minor, OrderId, OrderView, Persistence, Reference, Refusal, RunnerId, Side},
};
use utoipa::ToSchema;

use super::named;

/// One order of a batch.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct PlaceOrder {
    #[schema(value_type = u64)]
    pub runner: RunnerId,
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
}

impl From<PlaceOrder> for NewOrder {
    fn from(order: PlaceOrder) -> Self {
        let PlaceOrder { runner, side, price, size, persistence, fill_or_kill, min_fill, post_only } = order;
        Self { runner, side, price, size, persistence, fill_or_kill, min_fill, post_only }
    }
}

impl From<NewOrder> for PlaceOrder {
    fn from(order: NewOrder) -> Self {
        let NewOrder { runner, side, price, size, persistence, fill_or_kill, min_fill, post_only } = order;
        Self { runner, side, price, size, persistence, fill_or_kill, min_fill, post_only }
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
}

impl Place {
    /// The orders, and whether they came as a batch.
    ///
    /// # Errors
    /// A sentence that names the missing or superfluous field.
    pub fn orders(self) -> Result<(Vec<NewOrder>, bool), String> {
        if let Some(orders) = self.orders {
            let single = [
                ("runner", self.runner.is_some()),
                ("side", self.side.is_some()),
                ("price", self.price.is_some()),
                ("size", self.size.is_some()),
                ("persistence", self.persistence.is_some()),
                ("fill_or_kill", self.fill_or_kill.is_some()),
                ("min_fill", self.min_fill.is_some()),
                ("post_only", self.post_only.is_some()),
            ];
            if let Some((name, _)) = single.iter().find(|(_, given)| *given) {
                return Err(format!("`{name}` belongs into each of the `orders`, or leave `orders` out to place one."));
            }
            return Ok((orders.into_iter().map(Into::into).collect(), true));
        }
        let missing = |name| format!("The body has no `{name}`: an order needs `runner`, `side`, `price` and `size`.");
        let order = NewOrder {
            runner: self.runner.ok_or_else(|| missing("runner"))?,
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

/// An order's current state.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Order {
    #[schema(value_type = u64)]
    pub order: OrderId,
    /// `OPEN` while a part is unmatched, else `DONE`.
    pub status: OrderStatus,
    #[schema(value_type = u64)]
    pub market: MarketId,
    #[schema(value_type = u64)]
    pub runner: RunnerId,
    #[schema(value_type = named::Side)]
    pub side: Side,
    pub price: u32,
    #[schema(value_type = i64)]
    pub size: Minor,
    #[schema(value_type = named::Persistence)]
    pub persistence: Persistence,
    #[schema(value_type = i64)]
    pub matched: Minor,
    /// Average matched price in hundredths, rounded half up; `null` if nothing has matched.
    pub average_price: Option<u64>,
    /// Sum of size × price in hundredths over all fills. Divide by `matched` for the exact average price.
    pub matched_value: i64,
    #[schema(value_type = i64)]
    pub remaining: Minor,
    #[schema(value_type = i64)]
    pub cancelled: Minor,
    #[schema(value_type = i64)]
    pub lapsed: Minor,
    #[schema(value_type = i64)]
    pub voided: Minor,
    pub placed: u64,
    #[schema(value_type = String)]
    pub reference: Reference,
    /// Position in the call that placed it.
    pub index: u16,
    /// In the answer to a replace: the account's own orders that self-trade prevention cancelled, the first 200.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(value_type = Vec<u64>, max_items = 200)]
    pub self_cancelled: Vec<OrderId>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "UPPERCASE")]
pub enum OrderStatus {
    Open,
    Done,
    Refused,
}

/// The average price, rounded half up in integer arithmetic.
fn average(value: i128, matched: Minor) -> Option<u64> {
    let matched = i128::from(matched.0);
    (matched > 0).then(|| u64::try_from((2 * value + matched) / (2 * matched)).unwrap_or(0))
}

impl From<OrderView> for Order {
    fn from(view: OrderView) -> Self {
        Self {
            order: view.order,
            status: if view.remaining.is_positive() { OrderStatus::Open } else { OrderStatus::Done },
            market: view.market,
            runner: view.runner,
            side: view.side,
            price: view.price,
            size: view.size,
            persistence: view.persistence,
            matched: view.matched,
            average_price: average(view.matched_value, view.matched),
            // Always fits: a size is at most 10^12 and a price at most 10^5.
            matched_value: i64::try_from(view.matched_value).unwrap_or(i64::MAX),
            remaining: view.remaining,
            cancelled: view.cancelled,
            lapsed: view.lapsed,
            voided: view.voided,
            placed: view.placed,
            reference: view.reference,
            index: view.index,
            self_cancelled: Vec::new(),
        }
    }
}

impl From<Order> for OrderView {
    fn from(order: Order) -> Self {
        Self {
            order: order.order,
            market: order.market,
            runner: order.runner,
            side: order.side,
            price: order.price,
            size: order.size,
            persistence: order.persistence,
            matched: order.matched,
            matched_value: i128::from(order.matched_value),
            remaining: order.remaining,
            cancelled: order.cancelled,
            lapsed: order.lapsed,
            voided: order.voided,
            placed: order.placed,
            reference: order.reference,
            index: order.index,
        }
    }
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Orders {
    pub orders: Vec<Order>,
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
            },
        }
    }
}

impl PlacedOrder {
    /// Converts back to a report. Returns `None` if an accepted order lacks a field.
    pub fn into_report(self, market: MarketId, reference: &Reference) -> Option<PlaceReport> {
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
