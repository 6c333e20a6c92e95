//! The requests that any node accepts, and their responses. The same types are used for JSON over HTTP, for postcard
//! over QUIC, and between a gateway and a cell's leader. [`Request::spec`] gives each request's properties.
//!
//! Amounts are integers in minor units, prices are odds in hundredths, and times are milliseconds since the Unix epoch.

mod bounds;
pub(crate) mod guards;
pub mod journal;
pub mod ledger_log;
pub mod payments;
mod spec;
pub mod sportsbook;
pub mod stats;

use std::{
    collections::BTreeMap,
    fmt::{self, Write as _},
};

use serde::{Deserialize, Serialize};
use stakehold_raft::CellId;

use self::payments::PaymentRequest;
pub use self::{
    bounds::Bounds,
    spec::{Access, Credit, Kind, Retry, RoutingKey, Spec},
};
use crate::domain::{
    containers::paging::Paged,
    customers::protection::{ProtectionChange, ProtectionView},
    ledger::Checkpoint,
    listing::{
        browse::{Browse, Browsed},
        catalogue::{MarketRow, MarketState, MarketUpdate},
        events::Event,
        filters::{EventFilter, MarketFilter},
        options::{MarketOptions, NonRunners},
    },
    matches::{MatchCall, MatchView},
    ordering::{
        batch::{Amendments, Batch, BatchOutcome},
        cash_out::{CashOut, CashedOut, Quote},
        delay::DelayRules,
        instruction::OrderKey,
        order_details::{OrderDetail, OrderFacts, OrderRefs},
        starting_price::StartingPrices,
    },
    payments::{PaymentKey, PaymentView},
    reads::{
        cleared::{ClearedAmounts, ClearedKey, ClearedMarket},
        market_data::{DepthView, HistoryQuery, PositionView, RunnerHistory, TradesPage, TradesQuery},
    },
    sportsbook::HouseTotals,
    types::{
        AccountId, Actor, ApprovalId, EventId, MarketDefinition, MarketId, MarketResult, Minor, OrderId, OrderView,
        Persistence, Reference, Refusal, Roles, RunnerId, StaffId,
    },
};
pub use crate::domain::{
    ordering::{batch::NewOrder, instruction::WhichOrder},
    reads::views::{Few, LevelChange, MarketDelta, MarketSummary, MarketView, OrdersPage, RunnerView, Trade},
    trading::depth::{BookView, RunnerBook},
    wallet::views::{AccountSummary, AccountView, StatementLine, WalletReceipt},
};

/// The authenticated caller, which the gateway derives from the token.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Principal {
    /// May do everything, also on behalf of an account.
    Operator,
    /// May read and change only its own orders and wallet.
    Account(AccountId),
    /// May do what the roles allow, and never bet.
    Staff { staff: StaffId, roles: Roles },
}

impl Principal {
    pub fn actor(self) -> Actor {
        match self {
            Self::Operator => Actor::Operator,
            Self::Account(account) => Actor::Account(account),
            Self::Staff { staff, .. } => Actor::Staff(staff),
        }
    }
}

/// Formats a call's id as the sixteen hex digits that appear in logs and in the response header.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RequestId(pub u64);

impl RequestId {
    /// Returns the digits without going through a formatter, since every response needs them.
    pub fn digits(self) -> [u8; 16] {
        std::array::from_fn(|at| b"0123456789abcdef"[(self.0 >> (60 - 4 * at)) as usize & 15])
    }
}

impl fmt::Display for RequestId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.digits().iter().try_for_each(|digit| f.write_char(char::from(*digit)))
    }
}

