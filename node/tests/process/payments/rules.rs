//! The rules of deposits and withdrawals in one cell.

use stakehold_actors::domain::{
    cell::Cell,
    command::{AdminCommand, Command},
    customers::{
        cases::Rule,
        protection::{LimitKey, LimitKind, Period, ProtectionChange},
        restrictions::Standing,
    },
    payments::{Facts, NewPayment, Observation, PaymentCommand, PaymentId, PaymentStatus, Step},
    types::{Flow, Minor, Provider, Refusal, decimals::Currency},
};
use stakehold_raft::{CellId, Cells};

use crate::payments::rig::{ADA, APPROVE_ABOVE, HOUR_MS, Rig, captured, disputed, failed, seen};

/// Capture 5000, refund 1000, dispute 4000, win the dispute.
fn history() -> [Facts; 4] {
    let refunded = |facts| Facts { refunded: Minor(1_000), ..facts };
    [captured(), refunded(captured()), refunded(disputed(4_000, false)), refunded(disputed(4_000, true))]
}

#[test]
fn a_capture_a_refund_a_dispute_and_its_win_leave_5000_4000_0_and_4000() {
    let mut rig = Rig::new();
    let deposit = rig.begin(Flow::Deposit, 5_000).unwrap();
    assert_eq!((rig.money(), rig.steps()), ([0; 4], vec![Step::Create]));
    for (facts, due) in history().into_iter().zip([5_000, 4_000, 0, 4_000]) {
        rig.observe(&deposit, facts);
        assert_eq!(rig.money(), [due, 0, 0, due]);
    }
    let lines = rig.cell.statement(ADA, None, 10).unwrap();
    let lines = Vec::from_iter(lines.iter().rev().map(|line| (&*line.kind, line.amount.0)));
    assert_eq!(lines, [("deposit", 5_000), ("reversal", 1_000), ("reversal", 4_000), ("repayment", 4_000)]);
}

#[test]
fn the_order_and_repeats_of_observations_do_not_matter() {
    let mut begun = Rig::new();
    let deposit = begun.begin(Flow::Deposit, 5_000).unwrap();
    for sequence in 0..64_usize {
        let (mut rig, mut newest) = (begun.clone(), 0);
        for at in [sequence % 4, sequence / 4 % 4, sequence / 16] {
            rig.observe(&deposit, history()[at].clone());
            newest = newest.max(at);
            assert_eq!(rig.money()[0], [5_000, 4_000, 0, 4_000][newest], "sequence {sequence}");
        }
    }
}

#[test]
fn only_a_revision_of_the_present_state_takes_back_a_refund() {
    let (mut rig, deposit) = Rig::funded(8_000);
    let refunded = |amount| Facts { refunded: Minor(amount), ..captured() };
    let read = |rig: &Rig| rig.cell.payments().payment_by_id(deposit.id).unwrap().updated;
    let revise = |rig: &mut Rig, facts, read| {
        rig.pay(PaymentCommand::Revise { id: deposit.id, seen: seen(&deposit, facts), read }).unwrap();
        rig.money()[0]
    };
    // The clock stands still throughout.
    let before_refund = read(&rig);
    rig.observe(&deposit, refunded(3_000));
    let after_refund = read(&rig);
    assert_eq!(revise(&mut rig, refunded(0), before_refund), 5_000);
    assert_eq!(revise(&mut rig, refunded(0), after_refund), 8_000);
    rig.observe(&deposit, refunded(3_000));
    assert_eq!(revise(&mut rig, refunded(3_000), after_refund), 8_000);
    for (facts, available) in [(disputed(4_000, true), 8_000), (disputed(2_500, false), 5_500), (refunded(500), 5_000)]
    {
        let now = read(&rig);
        assert_eq!(revise(&mut rig, facts, now), available);
    }
    assert_eq!((rig.money(), rig.cases()), ([5_000, 0, 0, 5_000], vec![Rule::Chargeback, Rule::Payment]));
}

