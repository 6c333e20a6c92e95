//! The results that staff should look at: those that rest before they pay, and those that contradict their score.

use serde::{Deserialize, Serialize};
use stakehold_raft::machine::Stamp;

use crate::domain::{
    reads::views::MarketSummary,
    types::{Actor, MarketResult, Minor},
};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PendingResult {
    pub market: MarketSummary,
    pub result: MarketResult,
    /// The names of the runners that win at least in part.
    pub winners: Vec<String>,
    pub giver: Actor,
    pub given: Stamp,
    /// `None` if it pays only when it is confirmed.
    pub seconds_left: Option<u32>,
    /// Whether the rest has stopped for a proposal.
    pub is_contested: bool,
    pub at_stake: Minor,
}

/// A market that has ignored a corrected score.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WrongResult {
    pub market: MarketSummary,
    /// The result that the score gives, and its winners' names.
    pub due: MarketResult,
    pub winners: Vec<String>,
}
