//! Connects a node to its payment providers. [`stakehold_actors::domain::payments`] has the rules.
//!
//! - [`driver`]: takes the next step of each unfinished payment in the cells that this node leads.
//! - [`reconcile`]: compares the exchange's payments with the providers' lists.
//! - [`adapter`]: what both need from a provider, which [`generic`] and [`stripe`] implement over [`connection`].
//!
//! A webhook is only a hint. Like the driver and reconciliation, it leads to a fetch from the provider and then to
//! [`Service::observe`], so a lost webhook loses nothing and a stolen webhook secret creates no money.

mod adapter;
mod connection;
mod driver;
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
    api::ApiError,
    domain::{
        admin::{Actor, AdminRequest},
        cases::{Finding, Rule, Subject},
        decimals::Decimals,
        payments::{
            Currency, Flow, Observation, PaymentCommand, PaymentStatus, PaymentView, Provider, StaffTerms, Terms,
            is_plain_id,
        },
        types::Refusal,
    },
    shell::Exchange,
};
use stakehold_raft::seam::Clock;
use tokio::sync::{Semaphore, watch};
use tokio_util::sync::CancellationToken;

use self::{
    adapter::{Adapter, Seen},
    connection::Connection,
};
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
/// Attempts to revise a deposit that keeps changing meanwhile.
const REVISIONS_MAX: usize = 3;

/// The configured providers. There is at least one.
pub(super) struct Providers {
    pub terms: Terms,
    adapters: Vec<Box<dyn Adapter>>,
}

impl Providers {
    /// Reads the secrets. Calls no provider.
    pub fn load(config: &Config) -> Result<Option<Self>, String> {
        let (settings, mut adapters) = (&config.payments, Vec::<Box<dyn Adapter>>::new());
        if let Some(connection) = Connection::open(Provider::Stripe, &settings.stripe, settings.timeout)? {
            adapters.push(Box::new(stripe::Stripe(connection)));
        }
        if let Some(connection) = Connection::open(Provider::Generic, &settings.generic, settings.timeout)? {
            adapters.push(Box::new(generic::Generic(connection)));
        }
        let Some(first) = adapters.first() else { return Ok(None) };
        let currency = Currency::new(&config.exchange_api.currency).ok_or("`currency` is not three letters.")?;
        let (own, standard) = (config.currency_decimals, Decimals::of(currency).places());
        if own != standard {
            return Err(format!(
                "A payment provider counts {currency} with {standard} decimals, and `currency_decimals` is {own}. Set \
                 `currency_decimals = {standard}` on every node, or remove the provider. The setting converts no \
                 balance, so settle and empty the existing wallets first."
            ));
        }
        let terms = Terms {
            deposits: first.connection().provider,
            withdrawals: settings.generic.url.as_ref().map(|_| Provider::Generic),
            currency,
            approve_above: settings.approve_above,
            instant_withdrawals: settings.instant_withdrawals,
        };
        Ok(Some(Self { terms, adapters }))
    }

    fn get(&self, provider: Provider) -> Result<&dyn Adapter, Error> {
        let found = self.adapters.iter().find(|adapter| adapter.connection().provider == provider);
        found.map(Box::as_ref).ok_or_else(|| Error::Provider(provider, "is not configured on this node".into()))
    }
}

/// Why a step must be repeated. It never means that the payment has failed.
#[derive(Debug, thiserror::Error)]
enum Error {
    #[error("The provider `{}` {}.", .0.name(), .1)]
    Provider(Provider, String),
    #[error(transparent)]
    Exchange(#[from] ApiError),
}

/// How a provider's record relates to the exchange's payments.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Match {
    /// It agrees with its payment, or belongs to none and has moved no money.
    Agrees,
    Differs,
    Unknown,
}

