//! The reference's payments. It keeps every observation, and computes a payment's state from all of them each time.

use std::collections::BTreeMap;

use stakehold_actors::{
    api::WalletReceipt,
    domain::{
        command::{Command, Verdict},
        payments::{
            Handling, NewPayment, Observation, PaymentCommand, PaymentId, PaymentNumber, PaymentStatus as Status,
            StaffStep,
        },
        types::{AccountId, Actor, Flow, Minor, Reference, Refusal},
    },
};
use stakehold_raft::machine::Stamp;

use super::{
    Real,
    cell::{Cell, KNOWN_OUTCOMES},
    wallet::MAX_BALANCE,
};
use crate::oracles::{Violation, ensure};

/// From this format on there are payments.
const PAYMENTS: u16 = 11;
/// From this one on, staff pay withdrawals, deposits are revised, and unplayed ones are counted.
const SAFEGUARDS: u16 = 12;
const HOUR_MS: u64 = 3_600_000;
const REST_MS: u64 = 120_000;

#[derive(Clone, Debug)]
pub(super) struct Payment {
    call: NewPayment,
    created: Stamp,
    awaits_approval: bool,
    sent: Option<Stamp>,
    /// The exchange has given it up.
    dropped: bool,
    seen: Vec<Observation>,
    /// `seen` is then one observation, and further ones are ignored.
    is_revised: bool,
    /// When a captured deposit last changed.
    updated: Stamp,
    by_staff: bool,
    claim: Option<(Actor, Reference)>,
    is_marked_paid: bool,
}

impl Payment {
    fn new(now: Stamp, call: NewPayment) -> Self {
        Self {
            call,
            created: now,
            awaits_approval: false,
            sent: None,
            dropped: false,
            seen: vec![],
            is_revised: false,
            updated: now,
            by_staff: false,
            claim: None,
            is_marked_paid: false,
        }
    }

