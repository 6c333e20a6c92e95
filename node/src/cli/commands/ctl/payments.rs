//! `ctl payments`.

use std::time::Duration;

use clap::{Args, Subcommand};
use stakehold_actors::{
    api::{Principal, Request, Response, payments::PaymentRequest},
    domain::{
        payments::{PaymentKey, PaymentNumber, PaymentQuery, PaymentStatus, PaymentView, StaffStep},
        types::{AccountId, Flow, Minor, Reference},
    },
};

use super::{Output, Session, parse, show, unexpected};
use crate::{
    client::ClientError,
    protocol::{
        endpoints,
        json::{
            lenient,
            payments::{ReconcilePayments, cursor, parse_cursor},
        },
    },
};

const POLL_PAUSE: Duration = Duration::from_secs(1);

#[derive(Debug, Subcommand)]
pub enum PaymentsCommand {
    /// Begin a deposit through the provider, and print where to pay it.
    Deposit(NewPayment),
    /// Request a withdrawal, which the provider or staff pay.
    Withdraw(NewPayment),
    /// List payments, newest first.
    List {
        /// Only this account's. Defaults to the token's account, or else to all.
        #[arg(long, value_parser = parse::account)]
        account: Option<AccountId>,
        /// Only those with this status, such as awaiting_approval or sending.
        #[arg(long, value_parser = status)]
        status: Option<PaymentStatus>,
        /// Maximum number of payments, up to 200.
        #[arg(long, default_value_t = 20)]
        limit: u32,
        /// Continue after an earlier page.
        #[arg(long, value_parser = parse_cursor)]
        cursor: Option<PaymentKey>,
    },
    /// Show a payment.
    Show(Which),
    /// Let a withdrawal that awaits approval be sent.
    Approve(Which),
    /// Return a withdrawal to its wallet, if it is unsent or the provider has not acknowledged it for 12 hours.
    Reject(Which),
    /// Take on a withdrawal that staff pay. Send the money only after this has succeeded.
    Claim {
        #[command(flatten)]
        which: Which,
        /// Lets you repeat the claim after a lost answer. Without it, a second claim is refused.
        #[arg(long, value_parser = parse::reference)]
        reference: Option<Reference>,
    },
    /// Give up the claim on a withdrawal whose money was not sent.
    Release(Which),
    /// Record that the money of a claimed withdrawal was sent.
    Paid(Which),
    /// Compare the payments with the providers' records. Exits with 1 if they differ, or a provider does not answer.
    Reconcile {
        /// How far back to compare, up to 400. Defaults to 2.
        #[arg(long)]
        days: Option<u32>,
    },
}

#[derive(Debug, Args)]
pub struct NewPayment {
    /// The account's number.
    #[arg(value_parser = parse::account)]
    account: AccountId,
    /// The amount, such as 50.00.
    #[arg(value_parser = parse::positive, allow_negative_numbers = true)]
    amount: Minor,
    /// Idempotency key. Repeating it shows the same payment.
    #[arg(long, value_parser = parse::reference)]
    reference: Option<Reference>,
}

#[derive(Debug, Args)]
pub struct Which {
    /// The account's number.
    #[arg(value_parser = parse::account)]
    account: AccountId,
    /// The payment's number.
    #[arg(value_parser = parse::id)]
    payment: u64,
}

fn status(text: &str) -> Result<PaymentStatus, &'static str> {
    lenient::word(&text.replace('-', "_"))
        .map_err(|_| "give awaiting_approval, requested, open, captured, sending, paid, failed or returned")
}

