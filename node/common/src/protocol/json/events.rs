//! Journal records as JSON. The text depends only on the record, so every node sends the same bytes.

use serde::{Deserialize, Serialize};
use stakehold_actors::domain::{
    customers::login::LoginKind,
    ledger,
    payments::PaymentKind,
    reads::fills::{Fill, FillKind},
    records::Record,
    types::{AccountId, MarketId, Minor, OrderId, Provider, RunnerId, Side},
};
use utoipa::ToSchema;

use super::{
    acts::ActRecord, cases::Case, cash_out::CashOutEvent, catalogue::CatalogueEvent, markets::Market, mirror, named,
    orders::Order, protection::LimitEvent, tickets::Ticket,
};
use crate::protocol::events::Event;

/// One record of a cell's journal.
#[derive(Clone, Debug, Serialize, ToSchema)]
pub struct JournalEvent {
    pub cell: u16,
    /// Rises by one with each of the cell's records, from 1.
    pub sequence: u64,
    pub at: u64,
    #[serde(flatten)]
    pub content: EventContent,
}

#[derive(Clone, Debug, Serialize, ToSchema)]
#[serde(tag = "type", content = "data", rename_all = "lowercase")]
#[non_exhaustive]
pub enum EventContent {
    /// The ledger when the journal began.
    Open {
        balances: Vec<LedgerBalance>,
        /// Only in the first record.
        #[serde(skip_serializing_if = "Option::is_none")]
        checkpoint: Option<LedgerCheckpoint>,
        /// Only in the first record: all money sent to other cells, minus all received.
        #[serde(skip_serializing_if = "Option::is_none")]
        transit: Option<i128>,
    },
    /// Money has moved.
    Post { postings: Vec<LedgerPosting> },
    /// An order after a change.
    Order(Box<Order>),
    /// One side of a match.
    Fill(FillEvent),
    /// A market at each version.
    Market(Box<Market>),
    /// A sporting event after a change.
    Event(Box<CatalogueEvent>),
    /// An account after its creation or a change of its settings.
    Account { account: u64, cap: Option<i64>, discount_bp: u32 },
    /// An audit's marker. The postings before it, in all cells, form a consistent cut.
    Cut { audit: u64, checkpoint: LedgerCheckpoint },
    /// An administrative act.
    Act(Box<ActRecord>),
    /// An account has logged in, or its credentials have changed.
    Login {
        account: u64,
        #[schema(value_type = named::LoginKind)]
        kind: LoginKind,
        /// Whether a login came from none of the networks of the last logins.
        new_network: bool,
    },
    /// A change of an account's limits, time-out or exclusion.
    Limit(LimitEvent),
    /// A case when it is opened, and after each review.
    Case(Box<Case>),
    /// A deposit, a withdrawal, or a later step of one.
    Payment {
        account: u64,
        #[schema(value_type = named::PaymentKind)]
        kind: PaymentKind,
        amount: i64,
        reference: String,
    },
    /// An accepted cash-out, after its fills and orders.
    #[serde(rename = "cash_out")]
    CashOut(CashOutEvent),
    /// A ticket when it is accepted, when its stake returns after a refusal, and when a leg's result changes.
    Ticket(Box<Ticket>),
    /// One side of a match that a correction has voided.
    Void { fill: FillEvent, correction: u64 },
}

mirror! {
    FillEvent = Fill {
        #[schema(value_type = u64)]
        account: AccountId,
        #[schema(value_type = u64)]
        market: MarketId,
        #[schema(value_type = u64)]
        runner: RunnerId,
        /// With `market` and `runner`, the id of the match.
        position: u32,
        #[schema(value_type = u64)]
        order: OrderId,
        #[schema(value_type = named::Side)]
        side: Side,
        price: u32,
        #[schema(value_type = i64)]
        size: Minor,
        /// Whether this side's order was the incoming one.
        taker: bool,
        #[schema(value_type = named::FillKind)]
        kind: FillKind,
    }
}

/// `amount` leaves `debit` and arrives at `credit`.
#[derive(Clone, Copy, Debug, Serialize, Deserialize, ToSchema)]
pub struct LedgerPosting {
    pub debit: LedgerAccount,
    pub credit: LedgerAccount,
    pub amount: i64,
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize, ToSchema)]
pub struct LedgerBalance {
    pub of: LedgerAccount,
    pub amount: i128,
}

