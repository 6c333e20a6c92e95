//! What each account has matched in each open market, and with whom. A volume is a sum of backers' stakes, whichever side
//! the account took.

use serde::{Deserialize, Serialize};

use super::{
    Leaf,
    books::{Bet, MARKET_LIFE_MS},
    tables::{Table, Trim},
};

#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Positions {
    /// By market and account.
    pub volumes: Table<(u64, u64), f64>,
    /// By market, account and counterparty, with the last fill.
    pub pairs: Table<(u64, u64, u64), (f64, Option<Leaf>)>,
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Counterparty {
    pub account: u64,
    /// Its share of the other account's volume in the market.
    pub share: f64,
    pub last_fill: Option<Leaf>,
}

impl Positions {
    pub fn bet(&mut self, Bet { fill, at, .. }: &Bet) {
        *self.volumes.touch((fill.market, fill.account), *at) += fill.size;
    }

    pub fn pair(&mut self, taker: &Bet, maker: &Bet) {
        for (own, other) in [(taker, maker), (maker, taker)] {
            let (volume, leaf) = self.pairs.touch((own.fill.market, own.fill.account, other.fill.account), own.at);
            *volume += own.fill.size;
            *leaf = Some(own.leaf);
        }
    }

    /// The share of an account's volume in a market that it matched with `other`.
    pub fn share(&self, market: u64, account: u64, other: u64) -> f64 {
        let volume = self.volumes.get((market, account)).copied().unwrap_or_default();
        let shared = self.pairs.get((market, account, other)).map_or(0.0, |(volume, _)| *volume);
        if volume > 0.0 { (shared / volume).min(1.0) } else { 0.0 }
    }

    pub fn counterparties(&self, market: u64, account: u64) -> impl Iterator<Item = Counterparty> {
        let volume = self.volumes.get((market, account)).copied().unwrap_or(f64::INFINITY);
        let all = self.pairs.range((market, account, 0)..=(market, account, u64::MAX));
        all.map(move |((.., account), &(shared, last_fill))| Counterparty {
            account,
            share: (shared / volume).min(1.0),
            last_fill,
        })
    }

    pub fn close(&mut self, market: u64) {
        self.volumes.remove_range((market, 0)..=(market, u64::MAX));
        self.pairs.remove_range((market, 0, 0)..=(market, u64::MAX, u64::MAX));
    }

    pub fn trim(&mut self, trim: &mut Trim) {
        self.volumes.trim(MARKET_LIFE_MS, trim);
        self.pairs.trim(MARKET_LIFE_MS, trim);
    }
}
