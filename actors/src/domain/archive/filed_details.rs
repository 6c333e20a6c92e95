//! A settled market's [order details](OrderDetail): a second B+ tree of [`Sheet`]s, keyed by order id alone. The
//! [first tree](super::filed_orders) serves as its index by account.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use stakehold_raft::history::{Gather, Place};

use super::filed_orders::{Filer, Sheet};
use crate::domain::{
    containers::paging::Paged,
    market::Market,
    ordering::order_details::OrderDetail,
    reads::bet_result::{Selection, settle},
    trading::book::OrderNo,
    types::{MarketResult, OrderId},
};

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) enum DetailTree {
    /// The market is neither sealed nor final, or became final in a format without this tree.
    #[default]
    None,
    /// The oldest `left` orders are still to be filed.
    Filing {
        left: u32,
        filer: Box<Filer>,
    },
    Filed(Option<Place>),
}

impl DetailTree {
    pub fn begin(market: &Market) -> Self {
        if market.has_details() {
            Self::Filing { left: market.order_count(), filer: Box::default() }
        } else {
            Self::None
        }
    }

    /// Files the next `count` orders, in nodes of up to `width` entries.
    pub fn step(&mut self, market: &Market, count: u32, width: usize, put: &mut impl FnMut(&Sheet) -> Place) {
        let Self::Filing { left, filer } = self else { return };
        let first = left.saturating_sub(count);
        let mut details = (first..*left).rev().map(|number| market.unsettled_bet(OrderNo(number), true)).peekable();
        while details.peek().is_some() {
            filer.file_details(details.by_ref().take(width).collect(), width, put);
        }
        *left = first;
        if first == 0 {
            *self = Self::Filed(std::mem::take(filer).finish(width, put));
        }
    }
}

/// An incremental search for a [`Selection`].
#[derive(Debug)]
pub struct DetailSearch {
    selection: Selection,
    found: Paged<OrderDetail, OrderId>,
    /// Nodes to visit, with the lowest ids on top, and an id below all of each node's.
    sheets: Vec<(Option<OrderId>, Place)>,
    /// The market's latest result, and the end of its payout.
    result: Option<MarketResult>,
    settled_at: Option<u64>,
    /// Present if corrections have changed its orders.
    corrected: Option<Arc<Market>>,
}

impl DetailSearch {
    pub(crate) fn in_memory(market: &Market, selection: Selection) -> Self {
        let found = market.select(&selection);
        Self { found, selection, sheets: Vec::new(), result: None, settled_at: None, corrected: None }
    }

    pub(crate) fn in_tree(market: &Arc<Market>, root: Option<Place>, selection: Selection) -> Self {
        let sheets =
            root.filter(|_| selection.overlaps(None, OrderId(u64::MAX))).map(|root| (None, root)).into_iter().collect();
        let (result, settled_at) = (market.result().cloned(), market.settled_at());
        let corrected = market.has_restated().then(|| market.clone());
        Self { selection, found: Paged { items: Vec::new(), next: None }, sheets, result, settled_at, corrected }
    }

    /// By ascending id.
    pub fn page(self) -> Paged<OrderDetail, OrderId> {
        self.found.truncated(self.selection.limit(), |detail| detail.order.order)
    }
}

impl Gather for DetailSearch {
    type Entry = Sheet;

    fn wants(&mut self) -> Option<Place> {
        // One order beyond the limit shows that there is another page.
        self.sheets.last().map(|(_, place)| *place).filter(|_| self.found.items.len() <= self.selection.limit())
    }

    fn take(&mut self, sheet: Sheet) {
        let floor = self.sheets.pop().and_then(|(floor, _)| floor);
        match sheet {
            Sheet::Details(details) => {
                for mut bet in details.into_iter().rev() {
                    self.corrected.iter().for_each(|market| market.restate_bet(&mut bet));
                    let mut detail = settle(bet, self.result.as_ref(), self.settled_at);
                    if let Selection::Ids { with_fills: false, .. } = self.selection {
                        detail.more_fills = !std::mem::take(&mut detail.fills).is_empty();
                        detail.earlier_fills.clear();
                    }
                    let id = detail.order.order;
                    if self.selection.overlaps(id.0.checked_sub(1).map(OrderId), id) {
                        self.found.items.push(detail);
                    }
                }
            }
            Sheet::Others(children) => {
                let floors = children.iter().skip(1).map(|((_, highest), _)| Some(*highest)).chain([floor]);
                for (&((_, highest), place), floor) in children.iter().zip(floors) {
                    if self.selection.overlaps(floor, highest) {
                        self.sheets.push((floor, place));
                    }
                }
            }
            Sheet::Orders(_) => {}
        }
    }
}
