//! Lists that the gateway gathers from several cells.

use futures::future::{join_all, try_join_all};
use stakehold_raft::{CellId, limit, reached, seldom};

use crate::{
    api::{AccountSummary, ApiError, Call, Details, OrdersPage, Request, Response},
    domain::types::{AccountId, MarketId, OrderId},
    shell::router::{
        Router,
        call::{LocalHandler, route},
    },
};

/// Accounts requested from each cell beyond its even share of a page.
const EXTRA_ACCOUNTS: u32 = 32;
/// Markets queried concurrently for an account's orders. Each may return a full page.
const MARKETS_AT_ONCE: usize = 256;

pub struct FanOut<'a, H> {
    pub router: &'a Router,
    pub local: &'a H,
    pub call: &'a Call,
}

impl<H: LocalHandler> FanOut<'_, H> {
    /// The markets of all cells, sorted by id.
    pub async fn markets(self) -> Result<Response, ApiError> {
        let mut markets = Vec::new();
        for response in join_all(self.router.cells.all().map(|cell| self.read(cell, Request::ListMarkets))).await {
            if let Response::Markets(more) = response? {
                markets.extend(more);
            }
        }
        markets.sort_by_key(|market| market.market);
        Ok(Response::Markets(markets))
    }

    /// A page of accounts, sorted by id. Each cell is asked for slightly more than its share. A cell that returns a
    /// full share may have more, so the page is complete only up to its last id, and another round continues from there.
    pub async fn accounts(self, mut after: Option<AccountId>, limit: u32) -> Result<Response, ApiError> {
        let share = limit / u32::from(self.router.cells.count());
        let few = seldom!("accounts.asked_for_few");
        let part = limit.min(if few { share / 2 + 1 } else { share.saturating_add(EXTRA_ACCOUNTS) });
        let mut page: Vec<AccountSummary> = Vec::new();
        while page.len() < limit as usize {
            let reads =
                self.router.cells.all().map(|cell| self.read(cell, Request::ListAccounts { after, limit: part }));
            let responses = try_join_all(reads).await?.into_iter();
            let lists: Vec<Vec<AccountSummary>> = responses
                .filter_map(|response| if let Response::Accounts(accounts) = response { Some(accounts) } else { None })
                .collect();
            let full = lists.iter().filter(|accounts| accounts.len() >= part as usize);
            let complete_to = full.filter_map(|accounts| accounts.last()).map(|last| last.account).min();
            page.extend(
                lists
                    .into_iter()
                    .flatten()
                    .filter(|one| complete_to.is_none_or(|complete_to| one.account <= complete_to)),
            );
            if complete_to.is_none() {
                break;
            }
            reached!("accounts.asked_for_again", page.len() < limit as usize);
            after = complete_to;
        }
        page.sort_unstable_by_key(|one| one.account);
        page.truncate(limit as usize);
        Ok(Response::Accounts(page))
    }

    /// The account's orders in every market that it has entered: one page, or all.
    pub async fn orders(self, account: AccountId, page: Option<OrdersPage>) -> Result<(Response, Details), ApiError> {
        let wallet = self.account(account).await?;
        let request = |market| match page {
            None => Some(Request::ListOrders { account, market: Some(market) }),
            Some(page) => may_have_after(market, page.after).then_some(Request::PageOrders {
                account,
                market: Some(market),
                page,
            }),
        };
        let mut orders = Vec::new();
        let mut details = Details::default();
        for markets in wallet.markets.chunks(limit!(MARKETS_AT_ONCE, miniature = wallet.markets.len() / 2 + 1)) {
            let reads = markets.iter().filter_map(|market| Some(self.ask(CellId(market.cell()?), request(*market)?)));
            for (response, facts) in try_join_all(reads).await? {
                details.orders.extend(facts.orders);
                if let Response::Orders(more) = response {
                    orders.extend(more);
                }
            }
            if let Some(page) = page {
                orders.sort_unstable_by_key(|order| order.order);
                orders.truncate(page.limit as usize);
                details.orders.retain(|id, _| orders.last().is_some_and(|last| *id <= last.order));
            }
        }
        Ok((Response::Orders(orders), details))
    }

    pub(super) async fn read(&self, cell: CellId, request: Request) -> Result<Response, ApiError> {
        self.ask(cell, request).await.map(|(response, _)| response)
    }

    async fn ask(&self, cell: CellId, request: Request) -> Result<(Response, Details), ApiError> {
        let call = Call { request, ..*self.call };
        route(self.router, self.local, cell, &call).await
    }
}

/// Whether the market can have order ids above `after`. A cell's order ids exceed those of all earlier cells.
fn may_have_after(market: MarketId, after: Option<OrderId>) -> bool {
    after < market.cell().map(|cell| OrderId::new(cell + 1, 0))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_market_is_asked_for_later_orders_unless_its_cell_has_none() {
        let market = MarketId::new(2, 7);
        for after in [None, Some(OrderId::new(0, 9)), Some(OrderId::new(2, 0)), Some(OrderId::new(2, 1 << 39))] {
            assert!(may_have_after(market, after), "{after:?}");
        }
        for after in [OrderId::new(3, 0), OrderId::new(3, 1), OrderId::new(9, 1), OrderId(u64::MAX)] {
            assert!(!may_have_after(market, Some(after)), "{after}");
        }
    }
}
