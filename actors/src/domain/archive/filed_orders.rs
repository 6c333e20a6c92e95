//! A settled or final market's orders in the cell's history: a [B+ tree](crate::domain::containers::filed_tree), keyed by account and order
//! id, whose nodes are [`Sheet`]s.

use std::{ops::RangeInclusive, sync::Arc};

use serde::{Deserialize, Serialize};
use stakehold_raft::history::{Gather, Place};

use crate::domain::{
    containers::filed_tree::Levels,
    market::Market,
    reads::{
        bet_result::{UnsettledBet, void},
        views::OrdersPage,
    },
    types::{AccountId, OrderId, OrderView},
};

/// The sort key. Nodes are in descending order.
type Key = (AccountId, OrderId);

/// A node of the tree.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Sheet {
    Orders(Vec<(AccountId, OrderView)>),
    /// An inner node: the highest key and the location of each child.
    Others(Vec<(Key, Place)>),
    /// A leaf of the [second tree](super::filed_details), whose keys all have account 0.
    Details(Vec<UnsettledBet>),
}

/// Builds the tree from orders in descending key order.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Filer {
    /// The unfinished leaf.
    orders: Vec<(AccountId, OrderView)>,
    levels: Levels<Key>,
}

impl Filer {
    /// Adds an order. `width` is the capacity of a node, at least 2.
    pub fn file(&mut self, account: AccountId, order: OrderView, width: usize, put: &mut impl FnMut(&Sheet) -> Place) {
        self.orders.push((account, order));
        if self.orders.len() >= width {
            self.close_orders(width, put);
        }
    }

    /// Adds a whole leaf to a tree of details.
    pub(crate) fn file_details(
        &mut self,
        leaf: Vec<UnsettledBet>,
        width: usize,
        put: &mut impl FnMut(&Sheet) -> Place,
    ) {
        let Some(highest) = leaf.first().map(|bet| (AccountId(0), bet.detail.order.order)) else { return };
        let place = put(&Sheet::Details(leaf));
        self.levels.add_leaf((highest, place), width, |children| put(&Sheet::Others(children)));
    }

    fn close_orders(&mut self, width: usize, put: &mut impl FnMut(&Sheet) -> Place) {
        let orders = std::mem::take(&mut self.orders);
        let Some((account, order)) = orders.first() else { return };
        let highest = (*account, order.order);
        let place = put(&Sheet::Orders(orders));
        self.levels.add_leaf((highest, place), width, |children| put(&Sheet::Others(children)));
    }

    /// Writes the unfinished nodes and returns the root, or `None` if there were no orders.
    pub fn finish(mut self, width: usize, put: &mut impl FnMut(&Sheet) -> Place) -> Option<Place> {
        self.close_orders(width, put);
        self.levels.finish(width, |children| put(&Sheet::Others(children))).map(|(_, root)| root)
    }
}

/// An incremental search for a page of an account's orders.
#[derive(Debug)]
pub struct Search {
    account: AccountId,
    page: OrdersPage,
    found: Vec<OrderView>,
    /// Stack of nodes to visit, with the lowest keys on top.
    sheets: Vec<Place>,
    is_void: bool,
    /// Present if corrections have changed its orders.
    corrected: Option<Arc<Market>>,
}

impl Search {
    /// `top` is the root that [`Filer::finish`] returned.
    pub fn new(top: Option<Place>, account: AccountId, page: OrdersPage) -> Self {
        // A closed market has no open orders.
        let sheets = top.filter(|_| !page.open).into_iter().collect();
        Self { account, page, found: Vec::new(), sheets, is_void: false, corrected: None }
    }

    /// Sets whether the market's latest result is void.
    pub(crate) fn void_if(self, is_void: bool) -> Self {
        Self { is_void, ..self }
    }

    pub(crate) fn restated_by(self, market: &Arc<Market>) -> Self {
        Self { corrected: market.has_restated().then(|| market.clone()), ..self }
    }

    /// The key range to search.
    fn keys(&self) -> RangeInclusive<Key> {
        let lowest = OrderId(self.page.after.map_or(0, |after| after.0.saturating_add(1)));
        (self.account, lowest)..=(self.account, OrderId(u64::MAX))
    }

