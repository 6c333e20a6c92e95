//! A debt from a correction is held where it was gained, and one correction can undo both halves of a hedge.

use stakehold_actors::domain::{
    command::{Command, Verdict},
    corrections::Fix,
    listing::catalogue::MarketFlags,
    past::format::NEWEST,
    reads::corrections::Bets,
    types::{AccountId, MarketId, Minor, OrderId, Side},
};

use super::{
    corrections::{OPENING, THIRD, When, hedge, start, void},
    football::EVENT,
    products::matches::score,
    rig::{BACKER, LAYER, Rig, shares},
};

const OTHERS: [AccountId; 3] = [AccountId(4), AccountId(5), AccountId(6)];

fn void_all(market: MarketId, orders: &[OrderId]) -> Fix {
    Fix::VoidBets { market, bets: Bets { orders: orders.to_vec(), ..Bets::default() } }
}

impl Rig {
    /// 10.00 at 10 on the first runner. Returns the back.
    fn long_shot(&mut self, market: MarketId, backer: AccountId, layer: AccountId) -> OrderId {
        self.bet_as(layer, self.order(market, 1, Side::Lay, 1_000, 1_000)).unwrap();
        self.bet_as(backer, self.order(market, 1, Side::Back, 1_000, 1_000)).unwrap()
    }

    fn held(&self, account: AccountId) -> i64 {
        self.money(account)[1]
    }
}

#[test]
fn a_debt_of_a_penny_holds_a_penny() {
    for when in [When::Open, When::Settled, When::Filed] {
        let (mut rig, market) = start(0, MarketFlags::default());
        let back = hedge(&mut rig, market);
        rig.pay_in(BACKER, 8_999);
        rig.win_and_correct(market, when, void(market, back));
        assert_eq!([rig.money(BACKER), rig.money(LAYER)], [[0, 0, 1], [OPENING - 1, 1, 0]], "{when:?}");
    }
}

#[test]
fn a_hold_follows_the_voided_bets_through_a_middleman_and_spares_strangers() {
    for when in [When::Open, When::Settled, When::Filed] {
        let ((mut rig, market), [middleman, punter, stranger]) = (start(0, MarketFlags::default()), OTHERS);
        OTHERS.into_iter().for_each(|account| rig.add_account(account));
        let pairs = [(punter, stranger), (BACKER, middleman), (middleman, LAYER)];
        let voided = pairs.map(|(backer, layer)| rig.long_shot(market, backer, layer));
        rig.long_shot(market, THIRD, BACKER);
        [BACKER, middleman].into_iter().for_each(|account| rig.empty(account));
        rig.win_and_correct(market, when, void_all(market, &voided));
        assert_eq!(rig.money(BACKER), [0, 0, 9_000], "{when:?}");
        assert_eq!([LAYER, middleman, punter, stranger, THIRD].map(|it| rig.held(it)), [9_000, 0, 0, 0, 0], "{when:?}");
    }
}

#[test]
fn another_result_that_repays_the_debt_ends_the_hold_for_good() {
    let (mut rig, market) = start(0, MarketFlags::default());
    let back = hedge(&mut rig, market);
    rig.win_and_correct(market, When::Settled, void(market, back));
    rig.settle(market, shares(&[0, 1, 0]));
    assert_eq!([rig.money(BACKER), rig.money(LAYER)], [[1_000, 0, 0], [OPENING, 0, 0]]);
    rig.settle(market, shares(&[1, 0, 0]));
    assert_eq!(
        [BACKER, LAYER, THIRD].map(|it| rig.money(it)),
        [[0, 0, 9_000], [OPENING, 0, 0], [OPENING + 9_000, 0, 0]]
    );
    assert_eq!(rig.cell().debts().largest(), []);
}

#[test]
fn a_hold_follows_a_cross_match() {
    let (mut rig, market) = start(0, MarketFlags { cross_matching: true, ..MarketFlags::default() });
    rig.bet_as(LAYER, rig.order(market, 2, Side::Back, 400, 1_000)).unwrap();
    rig.bet_as(THIRD, rig.order(market, 3, Side::Back, 400, 1_000)).unwrap();
    let winner = rig.bet(market, 1, Side::Back, 200, 2_000);
    rig.settle(market, shares(&[1, 0, 0]));
    rig.empty(BACKER);
    rig.pay_in(BACKER, 500);
    assert_eq!(rig.correct(void(market, winner)), Verdict::Done);
    assert_eq!((rig.money(BACKER), rig.held(LAYER) + rig.held(THIRD)), ([0, 0, 1_500], 1_500));
}

#[test]
fn the_preview_names_the_other_half_of_a_hedge_and_one_correction_voids_both() {
    let (mut rig, market) = start(0, MarketFlags::default());
    let back = hedge(&mut rig, market);
    let hedges = rig.cell().aftermath(&rig.correction(void(market, back)), &[BACKER].into()).hedges;
    let [lay] = &hedges[..] else { panic!("{hedges:?}") };
    assert_eq!((lay.account, lay.stake, &lay.counterparties), (BACKER, Minor(1_000), &[THIRD].into()));
    rig.win_and_correct(market, When::Settled, void_all(market, &[back, lay.order]));
    assert_eq!([BACKER, LAYER, THIRD].map(|it| rig.money(it)), [[0; 3], [OPENING, 0, 0], [OPENING, 0, 0]]);
    rig.ok(Command::Finalise { market });
}

#[test]
fn a_span_covers_every_market_of_the_event_and_its_tickets() {
    let mut rig = Rig::new(NEWEST);
    let markets = rig.match_in_play();
    let bet = |rig: &mut Rig, size| {
        rig.now += 1_000;
        rig.wager(markets.match_odds, "Ash", size);
        rig.wager(markets.goal_lines, "Over 1.5", 2 * size);
        rig.single(BACKER, (markets.over_under, "Over"), 300, 2 * size)
    };
    bet(&mut rig, 100);
    let from = rig.now + 1;
    let ticket = bet(&mut rig, 1_000);
    let fix = Fix::VoidSpan { event: EVENT, account: None, span: (from, rig.now) };
    bet(&mut rig, 10_000);

    let correction = rig.correction(fix.clone());
    let preview = rig.cell().preview_correction(&correction).unwrap();
    let (tickets, _) = rig.cell().voided_tickets(&rig.cell().aftermath(&correction, &[].into()).legs.unwrap());
    assert_eq!((preview.matches, preview.stake), (2, Minor(3_000)));
    assert_eq!(Vec::from_iter(tickets.iter().map(|it| (it.ticket, it.stake))), [(ticket, Minor(2_000))]);
    assert_eq!(rig.correct(fix), Verdict::Done);
    rig.ok(score(&rig, ["", "0-0", "2-0"]));
    rig.wait_s(1);
    assert_eq!(rig.gains(), [70_700, -30_300]);
}
