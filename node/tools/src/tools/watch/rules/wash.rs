//! Wash trading: two to five accounts trade in a circle, which makes volume without risk.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use stakehold_actors::domain::{customers::cases::Rule, types::Side};

use super::Context;
use crate::tools::watch::{
    Alert, Leaf, Subject, WEEK_MS,
    alert::{cite, money, percent},
    books::Bet,
    positions::Positions,
    rings::{self, LINK_SHARE, RING_MAX},
    tables::{Table, Trim},
};

const FILLS_MIN: u64 = 4;
const NET_SHARE_MAX: f64 = 0.1;
const VOLUME_SHARE: f64 = 0.5;
/// Bystanders who are linked to a ring and drop out of it again.
const BYSTANDERS_MAX: usize = 3;

/// By market, the lower account, the higher one and the runner.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Wash(pub Table<(u64, u64, u64, u64), Pair>);

#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Pair {
    fills: u64,
    volume: f64,
    /// What the lower account has backed, less what it has laid.
    net: f64,
    leaves: Vec<Leaf>,
}

/// One account's trades within a ring.
#[derive(Clone, Copy)]
struct Part {
    volume: f64,
    /// The sum of its net positions on each runner, without their signs.
    position: f64,
}

impl Part {
    fn net_share(self) -> f64 {
        if self.volume > 0.0 { self.position / self.volume } else { 1.0 }
    }
}

impl Wash {
    pub fn matched(&mut self, taker: &Bet, maker: &Bet, positions: &Positions, context: &mut Context<'_>) {
        let (own, other) = if taker.fill.account < maker.fill.account { (taker, maker) } else { (maker, taker) };
        let (market, low, high) = (own.fill.market, own.fill.account, other.fill.account);
        let pair = self.0.touch((market, low, high, own.fill.runner), context.at);
        pair.fills += 1;
        pair.volume += own.fill.size;
        pair.net += if own.fill.side == Side::Back { own.fill.size } else { -own.fill.size };
        cite(&mut pair.leaves, own.leaf);
        if positions.share(market, low, high).min(positions.share(market, high, low)) >= LINK_SHARE {
            let ring = self.ring(market, [low, high], positions);
            context.alerts.extend(self.judge(market, &ring, positions, context));
        }
    }

    pub fn close(&mut self, market: u64) {
        self.0.remove_range((market, 0, 0, 0)..=(market, u64::MAX, u64::MAX, u64::MAX));
    }

    pub fn trim(&mut self, trim: &mut Trim) {
        self.0.trim(WEEK_MS, trim);
    }

    fn between(&self, market: u64, (low, high): (u64, u64)) -> impl Iterator<Item = (u64, &Pair)> {
        self.0.range((market, low, high, 0)..=(market, low, high, u64::MAX)).map(|((.., runner), pair)| (runner, pair))
    }

    fn part(&self, market: u64, ring: &[u64], account: u64) -> Part {
        let (mut volume, mut nets) = (0.0, BTreeMap::<u64, f64>::new());
        for &other in ring {
            for (runner, pair) in self.between(market, (account.min(other), account.max(other))) {
                volume += pair.volume;
                *nets.entry(runner).or_default() += if account < other { pair.net } else { -pair.net };
            }
        }
        Part { volume, position: nets.values().map(|net| net.abs()).sum() }
    }

    /// The accounts around a pair that keep no position from their trades with each other, ascending.
    fn ring(&self, market: u64, pair: [u64; 2], positions: &Positions) -> Vec<u64> {
        let linked = |account| {
            let close = positions.counterparties(market, account).filter(|other| other.share >= LINK_SHARE);
            close.map(|other| other.account).filter(move |other| positions.share(market, *other, account) >= LINK_SHARE)
        };
        let mut ring = rings::around(pair, RING_MAX + BYSTANDERS_MAX, linked);
        ring.sort_unstable();
        loop {
            let shares = ring.iter().map(|account| self.part(market, &ring, *account).net_share()).enumerate();
            match shares.max_by(|a, b| a.1.total_cmp(&b.1)) {
                Some((index, share)) if share > NET_SHARE_MAX => ring.remove(index),
                _ => return ring,
            };
        }
    }

    fn judge(&mut self, market: u64, ring: &[u64], positions: &Positions, context: &Context<'_>) -> Option<Alert> {
        let pairs = Vec::from_iter(rings::pairs(ring).flat_map(|key| self.between(market, key)).map(|(_, pair)| pair));
        let (fills, volume) =
            pairs.iter().fold((0, 0.0), |(fills, volume), pair| (fills + pair.fills, volume + pair.volume));
        let inside = |account: &u64| ring.iter().map(|other| positions.share(market, *account, *other)).sum::<f64>();
        let (share, amount) = (ring.iter().map(inside).fold(1.0, f64::min), context.settings.wash_amount as f64);
        if ring.len() > RING_MAX || fills < FILLS_MIN || volume < amount || share < VOLUME_SHARE {
            return None;
        }
        let net_share = ring.iter().map(|account| self.part(market, ring, *account).net_share()).fold(0.0, f64::max);
        let summary = format!(
            "Accounts {} traded {} with each other in market {market}, in {fills} fills that leave hardly a position.",
            rings::listed(ring),
            money(volume),
        );
        let alert = Alert::new(Rule::Wash, Subject::Account(ring[0]), context.at, summary)
            .figure("Fills", fills, FILLS_MIN)
            .figure("Volume", money(volume), money(amount))
            .figure("Largest net position as a share of the volume", percent(net_share), percent(NET_SHARE_MAX))
            .figure("Their least share of one's volume", percent(share), percent(VOLUME_SHARE))
            .citing(pairs.iter().flat_map(|pair| pair.leaves.iter().copied()));
        rings::pairs(ring)
            .for_each(|(low, high)| self.0.remove_range((market, low, high, 0)..=(market, low, high, u64::MAX)));
        Some(alert.involving(ring[1..].iter().copied()))
    }
}
