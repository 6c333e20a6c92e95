//! Endpoints for deposits and withdrawals through a provider.

use serde::{Deserialize, Serialize};
use stakehold_actors::{
    api::{Request, payments::PaymentRequest},
    domain::{
        payments::{PaymentNumber, PaymentQuery, StaffStep},
        types::{
            AccountId, Flow, Provider, Reference,
            Refusal::{self, *},
        },
    },
};
use utoipa::ToSchema;

use super::{
    CURSOR, Endpoint, Input, NoBody, Parameter, ROWS_LIMIT, Special,
    accounts::MoveMoney,
    description::{get, post},
    errors::{APPROVAL, FRESH, HELD, PROPOSAL, SIGNED, UNKNOWN_ACCOUNT, WALLET_CHANGE},
};
use crate::protocol::{
    json::{
        Empty, lenient, named,
        payments::{
            ClusterCurrency, LatestReconciliation, Payment, PaymentProviders, PaymentReconciliation, Payments,
            ReconcilePayments, WebhookEvent, parse_cursor,
        },
    },
    payments::signature,
    problem::Problem,
};

const FILTERS: &[Parameter] =
    &[("status", "Only payments with this status, such as `awaiting_approval`."), CURSOR, ROWS_LIMIT];

const NEW_PAYMENT: &[Refusal] = &[NoProvider, TooManyPayments];

