//! Results that rest before they pay, and those that contradict their score, as JSON.

use serde::{Deserialize, Serialize};
use stakehold_actors::domain::lifecycle;
use utoipa::ToSchema;

use super::{acts::ActActor, markets::ResultView};

/// A result that has closed the betting, and has not paid yet.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct PendingResult {
    pub result: ResultView,
    /// The names of the runners that win at least in part.
    pub winners: Vec<String>,
    pub given: u64,
    /// Until it pays. `null` after a restore, when it pays only once it is confirmed.
    pub seconds_left: Option<u32>,
    /// The rest has stopped, because another result or a correction waits for approval.
    pub stopped: bool,
}

impl From<lifecycle::PendingResult> for PendingResult {
    fn from(
        lifecycle::PendingResult { result, winners, given, seconds_left, is_contested, .. }: lifecycle::PendingResult,
    ) -> Self {
        Self { result: result.into(), winners, given, seconds_left, stopped: is_contested }
    }
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct PendingResults {
    /// Oldest first.
    pub results: Vec<PendingMarket>,
    /// The markets that have ignored a corrected score. Resettle them.
    pub wrong: Vec<WrongResult>,
    /// False if a cell did not answer.
    pub complete: bool,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct PendingMarket {
    pub market: u64,
    pub event: u64,
    pub event_name: String,
    pub name: String,
    pub pending_result: PendingResult,
    pub giver: ActActor,
    pub at_stake: i64,
    /// Whether the caller may confirm it now.
    pub can_confirm: bool,
}

impl PendingMarket {
    pub fn new(pending: lifecycle::PendingResult, can_confirm: bool) -> Self {
        let (market, giver, at_stake) = (pending.market.clone(), pending.giver.into(), pending.at_stake.0);
        let (event, event_name, name) = (market.event.0, market.event_name, market.name);
        Self {
            market: market.market.0,
            event,
            event_name,
            name,
            pending_result: pending.into(),
            giver,
            at_stake,
            can_confirm,
        }
    }
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct WrongResult {
    pub market: u64,
    pub event: u64,
    pub event_name: String,
    pub name: String,
    /// The result that the score gives, and its winners' names.
    pub due: ResultView,
    pub winners: Vec<String>,
}

impl From<lifecycle::WrongResult> for WrongResult {
    fn from(lifecycle::WrongResult { market, due, winners }: lifecycle::WrongResult) -> Self {
        Self {
            market: market.market.0,
            event: market.event.0,
            event_name: market.event_name,
            name: market.name,
            due: due.into(),
            winners,
        }
    }
}
