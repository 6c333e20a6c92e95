//! Cash-out: the worked examples of `docs/betting-products.md`, each refusal, and seeded random books.

use rand::{prelude::*, rngs::StdRng};
use stakehold_actors::domain::{
    customers::protection::{LimitKey, LimitKind, Period, ProtectionChange},
    ordering::cash_out::{
        ANY_VALUE, CANCELS_MAX, CashOut, CashOutRecord, CashedOut, FILLS_MAX, HEDGES_MAX, Quote, WHOLE_BP,
    },
    retries::references::Key,
    trading::ladder::Tick,
    types::OrderRequest,
};

use super::*;

const OWNER: AccountId = AccountId(1);

impl Table {
    /// Gives account 1 a matched bet against account 2.
    pub(super) fn hold(&mut self, runner: u64, side: Side, price: u32, size: i64) {
        self.bet(2, limit(runner, if side == Back { Lay } else { Back }, price, size));
        self.bet(1, limit(runner, side, price, size));
    }

    pub(super) fn call(&self, share_bp: u32) -> CashOut {
        let reference = self.rig.reference();
        CashOut {
            account: OWNER,
            market: self.id,
            reference,
            share_bp,
            min_value: Some(ANY_VALUE),
            market_version: None,
        }
    }

    fn quote(&self, call: &CashOut) -> Result<Quote, Refusal> {
        self.rig.cell().cash_out_quote(self.rig.now, call.account, self.id, call.share_bp)
    }

    fn cash_out(&mut self, call: &CashOut) -> Result<CashedOut, Refusal> {
        let instruction = Instruction::CashOut(call.clone().into());
        self.decide(&instruction).map(|_| self.rig.cell().cashed_out(&instruction).unwrap())
    }

    /// The value, and each hedge's runner, side and stake.
    pub(super) fn cash_out_share(&mut self, share_bp: u32) -> (i64, Vec<(u64, Side, i64)>) {
        let done = self.cash_out(&self.call(share_bp)).unwrap();
        (done.value.0, done.orders.iter().map(|order| (order.runner.0, order.side, order.matched.0)).collect())
    }

    #[track_caller]
    fn assert_refused(&mut self, call: CashOut, refusal: Refusal) {
        let before = (self.market().clone(), self.gain(call.account.0));
        assert_eq!(self.cash_out(&call), Err(refusal));
        assert!((self.market().clone(), self.gain(call.account.0)) == before, "{refusal:?} changed something");
    }

    /// Enumerates the sets of winners. Orders that wait for the starting price count where they lose.
    fn worst_case(&self, account: AccountId) -> i64 {
        let (runners, definition) = (self.market().position(account).runners, self.market().definition());
        let places = u32::from(definition.winners).min(runners.len() as u32);
        let waiting: Vec<_> = self.market().orders_of(account).into_iter().filter(|o| o.remaining.0 > 0).collect();
        let profit = |set: u32| -> i64 {
            let each = runners.iter().enumerate().map(|(at, runner)| {
                let (matched, losing) = if set >> at & 1 == 1 { (runner.if_win, Lay) } else { (runner.if_lose, Back) };
                let is_lost = |order: &&OrderView| (order.runner, order.side) == (runner.runner, losing);
                let is_at_sp = |order: &&OrderView| self.market().sp_terms(order.order).is_some();
                matched.0 - waiting.iter().filter(is_lost).filter(is_at_sp).map(|order| order.remaining.0).sum::<i64>()
            });
            each.sum()
        };
        let is_possible = |set: &u32| set.count_ones() == places || (!definition.complete && set.count_ones() < places);
        (0..1 << runners.len()).filter(is_possible).map(profit).min().unwrap()
    }
}

/// Account 1 has backed runner 1 for 1000 at 3.00, and can lay it at 2.50.
fn backed(mut table: Table) -> Table {
    table.hold(1, Back, 300, 1_000);
    table.bet(3, limit(1, Back, 250, 5_000));
    table
}

