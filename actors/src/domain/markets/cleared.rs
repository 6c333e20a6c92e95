//! Records and reads the accounts' [results](crate::domain::archive::filed_results). A read starts a search, which the caller
//! completes from the cell's history and then hands back.

use super::Markets;
use crate::domain::{
    archive::filed_results::{Entry, Goal, ResultSearch},
    containers::paging::Paged,
    reads::cleared::{ClearedKey, ClearedMarket},
    types::{AccountId, MarketId},
};

impl Markets {
    /// Starts a search for [`Self::cleared_markets`].
    pub fn search_results(&self, account: AccountId, before: Option<ClearedKey>, limit: u32) -> ResultSearch {
        self.results.get(&account).cloned().unwrap_or_default().search(before, Goal::Page { limit: limit as usize })
    }

    /// The results that were found, without those that a correction has superseded.
    pub fn cleared_markets(&self, account: AccountId, search: ResultSearch) -> Paged<ClearedMarket, ClearedKey> {
        let Paged { items, next } = search.page();
        let stands = |entry: &Entry| {
            self.get(entry.key.market).is_some_and(|market| market.settlement_of(account) == entry.settlement)
        };
        Paged { items: items.into_iter().filter(stands).filter_map(|entry| self.describe(entry)).collect(), next }
    }

    /// Starts a search for [`Self::cleared_market`]: the account's first or latest result. `None` if it can have none.
    pub fn search_result(&self, account: AccountId, id: MarketId, first: bool) -> Option<ResultSearch> {
        let market = self.get(id)?;
        let (since, until) = market.payout_period(first)?.into_inner();
        let goal = Goal::One { market: id, settlement: if first { 1 } else { market.settlement_of(account) }, since };
        let before = ClearedKey { settled_at: until, number: u64::MAX, market: id };
        Some(self.results.get(&account)?.clone().search(Some(before), goal))
    }

    pub fn cleared_market(&self, search: ResultSearch) -> Option<ClearedMarket> {
        self.describe(search.page().items.pop()?)
    }

    fn describe(&self, Entry { key, settlement, amounts }: Entry) -> Option<ClearedMarket> {
        let summary = self.get(key.market)?.summary();
        Some(ClearedMarket {
            key,
            event: summary.event,
            event_name: summary.event_name,
            name: summary.name,
            settlement,
            amounts,
        })
    }
}
