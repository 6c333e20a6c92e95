//! A cell's inputs and outputs: [`Command`], [`Verdict`], [`Message`] and [`Effect`]. These are plain data;
//! [`super::cell`] implements them.
//!
//! Commands and messages are stored in the log and sent between nodes. Only append variants, and never add a field, or
//! existing data becomes unreadable. A new variant must not be used until all nodes support it; see [`super::format`].

use serde::{Deserialize, Serialize};
use stakehold_raft::{CellId, machine::Stamp};

use super::{
    listing::{
        catalogue::{MarketState, MarketUpdate},
        events::Event,
        options::{MarketOptions, NonRunners},
    },
    matches::MatchCall,
    money::{
        ledger::{Checkpoint, Posting, Totals},
        payments::PaymentCommand,
    },
    ordering::{
        batch::{Amendments, Batch},
        cash_out::CashOut,
        delay::DelayRules,
        order_details::OrderRefs,
    },
    oversight::{
        admin::{Actor, AdminCommand, Approval, ApprovalId, Attributed, Claim, Decision, Policy, Safeguards, Standing},
        cases::{Case, Finding},
        corrections::{Correction, CorrectionMessage},
        ledger_log::SaltSecret,
        links::LinkMessage,
        login::{LoginCommand, LoginOutcome},
        protection::ProtectionChange,
    },
    reads::views::{MarketDelta, WalletReceipt},
    retries::content::content,
    sportsbook::{BookCommand, BookMessage, PriceTest, TicketId},
    types::{
        AccountId, MarketDefinition, MarketId, MarketResult, Minor, OrderId, OrderRequest, OrderView, Persistence,
        Reference, Refusal, RunnerId,
    },
};

/// The epochs and deadline under which an order was admitted. The market's cell refuses the order if they no longer
/// hold.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Admission {
    /// The market's [epoch](super::market::Market::epoch). A mismatch gives `MARKET_CHANGED`.
    pub epoch: u64,
    /// The account's cancel-all count for this market. A stale value gives `CANCELLED`.
    pub cancel_epoch: u64,
    /// The deadline, which retries of the reference keep. Applying the order later gives `EXPIRED`.
    pub good_until: Stamp,
}

/// An instruction that may need money from the wallet before it can be carried out.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Instruction {
    Place(OrderRequest),
    Replace(Replacement),
    /// The successor of `Place`, [from format 11 on](super::format::CATALOGUE).
    PlaceWith(Box<Placement>),
    /// The successor of `Replace`; see [`Placement::market_version`].
    ReplaceWith {
        replacement: Replacement,
        market_version: u64,
    },
    /// Its verdict shows the first order; [`Cell::batch_outcome`](super::cell::Cell::batch_outcome) has all.
    Batch(Box<Batch>),
    ReplaceAt(Box<IndexedReplacement>),
    /// Its verdict shows the first hedge; [`Cell::cashed_out`](super::cell::Cell::cashed_out) has the whole answer.
    CashOut(Box<CashOut>),
}

/// One of several replacements under one reference.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct IndexedReplacement {
    pub replacement: Replacement,
    pub index: u16,
    /// See [`Batch::nonce`].
    pub nonce: u64,
    pub market_version: Option<u64>,
}

/// A new order with references or a condition.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Placement {
    pub order: OrderRequest,
    pub refs: OrderRefs,
    /// Any other [version](MarketState::version) at execution gives `MARKET_CHANGED`, as a stale epoch does.
    pub market_version: Option<u64>,
}

/// What an [`Instruction`] does, whichever variant carries it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action<'a> {
    Place(&'a OrderRequest),
    Replace(&'a Replacement),
    Batch(&'a Batch),
    CashOut(&'a CashOut),
}

/// Atomically moves an order's unmatched part to another price, under a new order id.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Replacement {
    pub account: AccountId,
    pub market: MarketId,
    pub order: OrderId,
    /// Decimal odds in hundredths.
    pub price: u32,
    pub reference: Reference,
}

/// Identifies an order instruction. References are scoped to an account and market, and `index` is the position within
/// a batch.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct OrderKey {
    pub account: AccountId,
    pub market: MarketId,
    pub reference: Reference,
    pub index: u16,
}

/// Identifies the order to cancel.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum WhichOrder {
    Id(OrderId),
    /// Also cancels an order that is still being funded.
    Reference(Reference, u16),
}

