//! An operation's access to the service, within the limits of its HTTP request.

use std::{
    sync::atomic::{AtomicUsize, Ordering::Relaxed},
    time::Duration,
    vec,
};

use futures::{
    StreamExt as _, TryStreamExt as _,
    stream::{self, Buffered, Iter, TryCollect},
};
use hyper::HeaderMap;
use stakehold_actors::{
    api::{AccountView, ApiError, Details, OrdersPage, Principal, Request, Response},
    domain::{
        containers::paging::{PAGE_MAX, Paged, ROWS_MAX},
        listing::{catalogue::MarketState, events::Event},
        ordering::{order_details::OrderDetail, starting_price::RunnerSp},
        reads::{
            cleared::{ClearedKey, ClearedMarket},
            market_data::DepthView,
        },
        types::{AccountId, EventId, MarketId, Minor, OrderId, Refusal},
    },
};
use tokio::time::Instant;

use super::{
    answers::{Concern, Unanswered},
    fault::{Code, Fault},
    state::{SCANS_MAX, State},
    wire::Selections,
};
use crate::frontend::service::{CallError, RequestContext, limits::Share, unread::Room};

/// Reads of the service for one HTTP request.
const READS_MAX: usize = 5_000;
/// Orders, fills and catalogue rows that it may keep from those reads.
const RECORDS_MAX: usize = 100_000;
pub(super) const READS_AT_ONCE: usize = 16;

/// The headers that identify a client.
pub(super) struct Credentials<'a> {
    pub app_key: Option<&'a str>,
    pub session: Option<&'a str>,
}

impl<'a> Credentials<'a> {
    pub fn of(headers: &'a HeaderMap) -> Self {
        let text = |name| headers.get(name)?.to_str().ok().map(str::trim).filter(|text| !text.is_empty());
        Self { app_key: text("x-application"), session: text("x-authentication") }
    }
}

/// If a request is not admitted, each of its operations reports why.
pub(super) type Admission<'a> = Result<Call<'a>, Fault>;

/// One admitted HTTP request. Writes go through `context`, and reads through the methods, which can run at once.
pub(super) struct Call<'a> {
    pub state: &'a State,
    pub context: RequestContext<'a>,
    pub account: AccountId,
    pub request_id: u64,
    pub has_app_key: bool,
    started: Instant,
    reads: AtomicUsize,
    records: AtomicUsize,
    pub held: Held,
}

/// What a request keeps until its response is written.
#[derive(Default)]
pub(super) struct Held {
    pub updates: Vec<Unanswered>,
    results: Vec<Room>,
}

/// Reads a response of the given pattern: `Ok(None)` if the market or order does not exist.
macro_rules! read {
    ($call:expr, $request:expr, $pattern:pat => $value:expr) => {
        match $call.read($request).await {
            Ok(Some(($pattern, _))) => Ok(Some($value)),
            Ok(Some(_)) => Err(Fault::unexpected()),
            Ok(None) => Ok(None),
            Err(fault) => Err(fault),
        }
    };
}
pub(super) use read;

