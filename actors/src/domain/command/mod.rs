//! A cell's inputs and outputs: [`Command`], [`Verdict`], [`Message`] and [`Effect`]. These are plain data;
//! [`super::cell`] implements them.
//!
//! Commands and messages are stored in the log and sent between nodes. Only append variants, and never add a field, or
//! existing data becomes unreadable. A new variant must not be used until all nodes support it; see [`super::past::format`].

mod admin;
mod approval;
mod effect;
mod message;

use serde::{Deserialize, Serialize};
use stakehold_raft::machine::Stamp;

pub(crate) use self::approval::Approvals;
pub use self::{
    admin::{AdminCommand, Attributed, Decision},
    approval::{APPROVAL_MS, Approval, UNOPPOSED_MS},
    effect::Effect,
    message::{Message, Oversight},
};
use crate::domain::{
    corrections::Correction,
    customers::{
        cases::{Case, Finding},
        login::{Asker, LoginAction, LoginCommand, LoginOutcome},
        protection::ProtectionChange,
    },
    ledger::log::SaltSecret,
    listing::{
        catalogue::MarketUpdate,
        events::Event,
        options::{MarketOptions, NonRunners},
    },
    matches::MatchCall,
    ordering::fundings::Fundings,
    ordering::{
        batch::{Amended, Amendments},
        delay::DelayRules,
        instruction::{Admission, Fund, Instruction, WhichOrder},
    },
    payments::PaymentCommand,
    sportsbook::{BookCommand, PriceTest},
    types::{
        AccountId, Actor, ApprovalId, MarketDefinition, MarketId, MarketResult, Minor, OrderId, OrderView, Persistence,
        Reference, Refusal, RunnerId, TicketId,
    },
    wallet::views::WalletReceipt,
};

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
    /// Upgrades the cell to this format, if it is newer; see [`super::past::format`].
    Raise {
        format: u16,
    },

    /// The successor of [`Command::CreateMarket`], [from format 11 on](super::rules::Rules::market_options).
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
    /// Opens the [ledger log](super::ledger::log). An open log keeps its secret. Before format 11, or on a journal that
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
    /// For a wallet's cell: pays these as one if it can, and otherwise one by one. Before format 13 it gives `WRONG_STATE`.
    FundAll(Fundings),
}

impl Command {
    pub fn fundings(&self) -> &[Fund] {
        match self {
            Self::Fund(fund) => std::slice::from_ref(fund),
            Self::FundAll(funds) => funds,
            _ => &[],
        }
    }

    /// The command without its actor, its rest and its test.
    pub fn bare(&self) -> &Self {
        match self {
            Self::By(attributed) => attributed.command.bare(),
            Self::Resting { command, .. } | Self::Tested { command, .. } => command.bare(),
            command => command,
        }
    }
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
    /// For [`BookCommand::Place`]. [`Sportsbook::ticket`](super::sportsbook::Sportsbook::ticket) has its state.
    Ticket(TicketId),
    /// For `Execute`: the instruction waits in a firm delay until this time. [`Effect::OrderDecided`] follows.
    Delayed(Stamp),
}

impl From<Amended> for Verdict {
    fn from((outcomes, released): Amended) -> Self {
        Self::Amended { outcomes, released }
    }
}

/// Decides how much of a leader's capacity a command may use.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Priority {
    /// Any client can cause these, so they are shed first.
    Login,
    NewOrder,
    /// Holds capacity for one commit, while its order holds capacity in the market's cell.
    Funding,
    Other,
    /// Operator commands, such as a suspension. They have a reserve of their own.
    Operator,
}

impl Priority {
    pub fn of(command: &Command) -> Self {
        match command {
            Command::Execute { .. } => Self::NewOrder,
            Command::Fund(_) | Command::FundAll(_) => Self::Funding,
            Command::Login(login) => match (&login.asker, &login.action) {
                (Asker::Admin { .. }, _) => Self::Operator,
                // Shedding `Finish` would leave a correct password counted as a failure. The others revoke something.
                (
                    _,
                    LoginAction::Pause { .. }
                    | LoginAction::Finish { .. }
                    | LoginAction::End { .. }
                    | LoginAction::EndSessions { .. }
                    | LoginAction::RemoveKey { .. },
                ) => Self::Other,
                (Asker::Node | Asker::Token | Asker::Session(_), _) => Self::Login,
            },
            Command::By(_) | Command::Resting { .. } | Command::Tested { .. } => Self::of(command.bare()),
            Command::Sportsbook(command) => match **command {
                BookCommand::Place(_) | BookCommand::Hold(_) => Self::NewOrder,
                BookCommand::Confirm(_) => Self::Other,
                BookCommand::SetTerms(_)
                | BookCommand::SetOffer { .. }
                | BookCommand::SetOdds { .. }
                | BookCommand::SetMatchOdds { .. } => Self::Operator,
            },
            Command::Withdraw { .. }
            | Command::Payment(_)
            | Command::Heartbeat { .. }
            | Command::RenewHeartbeat { .. }
            | Command::Amend(_)
            | Command::CancelEverywhere { .. }
            | Command::Cancel { .. }
            | Command::CancelAll { .. }
            | Command::Protect { .. }
            | Command::SetPersistence { .. } => Self::Other,
            Command::CreateAccount { .. }
            | Command::Deposit { .. }
            | Command::SetCap { .. }
            | Command::SetDiscount { .. }
            | Command::CreateMarket { .. }
            | Command::CreateMarketWith { .. }
            | Command::CreateFirmMarket { .. }
            | Command::SetDelayRules { .. }
            | Command::Match { .. }
            | Command::PutEvent { .. }
            | Command::UpdateMarket { .. }
            | Command::Open { .. }
            | Command::Suspend { .. }
            | Command::TurnInPlay { .. }
            | Command::RemoveRunner { .. }
            | Command::Settle { .. }
            | Command::Resettle { .. }
            | Command::Reconcile { .. }
            | Command::Finalise { .. }
            | Command::Marker { .. }
            | Command::TrimJournal { .. }
            | Command::Step
            | Command::Correct(_)
            | Command::OpenLog { .. }
            | Command::Admin(_)
            | Command::Decide(_)
            | Command::OpenCase { .. }
            | Command::Raise { .. } => Self::Operator,
        }
    }
}
