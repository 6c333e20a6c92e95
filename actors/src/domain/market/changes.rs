//! The output of a market operation: transfers for the cell to make, and updates for feeds and the ledger.

use serde::{Deserialize, Serialize};

use super::fills::FillNo;
use crate::domain::{
    reads::views::{LevelChange, Trade},
    trading::{book::OrderNo, ladder::Tick},
    types::{AccountId, Minor, OrderId, Refusal, Side},
};

/// The output of one operation. The cell must apply and clear it before the next, which panics otherwise: unapplied
/// transfers would lose money.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Changes {
    /// Money already deducted from margins, which the cell must send to the wallets. At most one positive line per
    /// account.
    pub releases: Vec<(AccountId, Minor)>,
    /// Money that the cell must collect from wallets after a removal or correction. The market has already added it to
    /// the margin or used it in settlement. At most one positive line per account, and none for an account in
    /// `releases`.
    pub collects: Vec<(AccountId, Minor)>,
    /// The changed orders, sorted and without duplicates. [`Market::changed`](super::Market::changed) resolves them.
    pub orders: Vec<OrderNo>,
    /// The new total of each changed level, sorted by runner, side and price.
    pub levels: Vec<LevelChange>,
    /// By runner, then in execution order.
    pub trades: Vec<Trade>,
    /// Settlement postings within the market. The cell posts `releases` and `collects` itself.
    pub postings: Vec<Posting>,
    /// Net postings to the house's commission and rounding accounts. A correction can make them negative.
    pub commission: Minor,
    pub rounding: Minor,
    /// The same for its income from cross-matching.
    pub(crate) cross: Minor,
    /// Resting orders that self-trade prevention cancelled, in the order in which they were reached.
    pub(crate) self_cancelled: Vec<OrderId>,
    /// The new fills, in execution order.
    pub(crate) fills: Vec<FillNo>,
    /// Whether the market [holds](super::holds) gains until `collects` are paid.
    pub(crate) awaits_payment: bool,
    /// The time of the operation, which the cell sets beforehand.
    pub(crate) now: u64,
    /// Scratch space for the running operation, kept here to reuse its allocations.
    pub(super) touched: Touched,
}

/// The accounts, orders and levels to re-evaluate when an operation ends.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Touched {
    pub accounts: Vec<u32>,
    pub orders: Vec<OrderNo>,
    pub levels: Vec<(u16, Side, Tick)>,
    /// The projected starting prices may have changed, which needs a delta even if no level did.
    pub starting_prices: bool,
}

impl Changes {
    pub fn is_empty(&self) -> bool {
        self.releases.is_empty()
            && self.collects.is_empty()
            && self.orders.is_empty()
            && self.levels.is_empty()
            && self.trades.is_empty()
            && self.postings.is_empty()
            && self.commission == Minor::ZERO
            && self.rounding == Minor::ZERO
    }

    /// Clears the changes but keeps the allocations.
    pub fn clear(&mut self) {
        self.releases.clear();
        self.collects.clear();
        self.orders.clear();
        self.levels.clear();
        self.trades.clear();
        self.fills.clear();
        self.self_cancelled.clear();
        self.postings.clear();
        self.commission = Minor::ZERO;
        self.rounding = Minor::ZERO;
        self.cross = Minor::ZERO;
        self.awaits_payment = false;
        self.touched.accounts.clear();
        self.touched.orders.clear();
        self.touched.levels.clear();
    }
}

/// `amount` (positive) leaves `debit` and arrives at `credit`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Posting {
    pub debit: MarketAccount,
    pub credit: MarketAccount,
    pub amount: Minor,
}

/// The ledger accounts that a settlement posts to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum MarketAccount {
    /// An account's margin in this market.
    Margin(AccountId),
    /// This market's clearing account.
    Clearing,
    /// The house's commission income.
    Commission,
    /// The house's rounding income.
    Rounding,
    /// The house's income from cross-matching.
    Cross,
}

/// Why an order was not accepted. The market is unchanged and has not taken the order's funding.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum PlaceError {
    #[error("{}", .0.sentence())]
    Refused(Refusal),
    /// The order is valid, but margin plus funding falls short by this amount.
    #[error("{0} more is needed for the worst case of this order.")]
    Short(Minor),
}

impl From<Refusal> for PlaceError {
    fn from(refusal: Refusal) -> Self {
        PlaceError::Refused(refusal)
    }
}
