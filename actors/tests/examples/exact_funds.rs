//! Concurrent orders that together need an account's whole balance of 2,000.

use super::*;

const REPORTS_MEANS: u16 = format::WALLET_TELLS_ITS_MEANS;

fn raised(format: u16) -> TwoCells {
    let mut two = TwoCells::new();
    for cell in [WALLETS, MARKETS] {
        two.world.command(cell, two.now, Command::Raise { format });
    }
    two
}

/// Lays each runner at evens with the given (size, first funding), then funds all shortfalls in rounds. Returns each
/// order's refusal, if any, and the final margin.
fn lay_the_field(format: u16, cap: Option<i64>, lays: &[(i64, i64)]) -> (Vec<Option<Refusal>>, i64) {
    let mut two = raised(format);
    let account = two.back;
    two.world.command(WALLETS, two.now, Command::SetCap { account, cap: cap.map(Minor), reference: reference("cap") });
    let admission = two.world.cell(MARKETS).admission(account, two.market, two.now + 500).unwrap();
    let mut funds = Vec::new();
    for (runner, &(size, asked)) in (1..).map(RunnerId).zip(lays) {
        let Instruction::Place(order) = two.order(account, Side::Lay, size, 200) else { unreachable!() };
        let instruction = Instruction::Place(OrderRequest { runner, ..order });
        funds.push(Fund { instruction, admission, attempt: 1, amount: Minor(asked) });
    }
    let keys: Vec<OrderKey> = funds.iter().map(|fund| fund.instruction.key()).collect();
    let mut effects = Vec::new();
    while !funds.is_empty() {
        for fund in &funds {
            assert!(fund.attempt <= 3, "funding retries converge");
            two.world.command(WALLETS, two.now, Command::Fund(fund.clone()));
        }
        effects.extend(two.world.drain(two.now));
        let again = |fund: Fund| match two.world.cell(MARKETS).needed(&fund.instruction) {
            Needed::More { short, attempt } => Some(Fund { amount: short, attempt: attempt + 1, ..fund }),
            _ => None,
        };
        funds = funds.into_iter().filter_map(again).collect();
    }
    let margin = two.margin(account);
    assert_eq!((two.wallet(account), total(&two.world)), ((2000 - margin, 0, margin), 0));
    (keys.iter().map(|key| decided(&effects, key).err()).collect(), margin)
}

fn each_for_itself(sizes: [i64; 3]) -> [(i64, i64); 3] {
    sizes.map(|size| (size, size))
}

#[test]
fn an_exactly_sufficient_balance_is_refused_only_in_older_formats() {
    let lays = each_for_itself([1200, 1600, 2000]);
    assert_eq!(lay_the_field(REPORTS_MEANS, None, &lays), (vec![None; 3], 2000));
    assert_eq!(
        lay_the_field(REPORTS_MEANS - 1, None, &lays),
        (vec![None, None, Some(Refusal::InsufficientFunds)], 1600)
    );
}

#[test]
fn a_balance_one_penny_short_is_refused() {
    let lays = each_for_itself([1200, 1600, 2001]);
    assert_eq!(lay_the_field(REPORTS_MEANS, None, &lays), (vec![None, None, Some(Refusal::InsufficientFunds)], 1600));
}

#[test]
fn a_cap_is_reached_and_not_passed() {
    let lays = each_for_itself([600, 800, 1000]);
    assert_eq!(lay_the_field(REPORTS_MEANS, Some(1000), &lays), (vec![None; 3], 1000));
    assert_eq!(lay_the_field(REPORTS_MEANS, Some(999), &lays), (vec![None, None, Some(Refusal::AccountCap)], 800));
}

#[test]
fn two_half_funded_orders_do_not_deadlock() {
    assert_eq!(lay_the_field(REPORTS_MEANS, None, &[(1600, 1000), (1600, 1000)]), (vec![None; 2], 1600));
}

/// The attempt at which an order that needs the whole balance is refused, while `others` pending orders hold a penny
/// each.
fn gives_up_at(others: usize) -> Option<u8> {
    let mut two = raised(REPORTS_MEANS);
    let admission = two.world.cell(MARKETS).admission(two.back, two.market, two.now + 500).unwrap();
    for _ in 0..others {
        let instruction = two.order(two.back, Side::Back, 100, 200);
        let fund = Fund { instruction, admission, attempt: 1, amount: Minor(1) };
        two.world.command(WALLETS, two.now, Command::Fund(fund));
        two.world.drain(two.now);
    }
    let all = two.order(two.back, Side::Back, 2000, 200);
    (1..=u8::MAX).find(|&attempt| {
        let fund = Fund { instruction: all.clone(), admission, attempt, amount: Minor(2000) };
        two.world.command(WALLETS, two.now, Command::Fund(fund));
        two.world.drain(two.now);
        two.world.cell(MARKETS).needed(&all) == Needed::Verdict(Err(Refusal::InsufficientFunds))
    })
}

#[test]
fn funding_is_tried_five_times_or_twice_under_contention() {
    assert_eq!([1, 31, 32].map(gives_up_at), [5, 5, 2].map(Some));
}