impl<'a> Call<'a> {
    pub async fn admit(state: &'a State, given: Credentials<'_>, request_id: u64, is_cancel: bool) -> Admission<'a> {
        let session = given.session.ok_or_else(|| Fault::new(Code::NoSession, "Send the header X-Authentication."))?;
        let mut context = RequestContext::from_session(&state.api, given.app_key, session, request_id).await?;
        super::wire::Money::use_decimals(&state.api);
        let Principal::Account(account) = context.principal() else { return Err(Fault::unexpected()) };
        context.is_cancel = is_cancel;
        context.prepay(1)?;
        context.admit()?;
        let (has_app_key, (reads, records, held)) = (given.app_key.is_some(), Default::default());
        Ok(Self { state, context, account, request_id, has_app_key, started: Instant::now(), reads, records, held })
    }

    /// Checks the session and the limits again, for the next call of a batch.
    pub fn readmit(&mut self) -> Result<(), Fault> {
        self.context = self.fork()?;
        self.context.prepay(1)?;
        Ok(self.context.admit()?)
    }

    fn fork(&self) -> Result<RequestContext<'a>, CallError> {
        RequestContext::resume(&self.state.api, self.context.caller(), self.request_id)
    }

    /// Holds back the stream's updates of these orders until the response is written.
    pub fn hold_updates(&mut self, concern: Concern) {
        self.held.updates.push(self.state.answers.begin(self.account, concern));
    }

    /// Charges a read's result to the budget for unread responses.
    pub fn reserve_result(&mut self, bytes: usize) -> Result<(), Fault> {
        self.held.results.extend(self.state.api.unread.room(self.context.principal(), bytes)?);
        Ok(())
    }

    /// Counts records that the operation keeps in memory.
    pub fn keep(&self, records: usize) -> Result<(), Fault> {
        spend(&self.records, records, RECORDS_MAX, "records")
    }

    /// Takes one of the account's slots for operations that hold many records in memory.
    pub fn begin_scan(&self) -> Result<Share, Fault> {
        let full = || Fault::new(Code::TooManyRequests, format!("An account may run {SCANS_MAX} searches at once."));
        self.state.scans.enter(self.account, 1).ok_or_else(full)
    }

    /// For a market that is known to exist.
    pub async fn selections(&self, market: MarketId) -> Result<Selections, Fault> {
        Ok(Selections::of(&self.state.api, market).await.map_err(CallError::Api)?)
    }

    /// `None` if the market or order does not exist. Waits for the rate limit instead of failing, because a retry of
    /// the operation would stop at the same read.
    pub async fn read(&self, request: Request) -> Result<Option<(Response, Details)>, Fault> {
        spend(&self.reads, 1, READS_MAX, "reads")?;
        loop {
            match Box::pin(self.fork()?.call(request.clone())).await {
                Ok(answer) => return Ok(Some(answer)),
                Err(CallError::Api(ApiError::Refused(Refusal::UnknownMarket | Refusal::UnknownOrder))) => {
                    return Ok(None);
                }
                Err(error @ CallError::RateLimited { retry_after_ms }) => {
                    // Longer than needed, which leaves some of the rate to the account's bets and cancels.
                    let wait = Duration::from_millis(retry_after_ms + 50);
                    if self.started.elapsed() + wait > self.state.api.limits.deadline {
                        return Err(error.into());
                    }
                    tokio::time::sleep(wait).await;
                }
                Err(error) => return Err(error.into()),
            }
        }
    }

    pub async fn wallet(&self) -> Result<AccountView, Fault> {
        let request = Request::GetAccount { account: self.account };
        read!(self, request, Response::Account(view) => view)?.ok_or_else(Fault::unexpected)
    }

    /// The stakes of the account's undecided tickets.
    pub async fn in_tickets(&self) -> Result<Minor, Fault> {
        let (_, details) =
            self.read(Request::GetAccount { account: self.account }).await?.ok_or_else(Fault::unexpected)?;
        Ok(details.in_tickets)
    }

    /// The wallet, after the money that is on its way has arrived.
    pub async fn funds(&self) -> Result<AccountView, Fault> {
        let request = Request::GetFunds { account: self.account };
        read!(self, request, Response::Funds { account, .. } => account)?.ok_or_else(Fault::unexpected)
    }

    pub async fn event(&self, event: EventId) -> Result<Event, Fault> {
        read!(self, Request::GetEvent { event }, Response::Event(event) => *event)?.ok_or_else(Fault::unexpected)
    }

    pub async fn market(&self, market: MarketId) -> Result<Option<MarketState>, Fault> {
        read!(self, Request::GetMarketState { market }, Response::MarketState(state) => *state)
    }

    pub async fn depth(&self, market: MarketId, traded: bool) -> Result<Option<DepthView>, Fault> {
        read!(self, Request::Depth { market, depth: None, traded }, Response::Depth(view) => *view)
    }

    pub async fn starting_prices(&self, market: MarketId) -> Result<Vec<RunnerSp>, Fault> {
        let request = Request::StartingPrices { market };
        Ok(read!(self, request, Response::StartingPrices(prices) => prices.runners)?.unwrap_or_default())
    }

    pub async fn results(&self, before: Option<ClearedKey>) -> Result<Paged<ClearedMarket, ClearedKey>, Fault> {
        let request = Request::ClearedMarkets { account: self.account, before, limit: ROWS_MAX };
        read!(self, request, Response::ClearedMarkets(page) => page)?.ok_or_else(Fault::unexpected)
    }

    pub async fn order(&self, order: OrderId) -> Result<Option<OrderDetail>, Fault> {
        read!(self, Request::GetOrder { account: Some(self.account), order }, Response::OrderDetail(order) => *order)
    }

    /// The account's orders in a market that are `wanted`, by ascending id.
    pub async fn orders(
        &self,
        market: MarketId,
        which: Orders,
        wanted: impl Fn(&OrderDetail) -> bool,
    ) -> Result<Vec<OrderDetail>, Fault> {
        let (account, mut all) = (self.account, Vec::new());
        let mut page = OrdersPage { open: which == Orders::Open, after: None, limit: PAGE_MAX };
        loop {
            let request = match which {
                Orders::Open | Orders::All => Request::PageOrders { account, market: Some(market), page },
                Orders::WithFills => Request::MarketOrders { account: Some(account), market, page },
            };
            let Paged { mut items, next } = match self.read(request).await? {
                Some((Response::OrderDetails(found), _)) => found,
                Some((Response::Orders(views), mut details)) => {
                    let next = views.get(PAGE_MAX as usize - 1).map(|last| last.order);
                    let items = views.into_iter().map(|view| {
                        let facts = details.orders.remove(&view.order).unwrap_or_default();
                        OrderDetail { facts, ..OrderDetail::bare(account, view) }
                    });
                    Paged { items: items.collect(), next }
                }
                Some(_) => return Err(Fault::unexpected()),
                None => return Ok(all),
            };
            items.retain(&wanted);
            self.keep(items.iter().map(|order| 1 + order.fills.len()).sum())?;
            all.extend(items);
            page.after = next;
            if page.after.is_none() {
                return Ok(all);
            }
        }
    }
}

/// What [`Call::orders`] returns, from the cheapest to the dearest.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Orders {
    Open,
    All,
    WithFills,
}

fn spend(used: &AtomicUsize, amount: usize, max: usize, unit: &str) -> Result<(), Fault> {
    if used.fetch_add(amount, Relaxed) + amount > max {
        let advice = "narrow it, for example by market or date";
        return Err(Fault::new(Code::TooMuchData, format!("The request needs more than {max} {unit}; {advice}.")));
    }
    Ok(())
}

/// Runs [`READS_AT_ONCE`] reads at a time, and returns their results in order. The concrete type keeps the caller's
/// closure out of its future, which the compiler could otherwise not prove to be `Send`.
pub(super) fn gather<T, F>(reads: impl Iterator<Item = F>) -> TryCollect<Buffered<Iter<vec::IntoIter<F>>>, Vec<T>>
where
    F: Future<Output = Result<T, Fault>>,
{
    stream::iter(reads.collect::<Vec<_>>()).buffered(READS_AT_ONCE).try_collect()
}