    fn status(&self) -> Status {
        let any = |fact: fn(&Observation) -> bool| self.seen.iter().any(fact);
        let (completed, failed) = (any(|seen| seen.facts.completed), self.dropped || any(|seen| seen.facts.failed));
        let ranked = match self.call.flow {
            Flow::Deposit => {
                vec![(completed, Status::Captured), (failed, Status::Failed), (any(|_| true), Status::Open)]
            }
            Flow::Withdrawal => vec![
                (any(|seen| seen.facts.returned), Status::Returned),
                (completed || self.is_marked_paid, Status::Paid),
                (failed, Status::Failed),
                (self.sent.is_some() || self.claim.is_some() || any(|_| true), Status::Sending),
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

    fn matches(&self, seen: &Observation) -> bool {
        let call = &self.call;
        (seen.provider, seen.flow, seen.amount, seen.currency) == (call.provider, call.flow, call.amount, call.currency)
            && self.seen.iter().all(|earlier| earlier.provider_id == seen.provider_id)
            && !self.by_staff
    }

    /// All that an observation can change of a finished payment.
    fn summary(&self) -> (Status, bool, i64, BTreeMap<&String, i64>, bool) {
        let has_failed = self.dropped || self.seen.iter().any(|seen| seen.facts.failed);
        (self.status(), has_failed, self.refunded(), self.disputes(), self.seen.iter().any(|seen| seen.facts.completed))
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
        let is_newer = matches!(
            command,
            PaymentCommand::BeginWith(..)
                | PaymentCommand::Revise { .. }
                | PaymentCommand::ByStaff { .. }
                | PaymentCommand::Adopt(..)
        );
        if self.format < if is_newer { SAFEGUARDS } else { PAYMENTS } {
            return Err(Refusal::WrongState);
        }
        let at = match command {
            PaymentCommand::Begin(call) => return self.begin_once(call, Handling::default()),
            PaymentCommand::BeginWith(call, _) if call.flow == Flow::Deposit => return Err(Refusal::WrongState),
            PaymentCommand::BeginWith(call, handling) => return self.begin_once(call, *handling),
            PaymentCommand::Review { account, payment, .. } | PaymentCommand::ByStaff { account, payment, .. } => (0
                ..self.payments.len())
                .find(|at| self.number(*at) == *payment && self.payments[*at].call.id.account == *account),
            PaymentCommand::Adopt(id, seen) => Some(self.adopt(*id, seen)?),
            PaymentCommand::Send(id)
            | PaymentCommand::Observe(id, _)
            | PaymentCommand::Revise { id, .. }
            | PaymentCommand::Abandon(id)
            | PaymentCommand::Missing(id) => self.payments.iter().position(|payment| payment.call.id == *id),
        };
        let at = at.ok_or(Refusal::UnknownPayment)?;
        let before = self.payments[at].clone();
        let mut after = self.changed(before.clone(), command)?;
        if after.summary() != before.summary() {
            let is_revisable = before.seen.iter().any(|seen| seen.facts.completed || seen.facts.returned);
            let must_differ = match before.call.flow {
                Flow::Deposit => self.format >= SAFEGUARDS && before.status() == Status::Captured,
                Flow::Withdrawal => self.format >= KNOWN_OUTCOMES && is_revisable,
            };
            after.updated = if must_differ { self.stamp.max(before.updated + 1) } else { self.stamp };
        }
        self.move_payment(&before, &after)?;
        let net = |payment: &Payment| payment.deposited().into_iter().reduce(|net, taken| net - taken).unwrap_or(0);
        let (account, gain) = (after.call.id.account, net(&after) - net(&before));
        let is_paid_now = after.status() == Status::Paid && before.status() != Status::Paid;
        self.payments[at] = after;
        if gain > 0 && self.format >= SAFEGUARDS {
            *self.unplayed.entry(account).or_default() += gain;
        } else if gain < 0 || is_paid_now {
            self.money_left(account);
        }
        Ok(Verdict::Done)
    }

    /// A win plays its stake, and any other result what it loses.
    pub(super) fn played(&mut self, account: AccountId, stake: i64, payout: i64) {
        let played = if payout > stake { stake } else { stake - payout };
        self.unplayed.entry(account).and_modify(|unplayed| *unplayed = (*unplayed - played).max(0));
    }

    /// What a result pays cannot be paid out for two minutes, rounded up to a whole second.
    pub(super) fn rest(&mut self, account: AccountId, amount: i64) {
        if self.format >= KNOWN_OUTCOMES && amount > 0 {
            self.resting.entry(account).or_default().push(((self.stamp + REST_MS).next_multiple_of(1_000), amount));
        }
    }

    pub(super) fn money_left(&mut self, account: AccountId) {
        let unpaid =
            self.payments.iter().filter(|payment| payment.call.id.account == account && !payment.is_finished());
        let wallet = &self.wallets[&account];
        let funds = wallet.available + wallet.in_markets() + unpaid.map(Payment::withdrawn).sum::<i64>();
        self.unplayed.entry(account).and_modify(|unplayed| *unplayed = funds.clamp(0, *unplayed));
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

    fn begin_once(&mut self, call: &NewPayment, handling: Handling) -> Result<Verdict, Refusal> {
        let account = call.id.account;
        if self.wallet_cell(account) != self.id {
            return Err(Refusal::UnknownAccount);
        }
        // A retry has another id.
        let plain = NewPayment { id: PaymentId { account, random: 0 }, ..call.clone() };
        let command = match handling.is_instant {
            true => Command::Withdraw { account, amount: call.amount, reference: call.reference.clone() },
            false => Command::Payment(Box::new(PaymentCommand::Begin(plain))),
        };
        self.once_by(&command, Some(account), &call.reference, |cell| cell.begin(call, handling))
    }

    fn begin(&mut self, call: &NewPayment, handling: Handling) -> Result<Verdict, Refusal> {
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
                let resting = self.resting.get(&account).into_iter().flatten().filter(|(until, _)| now < *until);
                if amount > available - resting.map(|(_, paid)| paid).sum::<i64>() {
                    return Err(Refusal::WithdrawalHeld);
                }
            }
        }
        let own = || self.payments.iter().filter(|payment| payment.call.id.account == account);
        let today = || own().filter(|payment| now - payment.created < 24 * HOUR_MS);
        let unfinished =
            own().filter(|payment| !payment.is_finished() && payment.by_staff == handling.by_staff).count();
        let begun = today().filter(|payment| !payment.by_staff).count();
        if unfinished >= 1_000 || !handling.by_staff && (unfinished >= 10 || begun >= 100) {
            return Err(Refusal::TooManyPayments);
        }
        let is_large = today().map(Payment::withdrawn).sum::<i64>() + amount > call.approve_above.0;
        let is_unplayed = available - amount < self.unplayed.get(&account).copied().unwrap_or(0);
        let awaits_approval = call.flow == Flow::Withdrawal && (is_large || handling.approve_unplayed && is_unplayed);
        self.payments.push(Payment { awaits_approval, by_staff: handling.by_staff, ..Payment::new(now, call.clone()) });
        let wallet = self.wallet(account)?;
        if call.flow == Flow::Withdrawal {
            wallet.take(amount)?;
            wallet.note(now, "withdraw", amount, None, Some(&call.reference));
        }
        let (reference, available) = (call.reference.clone(), Minor(wallet.available));
        Ok(Verdict::Wallet(WalletReceipt { account, reference, amount: call.amount, available }))
    }

    /// The position of a payment that the provider has. The workload adopts none of an account that does not exist.
    fn adopt(&mut self, id: PaymentId, seen: &Observation) -> Result<usize, Refusal> {
        if let Some(at) = self.payments.iter().position(|payment| payment.call.id == id) {
            return Ok(at);
        }
        let (now, &Observation { flow, amount, provider, currency, .. }) = (self.stamp, seen);
        let reference = Reference::new(&id.to_string()).expect("an id is a valid reference");
        let wallet = self.wallet(id.account)?;
        if wallet.available.max(wallet.owed) + amount.0 > MAX_BALANCE {
            return Err(Refusal::InvalidAmount);
        }
        if flow == Flow::Withdrawal {
            wallet.collect(amount.0);
            wallet.note(now, "withdraw", amount.0, None, Some(&reference));
        }
        let call = NewPayment { id, flow, amount, reference, provider, currency, approve_above: Minor::ZERO };
        self.payments.push(Payment { sent: (flow == Flow::Withdrawal).then_some(now), ..Payment::new(now, call) });
        Ok(self.payments.len() - 1)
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
                let may_be_paid = payment.claim.is_some()
                    || !payment.seen.is_empty()
                    || payment.sent.is_some_and(|sent| self.stamp - sent < 12 * HOUR_MS);
                if may_be_paid && status != Status::Failed {
                    return Err(Refusal::PaymentDecided);
                }
                payment.dropped = true;
            }
            PaymentCommand::Send(_) if !is_deposit && !payment.by_staff && status == Status::Requested => {
                if self.wallet(account)?.owed > 0 {
                    payment.dropped = true;
                } else {
                    self.require_no_hold(account)?;
                    payment.sent = Some(self.stamp);
                }
            }
            PaymentCommand::Observe(_, seen) | PaymentCommand::Adopt(_, seen) => {
                if payment.matches(seen) && !payment.is_revised && !payment.seen.contains(seen) {
                    payment.seen.push(seen.clone());
                }
            }
            PaymentCommand::Revise { seen, read, .. } => {
                let is_revisable = match status {
                    Status::Captured => seen.facts.completed,
                    Status::Paid | Status::Returned => {
                        self.format >= KNOWN_OUTCOMES && (seen.facts.completed || seen.facts.returned)
                    }
                    _ => false,
                };
                if is_revisable && *read == payment.updated && payment.matches(seen) {
                    let mut only = seen.clone();
                    only.facts.completed |= payment.seen.iter().any(|earlier| earlier.facts.completed);
                    only.facts.failed = payment.summary().1;
                    for (id, dispute) in payment.seen.iter().rev().flat_map(|earlier| &earlier.facts.disputes) {
                        only.facts.disputes.entry(id.clone()).or_insert(*dispute);
                    }
                    let revised = Payment { seen: vec![only], is_revised: true, ..payment.clone() };
                    if revised.summary() != payment.summary() {
                        return Ok(revised);
                    }
                }
            }
            PaymentCommand::ByStaff { actor, step, .. } => return self.handled(payment, *actor, step),
            PaymentCommand::Abandon(_) => payment.dropped |= is_deposit && status == Status::Requested,
            PaymentCommand::Missing(_) => payment.dropped |= status == Status::Open,
            PaymentCommand::Begin(_) | PaymentCommand::BeginWith(..) | PaymentCommand::Send(_) => {}
        }
        Ok(payment)
    }

