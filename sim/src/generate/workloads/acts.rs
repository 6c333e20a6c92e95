//! Adds the [acts](Act) of a plan's features, on the accounts and markets that its other steps have.

use std::collections::BTreeMap;

use stakehold_actors::{
    api::{Request, payments::PaymentRequest},
    domain::{
        customers::{
            person::Gates,
            protection::{LimitKey, LimitKind, Period, ProtectionChange},
        },
        matches::MatchAction,
        types::{AccountId, Actor, Flow, Minor, Reference, StaffId},
    },
};

use crate::{
    generate::{PAYMENT_PREFIX, profile::Profile},
    plan::{self, Act, PlannedAct, PlannedCall, Remedy, Step, What},
    rng::Rng,
};

/// By then the cells usually have the newest format, and the thresholds.
const BEGIN_MS: u64 = 3_000;
const STAFF: u64 = 3;
const DECIDE_EVERY_MS: u64 = 300;
const PAY_EVERY_MS: u64 = 300;
/// Corrections of a market come from so long before its last bet, to three times as long after it.
const AROUND_MS: u64 = 1_750;

const REMEDIES: [Remedy; 10] = {
    use Remedy::{Factor, NonRunner, Reprice, VoidBet, VoidSpan, VoidTicket, WriteOff};
    [VoidBet, VoidBet, VoidBet, VoidSpan, Factor, NonRunner, VoidTicket, Reprice, WriteOff, WriteOff]
};

struct Maker<'a> {
    profile: &'a Profile,
    rng: &'a mut Rng,
    added: Vec<Step>,
}

pub fn add_to(steps: &mut Vec<Step>, profile: &Profile, rng: &mut Rng) {
    let (mut maker, features) = (Maker { profile, rng, added: Vec::new() }, profile.features);
    if features.corrections {
        maker.corrections(steps);
    }
    if features.registrations {
        maker.registrations(steps);
    }
    if features.approvals {
        maker.approvals(steps);
    }
    if features.payments {
        maker.payments();
    }
    if features.protection {
        maker.protection();
    }
    if features.lost_majorities {
        maker.lost_majorities();
    }
    steps.extend(maker.added);
}

