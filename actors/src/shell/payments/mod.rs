//! Connects the cells' [payments](crate::domain::payments) to their providers.
//!
//! - `steps`: takes the next step of each unfinished payment in the cells that this node leads.
//! - `reconcile`: compares the exchange's payments with the providers' lists.
//! - `client`: what both need from a provider. The server implements it over HTTP, and the simulator in memory.
//!
//! A webhook is only a hint. Like a step and a reconciliation, it leads to a fetch from the provider, so a lost webhook
//! loses nothing and a stolen webhook secret creates no money.

mod client;
mod reconcile;
mod steps;

use std::{fmt, sync::Arc};

pub use self::{
    client::{Answer, Client, Error, Listed, Seen},
    reconcile::Report,
};
use super::exchange::Exchange;
use crate::{
    api::ApiError,
    domain::{
        customers::cases::{Finding, Rule, Subject},
        oversight::AdminRequest,
        past::format::PAID_ONCE,
        payments::{Observation, PaymentCommand, PaymentId, PaymentStatus, PaymentView},
        types::{Actor, Flow, Provider, Refusal, decimals::Decimals},
    },
};

/// Attempts to revise a deposit that keeps changing meanwhile.
const REVISIONS_MAX: usize = 3;

/// How a provider's record relates to the exchange's payments.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Match {
    /// It agrees with its payment, or belongs to none and has moved no money.
    Agrees,
    Differs,
    Unknown,
}

/// One node's side of the payments. It keeps no state of its own.
pub struct Driver {
    exchange: Arc<Exchange>,
    clients: Vec<Arc<dyn Client>>,
}

impl Driver {
    pub fn new(exchange: Arc<Exchange>, clients: Vec<Arc<dyn Client>>) -> Arc<Self> {
        Arc::new(Self { exchange, clients })
    }

    /// Takes the payments' steps until it is dropped.
    pub async fn run(self: Arc<Self>) {
        steps::run(self).await;
    }

    /// Fetches the payment that a webhook names, and commits what the provider says.
    ///
    /// # Errors
    /// If the provider or the payment's cell does not answer.
    pub async fn follow_hint(&self, provider: Provider, key: &str) -> Result<(), Error> {
        let Some(seen) = self.client(provider)?.fetch(key).await? else { return Ok(()) };
        if self.exchange.gap().is_some() {
            self.adopt(&seen).await?;
        }
        if self.observe(&seen).await? == Match::Unknown { self.report_unknown(&seen).await } else { Ok(()) }
    }

    fn client(&self, provider: Provider) -> Result<&dyn Client, Error> {
        let found = self.clients.iter().find(|client| client.provider() == provider);
        found.map(Arc::as_ref).ok_or_else(|| Error::Provider(provider, "is not configured on this node".into()))
    }

    /// Commits an observation. `None` if the exchange lacks the payment.
    async fn observe_known(&self, id: PaymentId, seen: &Observation) -> Result<Option<PaymentView>, Error> {
        match self.exchange.drive_payment(PaymentCommand::Observe(id, seen.clone())).await {
            Err(ApiError::Refused(Refusal::UnknownPayment)) => Ok(None),
            outcome => Ok(Some(outcome?)),
        }
    }

    /// Books a payment that a restore has lost, and returns whether it was one.
    async fn adopt(&self, Seen { id, observation: seen }: &Seen) -> Result<bool, Error> {
        let Some(id) = *id else { return Ok(false) };
        if self.observe_known(id, seen).await?.is_some() {
            return Ok(false);
        }
        let applied = self.exchange.settings();
        let own =
            applied.settings.currency().map(|(own, _)| own).or(applied.rules.payments.map(|terms| terms.currency));
        if own != Some(seen.currency) {
            let problem = format!("has the payment {id} in {}, which is not the exchange's `currency`", seen.currency);
            return Err(Error::Provider(seen.provider, problem));
        }
        match self.exchange.drive_payment(PaymentCommand::Adopt(id, seen.clone())).await {
            Err(ApiError::Refused(why)) => {
                Err(Error::Provider(seen.provider, format!("has the payment {id}, which cannot be booked ({why:?})")))
            }
            outcome => Ok(outcome.map(|_| true)?),
        }
    }

