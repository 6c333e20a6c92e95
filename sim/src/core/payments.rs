//! Customers who pay and withdraw through a provider, and the leaders that call it.
//!
//! Requests to the provider are lost or repeated, as when a leader dies. Its answers and webhooks are lost, repeated
//! and delayed without bound, so it often pays and then times out. It forgets idempotency keys after a day.

use std::collections::BTreeSet;

use stakehold_actors::domain::{
    command::{Command, Verdict},
    ledger::Account,
    payments::{
        Currency, Flow, NewPayment, PaymentCommand, PaymentId, PaymentQuery, PaymentStatus, PaymentView, Provider, Step,
    },
    types::Minor,
};
use stakehold_common::{
    fake_books::Books,
    protocol::payments::generic::{Record, Status},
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
}

fn observe(record: Record) -> PaymentCommand {
    let id = record.reference.parse().expect("the exchange gave it");
    PaymentCommand::Observe(id, record.observation().expect("the fake provider's records are valid"))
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
            _ => {}
        }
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
        self.pay(PaymentCommand::Begin(call));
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
        if step == Step::Create && payment.flow == Flow::Withdrawal && self.rng.percent(50) {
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
        for PaymentView { id, number, flow, status, .. } in self.payments() {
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
