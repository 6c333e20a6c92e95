//! Withdrawals that staff pay, in one cell.

use stakehold_actors::domain::{
    command::{AdminCommand, Command, Verdict},
    customers::{cases::Rule, restrictions::Standing},
    ordering::{
        batch::{Batch, BatchOrder, NewOrder},
        instruction::{Fund, Instruction},
    },
    payments::{Handling, PaymentCommand, PaymentStatus, PaymentView, StaffStep},
    types::{
        AccountId, Actor, Flow, MarketDefinition, MarketResult, Minor, Reference, Refusal, RunnerId, Side, StaffId,
    },
};
use stakehold_raft::{Machine, Out};

use crate::{
    payments::rig::{ADA, Rig, captured, disputed},
    support::two_runners,
};

const FIRST: Actor = Actor::Staff(StaffId(1));
const SECOND: Actor = Actor::Staff(StaffId(2));
const INSTANT: Handling = Handling { by_staff: true, is_instant: true, approve_unplayed: false };

fn claim() -> StaffStep {
    StaffStep::Claim(Reference::new("claim").unwrap())
}

impl Rig {
    fn ask(&mut self, amount: i64, handling: Handling) -> PaymentView {
        let call = self.call(Flow::Withdrawal, amount);
        self.pay(PaymentCommand::BeginWith(call.clone(), handling)).unwrap();
        self.cell.payments().payment_by_id(call.id).unwrap()
    }

    fn step(&mut self, payment: &PaymentView, actor: Actor, step: StaffStep) -> Result<(), Refusal> {
        let payment = self.cell.payments().payment_by_id(payment.id).unwrap().number;
        self.pay(PaymentCommand::ByStaff { account: ADA, payment, actor, step })
    }

    /// Repeats the call as an instant withdrawal.
    fn repeat(&mut self, PaymentView { amount, reference, .. }: &PaymentView) {
        self.run(Command::Withdraw { account: ADA, amount: *amount, reference: reference.clone() }).unwrap();
    }
}

#[test]
fn a_released_withdrawal_can_be_claimed_again_or_rejected() {
    let (mut rig, _) = Rig::funded(5_000);
    let withdrawal = rig.ask(2_000, INSTANT);
    rig.repeat(&withdrawal);
    rig.pay(PaymentCommand::Send(withdrawal.id)).unwrap();
    assert_eq!((rig.money(), rig.steps()), ([3_000, 0, 2_000, 5_000], vec![]));
    for (actor, step, outcome) in [
        (FIRST, claim(), Ok(())),
        (FIRST, claim(), Ok(())),
        (SECOND, claim(), Err(Refusal::NotClaimant)),
        (SECOND, StaffStep::Release, Err(Refusal::NotClaimant)),
        (FIRST, StaffStep::Release, Ok(())),
        (SECOND, claim(), Ok(())),
        (Actor::Operator, StaffStep::Release, Ok(())),
    ] {
        assert_eq!(rig.step(&withdrawal, actor, step), outcome);
    }
    rig.review(&withdrawal, false).unwrap();
    assert_eq!(
        (rig.step(&withdrawal, FIRST, claim()), rig.money()),
        (Err(Refusal::PaymentDecided), [5_000, 0, 0, 5_000])
    );
}

#[test]
fn the_limits_on_a_providers_payments_do_not_count_them() {
    let (mut rig, _) = Rig::funded(5_000);
    (0..101).for_each(|_| drop(rig.ask(1, INSTANT)));
    assert!(rig.begin(Flow::Deposit, 1).is_ok());
}

#[test]
fn a_block_or_a_debt_stops_the_claim_and_after_it_opens_a_case() {
    let (mut rig, deposit) = Rig::funded(5_000);
    let [claimed, waiting] = [1_000, 3_000].map(|amount| rig.ask(amount, INSTANT));
    rig.step(&claimed, FIRST, claim()).unwrap();
    rig.administer(AdminCommand::SetStanding { account: ADA, standing: Standing::Blocked });
    assert_eq!(rig.step(&waiting, FIRST, claim()), Err(Refusal::AccountBlocked));
    rig.step(&claimed, FIRST, StaffStep::MarkPaid).unwrap();
    assert_eq!(rig.cases(), [Rule::Payment]);
    rig.observe(&deposit, disputed(2_500, false));
    rig.step(&waiting, FIRST, claim()).unwrap();
    assert_eq!((rig.status(&waiting), rig.money()), (PaymentStatus::Failed, [1_500, 0, 0, 2_500]));
}

