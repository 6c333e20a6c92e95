//! Dumping: accounts pass money to others through bets at unfair prices.
//!
//! Value alone would accuse everyone whose stale offer is taken, so the pair must also make up most of the giver's
//! betting. The receiver is the subject, since it has the money. A ring splits the money so that no pair
//! reaches the amount, so linked pairs are also added up.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use stakehold_actors::domain::customers::cases::Rule;

use super::Context;
use crate::tools::watch::{
    Alert, HOUR_MS, Leaf, Subject, WEEK_MS,
    alert::{cite, money, percent},
    books::Bet,
    rings::{self, LINK_SHARE, RING_MAX},
    tables::{Rolling, Table, Trim},
};

/// The gain, as a share of the stakes, from which prices count as unfair.
pub const UNFAIR: f64 = 0.2;
const VOLUME_SHARE: f64 = 0.5;

pub type Week = Rolling<WEEK_MS, { 6 * HOUR_MS }>;

#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Dumping {
    pub volumes: Table<u64, Week>,
    /// By the lower account and the higher one.
    pub pairs: Table<(u64, u64), Pair>,
    /// The pairs that were [linked](Self::is_linked) at one of their fills, in both orders.
    pub links: Table<(u64, u64), ()>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Pair {
    /// What the lower account has gained.
    net: Week,
    stakes: Week,
    unfair_fills: Vec<Leaf>,
}

impl Dumping {
    pub fn bet(&mut self, bet: &Bet) {
        self.volumes.touch(bet.fill.account, bet.at).add(bet.at, bet.fill.size);
    }

    pub fn matched(&mut self, taker: &Bet, maker: &Bet, context: &mut Context<'_>) {
        let (low, high) = if taker.fill.account < maker.fill.account { (taker, maker) } else { (maker, taker) };
        let (key, at) = ((low.fill.account, high.fill.account), context.at);
        let pair = self.pairs.touch(key, at);
        pair.net.add(at, low.gain());
        pair.stakes.add(at, low.fill.size);
        if low.gain().abs() >= UNFAIR * low.fill.size {
            cite(&mut pair.unfair_fills, taker.leaf);
            cite(&mut pair.unfair_fills, maker.leaf);
        }
        self.judge_pair(key, [taker, maker], context);
        if self.is_linked(key, at) {
            self.links.insert(key, at, ());
            self.links.insert((key.1, key.0), at, ());
            self.judge_ring(key, context);
        }
    }

    /// Whether the pair's prices are unfair, and its bets a notable part of the volume of both.
    fn is_linked(&self, key: (u64, u64), at: u64) -> bool {
        let Some((net, stakes)) = self.pairs.get(key).map(|pair| (pair.net.sum(at), pair.stakes.sum(at))) else {
            return false;
        };
        let is_notable = |account| stakes >= LINK_SHARE * self.volume(account, at);
        stakes > 0.0 && net.abs() >= UNFAIR * stakes && is_notable(key.0) && is_notable(key.1)
    }

    fn volume(&self, account: u64, at: u64) -> f64 {
        self.volumes.get(account).map_or(f64::INFINITY, |volume| volume.sum(at))
    }

    /// Forgets a pair's bets, so that they do not serve as cover for the next ones. Returns the unfair fills.
    fn report(&mut self, key: (u64, u64), at: u64) -> Vec<Leaf> {
        let Pair { stakes, unfair_fills, .. } = self.pairs.remove(key).unwrap_or_default();
        for account in [key.0, key.1] {
            self.volumes.touch(account, at).subtract(&stakes);
        }
        unfair_fills
    }

