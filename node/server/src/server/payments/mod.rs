//! Connects a node to its payment providers over HTTP. [`stakehold_actors::shell::payments`] drives the payments.
//!
//! - [`generic`] and [`stripe`] are the providers' clients, over [`connection`].
//! - [`reconcile`] decides when the exchange's payments are compared with the providers' lists.

mod checkout;
pub(super) mod connection;
mod generic;
mod reconcile;
mod stripe;

use std::sync::{
    Arc, Mutex,
    atomic::{AtomicU64, Ordering::Relaxed},
};

use bytes::Bytes;
use futures::future::BoxFuture;
use hyper::HeaderMap;
use stakehold_actors::{
    domain::{
        payments::{PaymentStatus, is_plain_id},
        types::{Provider, decimals::Decimals},
    },
    shell::{
        Exchange,
        payments::{Client, Driver},
    },
};
use stakehold_raft::seam::Clock;
use tokio::sync::{Semaphore, watch};
use tokio_util::sync::CancellationToken;

use self::connection::Connection;
use crate::{
    config::Config,
    frontend::service::{
        Api,
        payments::{PaymentGauges, PaymentSource, WebhookError},
    },
    protocol::json::payments::PaymentReconciliation,
    sys::threads::hop,
};

/// Verified webhooks that a node handles at once.
const WEBHOOKS_MAX: usize = 64;

trait Adapter: Client {
    fn connection(&self) -> &Connection;

    /// The key in a webhook's body. `None` for an event that is about no payment.
    fn hint(&self, body: &[u8]) -> serde_json::Result<Option<String>>;
}

/// The configured providers. There is at least one.
pub(super) struct Providers {
    adapters: Vec<Arc<dyn Adapter>>,
}

impl Providers {
    /// Reads the secrets. Calls no provider.
    pub fn load(config: &Config) -> Result<Option<Self>, String> {
        let (settings, mut adapters) = (&config.payments, Vec::<Arc<dyn Adapter>>::new());
        if let Some(connection) =
            Connection::open(Provider::Stripe, "payments.stripe", &settings.stripe, settings.timeout)?
        {
            let return_url = settings.stripe_checkout.then(|| format!("{}/console/#/payments", config.public.site.url));
            adapters.push(Arc::new(stripe::Stripe(connection, return_url)));
        }
        if let Some(connection) =
            Connection::open(Provider::Generic, "payments.generic", &settings.generic, settings.timeout)?
        {
            adapters.push(Arc::new(generic::Generic(connection)));
        }
        let Some((currency, own)) = config.ballot.uses.currency().filter(|_| !adapters.is_empty()) else {
            return Ok(None);
        };
        let (own, standard) = (own.places(), Decimals::of(currency).places());
        if own != standard {
            return Err(format!(
                "A payment provider counts {currency} with {standard} decimals, and `currency_decimals` is {own}. Set \
                 `currency_decimals = {standard}` if the exchange has no money yet, or else remove the provider."
            ));
        }
        Ok(Some(Self { adapters }))
    }
}

struct Service {
    providers: Providers,
    driver: Arc<Driver>,
    exchange: Arc<Exchange>,
    clock: Arc<dyn Clock>,
    stop: CancellationToken,
    webhook_slots: Semaphore,
    webhooks_accepted: AtomicU64,
    webhooks_rejected: AtomicU64,
    reconciliation: watch::Sender<Option<PaymentReconciliation>>,
    /// See [`PaymentGauges::reconciliation_age_ms`].
    reconciled_at: Mutex<Option<u64>>,
}

/// Adds the unfinished payments to the metrics.
pub(super) fn measure(exchange: &Arc<Exchange>, api: &Api) {
    let (exchange, clock) = (exchange.clone(), api.clock.clone());
    api.metrics.watch_unfinished_payments(Box::new(move || {
        let (now, unfinished) = (clock.now_ms(), exchange.unfinished_payments());
        PaymentStatus::UNFINISHED.map(|status| {
            let waits = unfinished.iter().filter(|(of, _)| *of == status).map(|(_, since)| now.saturating_sub(*since));
            (status, waits.clone().count() as u64, waits.max().unwrap_or(0))
        })
    }));
}

/// Starts the driver and the hourly reconciliation, and serves webhooks.
pub(super) fn start(providers: Providers, exchange: &Arc<Exchange>, api: &Api) {
    let clients = providers.adapters.iter().map(|adapter| adapter.clone() as Arc<dyn Client>).collect();
    let driver = Driver::new(exchange.clone(), clients);
    let service = Arc::new(Service {
        providers,
        driver: driver.clone(),
        exchange: exchange.clone(),
        clock: api.clock.clone(),
        stop: api.stop.clone(),
        webhook_slots: Semaphore::new(WEBHOOKS_MAX),
        webhooks_accepted: AtomicU64::new(0),
        webhooks_rejected: AtomicU64::new(0),
        reconciliation: watch::Sender::new(None),
        reconciled_at: Mutex::new(None),
    });
    api.use_payments(service.clone());
    tokio::spawn(api.stop.clone().run_until_cancelled_owned(driver.run()));
    tokio::spawn(api.stop.clone().run_until_cancelled_owned(reconcile::hourly(service)));
}

impl Service {
    /// The key of the payment that a verified webhook names, if it names one.
    fn read_webhook(
        &self,
        provider: Provider,
        headers: &HeaderMap,
        body: &[u8],
    ) -> Result<Option<String>, WebhookError> {
        let adapter = self.providers.adapters.iter().find(|adapter| adapter.provider() == provider);
        let adapter = adapter.ok_or(WebhookError::NoProvider)?;
        let now = self.clock.now_ms();
        if !adapter.connection().webhook_keys.iter().any(|key| key.verifies(headers, body, now)) {
            self.webhooks_rejected.fetch_add(1, Relaxed);
            return Err(WebhookError::Unsigned);
        }
        self.webhooks_accepted.fetch_add(1, Relaxed);
        let key = adapter.hint(body).map_err(|_| WebhookError::Malformed)?;
        if key.as_deref().is_none_or(is_plain_id) { Ok(key) } else { Err(WebhookError::Malformed) }
    }
}

impl PaymentSource for Service {
    fn webhook(
        self: Arc<Self>,
        provider: Provider,
        headers: &HeaderMap,
        body: Bytes,
    ) -> BoxFuture<'static, Result<(), WebhookError>> {
        let key = match self.read_webhook(provider, headers, &body) {
            Ok(Some(key)) => key,
            outcome => return Box::pin(std::future::ready(outcome.map(drop))),
        };
        hop::call(async move {
            let _slot = self.webhook_slots.try_acquire().map_err(|_| WebhookError::Unavailable)?;
            self.driver.follow_hint(provider, &key).await.map_err(|error| {
                tracing::warn!(%error, key, "a webhook could not be followed");
                WebhookError::Unavailable
            })
        })
    }

    fn reconcile(self: Arc<Self>, days: u32) -> BoxFuture<'static, PaymentReconciliation> {
        hop::call(reconcile::on_request(self, days))
    }

    fn reconciliation(&self) -> Option<PaymentReconciliation> {
        self.reconciliation.borrow().clone()
    }

    fn gauges(&self) -> PaymentGauges {
        let now = self.clock.now_ms();
        PaymentGauges {
            provider_failures: self.providers.adapters.iter().map(|adapter| adapter.connection().failures()).sum(),
            webhooks_accepted: self.webhooks_accepted.load(Relaxed),
            webhooks_rejected: self.webhooks_rejected.load(Relaxed),
            reconciliation_age_ms: self.reconciled_at().map(|at| now.saturating_sub(at)),
        }
    }
}
