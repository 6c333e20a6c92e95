//! Filing a settled market changes no read, no answer and no payout. The rig restores a snapshot before every step.

use std::fmt::Debug;

use stakehold_actors::domain::{
    command::Command,
    ordering::instruction::Instruction,
    past::format::{DATES_INTERRUPTIONS, FILED_WHEN_SETTLED, FIRST},
    reads::market_data::{HistoryQuery, TimeRange, TradesQuery},
    retries::{references::Key, refusals::REFUSALS_KEPT},
    types::{MarketId, MarketResult, Minor, OrderId, OrderRequest, Refusal, RunnerId, Side},
};
use stakehold_raft::{Machine, history::Gather};

use crate::catalogue::rig::{BACKER, LAYER, Rig, shares};

type Sent = Vec<(OrderRequest, Result<OrderId, Refusal>)>;

/// A settled market with sweeps, unmatched and refused orders, and a non-runner.
fn settled(format: u16) -> (Rig, MarketId, Sent) {
    let mut rig = Rig::new(format);
    let (market, mut sent) = (rig.market(), Sent::new());
    for runner in [1, 2, 3, 1] {
        rig.now += 700;
        let backs = [(305, 101), (310, 133), (315, 207), (301, 100)].map(|(price, size)| (Side::Back, price, size));
        for (side, price, size) in backs.into_iter().chain([(Side::Lay, 315, 400)]) {
            let order = rig.order(market, runner, side, price, size);
            sent.push((order.clone(), rig.submit(Instruction::Place(order))));
        }
    }
    rig.remove_third(market);
    rig.settle(market, shares(&[1, 0]));
    assert_eq!(rig.cell().markets().orders_in_memory(), 16);
    (rig, market, sent)
}

fn orders(rig: &Rig, market: MarketId) -> impl PartialEq + Debug + use<> {
    let of = |account| {
        (
            rig.cell().orders_of(account, Some(market)),
            rig.cleared(account),
            rig.cell().wallet(account).unwrap().available(),
        )
    };
    (rig.details(market, false), [BACKER, LAYER].map(of))
}

/// Orders, balances, pages of trades and price histories.
pub fn reads(rig: &Rig, id: MarketId) -> impl PartialEq + Debug + use<> {
    let (cell, market) = (rig.cell(), rig.cell().market(id).unwrap());
    let trades = [(0, u64::MAX, 1), (0, u64::MAX, 4), (5, 13, 2)].map(|(after, through, limit)| {
        let page = |resume| {
            let query = TradesQuery { after, through, resume, limit };
            let filed =
                cell.markets().search_trades(id, query).map(|search| market.filed_trades(&rig.gather(search), query));
            filed.unwrap_or_else(|| market.trades(query))
        };
        std::iter::successors(Some(page(None)), |last| last.next.map(Some).map(page)).collect::<Vec<_>>()
    });
    let charts =
        [(None, None, None), (None, Some(2_400), Some(3_800)), (Some(1), Some(1_701), None), (Some(99), None, None)];
    let candles = charts.map(|(runner, from, to)| {
        let query = HistoryQuery { runner: runner.map(RunnerId), range: TimeRange { from, to }, bucket_ms: 1_000 };
        let filed = cell.markets().search_price_history(id, query).map(|search| rig.gather(search));
        filed.map_or_else(|| market.price_history(query), |search| market.filed_price_history(&search, query))
    });
    (orders(rig, id), trades, candles, market.state(), market.depth(None, true), market.starting_prices())
}

/// The filed answer, and the number of nodes read for it.
fn answer(rig: &Rig, order: &OrderRequest) -> (Result<OrderId, Refusal>, usize) {
    let instruction = Instruction::Place(order.clone());
    let (mut search, mut nodes) = (rig.cell().search_answers(order.market, &[Key::order(&instruction)]).unwrap(), 0);
    while let Some(place) = search.wants() {
        search.take(rig.cell().filed(place).unwrap());
        nodes += 1;
    }
    (search.answers().unwrap().outcome(&instruction).map(|view| view.order), nodes)
}