    fn judge_ring(&mut self, (low, high): (u64, u64), context: &mut Context<'_>) {
        let (at, this) = (context.at, &*self);
        let linked = |account: u64| {
            let others = this.links.range((account, 0)..=(account, u64::MAX)).map(|((_, other), ())| other);
            others.filter(move |other| this.is_linked((account.min(*other), account.max(*other)), at))
        };
        let mut ring = rings::around([low, high], RING_MAX, linked);
        ring.sort_unstable();
        let links = Vec::from_iter(rings::pairs(&ring).filter(|key| self.is_linked(*key, at)));
        // Each account's gain, and its stakes in the ring.
        let mut parts = BTreeMap::<u64, (f64, f64)>::new();
        for (key, pair) in links.iter().filter_map(|key| Some((key, self.pairs.get(*key)?))) {
            for (account, gain) in [(key.0, pair.net.sum(at)), (key.1, -pair.net.sum(at))] {
                let part = parts.entry(account).or_default();
                *part = (part.0 + gain, part.1 + pair.stakes.sum(at));
            }
        }
        let givers = parts.iter().filter(|(_, (gain, _))| *gain < 0.0);
        let add = |sums: [f64; 3], (account, (gain, stakes)): (&u64, &(f64, f64))| {
            [sums[0] - gain, sums[1] + stakes, sums[2] + self.volume(*account, at)]
        };
        let ([given, stakes, volume], amount) = (givers.fold([0.0; 3], add), context.settings.dumping_amount as f64);
        let receiver = parts.iter().max_by(|a, b| a.1.0.total_cmp(&b.1.0)).map(|(account, _)| *account);
        let is_found = ring.len() > 2 && given >= amount && stakes >= VOLUME_SHARE * volume;
        let Some(receiver) = receiver.filter(|_| is_found) else { return };
        let summary = format!(
            "Accounts {} passed {} among themselves through bets at unfair prices. Account {receiver} gained the most.",
            rings::listed(&ring),
            money(given),
        );
        let alert = Alert::new(Rule::Dumping, Subject::Account(receiver), at, summary)
            .figure("Value passed in 7 days", money(given), money(amount))
            .figure(
                "The ring's share of the givers' volume",
                percent((stakes / volume).min(1.0)),
                percent(VOLUME_SHARE),
            );
        let alert = alert.citing(links.into_iter().flat_map(|key| self.report(key, at)));
        context.alerts.push(alert.involving(ring.into_iter().filter(|account| *account != receiver)));
    }

    fn judge_pair(&mut self, key: (u64, u64), [taker, maker]: [&Bet; 2], context: &mut Context<'_>) {
        let (at, Some(pair)) = (context.at, self.pairs.get(key)) else { return };
        let (net, stakes) = (pair.net.sum(at).round(), pair.stakes.sum(at));
        let (receiver, giver) = if net > 0.0 { key } else { (key.1, key.0) };
        let (given, amount) = (net.abs(), context.settings.dumping_amount as f64);
        if given < amount || given / stakes < UNFAIR {
            return;
        }
        let share = (stakes / self.volume(giver, at)).min(1.0);
        if share < VOLUME_SHARE {
            return;
        }
        let summary = format!(
            "Account {giver} passed {} to account {receiver} through bets at unfair prices, the last in market {}. \
             Their bets with each other are {} of all that account {giver} matched in 7 days.",
            money(given),
            taker.fill.market,
            percent(share),
        );
        let alert = Alert::new(Rule::Dumping, Subject::Account(receiver), at, summary)
            .figure("Value received in 7 days", money(given), money(amount))
            .figure("As a share of the pair's stakes", percent(given / stakes), percent(UNFAIR))
            .figure("The pair's share of the giver's volume", percent(share), percent(VOLUME_SHARE))
            .fact("The pair's stakes", money(stakes));
        context.alerts.push(alert.citing(self.report(key, at)).citing([taker.leaf, maker.leaf]).involving([giver]));
    }

    pub fn trim(&mut self, trim: &mut Trim) {
        self.volumes.trim(WEEK_MS, trim);
        self.pairs.trim(WEEK_MS, trim);
        self.links.trim(WEEK_MS, trim);
    }
}