impl Instruction {
    /// Places an order. Without references or a version it is the variant that every format knows.
    pub fn place(order: OrderRequest, refs: OrderRefs, market_version: Option<u64>) -> Self {
        if refs.is_empty() && market_version.is_none() {
            Self::Place(order)
        } else {
            Self::PlaceWith(Box::new(Placement { order, refs, market_version }))
        }
    }

    pub fn action(&self) -> Action<'_> {
        match self {
            Self::Place(order) => Action::Place(order),
            Self::PlaceWith(placement) => Action::Place(&placement.order),
            Self::Replace(replacement) | Self::ReplaceWith { replacement, .. } => Action::Replace(replacement),
            Self::ReplaceAt(indexed) => Action::Replace(&indexed.replacement),
            Self::Batch(batch) => Action::Batch(batch),
            Self::CashOut(call) => Action::CashOut(call),
        }
    }

    pub fn market_version(&self) -> Option<u64> {
        match self {
            Self::Place(_) | Self::Replace(_) => None,
            Self::PlaceWith(placement) => placement.market_version,
            Self::ReplaceWith { market_version, .. } => Some(*market_version),
            Self::ReplaceAt(indexed) => indexed.market_version,
            Self::Batch(batch) => batch.market_version,
            Self::CashOut(call) => call.market_version,
        }
    }

    /// The references that a single new order brings.
    pub fn refs(&self) -> Option<&OrderRefs> {
        match self {
            Self::PlaceWith(placement) => Some(&placement.refs),
            Self::Place(_)
            | Self::Replace(_)
            | Self::ReplaceWith { .. }
            | Self::ReplaceAt(_)
            | Self::Batch(_)
            | Self::CashOut(_) => None,
        }
    }

    pub fn account(&self) -> AccountId {
        match self.action() {
            Action::Place(order) => order.account,
            Action::Replace(replacement) => replacement.account,
            Action::Batch(batch) => batch.account,
            Action::CashOut(call) => call.account,
        }
    }

    pub fn market(&self) -> MarketId {
        match self.action() {
            Action::Place(order) => order.market,
            Action::Replace(replacement) => replacement.market,
            Action::Batch(batch) => batch.market,
            Action::CashOut(call) => call.market,
        }
    }

    /// The idempotency key and the position within the batch.
    pub fn reference(&self) -> (&Reference, u16) {
        match self.action() {
            Action::Place(order) => (&order.reference, order.index),
            Action::Replace(replacement) => {
                (&replacement.reference, if let Self::ReplaceAt(indexed) = self { indexed.index } else { 0 })
            }
            Action::Batch(batch) => (&batch.reference, 0),
            Action::CashOut(call) => (&call.reference, 0),
        }
    }

    pub fn key(&self) -> OrderKey {
        let (reference, index) = self.reference();
        OrderKey { account: self.account(), market: self.market(), reference: reference.clone(), index }
    }

    /// The number of orders that it creates. They have consecutive indexes, from that of its key. A cash-out counts
    /// as one, because the number of its hedges is known only when it executes.
    pub fn order_count(&self) -> usize {
        if let Self::Batch(batch) = self { batch.orders.len() } else { 1 }
    }

    /// A non-zero hash of the instruction, used to detect a reference that is reused for other content.
    pub fn content(&self) -> u64 {
        content(self)
    }
}

