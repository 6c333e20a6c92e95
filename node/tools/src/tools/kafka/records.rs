//! Events as Kafka records: the key is `cell-sequence`, the value the event's JSON, and two headers say where it is from.

use std::time::Duration;

use rskafka::{chrono::DateTime, record::Record};
use stakehold_raft::seam::Clock as _;
use tokio::time::{Instant, timeout_at};

use super::SinkError;
use crate::{
    client::events::{Event, FollowError, Follower},
    sys::world::SystemClock,
};

const CURSOR_HEADER: &str = "stakehold-cursor";
const CLUSTER_HEADER: &str = "stakehold-cluster";

/// Half of a broker's default limit, which leaves room for framing. A larger event is a batch of its own.
const BATCH_BYTES_MAX: usize = 512 << 10;
/// How long a batch waits for more events.
const LINGER: Duration = Duration::from_millis(10);

/// Cuts one cell's stream into batches.
pub(super) struct Batches<'a> {
    follower: Follower,
    cluster: &'a str,
    clock: SystemClock,
    /// What ended the previous batch: a record that did not fit, or an error.
    held: Option<Result<Record, FollowError>>,
}

impl<'a> Batches<'a> {
    pub fn new(follower: Follower, cluster: &'a str) -> Self {
        Self { follower, cluster, clock: SystemClock::default(), held: None }
    }

    pub async fn next(&mut self) -> Result<Vec<Record>, FollowError> {
        let first = match self.held.take() {
            Some(held) => held?,
            None => self.record().await?,
        };
        let (mut bytes, mut batch, deadline) = (first.approximate_size(), vec![first], Instant::now() + LINGER);
        while self.held.is_none()
            && let Ok(next) = timeout_at(deadline, self.record()).await
        {
            bytes += next.as_ref().map_or(0, Record::approximate_size);
            match next {
                Ok(record) if bytes <= BATCH_BYTES_MAX => batch.push(record),
                other => self.held = Some(other),
            }
        }
        Ok(batch)
    }

    async fn record(&mut self) -> Result<Record, FollowError> {
        let Event { cursor, cell, sequence, json, .. } = self.follower.next().await?;
        Ok(Record {
            // Unique, so that compaction removes only repeats.
            key: Some(format!("{cell}-{sequence}").into()),
            value: Some(json.into()),
            headers: [(CURSOR_HEADER.into(), cursor.into()), (CLUSTER_HEADER.into(), self.cluster.into())].into(),
            // With the event's own time, retention would delete a backlog as soon as it is written.
            timestamp: DateTime::from_timestamp_millis(self.clock.now_ms().cast_signed()).unwrap_or_default(),
        })
    }
}

/// The cursor and sequence number of a record, which a sink must have written for this cluster and cell.
pub(super) fn position(record: &Record, cluster: &str, cell: u16) -> Result<(String, u64), SinkError> {
    let header = |name: &str| str::from_utf8(record.headers.get(name)?).ok();
    let event = record.value.as_ref().and_then(|value| serde_json::from_slice::<Event>(value).ok());
    match (header(CLUSTER_HEADER), header(CURSOR_HEADER), event) {
        (Some(other), ..) if other != cluster => Err(SinkError::Permanent(format!(
            "Partition {cell} holds events of cluster {other:?}, and this is {cluster:?}; use another topic."
        ))),
        (Some(_), Some(cursor), Some(event)) if event.cell == cell => Ok((cursor.into(), event.sequence)),
        _ => Err(foreign(cell.into())),
    }
}

pub(super) fn foreign(partition: i32) -> SinkError {
    SinkError::Permanent(format!(
        "Partition {partition} ends with a record that the sink did not write; give the sink a topic of its own."
    ))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::client::events::{Query, scripted};

    /// `count` events, and then one that cannot be read.
    async fn batches(count: u64, cluster: &str) -> Batches<'_> {
        let (target, _) = scripted::node(vec![scripted::stream(0, count) + "data: malformed\n\n"]).await;
        Batches::new(Follower::new(&[target], &Query::default()).unwrap(), cluster)
    }

    #[tokio::test]
    async fn batches_are_bounded_and_hold_every_event_before_an_error() {
        for (record_bytes, records_max) in [(BATCH_BYTES_MAX / 4, 3), (BATCH_BYTES_MAX, 1)] {
            let padding = "x".repeat(record_bytes);
            let (mut batches, mut values) = (batches(10, &padding).await, Vec::new());
            while let Ok(batch) = batches.next().await {
                assert!(batch.len() <= records_max);
                values.extend(batch.into_iter().map(|record| String::from_utf8(record.value.unwrap()).unwrap()));
            }
            assert_eq!(values, (1..=10).map(scripted::json).collect::<Vec<_>>());
        }
    }

    #[tokio::test]
    async fn only_a_record_of_this_cluster_and_cell_gives_a_position() {
        let mut record = batches(1, "ab").await.record().await.unwrap();
        assert_eq!(position(&record, "ab", 3), Ok(("c1".into(), 1)));
        assert!(position(&record, "cd", 3).unwrap_err().to_string().contains("of cluster \"ab\""));
        assert_eq!(position(&record, "ab", 2), Err(foreign(2)));
        record.headers.clear();
        assert_eq!(position(&record, "ab", 3), Err(foreign(3)));
    }
}
