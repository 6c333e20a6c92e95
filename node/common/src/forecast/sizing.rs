//! Converts load to a number of nodes, and delays shrinking.

use std::collections::VecDeque;

/// No forecast asks for more nodes of one role.
pub const NODES_MAX: u32 = 1_000;

/// The nodes that carry `load` plus the headroom, if each carries `capacity`.
pub fn nodes_for(load: u64, capacity: u64, headroom_percent: u32) -> u32 {
    let nodes = (u128::from(load) * (100 + u128::from(headroom_percent))).div_ceil(u128::from(capacity.max(1)) * 100);
    nodes.min(NODES_MAX.into()) as u32
}

/// Grows at once and shrinks only after a quiet time: a sliding maximum, like the stabilization window of Kubernetes'
/// autoscaler.
#[derive(Clone, Debug)]
pub struct Stabilizer {
    quiet_ms: u64,
    /// Times and sizes within the quiet time. Sizes descend, so there are at most as many as the largest.
    needs: VecDeque<(u64, u32)>,
}

impl Stabilizer {
    pub fn new(quiet_ms: u64) -> Self {
        Self { quiet_ms, needs: VecDeque::new() }
    }

    /// Records the present need, and returns the largest within the quiet time.
    pub fn update(&mut self, now_ms: u64, needed: u32) -> u32 {
        self.needs.retain(|&(at_ms, nodes)| nodes > needed && now_ms.saturating_sub(at_ms) <= self.quiet_ms);
        self.needs.push_back((now_ms, needed));
        self.needs[0].1
    }
}
