//! Projected and actual starting prices (SP) as JSON.

use serde::{Deserialize, Serialize};
use stakehold_actors::domain::{
    ordering::starting_price::{Reconciliation, RunnerSp, SpTerms, StartingPrices as ApiPrices},
    types::{MarketId, Minor, RunnerId},
};
use utoipa::ToSchema;

use super::{all, mirror, named};

/// Every change of these comes with a delta in the market's feed, if need be an empty one.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct StartingPrices {
    #[schema(value_type = u64)]
    pub market: MarketId,
    /// The feed sequence of the last change that is included.
    pub sequence: u64,
    #[schema(value_type = named::Reconciliation)]
    pub reconciliation: Reconciliation,
    /// Empty in a market without the flag `starting_price`.
    pub runners: Vec<RunnerStartingPrice>,
}

mirror! {
    /// Prices are in hundredths, and may be off the ladder. The runner's auction freezes all fields.
    RunnerStartingPrice = RunnerSp {
        #[schema(value_type = u64)]
        runner: RunnerId,
        /// The SP if the auction ran now.
        near: Option<u32>,
        /// The same without the book's orders.
        far: Option<u32>,
        /// The SP, before any later reduction.
        actual: Option<u32>,
        /// The stake that the auction matched.
        #[schema(value_type = i64)]
        matched: Minor,
        /// Pairs of limit and stake of the SP backs, lowest first. No limit counts as 101.
        #[schema(value_type = Vec<Vec<i64>>)]
        backs: Vec<(u32, Minor)>,
        /// Pairs of limit and liability of the SP lays, lowest first. No limit counts as 100000.
        #[schema(value_type = Vec<Vec<i64>>)]
        lays: Vec<(u32, Minor)>,
    }
}

mirror! {
    /// What an order at the starting price asked for.
    StartingPriceTerms = SpTerms {
        /// The worst acceptable price in hundredths; `null` for any.
        limit: Option<u32>,
        /// The most that the order can lose: for a back, its stake.
        #[schema(value_type = i64)]
        liability: Minor,
    }
}

impl From<ApiPrices> for StartingPrices {
    fn from(ApiPrices { market, sequence, reconciliation, runners }: ApiPrices) -> Self {
        Self { market, sequence, reconciliation, runners: all(runners) }
    }
}

impl From<StartingPrices> for ApiPrices {
    fn from(StartingPrices { market, sequence, reconciliation, runners }: StartingPrices) -> Self {
        Self { market, sequence, reconciliation, runners: all(runners) }
    }
}
