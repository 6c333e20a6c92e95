//! An order's state and fills as JSON.

use serde::{Deserialize, Serialize};
use stakehold_actors::domain::{
    ordering::order_details::{
        BetOutcome, ClearedBet, LapseReason, OrderDetail, OrderFacts, OrderFill as ApiFill, OrderRefs,
    },
    types::{AccountId, MarketId, Minor, OrderId, OrderView, Persistence, Reference, RunnerId, Side},
};
use utoipa::ToSchema;

use super::{all, mirror, named, starting_prices::StartingPriceTerms};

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
    /// The client's label for the order. It need not be unique, and a replacement inherits it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>, max_length = 32)]
    pub order_ref: Option<Reference>,
    /// The client's label for a group of orders.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>, max_length = 15)]
    pub strategy_ref: Option<Reference>,
    /// The owner; absent where the request names it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<u64>)]
    pub account: Option<AccountId>,
    /// The time of the latest fill.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub matched_at: Option<u64>,
    /// The time of the latest cancel or reduction.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cancelled_at: Option<u64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lapsed_at: Option<u64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<named::LapseReason>)]
    pub lapse_reason: Option<LapseReason>,
    /// Whether a non-runner reduced the price of a fill.
    #[serde(default, skip_serializing_if = "super::is_default")]
    pub price_reduced: bool,
    /// With `profit` and `settled_at`, present once the order's fills are settled.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<named::BetOutcome>)]
    pub outcome: Option<BetOutcome>,
    /// Before commission, rounded down for each bet.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<i64>)]
    pub profit: Option<Minor>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub settled_at: Option<u64>,
    /// The latest 200 fills, oldest first. Present when reading one order or a market's orders.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fills: Option<Vec<OrderFill>>,
    /// Whether earlier fills were left out.
    #[serde(default, skip_serializing_if = "super::is_default")]
    pub more_fills: bool,
    /// The fills that were left out, as pairs of price and total size.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(value_type = Vec<Vec<i64>>)]
    pub earlier_fills: Vec<(u32, Minor)>,
    /// Present if the order was placed at the starting price. Until a lay is matched, its sizes are liabilities.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sp: Option<StartingPriceTerms>,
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

impl Order {
    /// An order as the journal records it.
    pub fn recorded(account: AccountId, view: OrderView, refs: OrderRefs, lapse_reason: Option<LapseReason>) -> Self {
        Self { account: Some(account), ..Self::new(OrderFacts { refs, lapse_reason, ..OrderFacts::default() }, view) }
    }

    pub fn new(facts: OrderFacts, view: OrderView) -> Self {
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
            order_ref: facts.refs.order_ref,
            strategy_ref: facts.refs.strategy_ref,
            account: None,
            matched_at: facts.matched_at,
            cancelled_at: facts.cancelled_at,
            lapsed_at: facts.lapsed_at,
            lapse_reason: facts.lapse_reason,
            price_reduced: facts.price_reduced,
            outcome: facts.cleared.map(|bet| bet.outcome),
            profit: facts.cleared.map(|bet| bet.profit),
            settled_at: facts.cleared.map(|bet| bet.settled_at),
            fills: None,
            more_fills: false,
            earlier_fills: Vec::new(),
            sp: facts.sp.map(Into::into),
        }
    }

    pub(crate) fn facts(&self) -> OrderFacts {
        let Self { matched_at, cancelled_at, lapsed_at, lapse_reason, price_reduced, .. } = *self;
        let refs = OrderRefs { order_ref: self.order_ref.clone(), strategy_ref: self.strategy_ref.clone() };
        let cleared = self
            .outcome
            .and_then(|outcome| Some(ClearedBet { outcome, profit: self.profit?, settled_at: self.settled_at? }));
        let sp = self.sp.clone().map(Into::into);
        OrderFacts { refs, matched_at, cancelled_at, lapsed_at, lapse_reason, price_reduced, cleared, sp }
    }

    /// `None` without the owner or the fills.
    pub(crate) fn into_detail(mut self) -> Option<OrderDetail> {
        let (account, fills) = (self.account?, all(self.fills.take()?));
        let (more_fills, earlier_fills) = (self.more_fills, std::mem::take(&mut self.earlier_fills));
        Some(OrderDetail { account, fills, facts: self.facts(), more_fills, earlier_fills, order: self.into() })
    }
}

impl From<OrderView> for Order {
    fn from(view: OrderView) -> Self {
        Self::new(OrderFacts::default(), view)
    }
}

impl From<OrderDetail> for Order {
    fn from(OrderDetail { account, order, facts, fills, more_fills, earlier_fills }: OrderDetail) -> Self {
        Self { account: Some(account), fills: Some(all(fills)), more_fills, earlier_fills, ..Self::new(facts, order) }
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
    /// In a market's orders: the `after` of the next page. Absent on the last page.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<u64>)]
    pub next: Option<OrderId>,
}

mirror! {
    OrderFill = ApiFill {
        /// With market and runner, the id of the match.
        position: u32,
        at: u64,
        /// After any reduction for non-runners.
        price: u32,
        original_price: u32,
        #[schema(value_type = i64)]
        size: Minor,
        /// Whether this order was the incoming one.
        taker: bool,
    }
}
