//! Schemes in a recorded market. Cheats act just after recorded trades, and judge a price by the traded ones.

use stakehold_actors::domain::{trading::ladder::Tick, types::Side};

use super::{Cheat, chance_of, price_of};
use crate::tools::{
    recording::book::Level,
    watch::{
        SECOND_MS,
        eval::{
            script::opposite,
            tape::{Tape, Trade},
        },
    },
};

/// How far ahead a late bettor sees, and the edge that is worth a bet.
const FORESIGHT_MS: u64 = 8 * SECOND_MS;
const EDGE_MIN: f64 = 0.04;

/// The in-play offers that were worth taking for somebody who knew the trades of the next seconds, with their times.
pub fn openings(tape: &Tape) -> Vec<(u64, Level)> {
    let mut found: Vec<(u64, Level)> = Vec::new();
    for (index, now) in tape.trades.iter().enumerate().filter(|(_, trade)| trade.in_play) {
        let (runner, (lay, back)) = (now.level.runner, now.best);
        let coming = tape.trades[index..].iter().take_while(|later| later.at <= now.at + FORESIGHT_MS);
        let Some(last) = coming.filter(|later| later.level.runner == runner && later.at > now.at).last() else {
            continue;
        };
        for (side, price, sign) in [(Side::Lay, lay, 1.0), (Side::Back, back, -1.0)] {
            // One opening a second, so that a burst of trades does not outweigh the other moves.
            if let Some(price) = price
                && sign * (chance_of(last.level.price) - chance_of(price)) >= EDGE_MIN
                && found.last().is_none_or(|(at, _)| at + SECOND_MS <= now.at)
            {
                found.push((now.at, Level { runner, side, price }));
            }
        }
    }
    found
}

impl Cheat<'_> {
    /// Passes an expected `value` in 1 to 6 bets, with the chance mispriced by 15 % to 60 %. A quarter use two
    /// receivers. The bets bypass the book, as if it had been empty.
    pub(super) fn dump(&mut self, value: f64) {
        let giver = self.bettor();
        let receivers: Vec<u64> = (0..1 + u32::from(self.dice.chance(0.25))).map(|_| self.bettor()).collect();
        for (part, &receiver) in self.dice.split(value, 1, 6).into_iter().zip(receivers.iter().cycle()) {
            self.pass(giver, receiver, part);
        }
    }

    /// One bet that passes an expected `part`.
    pub(super) fn pass(&mut self, giver: u64, receiver: u64, part: f64) {
        let Trade { at, level, .. } = self.any_trade();
        let (chance, discount) = (chance_of(level.price), 1.0 - self.dice.between(0.15, 0.6));
        // The receiver takes the likelier outcome at too low a price.
        let (side, price) = match chance >= 0.5 || self.dice.chance(0.5) && chance >= 0.1 {
            true => (Side::Lay, price_of(chance * discount)),
            false => (Side::Back, price_of((1.0 - (1.0 - chance) * discount).min(0.99))),
        };
        let stake = (part / (chance / chance_of(price) - 1.0).abs().max(0.01)).ceil();
        self.script.trade(at, self.tape.market, [receiver, giver], Level { side, price, ..level }, stake);
    }

    /// Makes `volume` at the traded prices, in 2 to 12 round trips on one runner, or for a quarter on any.
    pub(super) fn wash(&mut self, volume: f64) {
        let (pair, runner, roams) =
            ([self.bettor(), self.bettor()], self.any_trade().level.runner, self.dice.chance(0.25));
        let trades: Vec<&Trade> =
            self.tape.trades.iter().filter(|trade| roams || trade.level.runner == runner).collect();
        for size in self.dice.split(volume / 2.0, 2, 12) {
            let Some(&&Trade { at, level, .. }) = self.dice.pick(&trades) else { continue };
            let back = Level { side: opposite(level.side), ..level };
            self.script.trade(at, self.tape.market, pair, level, size);
            self.script.trade(at + 1, self.tape.market, pair, back, (size * self.dice.between(0.85, 1.15)).ceil());
        }
    }

    /// Shows 3 to 30 times the mean trade, 0 to 4 ticks behind the best price, for 1 to 12 s. Four times in five,
    /// somebody takes the bait.
    pub(super) fn spoof(&mut self, times: u32) {
        let (account, market, trades) = (self.bettor(), self.tape.market, &self.tape.trades);
        let mean = trades.iter().map(|trade| trade.size).sum::<f64>() / trades.len() as f64;
        for _ in 0..times {
            let Trade { at, level, size, best: (lay, back), .. } = self.any_trade();
            let best = if level.side == Side::Lay { lay } else { back }.and_then(Tick::of_price);
            let behind = |tick: &Tick| if level.side == Side::Lay { tick.down() } else { tick.up() };
            let tick = std::iter::successors(best, behind).take(self.dice.whole(1, 5) as usize).last();
            let shown = Level { price: tick.map_or(level.price, Tick::price), ..level };
            let (bait, life_ms) =
                ((mean * self.dice.scale(3.0, 30.0)).ceil(), self.dice.whole(SECOND_MS, 12 * SECOND_MS));
            let mut order = self.script.place(at + 1, market, account, shown, bait);
            if self.dice.chance(0.8) {
                let (taker, wanted) = (self.crowd.draw(self.dice), Level { side: opposite(level.side), ..level });
                self.script.trade(at + life_ms / 2, market, [taker, account], wanted, size);
            }
            self.script.cancel(at + life_ms, &mut order, bait);
        }
    }

    /// Takes `bets` different openings. A market with fewer has no room for the scheme.
    pub(super) fn bet_late(&mut self, bets: u32, openings: &[(u64, Level)]) {
        if openings.len() < bets as usize {
            return;
        }
        let (account, mut unused) = (self.bettor(), openings.to_vec());
        for _ in 0..bets {
            let (at, level) = unused.swap_remove(self.dice.whole(0, unused.len() as u64 - 1) as usize);
            let (maker, size) = (self.crowd.draw(self.dice), self.dice.scale(1_000.0, 20_000.0).ceil());
            self.script.trade(at, self.tape.market, [account, maker], level, size);
        }
    }

    pub(super) fn any_trade(&mut self) -> Trade {
        *self.dice.pick(&self.tape.trades).expect("a tape has trades")
    }
}
