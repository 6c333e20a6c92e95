//! Recent activity by the second, in a form that can be added up across nodes.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// Seconds that a node remembers.
pub const SECONDS_MAX: u64 = 15 * 60;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ClusterStats {
    /// By Unix second, without gaps.
    pub seconds: BTreeMap<u64, Counts>,
    /// The nodes that did not report, and whose calls are therefore not counted.
    pub missing: Vec<u16>,
}

/// The calls that were answered in some period. A retry counts again.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Counts {
    pub calls: u64,
    /// Calls that failed from overload, a full disk or an outage.
    pub errors: u64,
    /// Orders and replacements that were accepted, and that were refused.
    pub bets: u64,
    pub refusals: u64,
    /// The stake that those bets matched, in minor units.
    pub matched: u64,
    /// Of calls that place or replace orders, without any bet delay.
    pub latency: Histogram,
}

impl Counts {
    pub fn add(&mut self, other: &Self) {
        self.calls += other.calls;
        self.errors += other.errors;
        self.bets += other.bets;
        self.refusals += other.refusals;
        self.matched = self.matched.saturating_add(other.matched);
        for (bound, count) in other.latency.buckets() {
            *self.latency.0.entry(bound).or_default() += count;
        }
    }
}

/// A log-linear histogram of microseconds, with eight buckets per power of two.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Histogram(BTreeMap<u64, u64>);

impl Histogram {
    pub fn record(&mut self, us: u64) {
        let width = 1 << us.max(1).ilog2().saturating_sub(3);
        *self.0.entry(us | (width - 1)).or_default() += 1;
    }

    /// The inclusive upper bound and the count of each bucket that is not empty, in ascending order.
    pub fn buckets(&self) -> impl Iterator<Item = (u64, u64)> {
        self.0.iter().map(|(bound, count)| (*bound, *count))
    }

    /// The nearest-rank percentile, at most an eighth too high. `None` if the histogram is empty.
    pub fn percentile(&self, percent: u64) -> Option<u64> {
        let mut rank = (self.0.values().sum::<u64>() * percent).div_ceil(100);
        self.buckets().find_map(|(bound, count)| {
            rank = rank.saturating_sub(count);
            (rank == 0).then_some(bound)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn merged_percentiles_are_those_of_all_samples() {
        let (mut fast, mut slow) = (Counts::default(), Counts::default());
        assert_eq!(fast.latency.percentile(50), None);
        (0..980).for_each(|us| fast.latency.record(us));
        (0..20).for_each(|_| slow.latency.record(80_000));
        fast.add(&slow);
        assert_eq!([50, 98, 99].map(|percent| fast.latency.percentile(percent).unwrap()), [511, 1_023, 81_919]);
    }
}
