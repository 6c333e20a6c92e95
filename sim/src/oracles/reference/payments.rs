//! The reference's payments. It keeps every observation, and computes a payment's state from all of them each time.

use std::collections::BTreeMap;

use stakehold_actors::{
    api::WalletReceipt,
    domain::{
        command::{Command, Verdict},
        payments::{Flow, NewPayment, Observation, PaymentCommand, PaymentId, PaymentNumber, PaymentStatus as Status},
        types::{AccountId, Minor, Refusal},
    },
};
use stakehold_raft::machine::Stamp;

use super::{Real, cell::Cell, wallet::MAX_BALANCE};
use crate::oracles::{Violation, ensure};

/// From this format on there are payments.
const PAYMENTS: u16 = 11;
const HOUR_MS: u64 = 3_600_000;

#[derive(Clone, Debug)]
pub(super) struct Payment {
    call: NewPayment,
    created: Stamp,
    awaits_approval: bool,
    sent: Option<Stamp>,
    /// The exchange has given it up.
    dropped: bool,
    seen: Vec<Observation>,
}

impl Payment {
    fn status(&self) -> Status {
        let any = |fact: fn(&Observation) -> bool| self.seen.iter().any(fact);
        let (completed, failed) = (any(|seen| seen.facts.completed), self.dropped || any(|seen| seen.facts.failed));
        let ranked = match self.call.flow {
            Flow::Deposit => {
                vec![(completed, Status::Captured), (failed, Status::Failed), (any(|_| true), Status::Open)]
            }
            Flow::Withdrawal => vec![
                (any(|seen| seen.facts.returned), Status::Returned),
                (completed, Status::Paid),
                (failed, Status::Failed),
                (self.sent.is_some() || any(|_| true), Status::Sending),
                (self.awaits_approval, Status::AwaitingApproval),
            ],
        };
        ranked.into_iter().find(|(applies, _)| *applies).map_or(Status::Requested, |(_, status)| status)
    }

    fn is_finished(&self) -> bool {
        matches!(self.status(), Status::Captured | Status::Paid | Status::Failed | Status::Returned)
    }

    fn refunded(&self) -> i64 {
        self.seen.iter().map(|seen| seen.facts.refunded.0).max().unwrap_or(0)
    }

    /// What each dispute takes.
    fn disputes(&self) -> BTreeMap<&String, i64> {
        let all = || self.seen.iter().flat_map(|seen| &seen.facts.disputes);
        let is_won = |id| all().any(|(other, dispute)| other == id && dispute.won);
        all().map(|(id, dispute)| (id, if is_won(id) { 0 } else { dispute.amount.0 })).collect()
    }

    /// The sums that a deposit has had captured, refunded and charged back.
    fn deposited(&self) -> [i64; 3] {
        let captured = if self.status() == Status::Captured { self.call.amount.0 } else { 0 };
        let refunded = self.refunded().min(captured);
        [captured, refunded, self.disputes().values().sum::<i64>().min(captured - refunded)]
    }

    /// What a withdrawal has taken from the wallet.
    fn withdrawn(&self) -> i64 {
        let is_back = self.call.flow == Flow::Deposit || matches!(self.status(), Status::Failed | Status::Returned);
        if is_back { 0 } else { self.call.amount.0 }
    }
}

impl Cell {
    pub(super) fn payment(&mut self, command: &PaymentCommand) -> Result<Verdict, Refusal> {
        if self.format < PAYMENTS {
            return Err(Refusal::WrongState);
        }
        let at = match command {
            PaymentCommand::Begin(call) => return self.begin_once(call),
            PaymentCommand::Review { account, payment, .. } => (0..self.payments.len())
                .find(|at| self.number(*at) == *payment && self.payments[*at].call.id.account == *account),
            PaymentCommand::Send(id)
            | PaymentCommand::Observe(id, _)
            | PaymentCommand::Abandon(id)
            | PaymentCommand::Missing(id) => self.payments.iter().position(|payment| payment.call.id == *id),
        };
        let at = at.ok_or(Refusal::UnknownPayment)?;
        let before = self.payments[at].clone();
        let after = self.changed(before.clone(), command)?;
        self.move_payment(&before, &after)?;
        self.payments[at] = after;
        Ok(Verdict::Done)
    }

    fn number(&self, at: usize) -> PaymentNumber {
        PaymentNumber((at as u64 + 1) * 1024 + u64::from(self.id.0))
    }

    pub(super) fn require_no_hold(&self, account: AccountId) -> Result<(), Refusal> {
        if self.holds.get(&account).is_some_and(|until| self.stamp < *until) {
            Err(Refusal::WithdrawalHeld)
        } else {
            Ok(())
        }
    }

    fn begin_once(&mut self, call: &NewPayment) -> Result<Verdict, Refusal> {
        let account = call.id.account;
        if self.wallet_cell(account) != self.id {
            return Err(Refusal::UnknownAccount);
        }
        // A retry has another id.
        let plain = NewPayment { id: PaymentId { account, random: 0 }, ..call.clone() };
        let command = Command::Payment(Box::new(PaymentCommand::Begin(plain)));
        self.once_by(&command, Some(account), &call.reference, |cell| cell.begin(call))
    }

