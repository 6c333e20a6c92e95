//! Projected and actual starting prices (SP) as JSON.

use stakehold_actors::domain::{
    ordering::starting_price::{Reconciliation, RunnerSp, SpTerms, StartingPrices as ApiPrices},
    types::{MarketId, Minor, RunnerId},
};

use super::{all, mirror, named};

mirror! {
    /// Every change of these comes with a delta in the market's feed, if need be an empty one.
    StartingPrices = ApiPrices {
        #[schema(value_type = u64)]
        market: MarketId,
        /// The feed sequence of the last change that is included.
        sequence: u64,
        #[schema(value_type = named::Reconciliation)]
        reconciliation: Reconciliation,
        /// Empty in a market without the flag `starting_price`.
        runners: Vec<RunnerStartingPrice> => all,
    }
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
