//! Seeded random operations, compared with the [model](super::model) after each. `STAKEHOLD_OPERATIONS` sets their
//! number.

use rand::{prelude::*, rngs::StdRng};
use stakehold_actors::domain::{
    ordering::{instruction::Replacement, starting_price::OrderType},
    trading::ladder::Tick,
};

use super::{model::Model, *};

const OPERATIONS_PER_MARKET: u64 = 100;
const ACCOUNTS: [u64; 4] = [1, 2, 3, 4];

#[test]
fn random_operations_agree_with_the_model() {
    let operations: u64 = std::env::var("STAKEHOLD_OPERATIONS").map_or(20_000, |text| text.parse().expect("a number"));
    let (mut cross_steps, mut sp_fills) = (0, 0);
    for seed in 0..operations / OPERATIONS_PER_MARKET {
        let mut run = Run::new(seed);
        let off = run.rng.random_range(10..OPERATIONS_PER_MARKET);
        for operation in 0..OPERATIONS_PER_MARKET {
            run.operate(operation == off);
            run.compare();
        }
        run.settle();
        cross_steps += run.model.cross_steps;
        sp_fills += run.model.sp_fills;
    }
    println!("{operations} operations, {cross_steps} cross-matches, {sp_fills} fills at the starting price");
    assert!(cross_steps.min(sp_fills) > operations / 50);
}

struct Run {
    seed: u64,
    rng: StdRng,
    table: Table,
    model: Model,
}

fn id(index: usize) -> OrderId {
    OrderId::new(0, index as u64 + 1)
}

impl Run {
    fn new(seed: u64) -> Self {
        let mut rng = StdRng::seed_from_u64(seed);
        let (runners, crosses) = (rng.random_range(2..=4), rng.random_bool(0.6));
        let mut table = Table::of(definition(runners), options((!crosses).then_some(NonRunners::Covered), crosses));
        table.rig.has_twin = seed.is_multiple_of(25);
        Self { seed, rng, table, model: Model { bets: Vec::new(), runners, crosses, cross_steps: 0, sp_fills: 0 } }
    }

    /// Mostly near the fair price, and a little on the side where the order rests.
    fn price(&mut self, side: Side) -> u32 {
        let fair = Tick::of_price(100 * self.model.runners as u32).unwrap().index() - if side == Lay { 5 } else { 0 };
        let range = if self.rng.random_bool(0.05) { 0..350 } else { fair - 6..fair + 12 };
        Tick::new(self.rng.random_range(range)).unwrap().price()
    }

    fn order(&mut self) -> BatchOrder {
        let (runner, side) =
            (self.rng.random_range(1..=self.model.runners), if self.rng.random() { Back } else { Lay });
        // A lay of 100 passes the rounding check, which the model lacks.
        let sizes = if side == Back && self.rng.random_bool(0.3) { 1..20 } else { 100..3_000 };
        let (price, size) = (self.price(side), self.rng.random_range(sizes));
        match self.rng.random_range(0..12) {
            0 => sp(runner, side, None, size),
            1 => sp(runner, side, Some(price), size),
            2 => on_close(limit(runner, side, price, size)),
            3 => fill_or_kill(limit(runner, side, price, size)),
            _ => limit(runner, side, price, size),
        }
    }

    fn operate(&mut self, is_off: bool) {
        let (market, account) = (self.table.id, self.rng.random_range(1..=4));
        let before = ACCOUNTS.map(|account| self.table.margin(account));
        let own = (0..self.model.bets.len())
            .filter(|at| self.model.bets[*at].account == account && self.model.bets[*at].left > 0);
        self.table.rig.now += 1;
        let mut added = 0;
        match (self.rng.random_range(0..60), own.choose(&mut self.rng)) {
            _ if is_off => {
                self.table.reconcile();
                (1..=self.model.runners).for_each(|runner| self.model.auction(runner));
            }
            (0, _) if !self.model.crosses && self.model.runners > 2 => {
                let (runner, factor) = (RunnerId(self.model.runners), self.rng.random_range(2_500..90_000));
                self.table.rig.ok(Command::RemoveRunner {
                    market,
                    runner,
                    factor,
                    reference: self.table.rig.reference(),
                });
                self.model.remove_runner(factor);
            }
            (1..10, Some(at)) => self.amend(at),
            (10..15, Some(at)) => added = self.replace(at),
            _ => added = self.place(account),
        }
        self.table.rig.ok(Command::Open { market });
        for (other, before) in ACCOUNTS.into_iter().zip(before) {
            assert!(self.table.margin(other) <= before + i64::from(other == account) * added, "seed {}", self.seed);
        }
    }

