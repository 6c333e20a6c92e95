//! A naive model of a one-winner market: one list of bets, searched and summed again for every question.

use std::{collections::BTreeMap, sync::LazyLock};

use stakehold_actors::domain::{
    ordering::starting_price::OrderType,
    trading::{ladder::Tick, settlement::reduced_price},
};

use super::*;

#[derive(Clone, Debug)]
pub struct Bet {
    pub account: u64,
    pub runner: u64,
    pub side: Side,
    pub price: i64,
    pub kind: OrderType,
    pub on_close: bool,
    /// Unmatched stake, or an SP order's liability.
    pub left: i64,
    /// The most that the bet may lose.
    pub risk: i64,
    /// Prices and stakes.
    pub fills: Vec<(i64, i64)>,
}

#[derive(Clone, Debug)]
pub struct Model {
    pub bets: Vec<Bet>,
    pub runners: u64,
    pub crosses: bool,
    pub cross_steps: u64,
    pub sp_fills: u64,
}

fn pot(stake: i64, price: i64) -> i64 {
    stake * price / 100
}

/// Positive for the side that prefers high prices.
pub fn sign(side: Side) -> i64 {
    if side == Back { 1 } else { -1 }
}

fn ticks() -> impl DoubleEndedIterator<Item = i64> {
    Tick::all().map(|tick| tick.price().into())
}

impl Bet {
    pub fn cost(&self) -> i64 {
        if self.side == Lay && self.kind == OrderType::Limit {
            pot(self.left, self.price) - self.left
        } else {
            self.left
        }
    }

    pub fn profit(&self, winner: u64) -> i64 {
        let backers = |&(price, stake): &(i64, i64)| i64::from(winner == self.runner) * pot(stake, price) - stake;
        sign(self.side) * self.fills.iter().map(backers).sum::<i64>()
    }

    /// The stake in an auction at this price.
    fn stake_at(&self, price: i64) -> i64 {
        match self.kind {
            OrderType::Limit | OrderType::LimitOnClose if sign(self.side) * (price - self.price) < 0 => 0,
            OrderType::MarketOnClose | OrderType::LimitOnClose if self.side == Lay => self.left * 100 / (price - 100),
            _ => self.left,
        }
    }
}

impl Model {
    pub fn exposure(&self, account: u64) -> i64 {
        let loss = |winner| {
            let own = self.bets.iter().filter(|bet| bet.account == account);
            own.map(|bet| i64::from((bet.runner == winner) == (bet.side == Lay)) * bet.cost() - bet.profit(winner))
                .sum()
        };
        (1..=self.runners).map(loss).fold(0, i64::max)
    }

    pub fn place(&mut self, account: u64, BatchOrder { order, order_type, .. }: &BatchOrder) {
        let bet = Bet {
            account,
            runner: order.runner.0,
            side: order.side,
            price: order.price.into(),
            kind: *order_type,
            on_close: order.persistence == Persistence::MarketOnClose,
            left: order.size.0,
            risk: 0,
            fills: Vec::new(),
        };
        let taker = self.bets.len();
        self.bets.push(Bet { risk: bet.cost(), ..bet });
        let before = order.fill_or_kill.then(|| self.clone());
        if *order_type == OrderType::Limit {
            self.execute(taker);
        }
        if let Some(before) = before.filter(|_| self.bets[taker].left > 0) {
            *self = before;
            self.bets[taker].left = 0;
        }
    }

    /// Removes the last runner from a covered market.
    pub fn remove_runner(&mut self, factor: u32) {
        for bet in &mut self.bets {
            if bet.runner == self.runners || (bet.side == Lay && bet.kind != OrderType::MarketOnClose) {
                bet.left = 0;
            }
            bet.fills.retain(|_| bet.runner != self.runners);
            bet.fills.iter_mut().for_each(|(price, _)| *price = reduced_price(*price as u32, factor).into());
        }
        self.runners -= 1;
    }

