//! Reads of a market's public trades, from memory or from the archive.

use std::ops::ControlFlow;

use super::Queries;
use crate::{
    domain::{
        archive::filed_trades::TradeSearch,
        cell::Cell,
        market::Market,
        reads::market_data::{HistoryQuery, RunnerHistory, TradesPage, TradesQuery},
        types::{MarketId, Refusal},
    },
    shell::{failure::Failure, replica::CellReplica},
};

impl Queries {
    pub(super) async fn trades(
        &self,
        replica: &CellReplica,
        id: MarketId,
        query: TradesQuery,
    ) -> Result<TradesPage, Failure> {
        let read = |market: &Market, filed: Option<&TradeSearch>| match filed {
            Some(search) => market.filed_trades(search, query),
            None => market.trades(query),
        };
        self.read_trades(replica, id, |cell| cell.markets().search_trades(id, query), read).await
    }

    pub(super) async fn price_history(
        &self,
        replica: &CellReplica,
        id: MarketId,
        query: HistoryQuery,
    ) -> Result<Vec<RunnerHistory>, Failure> {
        let read = |market: &Market, filed: Option<&TradeSearch>| match filed {
            Some(search) => market.filed_price_history(search, query),
            None => market.price_history(query),
        };
        Ok(self.read_trades(replica, id, |cell| cell.markets().search_price_history(id, query), read).await??)
    }

    async fn read_trades<T>(
        &self,
        replica: &CellReplica,
        id: MarketId,
        search: impl Fn(&Cell) -> Option<TradeSearch>,
        read: impl Fn(&Market, Option<&TradeSearch>) -> T,
    ) -> Result<T, Failure> {
        // One look at the cell, which could file the market between two.
        let first = replica.read(|cell| match search(cell) {
            Some(search) => ControlFlow::Continue(search),
            None => ControlFlow::Break(cell.market(id).map(|market| read(market, None))),
        });
        let found = match first {
            ControlFlow::Break(found) => found,
            ControlFlow::Continue(mut search) => {
                self.gather(replica, &mut search).await?;
                replica.read(|cell| cell.market(id).map(|market| read(market, Some(&search))))
            }
        };
        Ok(found.ok_or(Refusal::UnknownMarket)?)
    }
}
