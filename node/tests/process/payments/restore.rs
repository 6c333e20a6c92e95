//! Payments in a cell that is restored to an earlier time.

use stakehold_actors::domain::{
    cell::Cell,
    customers::cases::Rule,
    payments::{Facts, Handling, PaymentCommand, PaymentStatus, StaffStep, Step},
    types::{Actor, Flow},
};
use stakehold_raft::{CellId, Cells, Out};

use crate::payments::rig::{ADA, HOUR_MS, Rig, captured};

#[test]
fn a_restored_cell_takes_over_what_the_provider_may_know_and_sends_nothing_twice() {
    let (mut old, _) = Rig::funded(5_000);
    let [sent_later, rejected_later, waiting] =
        [1_000, 300, 200].map(|amount| old.begin(Flow::Withdrawal, amount).unwrap());
    let mut rig = old.clone();
    old.pay(PaymentCommand::Send(sent_later.id)).unwrap();
    old.review(&rejected_later, false).unwrap();
    let deposit = old.begin(Flow::Deposit, 700).unwrap();
    old.observe(&deposit, captured());
    let payout = old.sending(2_000);
    old.observe(&payout, captured());
    let unsent = old.begin(Flow::Withdrawal, 1).unwrap();

    rig.now += 30 * HOUR_MS;
    rig.cell.recover(rig.now, Some(&old.cell), &mut Out::new([].into()));
    assert_eq!(rig.steps(), [Step::Fetch; 3]);
    assert_eq!(
        [&rejected_later, &waiting].map(|own| rig.status(own)),
        [PaymentStatus::Failed, PaymentStatus::AwaitingApproval]
    );
    assert_eq!(rig.cell.payments().payment_by_id(unsent.id), None);
    assert_eq!(rig.money(), [1_800, 0, 3_200, 5_000]);
    for payment in [&sent_later, &deposit, &payout] {
        rig.observe(payment, captured());
    }
    assert_eq!((rig.money(), rig.cases()), ([2_500, 0, 200, 2_700], vec![]));
}

#[test]
fn a_payout_that_the_backup_lacks_is_learnt_from_the_provider() {
    let (mut rig, _) = Rig::funded(5_000);
    let withdrawal = rig.begin(Flow::Withdrawal, 1_000).unwrap();
    rig.cell.recover(rig.now, None, &mut Out::new([].into()));
    assert_eq!(rig.steps(), []);
    rig.observe(&withdrawal, Facts::default());
    assert_eq!((rig.status(&withdrawal), rig.steps()), (PaymentStatus::Sending, vec![Step::Fetch]));
}

#[test]
fn a_withdrawal_that_staff_paid_to_a_lost_account_stays_as_its_debt() {
    let (mut old, _) = Rig::funded(5_000);
    let call = old.call(Flow::Withdrawal, 1_000);
    old.pay(PaymentCommand::BeginWith(call.clone(), Handling { by_staff: true, ..Handling::default() })).unwrap();
    let payment = old.cell.payments().payment_by_id(call.id).unwrap().number;
    for step in [StaffStep::Claim(old.reference()), StaffStep::MarkPaid] {
        old.pay(PaymentCommand::ByStaff { account: ADA, payment, actor: Actor::Operator, step }).unwrap();
    }
    let mut rig = old.clone();
    rig.cell = Cell::new(CellId(0), Cells::new(1).unwrap());
    rig.cell.recover(rig.now, Some(&old.cell), &mut Out::new([].into()));
    assert_eq!((rig.money(), rig.cases()), ([0, 1_000, 0, 0], vec![Rule::Payment]));
    assert_eq!(rig.cell.payments().payment_by_id(call.id).unwrap().status, PaymentStatus::Paid);
}
