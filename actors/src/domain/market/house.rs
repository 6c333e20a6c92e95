//! The house's side of cross-matching: executing a [route](super::route), and settling the house's position.

use serde::{Deserialize, Serialize};

use super::{
    Changes, Market, MarketAccount,
    orders::{Fill, HOUSE, Order},
    route::{Route, Step},
    settle::post,
};
use crate::domain::{
    trading::{
        book::{OrderNo, opposite},
        ladder::Tick,
        position::{Positions, liability},
        reserve::Stakes,
        settlement::Shares,
    },
    types::Minor,
};

/// The counterparty of every leg. It has no margin or wallet, and pays no commission.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct House {
    pub positions: Positions,
    /// Its result in the latest settlement.
    net: Minor,
}

impl House {
    /// Reverses the previous result and posts the new one. Returns what that takes out of clearing.
    pub fn settle(&mut self, shares: Option<&Shares>, out: &mut Changes) -> Minor {
        let net = shares.map_or(Minor::ZERO, |shares| shares.net(&self.positions));
        let before = std::mem::replace(&mut self.net, net);
        post(out, MarketAccount::Cross, MarketAccount::Clearing, before);
        post(out, MarketAccount::Clearing, MarketAccount::Cross, net);
        out.cross += net - before;
        net - before
    }
}

impl Market {
    pub(super) fn follow(&mut self, taker: OrderNo, route: Route, out: &mut Changes) {
        // Only the rounding of a correction leaves the house a risk.
        let before = if self.restatements.void.is_empty() { Minor::ZERO } else { self.house_exposure() };
        for step in route.steps {
            match step {
                Step::Direct(tick) => self.match_directly(taker, tick, out),
                Step::Cross { tick, stake, legs } => {
                    self.fill_with_house(taker, taker, stake, tick, out);
                    for (maker, stake) in legs {
                        self.cancel_ahead_of(maker, out);
                        self.fill_with_house(taker, maker, stake, self.order_ref(maker).tick, out);
                    }
                }
            }
        }
        self.sort_trades(out);
        let exposure = self.house_exposure();
        assert!(exposure <= before, "I2: cross-matching could cost the house {exposure}");
    }

    fn house_exposure(&self) -> Minor {
        let house = self.house.as_ref();
        house.map_or(Minor::ZERO, |house| self.margin_rule().margin(&house.positions, &Stakes::default()))
    }

    /// The only orders that a route passes over are the taker's own.
    fn cancel_ahead_of(&mut self, maker: OrderNo, out: &mut Changes) {
        let &Order { runner, side, tick, .. } = self.order_ref(maker);
        while let Some(first) = self.runners[usize::from(runner)].book.first_against(opposite(side), tick)
            && first.order != maker
        {
            self.cancel_own(first.order, out);
        }
    }

    fn fill_with_house(&mut self, taker: OrderNo, order: OrderNo, stake: Minor, tick: Tick, out: &mut Changes) {
        let (&Order { runner, side, .. }, price) = (self.order_ref(order), tick.price());
        self.leave_book(order, stake, out);
        self.fill_side(order, stake, price, out);
        let house = self.house.get_or_insert_default();
        house.positions.get_mut(runner).fill(opposite(side), stake, liability(stake, price));
        self.record_trade(runner, Fill::new(side, order, OrderNo(HOUSE | taker.0), stake, price), tick, out);
    }
}
