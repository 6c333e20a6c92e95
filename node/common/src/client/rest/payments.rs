//! The HTTP form of payment requests.

use stakehold_actors::{
    api::{Response, payments::PaymentRequest},
    domain::{
        containers::paging::Paged,
        payments::{PaymentView, StaffStep},
        types::Flow,
    },
};

use super::{ClientError, Decoded, Outgoing};
use crate::protocol::{
    endpoints::{
        accounts::MoveMoney,
        payments::{self, ClaimWithdrawal},
    },
    json::{
        Empty,
        payments::{Payment, Payments, cursor, parse_cursor},
        word,
    },
};

pub(super) fn outgoing(request: PaymentRequest) -> Outgoing {
    let request = match request {
        PaymentRequest::Begin { account, flow, amount, reference } => {
            let endpoint = if flow == Flow::Deposit { payments::DEPOSIT } else { payments::WITHDRAW };
            endpoint.at(account).with(&MoveMoney { amount, reference: Some(reference) })
        }
        PaymentRequest::Get { account, payment } => payments::SHOW.at((account, payment)),
        PaymentRequest::List(query) => {
            let list = query.account.map_or(payments::LIST.into(), |account| payments::OF_ACCOUNT.at(account));
            let list = list.each("status", query.status.map(word)).each("cursor", query.before.map(cursor));
            return list.query("limit", query.limit).reading(page);
        }
        PaymentRequest::Review { account, payment, approves } => {
            let endpoint = if approves { payments::APPROVE } else { payments::REJECT };
            endpoint.at((account, payment)).with(&Empty {})
        }
        PaymentRequest::ByStaff { account, payment, step } => match step {
            StaffStep::Claim(reference) => {
                payments::CLAIM.at((account, payment)).with(&ClaimWithdrawal { reference: Some(reference) })
            }
            StaffStep::Release => payments::RELEASE.at((account, payment)).with(&Empty {}),
            StaffStep::MarkPaid => payments::MARK_PAID.at((account, payment)).with(&Empty {}),
        },
    };
    request.reading(one)
}

fn malformed(why: &str) -> ClientError {
    ClientError::Protocol(format!("The answer has a malformed payment: {why}."))
}

fn one(payment: Payment) -> Decoded {
    Ok(Response::Payment(Box::new(payment.try_into().map_err(malformed)?)))
}

fn page(Payments { payments, next }: Payments) -> Decoded {
    let items = payments.into_iter().map(PaymentView::try_from).collect::<Result<_, _>>().map_err(malformed)?;
    Ok(Response::Payments(Paged { items, next: next.as_deref().map(parse_cursor).transpose().map_err(malformed)? }))
}
