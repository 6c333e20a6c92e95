//! A market's way from its settlement to the history, and the reads that follow it there. A read returns a search, which
//! the caller completes from the cell's history.

use std::sync::Arc;

use serde::{Deserialize, Deserializer, Serialize, Serializer};
use stakehold_raft::{history::Place, machine::Stamp};

use super::{MarketSlot, Markets};
use crate::domain::{
    archive::{
        filed_answers::{Answer, OrderExtras},
        filed_details::{DetailSearch, DetailTree},
        filed_orders::{Filer, Search},
        filed_trades::TradeSearch,
    },
    market::Market,
    reads::{
        bet_result::Selection,
        market_data::{HistoryQuery, TradesQuery},
        views::OrdersPage,
    },
    retries::references::{Key, References},
    types::{AccountId, MarketId, MarketResult, OrderId, OrderView, Refusal},
};

/// A market's progress from settlement to the archive.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) enum ArchiveState {
    /// Not settled yet, or finalised in a format that discarded the orders.
    #[default]
    None,
    /// The settlement finished paying out at this time.
    Settled(Stamp),
    /// Final and being archived: the market just before it became final, the last archived order, and the partial tree.
    Filing(
        #[serde(serialize_with = "serialize_shared", deserialize_with = "deserialize_shared")] Arc<Market>,
        Option<OrderId>,
        Filer,
    ),
    /// Final and archived. Holds the root of the order tree, if there were orders.
    Filed(Option<Place>),
}

impl Markets {
    /// Whether the market's answers come from [`Cell::search_answers`](crate::domain::cell::Cell::search_answers): from shortly after its payout until it is final.
    pub fn is_sealed(&self, market: MarketId) -> bool {
        self.slot(market).is_some_and(MarketSlot::is_sealed)
    }

    /// Starts a search for [`Market::filed_trades`](crate::domain::market::Market::filed_trades). `None` unless the
    /// market is filed and not final.
    pub fn search_trades(&self, market: MarketId, query: TradesQuery) -> Option<TradeSearch> {
        let slot = self.slot(market)?;
        Some(TradeSearch::for_page(&slot.market, &slot.roots()?.trades, query))
    }

    /// The same for [`Market::filed_price_history`](crate::domain::market::Market::filed_price_history).
    pub fn search_price_history(&self, market: MarketId, query: HistoryQuery) -> Option<TradeSearch> {
        let slot = self.slot(market)?;
        Some(TradeSearch::for_candles(&slot.market, &slot.roots()?.trades, query))
    }

    /// Empty unless the order is in memory.
    pub(crate) fn order_extras(&self, market: MarketId, order: OrderId) -> OrderExtras {
        self.slot(market).map(|slot| slot.extras(order)).unwrap_or_default()
    }

    /// # Errors
    /// `UNKNOWN_MARKET`, or `MARKET_FINAL` if the market became final in a format that kept no details.
    pub fn search_details(&self, market: MarketId, selection: Selection) -> Result<DetailSearch, Refusal> {
        let slot = self.slot(market).ok_or(Refusal::UnknownMarket)?;
        match (&slot.details, &slot.archive) {
            (DetailTree::Filed(root), _) => Ok(DetailSearch::in_tree(&slot.market, *root, selection)),
            (DetailTree::Filing { .. }, ArchiveState::Filing(market, ..)) => {
                Ok(DetailSearch::in_memory(market, selection))
            }
            _ if slot.market.finalised() => Err(Refusal::MarketFinal),
            _ => Ok(DetailSearch::in_memory(&slot.market, selection)),
        }
    }

    /// Markets that were settled at or before `stamp` and can become final.
    pub fn settled_since(&self, stamp: Stamp) -> impl Iterator<Item = MarketId> {
        let settled = move |archive: &ArchiveState| matches!(archive, ArchiveState::Settled(since) if *since <= stamp);
        let markets = self
            .iter()
            .filter(move |slot| settled(&slot.archive) && !slot.market.settling() && !slot.market.is_holding());
        markets.map(|slot| slot.market.id())
    }

    /// Whether any sealed or final market still has orders to archive.
    pub fn files_orders(&self) -> bool {
        !self.to_file.is_empty() || self.iter().any(|slot| matches!(slot.archive, ArchiveState::Filing(..)))
    }

    /// Number of orders that have not moved to the history.
    pub fn orders_in_memory(&self) -> u64 {
        let count = |slot: &MarketSlot| match &slot.archive {
            ArchiveState::Filing(market, ..) => market.order_count(),
            _ => slot.market.order_count(),
        };
        self.iter().map(count).map(u64::from).sum()
    }

    /// A page of an account's orders in a market, by ascending id.
    pub fn orders_in(&self, account: AccountId, market: MarketId, page: OrdersPage) -> Orders {
        let Some(slot) = self.slot(market) else { return Orders::Here(Vec::new()) };
        let is_void = slot.market.result() == Some(&MarketResult::Void);
        let filed = |top| Orders::Filed(Search::new(top, account, page).void_if(is_void).restated_by(&slot.market));
        if let Some(roots) = slot.roots() {
            return filed(roots.orders.filter(|_| slot.market.has_account(account)));
        }
        match &slot.archive {
            ArchiveState::Filing(market, ..) => Orders::Here(market.orders_on(account, page)),
            ArchiveState::Filed(top) => filed(*top),
            _ => Orders::Here(slot.market.orders_on(account, page)),
        }
    }
}

fn serialize_shared<S: Serializer>(market: &Arc<Market>, to: S) -> Result<S::Ok, S::Error> {
    market.serialize(to)
}

fn deserialize_shared<'de, D: Deserializer<'de>>(from: D) -> Result<Arc<Market>, D::Error> {
    Market::deserialize(from).map(Arc::new)
}

/// An account's orders in one market.
#[derive(Debug)]
pub enum Orders {
    Here(Vec<OrderView>),
    /// To be looked up in the cell's history.
    Filed(Search),
}

impl MarketSlot {
    pub(crate) fn answer(&self, store: &References, key: Key) -> Option<Answer> {
        let record = store.record(key)?;
        let extras = record.verdict.order_id().map(|order| self.extras(order)).unwrap_or_default();
        Some(Answer { record, culprit: store.refusals.culprit(key), extras })
    }

    fn extras(&self, order: OrderId) -> OrderExtras {
        OrderExtras {
            refs: self.market.order_refs(order).unwrap_or_default(),
            sp: self.market.sp_terms(order),
            self_cancelled: self.self_cancelled.get(&order).cloned().unwrap_or_default(),
        }
    }
}
