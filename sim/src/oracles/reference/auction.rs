//! The reference starting price (SP): the rules for its orders, the reconciliation, and one auction for each runner.

use std::collections::{BTreeMap, VecDeque};

use stakehold_actors::domain::{
    ordering::starting_price::Reconciliation,
    types::{MarketStatus, OrderRequest, Persistence, Refusal, RunnerId, Side},
};

use super::{
    lifecycle::Moves,
    market::{Market, Order},
    rules::{cost, on_ladder, ticks},
};

const LIABILITY_MIN: i64 = 1_000;

#[derive(Clone, Debug, Default)]
pub struct Auctions {
    pub stage: Reconciliation,
    /// Runners whose auction is still to come.
    left: VecDeque<RunnerId>,
    prices: BTreeMap<RunnerId, u32>,
    /// The market turns in-play with this delay when the auctions end.
    pub bet_delay_s: Option<u16>,
    /// It also opens then.
    pub reopens: bool,
}

impl Auctions {
    pub fn published(&self) -> BTreeMap<RunnerId, u32> {
        if self.stage == Reconciliation::Done { self.prices.clone() } else { BTreeMap::new() }
    }
}

impl Order {
    fn auction_limit(&self) -> Option<u32> {
        match self.sp {
            Some(terms) => terms.limit,
            None => (self.persistence != Persistence::MarketOnClose).then_some(self.price),
        }
    }

    /// The stake that the order would match at this SP.
    fn bid(&self, sp: u32) -> i64 {
        let (_, side, size, price, persistence) = self.unmatched();
        match (side, self.auction_limit()) {
            (Side::Back, Some(limit)) if sp < limit => 0,
            (Side::Lay, Some(limit)) if sp > limit => 0,
            (Side::Lay, _) if persistence == Persistence::MarketOnClose => match cost(side, size, price) {
                ..LIABILITY_MIN => 0,
                liability => liability * 100 / i64::from(sp - 100),
            },
            _ => size,
        }
    }
}

impl Market {
    pub fn offers_starting_price(&self) -> bool {
        self.catalogue.flags.starting_price && self.auctions.stage == Reconciliation::Pending
    }

    pub fn is_reconciling(&self) -> bool {
        self.auctions.stage == Reconciliation::Running
    }

    pub fn check_sp_order(&self, order: &OrderRequest) -> Result<(), Refusal> {
        self.runs(order.runner)?;
        self.allows(Persistence::MarketOnClose)?;
        let least = if order.side == Side::Back { self.definition.min_stake.0 } else { LIABILITY_MIN };
        if !on_ladder(order.price) {
            Err(Refusal::InvalidOdds)
        } else if !(least..=self.definition.max_stake.0.max(least)).contains(&order.size.0) {
            Err(Refusal::InvalidSize)
        } else if order.fill_or_kill || order.min_fill.is_some() || order.post_only {
            Err(Refusal::Conflict)
        } else {
            Ok(())
        }
    }

    pub fn reconcile(&mut self) -> Result<(), Refusal> {
        self.is_live()?;
        if !self.catalogue.flags.starting_price {
            return Err(Refusal::StartingPriceNotAvailable);
        }
        if self.offers_starting_price() {
            (self.status, self.epoch) = (MarketStatus::Suspended, self.epoch + 1);
            (self.auctions.stage, self.auctions.left) = (Reconciliation::Running, self.live.clone().into());
        }
        Ok(())
    }

    /// Holds the next auction, and ends the reconciliation after the last.
    pub fn next_auction(&mut self) -> Result<Moves, Refusal> {
        if !self.is_reconciling() {
            return Err(Refusal::WrongState);
        }
        if let Some(runner) = self.auctions.left.pop_front() {
            self.auction(runner);
        }
        if self.auctions.left.is_empty() {
            self.auctions.stage = Reconciliation::Done;
            if self.auctions.reopens {
                self.status = MarketStatus::Open;
            }
            if let Some(bet_delay_s) = self.auctions.bet_delay_s {
                return self.turn_in_play(bet_delay_s);
            }
        }
        Ok(self.release_all())
    }

    fn auction(&mut self, runner: RunnerId) {
        let open = self.open.get(&runner).into_iter().flatten();
        let mut bidders: Vec<(usize, Order)> = open.map(|at| (*at, self.orders[*at].clone())).collect();
        bidders.sort_by_key(|(at, order)| (order.auction_limit().map(|_| order.priority()), *at));
        let bids = |side, sp| {
            let of_side = bidders.iter().filter(move |(_, order)| order.side == side);
            of_side.map(move |(at, order)| (*at, order.bid(sp))).filter(|(_, stake)| *stake > 0)
        };
        let sp = starting_price(|side, sp| bids(side, sp).map(|(_, stake)| i128::from(stake)).sum());
        let best = |side| self.queue(runner, side).first().map(|at| self.orders[*at].price);
        let shown = sp.or_else(|| Some(best(Side::Back)?.midpoint(best(Side::Lay)?)));
        self.auctions.prices.extend(shown.map(|price| (runner, price)));
        if let Some(sp) = sp {
            let mut lays: Vec<_> = bids(Side::Lay, sp).collect();
            for (back, mut wanted) in bids(Side::Back, sp) {
                for (lay, offered) in &mut lays {
                    let stake = wanted.min(*offered);
                    if stake > 0 {
                        self.fill(back, *lay, stake, sp);
                        (wanted, *offered) = (wanted - stake, *offered - stake);
                    }
                }
            }
        }
        for (at, _) in bidders.iter().filter(|(_, order)| order.persistence == Persistence::MarketOnClose) {
            let order = &mut self.orders[*at];
            // The size of a lay that was matched by its liability becomes the stake.
            if order.remaining() < 0 || order.sp.is_some() && order.side == Side::Lay && order.matched > 0 {
                order.size -= order.remaining();
            }
            self.lapse(*at);
        }
    }
}

/// The auction's price, if anything matches. `total` gives the stake that a side bids at a price.
fn starting_price(total: impl Fn(Side, u32) -> i128) -> Option<u32> {
    let is_supplied = |price: &u32| total(Side::Lay, *price) >= total(Side::Back, *price);
    let tick = ticks().filter(is_supplied).max().unwrap_or(101);
    let balance = (tick..=100_000).take_while(is_supplied).last().unwrap_or(101);
    let prices = ticks().chain([balance, (balance + 1).min(100_000)]);
    let candidates: Vec<_> =
        prices.map(|price| (total(Side::Back, price).min(total(Side::Lay, price)), price)).collect();
    let pot = |(matched, price): &(i128, u32)| matched * i128::from(*price);
    let largest = candidates.iter().map(pot).max().filter(|pot| *pot > 0)?;
    candidates.into_iter().filter(|candidate| 10 * pot(candidate) >= 9 * largest).max().map(|(_, price)| price)
}
