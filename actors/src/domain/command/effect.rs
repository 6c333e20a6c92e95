//! What a cell tells its observers.

use serde::{Deserialize, Serialize};
use stakehold_raft::machine::Stamp;

use crate::domain::{
    ledger::{Posting, audit::AuditPart},
    listing::catalogue::MarketState,
    ordering::instruction::OrderKey,
    reads::views::MarketDelta,
    types::{AccountId, MarketId, Minor, OrderView, Refusal},
};

/// An event emitted by applying an entry. Every replica emits the same effects, in log order. Nodes build their cells
/// [for clients](crate::domain::cell::Cell::for_clients), which omits [`Order`](Effect::Order), [`Credited`](Effect::Credited)
/// and [`Posted`](Effect::Posted).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Effect {
    /// An instruction was decided by a funding, an execute, a cancel or expiry. Emitted again for each retry.
    ///
    /// `content` is the `Instruction::content` being answered, which tells apart two callers that used the same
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
