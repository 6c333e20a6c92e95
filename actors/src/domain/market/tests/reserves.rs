//! Covered markets: the reserve's worked examples, and that no removal raises it.

use proptest::prelude::*;

use super::*;
use crate::domain::trading::ladder::Tick;

fn with_policy(non_runners: NonRunners, definition: MarketDefinition) -> Harness {
    let mut harness = Harness::new(definition);
    harness.market.set_non_runners(non_runners);
    harness
}

#[test]
fn the_reserve_matches_the_worked_examples() {
    use Side::{Back, Lay};
    let field = |side| [A, B, C].map(|runner| (runner, side, 1000, 300)).to_vec();
    for (bets, exposure, reserve) in [
        (vec![(A, Back, 1000, 300)], 1000, 1000),
        (vec![(A, Back, 1000, 300), (A, Lay, 1000, 250)], 0, 0),
        (vec![(A, Back, 1000, 300), (A, Lay, 1200, 250)], 0, 300),
        (field(Lay), 0, 2000),
        (field(Back), 0, 3000),
        (vec![(A, Back, 4000, 200), (A, Lay, 2000, 102), (A, Lay, 2000, 298)], 0, 1960),
        (vec![(A, Back, 199, 300), (A, Lay, 199, 300)], 0, 198),
        (vec![(A, Lay, 101, 150)], 50, 51),
    ] {
        for (policy, margin) in
            [(NonRunners::Uncovered, exposure), (NonRunners::None, exposure), (NonRunners::Covered, reserve)]
        {
            let mut harness = with_policy(policy, definition(3));
            for &(runner, side, stake, price) in &bets {
                let (backer, layer) = if side == Back { (U, V) } else { (V, U) };
                harness.fill(backer, layer, runner, price, stake);
            }
            assert_eq!(harness.cash(U), -margin, "{policy}: {bets:?}");
        }
    }
}

#[test]
fn the_bound_by_scale_matches_the_worked_examples() {
    for (back, lay, reserve) in
        [((1000, 500), (2500, 200), 50), ((1000, 300), (1200, 250), 24), ((1000, 200), (1000, 300), 1000)]
    {
        let mut harness = Harness::new(definition(3));
        harness.market.scales_reserve = harness.market.definition.winners == 1;
        harness.market.set_non_runners(NonRunners::Covered);
        harness.fill(U, V, A, back.1, back.0);
        harness.fill(V, U, A, lay.1, lay.0);
        assert_eq!(harness.cash(U), -reserve, "{back:?}, {lay:?}");
    }
}

#[test]
fn a_market_without_non_runners_refuses_a_removal_and_can_be_voided() {
    let mut harness = with_policy(NonRunners::None, definition(3));
    harness.fill(U, V, A, 300, 1000);
    let before = harness.market.clone();
    assert_eq!(harness.remove(C, 20_000), Err(Refusal::RemovalNotAllowed));
    assert_eq!(harness.market, before);
    harness.settle(MarketResult::Void).unwrap();
    assert_eq!((harness.cash(U), harness.cash(V)), (0, 0));
}

#[test]
fn a_forecast_asks_for_what_the_orders_will_need() {
    let mut harness = with_policy(NonRunners::Covered, definition(3));
    harness.fill(U, V, A, 300, 1000);
    let orders = [request(U, A, Side::Lay, 400, 1500), request(U, B, Side::Back, 300, 700)];
    let mut forecast = Forecast::begin(&harness.market, U);
    let shares = orders.each_ref().map(|order| forecast.add(&harness.market, order, &Rules::ALL));
    assert_eq!(shares, [Some(Minor(1500)), Some(Minor(700))]);
    for order in &orders {
        harness.submit(order).unwrap();
    }
    assert_eq!(harness.cash(U), -3200);
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 1_000, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn no_fill_cancel_or_removal_raises_a_reserve_and_it_covers_the_exposure(
        steps in prop::collection::vec((0..20_u8, 1..4_u64, 11..16_u64, 101..700_u32, 100..900_i64, 0..100_000_u32), 1..80),
        winners in prop::sample::select(&[1, 1, 1, 1, 2, 3_u16][..]),
        is_new in prop::bool::weighted(0.8),
        // Bets on few runners hedge each other, and low prices meet the floor of 1.01.
        (spread, squeeze) in (1..6_u64, prop::sample::select(&[1, 1, 10, 100_u32][..])),
    ) {
        let mut harness = with_policy(NonRunners::Covered, MarketDefinition { winners, ..definition(5) });
        if is_new {
            harness.market.scales_reserve = harness.market.definition.winners == 1;
        }
        for (kind, account, runner, price, size, factor) in steps {
            let (account, runner) = (AccountId(account), RunnerId(if kind == 0 { runner } else { 11 + runner % spread }));
            let price = 101 + (price - 101) / squeeze;
            let margins = |harness: &Harness| [1, 2, 3].map(|account| harness.market.margin(AccountId(account)));
            let before = margins(&harness);
            let price = (price..).find(|price| Tick::of_price(*price).is_some()).unwrap();
            let latest = harness.market.orders_of(account).pop().map(|order| order.order);
            match (kind, latest) {
                (0, _) => {
                    let open_backs = |harness: &Harness| -> Minor {
                        let orders = harness.market.orders_below(None).map(|(_, order)| order);
                        orders.filter(|o| o.side == Side::Back && o.runner != runner).map(|o| o.remaining).sum()
                    };
                    let before = open_backs(&harness);
                    let _ = harness.remove(runner, factor);
                    prop_assert_eq!((harness.last.collects.len(), open_backs(&harness)), (0, before));
                    harness.open();
                }
                (1, Some(order)) => _ = harness.replace(account, order, price),
                (2, Some(order)) => _ = harness.cancel(account, order, Some(size / 2)),
                _ if kind % 2 == 0 => _ = harness.place(account, runner, Side::Back, price, size),
                _ => _ = harness.place(account, runner, Side::Lay, price, size),
            }
            // Only its own new order can raise an account's reserve: no fill, cancel or removal does.
            let has_placed = |other| other == account.0 && kind != 0 && (kind != 2 || latest.is_none());
            for ((other, before), after) in (1..).zip(before).zip(margins(&harness)) {
                prop_assert!(after <= before || has_placed(other));
            }
            // A market is uncovered when it is deserialised.
            let mut copy: Market = postcard::from_bytes(&postcard::to_vec(&harness.market).unwrap()).unwrap();
            prop_assert!(copy.accounts().all(|account| copy.exposure(account) <= harness.market.margin(account)));
            copy.read_safeguards(&Rules::ALL, &mut &harness.market.write_safeguards(&Rules::ALL, Vec::new())[..]).unwrap();
            copy.set_non_runners(NonRunners::Covered);
            prop_assert_eq!(&copy, &harness.market);
        }
    }
}
