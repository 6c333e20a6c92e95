//! Samples calls, and converts their spans to OTLP.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use opentelemetry_proto::tonic::trace::v1::{Span, Status, span::SpanKind, status::StatusCode};
use stakehold_actors::shell::trace::{SpanData, Tracer};
use stakehold_raft::seam::Entropy;

use super::{Exporter, attribute, unix_ns};
use crate::{frontend::service::request_id::Ids, sys::world::SystemEntropy};

pub struct OtlpTracer {
    exporter: Exporter,
    one_in: u64,
    /// Calls to skip before the next trace. Each gap is random, so a client cannot time its calls to be traced.
    gap: AtomicU64,
    ids: Ids,
}

impl OtlpTracer {
    pub fn new(exporter: Exporter, one_in: u64) -> Self {
        Self { exporter, one_in, gap: AtomicU64::new(random_gap(one_in)), ids: Ids::new(SystemEntropy.next_u64()) }
    }
}

/// Uniform, with a mean of `one_in - 1`.
fn random_gap(one_in: u64) -> u64 {
    one_in.checked_sub(1).map_or(u64::MAX, |mean| SystemEntropy.next_u64() % (2 * mean + 1))
}

impl Tracer for OtlpTracer {
    fn sample(&self) -> bool {
        let is_sampled = self.gap.fetch_sub(1, Relaxed) == 0;
        if is_sampled {
            self.gap.store(random_gap(self.one_in), Relaxed);
        }
        is_sampled
    }

    fn new_id(&self) -> u64 {
        self.ids.next().max(1)
    }

    fn now_ns(&self) -> u64 {
        unix_ns()
    }

    fn export(&self, span: &SpanData) {
        self.exporter.push_span(Span {
            trace_id: span.context.trace_id.to_be_bytes().into(),
            span_id: span.context.span_id.to_be_bytes().into(),
            parent_span_id: span.parent_id.map(|id| id.to_be_bytes().into()).unwrap_or_default(),
            name: span.name.into(),
            kind: if span.is_server { SpanKind::Server } else { SpanKind::Internal }.into(),
            start_time_unix_nano: span.start_ns,
            end_time_unix_nano: unix_ns().max(span.start_ns),
            attributes: span.attributes.iter().map(|(key, value)| attribute(key, value)).collect(),
            status: span.error.get().map(|error| Status { message: error.clone(), code: StatusCode::Error.into() }),
            ..Span::default()
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn gaps_give_the_configured_rate() {
        assert_eq!((random_gap(0), random_gap(1)), (u64::MAX, 0));
        let calls: u64 = (0..10_000).map(|_| random_gap(10) + 1).sum();
        // The standard deviation is 550.
        assert!((95_000..105_000).contains(&calls), "{calls}");
    }
}
