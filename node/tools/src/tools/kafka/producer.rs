//! Appends to one partition, and sends each batch once. The producer of `rskafka` takes a throttle time for a failure
//! and repeats the batch, which the broker has stored.

use std::time::Duration;

use rskafka::{
    client::error::{Error, RequestContext},
    messenger::Messenger,
    protocol::{
        messages::{
            MetadataRequest, MetadataRequestTopic, ProduceRequest, ProduceRequestPartitionData, ProduceRequestTopicData,
        },
        primitives::{Boolean, Int16, Int32, NullableString, Records, String_},
        record::{self, ControlBatchOrRecords, RecordBatch, RecordBatchCompression, RecordBatchTimestampType},
    },
    record::Record,
};
use rustls::pki_types::ServerName;
use tokio::{io::BufStream, net::TcpStream, time::timeout};
use tokio_rustls::{TlsConnector, client::TlsStream};
use tokio_util::either::Either;

use super::{
    Destination, SinkError,
    broker::{CLIENT_ID, request},
};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
const RESPONSE_BYTES_MAX: usize = 16 << 20;
/// How long the leader waits for its in-sync replicas.
const REPLICAS_TIMEOUT_MS: i32 = 30_000;
const ALL_IN_SYNC: i16 = -1;
const THROTTLE_MS_MAX: i32 = 60_000;

type Connection = Messenger<BufStream<Either<TcpStream, TlsStream<TcpStream>>>>;

pub(super) struct Producer {
    leader: Connection,
    topic: String,
    partition: i32,
}

impl Producer {
    /// Asks the bootstrap brokers in turn for the partition's leader.
    pub async fn connect(destination: &Destination, cell: u16) -> Result<Self, SinkError> {
        let mut outcome = Err(unavailable("no broker is given"));
        for broker in &destination.brokers {
            let attempt = timeout(CONNECT_TIMEOUT, Self::through(destination, broker, cell.into())).await;
            outcome = attempt.map_err(unavailable).flatten();
            if outcome.is_ok() {
                break;
            }
        }
        outcome
    }

    async fn through(destination: &Destination, broker: &str, partition: i32) -> Result<Self, SinkError> {
        let (bootstrap, topic) = (dial(destination, broker).await?, destination.topic.clone());
        let topics = Some(vec![MetadataRequestTopic { name: String_(topic.clone()) }]);
        let query = MetadataRequest { topics, allow_auto_topic_creation: None::<Boolean> };
        let metadata = request(async { Ok(bootstrap.request(query).await?) }).await?;
        let mut partitions = metadata.topics.iter().filter(|one| one.name.0 == topic).flat_map(|one| &one.partitions);
        let id = partitions.find(|one| one.partition_index.0 == partition).map(|one| one.leader_id);
        let leader = metadata.brokers.iter().find(|broker| Some(broker.node_id) == id);
        let leader = leader.ok_or_else(|| unavailable("the partition has no leader"))?;
        Ok(Self { leader: dial(destination, &format!("{}:{}", leader.host.0, leader.port.0)).await?, topic, partition })
    }

    /// Returns once all in-sync replicas have the batch, and the broker's quota allows another.
    pub async fn append(&self, batch: Vec<Record>) -> Result<(), SinkError> {
        let data = ProduceRequestPartitionData { index: Int32(self.partition), records: Records(vec![encode(batch)]) };
        let produce = ProduceRequest {
            transactional_id: NullableString(None),
            acks: Int16(ALL_IN_SYNC),
            timeout_ms: Int32(REPLICAS_TIMEOUT_MS),
            topic_data: vec![ProduceRequestTopicData { name: String_(self.topic.clone()), partition_data: vec![data] }],
        };
        let throttle = request(async {
            let response = self.leader.request(produce).await?;
            let mut answers = response.responses.iter().flat_map(|topic| &topic.partition_responses);
            match answers.find(|answer| answer.index.0 == self.partition).map(|answer| answer.error) {
                Some(None) => Ok(response.throttle_time_ms),
                Some(Some(protocol_error)) => Err(Error::ServerError {
                    protocol_error,
                    error_message: None,
                    request: RequestContext::Partition(self.topic.clone(), self.partition),
                    response: None,
                    is_virtual: false,
                }),
                None => Err(Error::InvalidResponse("the partition is missing".into())),
            }
        });
        if let Some(Int32(ms @ 1..)) = throttle.await? {
            tokio::time::sleep(Duration::from_millis(ms.min(THROTTLE_MS_MAX) as u64)).await;
        }
        Ok(())
    }
}

fn unavailable(cause: impl ToString) -> SinkError {
    SinkError::Unavailable(cause.to_string())
}