pub async fn run(session: &Session<'_>, command: PaymentsCommand) -> Result<Output, ClientError> {
    let begin = |NewPayment { account, amount, reference }, flow| PaymentRequest::Begin {
        account,
        flow,
        amount,
        reference: session.reference(reference),
    };
    let review = |Which { account, payment }, approves| PaymentRequest::Review {
        account,
        payment: PaymentNumber(payment),
        approves,
    };
    let by_staff =
        |Which { account, payment }, step| PaymentRequest::ByStaff { account, payment: PaymentNumber(payment), step };
    let request = match command {
        PaymentsCommand::Deposit(new) => begin(new, Flow::Deposit),
        PaymentsCommand::Withdraw(new) => begin(new, Flow::Withdrawal),
        PaymentsCommand::List { account, status, limit, cursor } => {
            let own = if let Some(Principal::Account(own)) = session.principal { Some(own) } else { None };
            PaymentRequest::List(PaymentQuery { account: account.or(own), status, before: cursor, limit })
        }
        PaymentsCommand::Show(Which { account, payment }) => {
            PaymentRequest::Get { account, payment: PaymentNumber(payment) }
        }
        PaymentsCommand::Approve(which) => review(which, true),
        PaymentsCommand::Reject(which) => review(which, false),
        PaymentsCommand::Claim { which, reference } => by_staff(which, StaffStep::Claim(session.reference(reference))),
        PaymentsCommand::Release(which) => by_staff(which, StaffStep::Release),
        PaymentsCommand::Paid(which) => by_staff(which, StaffStep::MarkPaid),
        PaymentsCommand::Reconcile { days } => return reconcile(session, days).await,
    };
    let response = session.call(Request::Payment(request)).await?;
    let text = match &response {
        Response::Payment(payment) => describe(payment),
        Response::Payments(page) => list(&page.items, page.next),
        other => return Err(unexpected(other)),
    };
    Ok(Output::new(text, response))
}

fn list(payments: &[PaymentView], next: Option<PaymentKey>) -> String {
    let columns = ["Account", "Payment", "Created", "Kind", "Status", "Amount", "Taken back", "Provider"];
    let mut table = show::table(&columns, &["Account", "Payment", "Amount", "Taken back"]);
    for payment in payments {
        table.add_row([
            payment.id.account.to_string(),
            payment.number.to_string(),
            show::time(payment.created),
            show::word(payment.flow),
            show::word(payment.status),
            payment.amount.to_string(),
            unless_zero(payment.refunded + payment.disputed).unwrap_or_default(),
            payer(payment),
        ]);
    }
    show::page(&table, "payments", "--cursor", next.map(cursor).as_ref())
}

fn payer(payment: &PaymentView) -> String {
    if payment.is_by_staff() { "staff" } else { payment.provider.name() }.into()
}

fn unless_zero(amount: Minor) -> Option<String> {
    amount.is_positive().then(|| amount.to_string())
}

fn describe(payment: &PaymentView) -> String {
    show::facts(&show::known([
        ("Account", Some(payment.id.account.to_string())),
        ("Payment", Some(payment.number.to_string())),
        ("Kind", Some(show::word(payment.flow))),
        ("Status", Some(show::word(payment.status))),
        ("Amount", Some(format!("{} {}", payment.amount, payment.currency))),
        ("Refunded", unless_zero(payment.refunded)),
        ("Disputed", unless_zero(payment.disputed)),
        ("Checkout", payment.checkout.clone()),
        ("Provider", Some(payer(payment))),
        ("Id", Some(payment.id.to_string())),
        ("Provider's id", payment.provider_id.clone().filter(|_| !payment.is_by_staff())),
        ("Reference", Some(payment.reference.as_str().into())),
        ("Created", Some(show::time(payment.created))),
        ("Changed", Some(show::time(payment.updated))),
    ]))
}

async fn reconcile(session: &Session<'_>, days: Option<u32>) -> Result<Output, ClientError> {
    let mut report = session.writer().send(endpoints::payments::RECONCILE.with(&ReconcilePayments { days })).await?;
    while report.finished.is_none() {
        tokio::time::sleep(POLL_PAUSE).await;
        let latest = session.client.send(endpoints::payments::RECONCILIATION).await?;
        report = latest.reconciliation.filter(|latest| latest.started >= report.started).ok_or_else(|| {
            ClientError::Protocol(
                "The node that reconciles no longer answers at this address; name one node and try again.".into(),
            )
        })?;
    }
    let differences = report.only_at_provider + report.only_at_exchange + report.mismatched;
    let mut text = show::facts(&show::known([
        ("Days", Some(report.days.to_string())),
        ("Records compared", Some(report.compared.to_string())),
        ("Booked after the restore", (report.booked > 0).then(|| report.booked.to_string())),
        ("Only at a provider", Some(report.only_at_provider.to_string())),
        ("Only at the exchange", Some(report.only_at_exchange.to_string())),
        ("Mismatched", Some(report.mismatched.to_string())),
        ("Incomplete", report.error.clone()),
    ]));
    if differences > 0 {
        text += "\n\nThe differences are in `stakehold ctl cases list`.";
    }
    Ok(Output { failed: differences > 0 || report.error.is_some(), ..Output::with_body(text, &report) })
}
