//! Cancelling and changing orders as JSON.

use serde::{Deserialize, Serialize};
use stakehold_actors::{
    api::{CancelOrder, CancelReport, WhichOrder},
    domain::types::{AccountId, Minor, OrderId, Reference, Refusal},
};
use utoipa::ToSchema;

use super::named;

/// An order to cancel, identified by `order` or by `reference` and `index`. A reference also reaches an order that is
/// still being funded.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct CancelOne {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<u64>)]
    pub order: Option<OrderId>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<named::Reference>)]
    pub reference: Option<Reference>,
    /// The order's position in the call that placed it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub index: Option<u16>,
    /// Amount to take off the unmatched size. Defaults to all of it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<named::Amount>)]
    pub reduction: Option<Minor>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Cancel {
    /// The account to act for. Required with the operator's token.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<u64>)]
    pub account: Option<AccountId>,
    #[schema(min_items = 1, max_items = 200)]
    pub orders: Vec<CancelOne>,
}

impl Cancel {
    /// Converts the entries.
    ///
    /// # Errors
    /// A message if an entry does not identify exactly one order.
    pub fn orders(self) -> Result<Vec<CancelOrder>, String> {
        let one = |(at, order): (usize, CancelOne)| {
            let which = match (order.order, order.reference, order.index) {
                (Some(id), None, None) => WhichOrder::Id(id),
                (None, Some(reference), index) => WhichOrder::Reference(reference, index.unwrap_or(0)),
                _ => return Err(format!("`orders[{at}]` needs either an `order` or a `reference` with an `index`.")),
            };
            Ok(CancelOrder { which, reduction: order.reduction })
        };
        self.orders.into_iter().enumerate().map(one).collect()
    }
}

impl From<CancelOrder> for CancelOne {
    fn from(cancel: CancelOrder) -> Self {
        let (order, reference, index) = match cancel.which {
            WhichOrder::Id(id) => (Some(id), None, None),
            WhichOrder::Reference(reference, index) => (None, Some(reference), Some(index)),
        };
        Self { order, reference, index, reduction: cancel.reduction }
    }
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Cancelled {
    pub orders: Vec<CancelledOrder>,
    /// Whether released money has yet to be confirmed by the wallet. After a cancel-all across markets this is
    /// conservative: it is true while the account is in any market, even on a repeated call.
    pub funds_pending: bool,
}

/// The result of one cancel: the amount cancelled, or an error code and message.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct CancelledOrder {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<u64>)]
    pub order: Option<OrderId>,
    #[schema(value_type = i64)]
    pub cancelled: Minor,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>)]
    pub code: Option<Refusal>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub message: Option<String>,
}

impl From<CancelReport> for CancelledOrder {
    fn from(report: CancelReport) -> Self {
        let (cancelled, code) = match report.outcome {
            Ok(cancelled) => (cancelled, None),
            Err(refusal) => (Minor::ZERO, Some(refusal)),
        };
        Self { order: report.order, cancelled, code, message: code.map(|c| c.sentence().into()) }
    }
}

impl From<CancelledOrder> for CancelReport {
    fn from(order: CancelledOrder) -> Self {
        Self { order: order.order, outcome: order.code.map_or(Ok(order.cancelled), Err) }
    }
}
