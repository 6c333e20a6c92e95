//! Converts log events to OTLP. An event within a traced call carries the ids of its trace and span.

use std::{fmt, sync::OnceLock, thread};

use opentelemetry_proto::tonic::logs::v1::{LogRecord, SeverityNumber};
use stakehold_actors::shell::trace::SpanContext;
use tracing::{Event, Level, Subscriber, field::Field};
use tracing_subscriber::{Layer, layer::Context};

use super::{Exporter, attribute, exporter::THREAD_NAME, text, unix_ns};

/// The log belongs to the process, so of several nodes in one process the first exports it.
static EXPORTER: OnceLock<Exporter> = OnceLock::new();

pub(super) fn send_to(exporter: &Exporter) {
    EXPORTER.get_or_init(|| exporter.clone());
}

/// Does nothing until [`send_to`] is called.
pub struct OtlpLayer;

impl<S: Subscriber> Layer<S> for OtlpLayer {
    fn on_event(&self, event: &Event<'_>, _: Context<'_, S>) {
        // The exporter's own events would cause further exports.
        let Some(exporter) = EXPORTER.get().filter(|_| thread::current().name() != Some(THREAD_NAME)) else { return };
        let (level, now) = (*event.metadata().level(), unix_ns());
        let mut record = LogRecord {
            time_unix_nano: now,
            observed_time_unix_nano: now,
            severity_number: severity(level).into(),
            severity_text: level.as_str().into(),
            attributes: vec![attribute("target", event.metadata().target())],
            ..LogRecord::default()
        };
        event.record(&mut Fields(&mut record));
        if let Some(SpanContext { trace_id, span_id }) = SpanContext::current() {
            (record.trace_id, record.span_id) = (trace_id.to_be_bytes().into(), span_id.to_be_bytes().into());
        }
        exporter.push_log(record);
    }
}

fn severity(level: Level) -> SeverityNumber {
    match level {
        Level::ERROR => SeverityNumber::Error,
        Level::WARN => SeverityNumber::Warn,
        Level::INFO => SeverityNumber::Info,
        Level::DEBUG => SeverityNumber::Debug,
        Level::TRACE => SeverityNumber::Trace,
    }
}

struct Fields<'a>(&'a mut LogRecord);

impl tracing::field::Visit for Fields<'_> {
    fn record_str(&mut self, field: &Field, value: &str) {
        match field.name() {
            "message" => self.0.body = Some(text(value)),
            name => self.0.attributes.push(attribute(name, value)),
        }
    }

    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        self.record_str(field, &format!("{value:?}"));
    }
}
