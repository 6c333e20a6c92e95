//! Deferred charges for calls whose cost is known only afterwards: long lists, and calls that fan out to all of an
//! account's markets.
//!
//! Such a call runs on credit. Further calls of its kind are rejected until the debt is repaid at the account's rate.
//! Each kind has its own buckets, so debt for lists never blocks a bet, a cancel or a heartbeat.

use std::{sync::Arc, time::Duration};

use futures::future::BoxFuture;
use stakehold_actors::{
    api::{ApiError, Credit, Details, Principal, Request, Response, RoutingKey},
    domain::types::AccountId,
};

use super::{
    Api,
    limits::{Buckets, Limits, Shares},
};
use crate::protocol::order_pages::Orders;

/// Markets visited, and list entries returned, that cost as much as one request.
const MARKETS_PER_REQUEST: usize = 10;
const LINES_PER_REQUEST: usize = 100;
/// Concurrent fan-out calls per account and kind. Debt cannot limit these, because it accrues after they start.
const FAN_OUTS_MAX: usize = 16;
/// Concurrent multi-page lists per account. Each is held in memory in full.
const LONG_LISTS_MAX: usize = 4;
const BUSY: ApiError = ApiError::Busy { retry_after_ms: 100 };

type Outcome = Result<(Response, Details), ApiError>;

#[derive(Debug)]
pub(super) struct Efforts {
    lists: Effort,
    cancels: Effort,
    market_data: Effort,
    statements: Effort,
    long_lists: Arc<Shares>,
}

/// Per-account debt and concurrency for one kind of call.
#[derive(Debug)]
pub(super) struct Effort {
    buckets: Arc<Buckets>,
    fan_outs: Arc<Shares>,
}

impl Efforts {
    pub fn new(limits: &Limits) -> Self {
        let effort = || Effort {
            buckets: Arc::new(Buckets::new(limits.account_rate, limits.account_burst)),
            fan_outs: Shares::new(FAN_OUTS_MAX),
        };
        Self {
            lists: effort(),
            cancels: effort(),
            market_data: effort(),
            statements: effort(),
            long_lists: Shares::new(LONG_LISTS_MAX),
        }
    }

    /// The account to charge and the kind of effort, if the call runs on credit.
    pub fn of(&self, who: Principal, request: &Request) -> Option<(AccountId, &Effort)> {
        let Principal::Account(account) = who else { return None };
        let effort = match request.spec().credit? {
            Credit::Lists => &self.lists,
            Credit::Cancels => &self.cancels,
            Credit::MarketData => &self.market_data,
            Credit::Statements => &self.statements,
        };
        Some((account, effort))
    }
}

impl Api {
    /// Checks that the account has no debt from earlier calls of this kind.
    ///
    /// # Errors
    /// The milliseconds until the debt is repaid.
    pub fn has_paid(&self, who: Principal, request: &Request) -> Result<(), u64> {
        self.efforts
            .of(who, request)
            .map_or(Ok(()), |(account, effort)| effort.buckets.take(account, 0, self.monotonic_ms()))
    }

    /// Runs the call and records its cost as debt.
    pub(super) async fn on_credit(
        &self,
        (account, effort): (AccountId, &Effort),
        request: Request,
        send: impl Fn(Request) -> BoxFuture<'static, Outcome>,
    ) -> Outcome {
        let (buckets, now_ms) = (Arc::clone(&effort.buckets), self.monotonic_ms());
        let owe = move |requests: usize| buckets.owe(account, u32::try_from(requests).unwrap_or(u32::MAX), now_ms);
        // A list or cancel that names no market is routed to the wallet, and from there to all of its markets.
        let fans_out =
            matches!(request.spec().key, RoutingKey::Account(_)) && !matches!(request, Request::Statement { .. });
        let (response, details) = if fans_out {
            let slot = effort.fan_outs.enter(account, 1).ok_or(BUSY)?;
            // Only the wallet knows the number of markets. Reading it in a task does not hold up the call, and
            // charges the client even if it disconnects.
            let (wallet, owe) = (send(Request::GetAccount { account }), owe.clone());
            let counted = tokio::spawn(async move {
                if let Ok((Response::Account(wallet), _)) = wallet.await {
                    owe(wallet.markets.len() / MARKETS_PER_REQUEST);
                }
                slot
            });
            let outcome = send(request).await;
            drop(counted.await);
            outcome?
        } else {
            send(request).await?
        };
        owe(lines(&response) / LINES_PER_REQUEST);
        Ok((response, details))
    }

    /// Fetches orders page by page. Later pages wait for debt to be repaid instead of failing, because a retry would
    /// start over and stop at the same page.
    ///
    /// # Errors
    /// The backend's error, or `Busy` if the account has too many long lists in flight or too much debt.
    pub async fn orders(&self, who: Principal, request_id: u64, orders: Orders) -> Result<Response, ApiError> {
        self.orders_detailed(who, request_id, orders).await.map(|(response, _)| response)
    }

    /// As [`Api::orders`], with the details of all pages.
    pub(super) async fn orders_detailed(&self, who: Principal, request_id: u64, mut orders: Orders) -> Outcome {
        let mut slot = None;
        while let Some(request) = orders.next() {
            if let (Principal::Account(account), true) = (who, orders.has_begun()) {
                slot = Some(slot.or_else(|| self.efforts.long_lists.enter(account, 1)).ok_or(BUSY)?);
                if let Err(retry_after_ms) = self.has_paid(who, &request) {
                    let wait = Duration::from_millis(retry_after_ms);
                    if wait > self.limits.deadline {
                        return Err(ApiError::Busy { retry_after_ms });
                    }
                    tokio::time::sleep(wait).await;
                }
            }
            orders
                .came_detailed(self.call_because(who, request_id, request, "").await?)
                .map_err(|_| ApiError::Unavailable)?;
        }
        let (orders, details) = orders.all_detailed();
        Ok((Response::Orders(orders), details))
    }
}

/// The list entries in the response to a call on credit.
fn lines(response: &Response) -> usize {
    match response {
        Response::Orders(orders) => orders.len(),
        Response::Markets(markets) => markets.len(),
        Response::Events(page) => page.items.len(),
        Response::MarketRows(page) => page.items.len(),
        Response::Browsed(found) => found.page.items.len() + found.groups.len(),
        Response::ClearedMarkets(page) => page.items.len(),
        Response::OrderDetails(page) => page.items.iter().map(|order| 1 + order.fills.len()).sum(),
        Response::PriceHistory(runners) => runners.iter().map(|runner| 1 + runner.candles.len()).sum(),
        // The result behind each such line is a read in its market's cell.
        Response::Statement { lines } => LINES_PER_REQUEST * lines.iter().filter(|line| line.kind == "settle").count(),
        Response::Trades(page) => page.trades.len(),
        Response::Depth(view) => view.traded.iter().map(Vec::len).sum(),
        _ => 0,
    }
}
