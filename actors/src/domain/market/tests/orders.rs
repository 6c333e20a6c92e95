//! Matching, replacing, reducing and cancelling orders.

use super::*;

#[test]
fn the_best_price_goes_first_and_the_oldest_at_a_price() {
    let mut harness = Harness::new(definition(2));
    let late_best = (harness.lay(V, A, 300, 100), harness.lay(X, A, 300, 100), harness.lay(V, A, 310, 100));
    let order = harness.back(U, A, 200, 250);
    assert_eq!((order.matched, order.matched_value), (Minor(250), 100 * 310 + 150 * 300));
    let left = |order: &OrderView| harness.market.order(order.order).unwrap().remaining;
    assert_eq!((left(&late_best.0), left(&late_best.1), left(&late_best.2)), (Minor(0), Minor(50), Minor(0)));
    let prices: Vec<_> = harness.last.trades.iter().map(|trade| (trade.price, trade.size)).collect();
    assert_eq!(prices, [(310, Minor(100)), (300, Minor(100)), (300, Minor(50))]);
    assert_eq!(harness.market.traded(A), [(300, Minor(150)), (310, Minor(100))]);
}

#[test]
fn a_lay_takes_the_lowest_backs_up_to_its_price() {
    let mut harness = Harness::new(definition(2));
    for price in [210, 190, 200] {
        harness.back(U, A, price, 100);
    }
    let lay = harness.lay(V, A, 200, 300);
    assert_eq!((lay.matched, lay.matched_value, lay.remaining), (Minor(200), 100 * 390, Minor(100)));
    let book = harness.market.book();
    assert_eq!(book.runners[0].to_back, [(200, Minor(100))]);
    assert_eq!(book.runners[0].to_lay, [(210, Minor(100))]);
    assert_eq!((book.runners[0].last_price, book.runners[0].matched), (Some(200), Minor(200)));
}

#[test]
fn fill_or_kill_takes_its_minimum_or_changes_nothing() {
    // (size, minimum fill, price of an own lay, matched size or refusal)
    for (size, least, own, matched) in [
        (300, None, None, Ok(300)),
        (301, None, None, Err(Refusal::NotFilled)),
        (500, Some(300), None, Ok(300)),
        (500, Some(301), None, Err(Refusal::NotFilled)),
        (500, Some(301), Some(305), Err(Refusal::NotFilled)),
        (500, Some(1), Some(305), Ok(300)),
        (200, None, Some(305), Ok(200)),
    ] {
        let mut harness = Harness::new(definition(2));
        harness.lay(V, A, 310, 200);
        let own = own.map(|price| harness.lay(U, A, price, 900).order);
        harness.lay(V, A, 300, 100);
        harness.lay(V, A, 290, 1000);
        let order =
            OrderRequest { fill_or_kill: true, min_fill: least.map(Minor), ..request(U, A, Side::Back, 300, size) };
        let placed = harness.submit(&order);
        assert_eq!(placed.as_ref().map(|order| order.matched.0).map_err(|&e| e), matched, "{size} {least:?} {own:?}");
        if let Ok(placed) = placed {
            assert_eq!((placed.remaining, placed.cancelled), (Minor(0), placed.size - placed.matched));
            assert!(harness.market.book().runners[0].to_lay.is_empty(), "the rest is cancelled");
            if let Some(own) = own {
                let reached = size > 200;
                assert_eq!(harness.market.order(own).unwrap().remaining, Minor(if reached { 0 } else { 900 }));
            }
        }
    }
}

#[test]
fn post_only_is_refused_even_against_an_own_order() {
    let mut harness = Harness::new(definition(2));
    harness.lay(U, A, 300, 100);
    let post = |price| OrderRequest { post_only: true, ..request(U, A, Side::Back, price, 100) };
    assert_eq!(harness.submit(&post(300)), Err(Refusal::WouldMatch));
    assert!(harness.submit(&post(305)).is_ok());
}

#[test]
fn post_only_stays_so_however_often_it_moves() {
    let mut harness = Harness::new(definition(2));
    harness.lay(V, A, 300, 100);
    let post = OrderRequest { post_only: true, ..request(U, A, Side::Back, 400, 100) };
    let mut order = harness.submit(&post).unwrap().order;
    for price in [350, 310] {
        order = harness.replace(U, order, price).unwrap().order;
        assert_eq!(harness.replace(U, order, 300).map(|_| ()), Err(Refusal::WouldMatch));
    }
    assert_eq!(harness.market.order(order).unwrap().remaining, Minor(100));
}

#[test]
fn a_reduction_keeps_priority_and_must_leave_a_valid_size() {
    let mut harness = Harness::new(definition(2));
    let first = harness.lay(U, A, 300, 500).order;
    harness.lay(V, A, 300, 500);
    for (reduction, verdict) in [
        (0, Err(Refusal::InvalidReduction)),
        (-5, Err(Refusal::InvalidReduction)),
        (i64::MIN, Err(Refusal::InvalidReduction)),
        (401, Err(Refusal::InvalidReduction)),
        (400, Ok(400)),
        (50, Err(Refusal::InvalidReduction)),
    ] {
        assert_eq!(harness.cancel(U, first, Some(reduction)), verdict, "{reduction}");
    }
    harness.back(X, A, 300, 150);
    let first = harness.market.order(first).unwrap();
    assert_eq!((first.matched, first.cancelled), (Minor(100), Minor(400)), "it was still the first");

    let order = harness.back(X, A, 1000, 300).order;
    assert_eq!(harness.cancel(X, order, Some(200)), Ok(200));
    assert_eq!(harness.cancel(X, order, Some(1000)), Ok(100), "more than there is takes all");
    assert_eq!(harness.cancel(X, order, None), Err(Refusal::OrderDone));
}

