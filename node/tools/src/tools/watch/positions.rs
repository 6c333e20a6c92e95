//! What each account has done in each open market, and with whom.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use stakehold_actors::domain::types::Side;

use super::{
    Leaf,
    books::{Bet, MARKET_LIFE_MS},
    tables::{Table, Trim},
};

#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Positions {
    /// By market and account.
    accounts: Table<(u64, u64), Position>,
    /// Matched volume by market, account and counterparty, with the last fill.
    pairs: Table<(u64, u64, u64), (f64, Option<Leaf>)>,
}

/// A volume is a sum of backers' stakes, whichever side the account took.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Position {
    pub volume: f64,
    pub in_play_volume: f64,
    pub risk: f64,
    pub placed: f64,
    pub cancelled: f64,
    /// The bets that the late-betting rule has scored, and the hits among them.
    pub scored: u32,
    pub hits: u32,
    /// By runner: the profit if it wins, and if it loses.
    pub outcomes: BTreeMap<u64, (f64, f64)>,
    pub last_fill: Option<Leaf>,
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Counterparty {
    pub account: u64,
    /// Its share of the other account's volume in the market.
    pub share: f64,
    pub last_fill: Option<Leaf>,
}

impl Positions {
    pub fn touch(&mut self, market: u64, account: u64, at: u64) -> &mut Position {
        self.accounts.touch((market, account), at)
    }

    pub fn bet(&mut self, bet: &Bet) {
        let fill = bet.fill;
        let position = self.touch(fill.market, fill.account, bet.at);
        position.volume += fill.size;
        position.in_play_volume += if bet.in_play { fill.size } else { 0.0 };
        position.risk += bet.risk();
        position.last_fill = Some(bet.leaf);
        let stake = if fill.side == Side::Back { fill.size } else { -fill.size };
        let (if_wins, if_loses) = position.outcomes.entry(fill.runner).or_default();
        *if_wins += stake * (f64::from(fill.price) / 100.0 - 1.0);
        *if_loses -= stake;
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
        let volume = self.accounts.get((market, account)).map_or(0.0, |position| position.volume);
        let shared = self.pairs.get((market, account, other)).map_or(0.0, |(volume, _)| *volume);
        if volume > 0.0 { (shared / volume).min(1.0) } else { 0.0 }
    }

    pub fn top_counterparty(&self, market: u64, account: u64) -> Option<Counterparty> {
        let all = self.pairs.range((market, account, 0)..=(market, account, u64::MAX));
        let ((_, _, top), &(_, last_fill)) = all.max_by(|a, b| a.1.0.total_cmp(&b.1.0))?;
        Some(Counterparty { account: top, share: self.share(market, account, top), last_fill })
    }

    pub fn in_market(&self, market: u64) -> impl Iterator<Item = (u64, &Position)> {
        self.accounts.range((market, 0)..=(market, u64::MAX)).map(|((_, account), position)| (account, position))
    }

    pub fn close(&mut self, market: u64) {
        self.accounts.remove_range((market, 0)..=(market, u64::MAX));
        self.pairs.remove_range((market, 0, 0)..=(market, u64::MAX, u64::MAX));
    }

    pub fn trim(&mut self, trim: &mut Trim) {
        self.accounts.trim(MARKET_LIFE_MS, trim);
        self.pairs.trim(MARKET_LIFE_MS, trim);
    }
}
