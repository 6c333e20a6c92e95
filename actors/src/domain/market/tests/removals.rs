//! Non-runners: voided bets, cancelled orders and covering shortfalls.

use super::*;

#[test]
fn the_removed_runners_bets_are_void_and_its_orders_lapse() {
    let mut harness = Harness::new(definition(3));
    harness.fill(U, V, C, 300, 1000);
    let order = harness.back(U, C, 400, 200).order;
    let partly = harness.lay(V, C, 300, 500).order;
    harness.back(U, C, 300, 100);
    harness.remove(C, 20_000).unwrap();
    assert_eq!((harness.cash(U), harness.cash(V)), (0, 0));
    assert_eq!(harness.market.order(order).unwrap().lapsed, Minor(200));
    let view = harness.market.order(partly).unwrap();
    assert_eq!((view.matched, view.voided, view.lapsed, view.matched_value), (Minor(0), Minor(100), Minor(400), 0));
    assert_eq!(harness.market.view().runners[2].removed, Some(20_000));
    assert_eq!(harness.place(U, C, Side::Back, 300, 100), Err(Refusal::MarketSuspended));
}

#[test]
fn unmatched_lays_on_the_others_are_cancelled_and_backs_stay() {
    for factor in [0, 2_499, 20_000] {
        let mut harness = Harness::new(definition(3));
        let (lay, back) = (harness.lay(U, A, 300, 500).order, harness.back(V, B, 300, 500).order);
        harness.remove(C, factor).unwrap();
        assert_eq!(harness.market.order(lay).unwrap().cancelled, Minor(500), "{factor}");
        assert_eq!(harness.market.order(back).unwrap().remaining, Minor(500), "{factor}");
        assert_eq!((harness.cash(U), harness.cash(V)), (0, -500), "{factor}");
    }
}

#[test]
fn a_small_factor_counts_where_several_win() {
    let mut harness = Harness::new(MarketDefinition { winners: 2, ..definition(4) });
    harness.fill(U, V, A, 1000, 1000);
    harness.remove(B, 1_000).unwrap();
    assert_eq!(harness.exposure(V), 8_910);
}

#[test]
fn a_shortfall_is_covered_by_excess_then_by_cancelling_then_by_collecting() {
    // U lays all three at 3.00. Its exposure is 0, and 400 after C is removed at 20 %.
    let all_three = || {
        let mut harness = Harness::new(definition(3));
        for runner in [A, B, C] {
            harness.fill(V, U, runner, 300, 1000);
        }
        harness
    };
    // An unmatched back of 300 on A adds exposure. It is cancelled and its margin is used.
    let mut harness = all_three();
    let back = harness.back(U, A, 500, 300).order;
    assert_eq!(harness.market.margin(U), Minor(300));
    harness.remove(C, 20_000).unwrap();
    assert_eq!(harness.market.order(back).unwrap().cancelled, Minor(300));
    assert_eq!(harness.market.margin(U), Minor(400));
    assert!(harness.last.collects.contains(&(U, Minor(100))));

    // All unmatched orders are cancelled, even if one would suffice, and the excess is released.
    let mut harness = all_three();
    let backs = [harness.back(U, A, 500, 500).order, harness.back(U, A, 510, 200).order];
    harness.remove(C, 20_000).unwrap();
    assert!(backs.iter().all(|&order| harness.market.order(order).unwrap().remaining == Minor::ZERO));
    assert!(harness.last.releases.contains(&(U, Minor(300))));
    assert_eq!(harness.cash(U), -400);

    // Where the margin suffices, unmatched backs stay.
    let mut harness = all_three();
    let backs = [harness.back(U, A, 500, 500).order, harness.back(U, B, 500, 400).order];
    assert_eq!(harness.market.margin(U), Minor(900));
    harness.remove(C, 20_000).unwrap();
    assert!(backs.iter().all(|&order| harness.market.order(order).unwrap().remaining.is_positive()));
    assert_eq!(harness.cash(U), -900);

    // Lays on the others are cancelled in any case; what they free is excess, and the back stays.
    let mut harness = all_three();
    let back = harness.back(U, A, 500, 100).order;
    harness.lay(U, B, 140, 5000);
    assert_eq!(harness.market.margin(U), Minor(2_100));
    harness.remove(C, 20_000).unwrap();
    assert_eq!(harness.market.order(back).unwrap().remaining, Minor(100));
    assert_eq!((harness.exposure(U), harness.cash(U)), (500, -500));
}

#[test]
fn caps_do_not_apply_to_a_removal() {
    let mut harness = Harness::new(MarketDefinition { market_cap: Some(Minor(4000)), ..definition(3) });
    for runner in [A, B, C] {
        harness.fill(V, U, runner, 100_000, 4);
    }
    assert!(harness.remove(C, 20_000).is_ok());
    assert!(harness.exposure(U) > 0);
}

#[test]
fn removals_until_no_runner_is_left_give_everything_back() {
    let mut harness = Harness::new(definition(2));
    harness.fill(U, V, A, 300, 1000);
    harness.remove(B, 50_000).unwrap();
    assert_eq!((harness.exposure(U), harness.exposure(V)), (0, 500), "A is bound to win");
    harness.remove(A, 20_000).unwrap();
    assert_eq!((harness.cash(U), harness.cash(V)), (0, 0));
    harness.settle(fractions(&[])).unwrap();
}

#[test]
fn an_invalid_removal_is_refused() {
    let mut harness = Harness::new(definition(3));
    assert_eq!(harness.remove(RunnerId(99), 0), Err(Refusal::InvalidRunner));
    assert_eq!(harness.remove(A, 100_000), Err(Refusal::InvalidFactor));
    assert_eq!(harness.market.status(), MarketStatus::Open);
    harness.remove(A, 99_999).unwrap();
    assert_eq!(harness.remove(A, 0), Err(Refusal::RunnerRemoved));
}
