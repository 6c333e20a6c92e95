//! Records and reads the accounts' [results](crate::domain::archive::filed_results). A read starts a search, which the caller
//! completes from the cell's history and then hands back.

use stakehold_raft::machine::Stamp;

use super::Cell;
use crate::domain::{
    archive::filed_results::{Entry, Goal, ResultSearch, Results},
    containers::paging::Paged,
    reads::cleared::{ClearedKey, ClearedMarket},
    types::{AccountId, MarketId},
};

impl Cell {
    /// Starts a search for [`Cell::cleared_markets`].
    pub fn search_results(&self, account: AccountId, before: Option<ClearedKey>, limit: u32) -> ResultSearch {
        self.results.get(&account).cloned().unwrap_or_default().search(before, Goal::Page { limit: limit as usize })
    }

    /// The results that were found, without those that a correction has superseded.
    pub fn cleared_markets(&self, account: AccountId, search: ResultSearch) -> Paged<ClearedMarket, ClearedKey> {
        let Paged { items, next } = search.page();
        let stands = |entry: &Entry| {
            self.market(entry.key.market).is_some_and(|market| market.settlement_of(account) == entry.settlement)
        };
        Paged { items: items.into_iter().filter(stands).filter_map(|entry| self.describe(entry)).collect(), next }
    }

    /// Starts a search for [`Cell::cleared_market`]: the account's first or latest result. `None` if it can have none.
    pub fn search_result(&self, account: AccountId, id: MarketId, first: bool) -> Option<ResultSearch> {
        let market = self.market(id)?;
        let (since, until) = market.payout_period(first)?.into_inner();
        let goal = Goal::One { market: id, settlement: if first { 1 } else { market.settlement_of(account) }, since };
        let before = ClearedKey { settled_at: until, number: u64::MAX, market: id };
        Some(self.results.get(&account)?.clone().search(Some(before), goal))
    }

    pub fn cleared_market(&self, search: ResultSearch) -> Option<ClearedMarket> {
        self.describe(search.page().items.pop()?)
    }

    fn describe(&self, Entry { key, settlement, amounts }: Entry) -> Option<ClearedMarket> {
        let summary = self.market(key.market)?.summary();
        Some(ClearedMarket {
            key,
            event: summary.event,
            event_name: summary.event_name,
            name: summary.name,
            settlement,
            amounts,
        })
    }

    /// Records the results of up to `count` of a market's accounts, from index `first` on.
    pub(super) fn record_results(&mut self, at: Stamp, id: MarketId, first: usize, count: usize) {
        let Some(slot) = self.markets.get(&id).filter(|slot| slot.market.has_details()) else { return };
        for (account, amounts) in slot.market.results_from(first).take(count) {
            let settlement = slot.market.settlement_of(account);
            if settlement > 0 {
                let mut results: Results = self.results.get_mut(&account).map(std::mem::take).unwrap_or_default();
                results.push(at, id, settlement, amounts);
                results.file(account, &mut self.history, self.filing);
                self.results.insert(account, results);
            }
        }
    }

    /// Records the results that an older format paid, in markets that are not final.
    pub(super) fn backfill_results(&mut self) {
        let dated = |id| Some((*self.market(id)?.payout_period(false)?.start(), id));
        let mut closed: Vec<_> = self.markets.live_after(None).filter_map(dated).collect();
        closed.sort_unstable();
        for (at, id) in closed {
            self.record_results(at, id, 0, usize::MAX);
        }
    }
}
