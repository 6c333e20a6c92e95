//! The starting price: worked examples, reconciliation, and what may happen to a waiting order.

use stakehold_actors::{
    api::OrdersPage,
    domain::{
        ordering::{
            order_details::LapseReason,
            starting_price::{Reconciliation, WAITING_MAX, WAITING_PER_ACCOUNT_MAX},
        },
        types::MarketStatus,
    },
};

use super::*;

#[test]
fn worked_examples_give_their_price_and_stakes() {
    let (back, lay) = (|units: i64| sp(1, Back, None, 100 * units), |units: i64| sp(1, Lay, None, 100 * units));
    // Orders, the far price, the SP, and each order's loss at worst afterwards.
    for (orders, far, price, risked) in [
        (vec![back(1_000), lay(6_000)], Some(700), 700, vec![1_000, 6_000]),
        (vec![back(6_000), lay(1_000)], Some(116), 116, vec![6_000, 960]),
        (vec![back(1_000), lay(6_000), limit(1, Back, 500, 50_000)], Some(700), 500, vec![1_000, 6_000, 500]),
        (vec![back(1_000), sp(1, Back, Some(600), 50_000), lay(4_000)], Some(500), 500, vec![1_000, 0, 4_000]),
        (
            vec![back(1_000), limit(1, Lay, 500, 99_000), limit(1, Lay, 490, 1_000_000)],
            None,
            490,
            vec![1_000, 3_861, 39],
        ),
        (vec![back(1_000), limit(1, Lay, 500, 99_900), limit(1, Lay, 101, 1_000_000)], None, 500, vec![999, 3_996, 0]),
        (vec![limit(1, Back, 305, 100), limit(1, Lay, 300, 100)], None, 302, vec![0, 0]),
    ] {
        let mut table = Table::new();
        (1..).zip(orders).for_each(|(account, order)| _ = table.bet(account, order));
        let before = table.market().starting_prices().runners.remove(0);
        assert_eq!((before.near, before.far, before.actual), (Some(price), far, None));
        table.rig.ok(Command::TurnInPlay { market: table.id, bet_delay_s: 0 });
        table.rig.drain();
        assert_eq!(table.market().state().starting_prices, [(RunnerId(1), price)].into());
        (1..).zip(risked).for_each(|(account, units)| assert_eq!(table.gain(account), -100 * units, "at {price}"));
        assert_eq!(table.market().traded(RunnerId(1)), []);
    }
}

#[test]
fn a_converted_lay_keeps_its_liability_and_its_earlier_fills() {
    let mut table = Table::new();
    let [lay, small] = [1_100, 249].map(|size| table.bet(2, on_close(limit(1, Lay, 500, size))));
    table.bet(3, limit(1, Back, 500, 100));
    let sequence = table.market().sequence();
    let back = table.bet(1, sp(1, Back, Some(200), 2_000));
    let prices = table.market().starting_prices();
    assert_eq!((prices.sequence, &prices.runners[0].backs[..]), (sequence + 1, &[(200, Minor(2_000))][..]));
    table.reconcile();
    assert_eq!((table.fills(lay), table.view(lay).size), (vec![(500, 100), (300, 2_000)], Minor(2_100)));
    assert_eq!(
        table.journal_fills()[2..],
        [(back, FillKind::StartingPrice, true), (lay, FillKind::StartingPrice, false)]
    );
    table.rig.remove_third(table.id);
    table.rig.settle(table.id, shares(&[1, 0]));
    table.rig.ok(Command::Finalise { market: table.id });
    table.rig.drain();
    let [back, small] = [back, small].map(|order| table.rig.detail(order));
    assert_eq!(
        (back.facts.sp, back.facts.lapse_reason),
        (Some(SpTerms { limit: Some(200), liability: Minor(2_000) }), None)
    );
    assert_eq!((back.fills[0].original_price, back.fills[0].price, back.fills[0].at), (300, 240, 1_001));
    assert_eq!((back.facts.cleared.unwrap().profit.0, table.gain(1)), (2_800, 2_800));
    assert_eq!((small.facts.lapse_reason, small.facts.lapsed_at), (Some(LapseReason::Reconciled), Some(1_001)));
}

