//! Unfinished payments, and the traffic with the payment providers.

use std::{
    fmt,
    sync::{Arc, OnceLock},
};

use prometheus_client::{metrics::MetricType, registry::Unit};

use super::{Encoder, Metrics, signed};
use crate::{
    frontend::service::payments::{PaymentSource, Unfinished},
    protocol::json::word,
};

#[derive(Default)]
pub(super) struct PaymentMetrics {
    unfinished: OnceLock<Unfinished>,
    providers: OnceLock<Arc<dyn PaymentSource>>,
}

impl PaymentMetrics {
    pub(super) fn encode(&self, to: &mut Encoder<'_>) -> fmt::Result {
        let Some(unfinished) = self.unfinished.get() else { return Ok(()) };
        let rows = unfinished().map(|(status, count, ms)| ([("status", word(status).to_lowercase())], count, ms));
        let help = "Unfinished payments in the cells that this node leads";
        to.family("payments_unfinished", help, MetricType::Gauge, None, &|encoder| {
            rows.iter().try_for_each(|(labels, count, _)| encoder.encode_family(labels)?.encode_gauge(&signed(*count)))
        })?;
        let help = "Longest time since one of those payments changed";
        to.family("payment_wait", help, MetricType::Gauge, Some(&Unit::Seconds), &|encoder| {
            rows.iter().try_for_each(|(labels, _, ms)| encoder.encode_family(labels)?.encode_gauge(&signed(ms / 1_000)))
        })?;
        let Some(gauges) = self.providers.get().map(|source| source.gauges()) else { return Ok(()) };
        let help = "Requests to a payment provider without a usable answer";
        to.counter("payment_provider_failures", help, gauges.provider_failures)?;
        to.counter("payment_webhooks_accepted", "Webhooks with a valid signature", gauges.webhooks_accepted)?;
        to.counter("payment_webhooks_rejected", "Webhooks with a wrong or old signature", gauges.webhooks_rejected)?;
        let Some(age_ms) = gauges.reconciliation_age_ms else { return Ok(()) };
        let help = "Time since the leader of cell 0 completed a reconciliation, or began to lead";
        to.family("payment_reconciliation_age", help, MetricType::Gauge, Some(&Unit::Seconds), &|encoder| {
            encoder.encode_gauge(&signed(age_ms / 1_000))
        })
    }
}

impl Metrics {
    pub(in crate::frontend::service) fn watch_payments(&self, source: &Arc<dyn PaymentSource>) {
        self.counts.payments.providers.get_or_init(|| source.clone());
    }

    pub(crate) fn watch_unfinished_payments(&self, unfinished: Unfinished) {
        self.counts.payments.unfinished.get_or_init(|| unfinished);
    }
}
