//! The properties of each [`Request`]: routing, access, guards, retry safety, reference, cost and bounds.
//!
//! The matches here have no default arm, so a new request does not compile until it states them.

use super::{
    Bounds::{self, Unbounded},
    Request,
    guards::{ACCOUNT_READERS, Guards, PAYMENTS, RISK, TRADER},
};
use crate::domain::{
    containers::paging::PAGE_MAX,
    customers::keys::Scope,
    matches::{MatchAction, MatchCall},
    ordering::batch::{Amendment, Amendments},
    types::{
        AccountId, EventId, MarketId, Reference,
        Role::{Auditor, Payments, Risk, Support, Trader},
        Roles,
    },
};

pub(super) const ONE: Cost = Cost::Fixed(1);
pub(super) const HEAVY: Cost = Cost::Fixed(HEAVY_COST);
/// Cost of a request that goes to every cell, or that a cell remembers permanently.
const HEAVY_COST: usize = 10;
/// Cost of a cash-out or its quote, which copy the market.
const CASH_OUT: Cost = Cost::Fixed(5);
/// Statement lines that cost as much as one request. They are archived in groups of about this size.
const STATEMENT_LINES_PER_REQUEST: usize = 25;

/// What front ends and the router need to know about a request.
#[derive(Clone, Copy, Debug)]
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
    /// Set if a further cost is known only from the response.
    pub credit: Option<Credit>,
    pub bounds: Bounds<'a>,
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

/// The kinds of call that run on credit. An account has a separate debt for each.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Credit {
    Lists,
    Cancels,
    MarketData,
    Statements,
}

/// A request's [`Spec::cost`] and [`Spec::credit`].
#[derive(Clone, Copy)]
pub(super) enum Cost {
    Fixed(usize),
    OnCredit(usize, Credit),
}

impl Request {
    pub fn spec(&self) -> Spec<'_> {
        use Access::{Operator, Owner};
        use Cost::{Fixed, OnCredit};
        use Credit::{Cancels, Lists, MarketData, Statements};
        use Kind::{ReducesRisk, Write};
        use Retry::{Accumulates, Idempotent, Overwrites};
        use RoutingKey::{Account, Cluster, Event, Market};
        const ORDER_READERS: Roles = Roles::of(&[Trader, Payments, Support, Risk, Auditor]);
        const PAYS_OUT: Guards = Guards::payout(TRADER, Scope::Trade);

