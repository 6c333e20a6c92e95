//! Dumping and wash trades among three to five accounts, so that no pair stands out.

use super::Cheat;
use crate::tools::watch::{SECOND_MS, eval::tape::Trade};

impl Cheat<'_> {
    fn ring(&mut self) -> Vec<u64> {
        (0..self.dice.whole(3, 5)).map(|_| self.bettor()).collect()
    }

    /// Passes an expected `value` from several accounts to one, from one to several, or from one to another through the
    /// rest. Each pair makes 1 to 3 bets.
    pub(super) fn dump_in_ring(&mut self, value: f64) {
        let (ring, shape) = (self.ring(), self.dice.whole(0, 2));
        let others = &ring[if shape == 2 { 2 } else { 1 }..];
        for (&other, share) in others.iter().zip(self.dice.split(value, others.len() as u64, others.len() as u64)) {
            let hops = match shape {
                0 => vec![(other, ring[0])],
                1 => vec![(ring[0], other)],
                _ => vec![(ring[0], other), (other, ring[1])],
            };
            for (giver, receiver) in hops {
                self.dice.split(share, 1, 3).into_iter().for_each(|part| self.pass(giver, receiver, part));
            }
        }
    }

    /// Makes `volume` in 1 to 6 rounds, in each of which every account takes an offer of the next, up to 30 s later. A
    /// quarter use any runner.
    pub(super) fn wash_in_ring(&mut self, volume: f64) {
        let (ring, runner, roams) = (self.ring(), self.any_trade().level.runner, self.dice.chance(0.25));
        let trades = Vec::from_iter(self.tape.trades.iter().filter(|trade| roams || trade.level.runner == runner));
        let end = self.tape.trades[self.tape.trades.len() - 1].at;
        for size in self.dice.split(volume / ring.len() as f64, 1, 6) {
            let Some(&&Trade { mut at, level, .. }) = self.dice.pick(&trades) else { continue };
            for (&taker, &maker) in ring.iter().zip(ring.iter().cycle().skip(1)) {
                let size = (size * self.dice.between(0.9, 1.1)).ceil();
                self.script.trade(at, self.tape.market, [taker, maker], level, size);
                at = end.min(at + self.dice.whole(1, 30 * SECOND_MS));
            }
        }
    }
}