impl Maker<'_> {
    fn act(&mut self, at_ms: u64, by: Actor, act: Act) {
        let node = 1 + self.rng.below(self.profile.nodes.into()) as u16;
        self.added.push(Step { at: at_ms * 1_000, what: What::Act(PlannedAct { node, by, act }) });
    }

    fn staff(&mut self) -> Actor {
        if self.profile.features.approvals { Actor::Staff(StaffId(1 + self.rng.below(STAFF))) } else { Actor::Operator }
    }

    fn account(&mut self) -> AccountId {
        AccountId(1 + self.rng.below(self.profile.accounts))
    }

    fn somewhen(&mut self) -> u64 {
        BEGIN_MS + self.rng.below(self.profile.until_ms.saturating_sub(BEGIN_MS).max(1))
    }

    fn reference(&self, kind: &str) -> Reference {
        Reference::new(&format!("{kind}{}", self.added.len())).expect("short and visible")
    }

    fn deposit(&mut self, at: u64, account: AccountId) {
        let (amount, reference) = (Minor(*self.rng.pick(self.profile.deposits)), self.reference("again"));
        self.act(at, Actor::Operator, Act::Call(Request::Deposit { account, amount, reference }));
    }

    fn corrections(&mut self, steps: &[Step]) {
        let mut last_bets = BTreeMap::new();
        for (at, call) in plan::calls(steps).filter(|(_, call)| !call.operator) {
            if let Some(order) = call.request.first_order() {
                last_bets.entry(order.market).and_modify(|last| *last = at.max(*last)).or_insert(at);
            }
        }
        for (market, last_us) in last_bets {
            for _ in 0..1 + self.rng.below(4) {
                let at = (last_us / 1_000 + self.rng.below(4 * AROUND_MS)).saturating_sub(AROUND_MS);
                for _ in 0..*self.rng.pick(&[0, 0, 3]) {
                    let account = self.account();
                    self.act(at.saturating_sub(200), Actor::Operator, Act::Empty { account });
                    let later = at + 1_000 + self.rng.below(2_000);
                    self.deposit(later, account);
                }
                let (by, remedy, pick) = (self.staff(), *self.rng.pick(&REMEDIES), self.rng.below(1_000));
                self.act(at, by, Act::Correct { market, remedy, pick });
                self.act(at + 600, Actor::Operator, Act::Call(Request::OpenMarket { market }));
            }
        }
    }

    /// A third of the accounts register instead of being created.
    fn registrations(&mut self, steps: &mut Vec<Step>) {
        for account in (1..=self.profile.accounts).map(AccountId).filter(|account| account.0 % 3 == 2) {
            steps.retain(|step| match step.what {
                What::Call(PlannedCall { request: Request::CreateAccount { account: id, .. }, .. }) => id != account,
                _ => true,
            });
            let gates = Vec::from_iter(Gates::ALL.into_iter().filter(|_| self.rng.percent(30)));
            self.act(1_000, Actor::Account(account), Act::Register { account, gates });
            self.deposit(BEGIN_MS, account);
            let (verified, by) = (self.somewhen().min(self.somewhen()), self.staff());
            self.act(verified, by, Act::Verify { account });
            self.deposit(verified + 500, account);
            if self.rng.percent(50) {
                let at = self.somewhen();
                self.act(at, Actor::Account(account), Act::Recover { account });
                self.act(at + 500, Actor::Operator, Act::Empty { account });
            }
        }
    }

    /// Staff take over most results, non-runners and payments, and decide each other's proposals.
    fn approvals(&mut self, steps: &mut [Step]) {
        let (payments, markets) = (Minor(*self.rng.pick(&[4_000, 12_000])), Minor(*self.rng.pick(&[20_000, 200_000])));
        self.act(1_000, Actor::Operator, Act::Thresholds { payments, markets });
        for step in steps.iter_mut().filter(|step| step.at >= BEGIN_MS * 1_000) {
            let What::Call(call) = &step.what else { continue };
            let is_for_staff = match &call.request {
                Request::Match(call) => matches!(call.action, MatchAction::Score { .. } | MatchAction::Void { .. }),
                Request::Deposit { .. }
                | Request::Withdraw { .. }
                | Request::Settle { .. }
                | Request::Resettle { .. }
                | Request::RemoveRunner { .. } => call.operator,
                _ => false,
            };
            if is_for_staff && self.rng.percent(70) {
                let act = Act::Call(call.request.clone());
                step.what = What::Act(PlannedAct { node: call.node, by: self.staff(), act });
            }
        }
        for at in (BEGIN_MS..self.profile.until_ms).step_by(DECIDE_EVERY_MS as usize) {
            let (by, pick) = (self.staff(), self.rng.below(1_000));
            let act = match self.rng.below(10) {
                0 => Act::Confirm { pick },
                dice => Act::Decide { approves: dice > 1, pick },
            };
            self.act(at, by, act);
        }
        // One person pays into several cells at the same moment.
        for _ in 0..2 {
            let (at, by, amount) = (self.somewhen(), self.staff(), Minor(payments.0 * 2 / 5));
            for _ in 0..4 {
                let (account, reference) = (self.account(), self.reference("gift"));
                self.act(at, by, Act::Call(Request::Deposit { account, amount, reference }));
            }
        }
    }

    fn payments(&mut self) {
        for at in (BEGIN_MS..self.profile.until_ms).step_by(PAY_EVERY_MS as usize) {
            let (account, flow) = (self.account(), *self.rng.pick(&[Flow::Deposit, Flow::Withdrawal]));
            let (amount, reference) = (Minor(self.rng.between(1, 4_000)), self.reference(PAYMENT_PREFIX));
            let request = Request::Payment(PaymentRequest::Begin { account, flow, amount, reference });
            self.act(at, Actor::Account(account), Act::Call(request));
        }
    }

    fn lost_majorities(&mut self) {
        for at in [self.somewhen(), self.somewhen(), self.profile.until_ms.saturating_sub(100)] {
            let chance = *self.rng.pick(&[40, 70]);
            let survivors = Vec::from_iter((1..=self.profile.nodes).filter(|_| self.rng.percent(chance)));
            self.act(at, Actor::Operator, Act::RecoverGroup { survivors });
        }
    }

    fn protection(&mut self) {
        for nth in 0..self.profile.accounts.min(12) {
            let (at, account) = (self.somewhen(), self.account());
            let change = match nth % 8 {
                0 => ProtectionChange::Exclude { months: 6 },
                4 => ProtectionChange::TimeOut { hours: 24 },
                _ => {
                    let kind = *self.rng.pick(&[LimitKind::Deposit, LimitKind::Stake, LimitKind::Loss]);
                    let amount = Some(Minor(*self.rng.pick(self.profile.deposits) + self.rng.between(0, 5_000)));
                    ProtectionChange::SetLimit { key: LimitKey { kind, period: Period::Day }, amount }
                }
            };
            let by = if self.rng.percent(30) { self.staff() } else { Actor::Account(account) };
            self.act(at, by, Act::Call(Request::Protect { account, change }));
            self.deposit(at + 500, account);
        }
    }
}
