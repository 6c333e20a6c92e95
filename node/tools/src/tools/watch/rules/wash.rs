//! Wash trading: two accounts trade back and forth, which makes volume without risk.

use serde::{Deserialize, Serialize};
use stakehold_actors::domain::{cases::Rule, types::Side};

use super::Context;
use crate::tools::watch::{
    Alert, Leaf, Subject, WEEK_MS,
    alert::{cite, money, percent},
    books::Bet,
    positions::Positions,
    tables::{Table, Trim},
};

const FILLS_MIN: u64 = 6;
const NET_SHARE_MAX: f64 = 0.1;
const VOLUME_SHARE: f64 = 0.5;

/// By market, runner, the lower account and the higher one.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Wash(Table<(u64, u64, u64, u64), Pair>);

#[derive(Debug, Default, Serialize, Deserialize)]
struct Pair {
    fills: u64,
    volume: f64,
    /// What the lower account has backed, less what it has laid.
    net: f64,
    leaves: Vec<Leaf>,
}

impl Wash {
    pub fn matched(&mut self, taker: &Bet, maker: &Bet, positions: &Positions, context: &mut Context<'_>) {
        let (own, other) = if taker.fill.account < maker.fill.account { (taker, maker) } else { (maker, taker) };
        let (market, runner, low, high) = (own.fill.market, own.fill.runner, own.fill.account, other.fill.account);
        let pair = self.0.touch((market, runner, low, high), context.at);
        pair.fills += 1;
        pair.volume += own.fill.size;
        pair.net += if own.fill.side == Side::Back { own.fill.size } else { -own.fill.size };
        cite(&mut pair.leaves, own.leaf);
        let (amount, net_share) = (context.settings.wash_amount as f64, pair.net.abs() / pair.volume);
        if pair.fills < FILLS_MIN || pair.volume < amount || net_share > NET_SHARE_MAX {
            return;
        }
        let share = positions.share(market, low, high).min(positions.share(market, high, low));
        if share < VOLUME_SHARE {
            return;
        }
        let Pair { fills, volume, net, leaves } = std::mem::take(pair);
        let summary = format!(
            "Accounts {low} and {high} traded {} back and forth on runner {runner} of market {market}, in {fills} \
             fills that leave a position of only {}.",
            money(volume),
            money(net.abs()),
        );
        let alert = Alert::new(Rule::Wash, Subject::Account(low), context.at, summary)
            .figure("Fills", fills, FILLS_MIN)
            .figure("Volume", money(volume), money(amount))
            .figure("Net position as a share of the volume", percent(net_share), percent(NET_SHARE_MAX))
            .figure("The pair's least share of either's volume", percent(share), percent(VOLUME_SHARE));
        context.alerts.push(alert.citing(leaves).involving([high]));
    }

    pub fn close(&mut self, market: u64) {
        self.0.remove_range((market, 0, 0, 0)..=(market, u64::MAX, u64::MAX, u64::MAX));
    }

    pub fn trim(&mut self, trim: &mut Trim) {
        self.0.trim(WEEK_MS, trim);
    }
}
