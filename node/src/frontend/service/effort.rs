//! Calls whose cost their request does not show: long lists, and what goes to every market that an account has entered.
//! They are carried out and owed, and the next of their kind is refused until that is paid, at the account's rate.
//!
//! What must never be: a bet, a cancel or a heartbeat that is refused for what its account owes for lists.

use std::{sync::Arc, time::Duration};

use futures::future::BoxFuture;
use stakehold_actors::{
    api::{ApiError, Principal, Request, Response},
    domain::types::AccountId,
};

use super::{
    Api,
    limits::{Buckets, Limits, Shares},
};
use crate::protocol::order_pages::Orders;

/// So many markets that a call goes to, and so many lines of a list, count as one request.
const MARKETS_A_REQUEST: usize = 10;
const LINES_A_REQUEST: usize = 100;
/// An account's calls of one kind to all its markets at a time: none of them is owed for when it begins.
const EVERYWHERE_AT_ONCE: usize = 16;
/// An account's lists of more than a page at a time: each is in memory whole.
const LONG_LISTS_AT_ONCE: usize = 4;
const BUSY: ApiError = ApiError::Busy { retry_after_ms: 100 };

type Outcome = Result<Response, ApiError>;

#[derive(Debug)]
pub(super) struct Efforts {
    lists: Effort,
    cancels: Effort,
    long_lists: Arc<Shares>,
}

/// What accounts owe, and have under way, of one kind.
#[derive(Debug)]
pub(super) struct Effort {
    buckets: Arc<Buckets>,
    everywhere: Arc<Shares>,
}

impl Efforts {
    pub fn new(limits: &Limits) -> Self {
        let effort = || Effort {
            buckets: Arc::new(Buckets::new(limits.account_rate, limits.account_burst)),
            everywhere: Shares::new(EVERYWHERE_AT_ONCE),
        };
        Self { lists: effort(), cancels: effort(), long_lists: Shares::new(LONG_LISTS_AT_ONCE) }
    }

    /// Who owes for the call, and where; nobody for most.
    pub fn of(&self, who: Principal, request: &Request) -> Option<(AccountId, &Effort)> {
        let Principal::Account(account) = who else { return None };
        match request {
            Request::ListMarkets | Request::ListOrders { .. } | Request::PageOrders { .. } => {
                Some((account, &self.lists))
            }
            Request::CancelAll { market: None, .. } => Some((account, &self.cancels)),
            _ => None,
        }
    }
}

impl Api {
    /// Whether the account has paid for earlier calls of this kind.
    ///
    /// # Errors
    /// The milliseconds until it has.
    pub fn has_paid(&self, who: Principal, request: &Request) -> Result<(), u64> {
        self.efforts
            .of(who, request)
            .map_or(Ok(()), |(account, effort)| effort.buckets.take(account, 0, self.steady_ms()))
    }

    /// Asks, and notes what that has cost.
    pub(super) async fn on_credit(
        &self,
        (account, effort): (AccountId, &Effort),
        request: Request,
        ask: impl Fn(Request) -> BoxFuture<'static, Outcome>,
    ) -> Outcome {
        let (buckets, now_ms) = (Arc::clone(&effort.buckets), self.steady_ms());
        let owe = move |requests: usize| buckets.owe(account, u32::try_from(requests).unwrap_or(u32::MAX), now_ms);
        let response =
            if let Request::CancelAll { market: None, .. } | Request::PageOrders { market: None, .. } = request {
                let place = effort.everywhere.enter(account, 1).ok_or(BUSY)?;
                // Only the wallet knows to how many markets it goes. Beside the call, which does not wait for that;
                // and in a task, so that whoever hangs up owes it too.
                let (wallet, owe) = (ask(Request::GetAccount { account }), owe.clone());
                let counted = tokio::spawn(async move {
                    if let Ok(Response::Account(wallet)) = wallet.await {
                        owe(wallet.markets.len() / MARKETS_A_REQUEST);
                    }
                    place
                });
                let outcome = ask(request).await;
                drop(counted.await);
                outcome?
            } else {
                ask(request).await?
            };
        match &response {
            Response::Orders(orders) => owe(orders.len() / LINES_A_REQUEST),
            Response::Markets(markets) => owe(markets.len() / LINES_A_REQUEST),
            _ => {}
        }
        Ok(response)
    }

    /// Fetches orders page by page. A later page waits for what is owed: begun anew, the list would get no further.
    ///
    /// # Errors
    /// What the backend says; busy, when the account has too many long lists under way or owes too much.
    pub async fn orders(&self, who: Principal, request_id: u64, mut orders: Orders) -> Outcome {
        let mut place = None;
        while let Some(request) = orders.next() {
            if let (Principal::Account(account), true) = (who, orders.has_begun()) {
                place = Some(place.or_else(|| self.efforts.long_lists.enter(account, 1)).ok_or(BUSY)?);
                if let Err(retry_after_ms) = self.has_paid(who, &request) {
                    let wait = Duration::from_millis(retry_after_ms);
                    if wait > self.limits.deadline {
                        return Err(ApiError::Busy { retry_after_ms });
                    }
                    tokio::time::sleep(wait).await;
                }
            }
            orders.came(self.call(who, request_id, request).await?).map_err(|_| ApiError::Unavailable)?;
        }
        Ok(Response::Orders(orders.all()))
    }
}
