//! The node's files by encryption key.

use std::fmt;

use prometheus_client::metrics::MetricType;
use stakehold_raft::seal::{FileCounts, KeyUsage};

use super::{Encoder, signed};
use crate::protocol::json::encryption::key_name;

pub(super) fn encode(to: &mut Encoder<'_>, usage: &KeyUsage) -> fmt::Result {
    to.gauge("encryption_enabled", "1 if the node encrypts its files", i64::from(usage.current.is_some()))?;
    to.gauge("encryption_pending_files", "Files still to be rewritten under the current key", signed(usage.pending()))?;
    to.family("encryption_files", "Files by the key that they need", MetricType::Gauge, None, &|encoder| {
        for (key, FileCounts { segments, snapshots, volumes }) in &usage.files {
            let key = key_name(*key);
            for (kind, count) in [("segment", segments), ("snapshot", snapshots), ("volume", volumes)] {
                encoder.encode_family(&[("key", key.as_str()), ("kind", kind)])?.encode_gauge(&signed(*count))?;
            }
        }
        Ok(())
    })
}
