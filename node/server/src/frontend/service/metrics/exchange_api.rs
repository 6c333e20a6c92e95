//! Metrics of the Betfair-compatible API. Its operations count as HTTP routes.

use std::{
    fmt,
    sync::atomic::{AtomicI64, AtomicU64, Ordering::Relaxed},
};

use super::{Connection, Encoder};

#[derive(Debug, Default)]
pub(crate) struct ExchangeApiMetrics {
    streams: AtomicI64,
    messages: AtomicU64,
    conflated: AtomicU64,
}

impl ExchangeApiMetrics {
    /// Counts a stream as open until the result is dropped.
    pub fn stream(&self) -> Connection<'_> {
        self.streams.fetch_add(1, Relaxed);
        Connection(&self.streams)
    }

    /// Records a change message, and whether it merged several changes.
    pub fn sent(&self, conflated: bool) {
        self.messages.fetch_add(1, Relaxed);
        self.conflated.fetch_add(conflated.into(), Relaxed);
    }

    pub(super) fn encode(&self, to: &mut Encoder<'_>) -> fmt::Result {
        to.gauge("exchange_streams", "Open connections to the Betfair-compatible stream", self.streams.load(Relaxed))?;
        to.counter("exchange_stream_messages", "Change messages sent on that stream", self.messages.load(Relaxed))?;
        to.counter("exchange_stream_conflated", "Change messages that were conflated", self.conflated.load(Relaxed))
    }
}
