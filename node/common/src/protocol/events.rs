//! The event stream as both transports see it: what a reader selects, what it receives, and why it may fail.

use std::str::FromStr;

use serde::{Deserialize, Serialize};
use stakehold_actors::{api::ApiError, domain::records::Record};
use stakehold_raft::{CellId, journal::Position};

/// A journal record and its place.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Event {
    pub cell: CellId,
    pub position: Position,
    pub record: Record,
}

/// Which events to follow. The default is all that concern the caller, from now on.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Selection {
    /// `now`, `start`, or a cursor from an earlier stream.
    pub cursor: Option<String>,
    /// Empty selects all types for the operator, and all but the [public](EventType::is_public) ones for an account.
    pub types: Vec<EventType>,
    /// Empty selects the cursor's cells, or else all.
    pub cells: Vec<CellId>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum EventType {
    Open,
    Post,
    Order,
    Fill,
    Market,
    Event,
    Account,
    Cut,
    Act,
    Login,
    Limit,
    Case,
    Payment,
    CashOut,
    Ticket,
    Void,
}

impl EventType {
    pub const ALL: [Self; 16] = [
        Self::Open,
        Self::Post,
        Self::Order,
        Self::Fill,
        Self::Market,
        Self::Event,
        Self::Account,
        Self::Cut,
        Self::Act,
        Self::Login,
        Self::Limit,
        Self::Case,
        Self::Payment,
        Self::CashOut,
        Self::Ticket,
        Self::Void,
    ];

    pub fn of(record: &Record) -> Self {
        match record {
            Record::Open { .. } | Record::Balances(_) => Self::Open,
            Record::Post(_) => Self::Post,
            Record::Order { .. } => Self::Order,
            Record::Fill(_) => Self::Fill,
            Record::Market(_) => Self::Market,
            Record::Event(_) => Self::Event,
            Record::Account { .. } => Self::Account,
            Record::Cut { .. } => Self::Cut,
            Record::Act(_) => Self::Act,
            Record::Login { .. } => Self::Login,
            Record::Limit { .. } => Self::Limit,
            Record::Case(_) => Self::Case,
            Record::Payment { .. } => Self::Payment,
            Record::CashOut(_) => Self::CashOut,
            Record::Ticket(_) => Self::Ticket,
            Record::Void { .. } => Self::Void,
        }
    }

    pub fn name(self) -> &'static str {
        match self {
            Self::Open => "open",
            Self::Post => "post",
            Self::Order => "order",
            Self::Fill => "fill",
            Self::Market => "market",
            Self::Event => "event",
            Self::Account => "account",
            Self::Cut => "cut",
            Self::Act => "act",
            Self::Login => "login",
            Self::Limit => "limit",
            Self::Case => "case",
            Self::Payment => "payment",
            Self::CashOut => "cash_out",
            Self::Ticket => "ticket",
            Self::Void => "void",
        }
    }

    /// Whether every account may read events of this type.
    pub fn is_public(self) -> bool {
        matches!(self, Self::Market | Self::Event)
    }
}

impl FromStr for EventType {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        Self::ALL.into_iter().find(|kind| kind.name().eq_ignore_ascii_case(text)).ok_or_else(|| {
            format!("There is no event type `{text}`; choose from `{}`.", Self::ALL.map(Self::name).join("`, `"))
        })
    }
}

/// Why an event stream was rejected or has ended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum EventsError {
    #[error(transparent)]
    Api(#[from] ApiError),
    #[error("This is not a cursor; pass the whole id of an event, `start` or `now`.")]
    InvalidCursor,
    /// `oldest` is the given cursor, advanced past the dropped events.
    #[error("Events after this cursor were trimmed from the journal; resume from the oldest cursor to accept the gap.")]
    Trimmed { oldest: String },
    #[error("This cursor belongs to another cluster; begin again with `start` or `now`.")]
    ForeignCluster,
    #[error("This cursor does not fit the history of cell {}, as after a restore; begin again with `start` or `now`.", .0.0)]
    Mismatch(CellId),
    #[error("Cell {} has no journal before format 11; finish the upgrade of all nodes.", .0.0)]
    NotUpgraded(CellId),
}
