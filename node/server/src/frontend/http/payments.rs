//! Handlers for the providers' webhooks and for reconciliation.

use bytes::Bytes;
use hyper::{HeaderMap, StatusCode};
use stakehold_actors::{api::ApiError, domain::types::Refusal};

use super::reply::Reply;
use crate::{
    frontend::service::{
        Api,
        payments::{RECONCILE_DAYS, RECONCILE_DAYS_MAX, WebhookError},
    },
    protocol::{
        endpoints::{Input, payments::PaymentRoute},
        json::{
            Empty,
            payments::{ClusterCurrency, LatestReconciliation, PaymentProviders, ReconcilePayments},
        },
        problem::Problem,
    },
};

pub(super) async fn serve(
    api: &Api,
    route: PaymentRoute,
    input: &Input<'_>,
    headers: &HeaderMap,
) -> Result<Reply, Problem> {
    let source = api.payments();
    match route {
        PaymentRoute::Providers => {
            let rules = api.backend.settings().map(|applied| applied.rules).unwrap_or_default();
            let terms = rules.payments;
            let providers = PaymentProviders {
                deposits: terms.map(|terms| terms.deposits),
                withdrawals: terms.and_then(|terms| terms.withdrawals),
                currency: terms.map(|terms| terms.currency.to_string()),
                staff_payouts: rules.staff_payouts.is_some(),
            };
            Ok(Reply::json(200, &providers))
        }
        PaymentRoute::Currency => {
            // Clients convert amounts by this, and a new replica knows only the node's own settings.
            if api.backend.cells().is_none() && api.backend.settings().is_some() {
                return Err(ApiError::Unavailable.into());
            }
            let decimals = api.settings(|settings| settings.decimals().places());
            Ok(Reply::json(200, &ClusterCurrency { currency: api.currency(), decimals }))
        }
        PaymentRoute::Reconcile => {
            let days = input.json::<ReconcilePayments>()?.days.unwrap_or(RECONCILE_DAYS);
            if !(1..=RECONCILE_DAYS_MAX).contains(&days) {
                return Err(Problem::invalid(format!("`days` must be from 1 to {RECONCILE_DAYS_MAX}.")));
            }
            Ok(Reply::json(200, &source.ok_or(WebhookError::NoProvider)?.reconcile(days).await))
        }
        PaymentRoute::Reconciliation => {
            let reconciliation = source.and_then(|source| source.reconciliation());
            Ok(Reply::json(200, &LatestReconciliation { reconciliation }))
        }
        PaymentRoute::Webhook(provider) => {
            let source = source.ok_or(WebhookError::NoProvider)?;
            source.webhook(provider, headers, Bytes::copy_from_slice(input.body)).await?;
            Ok(Reply::json(200, &Empty {}))
        }
    }
}

impl From<WebhookError> for Problem {
    fn from(error: WebhookError) -> Self {
        match error {
            WebhookError::NoProvider => Self::refused(Refusal::NoProvider),
            WebhookError::Unsigned => {
                Self::unauthorized("The webhook has no valid signature, or its time is more than 300 s from now.")
            }
            WebhookError::Malformed => Self::invalid("The body is not one of this provider's events."),
            WebhookError::Unavailable => Self::new(
                StatusCode::SERVICE_UNAVAILABLE,
                "UNAVAILABLE",
                "The payment could not be fetched and stored; send the webhook again.",
            ),
        }
    }
}
