//! The limits of catalogue entries, order references, filters and pages.

use super::{ApiError, Request, payments::PaymentRequest};
use crate::domain::{
    containers::paging::{PAGE_MAX, ROWS_MAX},
    ordering::{
        batch::{CHANGES_MAX, check_count},
        cash_out::check_share,
    },
    reads::market_data::{BUCKET_MS_MAX, BUCKET_MS_MIN},
    types::{
        MarketDefinition,
        MarketResult::FinishingOrder,
        RUNNERS_MAX,
        validation::{InvalidField, entries, require, within},
    },
};

impl Request {
    /// Checks the limits that need no state. The exchange does so for every call, and a front end may do it earlier.
    ///
    /// # Errors
    /// The first field that breaks a limit.
    pub fn validate(&self) -> Result<(), InvalidField> {
        match self {
            Self::CreateMarket { definition, .. } => check_lines(definition),
            Self::CreateMarketWith { definition, options, .. } => {
                check_lines(definition).and(options.validate(definition))
            }
            Self::Settle { result: FinishingOrder(order), .. }
            | Self::Resettle { result: FinishingOrder(order), .. } => {
                entries("order", order.iter().map(|tied| tied.len().max(1)).sum(), RUNNERS_MAX)
            }
            Self::Match(call) | Self::ConfirmedMatch(call) => call.validate(),
            Self::PlaceBatch(batch) => batch.validate(),
            Self::CashOut(call) => check_share(call.share_bp),
            Self::QuoteCashOut { share_bp, .. } => check_share(*share_bp),
            Self::ReplaceAll { orders, .. } => check_count(orders.len(), CHANGES_MAX),
            Self::Amend(call) => check_count(call.changes.len(), CHANGES_MAX),
            Self::PutEvent { event, .. } => event.validate(),
            Self::UpdateMarket { update, .. } => update.validate(),
            Self::Protect { change, .. } => change.validate(),
            Self::Sportsbook(request) => request.validate(),
            Self::PlaceWith { orders, .. } => orders.iter().try_for_each(|(_, refs)| refs.validate()),
            Self::ListEvents { filter, limit, .. } => filter.validate().and(within("limit", *limit, 1..=ROWS_MAX)),
            Self::FindMarkets { filter, limit, .. } => filter.validate().and(within("limit", *limit, 1..=ROWS_MAX)),
            Self::Browse(query) => query.validate(),
            Self::ClearedMarkets { limit, .. } => within("limit", *limit, 1..=ROWS_MAX),
            Self::Payment(PaymentRequest::List(query)) => within("limit", query.limit, 1..=ROWS_MAX),
            Self::MarketOrders { page, .. } => within("limit", page.limit, 1..=PAGE_MAX),
            Self::Trades { query, .. } => within("limit", query.limit, 1..=PAGE_MAX),
            Self::Depth { depth, .. } => require(*depth != Some(0), "depth", "must be at least 1"),
            Self::PriceHistory { query, .. } => {
                query.range.validate().and(within("bucket_ms", query.bucket_ms, BUCKET_MS_MIN..=BUCKET_MS_MAX))
            }
            Self::CreateAccount { .. }
            | Self::GetAccount { .. }
            | Self::Deposit { .. }
            | Self::Withdraw { .. }
            | Self::Payment(_)
            | Self::SetAccountCap { .. }
            | Self::SetAccountDiscount { .. }
            | Self::Statement { .. }
            | Self::Heartbeat { .. }
            | Self::GetMarket { .. }
            | Self::Book { .. }
            | Self::OpenMarket { .. }
            | Self::SuspendMarket { .. }
            | Self::TurnInPlay { .. }
            | Self::Settle { .. }
            | Self::Resettle { .. }
            | Self::Finalise { .. }
            | Self::RemoveRunner { .. }
            | Self::Place { .. }
            | Self::Cancel { .. }
            | Self::CancelAll { .. }
            | Self::Replace { .. }
            | Self::SetPersistence { .. }
            | Self::ListOrders { .. }
            | Self::PageOrders { .. }
            | Self::ListAccounts { .. }
            | Self::GetEvent { .. }
            | Self::GetMarketState { .. }
            | Self::ReplaceWith { .. }
            | Self::GetOrder { .. }
            | Self::GetCleared { .. }
            | Self::Position { .. }
            | Self::RenewHeartbeat { .. }
            | Self::GetFunds { .. }
            | Self::AwaitCredits { .. }
            | Self::Reconcile { .. }
            | Self::StartingPrices { .. }
            | Self::GetDelayRules { .. }
            | Self::GetMatch { .. }
            | Self::SetDelayRules { .. }
            | Self::GetProtection { .. }
            | Self::ListMarkets
            | Self::Status
            | Self::Audit => Ok(()),
        }
    }
}

/// Other faults of a definition are the cell's to refuse.
fn check_lines(definition: &MarketDefinition) -> Result<(), InvalidField> {
    let has_handicaps = definition.runners.iter().any(|runner| runner.id != runner.id.selection());
    if has_handicaps && definition.has_lines() { definition.check_lines() } else { Ok(()) }
}

impl From<InvalidField> for ApiError {
    fn from(invalid: InvalidField) -> Self {
        Self::Invalid(invalid.to_string())
    }
}
