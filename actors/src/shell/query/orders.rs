//! Reads of orders, from memory or from the archive.

use stakehold_raft::reached;

use super::Queries;
use crate::{
    api::{Details, OrdersPage},
    domain::{
        containers::paging::Paged,
        markets::Orders,
        ordering::order_details::{OrderDetail, OrderFacts, PAGE_FILLS_MAX},
        reads::bet_result::Selection,
        types::{AccountId, MarketId, OrderId, OrderView, Refusal},
    },
    shell::{failure::Failure, replica::CellReplica},
};

type Page = Paged<OrderDetail, OrderId>;

impl Queries {
    pub(super) async fn orders(
        &self,
        replica: &CellReplica,
        account: AccountId,
        market: MarketId,
        page: OrdersPage,
    ) -> Result<Vec<OrderView>, Failure> {
        Ok(match replica.read(|cell| cell.markets().orders_in(account, market, page)) {
            Orders::Here(orders) => orders,
            Orders::Filed(mut search) => {
                let from_disk = self.gather(replica, &mut search).await?;
                reached!("orders.read_from_disk", from_disk);
                search.orders()
            }
        })
    }

    /// The facts of orders that are all in one market.
    pub(super) async fn order_facts(&self, replica: &CellReplica, orders: &[OrderView]) -> Result<Details, Failure> {
        let Some(first) = orders.first() else { return Ok(Details::default()) };
        let found = self.select(replica, first.market, ids_of(orders, false)).await?;
        let facts = found.into_iter().flat_map(|page| page.items).map(|detail| (detail.order.order, detail.facts));
        Ok(Details {
            orders: facts.filter(|(_, facts)| *facts != OrderFacts::default()).collect(),
            ..Details::default()
        })
    }

    pub(super) async fn order(
        &self,
        replica: &CellReplica,
        owner: Option<AccountId>,
        order: OrderId,
    ) -> Result<OrderDetail, Failure> {
        let mut search = replica.read(|cell| cell.search_market(order));
        self.gather(replica, &mut search).await?;
        let market = search.market().ok_or(Refusal::UnknownOrder)?;
        let found = self.select(replica, market, Selection::Ids { ids: vec![order], with_fills: true }).await?;
        let detail = found.and_then(|mut page| page.items.pop());
        Ok(detail.filter(|detail| owner.is_none_or(|owner| owner == detail.account)).ok_or(Refusal::UnknownOrder)?)
    }

    pub(super) async fn market_orders(
        &self,
        replica: &CellReplica,
        account: Option<AccountId>,
        market: MarketId,
        page: OrdersPage,
    ) -> Result<Page, Failure> {
        let found = match account {
            Some(account) => self.account_orders(replica, account, market, page).await?,
            None => self.select(replica, market, Selection::Page(page)).await?.ok_or(Refusal::MarketFinal)?,
        };
        let mut fills = 0;
        let fitting = found.items.iter().take_while(|detail| {
            fills += detail.fills.len();
            fills <= PAGE_FILLS_MAX
        });
        let limit = fitting.count();
        Ok(found.truncated(limit, |detail| detail.order.order))
    }

    async fn account_orders(
        &self,
        replica: &CellReplica,
        account: AccountId,
        market: MarketId,
        page: OrdersPage,
    ) -> Result<Page, Failure> {
        // One order beyond the limit shows that there is another page.
        let items =
            self.orders(replica, account, market, OrdersPage { limit: page.limit.saturating_add(1), ..page }).await?;
        let Paged { items: views, next } =
            Paged { items, next: None }.truncated(page.limit as usize, |view| view.order);
        let mut items = match self.select(replica, market, ids_of(&views, true)).await? {
            Some(found) => found.items,
            None => views.into_iter().map(|view| OrderDetail::bare(account, view)).collect(),
        };
        // An order may have left the book between the two reads.
        items.retain(|detail| !page.open || detail.order.remaining.is_positive());
        Ok(Paged { items, next })
    }

    /// `None` if the market became final in a format that kept no details.
    async fn select(
        &self,
        replica: &CellReplica,
        market: MarketId,
        selection: Selection,
    ) -> Result<Option<Page>, Failure> {
        let mut search = match replica.read(|cell| cell.markets().search_details(market, selection)) {
            Err(Refusal::MarketFinal) => return Ok(None),
            search => search?,
        };
        self.gather(replica, &mut search).await?;
        Ok(Some(search.page()))
    }
}

fn ids_of(orders: &[OrderView], with_fills: bool) -> Selection {
    Selection::Ids { ids: orders.iter().map(|view| view.order).collect(), with_fills }
}
