//! The record of each call, and statistics over such records.

use std::{collections::BTreeMap, fmt, time::Duration};

use serde::Serialize;
use tokio::time::Instant;

use super::http::Answer;

/// The code of a call that was sent and got no answer.
pub(super) const BROKEN: &str = "BROKEN_CONNECTION";

/// Names one request of a [workload](super::workload::Workload).
#[derive(Clone, Copy, Debug)]
pub(super) struct Call {
    pub client: u32,
    pub n: u64,
    pub batch: u32,
}

#[derive(Clone, Debug)]
pub(super) struct Sample {
    pub call: Call,
    /// When the call should have been sent.
    pub due: Instant,
    pub outcome: Outcome,
}

#[derive(Clone, Debug)]
pub(super) enum Outcome {
    Answered {
        node: u16,
        latency_us: u32,
        answer: Answer,
    },
    Broken,
    /// The open loop was at its limit of calls in flight.
    Unsent,
}

impl Sample {
    /// The time until any answer, including a refusal.
    pub fn answered_after(&self) -> Option<Duration> {
        match self.outcome {
            Outcome::Answered { latency_us, .. } => Some(Duration::from_micros(latency_us.into())),
            Outcome::Broken | Outcome::Unsent => None,
        }
    }

    pub fn acknowledged_at(&self) -> Option<Instant> {
        let is_taken = matches!(self.outcome, Outcome::Answered { answer: Answer::Taken { .. }, .. });
        self.answered_after().filter(|_| is_taken).map(|latency| self.due + latency)
    }

    pub fn is_acknowledged_within(&self, limit: Duration) -> bool {
        self.acknowledged_at().is_some_and(|at| at <= self.due + limit)
    }
}

/// Splits samples, ordered by due time, into those due before `time` and the rest.
pub(super) fn split_at(samples: &[Sample], time: Instant) -> (&[Sample], &[Sample]) {
    samples.split_at(samples.partition_point(|sample| sample.due < time))
}

pub(super) fn millis(duration: Duration) -> f64 {
    duration.as_micros() as f64 / 1000.0
}

/// Nearest-rank percentiles. A call without an answer is infinitely slow, and JSON writes infinity as `null`.
#[derive(Clone, Copy, Debug, Serialize)]
pub(super) struct Latency {
    pub p50_ms: f64,
    pub p90_ms: f64,
    pub p99_ms: f64,
    pub p999_ms: f64,
}

impl Latency {
    pub fn of(latencies: impl Iterator<Item = Option<Duration>>) -> Self {
        let mut sorted: Vec<f64> = latencies.map(|latency| latency.map_or(f64::INFINITY, millis)).collect();
        sorted.sort_unstable_by(f64::total_cmp);
        let rank = |permille: usize| (sorted.len() * permille).div_ceil(1000).checked_sub(1);
        let at = |permille| rank(permille).map_or(0.0, |rank| sorted[rank]);
        Self { p50_ms: at(500), p90_ms: at(900), p99_ms: at(990), p999_ms: at(999) }
    }
}

impl fmt::Display for Latency {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { p50_ms, p90_ms, p99_ms, p999_ms } = self;
        write!(f, "p50 {p50_ms:.2} ms, p90 {p90_ms:.2} ms, p99 {p99_ms:.2} ms, p99.9 {p999_ms:.2} ms")
    }
}

/// What became of the calls that were due in one period. Each is acknowledged, refused or unsent.
#[derive(Debug, Serialize)]
pub(super) struct Phase {
    pub calls: u64,
    pub acknowledged: u64,
    pub refused: BTreeMap<String, u64>,
    pub unsent: u64,
    #[serde(flatten)]
    pub latency: Latency,
}

impl Phase {
    pub fn of(samples: &[Sample]) -> Self {
        let (mut acknowledged, mut refused, mut unsent) = (0, BTreeMap::new(), 0);
        for sample in samples {
            *match &sample.outcome {
                Outcome::Answered { answer: Answer::Taken { .. }, .. } => &mut acknowledged,
                Outcome::Answered { answer: Answer::Refused(code), .. } => refused.entry(code.clone()).or_default(),
                Outcome::Broken => refused.entry(BROKEN.to_owned()).or_default(),
                Outcome::Unsent => &mut unsent,
            } += 1;
        }
        let latency = Latency::of(samples.iter().map(Sample::answered_after));
        Self { calls: samples.len() as u64, acknowledged, refused, unsent, latency }
    }
}

impl fmt::Display for Phase {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} of {} calls acknowledged", self.acknowledged, self.calls)?;
        for (code, count) in &self.refused {
            write!(f, ", {count} {code}")?;
        }
        if self.unsent > 0 {
            write!(f, ", {} not sent", self.unsent)?;
        }
        write!(f, "; {}", self.latency)
    }
}
