//! The front ends' interface to the payment providers: webhooks and reconciliation. Customers' payments are ordinary
//! calls.

use std::sync::Arc;

use bytes::Bytes;
use futures::future::BoxFuture;
use hyper::HeaderMap;
use stakehold_actors::domain::{payments::PaymentStatus, types::Provider};

use super::Api;
use crate::protocol::json::payments::PaymentReconciliation;

/// The days that a reconciliation covers by default, and at most.
pub(crate) const RECONCILE_DAYS: u32 = 2;
pub(crate) const RECONCILE_DAYS_MAX: u32 = 400;

/// Checks no rights.
pub(crate) trait PaymentSource: Send + Sync + 'static {
    /// Verifies a webhook, fetches the payment that it names, and commits what the provider says.
    fn webhook(
        self: Arc<Self>,
        provider: Provider,
        headers: &HeaderMap,
        body: Bytes,
    ) -> BoxFuture<'static, Result<(), WebhookError>>;

    /// Starts a reconciliation unless one is running, and waits a few seconds for its end.
    fn reconcile(self: Arc<Self>, days: u32) -> BoxFuture<'static, PaymentReconciliation>;

    /// This node's latest.
    fn reconciliation(&self) -> Option<PaymentReconciliation>;

    fn gauges(&self) -> PaymentGauges;
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum WebhookError {
    NoProvider,
    Unsigned,
    Malformed,
    /// The provider should send it again.
    Unavailable,
}

/// For the cells that this node leads: the number of payments in each unfinished status, and the longest time since one
/// of them changed, in milliseconds. Must be called on the working thread.
pub(crate) type Unfinished = Box<dyn Fn() -> [(PaymentStatus, u64, u64); 4] + Send + Sync>;

#[derive(Debug)]
pub(crate) struct PaymentGauges {
    pub provider_failures: u64,
    pub webhooks_accepted: u64,
    pub webhooks_rejected: u64,
    /// On the leader of cell 0: the time since its last complete reconciliation, or since it began to lead.
    pub reconciliation_age_ms: Option<u64>,
}

impl Api {
    pub(crate) fn use_payments(&self, source: Arc<dyn PaymentSource>) {
        self.metrics.watch_payments(self.payments.get_or_init(|| source));
    }

    /// `None` without a provider.
    pub(in crate::frontend) fn payments(&self) -> Option<Arc<dyn PaymentSource>> {
        self.payments.get().cloned()
    }
}
