//! The sink's requests to Kafka. Each has a deadline, which `rskafka` does not set by itself.

use std::{fmt, sync::Arc, time::Duration};

use rskafka::{
    BackoffConfig,
    client::{
        Client, ClientBuilder, SaslConfig,
        error::{Error, ProtocolError, RequestError},
        partition::{OffsetAt, PartitionClient, UnknownTopicHandling},
    },
    record::Record,
};

use super::{SinkError, records};

pub(super) const CLIENT_ID: &str = "stakehold-sink";
/// Longer than the 30 s for which a broker waits for its replicas.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(40);
/// How long `rskafka` backs off within one request before it reports the error.
const RETRY_TIMEOUT: Duration = Duration::from_secs(3);
const CREATE_TIMEOUT_MS: i32 = 15_000;
/// Selects the broker's `default.replication.factor`.
const DEFAULT_REPLICATION: i16 = -1;
/// Holds the largest batch that the sink writes.
const FETCH_BYTES_MAX: i32 = 2 << 20;
const FETCH_WAIT_MS: i32 = 1_000;

/// A topic, and how to reach its brokers.
#[derive(Clone, Default)]
pub struct Destination {
    /// Bootstrap brokers, as `host:port`.
    pub brokers: Vec<String>,
    pub topic: String,
    pub tls: Option<Arc<rustls::ClientConfig>>,
    pub sasl: Option<SaslConfig>,
}

/// Leaves out the password.
impl fmt::Debug for Destination {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Destination").field("topic", &self.topic).finish_non_exhaustive()
    }
}

impl Destination {
    pub(super) async fn connect(&self) -> Result<Client, SinkError> {
        let backoff =
            BackoffConfig { max_backoff: super::RETRY_PAUSE, deadline: Some(RETRY_TIMEOUT), ..Default::default() };
        let mut builder = ClientBuilder::new(self.brokers.clone()).client_id(CLIENT_ID).backoff_config(backoff);
        if let Some(tls) = &self.tls {
            builder = builder.tls_config(tls.clone());
        }
        if let Some(sasl) = &self.sasl {
            builder = builder.sasl_config(sasl.clone());
        }
        request(builder.build()).await
    }

    /// Creates the topic if it is missing, and checks that it has a partition for each cell.
    pub(super) async fn ensure_topic(&self, client: &Client, cells: u16) -> Result<(), SinkError> {
        let topic = &self.topic;
        if self.has_topic(client, cells).await? {
            return Ok(());
        }
        let create = async {
            client.controller_client()?.create_topic(topic, cells.into(), DEFAULT_REPLICATION, CREATE_TIMEOUT_MS).await
        };
        let Err(error) = request(create).await else {
            tracing::info!(topic, partitions = cells, "created the topic");
            return Ok(());
        };
        // A broker that refuses the request may still create topics on first use.
        if self.partition(client, 0).await.is_ok() && self.has_topic(client, cells).await? {
            return Ok(());
        }
        Err(SinkError::Permanent(format!(
            "Topic {topic} is missing and could not be created; create it with {cells} partitions. {error}"
        )))
    }

    /// Too few partitions are an error.
    async fn has_topic(&self, client: &Client, cells: u16) -> Result<bool, SinkError> {
        match request(client.list_topics()).await?.iter().find(|topic| topic.name == self.topic) {
            Some(topic) if topic.partitions.len() < cells.into() => Err(SinkError::Permanent(format!(
                "Topic {} has {} partitions and needs {cells}, one for each cell; add partitions.",
                topic.name,
                topic.partitions.len()
            ))),
            found => Ok(found.is_some()),
        }
    }

    pub(super) async fn partition(&self, client: &Client, cell: u16) -> Result<PartitionClient, SinkError> {
        request(client.partition_client(&self.topic, cell.into(), UnknownTopicHandling::Retry)).await
    }
}

pub(super) async fn last_record(partition: &PartitionClient) -> Result<Option<Record>, SinkError> {
    let (cell, end) = (partition.partition(), request(partition.get_offset(OffsetAt::Latest)).await?);
    if end == 0 {
        return Ok(None);
    }
    if request(partition.get_offset(OffsetAt::Earliest)).await? >= end {
        tracing::warn!(cell, "Kafka has deleted all records of the partition; starting from the oldest event");
        return Ok(None);
    }
    let (mut found, high_watermark) =
        request(partition.fetch_records(end - 1, 1..FETCH_BYTES_MAX, FETCH_WAIT_MS)).await?;
    match found.pop() {
        Some(last) => Ok(Some(last.record)),
        None if high_watermark < end => Err(SinkError::Unavailable("the partition's leader is catching up".into())),
        // The offset holds a transaction marker, and the sink writes none.
        None => Err(records::foreign(cell)),
    }
}

pub(super) async fn request<T>(call: impl Future<Output = Result<T, Error>>) -> Result<T, SinkError> {
    tokio::time::timeout(REQUEST_TIMEOUT, call).await.unwrap_or(Err(Error::Timeout)).map_err(classify)
}

fn classify(error: Error) -> SinkError {
    use ProtocolError as P;
    match error {
        Error::ServerError { protocol_error: code, .. } => {
            let advice = match code {
                P::MessageTooLarge | P::RecordListTooLarge => "raise the topic's max.message.bytes to 2 MiB",
                P::TopicAuthorizationFailed | P::ClusterAuthorizationFailed => {
                    "allow this user to describe, read and write the topic"
                }
                P::InvalidTopicException
                | P::InvalidRecord
                | P::InvalidTimestamp
                | P::PolicyViolation
                | P::UnsupportedVersion
                | P::UnsupportedCompressionType
                | P::UnsupportedForMessageFormat => "check the topic's settings",
                _ => return SinkError::Unavailable(code.to_string()),
            };
            SinkError::Permanent(format!("Kafka refused the request ({code}); {advice}."))
        }
        Error::Request(error @ RequestError::NoVersionMatch { .. }) => {
            SinkError::Permanent(format!("The broker does not support a request of the sink: {error}."))
        }
        Error::Request(RequestError::ReadVersionedError(error)) => SinkError::Permanent(format!(
            "The broker's answer cannot be read ({error}); give the sink an uncompressed topic of its own."
        )),
        // Each layer of retries adds a prefix to the cause.
        error => SinkError::Unavailable(error.to_string().rsplit("Source: ").next().unwrap_or_default().into()),
    }
}
