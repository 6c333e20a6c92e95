//! Exports traces and logs to an OpenTelemetry collector, as protobuf over HTTP.
//!
//! [`tracer`] and [`logs`] make the records, and add them to the bounded queue of an [`Exporter`]. That has its own
//! thread, so a slow or absent collector costs records and delays no call.

mod exporter;
mod headers;
pub(super) mod logs;
mod tracer;

use std::sync::Arc;

use opentelemetry_proto::tonic::common::v1::{AnyValue, KeyValue, any_value::Value};
use stakehold_actors::shell::Exchange;

pub(super) use self::exporter::Exporter;
use crate::{config::Config, frontend::service::Api};

/// Longer text is cut, which bounds the queue's memory.
const TEXT_BYTES_MAX: usize = 2_048;

/// Checks the settings and starts the exporter's thread. `None` if the export is off.
pub(super) fn open(config: &Config, cluster: &str) -> Result<Option<Exporter>, String> {
    let Some(endpoint) = &config.otlp.endpoint else { return Ok(None) };
    let headers = config.otlp.headers_file.as_deref().map(headers::load).transpose()?.unwrap_or_default();
    let resource = vec![
        attribute("service.name", "stakehold"),
        attribute("service.version", env!("CARGO_PKG_VERSION")),
        attribute("service.namespace", cluster),
        attribute("service.instance.id", &config.node.to_string()),
    ];
    Exporter::start(endpoint, headers, resource).map(Some)
}

/// Feeds the exporter with the exchange's spans and the process's log.
pub(super) fn connect(exporter: &Exporter, config: &Config, exchange: &Exchange, api: &Api) {
    api.metrics.watch_otlp(exporter.counts());
    exchange.use_tracer(Arc::new(tracer::OtlpTracer::new(exporter.clone(), config.otlp.sample_one_in)));
    if config.otlp.logs {
        logs::send_to(exporter);
    }
}

fn attribute(key: &str, value: &str) -> KeyValue {
    KeyValue { key: key.into(), value: Some(text(value)), ..KeyValue::default() }
}

fn text(value: &str) -> AnyValue {
    AnyValue { value: Some(Value::StringValue(value[..value.floor_char_boundary(TEXT_BYTES_MAX)].into())) }
}

fn unix_ns() -> u64 {
    std::time::UNIX_EPOCH.elapsed().map_or(0, |time| time.as_nanos().try_into().unwrap_or(u64::MAX))
}
