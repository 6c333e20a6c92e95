//! The requests and commands of payments, and their state in a snapshot.

use stakehold_actors::{
    api::payments::PaymentRequest,
    domain::{
        cell::Cell,
        command::{Command, Verdict},
        containers::paging::Paged,
        past::format,
        payments::{
            Dispute, Facts, Handling, NewPayment, Observation, PaymentCommand, PaymentId, PaymentKey, PaymentKind,
            PaymentNumber, PaymentQuery, PaymentStatus, PaymentView, StaffStep,
        },
        types::{Actor, Flow, Minor, Provider, decimals::Currency},
    },
};
use stakehold_raft::{CellId, Cells, Machine, Out};

use crate::golden::{
    ACCOUNT,
    lines::{check, variants},
    reference,
};

const ID: PaymentId = PaymentId { account: ACCOUNT, random: 1 << 100 | 9 };
const NUMBER: PaymentNumber = PaymentNumber(1024);
const AMOUNT: Minor = Minor(5_000);

fn currency() -> Currency {
    Currency::new("GBP").unwrap()
}

pub fn begin() -> PaymentCommand {
    PaymentCommand::Begin(deposit())
}

fn begin_for_staff() -> PaymentCommand {
    let (id, reference) = (PaymentId { random: 1, ..ID }, reference("pay-2"));
    let call = NewPayment { id, flow: Flow::Withdrawal, amount: Minor(300), reference, ..deposit() };
    PaymentCommand::BeginWith(call, Handling { by_staff: true, is_instant: true, approve_unplayed: false })
}

fn claim() -> PaymentCommand {
    let step = StaffStep::Claim(reference("claim-1"));
    PaymentCommand::ByStaff { account: ACCOUNT, payment: PaymentNumber(2048), actor: Actor::Operator, step }
}

fn revise() -> PaymentCommand {
    let mut seen = observation();
    seen.facts.refunded = Minor(400);
    PaymentCommand::Revise { id: ID, seen, read: 1_000 }
}

fn adopt() -> PaymentCommand {
    let PaymentCommand::Revise { id, seen, .. } = revise() else { unreachable!() };
    PaymentCommand::Adopt(id, seen)
}

fn deposit() -> NewPayment {
    NewPayment {
        id: ID,
        flow: Flow::Deposit,
        amount: AMOUNT,
        reference: reference("pay-1"),
        provider: Provider::Stripe,
        currency: currency(),
        approve_above: Minor(100_000),
    }
}

fn observe() -> PaymentCommand {
    PaymentCommand::Observe(ID, observation())
}

fn observation() -> Observation {
    let disputes = [("dp_1".into(), Dispute { amount: Minor(700), won: true })].into();
    Observation {
        provider: Provider::Stripe,
        provider_id: "pi_1".into(),
        flow: Flow::Deposit,
        amount: AMOUNT,
        currency: currency(),
        checkout: Some("checkout".into()),
        facts: Facts { completed: true, failed: false, returned: false, refunded: Minor(1_000), disputes },
    }
}

pub fn request() -> PaymentRequest {
    PaymentRequest::Begin { account: ACCOUNT, flow: Flow::Withdrawal, amount: AMOUNT, reference: reference("pay-1") }
}

pub fn view() -> PaymentView {
    PaymentView {
        number: NUMBER,
        id: ID,
        flow: Flow::Deposit,
        status: PaymentStatus::Open,
        amount: AMOUNT,
        currency: currency(),
        reference: reference("pay-1"),
        provider: Provider::Generic,
        provider_id: Some("pi_1".into()),
        checkout: Some("checkout".into()),
        refunded: Minor(1),
        disputed: Minor(2),
        created: 1_000,
        updated: 2_000,
    }
}

pub fn page() -> Paged<PaymentView, PaymentKey> {
    Paged { items: vec![view()], next: Some((1_000, NUMBER)) }
}

