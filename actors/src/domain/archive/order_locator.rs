//! Finds an order's market from its id alone. A cell numbers its orders consecutively, so the index is an array of
//! market numbers. Its full pages are archived, and only their locations stay in memory.

use serde::{Deserialize, Serialize};
use stakehold_raft::{
    history::{Gather, History, Place},
    limit,
};

use crate::domain::types::{MarketId, OrderId};

/// The [number](MarketId::number) of each order's market, or 0 if it is unknown.
type Page = Vec<u64>;

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct OrderLocator {
    /// By ascending page number.
    filed: Vec<(u64, Place)>,
    open_number: u64,
    open: Page,
}

/// An order's page number, and its index there.
fn address(order: OrderId) -> (u64, usize) {
    let orders_per_page: u64 = limit!(4_096, miniature = 4);
    (order.0 / orders_per_page, (order.0 % orders_per_page) as usize)
}

impl OrderLocator {
    /// Orders must be added by ascending id.
    pub fn add(&mut self, order: OrderId, market: MarketId, history: &mut History, volume_bytes: usize) {
        let (page, index) = address(order);
        if page != self.open_number && !self.open.is_empty() {
            self.filed.push((self.open_number, history.put(&self.open, volume_bytes)));
            self.open.clear();
        }
        self.open_number = page;
        self.open.resize(index, 0);
        self.open.push(market.number().unwrap_or(0));
    }

    pub fn search(&self, order: OrderId) -> MarketSearch {
        let (page, _) = address(order);
        let filed = self.filed.binary_search_by_key(&page, |(number, _)| *number).ok();
        let market = market_in(&self.open, order).filter(|_| page == self.open_number);
        MarketSearch { order, page: filed.map(|at| self.filed[at].1), market }
    }
}

fn market_in(page: &[u64], order: OrderId) -> Option<MarketId> {
    let number = page.get(address(order).1).filter(|number| **number != 0)?;
    Some(MarketId::new(order.cell()?, *number))
}

/// A search for an order's market, which reads at most one archived page.
#[derive(Debug)]
pub struct MarketSearch {
    order: OrderId,
    page: Option<Place>,
    market: Option<MarketId>,
}

impl MarketSearch {
    pub(crate) fn finished(order: OrderId, market: Option<MarketId>) -> Self {
        Self { order, page: None, market }
    }

    pub fn market(self) -> Option<MarketId> {
        self.market
    }
}

impl Gather for MarketSearch {
    type Entry = Page;

    fn wants(&mut self) -> Option<Place> {
        self.page
    }

    fn take(&mut self, page: Page) {
        *self = Self::finished(self.order, market_in(&page, self.order));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn orders_are_found_in_open_and_archived_pages_with_gaps() {
        let (mut locator, mut history) = (OrderLocator::default(), History::default());
        let known = [1, 2, 4_095, 4_096, 20_000, 20_002];
        for n in known {
            locator.add(OrderId::new(3, n), MarketId::new(3, n + 7), &mut history, 1_000);
        }
        for (cell, n) in known.into_iter().chain([0, 3, 4_097, 8_193, 20_001, 20_003]).flat_map(|n| [(3, n), (4, n)]) {
            let mut search = locator.search(OrderId::new(cell, n));
            history.give(&mut search);
            assert_eq!(search.market(), (cell == 3 && known.contains(&n)).then(|| MarketId::new(3, n + 7)), "{n}");
        }
    }
}