    pub fn auction(&mut self, runner: u64) {
        for bet in self.bets.iter_mut().filter(|bet| bet.runner == runner && bet.on_close && bet.left > 0) {
            bet.left = if bet.side == Lay && bet.cost() < 1_000 { 0 } else { bet.cost() };
            bet.kind = OrderType::MarketOnClose;
        }
        let sides = [Back, Lay].map(|side| self.queue(runner, side, |_| true));
        let price = self.starting_price(&sides);
        let [backs, mut lays] =
            sides.map(|side| side.into_iter().map(|at| (at, self.bets[at].stake_at(price))).collect::<Vec<_>>());
        for (back, mut wanted) in backs {
            for (lay, offered) in &mut lays {
                let stake = wanted.min(*offered);
                (wanted, *offered) = (wanted - stake, *offered - stake);
                [back, *lay].into_iter().for_each(|at| self.fill(at, price, stake));
                self.sp_fills += u64::from(stake > 0);
            }
        }
        self.bets
            .iter_mut()
            .filter(|bet| bet.runner == runner && bet.kind != OrderType::Limit)
            .for_each(|bet| bet.left = 0);
    }

    fn starting_price(&self, [backs, lays]: &[Vec<usize>; 2]) -> i64 {
        static ABOVE_LOWEST: LazyLock<Vec<i64>> = LazyLock::new(|| (102..=100_000).collect());
        let total = |side: &[usize], price| side.iter().map(|at| self.bets[*at].stake_at(price)).sum::<i64>();
        let balance = 101 + ABOVE_LOWEST.partition_point(|price| total(lays, *price) >= total(backs, *price)) as i64;
        let prices = ticks().chain([balance, 100_000.min(balance + 1)]);
        let all: Vec<_> = prices.map(|price| (total(backs, price).min(total(lays, price)), price)).collect();
        let best = all.iter().map(|(stake, price)| stake * price).max().unwrap();
        all.into_iter().filter(|(stake, price)| 10 * stake * price >= 9 * best).max().unwrap().1
    }

    /// Indexes of unmatched bets, in priority.
    fn queue(&self, runner: u64, side: Side, which: impl Fn(&Bet) -> bool) -> Vec<usize> {
        let belongs = |bet: &Bet| (bet.runner, bet.side) == (runner, side) && bet.left > 0 && which(bet);
        let mut queue: Vec<_> = (0..self.bets.len()).filter(|at| belongs(&self.bets[*at])).collect();
        queue.sort_by_key(|at| {
            (self.bets[*at].kind != OrderType::MarketOnClose).then(|| sign(side) * self.bets[*at].price)
        });
        queue
    }

    fn fill(&mut self, at: usize, price: i64, stake: i64) {
        let bet = &mut self.bets[at];
        if stake > 0 {
            assert!(
                bet.kind == OrderType::MarketOnClose || sign(bet.side) * (price - bet.price) >= 0,
                "a broken limit"
            );
            bet.left -= stake;
            bet.fills.push((price, stake));
        }
    }

    fn execute(&mut self, taker: usize) {
        let Bet { account, runner, side, price: limit, .. } = self.bets[taker];
        let mut tried = Vec::new();
        while self.bets[taker].left > 0 {
            let offers = |model: &Self, limit: i64| {
                model.queue(runner, if side == Back { Lay } else { Back }, |bet| {
                    bet.kind == OrderType::Limit && sign(side) * (bet.price - limit) >= 0
                })
            };
            let direct = offers(self, limit)
                .iter()
                .map(|at| &self.bets[*at])
                .find(|bet| bet.account != account)
                .map(|bet| bet.price);
            if self.crosses && self.cross(taker, direct.map_or(limit, |price| price + sign(side)), &mut tried) {
                continue;
            }
            for maker in offers(self, direct.unwrap_or(limit)) {
                let (price, stake) = (self.bets[maker].price, self.bets[maker].left.min(self.bets[taker].left));
                if self.bets[maker].account == account && stake > 0 {
                    self.bets[maker].left = 0;
                } else {
                    [taker, maker].into_iter().for_each(|at| self.fill(at, price, stake));
                }
            }
            if direct.is_none() {
                return;
            }
        }
    }

