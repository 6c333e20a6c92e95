//! Reads the detectors of a state file with layout 1. Postcard cannot skip a value, so the parts that are dropped are
//! described too: the random cut forest of `rcf3` 0.5.2 with its features, and the late bets of the last 10 s.

use std::collections::BTreeMap;

use serde::Deserialize;
use stakehold_actors::domain::customers::cases::Rule;

use super::{
    Books, Debt, Detectors, Dumping, LateBetting, Leaf, Odds, Positions, Spoofing, Subject, Table, Takeover, Traffic,
    Velocity, Wallets, Wash,
};
use crate::tools::watch::{
    books::Bet,
    rules::{dumping, late::Score, wash},
};

#[derive(Deserialize)]
pub(in crate::tools::watch) struct FirstLayout {
    books: Books,
    wallets: Wallets,
    positions: Table<(u64, u64), Position>,
    counterparties: Table<(u64, u64, u64), (f64, Option<Leaf>)>,
    volumes: Table<u64, dumping::Week>,
    pairs: Table<(u64, u64), dumping::Pair>,
    /// By market, runner and the two accounts.
    wash: Table<(u64, u64, u64, u64), wash::Pair>,
    spoofing: Spoofing,
    _late_markets: Table<u64, LateMarket>,
    scores: Table<u64, Score>,
    velocity: Velocity,
    takeover: Takeover,
    debt: Debt,
    odds: Odds,
    traffic: Traffic,
    _model: Model,
    raised: Table<(Rule, Subject, u64), ()>,
    seen: BTreeMap<u16, u64>,
    from: u64,
    expired_at: u64,
    events: u64,
    evicted: u64,
}

/// It begins with the volume.
type Position = (f64, [f64; 4], [u32; 2], BTreeMap<u64, [f64; 2]>, Option<Leaf>);
type LateMarket = ([u64; 2], Vec<(Bet, bool)>, Vec<u64>);
type Model = (Forest, Vec<f64>, Option<f64>, Vec<[f64; 8]>, Table<u64, f64>);
type Forest = (Config, Vec<Tree>, Vec<Sampler>, PointStore, u64, Generator);
type Config = ([u64; 4], f64, u64, bool, f64);
type Tree = ([u64; 2], Vec<Option<Node>>, Vec<u64>, Generator, u64);
type Sampler = (u64, Vec<f64>, Vec<u64>, u64);
type PointStore = ([u64; 3], bool, Matrix, Vec<bool>, Vec<u64>, u64, Vec<u64>, [u64; 2], Vec<f32>, u64);
type Matrix = (u8, [u64; 2], Vec<f32>);
type Generator = [u64; 4];

#[derive(Deserialize)]
#[expect(dead_code, reason = "it is only skipped")]
enum Node {
    Leaf([u64; 2]),
    Internal([u64; 3], f32, u64, Vec<f32>, Vec<f32>, f64),
}

impl From<FirstLayout> for Detectors {
    fn from(old: FirstLayout) -> Self {
        let FirstLayout { books, wallets, volumes, pairs, spoofing, velocity, takeover, debt, odds, traffic, .. } = old;
        let FirstLayout { raised, seen, from, expired_at, events, evicted, .. } = old;
        Self {
            positions: Positions {
                volumes: old.positions.map(|key, position| (key, position.0)),
                pairs: old.counterparties,
            },
            dumping: Dumping { volumes, pairs, links: Table::default() },
            wash: Wash(old.wash.map(|(market, runner, low, high), pair| ((market, low, high, runner), pair))),
            late: LateBetting::with_scores(old.scores),
            orders: Table::default(),
            books,
            wallets,
            spoofing,
            velocity,
            takeover,
            debt,
            odds,
            traffic,
            raised,
            seen,
            from,
            expired_at,
            events,
            evicted,
        }
    }
}
