//! Lets a backup's shipper read committed entries, and keeps those that it has not read yet.

use std::time::Duration;

use bytes::Bytes;
use openraft::EntryPayload;
use tokio::time::Instant;

use super::{BATCH, Engine, GroupLog, LogPosition, types::Payload};

/// How long a silent shipper's position holds the log. It covers a restart of the shipper or an outage of its store.
const HOLD_FOR: Duration = Duration::from_mins(15);

/// The bodies of batches with their indexes, and the last entry that was looked at.
pub(crate) type Shipment = (Vec<(u64, Bytes)>, LogPosition);

impl Engine {
    /// Retains the entries after `index` as for a lagging follower. Of several shippers, the last one counts.
    pub fn hold_log_after(&self, index: u64) {
        *self.shipped.lock().expect("no code that holds this lock panics") = Some((index, Instant::now()));
    }

    /// Whether a shipper lacks entries up to `upto`.
    pub(super) fn is_unshipped(&self, upto: u64) -> bool {
        let shipped = *self.shipped.lock().expect("no code that holds this lock panics");
        shipped.is_some_and(|(index, at)| index < upto && at.elapsed() < HOLD_FOR)
    }
}

impl GroupLog {
    /// Reads the entries after `after` through `applied`, or until their batches have `bytes_max`. `None` unless the
    /// log has both positions. Beside a newly installed snapshot, it may hold entries that were never committed.
    pub fn committed_after(&self, after: LogPosition, applied: LogPosition, bytes_max: usize) -> Option<Shipment> {
        if after == applied {
            return Some((Vec::new(), after));
        }
        let follows_purge = self.purged() == Some(after);
        self.with_entries(|entries| {
            let offset = |at: LogPosition| {
                let offset = at.index.checked_sub(entries.front()?.log_id.index)? as usize;
                (LogPosition::from(entries.get(offset)?.log_id) == at).then_some(offset)
            };
            let (first, end) = (if follows_purge { 0 } else { offset(after)? + 1 }, offset(applied)?);
            let (mut batches, mut last, mut bytes) = (Vec::new(), after, 0);
            for entry in entries.range((first <= end).then_some(first..=end)?) {
                if let EntryPayload::Normal(Payload(body)) = &entry.payload
                    && body[0] == BATCH
                {
                    bytes += body.len();
                    batches.push((entry.log_id.index, body.slice(1..)));
                }
                last = entry.log_id.into();
                if bytes >= bytes_max {
                    break;
                }
            }
            Some((batches, last))
        })
    }
}
