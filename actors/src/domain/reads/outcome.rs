//! A market's removals and result, as tickets need them.

use serde::{Deserialize, Serialize};

use crate::domain::types::{MarketResult, RunnerId};

/// What tickets need to know of a market besides its [`Outcome`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Race {
    /// The reduction factors, in the order of the removals.
    pub factors: Vec<u32>,
    /// See [`MarketResult::FinishingOrder`]. Empty if the result has none.
    pub order: Vec<Vec<RunnerId>>,
}

/// All that tickets need to know of a market. Each replaces the one before.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Outcome {
    pub removed: Vec<RunnerId>,
    /// The sum of the Rule 4 deductions of all removed runners, in percent and without the cap.
    pub deducted: u32,
    pub result: Option<MarketResult>,
    pub is_final: bool,
}