#[test]
fn a_deposit_that_was_paid_out_with_approval_is_no_longer_unplayed() {
    let (mut rig, _) = Rig::funded(2_000);
    let handling = Handling { approve_unplayed: true, ..INSTANT };
    let withdrawal = rig.ask(2_000, handling);
    assert_eq!(rig.step(&withdrawal, FIRST, claim()), Err(Refusal::PaymentDecided));
    rig.review(&withdrawal, true).unwrap();
    rig.step(&withdrawal, FIRST, claim()).and(rig.step(&withdrawal, FIRST, StaffStep::MarkPaid)).unwrap();
    let reference = rig.reference();
    rig.run(Command::Deposit { account: ADA, amount: withdrawal.amount, reference }).unwrap();
    let deposit = rig.begin(Flow::Deposit, 700).unwrap();
    rig.observe(&deposit, captured());
    let statuses = [2_000, 1].map(|amount| rig.ask(amount, handling).status);
    assert_eq!(statuses, [PaymentStatus::Requested, PaymentStatus::AwaitingApproval]);
}

#[test]
fn an_unmatched_order_plays_nothing_of_a_deposit() {
    let ((mut rig, _), layer) = (Rig::funded(100_000), AccountId(99));
    let [funds, creation, back, lay, unmatched, result] = [(); 6].map(|()| rig.reference());
    rig.run(Command::CreateAccount { account: layer, name: "Layer".into() }).unwrap();
    rig.run(Command::Deposit { account: layer, amount: Minor(1_000), reference: funds }).unwrap();
    let definition = MarketDefinition { commission_bp: 0, min_stake: Minor(1), ..two_runners("Final") }.into();
    let Ok(Verdict::MarketCreated(market)) = rig.run(Command::CreateMarket { definition, reference: creation }) else {
        panic!()
    };
    rig.run(Command::Open { market }).unwrap();
    for (account, side, price, size, reference) in [
        (layer, Side::Lay, 200, 100, lay),
        (ADA, Side::Back, 200, 100, back),
        (ADA, Side::Back, 100_000, 99_900, unmatched),
    ] {
        let orders =
            vec![BatchOrder::limit(NewOrder::plain(RunnerId(1), side, price, Minor(size)), Default::default())];
        let batch = Batch { account, market, reference, nonce: 1, market_version: None, orders };
        let admission = rig.cell.admission(account, market, rig.now).unwrap();
        let fund = Fund { instruction: Instruction::Batch(batch.into()), admission, attempt: 1, amount: Minor(size) };
        rig.run(Command::Fund(fund)).unwrap();
    }
    let order = MarketResult::FinishingOrder(vec![vec![RunnerId(1)], vec![RunnerId(2)]]);
    rig.run(Command::Settle { market, result: order, reference: result }).unwrap();
    rig.cell.fire(rig.now + 1_000, &mut Out::new([].into()));
    assert_eq!(rig.money()[0], 100_100);
    let statuses = [200, 1].map(|amount| rig.ask(amount, Handling { approve_unplayed: true, ..INSTANT }).status);
    assert_eq!(statuses, [PaymentStatus::Requested, PaymentStatus::AwaitingApproval]);
}

#[test]
fn a_restore_frees_none_to_be_paid_twice() {
    use PaymentStatus::{AwaitingApproval, Failed, Paid, Sending};
    let (mut old, _) = Rig::funded(5_000);
    let [paid, rejected] = [1_000, 1].map(|amount| old.ask(amount, INSTANT));
    let mut rig = old.clone();
    let [later_paid, claimed, waiting] = [200, 30, 4].map(|amount| old.ask(amount, INSTANT));
    old.review(&rejected, false).unwrap();
    for payment in [&paid, &later_paid, &claimed] {
        old.step(payment, FIRST, claim()).unwrap();
    }
    for payment in [&paid, &later_paid] {
        old.step(payment, FIRST, StaffStep::MarkPaid).unwrap();
    }
    rig.cell.recover(rig.now, Some(&old.cell), &mut Out::new([].into()));
    let statuses = [&paid, &rejected, &later_paid, &claimed, &waiting].map(|payment| rig.status(payment));
    assert_eq!(statuses, [Paid, Failed, Paid, Sending, AwaitingApproval]);
    rig.repeat(&later_paid);
    assert_eq!(rig.step(&claimed, SECOND, claim()), Err(Refusal::NotClaimant));
    assert_eq!((rig.money(), rig.cases()), ([3_766, 0, 34, 5_000], vec![]));
}
