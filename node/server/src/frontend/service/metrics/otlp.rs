//! Counts of the records that were exported over OTLP.

use std::{
    fmt,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering::Relaxed},
    },
};

use prometheus_client::{encoding::NoLabelSet, metrics::MetricType};

use super::{Encoder, Metrics};

#[derive(Debug, Default)]
pub(crate) struct OtlpCounts {
    pub traces: SignalCounts,
    pub logs: SignalCounts,
}

#[derive(Debug, Default)]
pub(crate) struct SignalCounts {
    pub sent: AtomicU64,
    pub dropped: AtomicU64,
    /// The last request failed.
    pub is_failing: AtomicBool,
}

impl OtlpCounts {
    pub(super) fn encode(&self, to: &mut Encoder<'_>) -> fmt::Result {
        to.family("otlp_records", "Spans and log records for the collector", MetricType::Counter, None, &|encoder| {
            for (signal, counts) in [("traces", &self.traces), ("logs", &self.logs)] {
                for (outcome, count) in [("sent", &counts.sent), ("dropped", &counts.dropped)] {
                    let labels = [("signal", signal), ("outcome", outcome)];
                    encoder.encode_family(&labels)?.encode_counter::<NoLabelSet, _, u64>(&count.load(Relaxed), None)?;
                }
            }
            Ok(())
        })
    }
}

impl Metrics {
    pub(crate) fn watch_otlp(&self, counts: Arc<OtlpCounts>) {
        self.counts.otlp.get_or_init(|| counts);
    }
}
