//! Customers who pay and withdraw through a provider, and the leaders that call it.
//!
//! Requests to the provider are lost or repeated, as when a leader dies. Its answers and webhooks are lost, repeated
//! and delayed without bound, so it often pays and then times out. It forgets idempotency keys after a day.

use std::collections::BTreeSet;

use stakehold_actors::domain::{
    command::{Command, Verdict},
    ledger::Account,
    past::format::PAYMENT_SAFEGUARDS,
    payments::{
        Handling, NewPayment, PaymentCommand, PaymentId, PaymentQuery, PaymentStatus, PaymentView, StaffStep, Step,
    },
    types::{AccountId, Actor, Flow, Minor, Provider, Reference, StaffId, decimals::Currency},
};
use stakehold_common::{
    fake_books::Books,
    protocol::payments::generic::{Order, Record, Status},
};
use stakehold_raft::replica::{Item, Outcome};

use super::{REMEMBERED, Run};
use crate::oracles::Violation;

const HOUR_MS: u64 = 3_600_000;
const APPROVE_ABOVE: Minor = Minor(600);

/// The provider, and what is under way to and from it.
#[derive(Debug, Default)]
pub(super) struct Outside {
    books: Books,
    requests: Vec<(Step, PaymentView)>,
    /// What a node would commit on receiving an answer.
    answers: Vec<PaymentCommand>,
    begun: Vec<NewPayment>,
    /// Deposits that a node has read, and will fetch in order to revise them.
    reads: Vec<PaymentView>,
}

fn observe(record: Record) -> PaymentCommand {
    let id = record.reference.parse().expect("the exchange gave it");
    PaymentCommand::Observe(id, record.observation().expect("the fake provider's records are valid"))
}

fn revise(read: &PaymentView, record: Record) -> PaymentCommand {
    let seen = record.observation().expect("the fake provider's records are valid");
    PaymentCommand::Revise { id: read.id, seen, read: read.updated }
}

impl Run {
    pub(super) fn make_payments(&mut self) {
        match self.rng.below(1_000) {
            0..70 => self.begin_payment(),
            70..230 => self.drive(),
            230..380 => self.serve_request(),
            380..500 => self.change_record(),
            500..700 => self.deliver_answer(),
            700..730 => self.review(),
            730..742 => {
                // A request does not take hours.
                self.outside.requests.clear();
                self.now += self.rng.below(30) * HOUR_MS;
            }
            742..830 => self.pay_as_staff(),
            830..870 => self.read_payment(),
            870..910 => self.fetch_revision(),
            910..930 => self.adopt_payment(),
            _ => {}
        }
    }

    /// Another life of the exchange has asked the provider for a payment, or a known one is adopted again.
    fn adopt_payment(&mut self) {
        let Some(PaymentView { id, flow, amount, currency, .. }) = self.any(&self.payments()) else { return };
        if !self.has_safeguards(id.account) {
            return;
        }
        let reference = PaymentId { random: self.rng.draw().into(), ..id }.to_string();
        let record = match self.outside.books.get(&id.to_string()).filter(|_| self.rng.percent(30)).cloned() {
            Some(known) => known,
            None => {
                let (account, currency) = (id.account.0, currency.to_string());
                let books = &mut self.outside.books;
                books.create(self.now, Order { reference: reference.clone(), flow, account, amount, currency });
                let status = *self.rng.pick(&[Status::Pending, Status::Succeeded, Status::Succeeded, Status::Failed]);
                books.end(self.now, &reference, status).expect("it was created")
            }
        };
        let PaymentCommand::Observe(id, seen) = observe(record) else { unreachable!() };
        if self.pay(PaymentCommand::Adopt(id, seen)) == Some(Verdict::Done) {
            self.count("adopted");
        } else {
            self.outside.books.change(self.now, &reference, |record| record.status = Status::Returned);
        }
    }

    fn has_safeguards(&self, account: AccountId) -> bool {
        self.world.books.cell(self.world.wallet_cell(account)).format() >= PAYMENT_SAFEGUARDS
    }

    /// Two members of staff and the operator work on the same list, without knowing of each other.
    fn pay_as_staff(&mut self) {
        let mut payments = self.payments();
        if self.rng.percent(90) {
            payments.retain(|payment| payment.is_by_staff() && payment.status.is_unfinished());
        }
        let Some(PaymentView { id, number, .. }) = self.any(&payments) else { return };
        let actor = *self.rng.pick(&[Actor::Operator, Actor::Staff(StaffId(1)), Actor::Staff(StaffId(2))]);
        let claim = |text| StaffStep::Claim(Reference::new(text).expect("a valid reference"));
        let step = self.rng.pick(&[claim("a"), claim("b"), StaffStep::Release, StaffStep::MarkPaid]).clone();
        self.pay(PaymentCommand::ByStaff { account: id.account, payment: number, actor, step });
    }

