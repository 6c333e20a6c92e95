//! A payment provider behind the driver's seam, what its customers do, and the `Payments` oracle.
//!
//! The payers never bet, so all their money comes from the provider. The plan's accounts use it through their acts.

use std::{
    collections::BTreeSet,
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, AtomicU64, Ordering::Relaxed},
    },
    time::Duration,
};

use stakehold_actors::{
    api::{Call, Principal, Request, Response, payments::PaymentRequest},
    domain::{
        cell::Cell,
        command::AdminCommand,
        ledger::Account,
        oversight::AdminRequest,
        payments::{PaymentId, PaymentQuery, PaymentStatus, PaymentView, Terms},
        types::{AccountId, Actor, Flow, Minor, Provider, Reference, decimals::Currency},
    },
    shell::{
        Exchange,
        payments::{Answer, Client, Driver, Error, Listed, Seen},
    },
};
use stakehold_common::{
    fake_books::Books,
    protocol::payments::generic::{Record, Status},
};
use stakehold_raft::timer;

use super::seam::lock;
use crate::{
    oracles::{Violation, ensure},
    rng::Rng,
};

pub const PAYERS: std::ops::Range<u64> = 7_900_001..7_900_009;
/// Of a hundred calls, those that are lost on the way, and as many whose answer is.
const LOST: u64 = 8;
const LATENCY_MS_MAX: u64 = 300;

pub fn is_payer(account: AccountId) -> bool {
    PAYERS.contains(&account.0)
}

pub fn terms() -> Terms {
    Terms {
        deposits: Provider::Generic,
        withdrawals: Some(Provider::Generic),
        currency: Currency::new("GBP").expect("three letters"),
        approve_above: Minor(2_000),
        instant_withdrawals: false,
    }
}

#[derive(Debug)]
pub struct SimProvider {
    pub books: Mutex<Books>,
    /// Its own clock, in milliseconds since the Unix epoch.
    pub now_ms: AtomicU64,
    pub is_faulty: AtomicBool,
    dice: Mutex<Rng>,
}

impl SimProvider {
    pub fn new(books: Books, seed: u64) -> Arc<Self> {
        let (books, dice) = (Mutex::new(books), Mutex::new(Rng::new(seed)));
        Arc::new(Self { books, now_ms: AtomicU64::new(0), is_faulty: AtomicBool::new(true), dice })
    }

    pub fn driver(self: &Arc<Self>, exchange: Arc<Exchange>) -> Arc<Driver> {
        Driver::new(exchange, vec![self.clone()])
    }

    pub fn has_pending(&self) -> bool {
        lock(&self.books).records().any(|record| record.status == Status::Pending)
    }

    /// Ends each pending payment with this chance in a hundred, and returns their references.
    pub fn end_payments(&self, chance: u64) -> Vec<String> {
        let (mut books, mut dice) = (lock(&self.books), lock(&self.dice));
        let pending = books.records().filter(|record| record.status == Status::Pending && dice.percent(chance));
        let references = Vec::from_iter(pending.map(|record| record.reference.clone()));
        for reference in &references {
            let status = if dice.percent(15) { Status::Failed } else { Status::Succeeded };
            books.end(self.now_ms.load(Relaxed), reference, status);
        }
        references
    }

