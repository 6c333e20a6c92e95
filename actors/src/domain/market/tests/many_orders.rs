//! For accounts with many orders, the indexes agree with a full scan.

use proptest::prelude::*;

use super::*;
use crate::domain::trading::ladder::Tick;

fn round_trip(market: &Market) -> Market {
    postcard::from_bytes(&postcard::to_vec(market).unwrap()).unwrap()
}

#[test]
fn a_page_is_found_without_a_walk_through_all_later_orders() {
    let mut harness = Harness::new(definition(2));
    for number in 0..900 {
        let account = if number % 3 == 0 { V } else { U };
        let order = harness.back(account, A, 200, 100).order;
        if number % 5 > 0 {
            harness.cancel(account, order, None).unwrap();
        }
    }
    let market = round_trip(&harness.market);
    assert_eq!(market, harness.market);
    let all_ids = market.orders.iter().map(|order| Some(order.id));
    let afters: Vec<_> = all_ids.chain([None, Some(OrderId(u64::MAX))]).collect();
    for account in [U, V] {
        let (all, number) = (market.orders_of(account), market.account_number(account).unwrap());
        for (&after, limit) in afters.iter().flat_map(|after| [0, 1, 64, 65, 200, u32::MAX].map(|limit| (after, limit)))
        {
            for open in [false, true] {
                let wanted = |order: &&OrderView| Some(order.order) > after && (!open || order.remaining.is_positive());
                let page = market.orders_on(account, OrdersPage { open, after, limit });
                assert!(page.iter().eq(all.iter().filter(wanted).take(limit as usize)), "{limit} after {after:?}");
            }
            let walked = market.orders_down_to(number, market.first_after(after), limit).count();
            assert!(walked <= limit as usize + 128, "{walked} for {limit} after {after:?}");
        }
    }
}

proptest! {
    /// Two accounts cross the indexing threshold in both directions.
    #[test]
    fn indexed_liquidity_equals_the_sum_of_other_accounts_orders(
        steps in prop::collection::vec((any::<[bool; 3]>(), 0..8_u32, 100..400_i64, 0..24_usize), 0..120),
    ) {
        let mut harness = Harness::new(definition(2));
        for ([is_u, is_a, backs], away, size, nth) in steps {
            let (account, runner) = (if is_u { U } else { V }, if is_a { A } else { B });
            let (side, price) = if backs { (Side::Back, 149 + away) } else { (Side::Lay, 150 - away) };
            match harness.market.orders_on(account, OrdersPage { open: true, ..OrdersPage::ALL }).get(nth) {
                Some(order) if is_a => _ = harness.cancel(account, order.order, backs.then_some(size / 4)),
                Some(order) if backs => _ = harness.replace(account, order.order, price),
                _ => _ = harness.place(account, runner, side, price, size),
            }
            let market = &harness.market;
            prop_assert_eq!(&round_trip(market), market);
            let (own, runner) = (market.account_number(account), market.runner_number(runner).unwrap());
            let limit = Tick::of_price(price).unwrap();
            for taker in [Side::Back, Side::Lay] {
                let met = market.runners[usize::from(runner)].book.against(taker, limit);
                let others: Vec<_> = met.filter(|met| Some(market.order_ref(met.order).account) != own).collect();
                let levels = others.chunk_by(|one, next| one.tick == next.tick);
                let sums = levels.map(|level| (level[0].tick, level.iter().map(|met| met.size).sum::<Minor>()));
                prop_assert!(market.offered_to(own, runner, taker, limit).eq(sums));
            }
        }
    }
}
