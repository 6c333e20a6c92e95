//! Routes for deposits and withdrawals through a provider.

use hyper::Method;
use stakehold_actors::{
    api::{Request, payments::PaymentRequest},
    domain::{
        payments::{PaymentNumber, PaymentQuery, StaffStep},
        types::{AccountId, Flow, Provider},
    },
};

use super::{Act, CURSOR, Input, Parameter, ROWS_LIMIT, Route, Special, call, route};
use crate::protocol::{
    json::{
        Empty,
        accounts::MoveMoney,
        lenient,
        payments::{
            ClaimWithdrawal, ClusterCurrency, LatestReconciliation, Payment, PaymentProviders, PaymentReconciliation,
            Payments, ReconcilePayments, WebhookEvent, parse_cursor,
        },
    },
    problem::Problem,
};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PaymentRoute {
    Providers,
    Reconcile,
    Reconciliation,
    Webhook(Provider),
    Currency,
}

const FILTERS: &[Parameter] =
    &[("status", "Only payments with this status, such as `awaiting_approval`."), CURSOR, ROWS_LIMIT];

fn begin(input: &Input<'_>, flow: Flow) -> Result<Request, Problem> {
    let MoveMoney { amount, reference } = input.json()?;
    let (account, reference) = (input.account()?, input.reference(reference));
    Ok(Request::Payment(PaymentRequest::Begin { account, flow, amount, reference }))
}

fn list(input: &Input<'_>, account: Option<AccountId>) -> Result<Request, Problem> {
    let status = input.query.text("status").map(|text| lenient::word(&text)).transpose();
    let status = status.map_err(|_| Problem::invalid("`status` must be a payment's status, such as `sending`."))?;
    let (before, limit) = (input.query.cursor(parse_cursor)?, input.query.limit());
    Ok(Request::Payment(PaymentRequest::List(PaymentQuery { account, status, before, limit })))
}

fn number(input: &Input<'_>) -> Result<PaymentNumber, Problem> {
    input.number("payment").map(PaymentNumber)
}

fn review(input: &Input<'_>, approves: bool) -> Result<Request, Problem> {
    input.json::<Empty>()?;
    Ok(Request::Payment(PaymentRequest::Review { account: input.account()?, payment: number(input)?, approves }))
}

fn by_staff(input: &Input<'_>, step: StaffStep) -> Result<Request, Problem> {
    Ok(Request::Payment(PaymentRequest::ByStaff { account: input.account()?, payment: number(input)?, step }))
}

const fn special(
    method: Method,
    path: &'static str,
    name: &'static str,
    summary: &'static str,
    to: PaymentRoute,
) -> Route {
    route(method, path, name, summary, Act::Special(Special::Payments(to)))
}

pub(super) const DEPOSIT: Route = call(
    Method::POST,
    "/v1/accounts/{account}/payments/deposits",
    "begin_deposit",
    "Begin a deposit through the payment provider, and get its checkout",
    |input| begin(input, Flow::Deposit),
)
.body::<MoveMoney>()
.answer::<Payment>();

pub(super) const WITHDRAW: Route = call(
    Method::POST,
    "/v1/accounts/{account}/payments/withdrawals",
    "request_withdrawal",
    "Take money out of the wallet, for the payment provider or staff to pay out",
    |input| begin(input, Flow::Withdrawal),
)
.body::<MoveMoney>()
.answer::<Payment>();

pub(super) const OF_ACCOUNT: Route = call(
    Method::GET,
    "/v1/accounts/{account}/payments",
    "account_payments",
    "Page through an account's payments, newest first",
    |input| list(input, Some(input.account()?)),
)
.query(FILTERS)
.answer::<Payments>();

pub(super) const SHOW: Route =
    call(Method::GET, "/v1/accounts/{account}/payments/{payment}", "payment", "Get a payment", |input| {
        Ok(Request::Payment(PaymentRequest::Get { account: input.account()?, payment: number(input)? }))
    })
    .answer::<Payment>();

