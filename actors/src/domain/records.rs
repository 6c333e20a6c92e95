//! The records of a cell's [journal](stakehold_raft::journal): everything that the cell commits, in order.
//!
//! Records are stored as postcard, possibly for good. Append variants only, and keep personal names and addresses out,
//! since a record cannot be erased.

use serde::{Deserialize, Serialize};
use stakehold_raft::{journal::Journal, machine::Stamp, plain};

use crate::domain::{
    acts::Act,
    customers::{cases::Case, login::LoginKind, protection::ProtectionEvent},
    ledger::{Account, Checkpoint, Posting},
    listing::{catalogue::MarketState, events::Event},
    ordering::{
        cash_out::CashOutRecord,
        order_details::{LapseReason, OrderRefs},
        starting_price::SpTerms,
    },
    payments::PaymentKind,
    reads::{fills::Fill, views::Few},
    sportsbook::Ticket,
    types::{AccountId, Minor, OrderView, Reference},
};

/// Postings or balances per record.
pub const LINES_MAX: usize = 256;

/// One entry of the journal. A market operation writes its fills, then the changed orders, then the market if its
/// definition changed. The postings of a command, message or deadline come last.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Record {
    /// The journal's first record: the ledger that later postings extend, and the sum of its transit accounts.
    Open {
        checkpoint: Checkpoint,
        transit: i128,
    },
    /// Follows [`Record::Open`] with all other balances that are not zero.
    Balances(Vec<(Account, i128)>),
    Post(Few<Posting>),
    /// An order's state after a change.
    Order {
        account: AccountId,
        order: OrderView,
        refs: OrderRefs,
        lapse_reason: Option<LapseReason>,
        sp: Option<SpTerms>,
    },
    /// One side of a match. The taker's record comes first, and the maker's directly after it. The house's side
    /// of a cross-match has no record.
    Fill(Fill),
    /// A market's state at its creation, when the journal opens (unless it is final), and at each new version.
    Market(Box<MarketState>),
    /// An account's settings after its creation or a change.
    Account {
        account: AccountId,
        cap: Option<Minor>,
        discount_bp: u32,
    },
    /// An audit's marker. The postings before it, in all cells, form a consistent cut.
    Cut {
        audit: u64,
        checkpoint: Checkpoint,
    },
    /// An event's record after a change.
    Event(Box<Event>),
    /// An administrative act, a proposal of one, or the end of a proposal.
    Act(Box<Act>),
    /// An account has logged in, or its credentials have changed.
    Login {
        account: AccountId,
        kind: LoginKind,
        /// For a login: the account has logged in before with this password, but not lately from this network.
        new_network: bool,
    },
    /// A change of an account's limits, time-out or exclusion.
    Limit {
        account: AccountId,
        event: ProtectionEvent,
    },
    /// A case when it is opened, and after each review.
    Case(Box<Case>),
    /// A deposit, a withdrawal, or a later step of one. Its postings follow. Through a provider, the reference is the
    /// [payment's id](super::payments::PaymentId).
    Payment {
        account: AccountId,
        kind: PaymentKind,
        amount: Minor,
        reference: Reference,
    },
    CashOut(Box<CashOutRecord>),
    /// A ticket when it is accepted, when its stake returns after a refusal, and when a leg's result changes.
    Ticket(Box<Ticket>),
    /// One side of a match that a correction has voided, as its [`Record::Fill`] had it.
    Void {
        fill: Fill,
        correction: u64,
    },
}

/// A volume and its last record must fit in one mesh frame, which can be set as low as 3 MiB.
const VOLUME_BYTES: usize = 2 << 20;

/// A journal and the size at which its volumes close.
#[derive(Clone, Debug)]
pub(crate) struct Recorder {
    pub journal: Journal,
    pub volume_bytes: usize,
}

impl Default for Recorder {
    fn default() -> Self {
        Self { journal: Journal::default(), volume_bytes: VOLUME_BYTES }
    }
}

impl Recorder {
    pub(crate) fn append(&mut self, at: Stamp, record: &Record) {
        self.journal.append(at, record, self.volume_bytes);
    }

    /// Appends a [`Record::Post`]. `encoded` sees the bytes of each posting, so that they need not be encoded twice.
    pub(crate) fn append_postings(&mut self, at: Stamp, postings: &[Posting], mut encoded: impl FnMut(&[u8])) {
        const POST: u8 = 2;
        let write = |volume| {
            postings.iter().fold(plain::write(&(POST, postings.len()), volume), |volume, posting| {
                let start = volume.len();
                let volume = plain::write(posting, volume);
                encoded(&volume[start..]);
                volume
            })
        };
        self.journal.append_with(at, write, self.volume_bytes);
    }
}