    fn begin(&mut self, call: &NewPayment) -> Result<Verdict, Refusal> {
        let (now, account, amount) = (self.stamp, call.id.account, call.amount.0);
        if amount <= 0 || amount > Minor::MAX_AMOUNT.0 {
            return Err(Refusal::InvalidAmount);
        }
        let available = self.wallet(account)?.available;
        match call.flow {
            Flow::Deposit if available + amount > MAX_BALANCE => return Err(Refusal::InvalidAmount),
            Flow::Deposit => {}
            Flow::Withdrawal => {
                self.require_no_hold(account)?;
                if amount > available {
                    return Err(Refusal::InsufficientFunds);
                }
            }
        }
        let own = || self.payments.iter().filter(|payment| payment.call.id.account == account);
        let today = || own().filter(|payment| now - payment.created < 24 * HOUR_MS);
        if own().filter(|payment| !payment.is_finished()).count() >= 10 || today().count() >= 100 {
            return Err(Refusal::TooManyPayments);
        }
        let is_large = today().map(Payment::withdrawn).sum::<i64>() + amount > call.approve_above.0;
        let awaits_approval = call.flow == Flow::Withdrawal && is_large;
        self.payments.push(Payment {
            call: call.clone(),
            created: now,
            awaits_approval,
            sent: None,
            dropped: false,
            seen: vec![],
        });
        let wallet = self.wallet(account)?;
        if call.flow == Flow::Withdrawal {
            wallet.take(amount)?;
            wallet.note(now, "withdraw", amount, None, Some(&call.reference));
        }
        let (reference, available) = (call.reference.clone(), Minor(wallet.available));
        Ok(Verdict::Wallet(WalletReceipt { account, reference, amount: call.amount, available }))
    }

    fn changed(&mut self, mut payment: Payment, command: &PaymentCommand) -> Result<Payment, Refusal> {
        let (status, account, is_deposit) =
            (payment.status(), payment.call.id.account, payment.call.flow == Flow::Deposit);
        match command {
            PaymentCommand::Review { .. } if is_deposit => return Err(Refusal::PaymentDecided),
            PaymentCommand::Review { approves: true, .. } if status == Status::Failed => {
                return Err(Refusal::PaymentDecided);
            }
            PaymentCommand::Review { approves: true, .. } => payment.awaits_approval = false,
            PaymentCommand::Review { approves: false, .. } => {
                let may_be_paid =
                    !payment.seen.is_empty() || payment.sent.is_some_and(|sent| self.stamp - sent < 12 * HOUR_MS);
                if may_be_paid && status != Status::Failed {
                    return Err(Refusal::PaymentDecided);
                }
                payment.dropped = true;
            }
            PaymentCommand::Send(_) if !is_deposit && status == Status::Requested => {
                if self.wallet(account)?.owed > 0 {
                    payment.dropped = true;
                } else {
                    self.require_no_hold(account)?;
                    payment.sent = Some(self.stamp);
                }
            }
            PaymentCommand::Observe(_, seen) => {
                let call = &payment.call;
                if (seen.provider, seen.flow, seen.amount, seen.currency)
                    == (call.provider, call.flow, call.amount, call.currency)
                    && payment.seen.iter().all(|earlier| earlier.provider_id == seen.provider_id)
                    && !payment.seen.contains(seen)
                {
                    payment.seen.push(seen.clone());
                }
            }
            PaymentCommand::Abandon(_) => payment.dropped |= is_deposit && status == Status::Requested,
            PaymentCommand::Missing(_) => payment.dropped |= status == Status::Open,
            PaymentCommand::Begin(_) | PaymentCommand::Send(_) => {}
        }
        Ok(payment)
    }

    fn move_payment(&mut self, before: &Payment, after: &Payment) -> Result<(), Refusal> {
        let (now, account) = (self.stamp, after.call.id.account);
        let [captured, refunded, charged_back] = [0, 1, 2].map(|sum| after.deposited()[sum] - before.deposited()[sum]);
        let withdrawn = after.withdrawn() - before.withdrawn();
        let wallet = self.wallet(account)?;
        let lines = [
            ("deposit", captured),
            ("repayment", -charged_back),
            ("repayment", -withdrawn),
            ("reversal", refunded),
            ("reversal", charged_back),
            ("reversal", withdrawn),
        ];
        for (kind, amount) in lines.into_iter().filter(|(_, amount)| *amount > 0) {
            if kind == "reversal" {
                wallet.collect(amount)
            } else {
                wallet.credit(amount)
            }
            wallet.note(now, kind, amount, None, Some(&after.call.reference));
        }
        let is_disputed = after.disputes().iter().any(|(id, taken)| *taken > 0 && !before.disputes().contains_key(id));
        if is_disputed || withdrawn > 0 {
            self.holds.insert(account, now + 72 * HOUR_MS);
        }
        Ok(())
    }
}

/// Compares all payments of a cell.
pub(super) fn compare(naive: &Cell, real: &Real) -> Result<(), Violation> {
    for (at, payment) in naive.payments.iter().enumerate() {
        let id = payment.call.id;
        let is = real.payment_by_id(id).map(|view| (view.number, view.status, view.refunded.0, view.disputed.0));
        let must = (naive.number(at), payment.status(), payment.refunded(), payment.disputes().values().sum());
        ensure!(
            is == Some(must),
            "Reference",
            "payment {id} is (number, status, refunded, disputed) {is:?} and must be {must:?}"
        );
    }
    Ok(())
}