    /// Commits what the provider says. The cell opens a case if that contradicts the payment.
    async fn observe(&self, Seen { id, observation: seen }: &Seen) -> Result<Match, Error> {
        if let Some(id) = *id
            && let Some(own) = self.observe_known(id, seen).await?
        {
            let agrees = (own.provider, own.provider_id.as_ref(), own.flow, own.amount, own.currency)
                == (seen.provider, Some(&seen.provider_id), seen.flow, seen.amount, seen.currency);
            if !agrees || !self.exchange.has_format(PAID_ONCE) && self.is_paid_again(&own, seen).await? {
                return Ok(Match::Differs);
            }
            return self.revise(own, seen.clone()).await.map(|()| Match::Agrees);
        }
        let moves_money = seen.facts.completed || seen.flow == Flow::Withdrawal && !seen.facts.failed;
        Ok(if moves_money { Match::Unknown } else { Match::Agrees })
    }

    /// For a cell that cannot revise a withdrawal: opens a case with a hold if the provider has paid one that had come
    /// back. `seen` may be older than the return, so only a new fetch can tell.
    async fn is_paid_again(&self, own: &PaymentView, seen: &Observation) -> Result<bool, Error> {
        let is_paid = |seen: &Observation| seen.facts.completed && !seen.facts.returned;
        let is_suspect = own.status == PaymentStatus::Returned && is_paid(seen);
        if !is_suspect || !self.fetch(own).await?.is_some_and(|fresh| is_paid(&fresh.observation)) {
            return Ok(false);
        }
        let summary = format!("The provider has paid the withdrawal {} after it had come back.", own.id);
        self.open_case(Subject::Account(own.id.account), summary, true).await?;
        Ok(true)
    }

    /// If the provider has another refund, dispute or return than the payment, either `seen` is stale or money has moved.
    /// Only a fetch that began after `own` was read can tell.
    async fn revise(&self, mut own: PaymentView, mut seen: Observation) -> Result<(), Error> {
        for _ in 0..REVISIONS_MAX {
            let follows_returns = self.exchange.has_format(PAID_ONCE);
            let differs = match own.status {
                PaymentStatus::Captured => (own.refunded, own.disputed) != (seen.facts.refunded, seen.facts.disputed()),
                PaymentStatus::Paid => follows_returns && seen.facts.returned,
                PaymentStatus::Returned => follows_returns && seen.facts.completed && !seen.facts.returned,
                _ => false,
            };
            if !differs {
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
        Err(Error::Provider(own.provider, format!("keeps changing the payment {}", own.id)))
    }

    /// Opens the case of a payment that only the provider knows: about the account that its id names, or else in cell
    /// 0. A payout holds the account's withdrawals, since its money is still in the wallet.
    async fn report_unknown(&self, Seen { id, observation }: &Seen) -> Result<(), Error> {
        let Observation { provider, provider_id, flow, amount, currency, .. } = observation;
        let what = if *flow == Flow::Deposit { "deposit" } else { "withdrawal" };
        let amount = Decimals::of(*currency).format(amount.0);
        let summary =
            format!("Only the provider `{}` knows the {what} {provider_id} of {amount} {currency}.", provider.name());
        if let Some(id) = id {
            match self.open_case(Subject::Account(id.account), summary.clone(), *flow == Flow::Withdrawal).await {
                Err(ApiError::Refused(Refusal::UnknownAccount)) => {}
                outcome => return Ok(outcome?),
            }
        }
        Ok(self.open_case(Subject::Cluster, summary, false).await?)
    }

    async fn open_case(&self, subject: Subject, summary: String, hold: bool) -> Result<(), ApiError> {
        let (rule, at, (figures, leaves, related)) = (Rule::Payment, self.exchange.now_ms(), Default::default());
        let finding = Box::new(Finding { rule, subject, at, summary, figures, leaves, related, hold });
        self.exchange.admin(AdminRequest::OpenCase { actor: Actor::Operator, finding }).await.map(drop)
    }
}

impl fmt::Debug for Driver {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Driver").finish_non_exhaustive()
    }
}
