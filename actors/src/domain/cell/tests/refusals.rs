//! Which refusals a cell forgets, and when.

use super::*;
use crate::domain::{base::Needed, retries::refusals::REFUSALS_KEPT};

/// Past the retry window of everything that was refused at `NOW`.
const LATER: Stamp = NOW + 11_000;

fn setup(format: u16) -> (Cell, AccountId, MarketId) {
    let mut cell = single_cell();
    run(&mut cell, Command::Raise { format });
    let (account, market) = (account(&mut cell, 1, 500), market(&mut cell, "m", definition(1)));
    (cell, account, market)
}

fn refuse(cell: &mut Cell, instruction: &Instruction, good_until: Stamp) {
    let admission = Admission { epoch: 1, cancel_epoch: 0, good_until };
    let verdict = run(cell, Command::Execute { instruction: instruction.clone(), admission });
    assert_eq!(verdict, Verdict::Refused(Refusal::InvalidSize));
}

fn flood(cell: &mut Cell, account: AccountId, market: MarketId, count: usize) -> Vec<Instruction> {
    let orders: Vec<_> = (0..count).map(|n| order(account, market, Side::Back, 0, n)).collect();
    orders.iter().for_each(|order| refuse(cell, order, NOW));
    orders
}

/// Fires deadlines up to `until`, also on a copy from a snapshot, which must agree.
fn advance(cell: &mut Cell, until: Stamp) {
    let mut copy = restored(cell);
    for cell in [&mut *cell, &mut copy] {
        while let Some(due) = cell.next_deadline().filter(|due| *due <= until) {
            cell.fire(due, &mut Out::new(BTreeSet::new()));
        }
    }
    assert_eq!(cell.digest(), copy.digest());
}

fn is_remembered(cell: &Cell, instruction: &Instruction) -> bool {
    matches!(cell.needed(instruction), Needed::Verdict(_))
}

#[test]
fn only_an_accounts_latest_refusals_outlast_the_retry_window() {
    for (format, evicted) in [(format::BOUNDED_REFUSALS, 5_000), (format::BOUNDED_REFUSALS - 1, 0)] {
        let (mut cell, u, m) = setup(format);
        let other = flood(&mut cell, AccountId(2), m, 1);
        let orders = flood(&mut cell, u, m, REFUSALS_KEPT + 5_000);
        advance(&mut cell, NOW + 10_000);
        assert!(orders.iter().all(|order| is_remembered(&cell, order)));
        advance(&mut cell, LATER);
        for cell in [&cell, &restored(&cell)] {
            assert!(!orders[..evicted].iter().any(|order| is_remembered(cell, order)));
            assert!(orders[evicted..].iter().chain(&other).all(|order| is_remembered(cell, order)));
            assert_eq!(cell.next_deadline(), None);
        }
    }
}

#[test]
fn a_refusal_stays_until_its_own_deadline() {
    let (mut cell, u, m) = setup(format::NEWEST);
    let delayed = order(u, m, Side::Back, 0, "delayed");
    refuse(&mut cell, &delayed, NOW + 40_000);
    flood(&mut cell, u, m, REFUSALS_KEPT);
    advance(&mut cell, NOW + 40_000);
    assert!(is_remembered(&cell, &delayed));
    advance(&mut cell, NOW + 41_000);
    assert!(!is_remembered(&cell, &delayed));
}

#[test]
fn a_cancel_that_came_first_outlasts_the_longest_bet_delay() {
    let (mut cell, u, m) = setup(format::NEWEST);
    let which = WhichOrder::Reference(reference("late"), 0);
    run(&mut cell, Command::Cancel { account: u, market: m, which, reduction: None, in_funding: true });
    flood(&mut cell, u, m, REFUSALS_KEPT);
    advance(&mut cell, NOW + 41_000);
    assert_eq!(cell.needed(&order(u, m, Side::Back, 100, "late")), Needed::Verdict(Err(Refusal::Cancelled)));
}

#[test]
fn a_call_with_an_accepted_order_keeps_all_its_verdicts() {
    for accepted in [Some(0), Some(1), Some(2), None] {
        let (mut cell, u, m) = setup(format::NEWEST);
        let call = [0, 1, 2].map(|index| {
            let size = if accepted == Some(index) { 100 } else { 0 };
            let Instruction::Place(request) = order(u, m, Side::Back, size, "call") else { unreachable!() };
            Instruction::Place(OrderRequest { index, ..request })
        });
        for instruction in &call {
            let command = fund(&cell, instruction.clone(), 100);
            run(&mut cell, command);
        }
        flood(&mut cell, u, m, REFUSALS_KEPT);
        advance(&mut cell, LATER);
        assert_eq!(call.map(|order| is_remembered(&cell, &order)), [accepted.is_some(); 3], "{accepted:?}");
    }
}

#[test]
fn a_forgotten_withdrawal_is_judged_again_and_a_payment_is_never_forgotten() {
    let (mut cell, account, _) = setup(format::NEWEST);
    let withdraw = |n: usize| Command::Withdraw { account, amount: Minor(600), reference: reference(n) };
    let deposit = |name: &str| Command::Deposit { account, amount: Minor(500), reference: reference(name) };
    let refused = Verdict::Refused(Refusal::InsufficientFunds);
    for n in 0..=REFUSALS_KEPT {
        assert_eq!(run(&mut cell, withdraw(n)), refused);
    }
    run(&mut cell, deposit("more"));
    advance(&mut cell, LATER);
    assert_eq!(apply(&mut restored(&cell), LATER, withdraw(1)).0, refused);
    for command in [withdraw(0), withdraw(0), deposit("in")] {
        assert!(matches!(apply(&mut cell, LATER, command).0, Verdict::Wallet(_)));
    }
    assert_eq!(cell.account_view(account).unwrap().available, Minor(400));
}
