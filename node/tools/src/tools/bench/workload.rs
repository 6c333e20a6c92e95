//! Generates the benchmark's bets.
//!
//! Each has a random wallet, market, runner and side, a price up to ten ticks above 2.00, a size from 2.00 to 20.00,
//! and a unique reference. About two thirds match. Bet `n` of client `c` is a pure function of the seed, so it can be
//! resent without being stored.

use std::fmt::Write as _;

use stakehold_actors::{
    api::NewOrder,
    domain::types::{AccountId, MarketId, Minor, Reference, RunnerId, Side},
};

/// Runners per market.
pub const RUNNERS: u64 = 3;
/// Each wallet's initial balance, large enough never to run out.
pub const FUNDS: Minor = Minor::MAX_AMOUNT;
/// Account ids reserved per run. Wallet `n` has the id `run × WALLETS_SPAN + n`.
pub const WALLETS_SPAN: u64 = 1 << 20;

#[derive(Clone, Debug)]
pub struct Workload {
    /// Namespace of wallets and references, so that runs on one cluster do not collide.
    pub run: u64,
    pub seed: u64,
    pub wallets: u64,
    pub markets: Vec<MarketId>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Bet {
    pub account: AccountId,
    pub market: MarketId,
    pub runner: RunnerId,
    pub side: Side,
    pub price: u32,
    pub size: Minor,
}

/// splitmix64's finaliser: every bit of the result depends on every bit of the input.
fn mix(mut z: u64) -> u64 {
    z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    z ^ (z >> 31)
}

impl Workload {
    pub fn account(&self, n: u64) -> AccountId {
        AccountId(self.run * WALLETS_SPAN + n)
    }

    pub fn bet(&self, client: u32, n: u64) -> Bet {
        let mut state = mix(self.seed ^ u64::from(client) << 40) ^ mix(n.wrapping_add(1));
        let mut below = |bound: u64| {
            state = state.wrapping_add(0x9e37_79b9_7f4a_7c15);
            // The modulo bias is at most 2^-44.
            mix(state) % bound
        };
        Bet {
            account: self.account(1 + below(self.wallets)),
            market: self.markets[below(self.markets.len() as u64) as usize],
            runner: RunnerId(1 + below(RUNNERS)),
            side: if below(2) == 0 { Side::Back } else { Side::Lay },
            price: 200 + 2 * below(11) as u32,
            size: Minor(200 + below(1801) as i64),
        }
    }

    /// The orders of request `n`. All use the wallet and market of bet `n`, since a request has only one of each.
    pub fn orders(&self, client: u32, n: u64, batch: u32) -> (Bet, Vec<NewOrder>) {
        let first = self.bet(client, n);
        let orders = (0..u64::from(batch))
            .map(|index| {
                // The high bits keep these apart from other requests' bet numbers.
                let bet = if index == 0 { first } else { self.bet(client, n ^ index << 32) };
                NewOrder::plain(bet.runner, bet.side, bet.price, bet.size)
            })
            .collect();
        (first, orders)
    }

    pub(crate) fn reference_text(&self, client: u32, n: u64, to: &mut String) {
        let _ = write!(to, "b{:x}-{client:x}-{n:x}", self.run);
    }

    pub fn reference(&self, client: u32, n: u64) -> Reference {
        let mut text = String::with_capacity(32);
        self.reference_text(client, n, &mut text);
        Reference::new(&text).expect("short visible ASCII")
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use stakehold_actors::domain::trading::ladder::Tick;

    use super::*;

    fn workload() -> Workload {
        Workload { run: 7, seed: 42, wallets: 1000, markets: (0..10).map(|n| MarketId::new(n, 1)).collect() }
    }

    #[test]
    fn bets_have_the_documented_distribution() {
        let workload = workload();
        let bets: Vec<Bet> = (0..50_000).map(|n| workload.bet(3, n)).collect();
        assert!(bets.iter().all(|bet| Tick::of_price(bet.price).is_some()));
        let prices: BTreeSet<u32> = bets.iter().map(|bet| bet.price).collect();
        assert_eq!(prices, (0..=10).map(|n| 200 + 2 * n).collect());
        let sizes: BTreeSet<i64> = bets.iter().map(|bet| bet.size.0).collect();
        assert_eq!((sizes.first(), sizes.last(), sizes.len()), (Some(&200), Some(&2000), 1801));
        assert_eq!(bets.iter().map(|bet| bet.runner.0).collect::<BTreeSet<_>>(), [1, 2, 3].into());
        assert_eq!(bets.iter().map(|bet| bet.market).collect::<BTreeSet<_>>().len(), 10);
        let accounts: BTreeSet<AccountId> = bets.iter().map(|bet| bet.account).collect();
        assert_eq!((accounts.first(), accounts.last()), (Some(&workload.account(1)), Some(&workload.account(1000))));
        let backs = bets.iter().filter(|bet| bet.side == Side::Back).count();
        assert!((24_000..26_000).contains(&backs), "{backs}");
    }

    #[test]
    fn bets_are_deterministic_and_differ_between_clients() {
        let workload = workload();
        assert_eq!(workload.bet(1, 9), workload.clone().bet(1, 9));
        assert_ne!(workload.bet(1, 9), workload.bet(2, 9));
        let references: BTreeSet<Reference> = (0..4)
            .flat_map(|client| (0..1000).map(move |n| (client, n)))
            .map(|(c, n)| workload.reference(c, n))
            .collect();
        assert_eq!(references.len(), 4000);
    }
}
