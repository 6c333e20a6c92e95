//! The age of the ledger log's checkpoints, and the work of its thread.

use std::{
    fmt,
    sync::{Arc, OnceLock},
};

use prometheus_client::{metrics::MetricType, registry::Unit};

use super::{Encoder, Metrics};
use crate::frontend::service::ledger_log::LogSource;

#[derive(Default)]
pub(super) struct LogMetrics(OnceLock<Arc<dyn LogSource>>);

impl LogMetrics {
    pub(super) fn encode(&self, to: &mut Encoder<'_>) -> fmt::Result {
        let Some(gauges) = self.0.get().map(|source| source.gauges()) else { return Ok(()) };
        let help = "Longest time since a cell that this node leads had a published checkpoint of its whole journal";
        let seconds = gauges.checkpoint_age_ms as f64 / 1_000.0;
        to.family("ledger_checkpoint_age", help, MetricType::Gauge, Some(&Unit::Seconds), &|encoder| {
            encoder.encode_gauge(&seconds)
        })?;
        to.counter("ledger_leaves", "Records added to the Merkle trees of local replicas", gauges.leaves_hashed)?;
        to.counter("ledger_witness_failures", "Requests to witnesses that gave no cosignature", gauges.witness_failures)
    }
}

impl Metrics {
    pub(in crate::frontend::service) fn watch_ledger_log(&self, source: &Arc<dyn LogSource>) {
        self.counts.ledger_log.0.get_or_init(|| source.clone());
    }
}
