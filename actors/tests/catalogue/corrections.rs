//! Corrections of matched bets and non-runners, in each state of a market, and the holds on their gains.

use stakehold_actors::domain::{
    command::{Command, Verdict},
    corrections::{Correction, Fix},
    listing::catalogue::{Catalogue, MarketFlags},
    ordering::instruction::Instruction,
    past::format::NEWEST,
    reads::corrections::Bets,
    records::Record,
    types::{
        AccountId, MarketDefinition, MarketId, MarketResult, Minor, OrderId, OrderRequest, Refusal, RunnerId, Side,
    },
};

use super::rig::{BACKER, LAYER, Rig, definition, shares};

pub const THIRD: AccountId = AccountId(3);
pub const OPENING: i64 = 10_000_000;

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum When {
    Open,
    Settled,
    /// One step after the sealing.
    Filing,
    Filed,
}

const AFTER_RESULT: [When; 3] = [When::Settled, When::Filing, When::Filed];

pub fn start(commission_bp: u32, flags: MarketFlags) -> (Rig, MarketId) {
    let mut rig = Rig::new(NEWEST);
    rig.add_account(THIRD);
    let definition = MarketDefinition { commission_bp, min_stake: Minor(1), ..definition() };
    let market = rig.market_with(definition, Catalogue { flags, ..Catalogue::default() });
    (rig, market)
}

impl Rig {
    pub fn correction(&self, fix: Fix) -> Correction {
        Correction { fix, note: String::new(), reference: self.reference() }
    }

    pub fn correct(&mut self, fix: Fix) -> Verdict {
        let verdict = self.run(Command::Correct(self.correction(fix).into()));
        self.drain();
        verdict
    }

    /// Runner 1 wins, and the correction comes at the given time.
    pub fn win_and_correct(&mut self, market: MarketId, when: When, fix: Fix) {
        if when != When::Open {
            self.settle(market, shares(if self.state(market).removed_at.is_empty() { &[1, 0, 0] } else { &[1, 0] }));
        }
        if matches!(when, When::Filing | When::Filed) {
            self.seal();
        }
        match when {
            When::Filing => self.ok(Command::Step),
            _ => self.drain(),
        }
        assert_eq!(self.cell().market(market).unwrap().is_filed(), when == When::Filed);
        assert_eq!(self.correct(fix), Verdict::Done, "{when:?}");
        if when == When::Open {
            self.settle(market, shares(if self.state(market).removed_at.is_empty() { &[1, 0, 0] } else { &[1, 0] }));
        }
    }

    pub fn bet_as(&mut self, account: AccountId, order: OrderRequest) -> Result<OrderId, Refusal> {
        self.submit(Instruction::Place(OrderRequest { account, ..order }))
    }

    /// Available, in markets and owed.
    pub fn money(&self, account: AccountId) -> [i64; 3] {
        let wallet = self.cell().wallet(account).unwrap();
        [wallet.available().0, wallet.in_markets().0, wallet.owed().0]
    }

    pub fn profits(&self) -> [i64; 3] {
        [BACKER, LAYER, THIRD].map(|account| self.money(account)[0] - OPENING)
    }

    pub fn empty(&mut self, account: AccountId) {
        self.run(Command::Withdraw { account, amount: Minor(self.money(account)[0]), reference: self.reference() });
    }

    pub fn pay_in(&mut self, account: AccountId, amount: i64) {
        self.run(Command::Deposit { account, amount: Minor(amount), reference: self.reference() });
    }

    /// Matched, void, the fills' prices and the profit. It stays so when the market becomes final.
    fn shown_for_good(&mut self, market: MarketId, order: OrderId) -> (i64, i64, Vec<u32>, i64) {
        let read = |rig: &Self| {
            let detail = rig.detail(order);
            let listed = rig.cell().orders_of(detail.account, Some(market));
            assert!(listed.contains(&detail.order), "{detail:?} is listed among {listed:?}");
            let prices = detail.fills.iter().map(|fill| fill.price).collect();
            (detail.order.matched.0, detail.order.voided.0, prices, detail.facts.cleared.unwrap().profit.0)
        };
        let before = read(self);
        self.ok(Command::Finalise { market });
        self.drain();
        assert_eq!(read(self), before);
        before
    }
}

pub fn void(market: MarketId, order: OrderId) -> Fix {
    Fix::VoidBets { market, bets: Bets { orders: vec![order], ..Bets::default() } }
}

