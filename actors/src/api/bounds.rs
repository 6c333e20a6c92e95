//! The limits of catalogue entries, order references, filters and pages.

use super::{ApiError, NewOrder, Request};
use crate::domain::{
    containers::paging::{PAGE_MAX, ROWS_MAX},
    customers::protection::ProtectionChange,
    listing::{
        browse::Browse,
        catalogue::MarketUpdate,
        events::Event,
        filters::{EventFilter, MarketFilter},
        options::MarketOptions,
    },
    matches::MatchCall,
    ordering::{
        batch::{Batch, CHANGES_MAX, check_count},
        cash_out::check_share,
        order_details::OrderRefs,
    },
    reads::market_data::{BUCKET_MS_MAX, BUCKET_MS_MIN, HistoryQuery},
    sportsbook::{FeedOdds, HouseTerms, Offer, TicketRequest},
    types::RUNNERS_MAX,
    types::{
        AccountId, MarketDefinition, MarketId, MarketResult,
        validation::{InvalidField, entries, require, within},
    },
};

/// The fields of a request that have limits, as its [`Spec`](super::Spec) names them. [`Request::validate`] checks the
/// exchange's limits, and the front ends add their own.
#[derive(Clone, Copy, Debug)]
pub enum Bounds<'a> {
    /// Every field has a fixed size, and the cell judges its value.
    Unbounded,
    /// The number and name of an account.
    NewAccount(AccountId, &'a str),
    /// A timeout in milliseconds.
    Heartbeat(u64),
    Protection(&'a ProtectionChange),

    NewMarket(&'a MarketDefinition, Option<&'a MarketOptions>),
    Update(&'a MarketUpdate),
    Result(&'a MarketResult),
    Event(&'a Event),
    Match(&'a MatchCall),

    /// The number of orders to place or cancel.
    Orders(usize),
    LabelledOrders(&'a [(NewOrder, OrderRefs)]),
    Batch(&'a Batch),
    /// The number of orders to replace or amend.
    Changes(usize),
    /// The share of a cash-out, in basis points.
    Share(u32),

    Ticket(&'a TicketRequest),
    Odds(&'a FeedOdds),
    MatchOdds(&'a [(MarketId, FeedOdds)]),
    Offer(&'a Offer),
    Terms(&'a HouseTerms),

    /// This and the next four hold the `limit` of a page.
    Rows(u32),
    Page(u32),
    Accounts(u32),
    StatementLines(u32),
    OrdersPage(u32),
    /// This and the next hold a filter and a `limit`.
    EventSearch(&'a EventFilter, u32),
    MarketSearch(&'a MarketFilter, u32),
    Browse(&'a Browse),
    Depth(Option<u32>),
    History(&'a HistoryQuery),
}

impl Request {
    /// Checks the limits that need no state. The exchange does so for every call, and a front end may do it earlier.
    ///
    /// # Errors
    /// The first field that breaks a limit.
    pub fn validate(&self) -> Result<(), InvalidField> {
        match self.spec().bounds {
            Bounds::Protection(change) => change.validate(),
            Bounds::NewMarket(definition, options) => {
                check_lines(definition).and(options.map_or(Ok(()), |options| options.validate(definition)))
            }
            Bounds::Update(update) => update.validate(),
            Bounds::Result(MarketResult::FinishingOrder(order)) => {
                entries("order", order.iter().map(|tied| tied.len().max(1)).sum(), RUNNERS_MAX)
            }
            Bounds::Event(event) => event.validate(),
            Bounds::Match(call) => call.validate(),
            Bounds::LabelledOrders(orders) => orders.iter().try_for_each(|(_, refs)| refs.validate()),
            Bounds::Batch(batch) => batch.validate(),
            Bounds::Changes(count) => check_count(count, CHANGES_MAX),
            Bounds::Share(share_bp) => check_share(share_bp),
            Bounds::Ticket(ticket) => ticket.validate(),
            Bounds::Odds(odds) => odds.validate(),
            Bounds::MatchOdds(odds) => FeedOdds::validate_all(odds),
            Bounds::Offer(offer) => offer.validate(),
            Bounds::Terms(terms) => terms.validate(),
            Bounds::Rows(limit) => within("limit", limit, 1..=ROWS_MAX),
            Bounds::Page(limit) => within("limit", limit, 1..=PAGE_MAX),
            Bounds::EventSearch(filter, limit) => filter.validate().and(within("limit", limit, 1..=ROWS_MAX)),
            Bounds::MarketSearch(filter, limit) => filter.validate().and(within("limit", limit, 1..=ROWS_MAX)),
            Bounds::Browse(query) => query.validate(),
            Bounds::Depth(depth) => require(depth != Some(0), "depth", "must be at least 1"),
            Bounds::History(query) => {
                query.range.validate().and(within("bucket_ms", query.bucket_ms, BUCKET_MS_MIN..=BUCKET_MS_MAX))
            }
            Bounds::Unbounded
            | Bounds::NewAccount(..)
            | Bounds::Heartbeat(_)
            | Bounds::Result(_)
            | Bounds::Orders(_)
            | Bounds::Accounts(_)
            | Bounds::StatementLines(_)
            | Bounds::OrdersPage(_) => Ok(()),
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