#[test]
fn a_new_limit_cancels_the_checkouts_that_do_not_fit_and_one_that_is_paid_gets_a_case() {
    let mut rig = Rig::new();
    let open = [600, 100_000, 400, 1].map(|amount| rig.begin(Flow::Deposit, amount).unwrap());
    open.iter().for_each(|deposit| rig.observe(deposit, Facts::default()));
    let key = LimitKey { kind: LimitKind::Deposit, period: Period::Day };
    rig.run(Command::Protect { account: ADA, change: ProtectionChange::SetLimit { key, amount: Some(Minor(1_000)) } })
        .unwrap();
    assert_eq!(rig.steps(), [Step::Fetch, Step::Cancel, Step::Fetch, Step::Cancel]);
    rig.observe(&open[0], captured());
    assert_eq!(rig.cases(), []);
    rig.observe(&open[1], captured());
    assert_eq!((rig.money()[0], rig.cases(), rig.steps()), (100_600, vec![Rule::Payment], vec![Step::Cancel; 2]));
}

#[test]
fn a_refund_and_a_dispute_together_take_no_more_than_was_captured() {
    let (mut rig, deposit) = Rig::funded(5_000);
    rig.observe(&deposit, Facts { refunded: Minor(3_000), ..disputed(5_000, false) });
    assert_eq!(rig.money(), [0; 4]);
}

#[test]
fn a_contradicting_observation_opens_one_case_and_posts_nothing() {
    let mut begun = Rig::new();
    let deposit = begun.begin(Flow::Deposit, 5_000).unwrap();
    begun.observe(&deposit, Facts::default());
    let honest = seen(&deposit, captured());
    for wrong in [
        Observation { amount: Minor(5_001), ..honest.clone() },
        Observation { currency: Currency::new("eur").unwrap(), ..honest.clone() },
        Observation { provider_id: "other".into(), ..honest.clone() },
        Observation { provider: Provider::Stripe, ..honest.clone() },
        Observation { flow: Flow::Withdrawal, ..honest.clone() },
    ] {
        let mut rig = begun.clone();
        for _ in 0..2 {
            rig.pay(PaymentCommand::Observe(deposit.id, wrong.clone())).unwrap();
            rig.now += 25 * HOUR_MS;
        }
        assert_eq!(
            (rig.money(), rig.status(&deposit), rig.cases()),
            ([0; 4], PaymentStatus::Open, vec![Rule::Payment])
        );
    }
    let absurd = Facts { refunded: Minor(i64::MIN), ..captured() };
    assert_eq!(begun.pay(PaymentCommand::Observe(deposit.id, seen(&deposit, absurd))), Err(Refusal::InvalidDefinition));
}

#[test]
fn a_retry_under_another_id_is_the_same_payment() {
    let (mut rig, _) = Rig::funded(5_000);
    let first = rig.call(Flow::Withdrawal, 2_000);
    let retry = NewPayment { id: PaymentId { random: 99, ..first.id }, ..first.clone() };
    for call in [first.clone(), retry.clone()] {
        rig.pay(PaymentCommand::Begin(call)).unwrap();
    }
    assert_eq!(rig.cell.payments().payment_by_reference(ADA, &first.reference).unwrap().id, first.id);
    assert_eq!(
        rig.pay(PaymentCommand::Begin(NewPayment { flow: Flow::Deposit, ..retry })),
        Err(Refusal::ReferenceReused)
    );
    assert_eq!(rig.money(), [3_000, 0, 2_000, 5_000]);
}

#[test]
fn unpaid_deposits_count_towards_the_limit_until_they_fail() {
    let mut rig = Rig::new();
    let key = LimitKey { kind: LimitKind::Deposit, period: Period::Day };
    rig.run(Command::Protect { account: ADA, change: ProtectionChange::SetLimit { key, amount: Some(Minor(5_000)) } })
        .unwrap();
    let first = rig.begin(Flow::Deposit, 3_000).unwrap();
    assert_eq!(rig.begin(Flow::Deposit, 2_001), Err(Refusal::DepositLimit));
    let reference = rig.reference();
    assert_eq!(rig.run(Command::Deposit { account: ADA, amount: Minor(2_001), reference }), Err(Refusal::DepositLimit));
    rig.observe(&first, failed());
    let second = rig.begin(Flow::Deposit, 5_000).unwrap();
    rig.observe(&second, captured());
    assert_eq!(rig.begin(Flow::Deposit, 1), Err(Refusal::DepositLimit));
}