#[test]
fn the_worked_examples_pay_their_value_at_settlement() {
    for (side, offers, share_bp, fills, value) in [
        (Back, &[(250, 5_000)][..], WHOLE_BP, &[(250, 1_200)][..], 200),
        (Back, &[(250, 500), (260, 5_000)], WHOLE_BP, &[(250, 500), (260, 673)], 173),
        (Back, &[(250, 500), (260, 673)], WHOLE_BP, &[(250, 500), (260, 673)], 173),
        (Lay, &[(400, 5_000)], WHOLE_BP, &[(400, 750)], 250),
        (Back, &[(400, 5_000)], WHOLE_BP, &[(400, 750)], -250),
        (Back, &[(250, 5_000)], 5_000, &[(250, 600)], -400),
    ] {
        let mut table = Table::new();
        table.hold(1, side, 300, 1_000);
        for &(price, size) in offers {
            table.bet(3, limit(1, side, price, size));
        }
        let done = table.cash_out(&table.call(share_bp)).unwrap();
        assert_eq!((done.value.0, &table.fills(done.orders[0].order)[..]), (value, fills));
        assert_eq!((table.gain(1), -done.exposure.0), (value.min(0), value.min(0)), "only margin returns at once");
        table.rig.settle(table.id, shares(&[0, 1, 0]));
        assert_eq!(table.gain(1), value);
    }
}

#[test]
fn the_swing_that_all_runners_share_needs_no_hedge() {
    for (complete, value, hedges) in
        [(true, 400, vec![(1, Lay, 400)]), (false, 0, vec![(1, Lay, 1_200), (2, Lay, 800)])]
    {
        let mut table = backed(Table::of(MarketDefinition { complete, ..definition(2) }, options(None, false)));
        table.hold(2, Back, 200, 1_000);
        table.bet(3, limit(2, Back, 250, 5_000));
        assert_eq!(table.cash_out_share(WHOLE_BP), (value, hedges));
    }
}

#[test]
fn a_hedge_takes_the_better_of_direct_and_virtual_offers() {
    let mut table = Table::crossed(2);
    table.hold(1, Back, 300, 1_000);
    table.bet(3, limit(1, Back, 250, 5_000));
    table.bet(4, limit(2, Lay, 200, 500));
    let done = table.cash_out(&table.call(WHOLE_BP)).unwrap();
    assert_eq!((done.value.0, table.fills(done.orders[0].order)), (300, vec![(200, 500), (250, 800)]));
    table.assert_trades_match_the_feed();
}

#[test]
fn unmatched_orders_are_cancelled_and_those_at_the_starting_price_stay() {
    let mut table = backed(Table::new());
    let orders = [limit(1, Back, 200, 300), on_close(limit(2, Back, 500, 300)), sp(2, Back, None, 50)];
    let orders = orders.map(|order| table.bet(1, order));
    let done = table.cash_out(&table.call(WHOLE_BP)).unwrap();
    assert_eq!(orders.map(|order| table.view(order).remaining.0), [0, 0, 50]);
    assert_eq!((done.cancelled, done.value.0, done.orders[0].price), (2, 150, 250));
}

#[test]
fn a_refusal_changes_nothing() {
    let mut table = Table::of(MarketDefinition { max_stake: Minor(1_100), ..definition(3) }, options(None, false));
    table.assert_refused(table.call(WHOLE_BP), Refusal::NothingToCashOut);
    table.bet(1, limit(2, Back, 500, 300));
    table.assert_refused(table.call(WHOLE_BP), Refusal::NothingToCashOut);
    table.hold(1, Back, 300, 1_000);
    table.assert_refused(table.call(WHOLE_BP), Refusal::NotFilled);
    table.bet(3, limit(1, Back, 250, 1_100));
    table.assert_refused(table.call(WHOLE_BP), Refusal::NotFilled);
    table.bet(3, limit(1, Back, 250, 1_100));
    table.assert_refused(table.call(WHOLE_BP), Refusal::InvalidSize);
    table.assert_refused(CashOut { min_value: Some(Minor(-399)), ..table.call(5_000) }, Refusal::ValueTooLow);
    table.assert_refused(CashOut { market_version: Some(1), ..table.call(5_000) }, Refusal::MarketChanged);
    for share_bp in [0, WHOLE_BP + 1] {
        table.assert_refused(table.call(share_bp), Refusal::InvalidAmount);
    }
    table.cash_out(&CashOut { min_value: Some(Minor(-400)), ..table.call(5_000) }).unwrap();
    table.rig.ok(Command::Suspend { market: table.id });
    table.assert_refused(table.call(5_000), Refusal::MarketSuspended);
}

#[test]
fn poor_prices_cannot_raise_the_exposure_even_behind_an_unmatched_order() {
    let mut table = Table::new();
    for runner in [1, 2] {
        table.hold(runner, Lay, 300, 1_000);
        table.bet(3, limit(runner, Lay, 150, 5_000));
    }
    table.bet(1, limit(3, Back, 500, 9_000));
    table.assert_refused(table.call(WHOLE_BP), Refusal::ExposureWouldRise);
}

