//! Orders' references, times and fills.

use std::collections::BTreeMap;

use stakehold_actors::domain::{
    command::Command,
    ordering::{
        instruction::{Instruction, Replacement, WhichOrder},
        order_details::{LapseReason, ORDER_FILLS_MAX},
    },
    past::format::CATALOGUE,
    records::Record,
    types::{MarketResult, Minor, Persistence, Refusal, RunnerId, Side},
};

use crate::catalogue::rig::{BACKER, Rig, refs, shares};

#[test]
fn a_replacement_keeps_the_references_and_a_stale_version_is_refused() {
    let mut rig = Rig::new(CATALOGUE);
    let market = rig.market();
    let mut place =
        |refs, version| rig.submit(Instruction::place(rig.order(market, 1, Side::Back, 300, 100), refs, version));
    assert_eq!(place(refs("", ""), Some(1)), Err(Refusal::MarketChanged));
    assert_eq!(place(refs("", &"s".repeat(16)), None), Err(Refusal::InvalidDefinition));
    let order = place(refs("a", "s"), Some(2)).unwrap();
    place(refs("", ""), None).unwrap();
    place(refs("", "t"), None).unwrap();
    rig.now = 2_000;
    for (market_version, refusal) in [(3, Some(Refusal::MarketChanged)), (2, None)] {
        let replacement = Replacement { account: BACKER, market, order, price: 400, reference: rig.reference() };
        assert_eq!(rig.submit(Instruction::ReplaceWith { replacement, market_version }).err(), refusal);
    }
    let open: Vec<_> = rig.details(market, true).into_iter().map(|detail| detail.facts.refs).collect();
    assert_eq!(open, [refs("", ""), refs("", "t"), refs("a", "s")]);
    assert_eq!(rig.detail(order).facts.cancelled_at, Some(2_000));
}

#[test]
fn an_order_shows_its_own_fills_as_taker_and_maker() {
    let mut rig = Rig::new(CATALOGUE);
    let market = rig.market();
    rig.trade(market, 1, 200, 100);
    rig.bet(market, 1, Side::Lay, 400, 100);
    rig.bet(market, 1, Side::Lay, 350, 100);
    rig.now = 2_000;
    let order = rig.bet(market, 1, Side::Back, 300, 1_000);
    for now in [3_000, 4_000] {
        rig.now = now;
        rig.trade(market, 1, 200, 100);
        rig.bet(market, 1, Side::Lay, 300, 100);
    }
    assert!(!rig.detail(order).facts.price_reduced);
    rig.remove_third(market);
    let detail = rig.detail(order);
    let fills: Vec<_> = detail.fills.iter().map(|f| (f.position, f.at, f.original_price, f.price, f.taker)).collect();
    assert_eq!(
        fills,
        [
            (1, 2_000, 400, 320, true),
            (2, 2_000, 350, 280, true),
            (4, 3_000, 300, 240, false),
            (6, 4_000, 300, 240, false)
        ]
    );
    assert_eq!((detail.facts.matched_at, detail.facts.price_reduced, detail.more_fills), (Some(4_000), true, false));
}

#[test]
fn a_profit_includes_the_rounding_of_fills_that_are_not_shown() {
    let mut rig = Rig::new(CATALOGUE);
    let market = rig.market();
    let order = rig.bet(market, 1, Side::Back, 250, 50_000);
    for _ in 0..=ORDER_FILLS_MAX {
        rig.bet(market, 1, Side::Lay, 250, 101);
    }
    rig.settle(market, shares(&[1, 0, 0]));
    let detail = rig.detail(order);
    assert_eq!((detail.fills.len(), detail.fills[0].position, detail.more_fills), (ORDER_FILLS_MAX, 1, true));
    assert_eq!([detail.facts.cleared.unwrap().profit, rig.cleared(BACKER)[0].amounts.net], [Minor(201 * 151); 2]);
}

#[test]
fn every_change_of_an_order_reaches_the_journal() {
    let mut rig = Rig::new(CATALOGUE);
    let market = rig.market();
    rig.trade(market, 1, 300, 100);
    rig.trade(market, 3, 300, 100);
    let orders = [3, 2, 1].map(|runner| {
        rig.submit(Instruction::place(rig.order(market, runner, Side::Back, 500, 300), refs("a", "s"), None)).unwrap()
    });
    let (account, order) = (BACKER, orders[2]);
    for command in [
        Command::Cancel {
            account,
            market,
            which: WhichOrder::Id(order),
            reduction: Some(Minor(100)),
            in_funding: false,
        },
        Command::SetPersistence { account, market, order, persistence: Persistence::Persist },
        Command::RemoveRunner { market, runner: RunnerId(3), factor: 20_000, reference: rig.reference() },
        Command::TurnInPlay { market, bet_delay_s: 0 },
        Command::Settle { market, result: MarketResult::Void, reference: rig.reference() },
        Command::Resettle { market, result: shares(&[1, 0]), reference: rig.reference() },
    ] {
        rig.now += 1_000;
        rig.run(command);
        rig.drain();
        let mut recorded = BTreeMap::new();
        for record in rig.records() {
            if let Record::Order { order, refs, lapse_reason, .. } = record {
                recorded.insert(order.order, (order, refs, lapse_reason));
            }
        }
        let actual = rig.details(market, false).into_iter().map(|d| (d.order, d.facts.refs, d.facts.lapse_reason));
        assert_eq!(Vec::from_iter(recorded.into_values()), Vec::from_iter(actual));
    }
    let lapses =
        orders.map(|order| rig.detail(order).facts).map(|facts| facts.lapse_reason.zip(facts.lapsed_at).unwrap());
    assert_eq!(
        lapses,
        [(LapseReason::RunnerRemoved, 4_000), (LapseReason::TurnedInPlay, 5_000), (LapseReason::MarketClosed, 6_000)]
    );
}
