//! Bounds the bets in progress in all cells that this node leads, and with them the latency under overload.
//!
//! The cells share one thread, so their own [limits](super::admission) add up to seconds of work. Work is counted in
//! orders, plus a fixed amount for each call.
//!
//! The bound follows the waiting time, which is a call's time less that of calls under a light load. As in CoDel, only
//! a standing queue lowers it. A burst, a slow disk, distant replicas or a minority of stalled calls do not.

use std::{sync::Mutex, time::Duration};

use stakehold_raft::Cells;
use tokio::time::Instant;

use super::{admission::busy, lock};
use crate::{api::ApiError, shell::limits::Limits};

/// A single bet costs about four times as much CPU as an order in a large batch.
const WORK_PER_CALL: usize = 3;
/// A light load, which is never shed: enough to fill the rounds.
const WORK_MIN: usize = 192 * (WORK_PER_CALL + 1);
/// A call that has waited longer is late.
const WAIT_MAX: Duration = Duration::from_millis(25);
/// The time between two changes of the bound.
const WINDOW: Duration = Duration::from_millis(50);

pub struct Backlog {
    state: Mutex<State>,
    work_max: usize,
    cells: usize,
}

struct State {
    work: usize,
    bound: usize,
    /// Moving average of the time of calls that were admitted under a light load.
    unloaded: Duration,
    window: Window,
}

/// The calls that have ended since `began`.
struct Window {
    began: Instant,
    calls: u32,
    late: u32,
}

impl Window {
    fn new(began: Instant) -> Self {
        Self { began, calls: 0, late: 0 }
    }
}

/// One call's part of the backlog, released on drop.
pub struct BacklogPermit<'a> {
    backlog: &'a Backlog,
    work: usize,
    admitted: Instant,
    is_unloaded: bool,
}

impl Backlog {
    /// The node takes at most as many single bets as one cell does.
    pub fn new(limits: &Limits, cells: Cells) -> Self {
        let work_max = (limits.calls_per_cell / 2).saturating_mul(WORK_PER_CALL + 1);
        let state = State { work: 0, bound: work_max, unloaded: Duration::ZERO, window: Window::new(Instant::now()) };
        Self { state: Mutex::new(state), work_max, cells: cells.count().into() }
    }

    /// A cell within its share of the bound is exempt, so that a hot or stalled cell cannot shut out the others.
    pub fn admit(&self, orders: usize, in_flight_in_cell: usize) -> Result<BacklogPermit<'_>, ApiError> {
        let (mut state, work) = (lock(&self.state), WORK_PER_CALL + orders);
        let cell_share = (state.bound / (WORK_PER_CALL + 1)).div_ceil(self.cells);
        if state.work + work > state.bound && in_flight_in_cell >= cell_share {
            return Err(busy());
        }
        let is_unloaded = state.work <= WORK_MIN;
        state.work += work;
        Ok(BacklogPermit { backlog: self, work, admitted: Instant::now(), is_unloaded })
    }
}

impl Drop for BacklogPermit<'_> {
    fn drop(&mut self) {
        let (now, mut state) = (Instant::now(), lock(&self.backlog.state));
        let (took, State { work, bound, unloaded, window }) = (now - self.admitted, &mut *state);
        window.calls += 1;
        window.late += u32::from(took > *unloaded + WAIT_MAX);
        if self.is_unloaded {
            // Limited, so that a few stalled calls cannot hide a queue.
            *unloaded = (*unloaded * 63 + took.min((*unloaded + WAIT_MAX) * 2)) / 64;
        }
        if now - window.began >= WINDOW {
            let is_queue = window.late * 4 > window.calls * 3;
            let next = if is_queue { (*bound).min(*work) / 4 * 3 } else { bound.saturating_add(*bound / 16) };
            *bound = next.max(WORK_MIN).min(self.backlog.work_max);
            *window = Window::new(now);
        }
        *work -= self.work;
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use tokio::time::advance;

    use super::*;

    /// Offers eight bets a millisecond for five seconds. `takes` gives a call's milliseconds from its number and the calls
    /// in progress. Returns the number of refusals and the longest admitted call, both of the last second.
    async fn offer(takes: fn(u64, u64) -> u64) -> (u32, u64) {
        let backlog = Backlog::new(&Limits::default(), Cells::new(16).unwrap());
        let (mut permits, mut refused, mut longest) = (BTreeMap::new(), 0, 0);
        for now in 0..5_000 {
            permits = permits.split_off(&(now, 0));
            for n in now * 8..now * 8 + 8 {
                let ms = takes(n, permits.len() as u64);
                match backlog.admit(1, permits.len()) {
                    Ok(permit) => {
                        permits.insert((now + ms, n), permit);
                        longest = if now < 4_000 { 0 } else { longest.max(ms) };
                    }
                    Err(_) => refused += u32::from(now >= 4_000),
                }
            }
            advance(Duration::from_millis(1)).await;
        }
        (refused, longest)
    }

    #[tokio::test(start_paused = true)]
    async fn a_standing_queue_is_kept_short_and_the_node_busy() {
        // The node serves four bets a millisecond. A bound of 2,048 would make each wait for 512 ms.
        let (refused, longest) = offer(|_, ahead| 1 + ahead / 4).await;
        assert!(longest < 128 && (3_800..4_400).contains(&refused), "{refused} refused, {longest} ms");
    }

    #[tokio::test(start_paused = true)]
    async fn slow_commits_and_a_stalled_minority_shed_nothing() {
        assert_eq!(offer(|_, _| 150).await, (0, 150));
        assert_eq!(offer(|n, _| if n % 4 == 0 { 800 } else { 5 }).await, (0, 800));
    }
}