#[test]
fn the_minimum_stake_is_waived_but_not_the_rounding_check() {
    let mut table = Table::of(MarketDefinition { min_stake: Minor(100), ..definition(3) }, options(None, false));
    table.hold(1, Back, 150, 100);
    table.bet(3, limit(1, Back, 101, 5_000));
    // A lay of 149 at 1.01 would pay 1 of 1.49.
    table.assert_refused(table.call(WHOLE_BP), Refusal::InvalidProfitRatio);
    table.hold(2, Back, 300, 100);
    table.bet(3, limit(2, Back, 600, 5_000));
    assert_eq!(table.cash_out_share(WHOLE_BP).1, [(2, Lay, 50)]);
}

#[test]
fn the_work_of_a_cash_out_is_limited() {
    let mut table = Table::of(definition(HEDGES_MAX as u64 + 2), options(None, false));
    table.rig.has_twin = false;
    let repeat = |table: &mut Table, account, order: BatchOrder, count| {
        for orders in vec![order; count].chunks(200) {
            table.place(account, orders).unwrap();
        }
    };
    table.hold(1, Back, 400, 2 * FILLS_MAX as i64);
    repeat(&mut table, 3, limit(1, Back, 400, 1), FILLS_MAX + 1);
    table.assert_refused(table.call(WHOLE_BP), Refusal::CashOutTooLarge);
    repeat(&mut table, 1, limit(2, Back, 400, 1), CANCELS_MAX);
    assert_eq!(table.quote(&table.call(5_000)).map(|quote| quote.cancelled as usize), Ok(CANCELS_MAX));
    table.bet(1, limit(2, Back, 400, 1));
    table.assert_refused(table.call(5_000), Refusal::CashOutTooLarge);

    table.rig.run(Command::CancelAll { account: OWNER, market: table.id });
    for runner in 2..=HEDGES_MAX as u64 {
        table.hold(runner, Back, 400, 100);
        table.bet(3, limit(runner, Back, 400, 100));
    }
    assert_eq!(table.cash_out_share(100).1.len(), HEDGES_MAX);
    table.hold(HEDGES_MAX as u64 + 1, Back, 400, 100);
    table.assert_refused(table.call(100), Refusal::CashOutTooLarge);
}

/// Its reserve has only the bound by price.
fn covered_in_format_11(definition: MarketDefinition) -> Table {
    Table::in_format(format::MARKET_OPTIONS, definition, options(Some(NonRunners::Covered), false))
}

#[test]
fn a_locked_in_profit_needs_no_deposit() {
    let mut table = Table::of(definition(3), options(Some(NonRunners::Covered), false));
    table.hold(1, Back, 500, 1_000);
    table.bet(3, limit(1, Back, 200, 5_000));
    table.rig.run(Command::Withdraw { account: OWNER, amount: Minor(FUNDS - 1_000), reference: table.rig.reference() });
    assert_eq!(table.quote(&table.call(WHOLE_BP)).map(|quote| quote.funds_needed), Ok(Minor::ZERO));
    assert_eq!((table.cash_out_share(WHOLE_BP).0, table.margin(1)), (1_500, 50));
}

#[test]
fn a_covered_market_keeps_its_reserve_and_takes_more_from_the_wallet() {
    let covered = || {
        let mut table = backed(covered_in_format_11(definition(3)));
        // An upgrade leaves a market's reserve as it is.
        table.rig.ok(Command::Raise { format: format::NEWEST });
        table
    };
    let mut table = covered();
    assert_eq!((table.cash_out_share(WHOLE_BP).0, table.gain(1)), (200, -300));

    let mut table = covered();
    table.bet(3, limit(1, Back, 120, 5_000));
    table.hold(2, Back, 1_000, 1_000);
    table.bet(3, limit(2, Back, 200, 5_000));
    let call = table.call(WHOLE_BP);
    assert_eq!(table.quote(&call).map(|quote| (quote.exposure.0, quote.funds_needed.0)), Ok((4_000, 2_000)));
    let instruction = Instruction::CashOut(call.clone().into());
    table.fund(&instruction, 1, Minor(1_999));
    assert_eq!(table.rig.cell().needed(&instruction), Needed::More { short: Minor(1), attempt: 1 });
    assert_eq!((table.cash_out(&call).unwrap().value.0, table.gain(1)), (5_500, -4_000));
    table.rig.ok(Command::RemoveRunner {
        market: table.id,
        runner: RunnerId(1),
        factor: 20_000,
        reference: table.rig.reference(),
    });
    assert!(table.gain(1) >= -4_000, "a non-runner takes no more");
}