#[test]
fn one_bet_is_voided_and_the_rest_of_its_counterparty_stands() {
    for when in [When::Open].into_iter().chain(AFTER_RESULT) {
        let (mut rig, market) = start(500, MarketFlags::default());
        let lay = rig.bet(market, 1, Side::Lay, 300, 3_000);
        let late = rig.bet(market, 1, Side::Back, 300, 1_000);
        rig.bet_as(THIRD, rig.order(market, 1, Side::Back, 300, 2_000)).unwrap();
        rig.win_and_correct(market, when, void(market, late));
        assert_eq!(rig.profits(), [0, -4_000, 3_800], "{when:?}");
        assert_eq!(rig.cell().totals().commission, 200);
        assert_eq!(rig.correct(void(market, late)), Verdict::Refused(Refusal::NothingToCorrect));
        assert_eq!(rig.shown_for_good(market, lay), (2_000, 1_000, vec![300], -4_000), "{when:?}");
        assert_eq!(rig.shown_for_good(market, late), (0, 1_000, vec![], 0), "{when:?}");
        assert_eq!(rig.correct(void(market, lay)), Verdict::Refused(Refusal::MarketFinal));

        let records = rig.records();
        let fills = records.iter().filter_map(|record| if let Record::Fill(fill) = record { Some(fill) } else { None });
        let voids = records.iter().filter_map(|it| if let Record::Void { fill, .. } = it { Some(fill) } else { None });
        assert!(voids.eq(fills.take(2)));
    }
}

#[test]
fn a_span_includes_both_ends_and_can_be_limited_to_an_account() {
    for (account, profits) in [(None, [1_100, -1_100, 0]), (Some(THIRD), [1_700, -1_700, 0])] {
        let (mut rig, market) = start(0, MarketFlags::default());
        let first = rig.now;
        for size in [100, 200, 400, 1_000] {
            rig.trade(market, 1, 200, size);
            if size == 200 {
                rig.bet(market, 1, Side::Lay, 200, 50);
                rig.bet_as(THIRD, rig.order(market, 1, Side::Back, 200, 50)).unwrap();
            }
            rig.tick();
        }
        let bets = Bets { orders: vec![], account, span: Some((first + 1, first + 2)) };
        rig.win_and_correct(market, When::Filed, Fix::VoidBets { market, bets });
        assert_eq!(rig.profits(), profits);
    }
}

#[test]
fn a_filed_market_keeps_few_bytes_of_each_match_until_it_is_final() {
    let freed = |matches: usize| {
        let (mut rig, market) = start(0, MarketFlags::default());
        for _ in 0..matches {
            rig.trade(market, 1, 200, 1_000);
            rig.now += 1_000;
        }
        rig.settle(market, shares(&[1, 0, 0]));
        rig.seal();
        rig.drain();
        let filed = rig.snapshot().len() as i64;
        rig.ok(Command::Finalise { market });
        rig.drain();
        filed - rig.snapshot().len() as i64
    };
    let each = (freed(200) - freed(100)) / 100;
    assert!((1..=32).contains(&each), "{each} bytes");
}

#[test]
fn a_cross_match_of_one_bet_on_each_runner_is_voided_whole() {
    for when in [When::Open, When::Filed] {
        let (mut rig, market) = start(0, MarketFlags { cross_matching: true, ..MarketFlags::default() });
        let leg = rig.bet_as(LAYER, rig.order(market, 2, Side::Back, 400, 1_000)).unwrap();
        rig.bet_as(THIRD, rig.order(market, 3, Side::Back, 400, 1_000)).unwrap();
        let taker = rig.bet(market, 1, Side::Back, 200, 2_000);
        assert_eq!(rig.detail(taker).order.matched, Minor(2_000));
        rig.trade(market, 1, 200, 70);
        rig.win_and_correct(market, when, void(market, leg));
        assert_eq!((rig.profits(), rig.cell().ledger().cross_income()), ([70, -70, 0], 0));
    }
}

#[test]
fn a_cross_match_loses_only_the_slice_of_the_void_bet_and_the_house_bears_its_rounding() {
    // The pot of 3.03 is 1.515 at 2.00 and 0.505 at 6.00.
    for (stake, house, won) in [(100, (0, 0), 14_850), (101, (-1, 2), 14_848)] {
        for when in [When::Open, When::Filed] {
            let (mut rig, market) = start(0, MarketFlags { cross_matching: true, ..MarketFlags::default() });
            rig.bet_as(LAYER, rig.order(market, 2, Side::Back, 300, 10_000 - stake)).unwrap();
            let small = rig.bet_as(THIRD, rig.order(market, 2, Side::Back, 300, stake)).unwrap();
            rig.bet_as(LAYER, rig.order(market, 3, Side::Back, 600, 5_000)).unwrap();
            let large = rig.bet(market, 1, Side::Back, 200, 15_000);
            let preview = rig.cell().aftermath(&rig.correction(void(market, small)), &[].into());
            assert_eq!(preview.house, (Minor(house.0), Minor(house.1)));
            rig.win_and_correct(market, when, void(market, small));
            assert_eq!(rig.profits(), [won, -won, 0], "{when:?}");
            let order = rig.detail(large).order;
            assert_eq!((order.matched, order.voided), (Minor(won), Minor(15_000 - won)));
        }
    }
}

