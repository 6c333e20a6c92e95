//! The HTTP form of payment requests.

use stakehold_actors::{
    api::{Response, payments::PaymentRequest},
    domain::{
        containers::paging::Paged,
        payments::{PaymentView, StaffStep},
        types::Flow,
    },
};

use super::{ClientError, Outgoing, get, post, read, url::Url};
use crate::protocol::json::{
    Empty,
    accounts::MoveMoney,
    payments::{ClaimWithdrawal, Payment, Payments, cursor, parse_cursor},
    word,
};

pub(super) fn outgoing(request: PaymentRequest) -> Outgoing {
    match request {
        PaymentRequest::Begin { account, flow, amount, reference } => {
            let list = if flow == Flow::Deposit { "deposits" } else { "withdrawals" };
            post(
                format!("/v1/accounts/{account}/payments/{list}"),
                &MoveMoney { amount, reference: Some(reference) },
                one,
            )
        }
        PaymentRequest::Get { account, payment } => get(format!("/v1/accounts/{account}/payments/{payment}"), one),
        PaymentRequest::List(query) => {
            Url::new(query.account.map_or("/v1/payments".into(), |account| format!("/v1/accounts/{account}/payments")))
                .each("status", query.status.map(word))
                .each("cursor", query.before.map(cursor))
                .with("limit", query.limit)
                .get(page)
        }
        PaymentRequest::Review { account, payment, approves } => {
            let verb = if approves { "approve" } else { "reject" };
            post(format!("/v1/accounts/{account}/payments/{payment}/{verb}"), &Empty {}, one)
        }
        PaymentRequest::ByStaff { account, payment, step } => {
            let (verb, reference) = match step {
                StaffStep::Claim(reference) => ("claim", Some(reference)),
                StaffStep::Release => ("release", None),
                StaffStep::MarkPaid => ("paid", None),
            };
            post(format!("/v1/accounts/{account}/payments/{payment}/{verb}"), &ClaimWithdrawal { reference }, one)
        }
    }
}

fn malformed(why: &str) -> ClientError {
    ClientError::Protocol(format!("The answer has a malformed payment: {why}."))
}

fn one(bytes: &[u8]) -> Result<Response, ClientError> {
    Ok(Response::Payment(Box::new(read::<Payment>(bytes)?.try_into().map_err(malformed)?)))
}

fn page(bytes: &[u8]) -> Result<Response, ClientError> {
    let Payments { payments, next } = read(bytes)?;
    let items = payments.into_iter().map(PaymentView::try_from).collect::<Result<_, _>>().map_err(malformed)?;
    Ok(Response::Payments(Paged { items, next: next.as_deref().map(parse_cursor).transpose().map_err(malformed)? }))
}