endpoints!(
    pub const DEPOSIT: Endpoint<AccountId, MoveMoney, Payment> = post(
        "/v1/accounts/{account}/payments/deposits",
        "begin_deposit",
        "Begin a deposit through the payment provider, and get its checkout",
    )
    .refusals(&[WALLET_CHANGE, PROPOSAL, NEW_PAYMENT, &[AccountClosed, DepositLimit, Excluded, NotVerified]])
    .errors(&[APPROVAL])
    .call(|input, account, body| begin(input, account, Flow::Deposit, body));

    pub const WITHDRAW: Endpoint<AccountId, MoveMoney, Payment> = post(
        "/v1/accounts/{account}/payments/withdrawals",
        "request_withdrawal",
        "Take money out of the wallet, for the payment provider or staff to pay out",
    )
    .refusals(&[
        WALLET_CHANGE,
        PROPOSAL,
        NEW_PAYMENT,
        &[InsufficientFunds, AccountBlocked, NotVerified, WithdrawalHeld],
    ])
    .errors(&[HELD, APPROVAL, FRESH])
    .call(|input, account, body| begin(input, account, Flow::Withdrawal, body));

    pub const OF_ACCOUNT: Endpoint<AccountId, NoBody, Payments> =
        get("/v1/accounts/{account}/payments", "account_payments", "Page through an account's payments, newest first")
            .query(FILTERS)
            .refusals(&[UNKNOWN_ACCOUNT])
            .call(|input, account, _| list(input, Some(account)));

    pub const SHOW: Endpoint<(AccountId, PaymentNumber), NoBody, Payment> =
        get("/v1/accounts/{account}/payments/{payment}", "payment", "Get a payment")
            .refusals(&[&[UnknownPayment]])
            .call(|_, (account, payment), _| Ok(Request::Payment(PaymentRequest::Get { account, payment })));

    pub const APPROVE: Endpoint<(AccountId, PaymentNumber), Empty, Payment> = post(
        "/v1/accounts/{account}/payments/{payment}/approve",
        "approve_withdrawal",
        "Let a withdrawal that awaits approval be sent",
    )
    .operator()
    .refusals(&[&[UnknownPayment, PaymentDecided, OwnProposal]])
    .errors(&[HELD, FRESH])
    .call(|_, path, _| review(path, true));

    pub const REJECT: Endpoint<(AccountId, PaymentNumber), Empty, Payment> = post(
        "/v1/accounts/{account}/payments/{payment}/reject",
        "reject_withdrawal",
        "Return a withdrawal to its wallet, if it is unsent or the provider has not acknowledged it for 12 hours",
    )
    .operator()
    .refusals(&[&[UnknownPayment, PaymentDecided]])
    .errors(&[HELD])
    .call(|_, path, _| review(path, false));

    pub const CLAIM: Endpoint<(AccountId, PaymentNumber), ClaimWithdrawal, Payment> = post(
        "/v1/accounts/{account}/payments/{payment}/claim",
        "claim_withdrawal",
        "Take on a withdrawal that staff pay. Send the money only after this has succeeded",
    )
    .operator()
    .refusals(&[&[UnknownPayment, PaymentDecided, NotClaimant, AccountBlocked, NotVerified, WithdrawalHeld]])
    .errors(&[HELD])
    .call(|input, path, body| by_staff(path, StaffStep::Claim(input.reference(body.reference))));

    pub const RELEASE: Endpoint<(AccountId, PaymentNumber), Empty, Payment> = post(
        "/v1/accounts/{account}/payments/{payment}/release",
        "release_withdrawal",
        "Give up the claim on a withdrawal whose money was not sent",
    )
    .operator()
    .refusals(&[&[UnknownPayment, PaymentDecided, NotClaimant]])
    .call(|_, path, _| by_staff(path, StaffStep::Release));

    pub const MARK_PAID: Endpoint<(AccountId, PaymentNumber), Empty, Payment> = post(
        "/v1/accounts/{account}/payments/{payment}/paid",
        "mark_withdrawal_paid",
        "Record that the money of a claimed withdrawal was sent",
    )
    .operator()
    .refusals(&[&[UnknownPayment, PaymentDecided, NotClaimant]])
    .call(|_, path, _| by_staff(path, StaffStep::MarkPaid));

    pub const LIST: Endpoint<(), NoBody, Payments> =
        get("/v1/payments", "payments", "Page through all accounts' payments, newest first")
            .operator()
            .query(FILTERS)
            .call(|input, (), _| list(input, None));

    pub const PROVIDERS: Endpoint<(), NoBody, PaymentProviders> =
        get("/v1/payments/providers", "payment_providers", "Get the providers that take deposits and pay withdrawals")
            .special(Special::Payments(PaymentRoute::Providers));

    pub const CURRENCY: Endpoint<(), NoBody, ClusterCurrency> =
        get("/v1/currency", "currency", "Get the currency and its decimals")
            .public()
            .special(Special::Payments(PaymentRoute::Currency));

    pub const RECONCILE: Endpoint<(), ReconcilePayments, PaymentReconciliation> = post(
        "/v1/payments/reconciliation",
        "reconcile_payments",
        "Compare the payments with the providers' records, and wait up to 5 seconds for the result",
    )
    .operator()
    .refusals(&[&[NoProvider]])
    .special(Special::Payments(PaymentRoute::Reconcile));

    pub const RECONCILIATION: Endpoint<(), NoBody, LatestReconciliation> =
        get("/v1/payments/reconciliation", "payment_reconciliation", "Get this node's latest reconciliation")
            .operator()
            .special(Special::Payments(PaymentRoute::Reconciliation));

    pub const STRIPE_WEBHOOK: Endpoint<(), WebhookEvent, Empty> =
        post("/v1/payments/webhooks/stripe", "stripe_webhook", "Take an event that is signed in `Stripe-Signature`")
            .public()
            .body_bytes_max(signature::BODY_BYTES_MAX)
            .refusals(&[&[NoProvider]])
            .errors(SIGNED)
            .special(Special::Payments(PaymentRoute::Webhook(Provider::Stripe)));

    pub const GENERIC_WEBHOOK: Endpoint<(), WebhookEvent, Empty> = post(
        "/v1/payments/webhooks/generic",
        "generic_webhook",
        "Take an event of the generic provider that is signed as Standard Webhooks specifies",
    )
    .public()
    .body_bytes_max(signature::BODY_BYTES_MAX)
    .refusals(&[&[NoProvider]])
    .errors(SIGNED)
    .special(Special::Payments(PaymentRoute::Webhook(Provider::Generic)));
);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PaymentRoute {
    Providers,
    Reconcile,
    Reconciliation,
    Webhook(Provider),
    Currency,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ClaimWithdrawal {
    /// Lets the same caller repeat the claim after a lost answer. Without it, a second claim is refused.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<named::Reference>)]
    pub reference: Option<Reference>,
}

fn begin(input: &Input<'_>, account: AccountId, flow: Flow, body: MoveMoney) -> Result<Request, Problem> {
    let (amount, reference) = (body.amount, input.reference(body.reference));
    Ok(Request::Payment(PaymentRequest::Begin { account, flow, amount, reference }))
}

fn review((account, payment): (AccountId, PaymentNumber), approves: bool) -> Result<Request, Problem> {
    Ok(Request::Payment(PaymentRequest::Review { account, payment, approves }))
}

fn by_staff((account, payment): (AccountId, PaymentNumber), step: StaffStep) -> Result<Request, Problem> {
    Ok(Request::Payment(PaymentRequest::ByStaff { account, payment, step }))
}

fn list(input: &Input<'_>, account: Option<AccountId>) -> Result<Request, Problem> {
    let status = input.query.text("status").map(|text| lenient::word(&text)).transpose();
    let status = status.map_err(|_| Problem::invalid("`status` must be a payment's status, such as `sending`."))?;
    let (before, limit) = (input.query.cursor(parse_cursor)?, input.query.limit());
    Ok(Request::Payment(PaymentRequest::List(PaymentQuery { account, status, before, limit })))
}
