//! The cluster's recent activity as JSON.

use serde::{Deserialize, Serialize};
use stakehold_actors::api::stats::{ClusterStats, Counts};
use utoipa::ToSchema;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Stats {
    /// The whole period.
    pub total: Activity,
    /// The period's bet latencies: pairs of a bucket's upper bound in microseconds and its count.
    #[schema(value_type = Vec<Vec<u64>>)]
    pub histogram: Vec<(u64, u64)>,
    /// Oldest first, without gaps.
    pub seconds: Vec<Activity>,
    /// The nodes that did not report. Their calls are not counted.
    pub missing_nodes: Vec<u16>,
}

/// The calls answered in a period. A retry counts again, and a request rejected by a rate limit does not count.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Activity {
    /// The period's start.
    pub at: u64,
    pub calls: u64,
    /// Calls that failed from overload, a full disk or an outage.
    pub errors: u64,
    /// Accepted orders and replacements.
    pub bets: u64,
    /// Refused orders and replacements.
    pub refusals: u64,
    /// The stake matched.
    pub matched: u64,
    /// Median bet latency in microseconds, without any bet delay; `null` without bets.
    pub p50_us: Option<u64>,
    pub p99_us: Option<u64>,
}

impl Activity {
    fn new(second: u64, counts: &Counts) -> Self {
        let &Counts { calls, errors, bets, refusals, matched, ref latency } = counts;
        let (p50_us, p99_us) = (latency.percentile(50), latency.percentile(99));
        Self { at: second * 1_000, calls, errors, bets, refusals, matched, p50_us, p99_us }
    }
}

impl From<ClusterStats> for Stats {
    fn from(ClusterStats { seconds, missing }: ClusterStats) -> Self {
        let mut total = Counts::default();
        seconds.values().for_each(|counts| total.add(counts));
        Self {
            total: Activity::new(seconds.keys().next().copied().unwrap_or(0), &total),
            histogram: total.latency.buckets().collect(),
            seconds: seconds.iter().map(|(second, counts)| Activity::new(*second, counts)).collect(),
            missing_nodes: missing,
        }
    }
}