#[test]
fn an_open_deposit_is_cancelled_after_an_hour_or_an_exclusion() {
    let mut rig = Rig::new();
    let deposit = rig.begin(Flow::Deposit, 5_000).unwrap();
    rig.observe(&deposit, Facts::default());
    rig.pay(PaymentCommand::Abandon(deposit.id)).unwrap();
    rig.begin(Flow::Deposit, 100).unwrap();
    assert_eq!(rig.steps(), [Step::Fetch, Step::Create]);
    assert_eq!(Rig::at(&rig, HOUR_MS).steps(), [Step::Cancel, Step::Abandon]);
    rig.run(Command::Protect { account: ADA, change: ProtectionChange::Exclude { months: 6 } }).unwrap();
    assert_eq!(rig.steps(), [Step::Cancel, Step::Abandon]);
    assert_eq!(rig.begin(Flow::Deposit, 1), Err(Refusal::Excluded));
    // The customer was faster than the cancel.
    rig.observe(&deposit, captured());
    assert_eq!((rig.money()[0], rig.cases()), (5_000, vec![Rule::Payment]));
    assert!(rig.begin(Flow::Withdrawal, 5_000).is_ok());
}

impl Rig {
    fn at(&self, later_ms: u64) -> Self {
        let mut rig = self.clone();
        rig.now += later_ms;
        rig
    }
}

#[test]
fn a_withdrawal_ends_where_its_facts_say_and_credits_the_wallet_once() {
    let returned = || Facts { returned: true, ..captured() };
    let (paid, back) = ([3_000, 0, 0, 3_000], [5_000, 0, 0, 5_000]);
    for (history, status, money, cases) in [
        (vec![Facts::default()], PaymentStatus::Sending, [3_000, 0, 2_000, 5_000], 0),
        (vec![captured(), captured()], PaymentStatus::Paid, paid, 0),
        (vec![failed(), failed()], PaymentStatus::Failed, back, 0),
        (vec![captured(), returned(), returned(), captured()], PaymentStatus::Returned, back, 0),
        (vec![captured(), failed()], PaymentStatus::Paid, paid, 0),
        (vec![failed(), captured(), failed()], PaymentStatus::Paid, paid, 1),
    ] {
        let (mut rig, _) = Rig::funded(5_000);
        let withdrawal = rig.sending(2_000);
        history.iter().for_each(|facts| rig.observe(&withdrawal, facts.clone()));
        assert_eq!((rig.status(&withdrawal), rig.money(), rig.cases().len()), (status, money, cases), "{history:?}");
    }
}

#[test]
fn a_payout_after_a_failure_is_collected_like_a_chargeback() {
    let (mut rig, _) = Rig::funded(5_000);
    let first = rig.sending(5_000);
    rig.observe(&first, failed());
    let second = rig.sending(4_000);
    rig.observe(&second, captured());
    rig.observe(&first, captured());
    assert_eq!((rig.money(), rig.cases()), ([0, 4_000, 0, -4_000], vec![Rule::Chargeback]));
}

#[test]
fn withdrawals_above_the_threshold_of_a_day_await_approval() {
    let (mut rig, deposit) = Rig::funded(3 * APPROVE_ABOVE);
    let small = rig.sending(APPROVE_ABOVE);
    let [approved, rejected] = [1, 2].map(|amount| rig.begin(Flow::Withdrawal, amount).unwrap());
    rig.pay(PaymentCommand::Send(approved.id)).unwrap();
    assert_eq!((rig.status(&approved), rig.steps()), (PaymentStatus::AwaitingApproval, vec![Step::Create]));
    for _ in 0..2 {
        assert_eq!([rig.review(&approved, true), rig.review(&rejected, false)], [Ok(()); 2]);
    }
    assert_eq!((rig.steps(), rig.money()[2]), (vec![Step::Create, Step::Send], i128::from(APPROVE_ABOVE) + 1));
    for (payment, approves) in [(&rejected, true), (&small, false), (&deposit, false)] {
        assert_eq!(rig.review(payment, approves), Err(Refusal::PaymentDecided));
    }
    assert_eq!(rig.at(24 * HOUR_MS).begin(Flow::Withdrawal, APPROVE_ABOVE).unwrap().status, PaymentStatus::Requested);
}

