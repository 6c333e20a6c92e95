//! The reads behind images. They wait out elections and overload, so the caller sets any time limit.

use std::{sync::Arc, time::Duration};

use crate::frontend::exchange_api::wire::Selections;
use stakehold_actors::{
    api::{AccountView, ApiError, OrdersPage, Principal, Request, Response},
    domain::{
        containers::paging::{PAGE_MAX, Paged, ROWS_MAX},
        listing::{
            catalogue::{MarketRow, MarketState},
            events::Event,
            filters::MarketFilter,
        },
        ordering::{order_details::OrderDetail, starting_price::StartingPrices},
        reads::market_data::DepthView,
        types::{AccountId, EventId, MarketId, MarketStatus, OrderId},
    },
};
use tokio::time::sleep;

use crate::frontend::service::Api;

pub const RETRY_PAUSE: Duration = Duration::from_millis(250);
/// Markets that one subscription reads at a time.
pub const READS_MAX: usize = 8;

#[derive(Clone)]
pub struct Reader {
    pub api: Arc<Api>,
    /// Its rights apply, and it pays for long lists.
    pub who: Principal,
}

macro_rules! read {
    ($reader:expr, $request:expr => $variant:ident) => {
        match $reader.call($request).await? {
            Response::$variant(value) => Ok(value),
            _ => Err(ApiError::Unavailable),
        }
    };
}

impl Reader {
    pub async fn account(&self, account: AccountId) -> Result<AccountView, ApiError> {
        read!(self, Request::GetAccount { account } => Account)
    }

    pub async fn event(&self, event: EventId) -> Result<Box<Event>, ApiError> {
        read!(self, Request::GetEvent { event } => Event)
    }

    pub async fn state(&self, market: MarketId) -> Result<Box<MarketState>, ApiError> {
        read!(self, Request::GetMarketState { market } => MarketState)
    }

    pub async fn depth(&self, market: MarketId) -> Result<Box<DepthView>, ApiError> {
        read!(self, Request::Depth { market, depth: None, traded: true } => Depth)
    }

    pub async fn starting_prices(&self, market: MarketId) -> Result<StartingPrices, ApiError> {
        read!(self, Request::StartingPrices { market } => StartingPrices)
    }

    /// A page of the markets that are not closed, of one event or of all.
    pub async fn markets(
        &self,
        event: Option<EventId>,
        after: Option<MarketId>,
    ) -> Result<Paged<MarketRow, MarketId>, ApiError> {
        let statuses = vec![MarketStatus::Inactive, MarketStatus::Open, MarketStatus::Suspended];
        let filter = Box::new(MarketFilter { events: Vec::from_iter(event), statuses, ..MarketFilter::default() });
        read!(self, Request::FindMarkets { filter, after, limit: ROWS_MAX } => MarketRows)
    }

    pub async fn order(&self, account: AccountId, order: OrderId) -> Result<Box<OrderDetail>, ApiError> {
        read!(self, Request::GetOrder { account: Some(account), order } => OrderDetail)
    }

    pub async fn orders(
        &self,
        account: AccountId,
        market: MarketId,
        after: Option<OrderId>,
    ) -> Result<Paged<OrderDetail, OrderId>, ApiError> {
        let page = OrdersPage { open: false, after, limit: PAGE_MAX };
        read!(self, Request::MarketOrders { account: Some(account), market, page } => OrderDetails)
    }

    pub async fn selections(&self, market: MarketId) -> Result<Selections, ApiError> {
        loop {
            match Selections::of(&self.api, market).await {
                Err(error) if is_transient(&error) => sleep(RETRY_PAUSE).await,
                outcome => return outcome,
            }
        }
    }

    async fn call(&self, request: Request) -> Result<Response, ApiError> {
        loop {
            if self.api.has_paid(self.who, &request).is_ok() {
                match self.api.call(self.who, self.api.new_id(), request.clone()).await {
                    Err(error) if is_transient(&error) => {}
                    outcome => return outcome,
                }
            }
            sleep(RETRY_PAUSE).await;
        }
    }
}

pub fn is_transient(error: &ApiError) -> bool {
    matches!(error, ApiError::Unavailable | ApiError::Unknown | ApiError::Busy { .. })
}

/// Whether the market is closed and paid out. Only then does the stream call it closed, because clients take that as
/// the signal to fetch their cleared orders.
pub fn is_settled(state: &MarketState) -> bool {
    state.settled_at.is_some() || state.view.finalised
}
