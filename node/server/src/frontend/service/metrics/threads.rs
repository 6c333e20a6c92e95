//! The load of the node's threads.

use std::fmt;

use prometheus_client::{encoding::NoLabelSet, metrics::MetricType, registry::Unit};

use super::{Encoder, signed};
use crate::sys::threads::Threads;

pub(super) fn encode(to: &mut Encoder<'_>, threads: &Threads) -> fmt::Result {
    to.gauge("frontend_threads", "Threads that serve only client connections", signed(threads.count() as u64))?;
    to.family("thread_busy", "Time spent running tasks", MetricType::Counter, Some(&Unit::Seconds), &|encoder| {
        for (thread, busy) in threads.busy_times() {
            let seconds = busy.as_secs_f64();
            encoder.encode_family(&[("thread", thread)])?.encode_counter::<NoLabelSet, _, u64>(&seconds, None)?;
        }
        Ok(())
    })
}
