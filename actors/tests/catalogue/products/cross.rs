//! Cross-matching: worked examples, the dry run, and the house's money.

use stakehold_actors::domain::{ledger::Account, trading::cross::with_virtual};

use super::*;

/// Backs that offer 4000 at 6.00 on runner 1.
fn offering_six() -> (Table, [OrderId; 2]) {
    let mut table = Table::crossed(3);
    let makers = [limit(2, Back, 200, 12_000), limit(3, Back, 300, 15_000)].map(|order| table.bet(2, order));
    (table, makers)
}

#[test]
fn worked_examples_give_their_legs_and_the_house_its_share() {
    // Side, each maker's (size, price, leg), the taker's (size, price, matched), the house's result by winner.
    for (side, makers, (size, price, matched), house) in [
        (Back, vec![(12_000, 200, 12_000), (15_000, 300, 8_000)], (4_000, 600, 4_000), vec![0, 0, 0]),
        (Back, vec![(7_500, 250, 7_500), (7_000, 300, 6_250)], (5_000, 375, 5_000), vec![0, 0, 0]),
        (Lay, vec![(30_000, 200, 22_500), (15_000, 300, 15_000)], (7_500, 600, 7_500), vec![0, 0, 0]),
        (Back, vec![(10_000, 185, 1_168)], (1_000, 216, 1_000), vec![8, 8]),
        (Lay, vec![(10_000, 185, 1_179)], (1_000, 218, 1_000), vec![1, 2]),
        (Back, vec![(10_000, 300, 666), (10_000, 600, 333)], (1_000, 200, 999), vec![0, 0, 0]),
    ] {
        let mut table = Table::crossed(house.len() as u64);
        let mut legs: Vec<_> = (2..)
            .zip(makers)
            .map(|(runner, (size, price, leg))| (table.bet(runner, limit(runner, side, price, size)), (price, leg)))
            .collect();
        legs.push((table.bet(1, limit(1, side, price, size)), (price, matched)));
        legs.into_iter().for_each(|(order, leg)| assert_eq!(table.fills(order), [leg]));
        for (winner, income) in house.iter().enumerate() {
            let parts: Vec<_> = (0..house.len()).map(|runner| u32::from(runner == winner)).collect();
            table.rig.settle(table.id, shares(&parts));
            assert_eq!(table.rig.cell().ledger().cross_income(), *income);
        }
    }
}

#[test]
fn an_order_takes_the_shown_ladder_and_direct_offers_win_a_tie() {
    let (mut table, _) = offering_six();
    table.place(3, &[limit(2, Back, 250, 7_500), limit(1, Lay, 600, 100), limit(1, Lay, 500, 200)]).unwrap();
    let shown = with_virtual(&table.market().book(), 3).runners.remove(0).to_back;
    assert_eq!(shown, [(600, Minor(4_100)), (500, Minor(200)), (375, Minor(5_000))]);
    let taker = table.bet(1, limit(1, Back, 101, 10_000));
    assert_eq!(table.fills(taker), [(600, 100), (600, 4_000), (500, 200), (375, 5_000)]);
}

#[test]
fn conditions_see_virtual_offers() {
    let (mut table, [second, third]) = offering_six();
    assert_eq!(table.place(1, &[post_only(limit(1, Back, 600, 100))]), Err((Refusal::WouldMatch, Some(0))));
    let [too_much, taker] = [4_001, 4_000].map(|size| {
        let request = table.batch(1, &[fill_or_kill(limit(1, Back, 600, size))]).request(0).unwrap();
        table.rig.submit(Instruction::Place(request))
    });
    assert_eq!(too_much, Err(Refusal::NotFilled));
    let legs = [(taker.unwrap(), true), (second, false), (third, false)];
    assert_eq!(table.journal_fills(), legs.map(|(order, taker)| (order, FillKind::Cross, taker)));

    // At the virtual price of 1.01, rounding would halve this lay's liability.
    let mut table = Table::of(MarketDefinition { min_stake: Minor(100), ..definition(2) }, options(None, true));
    table.bet(2, limit(2, Lay, 100_000, 100));
    assert_eq!(table.place(1, &[limit(1, Lay, 200, 199)]), Err((Refusal::InvalidProfitRatio, Some(0))));
}

#[test]
fn a_later_order_of_a_batch_is_cancelled_by_a_virtual_offer() {
    let (mut table, _) = offering_six();
    let placed = table.place(1, &[limit(1, Back, 2_000, 100), post_only(limit(1, Back, 600, 100))]).unwrap();
    assert_eq!([placed[0].cancelled, placed[1].cancelled], [Minor(0), Minor(100)]);
}

