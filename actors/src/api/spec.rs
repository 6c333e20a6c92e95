//! The properties of each [`Request`]: routing, access, guards, retry safety, reference and cost.
//!
//! The matches here have no default arm, so a new request does not compile until it states them.

use super::{Request, guards::Guards};
use crate::domain::{
    containers::paging::PAGE_MAX,
    matches::MatchAction,
    ordering::batch::{Amendment, Amendments},
    types::{AccountId, EventId, MarketId, Reference},
};

/// Cost of a request that goes to every cell, or that a cell remembers permanently.
pub(super) const HEAVY_COST: usize = 10;
/// Cost of a cash-out or its quote, which copy the market.
const CASH_OUT_COST: usize = 5;
/// Statement lines that cost as much as one request. They are archived in groups of about this size.
const STATEMENT_LINES_PER_REQUEST: usize = 25;

/// What front ends and the router need to know about a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Spec<'a> {
    pub key: RoutingKey,
    pub access: Access,
    pub kind: Kind,
    pub retry: Retry,
    /// The idempotency key, if the request has one.
    pub reference: Option<&'a Reference>,
    /// Tokens taken from the account's rate limit; at least 1.
    pub cost: u32,
    pub(crate) guards: Guards,
}

/// Selects the cell that serves a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RoutingKey {
    Account(AccountId),
    Market(MarketId),
    /// A new market lives in its event's cell.
    Event(EventId),
    /// The gateway gathers the response from all cells or nodes, or finds the cell by an order's id.
    Cluster,
}

/// The principals that may send a request. The operator may send all.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Access {
    AnyAccount,
    Owner(AccountId),
    Operator,
}

/// What a request does to the exchange.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    Read,
    /// Only lowers exposure, so it is accepted even where a token's revocation cannot be checked.
    ReducesRisk,
    /// Places or reprices orders, which wait out the market's bet delay.
    Bet,
    /// Any other change.
    Write,
}

/// Whether a request with an unknown outcome may be sent again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Retry {
    /// A repeat has no further effect. The gateway retries these by itself.
    Idempotent,
    /// Sets a value. A late repeat could undo a newer request, for example reopen a suspended market.
    Overwrites,
    /// Every repeat takes effect again.
    Accumulates,
}

impl Request {
    pub fn spec(&self) -> Spec<'_> {
        use Access::{AnyAccount, Operator, Owner};
        use Kind::{Bet, Read, ReducesRisk, Write};
        use Retry::{Accumulates, Idempotent, Overwrites};
        use RoutingKey::{Account, Cluster, Event, Market};

