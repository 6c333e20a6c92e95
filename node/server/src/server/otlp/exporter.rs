//! The queue of records, and the thread that sends them in batches. A batch that fails for good is dropped and counted.

use std::{
    sync::{Arc, atomic::Ordering::Relaxed},
    thread,
    time::Duration,
};

use bytes::Bytes;
use hyper::header::{CONTENT_TYPE, HeaderMap, RETRY_AFTER};
use opentelemetry_proto::tonic::{
    collector::{
        logs::v1::ExportLogsServiceRequest,
        trace::v1::{ExportTraceServiceRequest, ExportTraceServiceResponse},
    },
    common::v1::KeyValue,
    logs::v1::{LogRecord, ResourceLogs, ScopeLogs},
    resource::v1::Resource,
    trace::v1::{ResourceSpans, ScopeSpans, Span},
};
use prost::Message;
use stakehold_raft::backoff::Backoff;
use tokio::sync::{mpsc, oneshot};

use crate::{
    frontend::service::metrics::otlp::{OtlpCounts, SignalCounts},
    identity::pki,
};

pub(super) const THREAD_NAME: &str = "otlp";
const QUEUE_RECORDS_MAX: usize = 8_192;
const BATCH_RECORDS_MAX: usize = 1_024;
/// The pause after a batch that was not full.
const BATCH_INTERVAL: Duration = Duration::from_millis(250);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
/// For a collector that is overloaded. Meanwhile the queue fills, and then drops new records.
const ATTEMPTS_MAX: u32 = 5;
const RETRY: Backoff = Backoff::from_ms(1_000, 60_000);
const RESPONSE_BYTES_MAX: usize = 64 << 10;
const FLUSH_TIMEOUT: Duration = Duration::from_secs(1);

/// A handle to the queue. The thread ends when the last clone is dropped.
#[derive(Clone)]
pub(in crate::server) struct Exporter {
    queue: mpsc::Sender<Record>,
    counts: Arc<OtlpCounts>,
}

enum Record {
    Span(Box<Span>),
    Log(Box<LogRecord>),
    /// Dropped once the records before it are sent.
    Flush(oneshot::Sender<()>),
}

impl Exporter {
    pub(super) fn start(endpoint: &str, headers: HeaderMap, attributes: Vec<KeyValue>) -> Result<Self, String> {
        // The HTTP client takes the process's default, which may be set already.
        let _ = Arc::unwrap_or_clone(pki::provider()).install_default();
        let mut client = reqwest::Client::builder()
            .default_headers(headers)
            .timeout(REQUEST_TIMEOUT)
            .redirect(reqwest::redirect::Policy::none())
            .no_proxy();
        if endpoint.starts_with("http:") {
            // The container image has no root certificates, and loading them would fail.
            client = client.tls_certs_only([]);
        }
        let counts = Arc::<OtlpCounts>::default();
        let sender = Sender {
            client: client.build().map_err(|error| format!("{:#}", anyhow::Error::new(error)))?,
            endpoint: endpoint.into(),
            resource: Resource { attributes, ..Resource::default() },
            counts: counts.clone(),
        };
        let (queue, records) = mpsc::channel(QUEUE_RECORDS_MAX);
        let (started, result) = std::sync::mpsc::channel();
        let run = move || match tokio::runtime::Builder::new_current_thread().enable_all().build() {
            Ok(runtime) => {
                drop(started);
                runtime.block_on(sender.run(records));
            }
            Err(error) => drop(started.send(error)),
        };
        thread::Builder::new().name(THREAD_NAME.into()).spawn(run).map_err(|error| error.to_string())?;
        result.recv().map_or(Ok(Self { queue, counts }), |error| Err(error.to_string()))
    }

    pub(super) fn counts(&self) -> Arc<OtlpCounts> {
        self.counts.clone()
    }

    pub(super) fn push_span(&self, span: Span) {
        self.push(Record::Span(Box::new(span)), &self.counts.traces);
    }

    pub(super) fn push_log(&self, log: LogRecord) {
        self.push(Record::Log(Box::new(log)), &self.counts.logs);
    }

    fn push(&self, record: Record, counts: &SignalCounts) {
        if self.queue.try_send(record).is_err() {
            counts.dropped.fetch_add(1, Relaxed);
        }
    }

    /// Waits briefly for the queued records to be sent.
    pub async fn flush(&self) {
        let (flush, done) = oneshot::channel();
        if self.queue.try_send(Record::Flush(flush)).is_ok() {
            let _ = tokio::time::timeout(FLUSH_TIMEOUT, done).await;
        }
    }
}