async fn dial(destination: &Destination, address: &str) -> Result<Connection, SinkError> {
    let socket = TcpStream::connect(address).await.map_err(unavailable)?;
    let stream = match &destination.tls {
        Some(tls) => {
            let host = address.rsplit_once(':').map_or(address, |(host, _)| host).trim_matches(['[', ']']);
            let name = ServerName::try_from(host.to_owned()).map_err(unavailable)?;
            Either::Right(TlsConnector::from(tls.clone()).connect(name, socket).await.map_err(unavailable)?)
        }
        None => Either::Left(socket),
    };
    let mut connection = Messenger::new(BufStream::new(stream), RESPONSE_BYTES_MAX, CLIENT_ID.into());
    connection.sync_versions().await.map_err(unavailable)?;
    if let Some(sasl) = &destination.sasl {
        connection.do_sasl(sasl.clone()).await.map_err(unavailable)?;
    }
    Ok(connection)
}

/// One batch without a producer id.
fn encode(batch: Vec<Record>) -> RecordBatch {
    let times = || batch.iter().map(|record| record.timestamp.timestamp_millis());
    let (first_timestamp, max_timestamp) = (times().next().unwrap_or(0), times().max().unwrap_or(0));
    let records = Vec::from_iter((0..).zip(batch).map(|(offset_delta, one)| record::Record {
        offset_delta,
        timestamp_delta: one.timestamp.timestamp_millis() - first_timestamp,
        key: one.key,
        value: one.value,
        headers: one.headers.into_iter().map(|(key, value)| record::RecordHeader { key, value }).collect(),
    }));
    RecordBatch {
        base_offset: 0,
        partition_leader_epoch: 0,
        last_offset_delta: records.len() as i32 - 1,
        first_timestamp,
        max_timestamp,
        producer_id: -1,
        producer_epoch: -1,
        base_sequence: -1,
        records: ControlBatchOrRecords::Records(records),
        compression: RecordBatchCompression::NoCompression,
        is_transactional: false,
        timestamp_type: RecordBatchTimestampType::CreateTime,
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::Instant;

    use tokio::{
        io::{AsyncReadExt as _, AsyncWriteExt as _},
        net::TcpListener,
        sync::mpsc,
    };

    use super::*;

    const THROTTLE_MS: u8 = 200;

    /// The only broker of topic `t`. It reports each batch, accepts it, and asks for a pause.
    async fn serve(mut socket: TcpStream, stored: mpsc::UnboundedSender<()>) {
        let port = socket.local_addr().unwrap().port();
        while let Ok(length) = socket.read_u32().await {
            let mut frame = vec![0; length as usize];
            socket.read_exact(&mut frame).await.unwrap();
            let topic = "00000001 000174";
            let body = match (frame[1], frame[3]) {
                // ApiVersions: Produce 3 and Metadata 0.
                (18, 0) => "0000 00000002 000000030003 000300000000".into(),
                (18, _) => "0023 00000000".into(),
                (3, _) => {
                    let broker = format!("00000001 00000007 0009{} {port:08x}", hex::encode("127.0.0.1"));
                    format!("{broker} 00000001 0000 000174 00000001 0000 00000000 00000007 00000000 00000000")
                }
                _ => {
                    stored.send(()).unwrap();
                    format!("{topic} 00000001 00000000 0000 {:032x} {THROTTLE_MS:08x}", 0)
                }
            };
            let response = [&frame[4..8], &hex::decode(body.replace(' ', "")).unwrap()].concat();
            socket.write_all(&[&(response.len() as u32).to_be_bytes()[..], &response].concat()).await.unwrap();
        }
    }

    #[tokio::test]
    async fn a_throttled_batch_is_sent_once_and_followed_by_a_pause() {
        let (listener, (sender, stored)) = (TcpListener::bind("127.0.0.1:0").await.unwrap(), mpsc::unbounded_channel());
        let brokers = vec![listener.local_addr().unwrap().to_string()];
        tokio::spawn(async move {
            loop {
                tokio::spawn(serve(listener.accept().await.unwrap().0, sender.clone()));
            }
        });
        let producer =
            Producer::connect(&Destination { brokers, topic: "t".into(), ..Destination::default() }, 0).await;
        let record = Record { key: None, value: Some(vec![1]), headers: [].into(), timestamp: Default::default() };
        let begun = Instant::now();
        producer.unwrap().append(vec![record]).await.unwrap();
        assert_eq!(stored.len(), 1);
        assert!(begun.elapsed() >= Duration::from_millis(THROTTLE_MS.into()));
    }
}
