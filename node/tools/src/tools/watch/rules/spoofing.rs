//! Spoofing: an account shows a large order that it does not mean, trades the other side, and cancels the order.

use std::collections::VecDeque;

use serde::{Deserialize, Serialize};
use stakehold_actors::domain::{customers::cases::Rule, types::Side};

use super::Context;
use crate::tools::watch::{
    Alert, DAY_MS, Leaf, MINUTE_MS, SECOND_MS, Subject,
    alert::{money, percent},
    books::{Bet, Books},
    event::Order,
    tables::{Table, Trim, quantile},
};

const SIZE_FACTOR: f64 = 3.0;
/// Orders that a market needs for a median.
const SIZES_MIN: usize = 8;
const TICKS_BEHIND_MAX: usize = 5;
const CANCELLED_SHARE: f64 = 0.9;
const LIFE_MS: u64 = 15 * SECOND_MS;
/// Among many orders, some look like this by chance.
const ORDER_SHARE: f64 = 0.1;

#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Spoofing {
    /// Large orders near the best price, by market, runner, account and order.
    large: Table<(u64, u64, u64, u64), Large>,
    /// By account, those of the last day.
    episodes: Table<u64, VecDeque<Episode>>,
}

#[derive(Debug, Serialize, Deserialize)]
struct Large {
    side: Side,
    placed: Leaf,
    median: f64,
    /// The owner's first fill on the other side since.
    traded: Option<Leaf>,
}

#[derive(Debug, Serialize, Deserialize)]
struct Episode {
    at: u64,
    placed: Leaf,
    traded: Leaf,
    cancelled: Leaf,
}

impl Spoofing {
    pub fn placed(&mut self, order: &Order, ticks_behind: Option<usize>, books: &Books, context: &Context<'_>) {
        if ticks_behind.is_none_or(|ticks| ticks > TICKS_BEHIND_MAX) {
            return;
        }
        // Counting is cheaper than finding the median, and most orders end here.
        let count = |(all, small), size| (all + 1, small + usize::from(SIZE_FACTOR * size <= order.size));
        let (all, small) = books.sizes(order.market).fold((0, 0), count);
        if all >= SIZES_MIN && small > all / 2 {
            let median = quantile(books.sizes(order.market), 0.5);
            self.large.insert(
                key(order),
                context.at,
                Large { side: order.side, placed: context.leaf, median, traded: None },
            );
        }
    }

    pub fn bet(&mut self, Bet { fill, leaf, .. }: &Bet) {
        let order = |order| (fill.market, fill.runner, fill.account, order);
        for large in self.large.range_mut(order(0)..=order(u64::MAX)).filter(|large| large.side != fill.side) {
            large.traded.get_or_insert(*leaf);
        }
    }

    /// `orders` is the number that the account has placed in the last day.
    pub fn cancelled(&mut self, order: &Order, orders: f64, context: &mut Context<'_>) {
        let at = context.at;
        if order.cancelled / order.size < CANCELLED_SHARE {
            return;
        }
        let Some(Large { placed, median, traded: Some(traded), .. }) = self.large.remove(key(order)) else { return };
        if at.saturating_sub(order.placed) > LIFE_MS {
            return;
        }
        let episodes = self.episodes.touch(order.account, at);
        // Several orders around one trade are one episode.
        episodes.retain(|episode| episode.at + DAY_MS > at && episode.traded != traded);
        episodes.push_back(Episode { at, placed, traded, cancelled: context.leaf });
        let (times, threshold) = (episodes.len() as u64, context.settings.spoofing_times);
        if times < threshold || (times as f64) < ORDER_SHARE * orders {
            return;
        }
        let summary = format!(
            "Account {} showed a large order near the best price, traded the other side and cancelled the order within \
             15 s, {times} times in a day. The last order was for {} on runner {} of market {}.",
            order.account,
            money(order.size),
            order.runner,
            order.market,
        );
        let alert = Alert::new(Rule::Spoofing, Subject::Account(order.account), at, summary)
            .figure("Times in 24 hours", times, threshold)
            .figure("Share of its orders", percent(times as f64 / orders.max(times as f64)), percent(ORDER_SHARE))
            .figure("Size of the last order", money(order.size), money(SIZE_FACTOR * median));
        context.alerts.push(alert.citing(episodes.drain(..).flat_map(|e| [e.placed, e.traded, e.cancelled])));
    }

    pub fn trim(&mut self, trim: &mut Trim) {
        self.large.trim(MINUTE_MS, trim);
        self.episodes.trim(DAY_MS, trim);
    }
}

fn key(order: &Order) -> (u64, u64, u64, u64) {
    (order.market, order.runner, order.account, order.order)
}
