//! Results of bets and markets.

use stakehold_actors::domain::{
    command::Command,
    ordering::{instruction::Instruction, order_details::BetOutcome},
    past::format::CATALOGUE,
    reads::cleared::{ClearedAmounts, ClearedKey},
    types::{MarketResult, Minor, Side},
};

use crate::catalogue::rig::{BACKER, LAYER, Rig, refs, shares};

#[test]
fn results_follow_corrections_and_survive_archiving() {
    use BetOutcome::{DeadHeat, Lost, Void, Won};
    let mut rig = Rig::new(CATALOGUE);
    let market = rig.market();
    let [back, lay] = rig.trade(market, 1, 500, 1_001);
    let [removed, _] = rig.trade(market, 3, 300, 100);
    for _ in 0..5 {
        rig.submit(Instruction::place(rig.order(market, 2, Side::Back, 900, 100), refs("a", "s"), None)).unwrap();
    }
    rig.remove_third(market);
    assert_eq!((rig.detail(back).facts.cleared, rig.cleared(BACKER)), (None, vec![]));
    for (result, of_back, of_lay, commission) in [
        (shares(&[1, 0]), (Won, 3_003), (Lost, -3_003), 150),
        (MarketResult::Void, (Void, 0), (Void, 0), 0),
        (shares(&[0, 1]), (Lost, -1_001), (Won, 1_001), 0),
        (shares(&[1, 2]), (DeadHeat, 333), (DeadHeat, -334), 16),
    ] {
        rig.settle(market, result);
        let bets = [back, lay, removed].map(|order| rig.detail(order).facts.cleared.unwrap());
        assert_eq!(bets.map(|bet| (bet.outcome, bet.profit.0)), [of_back, of_lay, (Void, 0)]);
        let amounts: Vec<_> = rig.cleared(BACKER).iter().map(|cleared| cleared.amounts).collect();
        assert_eq!(amounts, [ClearedAmounts { net: Minor(of_back.1), commission: Minor(commission) }]);
    }
    let before = (rig.details(market, false), rig.cleared(LAYER));
    assert_eq!(before.0.len(), 9);
    rig.ok(Command::Finalise { market });
    while rig.cell().markets().files_orders() {
        rig.tick();
        assert_eq!((rig.details(market, false), rig.cleared(LAYER)), before);
        assert!(before.0.iter().all(|detail| rig.detail(detail.order.order) == *detail));
    }
    for (first, net) in [(true, 3_003), (false, 333)] {
        let search = rig.gather(rig.cell().markets().search_result(BACKER, market, first).unwrap());
        assert_eq!(rig.cell().markets().cleared_market(search).unwrap().amounts.net, Minor(net));
    }
}

#[test]
fn cleared_markets_are_listed_once_and_newest_first() {
    let mut rig = Rig::new(CATALOGUE);
    let mut markets: Vec<_> = (0..17).map(|_| rig.market()).collect();
    for (index, &market) in markets.iter().rev().enumerate() {
        // Several settle in each millisecond.
        rig.now += u64::from(index % 5 == 0);
        rig.trade(market, 1, 300, 100);
        rig.ok(Command::Settle { market, result: shares(&[1, 0, 0]), reference: rig.reference() });
    }
    rig.drain();
    let listed = |rig: &Rig| Vec::from_iter(rig.cleared(BACKER).iter().map(|cleared| cleared.key.market));
    assert_eq!(listed(&rig), markets);

    let waiting = rig.cleared(LAYER);
    markets.rotate_right(1);
    rig.ok(Command::Resettle { market: markets[0], result: MarketResult::Void, reference: rig.reference() });
    rig.tick();
    assert_eq!(listed(&rig), markets);
    assert_eq!(rig.cleared(LAYER), waiting, "the correction has not reached this account");
    assert_eq!(waiting[0].key.to_string().parse(), Ok(waiting[0].key));
    assert!("1-2-3-4".parse::<ClearedKey>().is_err());
}