#[test]
fn caps_limits_and_time_outs_apply_as_to_orders() {
    // The whole cash-out lays 500 at 2.00, which raises the reserve from 100 to 400.
    let needs_funds = |market_cap| {
        let mut table = covered_in_format_11(MarketDefinition { market_cap, ..definition(3) });
        table.hold(1, Back, 1_000, 100);
        table.bet(3, limit(1, Back, 200, 500));
        table
    };
    let mut table = needs_funds(None);
    let protect = |table: &mut Table, change| table.rig.ok(Command::Protect { account: OWNER, change });
    table.rig.run(Command::Withdraw { account: OWNER, amount: Minor(FUNDS - 399), reference: table.rig.reference() });
    table.assert_refused(table.call(WHOLE_BP), Refusal::InsufficientFunds);
    table.rig.run(Command::SetCap { account: OWNER, cap: Some(Minor(399)), reference: table.rig.reference() });
    table.assert_refused(table.call(WHOLE_BP), Refusal::AccountCap);
    let key = LimitKey { kind: LimitKind::Stake, period: Period::Day };
    protect(&mut table, ProtectionChange::SetLimit { key, amount: Some(Minor(399)) });
    table.assert_refused(table.call(WHOLE_BP), Refusal::StakeLimit);
    assert_eq!(table.cash_out_share(2_000).1, [(1, Lay, 100)], "this share needs no money");
    protect(&mut table, ProtectionChange::TimeOut { hours: 24 });
    table.assert_refused(table.call(1_000), Refusal::Excluded);
    assert_eq!(table.quote(&table.call(1_000)), Err(Refusal::Excluded));

    // With a stake on another runner, only the cash-out exceeds a cap that the other accounts stay within.
    let mut table = needs_funds(Some(Minor(900)));
    table.bet(1, sp(2, Back, None, 600));
    table.assert_refused(table.call(WHOLE_BP), Refusal::MarketCap);
}

#[test]
fn a_reference_acts_once_and_keeps_its_answer_after_filing() {
    let mut table = backed(Table::new());
    table.hold(2, Lay, 300, 1_000);
    table.bet(3, limit(2, Lay, 400, 5_000));

    let taken = table.call(5_000);
    let order =
        OrderRequest { reference: taken.reference.clone(), index: 1, ..table.rig.order(table.id, 3, Back, 900, 100) };
    table.rig.submit(Instruction::Place(order)).unwrap();
    table.assert_refused(taken, Refusal::ReferenceReused);

    let call = table.call(5_000);
    let (instruction, done) = (Instruction::CashOut(call.clone().into()), table.cash_out(&call).unwrap());
    let (market, gain) = (table.market().clone(), table.gain(1));
    table.fund(&instruction, 1, Minor(700));
    assert_eq!((table.cash_out(&call), table.market(), table.gain(1)), (Ok(done.clone()), &market, gain));
    table.assert_refused(CashOut { share_bp: 4_000, ..call.clone() }, Refusal::ReferenceReused);

    let (reference, orders) = (call.reference, vec![done.orders[0].order, done.orders[1].order]);
    let record =
        CashOutRecord { account: OWNER, market: table.id, reference, share_bp: 5_000, value: done.value, orders };
    let records = table.rig.records().into_iter().filter(|record| matches!(record, Record::CashOut(_)));
    assert_eq!(records.collect::<Vec<_>>(), [Record::CashOut(record.into())]);

    table.rig.settle(table.id, shares(&[1, 0, 0]));
    table.rig.seal();
    table.rig.drain();
    let search = table.rig.cell().search_answers(table.id, &[Key::order(&instruction)]).unwrap();
    assert_eq!(table.rig.gather(search).answers().unwrap().cashed_out(&instruction), Ok(done));
}

#[test]
fn an_older_format_refuses_a_cash_out() {
    let mut rig = Rig::new(format::BETTING_PRODUCTS - 1);
    let create = Command::CreateMarket { definition: definition(3).into(), reference: rig.reference() };
    let Verdict::MarketCreated(id) = rig.run(create) else { panic!("no market") };
    rig.ok(Command::Open { market: id });
    rig.trade(id, 1, 300, 1_000);
    let mut table = Table { rig, id };
    table.assert_refused(table.call(WHOLE_BP), Refusal::WrongState);
}

fn random_table(rng: &mut StdRng) -> Table {
    let (runners, kind) = (rng.random_range(2..=4), rng.random_range(0..6));
    let (winners, complete) = (if kind == 0 { 2 } else { 1 }, kind != 1);
    let definition = MarketDefinition { winners, complete, ..definition(runners) };
    Table::of(definition, options((kind == 2).then_some(NonRunners::Covered), kind > 3))
}