    /// Oldest first.
    pub fn orders(mut self) -> Vec<OrderView> {
        if let Some(market) = &self.corrected {
            self.found.iter_mut().for_each(|order| market.restate(order));
        }
        if self.is_void {
            self.found.iter_mut().for_each(void);
        }
        self.found
    }
}

impl Gather for Search {
    type Entry = Sheet;

    fn wants(&mut self) -> Option<Place> {
        self.sheets.last().copied().filter(|_| self.found.len() < self.page.limit as usize)
    }

    fn take(&mut self, sheet: Sheet) {
        self.sheets.pop();
        let keys = self.keys();
        match sheet {
            Sheet::Orders(orders) => {
                let remaining = self.page.limit as usize - self.found.len();
                let own = |(account, order): &(AccountId, OrderView)| keys.contains(&(*account, order.order));
                self.found.extend(orders.into_iter().rev().filter(own).take(remaining).map(|(_, order)| order));
            }
            Sheet::Details(_) => {}
            Sheet::Others(sheets) => {
                // A child's keys all lie above the highest key of the next child.
                let next = sheets.iter().skip(1).map(|(highest, _)| Some(highest)).chain([None]);
                let near = sheets.iter().zip(next).filter(|((highest, _), next)| {
                    highest >= keys.start() && next.is_none_or(|next| next < keys.end())
                });
                self.sheets.extend(near.map(|((_, place), _)| *place));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use stakehold_raft::history::History;

    use super::*;
    use crate::domain::types::{MarketId, Minor, Persistence, Reference, RunnerId, Side};

    fn order(id: u64) -> OrderView {
        OrderView {
            order: OrderId(id),
            market: MarketId(1),
            runner: RunnerId(1),
            side: Side::Back,
            price: 200,
            size: Minor(id as i64),
            persistence: Persistence::Lapse,
            matched: Minor::ZERO,
            matched_value: 0,
            remaining: Minor::ZERO,
            cancelled: Minor::ZERO,
            lapsed: Minor(id as i64),
            voided: Minor::ZERO,
            placed: id,
            reference: Reference::new("r").expect("it is one"),
            index: 0,
        }
    }

    #[test]
    fn the_orders_of_every_account_are_found_page_by_page() {
        for (accounts, each) in [(0, 0), (1, 1), (1, 3), (1, 4), (4, 4), (16, 1), (17, 1), (5, 13), (40, 30)] {
            // Interleaves the accounts. Each gets up to `each` orders, depending on its number.
            let mut all: BTreeMap<Key, OrderView> = BTreeMap::new();
            for nth in 0..each {
                for account in (1..=accounts).filter(|account| each == 1 || account % each >= nth) {
                    let id = 10 * (all.len() as u64 + 1);
                    all.insert((AccountId(account * 10), OrderId(id)), order(id));
                }
            }
            let (mut history, mut filer) = (History::default(), Filer::default());
            let mut put = |sheet: &Sheet| history.put(sheet, 500);
            for ((account, _), order) in all.iter().rev() {
                filer.file(*account, order.clone(), 4, &mut put);
            }
            let top = filer.finish(4, &mut put);
            assert_eq!(top.is_none(), all.is_empty());

            for account in (0..=accounts * 10 + 10).step_by(5).chain([u64::MAX]).map(AccountId) {
                let own: Vec<&OrderView> =
                    all.range((account, OrderId(0))..=(account, OrderId(u64::MAX))).map(|(_, o)| o).collect();
                let afters = own.iter().flat_map(|order| [order.order.0 - 1, order.order.0]).chain([0, u64::MAX]);
                for after in afters.map(|after| Some(OrderId(after))).chain([None]) {
                    for limit in [0, 1, 5, u32::MAX] {
                        let mut search = Search::new(top, account, OrdersPage { after, limit, open: false });
                        history.give(&mut search);
                        assert_eq!(search.wants(), None, "all is in memory");
                        let later = own.iter().filter(|order| after.is_none_or(|after| order.order > after));
                        let expected: Vec<OrderView> =
                            later.take(limit as usize).map(|order| (*order).clone()).collect();
                        assert_eq!(search.orders(), expected, "{limit} after {after:?} of {account}");
                    }
                }
            }
        }
    }
}
