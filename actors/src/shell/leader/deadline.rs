//! The deadline of a call on its leader, which the bet delay extends.

use std::{pin::Pin, time::Duration};

use stakehold_raft::{CellId, timer};

use super::Leaders;
use crate::{
    api::Call,
    shell::{bet_delay, failure::Failure, router::call::RESPONSE_GRACE_MS},
};

/// Runs `work` unless the call is already late, and fails with `Unknown` at the deadline. Without a quorum a proposal
/// would wait indefinitely.
pub async fn enforce<T>(
    leaders: &Leaders,
    cell: CellId,
    call: &Call,
    mut work: Pin<&mut impl Future<Output = Result<T, Failure>>>,
) -> Result<T, Failure> {
    let delay_ms = match call.request.spec().delayed_in() {
        Some(market) => leaders.local.live(cell)?.replica.bet_delay_ms(market),
        None => 0,
    };
    let now = leaders.router.now_ms();
    let left_ms = call.good_until.saturating_add(delay_ms + RESPONSE_GRACE_MS).saturating_sub(now);
    // A late bet would wait out its delay only to expire, and so would a timely retry that joins it.
    let is_late_bet = delay_ms > 0 && now >= call.good_until;
    if left_ms == 0 || is_late_bet {
        return Err(Failure::UNAVAILABLE);
    }
    if let Ok(result) = timer::timeout(Duration::from_millis(left_ms), work.as_mut()).await {
        if delay_ms > 0 {
            bet_delay::note(delay_ms.min(leaders.router.now_ms().saturating_sub(now)));
        }
        return result;
    }
    // A retry may have joined an attempt that began under a longer bet delay.
    let (Ok(leader), Some(first)) = (leaders.local.live(cell), call.request.first_order()) else {
        return Err(Failure::UNKNOWN);
    };
    let extra_ms = leader.longest_delay_ms(first).await.saturating_sub(delay_ms);
    if extra_ms == 0 {
        return Err(Failure::UNKNOWN);
    }
    timer::timeout(Duration::from_millis(extra_ms), work).await.unwrap_or(Err(Failure::UNKNOWN))
}