/// A request and the context that is forwarded with it to the leader.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Call {
    pub principal: Principal,
    /// Correlates the call across nodes. Logs format it as a [`RequestId`].
    pub request_id: u64,
    /// The deadline. No part of the call may take effect after it.
    pub good_until: u64,
    pub request: Request,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Request {
    CreateAccount {
        account: AccountId,
        name: String,
    },
    GetAccount {
        account: AccountId,
    },
    Deposit {
        account: AccountId,
        amount: Minor,
        reference: Reference,
    },
    Withdraw {
        account: AccountId,
        amount: Minor,
        reference: Reference,
    },
    SetAccountCap {
        account: AccountId,
        cap: Option<Minor>,
        reference: Reference,
    },
    /// Sets the commission discount in basis points; 10,000 waives all commission. In each market it applies from the
    /// account's next funded order.
    SetAccountDiscount {
        account: AccountId,
        discount_bp: u32,
        reference: Reference,
    },
    Statement {
        account: AccountId,
        before: Option<u64>,
        limit: u32,
    },
    /// Cancels every unmatched order of the account unless renewed within `timeout_ms`; 0 disarms.
    Heartbeat {
        account: AccountId,
        timeout_ms: u64,
    },

    CreateMarket {
        definition: Box<MarketDefinition>,
        reference: Reference,
    },
    /// Lists the markets that are not final. The number of final ones grows without bound.
    ListMarkets,
    GetMarket {
        market: MarketId,
    },
    Book {
        market: MarketId,
    },
    OpenMarket {
        market: MarketId,
    },
    SuspendMarket {
        market: MarketId,
    },
    TurnInPlay {
        market: MarketId,
        bet_delay_s: u16,
    },
    Settle {
        market: MarketId,
        result: MarketResult,
        reference: Reference,
    },
    /// Corrects a settlement that is not final; also to and from void.
    Resettle {
        market: MarketId,
        result: MarketResult,
        reference: Reference,
    },
    /// Makes the settlement final, so that it can no longer be corrected. The market's orders can still be listed, but
    /// their stored verdicts are dropped.
    Finalise {
        market: MarketId,
    },
    /// `factor` is in thousandths of a percent.
    RemoveRunner {
        market: MarketId,
        runner: RunnerId,
        factor: u32,
        reference: Reference,
    },

    Place {
        account: AccountId,
        market: MarketId,
        reference: Reference,
        orders: Vec<NewOrder>,
    },
    Cancel {
        account: AccountId,
        market: MarketId,
        orders: Vec<CancelOrder>,
    },
    CancelAll {
        account: AccountId,
        market: Option<MarketId>,
    },
    Replace {
        account: AccountId,
        market: MarketId,
        order: OrderId,
        price: u32,
        reference: Reference,
    },
    SetPersistence {
        account: AccountId,
        market: MarketId,
        order: OrderId,
        persistence: Persistence,
    },
    ListOrders {
        account: AccountId,
        market: Option<MarketId>,
    },

    Status,
    Audit,

    /// One page of [`Request::ListOrders`], by ascending order id.
    PageOrders {
        account: AccountId,
        market: Option<MarketId>,
        page: OrdersPage,
    },

    /// Lists up to `limit` accounts with an id above `after`, across all cells and by ascending id.
    ListAccounts {
        after: Option<AccountId>,
        limit: u32,
    },

    /// [`Request::CreateMarket`] with options; see [`Request::create_market`].
    CreateMarketWith {
        definition: Box<MarketDefinition>,
        options: MarketOptions,
        reference: Reference,
    },

    // The writes below need format 11. The reads work in any format, and show defaults for what it did not record.
    /// Creates or replaces an event's record. Returns [`Response::Event`], as it is now.
    PutEvent {
        event: Box<Event>,
        reference: Reference,
    },
    /// Returns [`Response::Event`].
    GetEvent {
        event: EventId,
    },
    /// Returns [`Response::Events`], by ascending id.
    ListEvents {
        filter: Box<EventFilter>,
        after: Option<EventId>,
        limit: u32,
    },
    /// Returns [`Response::Market`], like the other changes of a market.
    UpdateMarket {
        market: MarketId,
        update: Box<MarketUpdate>,
        reference: Reference,
    },
    /// Returns [`Response::MarketState`].
    GetMarketState {
        market: MarketId,
    },
    /// Returns [`Response::MarketRows`], by ascending id.
    FindMarkets {
        filter: Box<MarketFilter>,
        after: Option<MarketId>,
        limit: u32,
    },
    /// [`Request::Place`] with labels or a version; see [`Request::place`].
    PlaceWith {
        account: AccountId,
        market: MarketId,
        reference: Reference,
        orders: Vec<(NewOrder, OrderRefs)>,
        /// Any other [version](MarketState::version) at execution gives `MARKET_CHANGED`.
        market_version: Option<u64>,
    },
    /// [`Request::Replace`] with a version; see [`Request::replace`].
    ReplaceWith {
        account: AccountId,
        market: MarketId,
        order: OrderId,
        price: u32,
        reference: Reference,
        market_version: u64,
    },
    /// Returns [`Response::OrderDetail`]. Another account's order is `UNKNOWN_ORDER`, and so is one whose market was
    /// final before format 11. Only the operator may omit the account.
    GetOrder {
        account: Option<AccountId>,
        order: OrderId,
    },
    /// Returns [`Response::OrderDetails`], by ascending id: in a settled market, the cleared orders. Only the operator
    /// may omit the account, which gives `MARKET_FINAL` if the market was final before format 11.
    MarketOrders {
        account: Option<AccountId>,
        market: MarketId,
        page: OrdersPage,
    },
    /// Returns [`Response::ClearedMarkets`], newest first. A corrected market appears once, as of its correction.
    ClearedMarkets {
        account: AccountId,
        before: Option<ClearedKey>,
        limit: u32,
    },
    /// Returns [`Response::Cleared`]: the account's latest result in the market, if it has one.
    GetCleared {
        account: AccountId,
        market: MarketId,
        /// Asks for the result before any correction instead.
        first: bool,
    },
    /// Returns [`Response::Position`].
    Position {
        account: AccountId,
        market: MarketId,
    },
    /// Returns [`Response::Depth`]: the best `depth` levels of each side, or all, and optionally the traded volume.
    Depth {
        market: MarketId,
        depth: Option<u32>,
        traded: bool,
    },
    /// Returns [`Response::PriceHistory`], or `MARKET_FINAL`.
    PriceHistory {
        market: MarketId,
        query: HistoryQuery,
    },
    /// Returns [`Response::Trades`].
    Trades {
        market: MarketId,
        query: TradesQuery,
    },
    /// Returns [`Response::Batch`], which carries every refusal except `REFERENCE_REUSED`.
    PlaceBatch(Box<Batch>),
    /// Moves each order to its new price, after one bet delay. Returns [`Response::Placed`], with a verdict for each.
    ReplaceAll {
        account: AccountId,
        market: MarketId,
        reference: Reference,
        /// See [`Batch::nonce`].
        nonce: u64,
        orders: Vec<(OrderId, u32)>,
        market_version: Option<u64>,
    },
    /// Returns [`Response::Cancelled`]. A change of persistence reports a size of zero.
    Amend(Box<Amendments>),
    /// [`Request::Heartbeat`] that returns [`Response::Heartbeat`]: the last expiry, unless a call with
    /// another `nonce` has reported it.
    RenewHeartbeat {
        account: AccountId,
        timeout_ms: u64,
        nonce: u64,
    },
    /// Returns [`Response::Funds`]: the account, once all that its markets have released or are paying out has arrived.
    /// If that takes over two seconds, the response is not `complete`.
    GetFunds {
        account: AccountId,
    },
    /// The part of [`Request::GetFunds`] that waits in this market's cell. Returns [`Response::Done`].
    AwaitCredits {
        account: AccountId,
        market: MarketId,
    },
    /// Suspends the market and determines its starting prices. Returns [`Response::Market`] when they are known.
    Reconcile {
        market: MarketId,
    },
    /// Returns [`Response::StartingPrices`].
    StartingPrices {
        market: MarketId,
    },
    /// Returns [`Response::Protection`]: the account's limits, time-out and exclusion.
    GetProtection {
        account: AccountId,
    },
    /// Returns [`Response::Protection`], as it is after the change.
    Protect {
        account: AccountId,
        change: ProtectionChange,
    },
    /// Returns [`Response::CashedOut`].
    CashOut(Box<CashOut>),
    /// Returns [`Response::CashOutQuote`], or the refusal that the cash-out would get.
    QuoteCashOut {
        account: AccountId,
        market: MarketId,
        share_bp: u32,
    },
    /// Returns [`Response::Sportsbook`].
    Sportsbook(Box<sportsbook::BookRequest>),
    Payment(PaymentRequest),
    /// This and the next return [`Response::DelayRules`].
    GetDelayRules {
        market: MarketId,
    },
    SetDelayRules {
        market: MarketId,
        rules: DelayRules,
    },
    /// This and the next return [`Response::Match`].
    GetMatch {
        event: EventId,
    },
    Match(Box<MatchCall>),
    /// Returns [`Response::Browsed`].
    Browse(Box<Browse>),
    /// As `Match`, for the operator only. The results that it gives pay at once.
    ConfirmedMatch(Box<MatchCall>),
}

