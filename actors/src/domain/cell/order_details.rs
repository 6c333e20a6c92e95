//! Finds orders and their details. A read returns a search, which the caller completes from the cell's history.

use std::sync::Arc;

use super::{Cell, archive::ArchiveState};
use crate::domain::{
    archive::{
        filed_details::{DetailSearch, DetailTree},
        order_locator::MarketSearch,
    },
    reads::bet_result::Selection,
    types::{MarketId, OrderId, Refusal},
};

impl Cell {
    /// # Errors
    /// `UNKNOWN_MARKET`, or `MARKET_FINAL` if the market became final in a format that kept no details.
    pub fn search_details(&self, market: MarketId, selection: Selection) -> Result<DetailSearch, Refusal> {
        let slot = self.markets.get(&market).ok_or(Refusal::UnknownMarket)?;
        match (&slot.details, &slot.archive) {
            (DetailTree::Filed(root), _) => Ok(DetailSearch::in_tree(&slot.market, *root, selection)),
            (DetailTree::Filing { .. }, ArchiveState::Filing(market, ..)) => {
                Ok(DetailSearch::in_memory(market, selection))
            }
            _ if slot.market.finalised() => Err(Refusal::MarketFinal),
            _ => Ok(DetailSearch::in_memory(&slot.market, selection)),
        }
    }

    /// Searches for an order's market. Older formats have no index, and ask each market that is not final.
    pub fn search_market(&self, order: OrderId) -> MarketSearch {
        if self.has_catalogue() {
            return self.locator.search(order);
        }
        MarketSearch::finished(order, self.markets.live_after(None).find(|id| self.order(*id, order).is_some()))
    }

    pub(super) fn index_order(&mut self, order: OrderId, market: MarketId) {
        Arc::make_mut(&mut self.locator).add(order, market, &mut self.history, self.filing.volume_bytes);
    }

    /// Indexes the orders that an older format accepted, in markets that are not final.
    pub(super) fn backfill_locator(&mut self) {
        let orders = self.markets.iter().flat_map(|slot| slot.market.order_ids().map(|id| (id, slot.market.id())));
        let mut orders: Vec<_> = orders.collect();
        orders.sort();
        for (order, market) in orders {
            self.index_order(order, market);
        }
    }
}