/// The first of three runners is reconciled. The rig restores its twin from a snapshot before every entry.
fn reconciling() -> Table {
    let mut table = Table::new();
    for (account, side) in [(1, Back), (2, Lay)] {
        table.place(account, &[1, 2].map(|runner| sp(runner, side, None, 1_000))).unwrap();
    }
    let settle = Command::Settle { market: table.id, result: shares(&[1, 0, 0]), reference: table.rig.reference() };
    assert_eq!(table.rig.run(settle), Verdict::Refused(Refusal::NotReconciled));
    table.rig.ok(Command::TurnInPlay { market: table.id, bet_delay_s: 5 });
    table.rig.tick();
    table
}

#[test]
fn turning_in_play_reconciles_one_runner_an_entry() {
    for status in [MarketStatus::Open, MarketStatus::Suspended] {
        let mut table = reconciling();
        let market = table.id;
        let remove = Command::RemoveRunner { market, runner: RunnerId(3), factor: 0, reference: table.rig.reference() };
        for command in [Command::Open { market }, remove] {
            assert_eq!(table.rig.run(command), Verdict::Refused(Refusal::Reconciling));
        }
        table.rig.ok(if status == MarketStatus::Open {
            Command::Reconcile { market }
        } else {
            Command::Suspend { market }
        });
        let actual: Vec<_> = table.market().starting_prices().runners.iter().map(|runner| runner.actual).collect();
        assert_eq!((actual, table.market().in_play()), (vec![Some(200), None, None], false));
        table.rig.drain();
        let after = table.market();
        assert_eq!(
            (after.reconciliation(), after.status(), after.bet_delay_ms()),
            (Reconciliation::Done, status, 5_000)
        );
        table.rig.ok(Command::Open { market });
        for order in [sp(1, Back, None, 100), on_close(limit(1, Back, 200, 100))] {
            assert_eq!(table.place(1, &[order]), Err((Refusal::StartingPriceNotAvailable, Some(0))));
        }
    }
}

#[test]
fn a_void_ends_a_reconciliation_and_returns_all_money() {
    let mut table = reconciling();
    table.rig.settle(table.id, MarketResult::Void);
    assert_eq!((table.gain(1), table.gain(2), table.market().status()), (0, 0, MarketStatus::Closed));
    assert_eq!(table.rig.details(table.id, true), []);
}

#[test]
fn no_cancel_or_heartbeat_ends_an_sp_order() {
    let (mut table, account) = (Table::new(), AccountId(1));
    let order = table.place(1, &[sp(1, Back, None, 700), on_close(limit(1, Back, 300, 200))]).unwrap().remove(0);
    for change in [Amendment::Cancel { reduction: None }, Amendment::SetPersistence(Persistence::Lapse)] {
        assert_eq!(table.amend(1, order.order, change), Err(Refusal::StartingPriceBinding));
    }
    table.rig.ok(Command::Heartbeat { account, timeout_ms: 500 });
    table.rig.now += 500;
    table.rig.run(Command::CancelAll { account, market: table.id });
    assert_eq!(table.market().orders_on(account, OrdersPage { open: true, ..OrdersPage::ALL }), [order]);
    assert_eq!(table.gain(1), -700);
}