    fn read_payment(&mut self) {
        let mut payments = self.payments();
        payments.retain(|payment| match payment.flow {
            Flow::Deposit => payment.refunded.is_positive() || payment.disputed.is_positive(),
            Flow::Withdrawal => matches!(payment.status, PaymentStatus::Paid | PaymentStatus::Returned),
        });
        let Some(read) = self.any(&payments) else { return };
        if read.flow == Flow::Deposit && self.has_safeguards(read.id.account) && self.rng.percent(50) {
            let fail = |record: &mut Record| record.refunded = Minor(record.refunded.0 / 2);
            self.outside.books.change(self.now, &read.id.to_string(), fail);
            self.count("refund failed");
        }
        self.outside.reads.push(read);
    }

    fn fetch_revision(&mut self) {
        let Some(read) = take(&mut self.rng, &mut self.outside.reads) else { return };
        let record = self.outside.books.get(&read.id.to_string()).cloned();
        self.outside.answers.extend(record.map(|record| revise(&read, record)));
    }

    /// Not through `propose`, whose commands are sent again with extreme values: the provider does not lie.
    fn pay(&mut self, command: PaymentCommand) -> Option<Verdict> {
        let cell = self.world.wallet_cell(command.account());
        let applied = self.commit(cell, vec![], vec![Item::Command(Command::Payment(Box::new(command)))]);
        applied
            .outcomes
            .into_iter()
            .find_map(|outcome| if let Outcome::Verdict(verdict) = outcome { Some(verdict) } else { None })
    }

    fn payments(&self) -> Vec<PaymentView> {
        let query = PaymentQuery { account: None, status: None, before: None, limit: u32::MAX };
        self.world.books.cells.all().flat_map(|cell| self.world.books.cell(cell).find_payments(&query).items).collect()
    }

    fn steps(&self) -> Vec<(Step, PaymentView)> {
        self.world.books.cells.all().flat_map(|cell| self.world.books.cell(cell).payment_steps(self.now)).collect()
    }

    fn any<T: Clone>(&mut self, all: &[T]) -> Option<T> {
        (!all.is_empty()).then(|| self.rng.pick(all).clone())
    }

    fn begin_payment(&mut self) {
        let amount = match self.rng.below(30) {
            0 => *self.rng.pick(&[0, -1, i64::MIN, Minor::MAX_AMOUNT.0 + 1]),
            _ => self.rng.between(1, 800),
        };
        let fresh = NewPayment {
            id: PaymentId { account: *self.rng.pick(&self.accounts), random: self.rng.draw().into() },
            flow: *self.rng.pick(&[Flow::Deposit, Flow::Withdrawal]),
            amount: Minor(amount),
            reference: self.reference(),
            provider: Provider::Generic,
            currency: Currency::new("GBP").expect("three letters"),
            approve_above: APPROVE_ABOVE,
        };
        let call = match (self.rng.below(10), self.any(&self.outside.begun.clone())) {
            (0, Some(old)) => NewPayment { id: PaymentId { random: fresh.id.random, ..old.id }, ..old },
            (1, Some(old)) => {
                NewPayment { id: PaymentId { random: fresh.id.random, ..old.id }, reference: old.reference, ..fresh }
            }
            _ => fresh,
        };
        self.outside.begun.push(call.clone());
        if call.flow == Flow::Deposit || self.rng.percent(40) {
            self.pay(PaymentCommand::Begin(call));
        } else {
            let (by_staff, approve_unplayed) = (self.rng.percent(60), self.rng.percent(70));
            let is_instant = by_staff && self.rng.percent(50);
            self.pay(PaymentCommand::BeginWith(call, Handling { by_staff, is_instant, approve_unplayed }));
        }
    }

    fn drive(&mut self) {
        match self.any(&self.steps()) {
            Some((Step::Send, payment)) => drop(self.pay(PaymentCommand::Send(payment.id))),
            Some((Step::Abandon, payment)) => self.outside.answers.push(PaymentCommand::Abandon(payment.id)),
            request => self.outside.requests.extend(request),
        }
    }

    fn serve_request(&mut self) {
        let Some((step, payment)) = take(&mut self.rng, &mut self.outside.requests) else { return };
        let (books, reference) = (&mut self.outside.books, payment.id.to_string());
        let record = match step {
            // Unlike a node, this does not look first: the cell's rules alone must prevent a second payout.
            Step::Create => Some(books.create(self.now, (&payment).into())),
            Step::Cancel => books.end(self.now, &reference, Status::Failed),
            Step::Fetch | Step::Send | Step::Abandon => books.get(&reference).cloned(),
        };
        if step == Step::Create && payment.flow == Flow::Withdrawal && self.rng.percent(70) {
            books.end(self.now, &reference, Status::Succeeded);
            return self.count("paid and timed out");
        }
        self.outside.answers.push(record.map_or(PaymentCommand::Missing(payment.id), observe));
    }

