//! The age of the last restorable point, and the hold after a restore.

use std::{
    fmt,
    sync::{Arc, OnceLock},
};

use prometheus_client::{metrics::MetricType, registry::Unit};

use super::{Encoder, Metrics};
use crate::frontend::service::backup::BackupSource;

#[derive(Default)]
pub(super) struct BackupMetrics(OnceLock<Arc<dyn BackupSource>>);

impl BackupMetrics {
    pub(super) fn encode(&self, to: &mut Encoder<'_>) -> fmt::Result {
        let Some(source) = self.0.get() else { return Ok(()) };
        let help = "1 while a restored exchange waits for `ctl cluster resume`";
        to.gauge("restore_held", help, i64::from(source.hold().is_some()))?;
        let Some(status) = source.status() else { return Ok(()) };
        let (help, seconds) = ("Age of the last restorable point", status.age_ms as f64 / 1_000.0);
        to.family("backup_age", help, MetricType::Gauge, Some(&Unit::Seconds), &|encoder| {
            encoder.encode_gauge(&seconds)
        })
    }
}

impl Metrics {
    pub(in crate::frontend::service) fn watch_backup(&self, source: &Arc<dyn BackupSource>) {
        self.counts.backup.0.get_or_init(|| source.clone());
    }
}