#[test]
fn reads_and_answers_are_the_same_at_every_step_whichever_format_settled() {
    for format in [FIRST, DATES_INTERRUPTIONS, FILED_WHEN_SETTLED] {
        let (mut rig, market, sent) = settled(format);
        rig.ok(Command::Raise { format: FILED_WHEN_SETTLED });
        let (before, verdicts) = (reads(&rig, market), rig.cell().sizes().2);
        rig.seal();
        while rig.cell().markets().files_orders() {
            rig.tick();
            // A late funding returns its money and stores nothing.
            let new = rig.order(market, 1, Side::Back, 300, 100);
            assert_eq!(rig.submit(Instruction::Place(new.clone())), Err(Refusal::MarketFinal));
            assert_eq!(answer(&rig, &new).0, Err(Refusal::MarketClosed));
            assert_eq!(reads(&rig, market), before);
            for (order, outcome) in &sent {
                assert_eq!(answer(&rig, order).0, *outcome);
                assert_eq!(
                    answer(&rig, &OrderRequest { size: Minor(999), ..order.clone() }).0,
                    Err(Refusal::ReferenceReused)
                );
            }
        }
        assert_eq!(rig.cell().markets().orders_in_memory(), 0);
        assert_eq!(verdicts - rig.cell().sizes().2, if format == FIRST { 0 } else { 20 });
    }
}

#[test]
fn corrections_give_the_same_money_and_profits_as_in_memory() {
    for steps in [0, 7, 30] {
        let [(mut filed, market, _), (mut kept, ..)] = [FILED_WHEN_SETTLED, DATES_INTERRUPTIONS].map(settled);
        filed.settle(market, MarketResult::Void);
        filed.seal();
        (0..steps).for_each(|_| filed.tick());
        kept.now = filed.now;
        kept.ok(Command::Raise { format: FILED_WHEN_SETTLED });
        for result in [shares(&[0, 1]), MarketResult::Void, shares(&[1, 2])] {
            kept.now = filed.now;
            let [is, must] = [&mut filed, &mut kept].map(|rig| {
                rig.settle(market, result.clone());
                let bets: Vec<_> =
                    rig.details(market, false).into_iter().map(|bet| (bet.order, bet.facts.cleared)).collect();
                let of = |account| (rig.cell().account_view(account), rig.cell().orders_of(account, None));
                (bets, [BACKER, LAYER].map(of), rig.cell().totals())
            });
            assert_eq!(is, must);
        }
        assert_eq!([filed, kept].map(|rig| rig.cell().markets().orders_in_memory()), [0, 16]);
    }
}

#[test]
fn a_market_can_become_final_at_any_stage_of_filing() {
    for steps in [0, 7, 17, 30] {
        let (mut rig, market, _) = settled(FILED_WHEN_SETTLED);
        rig.settle(market, MarketResult::Void);
        let before = orders(&rig, market);
        rig.seal();
        (0..steps).for_each(|_| rig.tick());
        rig.ok(Command::Finalise { market });
        assert_eq!(orders(&rig, market), before);
        rig.drain();
        assert_eq!(orders(&rig, market), before);
        assert_eq!(
            (
                rig.cell().markets().orders_in_memory(),
                rig.cell().markets().is_sealed(market),
                rig.cell().next_deadline()
            ),
            (0, false, None)
        );
    }
}

#[test]
fn sealing_stops_eviction_and_an_answer_takes_one_path_of_the_tree() {
    let (mut rig, market, _) = settled(FILED_WHEN_SETTLED);
    rig.has_twin = false;
    rig.now += 19_000;
    let late: Vec<_> = (0..REFUSALS_KEPT + 9).map(|_| rig.order(market, 1, Side::Back, 300, 100)).collect();
    for order in &late {
        assert_eq!(rig.submit(Instruction::Place(order.clone())), Err(Refusal::MarketClosed));
    }
    // Their eviction comes due after the market is sealed.
    rig.now += 1_000;
    rig.tick();
    assert!(rig.cell().markets().is_sealed(market));
    rig.now += 20_000;
    rig.drain();
    for order in late {
        // 11 levels of binary nodes, and a leaf.
        assert_eq!(answer(&rig, &OrderRequest { size: Minor(999), ..order }), (Err(Refusal::ReferenceReused), 12));
    }
}

#[test]
fn markets_that_are_sealed_together_are_filed_one_at_a_time() {
    let mut rig = Rig::new(FILED_WHEN_SETTLED);
    for _ in 0..3 {
        let market = rig.market();
        rig.trade(market, 1, 300, 100);
        rig.settle(market, MarketResult::Void);
    }
    rig.seal();
    let left = [(); 9].map(|()| {
        rig.tick();
        rig.cell().markets().orders_in_memory()
    });
    assert_eq!(left, [6, 6, 4, 4, 4, 2, 2, 2, 0]);
}