        match *self {
            // No staff, because the response holds the new account's token.
            Self::CreateAccount { account, ref name } => {
                act(Account(account), Guards::act(Roles::NONE), Write, Idempotent, Bounds::NewAccount(account, name))
            }
            Self::GetAccount { account } | Self::GetProtection { account } => {
                own_read(Account(account), account, ONE, Unbounded)
            }
            Self::GetFunds { account } => own_read(Cluster, account, HEAVY, Unbounded),
            Self::ListAccounts { limit, .. } => read(Cluster, Operator, ACCOUNT_READERS, ONE, Bounds::Accounts(limit)),
            Self::Deposit { account, ref reference, .. } | Self::SetAccountDiscount { account, ref reference, .. } => {
                act(Account(account), Guards::act(PAYMENTS), Write, Idempotent, Unbounded).under(reference)
            }
            Self::SetAccountCap { account, ref reference, .. } => {
                act(Account(account), Guards::act(RISK), Write, Idempotent, Unbounded).under(reference)
            }
            Self::Withdraw { account, ref reference, .. } => {
                let guards = Guards::payout(PAYMENTS, Scope::Withdraw);
                spec(Account(account), Owner(account), guards, Write, Idempotent, HEAVY, Unbounded).under(reference)
            }
            Self::Statement { account, limit, .. } => {
                let cost = OnCredit(1 + limit as usize / STATEMENT_LINES_PER_REQUEST, Statements);
                own_read(Account(account), account, cost, Bounds::StatementLines(limit))
            }
            Self::Protect { account, ref change } => {
                // The cell lets staff only tighten.
                let guards = Guards::act(Roles::of(&[Support, Risk]));
                spec(Account(account), Owner(account), guards, Write, Overwrites, HEAVY, Bounds::Protection(change))
            }
            Self::Payment(ref request) => request.spec(),

            Self::ListMarkets => open_read(Cluster, OnCredit(1, Lists), Unbounded),
            Self::FindMarkets { ref filter, limit, .. } => {
                open_read(Cluster, OnCredit(HEAVY_COST, Lists), Bounds::MarketSearch(filter, limit))
            }
            Self::ListEvents { ref filter, limit, .. } => {
                open_read(Cluster, OnCredit(HEAVY_COST, Lists), Bounds::EventSearch(filter, limit))
            }
            Self::Browse(ref query) => open_read(Cluster, OnCredit(HEAVY_COST, Lists), Bounds::Browse(query)),
            Self::GetEvent { event } | Self::GetMatch { event } => open_read(Event(event), ONE, Unbounded),
            Self::GetMarket { market }
            | Self::GetMarketState { market }
            | Self::Book { market }
            | Self::StartingPrices { market }
            | Self::GetDelayRules { market } => open_read(Market(market), ONE, Unbounded),
            Self::Depth { market, depth, traded } => {
                open_read(Market(market), if traded { OnCredit(1, MarketData) } else { ONE }, Bounds::Depth(depth))
            }
            Self::PriceHistory { market, ref query } => {
                open_read(Market(market), OnCredit(HEAVY_COST, MarketData), Bounds::History(query))
            }
            Self::Trades { market, query } => {
                open_read(Market(market), OnCredit(page_cost(query.limit), MarketData), Bounds::Page(query.limit))
            }

            Self::CreateMarket { ref definition, ref reference } => {
                let bounds = Bounds::NewMarket(definition, None);
                act(Event(definition.event), Guards::act(TRADER), Write, Idempotent, bounds).under(reference)
            }
            Self::CreateMarketWith { ref definition, ref options, ref reference } => {
                let bounds = Bounds::NewMarket(definition, Some(options));
                act(Event(definition.event), Guards::act(TRADER), Write, Idempotent, bounds).under(reference)
            }
            Self::PutEvent { ref event, ref reference } => {
                act(Event(event.event), Guards::act(TRADER), Write, Idempotent, Bounds::Event(event)).under(reference)
            }
            Self::UpdateMarket { market, ref update, ref reference } => {
                act(Market(market), Guards::act(TRADER), Write, Idempotent, Bounds::Update(update)).under(reference)
            }
            Self::OpenMarket { market } | Self::TurnInPlay { market, .. } | Self::SetDelayRules { market, .. } => {
                act(Market(market), Guards::act(TRADER), Write, Overwrites, Unbounded)
            }
            Self::SuspendMarket { market } => {
                act(Market(market), Guards::act(TRADER), ReducesRisk, Overwrites, Unbounded)
            }
            Self::Reconcile { market } => act(Market(market), Guards::act(TRADER), Write, Idempotent, Unbounded),
            Self::RemoveRunner { market, ref reference, .. } => {
                act(Market(market), Guards::act(TRADER), Write, Idempotent, Unbounded).under(reference)
            }
            Self::Settle { market, ref result, ref reference }
            | Self::Resettle { market, ref result, ref reference } => {
                act(Market(market), PAYS_OUT, Write, Idempotent, Bounds::Result(result)).under(reference)
            }
            Self::Finalise { market } => act(Market(market), PAYS_OUT, Write, Idempotent, Unbounded),
            Self::Match(ref call) => on_event(call, if call.may_pay() { PAYS_OUT } else { Guards::act(TRADER) }),
            Self::ConfirmedMatch(ref call) => on_event(call, Guards::payout(Roles::NONE, Scope::Trade)),

            Self::Place { account, market, ref reference, ref orders } => {
                bet(Market(market), account, reference, Fixed(orders.len()), Bounds::Orders(orders.len()))
            }
            Self::PlaceWith { account, market, ref reference, ref orders, .. } => {
                bet(Market(market), account, reference, Fixed(orders.len()), Bounds::LabelledOrders(orders))
            }
            Self::PlaceBatch(ref batch) => {
                let cost = Fixed(batch.orders.len());
                bet(Market(batch.market), batch.account, &batch.reference, cost, Bounds::Batch(batch))
            }
            Self::Replace { account, market, ref reference, .. }
            | Self::ReplaceWith { account, market, ref reference, .. } => {
                bet(Market(market), account, reference, ONE, Unbounded)
            }
            Self::ReplaceAll { account, market, ref reference, ref orders, .. } => {
                bet(Market(market), account, reference, Fixed(orders.len()), Bounds::Changes(orders.len()))
            }
            Self::CashOut(ref call) => {
                bet(Market(call.market), call.account, &call.reference, CASH_OUT, Bounds::Share(call.share_bp))
            }
            Self::Cancel { account, market, ref orders } => {
                let retry = if orders.iter().any(|order| order.reduction.is_some()) { Accumulates } else { Idempotent };
                trade(Market(market), account, ReducesRisk, retry, Fixed(orders.len()), Bounds::Orders(orders.len()))
            }
            Self::CancelAll { account, market: Some(market) } => {
                trade(Market(market), account, ReducesRisk, Idempotent, ONE, Unbounded)
            }
            Self::CancelAll { account, market: None } => {
                trade(Account(account), account, ReducesRisk, Idempotent, OnCredit(HEAVY_COST, Cancels), Unbounded)
            }
            Self::SetPersistence { account, market, .. } => {
                trade(Market(market), account, Write, Overwrites, ONE, Unbounded)
            }
            Self::Amend(ref call) => {
                let ((kind, retry), count) = (classify(call), call.changes.len());
                trade(Market(call.market), call.account, kind, retry, Fixed(count), Bounds::Changes(count))
                    .under(call.reference.as_ref())
            }
            Self::Heartbeat { account, timeout_ms } | Self::RenewHeartbeat { account, timeout_ms, .. } => {
                trade(Account(account), account, Write, Idempotent, ONE, Bounds::Heartbeat(timeout_ms))
            }

            Self::ListOrders { account, market } => {
                own_read(market.map_or(Account(account), Market), account, OnCredit(1, Lists), Unbounded)
            }
            Self::PageOrders { account, market, page } => {
                let bounds = Bounds::OrdersPage(page.limit);
                own_read(market.map_or(Account(account), Market), account, OnCredit(1, Lists), bounds)
            }
            Self::GetOrder { account, .. } => {
                read(Cluster, account.map_or(Operator, Owner), ORDER_READERS, ONE, Unbounded)
            }
            Self::MarketOrders { account, market, page } => {
                let cost = OnCredit(page_cost(page.limit), Lists);
                read(Market(market), account.map_or(Operator, Owner), ORDER_READERS, cost, Bounds::Page(page.limit))
            }
            Self::ClearedMarkets { account, limit, .. } => {
                own_read(Cluster, account, OnCredit(HEAVY_COST, Lists), Bounds::Rows(limit))
            }
            Self::GetCleared { account, market, .. }
            | Self::Position { account, market }
            | Self::AwaitCredits { account, market } => own_read(Market(market), account, ONE, Unbounded),
            Self::QuoteCashOut { account, market, share_bp } => {
                own_read(Market(market), account, CASH_OUT, Bounds::Share(share_bp))
            }
            Self::Sportsbook(ref request) => request.spec(),

            Self::Status => read(Cluster, Operator, Roles::ALL, ONE, Unbounded),
            Self::Audit => read(Cluster, Operator, Roles::of(&[Payments, Risk, Auditor]), ONE, Unbounded),
        }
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

impl<'a> Spec<'a> {
    pub(super) fn under(self, reference: impl Into<Option<&'a Reference>>) -> Self {
        Self { reference: reference.into(), ..self }
    }