impl Request {
    /// Creates a market, in the shortest variant that holds the arguments.
    pub fn create_market(definition: MarketDefinition, options: MarketOptions, reference: Reference) -> Self {
        let definition = Box::new(definition);
        if options == MarketOptions::default() {
            Self::CreateMarket { definition, reference }
        } else {
            Self::CreateMarketWith { definition, options, reference }
        }
    }

    /// Places orders, in the shortest variant that holds the arguments.
    pub fn place(
        account: AccountId,
        market: MarketId,
        reference: Reference,
        orders: Vec<(NewOrder, OrderRefs)>,
        market_version: Option<u64>,
    ) -> Self {
        if market_version.is_none() && orders.iter().all(|(_, refs)| refs.is_empty()) {
            Self::Place { account, market, reference, orders: orders.into_iter().map(|(order, _)| order).collect() }
        } else {
            Self::PlaceWith { account, market, reference, orders, market_version }
        }
    }

    /// Moves an order to a new price, in the shortest variant that holds the arguments.
    pub fn replace(
        account: AccountId,
        market: MarketId,
        order: OrderId,
        price: u32,
        reference: Reference,
        market_version: Option<u64>,
    ) -> Self {
        match market_version {
            None => Self::Replace { account, market, order, price, reference },
            Some(market_version) => Self::ReplaceWith { account, market, order, price, reference, market_version },
        }
    }