    fn handled(&mut self, mut payment: Payment, actor: Actor, step: &StaffStep) -> Result<Payment, Refusal> {
        let (status, account) = (payment.status(), payment.call.id.account);
        let is_over = status == Status::Failed || status == Status::Paid && *step != StaffStep::MarkPaid;
        if !payment.by_staff || is_over || status == Status::AwaitingApproval {
            return Err(Refusal::PaymentDecided);
        }
        match (step, payment.claim.clone()) {
            (StaffStep::Claim(_), None) if self.wallet(account)?.owed > 0 => payment.dropped = true,
            (StaffStep::Claim(reference), None) => {
                self.require_no_hold(account)?;
                payment.claim = Some((actor, reference.clone()));
            }
            (StaffStep::Claim(reference), Some(claim)) if claim == (actor, reference.clone()) => {}
            (StaffStep::Release, None) => {}
            (StaffStep::Claim(_), Some(_)) | (StaffStep::MarkPaid, None) => return Err(Refusal::NotClaimant),
            (_, Some((holder, _))) if actor != holder && actor != Actor::Operator => return Err(Refusal::NotClaimant),
            (StaffStep::Release, Some(_)) => payment.claim = None,
            (StaffStep::MarkPaid, Some(_)) => payment.is_marked_paid = true,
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
            ("repayment", -refunded),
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
        let is =
            real.payments().payment_by_id(id).map(|view| (view.number, view.status, view.refunded.0, view.disputed.0));
        let must = (naive.number(at), payment.status(), payment.refunded(), payment.disputes().values().sum());
        ensure!(
            is == Some(must),
            "Reference",
            "payment {id} is (number, status, refunded, disputed) {is:?} and must be {must:?}"
        );
    }
    Ok(())
}