#[test]
fn a_debtors_withdrawal_fails_and_pays_the_debt_first() {
    let (mut rig, deposit) = Rig::funded(5_000);
    let withdrawal = rig.begin(Flow::Withdrawal, 4_000).unwrap();
    rig.observe(&deposit, disputed(3_000, false));
    assert_eq!((rig.money(), rig.steps()), ([0, 2_000, 4_000, 2_000], vec![Step::Send]));
    rig.pay(PaymentCommand::Send(withdrawal.id)).unwrap();
    assert_eq!((rig.status(&withdrawal), rig.money()), (PaymentStatus::Failed, [2_000, 0, 0, 2_000]));
    assert_eq!(rig.begin(Flow::Withdrawal, 1), Err(Refusal::WithdrawalHeld));
}

#[test]
fn a_block_stops_a_withdrawal_that_was_already_requested() {
    let (mut rig, _) = Rig::funded(5_000);
    let withdrawal = rig.begin(Flow::Withdrawal, 1_000).unwrap();
    rig.administer(AdminCommand::SetStanding { account: ADA, standing: Standing::Blocked });
    assert_eq!((rig.steps(), rig.pay(PaymentCommand::Send(withdrawal.id))), (vec![], Err(Refusal::AccountBlocked)));
    assert_eq!(rig.begin(Flow::Withdrawal, 1), Err(Refusal::AccountBlocked));
    rig.administer(AdminCommand::SetStanding { account: ADA, standing: Standing::Closed });
    assert_eq!((rig.steps(), rig.begin(Flow::Deposit, 1)), (vec![Step::Send], Err(Refusal::AccountClosed)));
}

#[test]
fn an_unanswered_payout_is_repeated_for_12_hours_then_only_looked_up_and_never_failed() {
    let (mut rig, _) = Rig::funded(5_000);
    let withdrawal = rig.sending(2_000);
    for (later_ms, step, cases) in
        [(12 * HOUR_MS - 1, Step::Create, 0), (1, Step::Fetch, 1), (48 * HOUR_MS, Step::Fetch, 1)]
    {
        rig.now += later_ms;
        rig.pay(PaymentCommand::Abandon(withdrawal.id)).unwrap();
        rig.pay(PaymentCommand::Missing(withdrawal.id)).unwrap();
        assert_eq!((rig.steps(), rig.cases().len(), rig.money()), (vec![step], cases, [3_000, 0, 2_000, 5_000]));
    }
    rig.review(&withdrawal, false).unwrap();
    assert_eq!(rig.money(), [5_000, 0, 0, 5_000]);
}

#[test]
fn bad_amounts_too_many_payments_and_old_formats_are_refused() {
    let mut rig = Rig::new();
    for amount in [0, -1, i64::MAX] {
        assert_eq!(rig.begin(Flow::Deposit, amount), Err(Refusal::InvalidAmount));
    }
    assert_eq!(rig.begin(Flow::Withdrawal, 1), Err(Refusal::InsufficientFunds));
    for _ in 0..10 {
        let open = [(); 10].map(|()| rig.begin(Flow::Deposit, 1).unwrap());
        assert_eq!(rig.begin(Flow::Deposit, 1), Err(Refusal::TooManyPayments));
        open.iter().for_each(|deposit| rig.observe(deposit, failed()));
    }
    assert_eq!(rig.begin(Flow::Deposit, 1), Err(Refusal::TooManyPayments));
    assert!(rig.at(24 * HOUR_MS).begin(Flow::Deposit, 1).is_ok());
    rig.cell = Cell::new(CellId(0), Cells::new(1).unwrap());
    assert_eq!(rig.begin(Flow::Deposit, 1), Err(Refusal::WrongState));
}

#[test]
fn a_payout_that_succeeds_after_its_return_is_taken_again_into_debt() {
    let (mut rig, _) = Rig::funded(8_000);
    let payout = rig.sending(8_000);
    rig.observe(&payout, Facts { returned: true, ..captured() });
    let reference = rig.reference();
    rig.run(Command::Withdraw { account: ADA, amount: Minor(3_000), reference }).unwrap();
    let read = rig.cell.payments().payment_by_id(payout.id).unwrap().updated;
    rig.pay(PaymentCommand::Revise { id: payout.id, seen: seen(&payout, captured()), read }).unwrap();
    assert_eq!((rig.status(&payout), &rig.money()[..2]), (PaymentStatus::Paid, &[0, 3_000][..]));
    assert_eq!(rig.cases(), [Rule::Chargeback]);
}
