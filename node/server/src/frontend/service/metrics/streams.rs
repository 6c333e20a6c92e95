//! Metrics of the event streams and the journals.

use std::{
    fmt,
    sync::{
        Arc,
        atomic::{AtomicI64, AtomicU64, Ordering::Relaxed},
    },
};

use prometheus_client::metrics::MetricType;
use stakehold_raft::CellId;

use super::{Encoder, signed};

#[derive(Debug, Default)]
pub(crate) struct StreamMetrics {
    open: AtomicI64,
    sent: AtomicU64,
    paged_bytes: AtomicU64,
}

/// Counts a stream as open until dropped.
pub(crate) struct OpenStream(Arc<StreamMetrics>);

impl StreamMetrics {
    pub fn open(self: &Arc<Self>) -> OpenStream {
        self.open.fetch_add(1, Relaxed);
        OpenStream(self.clone())
    }

    pub fn paged(&self, bytes: usize) {
        self.paged_bytes.fetch_add(bytes as u64, Relaxed);
    }

    pub(super) fn encode(&self, to: &mut Encoder<'_>) -> fmt::Result {
        to.gauge("event_streams", "Open event streams", self.open.load(Relaxed))?;
        to.counter("events_sent", "Events passed to readers", self.sent.load(Relaxed))?;
        to.counter("journal_read_bytes", "Journal bytes read for streams that catch up", self.paged_bytes.load(Relaxed))
    }
}

impl OpenStream {
    pub fn sent(&self) {
        self.0.sent.fetch_add(1, Relaxed);
    }
}

impl Drop for OpenStream {
    fn drop(&mut self) {
        self.0.open.fetch_sub(1, Relaxed);
    }
}

pub(super) fn journals(to: &mut Encoder<'_>, sizes: &[(CellId, u64, u64)]) -> fmt::Result {
    let mut by_cell = |name, help, value: fn(&(CellId, u64, u64)) -> u64| {
        to.family(name, help, MetricType::Gauge, None, &|encoder| {
            sizes.iter().try_for_each(|size| {
                encoder.encode_family(&[("cell", size.0.to_string())])?.encode_gauge(&signed(value(size)))
            })
        })
    };
    by_cell("journal_sequence", "Sequence number of the journal's newest record", |size| size.1)?;
    by_cell("journal_volumes", "Closed journal volumes that are retained", |size| size.2)
}