/// A proposal to a cell. Wallet commands go to the account's cell and market commands to the market's; any other cell
/// refuses them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Command {
    /// Idempotent for the same name. A different name gives `ACCOUNT_EXISTS`.
    CreateAccount {
        account: AccountId,
        name: String,
    },
    Deposit {
        account: AccountId,
        amount: Minor,
        reference: Reference,
    },
    /// Debits the available balance, never a margin.
    Withdraw {
        account: AccountId,
        amount: Minor,
        reference: Reference,
    },
    /// Limits the account's total money in markets; `None` removes the limit.
    SetCap {
        account: AccountId,
        cap: Option<Minor>,
        reference: Reference,
    },
    /// Sets the commission discount in basis points. In each market it applies from the account's next funded order.
    SetDiscount {
        account: AccountId,
        discount_bp: u32,
        reference: Reference,
    },
    /// Sends `amount` and the instruction from the wallet to the market's cell. The verdict only confirms the sending;
    /// the market's cell reports the outcome as [`Effect::OrderDecided`] or [`Effect::OrderPending`].
    Fund(Fund),
    /// Cancels all of the account's unmatched orders unless renewed within `timeout_ms`; 0 disarms.
    Heartbeat {
        account: AccountId,
        timeout_ms: u64,
    },
    /// Cancels the account's unmatched orders in all markets of all cells.
    CancelEverywhere {
        account: AccountId,
    },

    // Market commands.
    CreateMarket {
        definition: Box<MarketDefinition>,
        reference: Reference,
    },
    Open {
        market: MarketId,
    },
    Suspend {
        market: MarketId,
    },
    TurnInPlay {
        market: MarketId,
        bet_delay_s: u16,
    },
    /// Executes an instruction with the margin already in the market. If that is too little, the verdict is
    /// [`Verdict::NeedsFunds`], which is not stored.
    Execute {
        instruction: Instruction,
        admission: Admission,
    },
    /// Takes `reduction` off the unmatched size, or cancels all of it. Set `in_funding` if the order may be in transit
    /// from the wallet: an unknown reference then leaves a tombstone, which refuses the order on arrival.
    Cancel {
        account: AccountId,
        market: MarketId,
        which: WhichOrder,
        reduction: Option<Minor>,
        in_funding: bool,
    },
    /// Cancels the account's unmatched orders in one market, including those still being funded.
    CancelAll {
        account: AccountId,
        market: MarketId,
    },
    SetPersistence {
        account: AccountId,
        market: MarketId,
        order: OrderId,
        persistence: Persistence,
    },
    RemoveRunner {
        market: MarketId,
        runner: RunnerId,
        factor: u32,
        reference: Reference,
    },
    /// Starts a settlement. [`Effect::Settled`] reports its completion.
    Settle {
        market: MarketId,
        result: MarketResult,
        reference: Reference,
    },
    Resettle {
        market: MarketId,
        result: MarketResult,
        reference: Reference,
    },
    Finalise {
        market: MarketId,
    },

    // Commands for any cell, and later additions.
    /// Starts or joins the audit with this number; see [`Effect::Audited`].
    Marker {
        audit: u64,
    },
    /// Upgrades the cell to this format, if it is newer; see [`super::format`].
    Raise {
        format: u16,
    },

    /// The successor of [`Command::CreateMarket`], [from format 11 on](super::format::MARKET_OPTIONS).
    CreateMarketWith {
        definition: Box<MarketDefinition>,
        options: MarketOptions,
        /// The leader's setting. A retry under another leader may carry another value and is still the same call.
        default_non_runners: NonRunners,
        reference: Reference,
    },
    /// Drops the journal's closed volumes whose records are all older than `before`. Once the ledger log is open,
    /// this gives `WRONG_STATE`.
    TrimJournal {
        before: Stamp,
    },
    /// Creates or replaces an event's record. Before format 11, this and `UpdateMarket` give `WRONG_STATE`.
    PutEvent {
        event: Box<Event>,
        reference: Reference,
    },
    /// Leaves the epoch unchanged.
    UpdateMarket {
        market: MarketId,
        update: Box<MarketUpdate>,
        reference: Reference,
    },
    Amend(Box<Amendments>),
    /// As `Heartbeat`, with [`Verdict::Heartbeat`]. A retry has the same `nonce`.
    RenewHeartbeat {
        account: AccountId,
        timeout_ms: u64,
        nonce: u64,
    },
    /// Suspends the market and starts the auctions for its starting prices.
    Reconcile {
        market: MarketId,
    },
    /// Before format 11, this gives `WRONG_STATE`.
    Login(Box<LoginCommand>),
    /// Runs an administrative command and records it, or stores it for approval. Before format 11, this gives
    /// `WRONG_STATE`.
    By(Box<Attributed>),
    /// Outside [`Command::By`], this gives `WRONG_STATE`.
    Admin(Box<AdminCommand>),
    Decide(Box<Decision>),
    /// Before format 11, this and `OpenCase` give `WRONG_STATE`.
    Protect {
        account: AccountId,
        change: ProtectionChange,
    },
    /// Goes to the subject's cell. A repeat returns the case that exists.
    OpenCase {
        actor: Actor,
        finding: Box<Finding>,
    },
    /// Opens the [ledger log](super::oversight::ledger_log). An open log keeps its secret. Before format 11, or on a journal that
    /// was trimmed, this gives `WRONG_STATE`.
    OpenLog {
        secret: SaltSecret,
    },
    /// Before format 11, this gives `WRONG_STATE`.
    Sportsbook(Box<BookCommand>),
    /// Goes to the account's cell. Before format 11, this gives `WRONG_STATE`.
    Payment(Box<PaymentCommand>),
    /// As [`Command::CreateMarketWith`], for a market with a [firm delay](DelayRules::firm). Before format 12, this and
    /// `SetDelayRules` give `WRONG_STATE`.
    CreateFirmMarket {
        definition: Box<MarketDefinition>,
        options: MarketOptions,
        default_non_runners: NonRunners,
        reference: Reference,
    },
    SetDelayRules {
        market: MarketId,
        rules: DelayRules,
    },
    /// Takes the next step of a settlement, a review of tickets or filing before its deadline. Before format 12, this
    /// gives `WRONG_STATE`.
    Step,
    /// Goes to the event's cell. Before format 12, this gives `WRONG_STATE`.
    Match {
        call: Box<MatchCall>,
        /// The leader's setting for the delay of new markets.
        is_firm: bool,
    },
    /// Goes to the cell of its market, ticket or debtor. Before format 12, this gives `WRONG_STATE`.
    Correct(Box<Correction>),
    /// Runs the command, and lets the first results that it gives rest for so many seconds. Without this, a result counts
    /// as confirmed. Before format 13, this and the next give `WRONG_STATE`.
    Resting {
        rest_s: u32,
        command: Box<Self>,
    },
    /// Runs a command that prices a match. It is [`Verdict::Busy`] if other prices have changed since the test. Without
    /// a test, new prices end all others of the match.
    Tested {
        test: Box<PriceTest>,
        command: Box<Self>,
    },
}