fn random_order(rng: &mut StdRng, runners: usize) -> BatchOrder {
    let (runner, side) = (rng.random_range(1..=runners as u64), if rng.random() { Back } else { Lay });
    let fair = Tick::of_price(100 * runners as u32).unwrap().index() - if side == Lay { 8 } else { 0 };
    let ticks = if rng.random_bool(0.1) { 0..350 } else { fair - 4..fair + 12 };
    let (price, size) = (Tick::new(rng.random_range(ticks)).unwrap().price(), rng.random_range(1..3_000));
    if rng.random_bool(0.03) { sp(runner, side, None, size) } else { limit(runner, side, price, size) }
}

#[test]
fn in_random_books_the_value_is_the_worst_case_and_exposure_never_rises() {
    let (mut accepted, mut refusals) = (0, std::collections::BTreeSet::new());
    for seed in 0..200 {
        let mut rng = StdRng::seed_from_u64(seed);
        let mut table = random_table(&mut rng);
        table.rig.has_twin = seed % 50 == 0;
        for _ in 0..12 {
            for _ in 0..8 {
                let order = random_order(&mut rng, table.market().definition().runners.len());
                let _ = table.place(rng.random_range(1..=4), &[order]);
            }
            let account = AccountId(rng.random_range(1..=4));
            let call =
                CashOut { account, ..table.call(*[1, 700, 5_000, WHOLE_BP, WHOLE_BP].choose(&mut rng).unwrap()) };
            let quote = match table.quote(&call) {
                Ok(quote) => quote,
                Err(refusal) => {
                    refusals.insert(refusal);
                    table.assert_refused(call, refusal);
                    continue;
                }
            };
            let greedy = CashOut { min_value: Some(quote.value + Minor(1)), reference: table.rig.reference(), ..call };
            table.assert_refused(greedy, Refusal::ValueTooLow);

            let (worst, margin, gain) = (table.worst_case(account), table.margin(account.0), table.gain(account.0));
            let done = table.cash_out(&CashOut { min_value: Some(quote.value), ..call }).unwrap();
            accepted += 1;
            assert_eq!((done.value, done.exposure, done.cancelled), (quote.value, quote.exposure, quote.cancelled));
            let quoted = quote.hedges.iter().map(|hedge| (hedge.runner, hedge.side, hedge.price, hedge.size));
            assert!(quoted.eq(done.orders.iter().map(|order| (order.runner, order.side, order.price, order.matched))));
            assert_eq!(done.value.0, table.worst_case(account), "seed {seed}");
            assert!(done.value.0 >= worst.min(0), "seed {seed}: the exposure rose");
            assert_eq!(
                (table.margin(account.0), table.gain(account.0)),
                (done.exposure.0, gain + margin - done.exposure.0)
            );
            if table.market().non_runners() != NonRunners::Covered {
                assert_eq!((done.exposure, quote.funds_needed), ((-done.value).or_zero(), Minor::ZERO), "seed {seed}");
            }
        }
        table.assert_trades_match_the_feed();
    }
    println!("{accepted} accepted; refusals: {refusals:?}");
    assert!(accepted > 500 && refusals.contains(&Refusal::NotFilled) && refusals.contains(&Refusal::ExposureWouldRise));
}

#[test]
fn without_a_minimum_it_loses_at_most_a_tenth_of_its_stake_against_the_last_price() {
    // A pot of 3,000 takes 1,000 at the last price of 3.00, 909 at 3.30 and 882 at 3.40.
    for (price, value) in [(330, Ok(-91)), (340, Err(Refusal::ValueTooLow))] {
        let mut table = Table::new();
        table.hold(1, Back, 300, 1_000);
        table.bet(3, limit(1, Back, price, 5_000));
        let done = table.cash_out(&CashOut { min_value: None, ..table.call(WHOLE_BP) });
        assert_eq!(done.map(|done| done.value.0), value);
    }
}

#[test]
fn a_starting_price_bounds_it_too() {
    let mut table = Table::new();
    table.bet(1, sp(1, Back, None, 10_000));
    table.bet(2, sp(1, Lay, None, 20_000));
    table.reconcile();
    table.rig.ok(Command::Open { market: table.id });
    table.bet(3, limit(1, Back, 100_000, 5_000));
    table.assert_refused(CashOut { min_value: None, ..table.call(WHOLE_BP) }, Refusal::ValueTooLow);
}
