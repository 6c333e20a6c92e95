//! The Kafka sink: copies each cell's events to the partition of the same number, at least once.
//!
//! The topic is its only state. Every record carries its cell's cursor, and a partition has one batch in flight. After
//! a restart or a broker failure the sink continues from the partition's last record, so it leaves no gap.
//!
//! - `broker`: connections, the topic, and which errors are worth a retry.
//! - `producer`: appends batches to a partition.
//! - `records`: the record format and batching.

mod broker;
mod producer;
mod records;

use std::{
    sync::atomic::{AtomicU64, Ordering},
    time::Duration,
};

use futures::future::try_join_all;
use rskafka::client::Client;
use stakehold_actors::api::Principal;
use tokio::time::sleep;

pub use self::broker::Destination;
use self::{producer::Producer, records::Batches};
use crate::{
    auth,
    client::{
        ClientError, Target,
        events::{FollowError, Follower, Origin, Query},
    },
    sys::descriptors,
};

const RETRY_PAUSE: Duration = Duration::from_secs(1);
const PROGRESS_EVERY: Duration = Duration::from_secs(10);

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SinkError {
    #[error(transparent)]
    Cluster(#[from] ClientError),
    /// Retried, except while the sink first connects.
    #[error("Kafka is not available: {0}.")]
    Unavailable(String),
    /// The operator must change something.
    #[error("{0}")]
    Permanent(String),
}

/// Copies events from the targets, which are nodes of one cluster. Drop the future at any time to stop it.
///
/// # Errors
/// When the nodes or the brokers cannot be reached at the start, and on any error that a retry cannot cure.
pub async fn run(targets: &[Target], destination: &Destination) -> Result<!, SinkError> {
    let Origin { cluster, cells, .. } = origin(targets).await?;
    // Each cell has a stream and up to three connections to brokers.
    descriptors::for_clients(4 * usize::from(cells));
    let client = destination.connect().await?;
    destination.ensure_topic(&client, cells).await?;
    let sink = Sink { targets, destination, cluster, written: AtomicU64::new(0) };
    // Check all partitions before writing to any.
    let partitions = try_join_all((0..cells).map(|cell| sink.open(cell, Some(&client)))).await?;
    tracing::info!(cluster = sink.cluster, cells, topic = destination.topic, "copying events");
    tokio::select! {
        Err(error) = try_join_all(partitions.into_iter().map(|partition| sink.keep_copying(partition))) => Err(error),
        never = sink.log_progress() => Ok(never),
    }
}

async fn origin(targets: &[Target]) -> Result<Origin, SinkError> {
    for token in targets.iter().filter_map(|target| target.token.as_deref()) {
        match auth::claimed(token) {
            // The node checks the token itself.
            Some(Principal::Operator | Principal::Staff { .. }) | None => {}
            Some(Principal::Account(account)) => {
                return Err(SinkError::Permanent(format!(
                    "The sink needs the operator's token; this one sees only the events of account {account}."
                )));
            }
        }
    }
    let mut follower = Follower::new(targets, &Query { cells: vec![0], ..Query::default() })?;
    loop {
        match follower.connect().await {
            Err(error @ FollowError::Client(ClientError::Api(_))) if error.is_transient() => {
                tracing::warn!(%error, "waiting for the cluster");
                sleep(RETRY_PAUSE).await;
            }
            outcome => return outcome.map_err(|error| stream_error(0, error)),
        }
    }
}

struct Sink<'a> {
    targets: &'a [Target],
    destination: &'a Destination,
    cluster: String,
    /// Events that the brokers have acknowledged since the last progress line.
    written: AtomicU64,
}

struct Partition {
    cell: u16,
    producer: Producer,
    /// Where the partition ended when it was opened.
    cursor: String,
}

impl Sink<'_> {
    /// Retries use new connections, since those of `shared` may lead to a frozen broker.
    async fn open(&self, cell: u16, mut shared: Option<&Client>) -> Result<Partition, SinkError> {
        loop {
            match self.try_open(cell, shared.take()).await {
                Ok(partition) => return Ok(partition),
                Err(error) => pause_or_fail(cell, error).await?,
            }
        }
    }

    async fn try_open(&self, cell: u16, shared: Option<&Client>) -> Result<Partition, SinkError> {
        let client = match shared {
            Some(client) => self.destination.partition(client, cell).await?,
            None => self.destination.partition(&self.destination.connect().await?, cell).await?,
        };
        let (cursor, after_sequence) = match broker::last_record(&client).await? {
            Some(record) => records::position(&record, &self.cluster, cell)?,
            None => ("start".into(), 0),
        };
        let producer = Producer::connect(self.destination, cell).await?;
        tracing::info!(cell, after_sequence, "opened the partition");
        Ok(Partition { cell, producer, cursor })
    }

    async fn keep_copying(&self, mut partition: Partition) -> Result<!, SinkError> {
        let cell = partition.cell;
        loop {
            let Err(error) = self.copy(partition).await;
            pause_or_fail(cell, error).await?;
            partition = self.open(cell, None).await?;
        }
    }

    async fn copy(&self, Partition { cell, producer, cursor }: Partition) -> Result<!, SinkError> {
        let query = Query { cursor: Some(cursor), cells: vec![cell], ..Query::default() };
        let mut batches = Batches::new(Follower::new(self.targets, &query)?, &self.cluster);
        loop {
            let batch = batches.next().await.map_err(|error| stream_error(cell, error))?;
            let events = batch.len() as u64;
            producer.append(batch).await?;
            self.written.fetch_add(events, Ordering::Relaxed);
        }
    }

    async fn log_progress(&self) -> ! {
        let mut total = 0;
        loop {
            sleep(PROGRESS_EVERY).await;
            let events = self.written.swap(0, Ordering::Relaxed);
            if events > 0 {
                total += events;
                tracing::info!(events, total, "wrote to Kafka");
            }
        }
    }
}

async fn pause_or_fail(cell: u16, error: SinkError) -> Result<(), SinkError> {
    let SinkError::Unavailable(reason) = error else { return Err(error) };
    tracing::warn!(cell, reason, "Kafka is not available; retrying");
    sleep(RETRY_PAUSE).await;
    Ok(())
}

fn stream_error(cell: u16, error: FollowError) -> SinkError {
    match error {
        FollowError::Client(error) => error.into(),
        FollowError::Cursor { code, oldest, .. } => {
            let cause = match oldest {
                Some(_) => "the journal no longer has the events after its last record",
                None => "its last record does not fit the journal, as happens after a restore",
            };
            SinkError::Permanent(format!("Partition {cell} cannot continue ({code}): {cause}; use a new topic."))
        }
    }
}
