//! Limits, bars and holds at their boundaries. The simulator's model covers them across cells.

use stakehold_actors::domain::{
    command::{AdminCommand, Attributed, Command, Effect, Verdict},
    customers::{
        cases::{CASES_KEPT, Case, CaseId, DAY_MS, Finding, HOLD_MS, HOLDS_PER_HOUR_MAX, Review, Rule, Subject},
        protection::{CONFIRMATION_MS, COOLING_OFF_MS, HOUR_MS, LimitKey, LimitKind, Period, ProtectionChange},
    },
    ordering::instruction::{Fund, Instruction},
    past::format,
    staff::Policy,
    types::{AccountId, Actor, MarketId, Minor, Refusal, Side, StaffId},
};
use stakehold_raft::Out;

use crate::catalogue::rig::{BACKER, LAYER, Rig, shares};

const LOSS: LimitKey = LimitKey { kind: LimitKind::Loss, period: Period::Day };
const DEPOSIT: LimitKey = LimitKey { kind: LimitKind::Deposit, period: Period::Week };

fn outcome(verdict: Verdict) -> Result<(), Refusal> {
    if let Verdict::Refused(refusal) = verdict { Err(refusal) } else { Ok(()) }
}

fn by(actor: Actor, command: Command) -> Command {
    Command::By(Box::new(Attributed { actor, reason: String::new(), command }))
}

fn set(key: LimitKey, amount: i64) -> ProtectionChange {
    ProtectionChange::SetLimit { key, amount: Some(Minor(amount)) }
}

impl Rig {
    fn protect(&mut self, change: ProtectionChange) -> Result<(), Refusal> {
        outcome(self.run(Command::Protect { account: BACKER, change }))
    }

    fn limit(&self) -> (i64, i64) {
        let limit = self.cell().protection(self.now, BACKER).unwrap().limits[0];
        (limit.amount.0, limit.used.0)
    }

    /// Backs runner 1 at 2.00, with exactly the stake as its funding.
    fn back(&mut self, market: MarketId, stake: i64) -> Result<(), Refusal> {
        let instruction = Instruction::Place(self.order(market, 1, Side::Back, 200, stake));
        let admission = self.cell().admission(BACKER, market, self.now).unwrap();
        self.run(Command::Fund(Fund { instruction, admission, attempt: 2, amount: Minor(stake) }));
        let Some(Effect::OrderDecided { outcome, .. }) = self.effects.pop() else { panic!("no verdict") };
        outcome.map(drop)
    }

    /// A bet at evens, settled at once and without commission.
    fn play(&mut self, stake: i64, wins: bool) {
        self.run(Command::SetDiscount { account: BACKER, discount_bp: 10_000, reference: self.reference() });
        let market = self.market();
        self.back(market, stake).unwrap();
        self.bet(market, 1, Side::Lay, 200, stake);
        self.settle(market, shares(if wins { &[1, 0, 0] } else { &[0, 1, 0] }));
    }

    fn deposit(&mut self, amount: i64) -> Result<(), Refusal> {
        outcome(self.run(Command::Deposit { account: BACKER, amount: Minor(amount), reference: self.reference() }))
    }

    fn withdraw(&mut self, amount: i64) -> Result<(), Refusal> {
        outcome(self.run(Command::Withdraw { account: BACKER, amount: Minor(amount), reference: self.reference() }))
    }

    fn open_case(&mut self, account: AccountId, day: u64) -> Result<Case, Refusal> {
        let (rule, subject, summary) = (Rule::Dumping, Subject::Account(account), "dumping".into());
        let finding = Finding {
            rule,
            subject,
            at: day * DAY_MS,
            summary,
            figures: vec![],
            leaves: vec![],
            related: vec![],
            hold: true,
        };
        match self.run(Command::OpenCase { actor: Actor::Operator, finding: Box::new(finding) }) {
            Verdict::Case(case) => Ok(*case),
            refused => Err(outcome(refused).unwrap_err()),
        }
    }