    fn serve<'a, T: Send + 'a>(&'a self, act: impl FnOnce(&mut Books, u64) -> T + Send + 'a) -> Answer<'a, T> {
        let one_way = || async {
            let (pause, is_lost) = {
                let mut dice = lock(&self.dice);
                (dice.below(LATENCY_MS_MAX), dice.percent(LOST) && self.is_faulty.load(Relaxed))
            };
            timer::sleep(Duration::from_millis(pause)).await;
            if is_lost { Err(self.error("does not answer in time")) } else { Ok(()) }
        };
        Box::pin(async move {
            one_way().await?;
            let answer = act(&mut lock(&self.books), self.now_ms.load(Relaxed));
            one_way().await.map(|()| answer)
        })
    }

    /// The provider has never paid, or begun to pay, more to an account than its wallet was debited.
    pub fn check_payouts(&self, payments: &[PaymentView]) -> Result<(), Violation> {
        let books = lock(&self.books);
        let ids = books.records().filter_map(|record| record.reference.parse::<PaymentId>().ok());
        for account in BTreeSet::from_iter(ids.map(|id| id.account)) {
            let is_own = |record: &&Record| record.reference.parse().is_ok_and(|id: PaymentId| id.account == account);
            let is_out = |record: &&Record| {
                record.flow == Flow::Withdrawal && matches!(record.status, Status::Pending | Status::Succeeded)
            };
            let paid: Minor = books.records().filter(is_own).filter(is_out).map(|record| record.amount).sum();
            let own = payments.iter().filter(|own| own.id.account == account && own.flow == Flow::Withdrawal);
            let debited: Minor = own.filter(|own| own.status != PaymentStatus::Failed).map(|own| own.amount).sum();
            ensure!(paid <= debited, "Payments", "account {account} is paid {paid}, and was debited {debited}");
        }
        Ok(())
    }

    /// Once all payments have ended, the cells' account of the provider is the provider's balance.
    pub fn check_balance(&self, ours: i128) -> Result<(), Violation> {
        let theirs = i128::from(lock(&self.books).balance().0);
        ensure!(ours == -theirs, "Payments", "at rest the provider has {theirs}, and its account {ours}");
        Ok(())
    }
}

fn seen(record: Record) -> Seen {
    Seen { id: record.reference.parse().ok(), observation: record.observation().expect("its records are valid") }
}

impl Client for SimProvider {
    fn provider(&self) -> Provider {
        Provider::Generic
    }

    fn error(&self, predicate: &str) -> Error {
        Error::Provider(Provider::Generic, predicate.into())
    }

    fn key(&self, payment: &PaymentView) -> Option<String> {
        Some(payment.id.to_string())
    }

    fn create<'a>(&'a self, payment: &'a PaymentView) -> Answer<'a, Option<Seen>> {
        self.serve(move |books, now| Some(seen(books.create(now, payment.into()))))
    }

    fn fetch<'a>(&'a self, key: &'a str) -> Answer<'a, Option<Seen>> {
        self.serve(|books, _| books.get(key).cloned().map(seen))
    }

    fn cancel<'a>(&'a self, key: &'a str) -> Answer<'a, ()> {
        self.serve(|books, now| drop(books.end(now, key, Status::Failed)))
    }

    fn list<'a>(&'a self, since_ms: u64, cursor: Option<&'a str>) -> Answer<'a, Listed> {
        self.serve(move |books, _| {
            let page = books.list(since_ms, cursor.and_then(|cursor| cursor.parse().ok()).unwrap_or(0));
            Listed { records: page.payments.into_iter().map(|record| Ok(seen(record))).collect(), next: page.next }
        })
    }
}

pub fn payments_of(cell: &Cell) -> Vec<PaymentView> {
    cell.find_payments(&PaymentQuery { account: None, status: None, before: None, limit: u32::MAX }).items
}

pub fn providers_account(cell: &Cell) -> i128 {
    cell.balances().remove(&Account::Provider(Provider::Generic)).unwrap_or(0)
}

/// One attempt through the front ends' entry. What a failure leaves open, the oracle finds in the cells.
pub async fn ask(exchange: &Arc<Exchange>, principal: Principal, request: Request) -> Option<Response> {
    let call = Call { principal, request_id: 0, good_until: exchange.usual_deadline(), request };
    exchange.call(call, "").await.ok().map(|(response, _)| response)
}

pub async fn begin(exchange: &Arc<Exchange>, account: AccountId, (flow, amount): (Flow, Minor), number: u64) {
    let reference = Reference::new(&number.to_string()).expect("digits are visible");
    let request = Request::Payment(PaymentRequest::Begin { account, flow, amount, reference });
    ask(exchange, Principal::Account(account), request).await;
}

pub async fn review(exchange: &Arc<Exchange>, payment: &PaymentView, approves: bool) {
    let request = PaymentRequest::Review { account: payment.id.account, payment: payment.number, approves };
    ask(exchange, Principal::Operator, Request::Payment(request)).await;
}

/// Ends the hold that follows a new password.
pub async fn release_hold(exchange: &Arc<Exchange>, account: AccountId) {
    let command = Box::new(AdminCommand::ReleaseHold { account });
    drop(exchange.admin(AdminRequest::Change { actor: Actor::Operator, reason: String::new(), command }).await);
}