/// The number of a cell's postings, and their hash in hexadecimal.
#[derive(Clone, Debug, Serialize, ToSchema)]
pub struct LedgerCheckpoint {
    pub postings: u64,
    pub hash: String,
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize, ToSchema)]
#[serde(tag = "kind", rename_all = "lowercase")]
pub enum LedgerAccount {
    External,
    Wallet {
        account: u64,
    },
    Owed {
        account: u64,
    },
    Margin {
        market: u64,
        account: u64,
    },
    Held {
        market: u64,
        account: u64,
    },
    Clearing {
        market: u64,
    },
    Commission,
    Rounding,
    Transit {
        from: u16,
        to: u16,
    },
    Cross,
    Ticket {
        ticket: u64,
        account: u64,
    },
    Book,
    Provider {
        #[schema(value_type = named::Provider)]
        provider: Provider,
    },
    Payout {
        account: u64,
    },
}

impl From<Event> for JournalEvent {
    fn from(Event { cell, position, record }: Event) -> Self {
        Self { cell: cell.0, sequence: position.sequence, at: position.at, content: record.into() }
    }
}

impl From<Record> for EventContent {
    fn from(record: Record) -> Self {
        match record {
            Record::Open { checkpoint, transit } => {
                Self::Open { balances: Vec::new(), checkpoint: Some(checkpoint.into()), transit: Some(transit) }
            }
            Record::Balances(all) => {
                let balances = all.into_iter().map(|(of, amount)| LedgerBalance { of: of.into(), amount }).collect();
                Self::Open { balances, checkpoint: None, transit: None }
            }
            Record::Post(postings) => Self::Post { postings: postings.into_iter().map(Into::into).collect() },
            Record::Order { account, order, refs, lapse_reason, sp } => Self::Order(Box::new(Order {
                sp: sp.map(Into::into),
                ..Order::recorded(account, order, refs, lapse_reason)
            })),
            Record::Fill(fill) => Self::Fill(fill.into()),
            Record::Void { fill, correction } => Self::Void { fill: fill.into(), correction },
            Record::Market(state) => Self::Market(Box::new((*state).into())),
            Record::Event(event) => Self::Event(Box::new((*event).into())),
            Record::Account { account, cap, discount_bp } => {
                Self::Account { account: account.0, cap: cap.map(|cap| cap.0), discount_bp }
            }
            Record::Cut { audit, checkpoint } => Self::Cut { audit, checkpoint: checkpoint.into() },
            Record::Act(act) => Self::Act(Box::new((*act).into())),
            Record::Login { account, kind, new_network } => Self::Login { account: account.0, kind, new_network },
            Record::Limit { account, event } => Self::Limit(LimitEvent::new(account, event)),
            Record::Case(case) => Self::Case(Box::new(Case::recorded(*case))),
            Record::CashOut(record) => Self::CashOut((*record).into()),
            Record::Ticket(ticket) => Self::Ticket(Box::new((*ticket).into())),
            Record::Payment { account, kind, amount, reference } => {
                Self::Payment { account: account.0, kind, amount: amount.0, reference: reference.as_str().into() }
            }
        }
    }
}

impl From<ledger::Posting> for LedgerPosting {
    fn from(ledger::Posting { debit, credit, amount }: ledger::Posting) -> Self {
        Self { debit: debit.into(), credit: credit.into(), amount: amount.0 }
    }
}

impl From<ledger::Checkpoint> for LedgerCheckpoint {
    fn from(checkpoint: ledger::Checkpoint) -> Self {
        Self { postings: checkpoint.postings, hash: checkpoint.hex() }
    }
}

impl From<ledger::Account> for LedgerAccount {
    fn from(account: ledger::Account) -> Self {
        use ledger::Account as A;
        match account {
            A::Provider(provider) => Self::Provider { provider },
            A::Payout(AccountId(account)) => Self::Payout { account },
            A::External => Self::External,
            A::Wallet(AccountId(account)) => Self::Wallet { account },
            A::Owed(AccountId(account)) => Self::Owed { account },
            A::Margin(MarketId(market), AccountId(account)) => Self::Margin { market, account },
            A::Held(MarketId(market), AccountId(account)) => Self::Held { market, account },
            A::Clearing(MarketId(market)) => Self::Clearing { market },
            A::Commission => Self::Commission,
            A::Rounding => Self::Rounding,
            A::Cross => Self::Cross,
            A::Ticket(ticket, AccountId(account)) => Self::Ticket { ticket: ticket.0, account },
            A::Book => Self::Book,
            A::Transit { from, to } => Self::Transit { from: from.0, to: to.0 },
        }
    }
}
