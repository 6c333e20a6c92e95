//! Decides a market's next step from its state and the time.
//!
//! Just before the demo suspends a market, it sets the market's `start` to the time of that suspension. Any other
//! suspension is the operator's and is left alone. The mark is replicated, so it survives lost answers and restarts.

use stakehold_actors::{api::MarketView, domain::types::MarketStatus};

/// The length of the suspensions at the off and at the finish.
const SUSPENSION_MS: u64 = 2_000;

/// In milliseconds since the Unix epoch.
#[derive(Clone, Copy, Debug)]
pub struct Times {
    pub off: u64,
    pub finish: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Step {
    Open,
    Trade,
    /// Sets or clears `start`.
    Mark(Option<u64>),
    Suspend,
    TurnInPlay,
    Settle,
    Wait,
    Done,
}

impl Times {
    /// For a market that stays before play.
    pub const NEVER: Self = Self { off: u64::MAX - 1, finish: u64::MAX };

    /// 0 until the off, and 1 from the finish.
    pub fn progress(self, now_ms: u64) -> f64 {
        (now_ms.saturating_sub(self.off) as f64 / (self.finish - self.off) as f64).min(1.0)
    }

    pub fn step(self, market: &MarketView, now_ms: u64) -> Step {
        let (in_play, mark) = (market.summary.in_play, market.definition.start);
        let due = if in_play { self.finish } else { self.off };
        let is_resuming = in_play && mark == Some(self.off);
        match market.summary.status {
            MarketStatus::Inactive => Step::Open,
            MarketStatus::Open if is_resuming => Step::Mark(None),
            MarketStatus::Open if now_ms < due => Step::Trade,
            MarketStatus::Open if mark == Some(due) => Step::Suspend,
            MarketStatus::Open => Step::Mark(Some(due)),
            MarketStatus::Suspended if is_resuming => Step::Open,
            MarketStatus::Suspended if mark != Some(due) || now_ms.saturating_sub(due) < SUSPENSION_MS => Step::Wait,
            MarketStatus::Suspended if in_play => Step::Settle,
            MarketStatus::Suspended => Step::TurnInPlay,
            MarketStatus::Closed => Step::Done,
        }
    }
}
