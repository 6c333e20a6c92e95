//! Markets and prices for visitors, from this node's copies. What the cells do for them has a fixed limit per node,
//! whatever their number and their searches.
//!
//! | Copy | Source | Renewed |
//! |---|---|---|
//! | The first market of the next events | A search of all cells | Every [`LIST_MS`] while there are visitors |
//! | An event's markets | Its cell | Likewise, within the budget |
//! | Prices | The market's [feed](super::cached_books) | At once. Beginning to follow one is within the budget |
//! | Whole answers | The above | Every [`PAGE_MS`] |

use std::{
    collections::BTreeMap,
    net::IpAddr,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use bytes::Bytes;
use futures::future::join_all;
use stakehold_actors::{
    api::{ApiError, Principal, Request, Response},
    domain::{
        containers::paging::{Paged, ROWS_MAX},
        listing::{
            browse::{Browse, Browsed, Found},
            filters::MarketFilter,
        },
        types::{AccountId, EventId, MarketId, MarketStatus},
    },
};

use super::{Api, clients::stand_in, feed::LINGER, limits::Buckets};
use crate::protocol::json::{
    self,
    browse::FoundMarkets,
    site::{PublicMarket, PublicMarkets, PublicRunner},
};

const LIST_MS: u64 = 5_000;
const PAGE_MS: u64 = 1_000;
/// Pages of [`ROWS_MAX`] events.
const LIST_PAGES_MAX: usize = 5;
pub(crate) const PAGE_ROWS: u32 = 20;
/// Runners with prices in a list, and in an event's markets.
const RUNNERS_MAX: [usize; 2] = [3, 40];
const ANSWERS_MAX: usize = 256;
/// Markets that a node follows for visitors. The rest of its cached books stay free for customers.
const FOLLOWED_MAX: usize = 512;
/// Requests a second, and at once.
const ADDRESS_RATE: (u32, u32) = (5, 30);
/// Markets that the node may begin to follow. Reading an event counts as [`EVENT_COST`].
const BUDGET_RATE: (u32, u32) = (20, 100);
const EVENT_COST: u32 = 4;
const WAIT_MAX: Duration = Duration::from_secs(2);
const STATUSES: [MarketStatus; 2] = [MarketStatus::Open, MarketStatus::Suspended];

pub(super) struct Shop {
    addresses: Buckets,
    budget: Buckets,
    copies: Mutex<Copies>,
}

/// Each with the time until which it is current.
#[derive(Default)]
struct Copies {
    list: (u64, Option<Arc<Browsed>>),
    events: BTreeMap<EventId, (u64, Vec<Found>)>,
    followed: BTreeMap<MarketId, u64>,
    answers: BTreeMap<Vec<u8>, (u64, Bytes)>,
}

impl Default for Shop {
    fn default() -> Self {
        let [addresses, budget] = [ADDRESS_RATE, BUDGET_RATE].map(|(rate, burst)| Buckets::new(rate, burst));
        Self { addresses, budget, copies: Mutex::default() }
    }
}

impl Api {
    fn copies(&self) -> MutexGuard<'_, Copies> {
        self.site().shop.copies.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn spend(&self, cost: u32) -> bool {
        self.site().shop.budget.take(AccountId(0), cost, self.monotonic_ms()).is_ok()
    }

    /// # Errors
    /// The milliseconds until the address can afford a page.
    pub(in crate::frontend) fn admit_visitor(&self, address: IpAddr) -> Result<(), u64> {
        self.site().shop.addresses.take(stand_in(address), 1, self.monotonic_ms())
    }

    /// The JSON of [`PublicMarkets`].
    pub(in crate::frontend) async fn public_markets(&self, query: &Browse) -> Result<Bytes, ApiError> {
        query.validate()?;
        let (key, now) = (json::bytes(query), self.monotonic_ms());
        if let Some((_, answer)) = self.copies().answers.get(&key).filter(|(until, _)| now < *until) {
            return Ok(answer.clone());
        }
        let list = self.public_list().await?;
        let of_event = match list.page.items.iter().find(|found| Some(found.row.summary.event) == query.event) {
            Some(first) => self.public_event(first).await,
            None => Vec::new(),
        };
        let (all, selects) = (if query.event.is_some() { &of_event } else { &list.page.items }, query.filter());
        let mut selected = all.iter().filter(|found| Some(found.place()) > query.after && selects(&found.row));
        let items = Vec::from_iter(selected.by_ref().take(PAGE_ROWS as usize).cloned());
        let next = selected.next().and(items.last().map(Found::place));
        let FoundMarkets { markets, next, groups } =
            Browsed { page: Paged { items, next }, groups: list.groups.clone() }.into();
        let runners_max = RUNNERS_MAX[usize::from(query.event.is_some())];
        let priced =
            markets.into_iter().map(|found| self.priced(PublicMarket { found, runners: Vec::new() }, runners_max));
        let answer = Bytes::from(json::bytes(&PublicMarkets { markets: join_all(priced).await, next, groups }));
        let answers = &mut self.copies().answers;
        answers.retain(|_, (until, _)| now < *until);
        if answers.len() < ANSWERS_MAX {
            answers.insert(key, (now + PAGE_MS, answer.clone()));
        }
        Ok(answer)
    }

    /// The visitor who finds the list old waits for its renewal, and the others do not.
    async fn public_list(&self) -> Result<Arc<Browsed>, ApiError> {
        let now = self.monotonic_ms();
        let is_due = {
            let (until, _) = &mut self.copies().list;
            (now >= *until).then(|| *until = now + LIST_MS).is_some()
        };
        if is_due {
            let api = self.shared();
            // A task, so that it does not end with the visitor's request.
            let renewal = tokio::spawn(async move {
                if let Some(list) = api.read_public_list().await {
                    api.copies().list.1 = Some(Arc::new(list));
                }
            });
            let _ = tokio::time::timeout(WAIT_MAX, renewal).await;
        }
        self.copies().list.1.clone().ok_or(ApiError::Busy { retry_after_ms: 1_000 })
    }

    async fn read_public_list(&self) -> Option<Browsed> {
        let mut list = Browsed { page: Paged { items: Vec::new(), next: None }, groups: Vec::new() };
        for _ in 0..LIST_PAGES_MAX {
            let (statuses, after) = (STATUSES.into(), list.page.next);
            let query = Browse { statuses, per_event: true, after, limit: ROWS_MAX, ..Browse::default() };
            let Response::Browsed(part) = self.read_for_visitors(Request::Browse(query.into())).await? else {
                return None;
            };
            list.page.items.extend(part.page.items);
            (list.page.next, list.groups) = (part.page.next, part.groups);
            if list.page.next.is_none() {
                break;
            }
        }
        Some(list)
    }

    async fn read_for_visitors(&self, request: Request) -> Option<Response> {
        self.call(Principal::Operator, self.new_id(), request).await.ok()
    }

    /// Beyond the budget, an old copy serves, or else the event's first market.
    async fn public_event(&self, first: &Found) -> Vec<Found> {
        let (event, now) = (first.row.summary.event, self.monotonic_ms());
        let (until, known) = self.copies().events.get(&event).cloned().unwrap_or((0, vec![first.clone()]));
        if now < until || !self.spend(EVENT_COST) {
            return known;
        }
        let filter =
            Box::new(MarketFilter { events: vec![event], statuses: STATUSES.into(), ..MarketFilter::default() });
        let read = self.read_for_visitors(Request::FindMarkets { filter, after: None, limit: ROWS_MAX });
        let Ok(Some(Response::MarketRows(page))) = tokio::time::timeout(WAIT_MAX, read).await else { return known };
        let mut markets =
            Vec::from_iter(page.items.into_iter().map(|row| Found { row, others: 0, score: first.score }));
        markets.sort_by_key(Found::place);
        let events = &mut self.copies().events;
        events.retain(|_, (until, _)| now < *until + 10 * LIST_MS);
        events.insert(event, (now + LIST_MS, markets.clone()));
        markets
    }

    /// Beyond the budget, a market has no runners.
    async fn priced(&self, mut market: PublicMarket, runners_max: usize) -> PublicMarket {
        let (summary, now) = (&mut market.found.market, self.monotonic_ms());
        {
            let followed = &mut self.copies().followed;
            if followed.get(&summary.market).is_none_or(|until| now >= *until) {
                followed.retain(|_, until| now < *until);
                if followed.len() >= FOLLOWED_MAX || !self.spend(1) {
                    return market;
                }
            }
            followed.insert(summary.market, now + LINGER.as_millis() as u64);
        }
        let Ok(Ok(Some(cached))) = tokio::time::timeout(WAIT_MAX, self.cached_book(summary.market)).await else {
            return market;
        };
        (summary.status, summary.in_play) = (cached.book.status, cached.book.in_play);
        let names = cached.definition.iter().flat_map(|state| &state.view.runners).filter(|it| it.removed.is_none());
        let books = names
            .filter_map(|runner| Some((runner, cached.book.runners.iter().find(|it| it.runner == runner.runner)?)));
        market.runners =
            books.take(runners_max).map(|(runner, book)| PublicRunner::new(runner.name.clone(), book)).collect();
        market
    }
}
