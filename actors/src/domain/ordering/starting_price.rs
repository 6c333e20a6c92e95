//! The terms and read models of betting at the starting price (SP).

use serde::{Deserialize, Serialize};

use crate::domain::types::{MarketId, Minor, RunnerId};

/// The smallest liability of an SP lay.
pub const LIABILITY_MIN: Minor = Minor(1_000);
/// A runner with this many orders waiting for its SP accepts no more. It bounds the work of one auction.
pub const WAITING_MAX: usize = 20_000;
/// The same for one account, so that it cannot shut the others out.
pub const WAITING_PER_ACCOUNT_MAX: usize = 1_000;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum OrderType {
    /// An order for the book.
    #[default]
    Limit,
    /// At the SP, if that is no worse than the order's price.
    LimitOnClose,
    /// At any SP.
    MarketOnClose,
}

/// What an SP order asked for. Its view has the liability as its size, until a lay is matched and shows the stake.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SpTerms {
    /// Odds in hundredths, on the ladder.
    pub limit: Option<u32>,
    /// The most that the order can lose: for a back, its stake.
    pub liability: Minor,
}

impl SpTerms {
    pub fn order_type(self) -> OrderType {
        if self.limit.is_some() { OrderType::LimitOnClose } else { OrderType::MarketOnClose }
    }
}

/// How far a market is with its auctions. One without SP betting stays `Pending`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum Reconciliation {
    #[default]
    Pending,
    Running,
    Done,
}

/// Every change of this view comes with a delta in the market's feed, if need be an empty one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StartingPrices {
    pub market: MarketId,
    /// The feed sequence of the last change that this view includes.
    pub sequence: u64,
    pub reconciliation: Reconciliation,
    /// In display order. Empty in a market without SP betting.
    pub runners: Vec<RunnerSp>,
}

/// Prices are odds in hundredths, and may be off the ladder. The runner's auction freezes all fields.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunnerSp {
    pub runner: RunnerId,
    /// The SP if the auction ran now.
    pub near: Option<u32>,
    /// The same without the book's orders.
    pub far: Option<u32>,
    /// The SP, before any later reduction.
    pub actual: Option<u32>,
    /// The stake that the auction matched.
    pub matched: Minor,
    /// Stakes of SP backs by limit, lowest first. No limit counts as 1.01.
    pub backs: Vec<(u32, Minor)>,
    /// Liabilities of SP lays by limit, lowest first. No limit counts as 1000.
    pub lays: Vec<(u32, Minor)>,
}