#[test]
fn only_the_owner_can_touch_an_order() {
    let mut harness = Harness::new(definition(2));
    let order = harness.lay(U, A, 300, 500).order;
    let unknown = Err(Refusal::UnknownOrder);
    assert_eq!(harness.cancel(V, order, None), unknown);
    assert_eq!(harness.cancel(U, OrderId(1), None), unknown);
    assert_eq!(harness.replace(V, order, 310).map(|_| 0), unknown);
    let set = harness.set_persistence(V, order, Persistence::Persist);
    assert_eq!(set.map(|_| 0), unknown);
    assert_eq!((harness.market.owner(order), harness.market.owner(OrderId(1))), (Some(U), None));
}

#[test]
fn a_replacement_loses_priority_and_gets_a_new_id() {
    let mut harness = Harness::new(definition(2));
    let first = harness.lay(U, A, 300, 500).order;
    harness.lay(V, A, 310, 500);
    let moved = harness.replace(U, first, 310).unwrap();
    assert_eq!((moved.size, moved.remaining, moved.price, moved.index), (Minor(500), Minor(500), 310, 3));
    assert_eq!(harness.changed(), [first, moved.order]);
    let old = harness.market.order(first).unwrap();
    assert_eq!((old.cancelled, old.remaining), (Minor(500), Minor(0)));
    harness.back(X, A, 300, 500);
    assert_eq!(harness.market.order(moved.order).unwrap().matched, Minor(0), "it queued behind");
}

#[test]
fn a_move_that_is_refused_leaves_the_order_in_its_place() {
    let mut harness = Harness::new(definition(2));
    let first = harness.lay(U, A, 300, 500).order;
    harness.lay(V, A, 300, 500);
    assert_eq!(harness.replace(U, first, 301).map(|_| ()), Err(Refusal::InvalidOdds));
    harness.suspend();
    assert_eq!(harness.replace(U, first, 310).map(|_| ()), Err(Refusal::MarketSuspended));
    harness.open();
    harness.back(X, A, 300, 500);
    assert_eq!(harness.market.order(first).unwrap().matched, Minor(500));
}

#[test]
fn a_moved_order_may_match_and_a_small_remainder_may_move() {
    let mut harness = Harness::new(definition(2));
    let order = harness.lay(U, A, 200, 500).order;
    harness.back(V, A, 200, 470);
    harness.back(X, A, 250, 100);
    let moved = harness.replace(U, order, 260).unwrap();
    assert_eq!((moved.size, moved.matched, moved.matched_value), (Minor(30), Minor(30), 30 * 250));
}

#[test]
fn cancel_all_takes_one_accounts_orders_and_frees_its_money() {
    let mut harness = Harness::new(definition(3));
    let orders = [harness.lay(U, A, 300, 500).order, harness.back(U, B, 300, 200).order];
    harness.back(V, A, 400, 100);
    harness.suspend();
    assert_eq!(harness.cancel_all(U), [(orders[0], Minor(500)), (orders[1], Minor(200))]);
    assert_eq!((harness.cash(U), harness.cash(V)), (0, -100));
    assert_eq!(harness.changed(), orders);
    assert_eq!(harness.cancel_all(U), []);
    assert_eq!(harness.cancel_all(X), []);
}

#[test]
fn changes_report_each_level_once_with_its_new_total() {
    let mut harness = Harness::new(definition(2));
    harness.lay(V, A, 300, 100);
    harness.lay(X, A, 300, 200);
    harness.lay(V, A, 310, 100);
    let before = harness.market.sequence();
    harness.back(U, A, 300, 250);
    assert_eq!(harness.market.sequence(), before + 1);
    let levels: Vec<_> = harness.last.levels.iter().map(|l| (l.runner, l.side, l.price, l.size)).collect();
    assert_eq!(levels, [(A, Side::Lay, 300, Minor(150)), (A, Side::Lay, 310, Minor(0))]);
    assert_eq!(harness.last.orders.len(), 4);
}

#[test]
#[should_panic(expected = "were not taken")]
fn an_operation_panics_on_unapplied_changes() {
    let mut harness = Harness::new(definition(2));
    harness.out.releases.push((U, Minor(1)));
    harness.market.cancel_all(U, &mut harness.out);
}

#[test]
#[should_panic(expected = "order ids rise")]
fn order_ids_rise() {
    let mut harness = Harness::new(definition(2));
    let order = request(U, A, Side::Back, 300, 100);
    for id in [5, 5] {
        harness.out.clear();
        harness.market.place(0, OrderId(id), &order, Minor(100), Minor::ZERO, &mut harness.out).unwrap();
    }
}