    fn review(&mut self, case: CaseId, confirms: bool) {
        let review = Review { confirms, reviewer: Actor::Operator, note: String::new() };
        self.ok(by(Actor::Operator, Command::Admin(Box::new(AdminCommand::ReviewCase { case, review }))));
    }
}

#[test]
fn a_win_cancels_the_newest_losses_and_a_loss_expires_a_day_after_its_hour() {
    let mut rig = Rig::new(format::NEWEST);
    rig.protect(set(LOSS, 10_000)).unwrap();
    for (minute, stake, wins) in [(10 * 60 + 20, 5_000, false), (14 * 60 + 5, 2_000, false), (16 * 60, 3_000, true)] {
        rig.now = minute * 60_000;
        rig.play(stake, wins);
    }
    assert_eq!(rig.limit(), (10_000, 4_000));
    let market = rig.market();
    rig.back(market, 2_500).unwrap();
    assert_eq!(rig.back(market, 3_501), Err(Refusal::LossLimit));
    rig.now = DAY_MS + 11 * HOUR_MS - 1;
    assert_eq!(rig.limit(), (10_000, 10_000 - 3_500));
    rig.now += 1;
    assert_eq!([rig.back(market, 7_501), rig.back(market, 7_500)], [Err(Refusal::LossLimit), Ok(())]);
}

#[test]
fn a_win_makes_no_room_for_later_losses() {
    let mut rig = Rig::new(format::NEWEST);
    rig.protect(set(LOSS, 1_000)).unwrap();
    rig.play(1_000, true);
    rig.play(1_000, false);
    let market = rig.market();
    assert_eq!(rig.back(market, 200), Err(Refusal::LossLimit));
}

#[test]
fn an_increase_is_confirmed_between_a_day_and_a_week_after_its_request() {
    let mut rig = Rig::new(format::NEWEST);
    rig.protect(set(LOSS, 100)).and(rig.protect(set(LOSS, 200))).unwrap();
    rig.now += COOLING_OFF_MS - 1;
    assert_eq!((rig.protect(ProtectionChange::ConfirmLimits), rig.limit().0), (Err(Refusal::CoolingOff), 100));
    rig.now += 1;
    assert_eq!((rig.protect(ProtectionChange::ConfirmLimits), rig.limit().0), (Ok(()), 200));
    for (wait, then) in [(CONFIRMATION_MS, set(LOSS, 300)), (COOLING_OFF_MS, set(LOSS, 200))] {
        rig.protect(set(LOSS, 300)).and(rig.protect(then)).unwrap();
        rig.now += wait;
        assert_eq!(rig.protect(ProtectionChange::ConfirmLimits), Err(Refusal::NoPendingIncrease));
    }
}

#[test]
fn a_new_deposit_limit_sees_earlier_deposits_and_no_withdrawal() {
    let mut rig = Rig::new(format::NEWEST);
    rig.protect(set(DEPOSIT, 10_000_500)).and(rig.withdraw(9_000)).unwrap();
    assert_eq!([rig.deposit(501), rig.deposit(500)], [Err(Refusal::DepositLimit), Ok(())]);
}

#[test]
fn an_exclusion_ends_a_day_after_a_request_that_follows_its_term() {
    let mut rig = Rig::new(format::NEWEST);
    rig.protect(ProtectionChange::Exclude { months: 7 })
        .and(rig.protect(ProtectionChange::Exclude { months: 6 }))
        .unwrap();
    rig.now += 7 * 31 * DAY_MS - 1;
    assert_eq!(rig.protect(ProtectionChange::RequestReturn), Err(Refusal::ExclusionRunning));
    rig.now += 100 * DAY_MS;
    assert_eq!([rig.deposit(1), rig.withdraw(1)], [Err(Refusal::Excluded), Ok(())]);
    rig.protect(ProtectionChange::RequestReturn).unwrap();
    rig.now += COOLING_OFF_MS - 1;
    assert_eq!(rig.deposit(1), Err(Refusal::Excluded));
    rig.now += 1;
    assert_eq!(rig.deposit(1), Ok(()));
}