struct Service {
    providers: Providers,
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

pub(super) fn staff_terms(config: &Config) -> Option<StaffTerms> {
    let currency = Currency::new(&config.exchange_api.currency).filter(|_| config.payments.staff_payouts)?;
    Some(StaffTerms { currency, approve_above: config.payments.approve_above })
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
    let service = Arc::new(Service {
        providers,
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
    tokio::spawn(api.stop.clone().run_until_cancelled_owned(driver::run(service.clone())));
    tokio::spawn(api.stop.clone().run_until_cancelled_owned(reconcile::hourly(service)));
}

impl Service {
    /// Commits what the provider says. The cell opens a case if that contradicts the payment.
    async fn observe(&self, Seen { id, observation: seen }: &Seen) -> Result<Match, Error> {
        if let Some(id) = id {
            match self.exchange.drive_payment(PaymentCommand::Observe(*id, seen.clone())).await {
                Err(ApiError::Refused(Refusal::UnknownPayment)) => {}
                outcome => {
                    let own = outcome?;
                    let agrees = (own.provider, own.provider_id.as_ref(), own.flow, own.amount, own.currency)
                        == (seen.provider, Some(&seen.provider_id), seen.flow, seen.amount, seen.currency);
                    if !agrees {
                        return Ok(Match::Differs);
                    }
                    return self.revise(own, seen.clone()).await.map(|()| Match::Agrees);
                }
            }
        }
        let moves_money = seen.facts.completed || seen.flow == Flow::Withdrawal && !seen.facts.failed;
        Ok(if moves_money { Match::Unknown } else { Match::Agrees })
    }

    /// If the provider has other refunds or disputes than the deposit, either `seen` is stale or money has come back.
    /// Only a fetch that began after `own` was read can tell.
    async fn revise(&self, mut own: PaymentView, mut seen: Observation) -> Result<(), Error> {
        for _ in 0..REVISIONS_MAX {
            let agrees = (own.refunded, own.disputed) == (seen.facts.refunded, seen.facts.disputed());
            if agrees || own.status != PaymentStatus::Captured || !self.exchange.may_revise_payments() {
                return Ok(());
            }
            let Some(fresh) = self.fetch(&own).await? else { return Ok(()) };
            seen = fresh.observation;
            let revise = PaymentCommand::Revise { id: own.id, seen: seen.clone(), read: own.updated };
            let revised = self.exchange.drive_payment(revise).await?;
            if revised == own {
                return Ok(());
            }
            own = revised;
        }
        Err(Error::Provider(own.provider, format!("keeps changing the deposit {}", own.id)))
    }

    /// Opens the case of a payment that only the provider knows: about the account that its id names, or else in cell
    /// 0. A payout holds the account's withdrawals, since its money is still in the wallet.
    async fn report_unknown(&self, Seen { id, observation }: &Seen) -> Result<(), Error> {
        let Observation { provider, provider_id, flow, amount, currency, .. } = observation;
        let what = if *flow == Flow::Deposit { "deposit" } else { "withdrawal" };
        let amount = Decimals::of(*currency).format(amount.0);
        let summary =
            format!("Only the provider `{}` knows the {what} {provider_id} of {amount} {currency}.", provider.name());
        for subject in id.map(|id| Subject::Account(id.account)).into_iter().chain([Subject::Cluster]) {
            let finding = Box::new(Finding {
                rule: Rule::Payment,
                subject,
                at: self.clock.now_ms(),
                summary: summary.clone(),
                figures: Vec::new(),
                leaves: Vec::new(),
                related: Vec::new(),
                hold: *flow == Flow::Withdrawal && subject != Subject::Cluster,
            });
            match self.exchange.admin(AdminRequest::OpenCase { actor: Actor::Operator, finding }).await {
                Err(ApiError::Refused(Refusal::UnknownAccount)) => {}
                outcome => return Ok(outcome.map(drop)?),
            }
        }
        Ok(())
    }

    async fn follow_hint(&self, provider: Provider, key: &str) -> Result<(), Error> {
        let Some(seen) = self.providers.get(provider)?.fetch(key).await? else { return Ok(()) };
        if self.observe(&seen).await? == Match::Unknown { self.report_unknown(&seen).await } else { Ok(()) }
    }

    /// The key of the payment that a verified webhook names, if it names one.
    fn read_webhook(
        &self,
        provider: Provider,
        headers: &HeaderMap,
        body: &[u8],
    ) -> Result<Option<String>, WebhookError> {
        let adapter = self.providers.get(provider).map_err(|_| WebhookError::NoProvider)?;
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
    fn terms(&self) -> Terms {
        self.providers.terms
    }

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
            self.follow_hint(provider, &key).await.map_err(|error| {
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
