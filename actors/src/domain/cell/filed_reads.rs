//! Reads of the answers and trades of a market that may be [filed](crate::domain::cell::filing). A read returns a search, which the
//! caller completes from the cell's history.

use super::{Cell, MarketSlot};
use crate::domain::{
    archive::{
        filed_answers::{Answer, AnswerSearch, OrderExtras},
        filed_trades::TradeSearch,
    },
    reads::market_data::{HistoryQuery, TradesQuery},
    retries::references::{Key, References},
    types::{MarketId, OrderId},
};

impl Cell {
    /// Whether the market's answers come from [`Cell::search_answers`]: from shortly after its payout until it is final.
    pub fn is_sealed(&self, market: MarketId) -> bool {
        self.markets.get(&market).is_some_and(MarketSlot::is_sealed)
    }

    /// `None` unless the market is sealed.
    pub fn search_answers(&self, market: MarketId, keys: &[Key]) -> Option<AnswerSearch> {
        let slot = self.markets.get(&market).filter(|slot| slot.is_sealed())?;
        let in_memory = |key| slot.answer(&slot.verdicts, key).or_else(|| slot.answer(&self.verdicts.unassigned, key));
        Some(AnswerSearch::new(keys, in_memory, slot.roots().and_then(|roots| roots.answers)))
    }

    /// Starts a search for [`Market::filed_trades`](crate::domain::market::Market::filed_trades). `None` unless the
    /// market is filed and not final.
    pub fn search_trades(&self, market: MarketId, query: TradesQuery) -> Option<TradeSearch> {
        let slot = self.markets.get(&market)?;
        Some(TradeSearch::for_page(&slot.market, &slot.roots()?.trades, query))
    }

    /// The same for [`Market::filed_price_history`](crate::domain::market::Market::filed_price_history).
    pub fn search_price_history(&self, market: MarketId, query: HistoryQuery) -> Option<TradeSearch> {
        let slot = self.markets.get(&market)?;
        Some(TradeSearch::for_candles(&slot.market, &slot.roots()?.trades, query))
    }

    /// Empty unless the order is in memory.
    pub(crate) fn order_extras(&self, market: MarketId, order: OrderId) -> OrderExtras {
        self.markets.get(&market).map(|slot| slot.extras(order)).unwrap_or_default()
    }
}

impl MarketSlot {
    pub(super) fn answer(&self, store: &References, key: Key) -> Option<Answer> {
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