#[test]
fn a_covered_market_reserves_the_whole_liability_of_a_waiting_lay() {
    let mut table = Table::of(definition(3), options(Some(NonRunners::Covered), false));
    table.rig.trade(table.id, 1, 1_000, 1_000);
    let hedge = table.bet(1, limit(1, Lay, 500, 500));
    assert_eq!(
        table.amend(1, hedge, Amendment::SetPersistence(Persistence::MarketOnClose)),
        Err(Refusal::PersistenceNotAllowed)
    );
    let converted = table.bet(1, on_close(limit(1, Lay, 500, 500)));
    assert_eq!(table.margin(1), 2_000);
    table.amend(1, converted, Amendment::SetPersistence(Persistence::Lapse)).unwrap();
    assert_eq!(table.gain(1), -1_000);
    let orders = [sp(1, Lay, None, 3_000), sp(1, Lay, Some(900), 1_000), sp(3, Back, None, 100)]
        .map(|order| table.bet(1, order));
    assert_eq!(table.margin(1), 4_100);
    table.rig.remove_third(table.id);
    let sizes = orders.map(|order| table.view(order)).map(|view| (view.remaining.0, view.cancelled.0, view.lapsed.0));
    assert_eq!((sizes, table.gain(1)), ([(3_000, 0, 0), (0, 1_000, 0), (0, 0, 100)], -3_000));
}

#[test]
fn an_uncovered_removal_collects_for_an_sp_order_that_it_cannot_cancel() {
    let mut table = Table::new();
    table.rig.trade(table.id, 3, 110, 1_000);
    table.bet(2, sp(1, Lay, None, 1_000));
    assert_eq!(table.gain(2), -100);
    table.rig.remove_third(table.id);
    assert_eq!(table.gain(2), -1_000);
}

#[test]
fn a_full_runner_takes_no_more_and_is_reconciled() {
    let mut table = Table::new();
    table.rig.has_twin = false;
    for (id, side) in (10..).zip([Back, Lay].into_iter().cycle()).take(WAITING_MAX / WAITING_PER_ACCOUNT_MAX) {
        table.rig.add_account(AccountId(id));
        let cancelled = table.bet(id, on_close(limit(1, side, 200, 1_000)));
        table.amend(id, cancelled, Amendment::Cancel { reduction: None }).unwrap();
        let accepted = (0..).take_while(|_| table.place(id, &[sp(1, side, None, 1_000)]).is_ok()).count();
        assert_eq!(accepted, WAITING_PER_ACCOUNT_MAX);
    }
    assert_eq!(table.place(3, &[sp(1, Back, None, 100)]), Err((Refusal::MarketCap, Some(0))));
    assert_eq!(table.market().starting_prices().runners[0].near, Some(200));
    table.reconcile();
    assert_eq!(table.market().starting_prices().runners[0].matched, Minor(FUNDS));
}

#[test]
fn the_largest_orders_overflow_nothing() {
    let (mut table, most) = (Table::crossed(2), Minor::MAX_AMOUNT);
    table.rig.has_twin = false;
    for account in [1, 2, 3].map(AccountId).repeat(999) {
        table.rig.run(Command::Deposit { account, amount: most, reference: table.rig.reference() });
    }
    table.bet(2, on_close(limit(1, Lay, 100_000, most.0)));
    table.bet(3, limit(2, Lay, 101, most.0));
    table.place(1, &vec![sp(1, Back, None, most.0); 200]).unwrap();
    table.reconcile();
    assert_eq!(table.market().starting_prices().runners[0].matched.0, 200 * most.0);
    table.rig.settle(table.id, shares(&[1, 2]));
}

/// The snapshot has a house position, an auction's result and a waiting order.
#[test]
fn the_encoding_of_both_products_is_stable() {
    let mut table = Table::in_format(format::BETTING_PRODUCTS, definition(2), options(None, true));
    table.place(1, &[limit(1, Back, 185, 9_000), sp(2, Back, None, 100)]).unwrap();
    table.place(2, &[limit(2, Back, 216, 1_000), sp(1, Lay, Some(900), 1_000)]).unwrap();
    table.rig.ok(Command::TurnInPlay { market: table.id, bet_delay_s: 5 });
    table.rig.tick();
    assert_eq!(&blake3::hash(&table.rig.snapshot()).to_hex()[..16], "183f8668652e3d14");
}