pub(super) const APPROVE: Route = call(
    Method::POST,
    "/v1/accounts/{account}/payments/{payment}/approve",
    "approve_withdrawal",
    "Let a withdrawal that awaits approval be sent",
    |input| review(input, true),
)
.operator()
.body::<Empty>()
.answer::<Payment>();

pub(super) const REJECT: Route = call(
    Method::POST,
    "/v1/accounts/{account}/payments/{payment}/reject",
    "reject_withdrawal",
    "Return a withdrawal to its wallet, if it is unsent or the provider has not acknowledged it for 12 hours",
    |input| review(input, false),
)
.operator()
.body::<Empty>()
.answer::<Payment>();

pub(super) const CLAIM: Route = call(
    Method::POST,
    "/v1/accounts/{account}/payments/{payment}/claim",
    "claim_withdrawal",
    "Take on a withdrawal that staff pay. Send the money only after this has succeeded",
    |input| by_staff(input, StaffStep::Claim(input.reference(input.json::<ClaimWithdrawal>()?.reference))),
)
.operator()
.body::<ClaimWithdrawal>()
.answer::<Payment>();

pub(super) const RELEASE: Route = call(
    Method::POST,
    "/v1/accounts/{account}/payments/{payment}/release",
    "release_withdrawal",
    "Give up the claim on a withdrawal whose money was not sent",
    |input| input.json().and_then(|Empty {}| by_staff(input, StaffStep::Release)),
)
.operator()
.body::<Empty>()
.answer::<Payment>();

pub(super) const MARK_PAID: Route = call(
    Method::POST,
    "/v1/accounts/{account}/payments/{payment}/paid",
    "mark_withdrawal_paid",
    "Record that the money of a claimed withdrawal was sent",
    |input| input.json().and_then(|Empty {}| by_staff(input, StaffStep::MarkPaid)),
)
.operator()
.body::<Empty>()
.answer::<Payment>();

pub(super) const LIST: Route =
    call(Method::GET, "/v1/payments", "payments", "Page through all accounts' payments, newest first", |input| {
        list(input, None)
    })
    .operator()
    .query(FILTERS)
    .answer::<Payments>();

pub(super) const PROVIDERS: Route = special(
    Method::GET,
    "/v1/payments/providers",
    "payment_providers",
    "Get the providers that take deposits and pay withdrawals",
    PaymentRoute::Providers,
)
.answer::<PaymentProviders>();

pub(super) const CURRENCY: Route =
    special(Method::GET, "/v1/currency", "currency", "Get the currency and its decimals", PaymentRoute::Currency)
        .public()
        .answer::<ClusterCurrency>();

pub(super) const RECONCILE: Route = special(
    Method::POST,
    "/v1/payments/reconciliation",
    "reconcile_payments",
    "Compare the payments with the providers' records, and wait up to 5 seconds for the result",
    PaymentRoute::Reconcile,
)
.operator()
.body::<ReconcilePayments>()
.answer::<PaymentReconciliation>();

pub(super) const RECONCILIATION: Route = special(
    Method::GET,
    "/v1/payments/reconciliation",
    "payment_reconciliation",
    "Get this node's latest reconciliation",
    PaymentRoute::Reconciliation,
)
.operator()
.answer::<LatestReconciliation>();

pub(super) const STRIPE_WEBHOOK: Route = special(
    Method::POST,
    "/v1/payments/webhooks/stripe",
    "stripe_webhook",
    "Take an event that is signed in `Stripe-Signature`",
    PaymentRoute::Webhook(Provider::Stripe),
)
.public()
.body::<WebhookEvent>();

pub(super) const GENERIC_WEBHOOK: Route = special(
    Method::POST,
    "/v1/payments/webhooks/generic",
    "generic_webhook",
    "Take an event of the generic provider that is signed as Standard Webhooks specifies",
    PaymentRoute::Webhook(Provider::Generic),
)
.public()
.body::<WebhookEvent>();