    fn change_record(&mut self) {
        let records: Vec<Record> = self.outside.books.records().cloned().collect();
        let Some(Record { reference, flow, status, .. }) = self.any(&records[records.len().saturating_sub(12)..])
        else {
            return;
        };
        let (now, books, amount) = (self.now, &mut self.outside.books, Minor(self.rng.between(1, 800)));
        let changed = match (flow, status, self.rng.below(20)) {
            (_, Status::Pending, 0..4) => books.end(now, &reference, Status::Failed),
            (_, Status::Pending, _) => books.end(now, &reference, Status::Succeeded),
            (_, Status::Failed, 0) => books.change(now, &reference, |record| record.status = Status::Succeeded),
            (Flow::Withdrawal, Status::Succeeded, 0..2) => {
                books.change(now, &reference, |record| record.status = Status::Returned)
            }
            (Flow::Deposit, Status::Succeeded, dice @ 0..5) => books.reverse(now, &reference, amount, dice < 2),
            (Flow::Deposit, Status::Succeeded, 5..8) => books
                .change(now, &reference, |record| record.disputes.iter_mut().for_each(|dispute| dispute.won = true)),
            _ => books.get(&reference).cloned(),
        };
        self.outside.answers.extend(changed.map(observe));
        self.outside.answers.truncate(REMEMBERED);
    }

    fn deliver_answer(&mut self) {
        let Some(mut command) = take(&mut self.rng, &mut self.outside.answers) else { return };
        if let PaymentCommand::Observe(_, seen) = &mut command
            && self.rng.percent(3)
        {
            seen.amount += Minor(1);
        }
        self.pay(command);
    }

    fn review(&mut self) {
        let mut payments = self.payments();
        if self.rng.percent(80) {
            payments
                .retain(|payment| matches!(payment.status, PaymentStatus::AwaitingApproval | PaymentStatus::Sending));
        }
        if let Some(PaymentView { id, number, .. }) = self.any(&payments) {
            let approves = self.rng.percent(70);
            self.pay(PaymentCommand::Review { account: id.account, payment: number, approves });
        }
    }

    /// The provider ends all payments, a reconciliation observes them, and the operator rejects the rest. The
    /// provider's books must then equal its ledger account, and have each payment once.
    pub(super) fn settle_payments(&mut self) {
        self.now += 13 * HOUR_MS;
        let references: Vec<String> = self.outside.books.records().map(|record| record.reference.clone()).collect();
        if references.iter().collect::<BTreeSet<_>>().len() < references.len() {
            self.violate(Violation::new("Payments", format!("the provider has a payment twice: {references:?}")));
        }
        for reference in &references {
            let record = self.outside.books.end(self.now, reference, Status::Succeeded).expect("it was listed");
            if !record.disputes.is_empty() {
                self.count("disputed");
            }
            self.pay(observe(record));
        }
        for payment in self.payments() {
            let PaymentView { id, number, flow, status, .. } = payment;
            if payment.is_by_staff() {
                let (actor, step) = (Actor::Operator, StaffStep::MarkPaid);
                self.pay(PaymentCommand::ByStaff { account: id.account, payment: number, actor, step });
            } else if let Some(record) = self.outside.books.get(&id.to_string()).cloned() {
                self.pay(revise(&payment, record));
            }
            match (flow, status.is_unfinished()) {
                (Flow::Deposit, true) => drop(self.pay(PaymentCommand::Abandon(id))),
                (Flow::Withdrawal, true) => {
                    drop(self.pay(PaymentCommand::Review { account: id.account, payment: number, approves: false }))
                }
                (Flow::Deposit, false) => self.count("deposit ended"),
                (Flow::Withdrawal, false) => self.count("withdrawal ended"),
            }
        }
        let cells = self.world.books.cells.all().map(|cell| self.world.books.cell(cell));
        let ours: i128 = cells.filter_map(|cell| cell.balances().remove(&Account::Provider(Provider::Generic))).sum();
        let theirs = self.outside.books.balance();
        let unfinished = self.payments().into_iter().find(|payment| payment.status.is_unfinished());
        if ours != -i128::from(theirs.0) || unfinished.is_some() {
            let message =
                format!("at rest the provider has {}, its account {ours}; unfinished is {unfinished:?}", theirs.0);
            self.violate(Violation::new("Payments", message));
        }
    }
}

/// Any of the messages under way. A fifth of them stay and come again, and a fifth are lost.
fn take<T: Clone>(rng: &mut crate::rng::Rng, messages: &mut Vec<T>) -> Option<T> {
    let at = rng.below(messages.len().max(1) as u64) as usize;
    let message = messages.get(at)?.clone();
    if rng.percent(80) {
        messages.swap_remove(at);
    }
    rng.percent(80).then_some(message)
}