#[test]
fn payments_keep_their_bytes() {
    check("payments.txt", include_str!("payments.txt"), |lines| {
        variants!(lines, PaymentCommand {
            "begin": PaymentCommand::Begin(_) => begin(),
            "review": PaymentCommand::Review { .. } =>
                PaymentCommand::Review { account: ACCOUNT, payment: NUMBER, approves: true },
            "send": PaymentCommand::Send(_) => PaymentCommand::Send(ID),
            "observe": PaymentCommand::Observe(..) => observe(),
            "abandon": PaymentCommand::Abandon(_) => PaymentCommand::Abandon(ID),
            "missing": PaymentCommand::Missing(_) => PaymentCommand::Missing(ID),
            "begin with": PaymentCommand::BeginWith(..) => begin_for_staff(),
            "revise": PaymentCommand::Revise { .. } => revise(),
            "by staff": PaymentCommand::ByStaff { .. } => claim(),
            "adopt": PaymentCommand::Adopt(..) => adopt(),
        });
        lines.value("ends of a claim", &[StaffStep::Release, StaffStep::MarkPaid]);
        lines.value("refund reversal", &PaymentKind::RefundReversal);
        let query = PaymentQuery {
            account: Some(ACCOUNT),
            status: Some(PaymentStatus::Paid),
            before: Some((1, NUMBER)),
            limit: 5,
        };
        variants!(lines, PaymentRequest {
            "request to begin": PaymentRequest::Begin { .. } => request(),
            "request to get": PaymentRequest::Get { .. } => PaymentRequest::Get { account: ACCOUNT, payment: NUMBER },
            "request to list": PaymentRequest::List(_) => PaymentRequest::List(query),
            "request to review": PaymentRequest::Review { .. } =>
                PaymentRequest::Review { account: ACCOUNT, payment: NUMBER, approves: false },
            "request by staff": PaymentRequest::ByStaff { .. } =>
                PaymentRequest::ByStaff { account: ACCOUNT, payment: NUMBER, step: StaffStep::MarkPaid },
        });
        {
            use PaymentKind::*;
            let kinds = [
                Deposit,
                Withdrawal,
                Refund,
                Chargeback,
                ChargebackReversal,
                PayoutRequest,
                Payout,
                PayoutFailure,
                PayoutReturn,
            ];
            lines.value("kinds", &kinds);
        }
        {
            use PaymentStatus::*;
            lines.value("statuses", &[AwaitingApproval, Requested, Open, Captured, Sending, Paid, Failed, Returned]);
        }
        let empty = Cell::new(CellId(0), Cells::new(1).unwrap());
        let mut cell = empty.clone();
        let setup = [
            Command::Raise { format: format::PAYMENTS },
            Command::CreateAccount { account: ACCOUNT, name: "u".into() },
        ];
        for command in setup.into_iter().chain([begin(), observe()].map(|command| Command::Payment(Box::new(command))))
        {
            assert!(!matches!(cell.apply(1_000, command, &mut Out::new([].into())), Verdict::Refused(_)));
        }
        lines.read("snapshot", &Cell::snapshot(&cell).flatten().collect::<Vec<u8>>(), |bytes| {
            let read = empty.restore(bytes)?;
            let is_same = read.payments().payment_by_id(ID) == cell.payments().payment_by_id(ID)
                && read.balances() == cell.balances();
            if is_same { Ok(()) } else { Err("has another payment".into()) }
        });
        let later = [revise(), begin_for_staff(), claim()].map(|command| Command::Payment(Box::new(command)));
        for command in [Command::Raise { format: format::PAYMENT_SAFEGUARDS }].into_iter().chain(later) {
            assert!(!matches!(cell.apply(1_000, command, &mut Out::new([].into())), Verdict::Refused(_)));
        }
        let written = Cell::snapshot(&cell).flatten().collect::<Vec<u8>>();
        // Payments are the last part. Other topics add to the earlier ones.
        let last = written.windows(5).rposition(|bytes| bytes == b"pay-2").unwrap();
        lines.read("end of a snapshot with a revision and a claim", &written[last..], |_| Ok(()));
    });
}