struct Sender {
    client: reqwest::Client,
    endpoint: String,
    resource: Resource,
    counts: Arc<OtlpCounts>,
}

impl Sender {
    async fn run(self, mut records: mpsc::Receiver<Record>) {
        let mut batch = Vec::new();
        while let count @ 1.. = records.recv_many(&mut batch, BATCH_RECORDS_MAX).await {
            let (mut spans, mut logs, mut flushes) = (Vec::new(), Vec::new(), Vec::new());
            for record in batch.drain(..) {
                match record {
                    Record::Span(span) => spans.push(*span),
                    Record::Log(log) => logs.push(*log),
                    Record::Flush(flush) => flushes.push(flush),
                }
            }
            tokio::join!(self.send_spans(spans), self.send_logs(logs));
            drop(flushes);
            if count < BATCH_RECORDS_MAX {
                tokio::time::sleep(BATCH_INTERVAL).await;
            }
        }
    }

    async fn send_spans(&self, spans: Vec<Span>) {
        let (count, resource) = (spans.len(), Some(self.resource.clone()));
        let scope_spans = vec![ScopeSpans { spans, ..ScopeSpans::default() }];
        let resource_spans = vec![ResourceSpans { resource, scope_spans, ..ResourceSpans::default() }];
        self.post("traces", &self.counts.traces, count, ExportTraceServiceRequest { resource_spans }).await;
    }

    async fn send_logs(&self, log_records: Vec<LogRecord>) {
        let (count, resource) = (log_records.len(), Some(self.resource.clone()));
        let scope_logs = vec![ScopeLogs { log_records, ..ScopeLogs::default() }];
        let resource_logs = vec![ResourceLogs { resource, scope_logs, ..ResourceLogs::default() }];
        self.post("logs", &self.counts.logs, count, ExportLogsServiceRequest { resource_logs }).await;
    }

    /// Logs only the first failure of a series.
    async fn post(&self, signal: &str, counts: &SignalCounts, count: usize, message: impl Message) {
        if count == 0 {
            return;
        }
        let (body, count) = (Bytes::from(message.encode_to_vec()), count as u64);
        let (rejected, failure) = match self.deliver(signal, body).await {
            Ok(response) => rejected_part(response).await.map_or((0, None), |(part, why)| (part.min(count), Some(why))),
            Err(why) => (count, Some(why)),
        };
        counts.dropped.fetch_add(rejected, Relaxed);
        counts.sent.fetch_add(count - rejected, Relaxed);
        if let (false, Some(error)) = (counts.is_failing.swap(failure.is_some(), Relaxed), failure) {
            tracing::warn!(signal, error, "the collector does not accept records; they are dropped until it does");
        }
    }

    async fn deliver(&self, signal: &str, body: Bytes) -> Result<reqwest::Response, String> {
        let mut failures = 0;
        loop {
            let request = self.client.post(format!("{}/v1/{signal}", self.endpoint));
            let request = request.header(CONTENT_TYPE, "application/x-protobuf").body(body.clone());
            let response = request.send().await.map_err(|error| format!("{:#}", anyhow::Error::new(error)))?;
            match response.status().as_u16() {
                200..300 => return Ok(response),
                429 | 502..=504 if failures + 1 < ATTEMPTS_MAX => {}
                _ => return Err(response.status().to_string()),
            }
            let asked = response.headers().get(RETRY_AFTER).and_then(|value| retry_after(value.to_str().ok()?));
            tokio::time::sleep(asked.map_or(RETRY.after(failures), |asked| asked.min(RETRY.longest))).await;
            failures += 1;
        }
    }
}

/// Seconds, or a date.
fn retry_after(value: &str) -> Option<Duration> {
    let date = || jiff::fmt::rfc2822::DateTimeParser::new().parse_timestamp(value).ok();
    let until = || date()?.duration_since(jiff::Timestamp::now()).try_into().ok();
    value.parse().ok().map(Duration::from_secs).or_else(until)
}

/// The number of records that `partial_success` rejects, and the reason. Traces and logs encode it alike.
async fn rejected_part(mut response: reqwest::Response) -> Option<(u64, String)> {
    let mut body = Vec::new();
    while let Some(chunk) = response.chunk().await.ok().filter(|_| body.len() <= RESPONSE_BYTES_MAX)? {
        body.extend(chunk);
    }
    let part = ExportTraceServiceResponse::decode(&body[..]).ok()?.partial_success?;
    let rejected = u64::try_from(part.rejected_spans).ok().filter(|rejected| *rejected > 0)?;
    Some((rejected, part.error_message.chars().take(200).collect()))
}
