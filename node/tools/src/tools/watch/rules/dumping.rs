//! Dumping: one account passes money to another through bets at unfair prices.
//!
//! Value alone would accuse everyone whose stale offer is taken, so the pair must also make up most of the giver's
//! betting. The receiver is the subject, since it has the money.

use serde::{Deserialize, Serialize};
use stakehold_actors::domain::cases::Rule;

use super::Context;
use crate::tools::watch::{
    Alert, HOUR_MS, Leaf, Subject, WEEK_MS,
    alert::{cite, money, percent},
    books::Bet,
    tables::{Rolling, Table, Trim},
};

/// The gain, as a share of the stakes, from which prices count as unfair.
pub const UNFAIR: f64 = 0.2;
const VOLUME_SHARE: f64 = 0.5;

type Week = Rolling<WEEK_MS, { 6 * HOUR_MS }>;

#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Dumping {
    volumes: Table<u64, Week>,
    /// By the lower account and the higher one.
    pairs: Table<(u64, u64), Pair>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
struct Pair {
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
        let (net, stakes) = (pair.net.sum(at).round(), pair.stakes.sum(at));
        let (receiver, giver) = if net > 0.0 { key } else { (key.1, key.0) };
        let (given, amount) = (net.abs(), context.settings.dumping_amount as f64);
        if given < amount || given / stakes < UNFAIR {
            return;
        }
        let share = (stakes / self.volumes.get(giver).map_or(f64::INFINITY, |volume| volume.sum(at))).min(1.0);
        if share < VOLUME_SHARE {
            return;
        }
        let summary = format!(
            "Account {giver} passed {} to account {receiver} through bets at unfair prices, the last in market {}. \
             Their bets with each other are {} of all that account {giver} matched in 7 days.",
            money(given),
            low.fill.market,
            percent(share),
        );
        let alert = Alert::new(Rule::Dumping, Subject::Account(receiver), at, summary)
            .figure("Value received in 7 days", money(given), money(amount))
            .figure("As a share of the pair's stakes", percent(given / stakes), percent(UNFAIR))
            .figure("The pair's share of the giver's volume", percent(share), percent(VOLUME_SHARE))
            .fact("The pair's stakes", money(stakes));
        let Pair { stakes, unfair_fills, .. } = std::mem::take(pair);
        // The reported bets must not serve as cover for the next ones.
        for account in [giver, receiver] {
            self.volumes.touch(account, at).subtract(&stakes);
        }
        context.alerts.push(alert.citing(unfair_fills).citing([taker.leaf, maker.leaf]).involving([giver]));
    }

    pub fn trim(&mut self, trim: &mut Trim) {
        self.volumes.trim(WEEK_MS, trim);
        self.pairs.trim(WEEK_MS, trim);
    }
}