    /// Returns the most that this can add to the exposure. A reserve rounds up, and allows for the rounding of reduced
    /// prices. A lay for the starting price takes away its bound by scale.
    fn add(&mut self, account: u64, order: &BatchOrder) -> i64 {
        self.model.place(account, order);
        let bet = self.model.bets.last().unwrap();
        let allowance = match bet.side {
            Lay if !self.model.crosses && (bet.on_close || bet.kind != OrderType::Limit) => super::FUNDS,
            Lay if !self.model.crosses => order.order.size.0 * self.model.runners as i64 / 200,
            _ => 0,
        };
        bet.risk + allowance + 1
    }

    fn place(&mut self, account: u64) -> i64 {
        let count = if self.rng.random_bool(0.2) { 3 } else { 1 };
        let orders: Vec<_> = (0..count).map(|_| self.order()).collect();
        self.table.place(account, &orders).map_or(0, |_| orders.iter().map(|order| self.add(account, order)).sum())
    }

    fn replace(&mut self, at: usize) -> i64 {
        let old = self.model.bets[at].clone();
        let (price, reference) = (self.price(old.side), self.table.rig.reference());
        let replacement =
            Replacement { account: AccountId(old.account), market: self.table.id, order: id(at), price, reference };
        if self.table.decide(&Instruction::Replace(replacement)).is_err() {
            return 0;
        }
        self.model.bets[at].left = 0;
        let new = limit(old.runner, old.side, price, old.left);
        self.add(old.account, &if old.on_close { on_close(new) } else { new })
    }

    fn amend(&mut self, at: usize) {
        let (bet, by) = (&mut self.model.bets[at], self.rng.random_range(1..2_000));
        if self.rng.random() {
            let to = if bet.on_close { Persistence::Persist } else { Persistence::MarketOnClose };
            bet.on_close ^= self.table.amend(bet.account, id(at), Amendment::SetPersistence(to)).is_ok();
        } else if self.table.amend(bet.account, id(at), Amendment::Cancel { reduction: Some(Minor(by)) }).is_ok() {
            assert_eq!(bet.kind, OrderType::Limit);
            bet.left -= by.min(bet.left);
        }
    }

    fn compare(&self) {
        let Self { seed, table, model, .. } = self;
        for (at, bet) in model.bets.iter().enumerate() {
            let (view, value) = (table.view(id(at)), bet.fills.iter().map(|(price, stake)| price * stake).sum::<i64>());
            assert_eq!((view.remaining.0, view.matched_value), (bet.left, value.into()), "seed {seed}: {bet:?}");
            assert!(-bet.profit(bet.runner) <= bet.risk, "seed {seed}: {bet:?} exceeds its liability");
        }
        for winner in 1..=model.runners {
            let house = -model.bets.iter().map(|bet| bet.profit(winner)).sum::<i64>();
            assert!(house == 0 || (house > 0 && model.crosses), "seed {seed}: the house has {house}");
        }
        for account in ACCOUNTS {
            let (margin, exposure) = (table.margin(account), model.exposure(account));
            assert!(margin == exposure || (margin > exposure && !model.crosses), "seed {seed}: {margin}, {exposure}");
            assert_eq!(table.gain(account), -margin, "seed {seed}");
        }
    }

    fn settle(&mut self) {
        let Self { seed, table, model, rng } = self;
        table.assert_trades_match_the_feed();
        for (at, bet) in model.bets.iter().enumerate().filter(|(_, bet)| bet.runner <= model.runners) {
            let fills: Vec<_> = table.fills(id(at)).into_iter().map(|(price, stake)| (price.into(), stake)).collect();
            assert_eq!(bet.fills, fills, "seed {seed}");
        }
        for _ in 0..2 {
            let mut parts: Vec<u32> = (0..model.runners).map(|_| rng.random_range(0..2)).collect();
            *parts.choose_mut(rng).unwrap() = 1;
            table.rig.settle(table.id, shares(&parts));
            let winners: Vec<u64> = (1..).zip(parts).filter(|(_, part)| *part == 1).map(|(runner, _)| runner).collect();
            let sums = ACCOUNTS.map(|account| {
                let own = model.bets.iter().filter(|bet| bet.account == account);
                own.flat_map(|bet| winners.iter().map(|winner| bet.profit(*winner))).sum::<i64>()
            });
            let net = |sum: i64| sum.div_euclid(winners.len() as i64);
            assert_eq!(ACCOUNTS.map(|account| table.gain(account)), sums.map(net), "seed {seed}");
            assert_eq!(
                table.rig.cell().ledger().cross_income(),
                i128::from(net(-sums.iter().sum::<i64>())),
                "seed {seed}"
            );
            // The correction in the next round then finds the market filed.
            if seed.is_multiple_of(4) && !table.market().is_filed() {
                let before = crate::catalogue::filing::reads(&table.rig, table.id);
                table.rig.seal();
                table.rig.drain();
                assert!(table.market().is_filed());
                assert_eq!(crate::catalogue::filing::reads(&table.rig, table.id), before, "seed {seed}");
            }
        }
    }
}