    /// The key of the first instruction of a place or replace request.
    pub fn first_order(&self) -> Option<OrderKey> {
        let spec = self.spec();
        let Access::Owner(account) = spec.access else { return None };
        Some(OrderKey { account, market: spec.delayed_in()?, reference: spec.reference?.clone(), index: 0 })
    }

    /// Whether the request is recorded as an act, or subject to the four-eyes policy.
    pub fn is_administrative(&self) -> bool {
        self.spec().guards.is_act
    }

    /// Whether the request changes nothing, so that its outcome is never unknown.
    pub fn is_read(&self) -> bool {
        self.spec().kind == Kind::Read
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CancelOrder {
    pub which: WhichOrder,
    /// The amount to take off the unmatched size; `None` cancels all of it.
    pub reduction: Option<Minor>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Response {
    Account(AccountView),
    Wallet(WalletReceipt),
    Statement { lines: Vec<StatementLine> },
    Market(Box<MarketView>),
    Markets(Vec<MarketSummary>),
    Book(BookView),
    Placed { market: MarketId, reference: Reference, reports: Vec<PlaceReport> },
    Cancelled { reports: Vec<CancelReport>, /* the wallet has not confirmed the money yet */ funds_pending: bool },
    Order(OrderView),
    Orders(Vec<OrderView>),
    Done,
    Status(Box<ClusterStatus>),
    Audit(Box<AuditView>),
    Accounts(Vec<AccountSummary>),
    Event(Box<Event>),
    Events(Paged<Event, EventId>),
    MarketState(Box<MarketState>),
    MarketRows(Paged<MarketRow, MarketId>),
    OrderDetail(Box<OrderDetail>),
    OrderDetails(Paged<OrderDetail, OrderId>),
    ClearedMarkets(Paged<ClearedMarket, ClearedKey>),
    Cleared(Option<Box<ClearedMarket>>),
    Position(PositionView),
    Depth(Box<DepthView>),
    PriceHistory(Vec<RunnerHistory>),
    Trades(TradesPage),
    Batch(BatchOutcome),
    Heartbeat { expired_at: Option<u64> },
    Funds { account: AccountView, complete: bool },
    StartingPrices(StartingPrices),
    Protection(ProtectionView),
    CashedOut(CashedOut),
    CashOutQuote(Quote),
    Sportsbook(Box<sportsbook::BookResponse>),
    Payment(Box<PaymentView>),
    Payments(Paged<PaymentView, PaymentKey>),
    DelayRules(DelayRules),
    Match(Box<MatchView>),
    Browsed(Box<Browsed>),
}

/// Facts about a [`Response`] for which its types, whose encoding is fixed, have no field.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Details {
    /// The policy of the market in a [`Response::Market`].
    pub non_runners: NonRunners,
    /// For each order that was placed or replaced, the account's own resting orders that it cancelled instead of
    /// matching them, if any: the first [`SELF_CANCELS_MAX`](crate::domain::market::SELF_CANCELS_MAX).
    pub self_cancelled: BTreeMap<OrderId, Vec<OrderId>>,
    /// The state of the market in a [`Response::Market`]. It is read just after the response, so it can be newer.
    pub market: Option<Box<MarketState>>,
    /// For [`Request::PageOrders`], the facts of each order that has any. For an order that was placed or changed, only
    /// its references and starting-price terms.
    pub orders: BTreeMap<OrderId, OrderFacts>,
    /// By line number, the result behind each `settle` line of a statement. A line is absent if its market's cell does
    /// not answer within a second.
    pub settlements: BTreeMap<u64, ClearedAmounts>,
    /// The part of [`AuditView::rounding`] that is income from cross-matching.
    pub cross: i128,
    /// The sportsbook at an audit's cut. Its stakes are part of [`AuditView::margin`], and its result of
    /// [`AuditView::rounding`].
    pub sportsbook: HouseTotals,
    /// For [`Response::Account`], the part of [`AccountView::in_markets`] that is stakes of undecided tickets. HTTP
    /// does not carry it.
    pub in_tickets: Minor,
}

/// Why a call failed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum ApiError {
    #[error("{}", .0.sentence())]
    Refused(Refusal),
    /// The request is malformed; the message says how.
    #[error("{0}")]
    Invalid(String),
    #[error("This token may not do that; use one with the right account, role or scope, or the operator's.")]
    Forbidden,
    /// The exchange is overloaded. This call has no effect, now or later, but an earlier one with the same reference
    /// stands.
    #[error("Too much is in flight; try again in {retry_after_ms} ms.")]
    Busy { retry_after_ms: u64 },
    /// No leader was found before the deadline. As with `Busy`, this call has no effect.
    #[error("The cell that holds this has no leader just now; try again with the same reference.")]
    Unavailable,
    /// The deadline passed before the outcome was known. A retry with the same reference returns it.
    #[error("The outcome is not known yet; ask again with the same reference.")]
    Unknown,
    /// The remaining disk space is reserved for cancels, settlement and money in transit. As with `Busy`, this call has
    /// no effect.
    #[error(
        "The disk of the node that holds this is full: make room there, and bet again; reads and cancels still work."
    )]
    DiskFull { retry_after_ms: u64 },
    /// The exchange was restored from a backup, and pays nothing out until the operator resumes it. As with `Busy`,
    /// this call has no effect.
    #[error("The exchange was restored from a backup; withdrawals and settlement wait until the operator resumes it.")]
    Held,
    /// The four-eyes policy has stored the call for a second person. Once that person has decided, a retry with the same
    /// reference returns the outcome.
    #[error("This needs a second person's approval, and waits as approval {approval}.")]
    ApprovalRequired { approval: ApprovalId },
    /// The session's login is more than five minutes old. The call has no effect.
    #[error("This needs a login within the last five minutes; log in again.")]
    FreshLoginRequired,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PlaceReport {
    pub index: u16,
    pub outcome: Result<OrderView, Refusal>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CancelReport {
    pub order: Option<OrderId>,
    /// The cancelled size.
    pub outcome: Result<Minor, Refusal>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ClusterStatus {
    pub cluster: String,
    pub nodes: Vec<NodeView>,
    pub cells: Vec<CellView>,
}

impl ClusterStatus {
    /// Whether all nodes are reachable and every cell has a leader and `replicas` running replicas with the same
    /// applied index and state hash. False while any hash is omitted.
    pub fn agrees(&self, replicas: usize) -> bool {
        let same = |cell: &CellView| {
            let first = cell.replicas.first().map(|replica| (replica.applied, &replica.digest));
            let well = |replica: &ReplicaView| {
                !replica.digest.is_empty()
                    && replica.halted.is_none()
                    && first == Some((replica.applied, &replica.digest))
            };
            cell.leader.is_some() && cell.replicas.len() == replicas && cell.replicas.iter().all(well)
        };
        self.nodes.iter().all(|node| node.reachable) && self.cells.iter().all(same)
    }
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct NodeView {
    pub node: u16,
    pub incarnation: u32,
    pub reachable: bool,
    pub leads: u32,
    pub fsyncs: u64,
    pub log_bytes: u64,
    pub version: String,
    pub note: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct CellView {
    pub cell: String,
    pub leader: Option<u16>,
    pub term: u64,
    pub replicas: Vec<ReplicaView>,
    /// Number of unacknowledged messages per destination cell.
    pub outbox: Vec<(String, u64)>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ReplicaView {
    pub node: u16,
    pub applied: u64,
    pub committed: u64,
    /// The state hash at `applied`, in hex. Empty if the state is too large to hash for a status call, or has changed
    /// since a recent hash.
    pub digest: String,
    pub halted: Option<String>,
}

/// A checkpoint of one cell's ledger. The hash for a given number of postings never changes and is the same on every
/// replica.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LedgerView {
    pub cell: String,
    pub postings: u64,
    /// In hexadecimal.
    pub hash: String,
}

impl LedgerView {
    pub fn of(cell: CellId, checkpoint: &Checkpoint) -> Self {
        Self { cell: cell.to_string(), postings: checkpoint.postings, hash: checkpoint.hex() }
    }
}

/// The ledgers of all cells, summed at a consistent cut while trading continues.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AuditView {
    /// The sum over all accounts of all cells; anything but zero is a bug.
    pub sum: i128,
    pub conserved: bool,
    pub available: i128,
    pub margin: i128,
    pub held: i128,
    pub owed: i128,
    pub commission: i128,
    /// Includes [`Details::cross`] and the result of [`Details::sportsbook`].
    pub rounding: i128,
    pub clearing: i128,
    pub in_flight: i128,
    /// Deposits minus withdrawals.
    pub external: i128,
    pub cells: u32,
    /// Each cell's checkpoint at the cut. The ledgers of a later audit extend these.
    pub ledgers: Vec<LedgerView>,
    /// One message per violated invariant.
    pub problems: Vec<String>,
}