#[test]
fn own_orders_are_cancelled_only_if_a_step_passes_them() {
    let (mut table, _) = offering_six();
    let [ahead, behind] = [190, 200].map(|price| table.bet(1, limit(2, Back, price, 500)));
    let taker = table.bet(1, limit(1, Back, 600, 5_000));
    assert_eq!((table.fills(taker), table.view(behind).remaining), (vec![(600, 4_000)], Minor(500)));
    assert_eq!(table.rig.cell().markets().self_cancelled(table.id, taker), [ahead]);
}

#[test]
fn a_remainder_too_small_to_match_does_not_hide_the_offers_behind_it() {
    let mut table = Table::crossed(3);
    table.place(2, &[limit(2, Back, 500, 1), limit(2, Back, 600, 10_000), limit(3, Back, 240, 10_000)]).unwrap();
    let taker = table.bet(1, limit(1, Back, 200, 1_001));
    assert_eq!(table.fills(taker), [(260, 1), (240, 1_000)]);
}

#[test]
fn an_order_sees_256_orders_on_each_other_runner() {
    let mut table = Table::crossed(2);
    for account in [2, 3] {
        table.place(account, &vec![limit(2, Back, 200, 100); 200]).unwrap();
    }
    let taker = table.bet(1, limit(1, Back, 200, 40_000));
    assert_eq!(table.fills(taker), [(200, 25_600)]);
}

#[test]
fn the_house_follows_a_dead_heat_a_void_and_a_correction() {
    let mut table = Table::crossed(2);
    table.bet(2, limit(2, Lay, 185, 10_000));
    let taker = table.bet(1, limit(1, Lay, 218, 1_000));
    for (audit, (result, cross, rounding)) in
        (1..).zip([(shares(&[1, 1]), 1, 1), (MarketResult::Void, 0, 0), (shares(&[0, 1]), 2, 0)])
    {
        table.rig.settle(table.id, result);
        table.rig.ok(Command::Marker { audit });
        let cell = table.rig.cell();
        let house = [Account::Cross, Account::Rounding].map(|account| cell.balances().remove(&account).unwrap_or(0));
        assert_eq!((house, i128::from(table.gain(1) + table.gain(2))), ([cross, rounding], -cross - rounding));
        assert_eq!((cell.audit(audit).unwrap().sum(), cell.ledger().cross_income_at(1)), (0, 1));
    }
    let before = table.rig.detail(taker);
    table.rig.ok(Command::Finalise { market: table.id });
    table.rig.drain();
    assert_eq!((table.rig.detail(taker), table.rig.cell().ledger().cross_income()), (before, 2));
}

#[test]
fn only_a_market_where_the_house_cannot_lose_may_cross_match() {
    let mut table = Table::crossed(32);
    assert_eq!(table.market().non_runners(), NonRunners::None);
    for (definition, policy) in [
        (definition(1), None),
        (definition(33), None),
        (MarketDefinition { winners: 2, ..definition(3) }, None),
        (MarketDefinition { complete: false, ..definition(3) }, None),
        (definition(3), Some(NonRunners::Covered)),
    ] {
        assert_eq!(
            create(&mut table.rig, definition, options(policy, true)),
            Verdict::Refused(Refusal::InvalidDefinition)
        );
    }
}

#[test]
fn a_fill_or_kill_is_funded_before_its_offers_are_looked_at() {
    for (format, needed, refusal) in
        [(11, 0, Refusal::NotFilled), (format::BOUNDED_WORK, 2 * FUNDS, Refusal::InsufficientFunds)]
    {
        let mut table = Table::in_format(format, definition(2), options(None, true));
        table.bet(2, limit(2, Back, 200, 1_000));
        let unfillable = |table: &Table, size| {
            let order = table.rig.order(table.id, 1, Back, 200, size);
            Instruction::Place(stakehold_actors::domain::types::OrderRequest { fill_or_kill: true, ..order })
        };
        let (large, small) = (unfillable(&table, 2 * FUNDS), unfillable(&table, 2_000));
        assert_eq!(table.rig.cell().needed(&large), Needed::Funds(Minor(needed)));
        assert_eq!((table.decide(&large), table.decide(&small)), (Err(refusal), Err(Refusal::NotFilled)));
        assert_eq!(table.gain(large.account().0), 0);
    }
}

#[test]
fn a_batch_is_cross_matched_until_its_plans_have_seen_enough_orders() {
    // Each plan sees 256 orders on each of four runners.
    for (format, expected) in [(11, 40), (format::BOUNDED_WORK, 32)] {
        let mut table = Table::in_format(format, definition(5), options(None, true));
        for runner in (2..=5).flat_map(|runner| [runner; 2]) {
            table.place(2, &vec![limit(runner, Back, 500, 1_000); 150]).unwrap();
        }
        let placed = table.place(1, &vec![fill_or_kill(limit(1, Back, 500, 100)); 40]).unwrap();
        assert_eq!(placed.iter().take_while(|order| order.matched == Minor(100)).count(), expected);
        assert!(placed[expected..].iter().all(|order| order.cancelled == Minor(100)));
    }
}