    /// The market whose bet delay the request waits out.
    pub fn delayed_in(&self) -> Option<MarketId> {
        match (self.kind, self.key) {
            (Kind::Bet, RoutingKey::Market(market)) => Some(market),
            _ => None,
        }
    }
}

/// The general form, which the functions below abbreviate.
pub(super) fn spec(
    key: RoutingKey,
    access: Access,
    guards: Guards,
    kind: Kind,
    retry: Retry,
    cost: Cost,
    bounds: Bounds<'_>,
) -> Spec<'_> {
    let (cost, credit) = match cost {
        Cost::Fixed(cost) => (cost, None),
        Cost::OnCredit(cost, credit) => (cost, Some(credit)),
    };
    let cost = u32::try_from(cost.max(1)).unwrap_or(u32::MAX);
    Spec { key, access, kind, retry, reference: None, cost, credit, bounds, guards }
}

pub(super) fn read(key: RoutingKey, access: Access, staff: Roles, cost: Cost, bounds: Bounds<'_>) -> Spec<'_> {
    spec(key, access, Guards::read(staff), Kind::Read, Retry::Idempotent, cost, bounds)
}

/// A read for every account and every role.
pub(super) fn open_read(key: RoutingKey, cost: Cost, bounds: Bounds<'_>) -> Spec<'_> {
    read(key, Access::AnyAccount, Roles::ALL, cost, bounds)
}

/// A read of one customer's data.
pub(super) fn own_read(key: RoutingKey, owner: AccountId, cost: Cost, bounds: Bounds<'_>) -> Spec<'_> {
    read(key, Access::Owner(owner), ACCOUNT_READERS, cost, bounds)
}

/// A change that no customer may send.
pub(super) fn act(key: RoutingKey, guards: Guards, kind: Kind, retry: Retry, bounds: Bounds<'_>) -> Spec<'_> {
    spec(key, Access::Operator, guards, kind, retry, ONE, bounds)
}

/// A customer's own instruction.
fn trade(key: RoutingKey, owner: AccountId, kind: Kind, retry: Retry, cost: Cost, bounds: Bounds<'_>) -> Spec<'_> {
    spec(key, Access::Owner(owner), Guards::TRADE, kind, retry, cost, bounds)
}

pub(super) fn bet<'a>(
    key: RoutingKey,
    owner: AccountId,
    reference: &'a Reference,
    cost: Cost,
    bounds: Bounds<'a>,
) -> Spec<'a> {
    trade(key, owner, Kind::Bet, Retry::Idempotent, cost, bounds).under(reference)
}

fn on_event(call: &MatchCall, guards: Guards) -> Spec<'_> {
    let (kind, retry) = match call.action {
        MatchAction::Suspend => (Kind::ReducesRisk, Retry::Overwrites),
        MatchAction::Open | MatchAction::TurnInPlay { .. } => (Kind::Write, Retry::Overwrites),
        _ => (Kind::Write, Retry::Idempotent),
    };
    act(RoutingKey::Event(call.event), guards, kind, retry, Bounds::Match(call)).under(call.reference())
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