#[test]
fn staff_can_only_tighten() {
    let mut rig = Rig::new(format::NEWEST);
    let changes = [
        set(LOSS, 200),
        set(LOSS, 100),
        set(LOSS, 101),
        ProtectionChange::ConfirmLimits,
        ProtectionChange::RequestReturn,
    ];
    let allowed = changes.map(|change| {
        rig.run(by(Actor::Staff(StaffId(1)), Command::Protect { account: BACKER, change })) != Verdict::Forbidden
    });
    assert_eq!(allowed, [true, true, false, false, false]);
}

#[test]
fn a_hold_lapses_unless_confirmed_and_a_repeat_does_not_reopen_a_case() {
    let mut rig = Rig::new(format::NEWEST);
    let case = rig.open_case(BACKER, 0).unwrap().id;
    rig.now += HOLD_MS - 1;
    assert_eq!(rig.withdraw(1), Err(Refusal::WithdrawalHeld));
    rig.now += 1;
    assert_eq!(rig.withdraw(1), Ok(()));
    rig.review(case, true);
    assert_eq!(rig.withdraw(1), Err(Refusal::WithdrawalHeld));
    rig.review(case, false);
    assert_eq!((rig.open_case(BACKER, 0).unwrap().id, rig.withdraw(1)), (case, Ok(())));
}

#[test]
fn the_first_format_with_cases_rations_them_and_their_holds() {
    let mut rig = Rig::new(format::CASES);
    rig.has_twin = false;
    let cases: Vec<_> = (0..CASES_KEPT as u64).map(|day| rig.open_case(LAYER, day).unwrap()).collect();
    assert_eq!(cases.iter().filter(|case| case.holds(rig.now)).count(), HOLDS_PER_HOUR_MAX);
    assert_eq!(rig.open_case(BACKER, 0), Err(Refusal::TooManyCases));
    rig.now += 8 * DAY_MS;
    assert!(rig.open_case(BACKER, 0).unwrap().holds(rig.now));
}

#[test]
fn winnings_rest_with_their_stake() {
    for (format, resting) in [(format::CASES, 1_000), (format::NEWEST, 2_000)] {
        let mut rig = Rig::new(format);
        let policy = AdminCommand::SetPolicy(Policy { rest_s: 120, ..Policy::default() });
        rig.ok(by(Actor::Operator, Command::Admin(Box::new(policy))));
        rig.play(1_000, true);
        let (free, held) = (10_001_000 - resting, Err(Refusal::WithdrawalHeld));
        assert_eq!([rig.withdraw(free + 1), rig.withdraw(free)], [held, Ok(())]);
        rig.now += 119_000;
        assert_eq!([rig.withdraw(1), rig.withdraw(resting + 1)], [held, Err(Refusal::InsufficientFunds)]);
        rig.now += 2_000;
        assert_eq!(rig.withdraw(resting), Ok(()));
    }
}

#[test]
fn a_restore_keeps_later_limits_exclusions_and_holds() {
    let mut rig = Rig::new(format::NEWEST);
    rig.protect(set(LOSS, 200)).unwrap();
    let mut restored = rig.cell().clone();
    rig.protect(set(LOSS, 100)).and(rig.protect(ProtectionChange::Exclude { months: 6 })).unwrap();
    let case = rig.open_case(BACKER, 0).unwrap();
    restored.recover(rig.now, Some(rig.cell()), &mut Out::new([].into()));
    assert_eq!(restored.protection(rig.now, BACKER), rig.cell().protection(rig.now, BACKER));
    assert_eq!(
        (restored.barred_accounts(rig.now), Vec::from_iter(restored.customers().holding_cases(rig.now))),
        (1, vec![&case])
    );
}