#[test]
fn an_auction_loses_only_the_matches_of_the_void_bet() {
    use stakehold_actors::domain::types::Persistence::MarketOnClose;
    let (mut rig, market) = start(0, MarketFlags { starting_price: true, ..MarketFlags::default() });
    rig.trade(market, 1, 200, 70);
    let waiting =
        |rig: &Rig| OrderRequest { persistence: MarketOnClose, ..rig.order(market, 1, Side::Back, 900, 1_000) };
    let orders = [BACKER, THIRD].map(|account| rig.bet_as(account, waiting(&rig)).unwrap());
    rig.bet(market, 1, Side::Lay, 300, 2_000);
    rig.ok(Command::Reconcile { market });
    rig.drain();
    assert_eq!(orders.map(|order| rig.detail(order).order.matched), [Minor(1_000); 2]);
    rig.win_and_correct(market, When::Filed, void(market, orders[0]));
    assert_eq!(rig.profits(), [70, -2_070, 2_000]);
}

#[test]
fn another_factor_changes_only_the_prices_that_the_removal_reduced() {
    for when in [When::Open].into_iter().chain(AFTER_RESULT) {
        let (mut rig, market) = start(0, MarketFlags::default());
        let back = rig.bet(market, 1, Side::Back, 1_000, 3_000);
        rig.bet(market, 1, Side::Lay, 1_000, 1_000);
        rig.remove_third(market);
        rig.ok(Command::Open { market });
        rig.bet(market, 1, Side::Lay, 1_000, 2_000);
        rig.win_and_correct(market, when, Fix::Factor { market, runner: RunnerId(3), factor: 5_000 });
        assert_eq!(rig.profits(), [26_500, -26_500, 0], "{when:?}");
        assert_eq!(rig.state(market).view.runners[2].removed, Some(5_000));
        assert_eq!(rig.shown_for_good(market, back), (3_000, 0, vec![950, 1_000], 26_500), "{when:?}");
    }
}

#[test]
fn a_late_non_runner_returns_its_stakes_and_reduces_the_others() {
    for when in AFTER_RESULT {
        let (mut rig, market) = start(0, MarketFlags::default());
        let [winner, _] = rig.trade(market, 1, 500, 1_000);
        let withdrawn = rig.bet_as(THIRD, rig.order(market, 3, Side::Back, 400, 700)).unwrap();
        rig.bet(market, 3, Side::Lay, 400, 700);
        let remove = |runner| Fix::NonRunner { market, runner: RunnerId(runner), factor: 25_000 };
        assert_eq!(rig.correct(remove(3)), Verdict::Refused(Refusal::WrongState));
        rig.win_and_correct(market, when, remove(3));
        assert_eq!(rig.profits(), [2_750, -2_750, 0], "{when:?}");
        assert_eq!(rig.correct(remove(1)), Verdict::Refused(Refusal::InvalidResult));
        assert_eq!(rig.shown_for_good(market, winner), (1_000, 0, vec![375], 2_750), "{when:?}");
        assert_eq!(rig.shown_for_good(market, withdrawn), (0, 700, vec![400], 0), "{when:?}");
    }
}

/// The backer backs 10.00 at 10 with the layer, and lays the same to the third. Returns the back.
pub fn hedge(rig: &mut Rig, market: MarketId) -> OrderId {
    let [back, _] = rig.trade(market, 1, 1_000, 1_000);
    rig.bet_as(THIRD, rig.order(market, 1, Side::Back, 1_000, 1_000)).unwrap();
    rig.bet_as(BACKER, rig.order(market, 1, Side::Lay, 1_000, 1_000)).unwrap();
    rig.empty(BACKER);
    back
}

#[test]
fn a_gain_is_held_until_the_debt_is_paid_or_written_off() {
    for (when, pays) in [When::Open, When::Settled, When::Filed].into_iter().flat_map(|it| [(it, true), (it, false)]) {
        let (mut rig, market) = start(0, MarketFlags::default());
        let back = hedge(&mut rig, market);
        rig.win_and_correct(market, when, void(market, back));
        assert_eq!(rig.money(BACKER), [0, 0, 9_000], "{when:?}");
        assert_eq!(rig.money(LAYER), [OPENING - 9_000, 9_000, 0], "{when:?}");
        assert_eq!(rig.run(Command::Finalise { market }), Verdict::Refused(Refusal::CorrectionUnpaid));
        assert_eq!(rig.cell().markets().settled_since(u64::MAX).count(), 0);

        rig.pay_in(BACKER, 8_000);
        assert_eq!((rig.money(LAYER)[1], rig.cell().debts().largest()[0].left), (1_000, Minor(1_000)));
        if pays {
            rig.pay_in(BACKER, 1_000);
        } else {
            assert_eq!(rig.correct(Fix::WriteOff { account: BACKER, market }), Verdict::Done);
        }
        assert_eq!([rig.money(BACKER), rig.money(LAYER)], [[0; 3], [OPENING, 0, 0]]);
        assert_eq!(rig.cell().totals().commission, if pays { 0 } else { -1_000 });
        assert_eq!(rig.correct(Fix::WriteOff { account: BACKER, market }), Verdict::Refused(Refusal::NothingToCorrect));
        rig.ok(Command::Finalise { market });
    }
}