        let (key, access, kind, retry, reference, cost) = match *self {
            Self::CreateAccount { account, .. } => (Account(account), Operator, Write, Idempotent, None, 1),
            Self::GetAccount { account } => (Account(account), Owner(account), Read, Idempotent, None, 1),
            Self::Deposit { account, ref reference, .. }
            | Self::SetAccountCap { account, ref reference, .. }
            | Self::SetAccountDiscount { account, ref reference, .. } => {
                (Account(account), Operator, Write, Idempotent, Some(reference), 1)
            }
            Self::Withdraw { account, ref reference, .. } => {
                (Account(account), Owner(account), Write, Idempotent, Some(reference), HEAVY_COST)
            }
            Self::Statement { account, limit, .. } => {
                let cost = 1 + limit as usize / STATEMENT_LINES_PER_REQUEST;
                (Account(account), Owner(account), Read, Idempotent, None, cost)
            }
            Self::Payment(ref request) => request.properties(HEAVY_COST),
            Self::Heartbeat { account, .. } => (Account(account), Owner(account), Write, Idempotent, None, 1),

            Self::CreateMarket { ref definition, ref reference }
            | Self::CreateMarketWith { ref definition, ref reference, .. } => {
                (Event(definition.event), Operator, Write, Idempotent, Some(reference), 1)
            }
            Self::ListMarkets => (Cluster, AnyAccount, Read, Idempotent, None, 1),
            Self::GetMarket { market }
            | Self::Book { market }
            | Self::GetMarketState { market }
            | Self::Depth { market, .. } => (Market(market), AnyAccount, Read, Idempotent, None, 1),
            Self::OpenMarket { market } | Self::TurnInPlay { market, .. } => {
                (Market(market), Operator, Write, Overwrites, None, 1)
            }
            Self::SuspendMarket { market } => (Market(market), Operator, ReducesRisk, Overwrites, None, 1),
            Self::Settle { market, ref reference, .. }
            | Self::Resettle { market, ref reference, .. }
            | Self::UpdateMarket { market, ref reference, .. }
            | Self::RemoveRunner { market, ref reference, .. } => {
                (Market(market), Operator, Write, Idempotent, Some(reference), 1)
            }
            Self::Finalise { market } => (Market(market), Operator, Write, Idempotent, None, 1),

            Self::Place { account, market, ref reference, ref orders } => {
                (Market(market), Owner(account), Bet, Idempotent, Some(reference), orders.len())
            }
            Self::Replace { account, market, ref reference, .. }
            | Self::ReplaceWith { account, market, ref reference, .. } => {
                (Market(market), Owner(account), Bet, Idempotent, Some(reference), 1)
            }
            Self::Cancel { account, market, ref orders } => {
                let retry = if orders.iter().any(|order| order.reduction.is_some()) { Accumulates } else { Idempotent };
                (Market(market), Owner(account), ReducesRisk, retry, None, orders.len())
            }
            Self::CancelAll { account, market: Some(market) } => {
                (Market(market), Owner(account), ReducesRisk, Idempotent, None, 1)
            }
            Self::CancelAll { account, market: None } => {
                (Account(account), Owner(account), ReducesRisk, Idempotent, None, HEAVY_COST)
            }
            Self::SetPersistence { account, market, .. } => {
                (Market(market), Owner(account), Write, Overwrites, None, 1)
            }
            Self::ListOrders { account, market } | Self::PageOrders { account, market, .. } => {
                (market.map_or(Account(account), Market), Owner(account), Read, Idempotent, None, 1)
            }

            Self::Status | Self::Audit | Self::ListAccounts { .. } => (Cluster, Operator, Read, Idempotent, None, 1),

            Self::PutEvent { ref event, ref reference } => {
                (Event(event.event), Operator, Write, Idempotent, Some(reference), 1)
            }
            Self::GetEvent { event } => (Event(event), AnyAccount, Read, Idempotent, None, 1),
            Self::ListEvents { .. } | Self::FindMarkets { .. } | Self::Browse(_) => {
                (Cluster, AnyAccount, Read, Idempotent, None, HEAVY_COST)
            }
            Self::PlaceWith { account, market, ref reference, ref orders, .. } => {
                (Market(market), Owner(account), Bet, Idempotent, Some(reference), orders.len())
            }
            Self::GetOrder { account, .. } => (Cluster, account.map_or(Operator, Owner), Read, Idempotent, None, 1),
            Self::MarketOrders { account, market, page } => {
                (Market(market), account.map_or(Operator, Owner), Read, Idempotent, None, page_cost(page.limit))
            }
            Self::ClearedMarkets { account, .. } => (Cluster, Owner(account), Read, Idempotent, None, HEAVY_COST),
            Self::GetCleared { account, market, .. } | Self::Position { account, market } => {
                (Market(market), Owner(account), Read, Idempotent, None, 1)
            }
            Self::PriceHistory { market, .. } => (Market(market), AnyAccount, Read, Idempotent, None, HEAVY_COST),
            Self::Trades { market, query } => {
                (Market(market), AnyAccount, Read, Idempotent, None, page_cost(query.limit))
            }
            Self::PlaceBatch(ref batch) => (
                Market(batch.market),
                Owner(batch.account),
                Bet,
                Idempotent,
                Some(&batch.reference),
                batch.orders.len(),
            ),
            Self::ReplaceAll { account, market, ref reference, ref orders, .. } => {
                (Market(market), Owner(account), Bet, Idempotent, Some(reference), orders.len())
            }
            Self::Amend(ref call) => {
                let (kind, retry) = classify(call);
                (Market(call.market), Owner(call.account), kind, retry, call.reference.as_ref(), call.changes.len())
            }
            Self::RenewHeartbeat { account, .. } => (Account(account), Owner(account), Write, Idempotent, None, 1),
            Self::GetFunds { account } => (Cluster, Owner(account), Read, Idempotent, None, HEAVY_COST),
            Self::AwaitCredits { account, market } => (Market(market), Owner(account), Read, Idempotent, None, 1),
            Self::Reconcile { market } => (Market(market), Operator, Write, Idempotent, None, 1),
            Self::StartingPrices { market } | Self::GetDelayRules { market } => {
                (Market(market), AnyAccount, Read, Idempotent, None, 1)
            }
            Self::SetDelayRules { market, .. } => (Market(market), Operator, Write, Overwrites, None, 1),
            Self::GetMatch { event } => (Event(event), AnyAccount, Read, Idempotent, None, 1),
            Self::Match(ref call) | Self::ConfirmedMatch(ref call) => {
                let (kind, retry) = match call.action {
                    MatchAction::Suspend => (ReducesRisk, Overwrites),
                    MatchAction::Open | MatchAction::TurnInPlay { .. } => (Write, Overwrites),
                    _ => (Write, Idempotent),
                };
                (Event(call.event), Operator, kind, retry, call.reference(), 1)
            }
            Self::GetProtection { account } => (Account(account), Owner(account), Read, Idempotent, None, 1),
            Self::Protect { account, .. } => (Account(account), Owner(account), Write, Overwrites, None, HEAVY_COST),
            Self::CashOut(ref call) => {
                (Market(call.market), Owner(call.account), Bet, Idempotent, Some(&call.reference), CASH_OUT_COST)
            }
            Self::QuoteCashOut { account, market, .. } => {
                (Market(market), Owner(account), Read, Idempotent, None, CASH_OUT_COST)
            }
            Self::Sportsbook(ref request) => request.properties(),
        };
        let cost = u32::try_from(cost.max(1)).unwrap_or(u32::MAX);
        Spec { key, access, kind, retry, reference, cost, guards: Guards::of(self) }
    }

    /// [`Spec::reference`], for a front end that receives the reference apart from the request.
    pub fn reference_mut(&mut self) -> Option<&mut Reference> {
        match self {
            Self::Deposit { reference, .. }
            | Self::Withdraw { reference, .. }
            | Self::SetAccountCap { reference, .. }
            | Self::SetAccountDiscount { reference, .. }
            | Self::CreateMarket { reference, .. }
            | Self::CreateMarketWith { reference, .. }
            | Self::Settle { reference, .. }
            | Self::Resettle { reference, .. }
            | Self::RemoveRunner { reference, .. }
            | Self::Place { reference, .. }
            | Self::PutEvent { reference, .. }
            | Self::UpdateMarket { reference, .. }
            | Self::PlaceWith { reference, .. }
            | Self::ReplaceWith { reference, .. }
            | Self::ReplaceAll { reference, .. }
            | Self::Replace { reference, .. } => Some(reference),
            Self::Payment(request) => request.reference_mut(),
            Self::Match(call) | Self::ConfirmedMatch(call) => call.reference_mut(),
            Self::PlaceBatch(batch) => Some(&mut batch.reference),
            Self::CashOut(call) => Some(&mut call.reference),
            Self::Amend(call) => call.reference.as_mut(),
            Self::Sportsbook(request) => request.reference_mut(),
            Self::Cancel { .. }
            | Self::CancelAll { .. }
            | Self::CreateAccount { .. }
            | Self::Heartbeat { .. }
            | Self::OpenMarket { .. }
            | Self::SuspendMarket { .. }
            | Self::TurnInPlay { .. }
            | Self::Finalise { .. }
            | Self::SetPersistence { .. }
            | Self::GetAccount { .. }
            | Self::ListAccounts { .. }
            | Self::Statement { .. }
            | Self::GetMarket { .. }
            | Self::Book { .. }
            | Self::ListOrders { .. }
            | Self::PageOrders { .. }
            | Self::GetEvent { .. }
            | Self::ListEvents { .. }
            | Self::GetMarketState { .. }
            | Self::FindMarkets { .. }
            | Self::Browse(_)
            | Self::GetOrder { .. }
            | Self::MarketOrders { .. }
            | Self::ClearedMarkets { .. }
            | Self::GetCleared { .. }
            | Self::Position { .. }
            | Self::Depth { .. }
            | Self::PriceHistory { .. }
            | Self::Trades { .. }
            | Self::RenewHeartbeat { .. }
            | Self::GetFunds { .. }
            | Self::AwaitCredits { .. }
            | Self::Reconcile { .. }
            | Self::StartingPrices { .. }
            | Self::GetDelayRules { .. }
            | Self::GetMatch { .. }
            | Self::SetDelayRules { .. }
            | Self::QuoteCashOut { .. }
            | Self::GetProtection { .. }
            | Self::Protect { .. }
            | Self::ListMarkets
            | Self::Status
            | Self::Audit => None,
        }
    }
}

impl Spec<'_> {
    /// The market whose bet delay the request waits out.
    pub fn delayed_in(&self) -> Option<MarketId> {
        match (self.kind, self.key) {
            (Kind::Bet, RoutingKey::Market(market)) => Some(market),
            _ => None,
        }
    }
}

fn classify(call: &Amendments) -> (Kind, Retry) {
    let has = |which: fn(&Amendment) -> bool| call.changes.iter().any(|(_, change)| which(change));
    let sets = has(|change| matches!(change, Amendment::SetPersistence(_)));
    let retry = match call.reference {
        None if has(|change| matches!(change, Amendment::Cancel { reduction: Some(_) })) => Retry::Accumulates,
        None if sets => Retry::Overwrites,
        _ => Retry::Idempotent,
    };
    (if sets { Kind::Write } else { Kind::ReducesRisk }, retry)
}

/// The largest page of orders or trades costs as much as a heavy request.
fn page_cost(limit: u32) -> usize {
    HEAVY_COST * limit.min(PAGE_MAX) as usize / PAGE_MAX as usize
}
