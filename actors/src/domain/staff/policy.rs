//! The thresholds of four eyes, and how long winnings rest.

use serde::{Deserialize, Serialize};

use crate::domain::types::{
    Minor,
    validation::{self, InvalidField},
};

const REST_S_MAX: u32 = 3_600;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Policy {
    pub four_eyes: bool,
    /// An account's deposits in 24 hours may add up to this without approval, and so may its withdrawals. The same
    /// holds for those that one member of staff makes in a cell.
    pub payment_threshold: Minor,
    /// A market with more at stake than this needs approval for a result or a non-runner. For a member of staff, the
    /// cell's markets of 24 hours add up.
    pub market_threshold: Minor,
    /// Seconds for which winnings cannot be withdrawn, so that a payout cannot outrun the fraud watcher.
    pub rest_s: u32,
}

impl Default for Policy {
    fn default() -> Self {
        Self { four_eyes: false, payment_threshold: Minor(1_000_000), market_threshold: Minor(10_000_000), rest_s: 0 }
    }
}

impl Policy {
    /// # Errors
    /// If a value is out of range.
    pub fn validate(&self) -> Result<(), InvalidField> {
        validation::within("payment_threshold", self.payment_threshold.0, 0..=Minor::MAX_AMOUNT.0)?;
        validation::within("rest_s", self.rest_s, 0..=REST_S_MAX)?;
        validation::within("market_threshold", self.market_threshold.0, 0..=Minor::MAX_AMOUNT.0)
    }
}