    /// Makes one step at `limit` or better, if there is one.
    fn cross(&mut self, taker: usize, limit: i64, tried: &mut Vec<i64>) -> bool {
        let Bet { account, runner, side, left, .. } = self.bets[taker];
        let others = (1..=self.runners).filter(|other| *other != runner);
        let queues: Vec<_> = others
            .map(|other| self.queue(other, side, |bet| bet.kind == OrderType::Limit && bet.account != account))
            .collect();
        for (price, offered) in
            self.ladder(side, &queues).into_iter().filter(|(price, _)| sign(side) * (price - limit) >= 0)
        {
            if tried.len() == 64 || tried.iter().any(|earlier| sign(side) * (price - earlier) >= 0) {
                continue;
            }
            tried.push(price);
            for stake in (1..=left.min(offered * 100 / price)).rev().take(32) {
                let legs: Option<Vec<_>> =
                    queues.iter().map(|queue| self.walk(side, queue, pot(stake, price))).collect();
                let legs = legs.unwrap_or_default().concat();
                let total = stake + legs.iter().map(|(_, stake)| stake).sum::<i64>();
                if total > stake && sign(side) * (total - pot(stake, price)) >= 0 {
                    self.fill(taker, price, stake);
                    legs.into_iter().for_each(|(maker, stake)| self.fill_leg(maker, stake));
                    self.cross_steps += 1;
                    return true;
                }
            }
        }
        false
    }

    fn fill_leg(&mut self, maker: usize, stake: i64) {
        let Bet { runner, side, price, .. } = self.bets[maker];
        let queue = self.queue(runner, side, |bet| bet.kind == OrderType::Limit);
        queue.into_iter().take_while(|at| *at != maker).for_each(|own| self.bets[own].left = 0);
        self.fill(maker, price, stake);
    }

    /// Each virtual price, and the pot on offer at it or better.
    fn ladder(&self, side: Side, queues: &[Vec<usize>]) -> Vec<(i64, i64)> {
        let chance = |price: i64| (10_i64.pow(15) + if side == Back { price - 1 } else { 0 }) / price;
        let (mut ladder, mut taken) = (Vec::new(), 0);
        while let Some(levels) = queues.iter().map(|queue| self.level_beyond(queue, taken)).collect::<Option<Vec<_>>>()
        {
            let sum: i64 = levels.iter().map(|(price, _)| chance(*price)).sum();
            let mut fair = ticks().filter(|price| sign(side) * (chance(*price) + sum - 10_i64.pow(13)) >= 0);
            let Some(price) = (if side == Back { fair.next_back() } else { fair.next() }) else { break };
            taken = levels.iter().map(|(_, through)| *through).min().unwrap();
            ladder.retain(|(other, _)| *other != price);
            ladder.push((price, taken));
        }
        ladder
    }

    /// The best price after `taken` of the pots is gone, and the sum of the pots through that level.
    fn level_beyond(&self, queue: &[usize], taken: i64) -> Option<(i64, i64)> {
        let (mut levels, mut through) = (BTreeMap::<i64, i64>::new(), 0);
        for bet in queue.iter().map(|at| &self.bets[*at]) {
            *levels.entry(sign(bet.side) * bet.price).or_default() += bet.left;
        }
        levels.into_iter().find_map(|(price, size)| {
            through += pot(size, price.abs());
            (through > taken).then_some((price.abs(), through))
        })
    }

    fn walk(&self, side: Side, queue: &[usize], mut wanted: i64) -> Option<Vec<(usize, i64)>> {
        let mut legs = Vec::new();
        for &at in queue {
            let Bet { price, left, .. } = self.bets[at];
            let is_enough =
                |stake: &i64| if side == Back { pot(stake + 1, price) > wanted } else { pot(*stake, price) >= wanted };
            let stake = (wanted.max(0) * 100 / price..left).find(is_enough).unwrap_or(left);
            wanted -= pot(stake, price);
            legs.extend((stake > 0).then_some((at, stake)));
            if stake < left {
                break;
            }
        }
        (side == Back || wanted <= 0).then_some(legs)
    }
}
