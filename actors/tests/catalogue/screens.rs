//! Positions, depth, price history and trades.

use stakehold_actors::domain::{
    command::Effect,
    listing::catalogue::Catalogue,
    past::format::CATALOGUE,
    reads::market_data::{CANDLES_MAX, HistoryQuery, TimeRange, TradesQuery},
    types::{EventId, MarketDefinition, Minor, Side},
};

use crate::catalogue::rig::{BACKER, Rig};

#[test]
fn position_and_depth_show_matched_and_unmatched_bets() {
    let mut rig = Rig::new(CATALOGUE);
    let market = rig.market();
    rig.trade(market, 1, 300, 1_000);
    rig.trade(market, 2, 500, 200);
    for price in [600, 400, 500] {
        rig.bet(market, 1, Side::Back, price, 100);
    }
    let market = rig.cell().market(market).unwrap();
    let position = market.position(BACKER);
    let runners: Vec<_> =
        position.runners.iter().map(|r| (r.if_win.0, r.if_lose.0, r.market_if_win.unwrap().0)).collect();
    assert_eq!(runners, [(2_000, -1_000, 1_800), (800, -200, -200), (0, 0, -1_200)]);
    assert_eq!(position.exposure, Minor(1_500));
    let depth = market.depth(Some(2), true);
    assert_eq!(depth.book.runners[0].to_lay, [(400, Minor(100)), (500, Minor(100))]);
    assert_eq!(depth.traded, [vec![(300, Minor(1_000))], vec![(500, Minor(200))], vec![]]);
}

#[test]
fn candles_sum_up_their_buckets_and_are_bounded() {
    let mut rig = Rig::new(CATALOGUE);
    let market = rig.market_with(
        MarketDefinition::win(EventId(1), "e", (1..=1_000).map(|id| (id, "r".into()))),
        Catalogue::default(),
    );
    for price in [300, 500, 200, 400] {
        rig.trade(market, 1, price, 100);
        rig.now += 250;
    }
    for _ in 0..CANDLES_MAX / 1_000 {
        rig.trade(market, 1, 600, 100);
        rig.now += 1_000;
    }
    let history = |from, to| {
        let query = HistoryQuery { runner: None, range: TimeRange { from, to }, bucket_ms: 1_000 };
        let first = rig.cell().market(market).unwrap().price_history(query).unwrap().remove(0);
        (
            Vec::from_iter(first.candles.iter().map(|c| (c.at, [c.open, c.high, c.low, c.close], c.volume.0))),
            first.truncated,
        )
    };
    let newest = Vec::from_iter((2..12).map(|second| (second * 1_000, [600; 4], 100)));
    assert_eq!(history(None, None), (newest.clone(), true));
    assert_eq!(history(Some(2_000), None), (newest, false));
    assert_eq!(history(None, Some(2_000)), (vec![(1_000, [300, 500, 200, 400], 400)], false));
}

#[test]
fn pages_of_trades_equal_the_feed_in_every_range() {
    let mut rig = Rig::new(CATALOGUE);
    let market = rig.market();
    for runner in [3, 1, 2, 1] {
        rig.now += 1;
        for price in [200, 300, 400] {
            rig.bet(market, runner, Side::Back, price, 100);
        }
        rig.bet(market, runner, Side::Lay, 400, 300);
    }
    rig.remove_third(market);
    let deltas =
        rig.effects.iter().filter_map(|effect| if let Effect::Market(delta) = effect { Some(delta) } else { None });
    let fed: Vec<_> =
        deltas.flat_map(|d| d.trades.iter().map(|t| (d.sequence, d.at, t.runner, t.price, t.size))).collect();
    assert_eq!(fed.len(), 12);
    for (after, through) in (0..20).flat_map(|after| (0..20).map(move |through| (after, through))) {
        let page = |resume| rig.cell().market(market).unwrap().trades(TradesQuery { after, through, resume, limit: 2 });
        assert!(page(None).complete);
        let pages = std::iter::successors(Some(page(None)), |last| last.next.map(Some).map(page));
        let read = pages.flat_map(|page| page.trades).map(|t| (t.sequence, t.at, t.runner, t.price, t.size));
        assert!(
            read.eq(fed.iter().copied().filter(|trade| after < trade.0 && trade.0 <= through)),
            "{after} {through}"
        );
    }
}