impl Command {
    /// The command without its actor, its rest and its test.
    pub fn bare(&self) -> &Self {
        match self {
            Self::By(attributed) => attributed.command.bare(),
            Self::Resting { command, .. } | Self::Tested { command, .. } => command.bare(),
            command => command,
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fund {
    pub instruction: Instruction,
    pub admission: Admission,
    /// Starts at 1. [`Effect::OrderPending`] reports an attempt that fell short.
    pub attempt: u8,
    /// What the wallet is to pay. It may be zero [from format 8 on](super::format::FUNDING_OF_NOTHING).
    pub amount: Minor,
}

/// A cell's answer to a command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict {
    Done,
    Refused(Refusal),
    /// The stream to the market's cell is congested, or a test of prices is out of date. Nothing changed and no verdict is stored.
    Busy,
    /// The receipt of a deposit, withdrawal, cap or discount. Retries get the original receipt.
    Wallet(WalletReceipt),
    MarketCreated(MarketId),
    /// For `Fund`: the instruction was sent, or already applied if the market is in this cell.
    Funding,
    /// For `Execute`: the order right after its initial matching.
    Accepted(OrderView),
    /// For `Execute`: the wallet must first supply this amount. Not stored.
    NeedsFunds(Minor),
    /// For `Execute`: the instruction is already pending, and lacks `short` after funding number `attempt`.
    Pending {
        short: Minor,
        attempt: u8,
    },
    /// For `Cancel`: the cancelled size and the money released. The wallet's cell emits [`Effect::Credited`] when that
    /// money arrives.
    Cancelled {
        order: Option<OrderId>,
        cancelled: Minor,
        released: Minor,
    },
    /// For `CancelAll`.
    CancelledAll {
        orders: Vec<(OrderId, Minor)>,
        released: Minor,
    },
    /// For `SetPersistence`.
    Order(OrderView),
    /// For `Amend`: the size that each change cancelled, and the money that the cancels released.
    Amended {
        outcomes: Vec<Result<Minor, Refusal>>,
        released: Minor,
    },
    /// For `RenewHeartbeat`: the last expiry, unless another renewal has reported it.
    Heartbeat {
        expired_at: Option<Stamp>,
    },
    Login(LoginOutcome),
    /// For `By`: the command waits for a second person. Not stored under its reference.
    ApprovalRequired(ApprovalId),
    /// For `Decide`.
    Decided(Box<Approval>),
    /// The actor lacks the role, or the credential has ended. Nothing changed.
    Forbidden,
    /// For `OpenCase`.
    Case(Box<Case>),
    /// For [`BookCommand::Place`]. [`Cell::ticket`](super::cell::Cell::ticket) has its state.
    Ticket(TicketId),
    /// For `Execute`: the instruction waits in a firm delay until this time. [`Effect::OrderDecided`] follows.
    Delayed(Stamp),
}

/// A message between cells. The receiver can always apply it, so no business rule blocks a stream.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Message {
    /// Wallet to market: money and the instruction it is for.
    Funded(Funded),
    /// Market to wallets: releases, refunds and payouts.
    Credits {
        market: MarketId,
        lines: Vec<CreditLine>,
    },
    /// Market to wallets: forced debits. In transit they count as negative amounts.
    Collect {
        market: MarketId,
        lines: Vec<CollectLine>,
    },
    /// Wallet to market: a heartbeat expired, or the account requested a cluster-wide cancel-all.
    CancelAll {
        account: AccountId,
        market: MarketId,
    },
    /// Market to wallets: these accounts have permanently left the market.
    Left {
        market: MarketId,
        accounts: Vec<AccountId>,
    },
    /// The cut of an audit in this stream.
    Marker {
        audit: u64,
    },
    /// Wallet to every other cell: refuse all of the account's orders that are admitted but undecided. Markets that the
    /// account has entered also get [`Message::CancelAll`].
    CancelTakenIn {
        account: AccountId,
    },
    /// Wallet to market, [from format 9 on](super::format::WALLET_TELLS_ITS_MEANS): an instruction that it could not
    /// pay for, and the account's [means](super::money::wallet::Wallet::means) at that moment.
    Unpaid {
        funded: Funded,
        means: Minor,
    },
    /// The [cell of the staff](super::oversight::admin::HOME) to every other cell.
    Policy(Policy),
    /// Wallet to every other cell.
    Standing {
        account: AccountId,
        standing: Standing,
    },
    /// Wallet to every other cell: refuse the account's orders before this time.
    Barred {
        account: AccountId,
        until: Stamp,
    },
    /// Between a ticket's cell and those of its legs.
    Sportsbook(Box<BookMessage>),
    /// An erased account's cell to that of one of its hashes: its user name, or its name and date of birth.
    Forget {
        key: super::oversight::login::NameKey,
        account: AccountId,
    },
    /// An account's cell to all others, when its identity begins or ceases to keep it from betting.
    Unverified {
        account: AccountId,
        is_stopped: bool,
    },
    Correction(Box<CorrectionMessage>),
    /// From format 13 on. It raises its receiver to that format.
    Oversight(Box<Oversight>),
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Oversight {
    /// From the home cell.
    Rules(Policy, Safeguards),
    /// For the home cell: what has run of a claim.
    Counted(Claim),
    Link(LinkMessage),
    /// For a market's cell: accepted tickets with this total stake depend on the market.
    Staked(MarketId, Minor),
}

impl From<Oversight> for Message {
    fn from(message: Oversight) -> Self {
        Self::Oversight(Box::new(message))
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Funded {
    pub instruction: Instruction,
    pub admission: Admission,
    pub attempt: u8,
    /// Zero when the wallet could not pay.
    pub amount: Minor,
    /// Why the wallet could not pay. The market's cell may still accept the order.
    pub refusal: Option<Refusal>,
    /// The account's discount on commission, in basis points, as the wallet knows it now.
    pub discount_bp: u32,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CreditLine {
    pub account: AccountId,
    pub amount: Minor,
    pub kind: CreditKind,
    /// The decrease of the account's money in the market: the amount of a release, or the whole margin at settlement,
    /// regardless of the payout.
    pub left_market: Minor,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum CreditKind {
    /// Margin that is no longer needed.
    Release,
    /// Funding that was not needed, or whose instruction was refused.
    Return,
    Settlement,
    /// A resettlement's difference.
    Correction,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CollectLine {
    pub account: AccountId,
    pub amount: Minor,
    pub kind: CollectKind,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum CollectKind {
    /// A removal raised the exposure; the money is in the market's margin.
    NonRunner,
    /// A resettlement's difference.
    Correction,
    /// As the two above, while the market holds gains until the wallet reports the amount as paid.
    AwaitedMargin,
    AwaitedLoss,
}

impl CollectKind {
    pub(crate) fn is_margin(self) -> bool {
        matches!(self, Self::NonRunner | Self::AwaitedMargin)
    }
}

/// An event emitted by applying an entry. Every replica emits the same effects, in log order. Nodes build their cells
/// [for clients](super::cell::Cell::for_clients), which omits [`Order`](Effect::Order), [`Credited`](Effect::Credited)
/// and [`Posted`](Effect::Posted).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Effect {
    /// An instruction was decided by a funding, an execute, a cancel or expiry. Emitted again for each retry.
    ///
    /// `content` is the [`Instruction::content`] being answered, which tells apart two callers that used the same
    /// reference. It is 0 for a tombstone, where only the reference is known.
    OrderDecided {
        key: OrderKey,
        content: u64,
        outcome: Result<OrderView, Refusal>,
    },
    /// An instruction is pending until funding number `attempt + 1` brings `short`.
    OrderPending {
        key: OrderKey,
        content: u64,
        short: Minor,
        attempt: u8,
    },
    /// An order changed (matched, cancelled, lapsed, voided).
    Order {
        account: AccountId,
        order: OrderView,
    },
    /// A market's book or state changed.
    Market(MarketDelta),
    /// A settlement (version 1) or resettlement (2, …) has been paid out.
    Settled {
        market: MarketId,
        version: u32,
    },
    /// Money of this market has reached the wallet, or been collected from it.
    Credited {
        account: AccountId,
        market: MarketId,
    },
    HeartbeatExpired {
        account: AccountId,
    },
    /// The postings of one command, message or deadline.
    Posted(Vec<Posting>),
    /// This cell's part of an audit is complete.
    Audited(AuditPart),
    /// A market's version rose. The next effect is the [`Effect::Market`] with the same sequence.
    Redefined(Box<MarketState>),
    /// An instruction has its money, and waits in a firm delay until `due`. Emitted again for each retry.
    OrderDelayed {
        key: OrderKey,
        content: u64,
        due: Stamp,
    },
}

/// A cell's part of the cut: the parts of all cells add up to zero.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AuditPart {
    pub audit: u64,
    pub cell: CellId,
    /// The cell's totals at the cut, excluding money in transit.
    pub totals: Totals,
    /// The cell's ledger checkpoint at the cut.
    pub checkpoint: Checkpoint,
    /// Money in transit to this cell at the cut. Collections count as negative.
    pub in_flight: i128,
}

impl AuditPart {
    /// This cell's contribution to the sum over all cells, which must be zero.
    pub fn sum(&self) -> i128 {
        self.totals.sum() + self.in_flight
    }
}
