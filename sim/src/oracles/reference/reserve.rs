//! The reserve of a covered market, computed from all fills and orders as the exchange rules state it.

use std::collections::BTreeSet;

use stakehold_actors::domain::types::{AccountId, Persistence, RunnerId, Side};

use super::market::{Market, Order, Unmatched, worst};

impl Market {
    /// The arguments are those of [`Market::exposure_with`].
    pub fn reserve(&self, account: AccountId, more: &[Unmatched], without: Option<usize>) -> i64 {
        let open = self.stake(account).into_iter().flat_map(|stake| &stake.open);
        let open = open.filter(|at| Some(**at) != without).map(|at| &self.orders[*at]);
        let unmatched: Vec<Unmatched> = open.map(Order::unmatched).chain(more.iter().copied()).collect();
        let worth: Vec<_> = self.live.iter().map(|runner| self.sure_profits(account, *runner, &unmatched)).collect();
        -worst(&worth, usize::from(self.definition.winners), false)
    }

    /// `W'` and `X'` of one runner.
    fn sure_profits(&self, account: AccountId, runner: RunnerId, unmatched: &[Unmatched]) -> (i64, i64) {
        let (mut stakes, mut backs, mut lose) = (Vec::new(), Vec::new(), 0);
        for fill in self.fills.iter().filter(|fill| fill.runner == runner) {
            if self.orders[fill.back].account == account {
                stakes.push((fill.price, fill.stake / 100 * 100));
                backs.extend((fill.stake >= 100).then_some((fill.price, fill.stake)));
                lose -= fill.stake;
            }
            if self.orders[fill.lay].account == account {
                stakes.push((fill.price, -fill.stake));
                lose += fill.stake;
            }
        }
        let (mut sum, mut below) = (0, 100);
        for &(_, side, size, price, persistence) in unmatched.iter().filter(|order| order.0 == runner) {
            match side {
                Side::Back => lose -= size,
                Side::Lay if persistence == Persistence::MarketOnClose => {
                    sum -= i128::from(size) * i128::from(price - 100)
                }
                Side::Lay => stakes.push((price, -size)),
            }
        }
        let scaled = (self.is_scaled && sum == 0).then(|| worst_scaled(&backs, &stakes, self.live.len() as i128 - 1));
        for price in stakes.iter().map(|(price, _)| *price).collect::<BTreeSet<u32>>() {
            let net: i64 = stakes.iter().filter(|(at, _)| *at >= price).map(|(_, stake)| stake).sum();
            sum += i128::from(net.min(0)) * i128::from(price - below);
            below = price;
        }
        ((sum.div_euclid(100) as i64).max(scaled.unwrap_or(i64::MIN)), lose.min(0))
    }
}

/// The least profit over all factors. The lays are the negative `stakes`. It tries every factor at which any price
/// reaches 1.01, or does so after the rounding of all removals.
fn worst_scaled(backs: &[(u32, i64)], stakes: &[(u32, i64)], removals: i128) -> i64 {
    let kinks = stakes.iter().flat_map(|(price, _)| [202, 202 + removals].map(|to| (to, 2 * i128::from(*price))));
    let profits = kinks.filter(|(to, from)| to <= from).chain([(0, 1), (1, 1)]).map(|(to, from)| {
        // In halves of a hundredth, times `from`.
        let scaled = |price: u32| 2 * i128::from(price) * to;
        let won = backs.iter().filter(|(price, _)| scaled(*price) > (202 + removals) * from);
        let won = won.map(|&(price, stake)| i128::from(stake) * (scaled(price) - (200 + removals) * from) - 200 * from);
        let lost = stakes.iter().filter(|(_, stake)| *stake < 0);
        let lost =
            lost.map(|&(price, stake)| i128::from(stake) * (scaled(price).max(202 * from) - (200 - removals) * from));
        won.chain(lost).sum::<i128>().div_euclid(200 * from)
    });
    profits.min().unwrap_or_default().min(0) as i64
}