#[test]
fn a_loss_that_was_written_off_is_not_refunded() {
    for (when, result, available) in [(When::Settled, MarketResult::Void, 0), (When::Open, shares(&[0, 1, 0]), 1_000)] {
        let (mut rig, market) = start(0, MarketFlags::default());
        let back = hedge(&mut rig, market);
        if when == When::Settled {
            rig.settle(market, shares(&[1, 0, 0]));
        }
        for fix in [void(market, back), Fix::WriteOff { account: BACKER, market }] {
            assert_eq!(rig.correct(fix), Verdict::Done);
        }
        rig.settle(market, result);
        assert_eq!((rig.money(BACKER), rig.cell().totals().commission), ([available, 0, 0], 0));
    }
}

#[test]
fn one_wrong_order_refuses_the_whole_list() {
    let (mut rig, market) = start(0, MarketFlags::default());
    let orders = vec![rig.trade(market, 1, 200, 100)[0], OrderId(7)];
    let fix = Fix::VoidBets { market, bets: Bets { orders, ..Bets::default() } };
    assert_eq!(rig.correct(fix), Verdict::Refused(Refusal::NothingToCorrect));
}

#[test]
fn while_a_debt_stands_only_the_debtor_cannot_bet() {
    let (mut rig, market) = start(0, MarketFlags::default());
    let back = hedge(&mut rig, market);
    let preview = rig.cell().preview_correction(&rig.correction(void(market, back))).unwrap();
    let rows = Vec::from_iter(preview.accounts.iter().map(|row| [row.least.0, row.most.0, row.collected.0]));
    assert_eq!((preview.matches, rows), (1, vec![[-9_000, 1_000, 9_000], [-1_000, 9_000, 0]]));

    assert_eq!(rig.correct(void(market, back)), Verdict::Done);
    rig.ok(Command::Open { market });
    let mut bet = |account| rig.bet_as(account, rig.order(market, 1, Side::Lay, 200, 100)).map(drop);
    assert_eq!([BACKER, LAYER, THIRD].map(&mut bet), [Err(Refusal::CorrectionUnpaid), Ok(()), Ok(())]);

    // The result returns the debtor's margin, which pays the debt.
    rig.settle(market, shares(&[0, 1, 0]));
    assert_eq!([rig.money(BACKER), rig.money(LAYER)], [[1_000, 0, 0], [OPENING, 0, 0]]);
}

#[test]
fn a_corrected_result_takes_a_held_gain_first() {
    let (mut rig, market) = start(0, MarketFlags::default());
    let back = hedge(&mut rig, market);
    rig.bet_as(LAYER, rig.order(market, 1, Side::Back, 200, 20_000)).unwrap();
    rig.bet_as(THIRD, rig.order(market, 1, Side::Lay, 200, 20_000)).unwrap();
    rig.win_and_correct(market, When::Settled, void(market, back));
    assert_eq!(rig.money(LAYER), [OPENING - 9_000 + 20_000, 9_000, 0]);
    rig.settle(market, shares(&[0, 1, 0]));
    assert_eq!([rig.money(BACKER), rig.money(LAYER)], [[1_000, 0, 0], [OPENING - 20_000, 0, 0]]);
}

#[test]
fn a_market_that_an_older_format_has_filed_or_reduced_refuses() {
    let mut rig = Rig::new(11);
    let [filed, reduced] = [rig.market(), rig.market()];
    let [first, second] = [filed, reduced].map(|market| rig.trade(market, 1, 1_000, 1_000)[0]);
    rig.remove_third(reduced);
    rig.settle(filed, shares(&[1, 0, 0]));
    rig.seal();
    rig.drain();
    rig.ok(Command::Raise { format: NEWEST });
    for fix in [void(filed, first), Fix::Factor { market: reduced, runner: RunnerId(3), factor: 1 }] {
        assert_eq!(rig.correct(fix), Verdict::Refused(Refusal::WrongState));
    }
    rig.win_and_correct(reduced, When::Filed, void(reduced, second));
    assert_eq!(rig.money(BACKER), [OPENING + 8_550, 0, 0]);
}
