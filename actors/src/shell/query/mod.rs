//! Reads. [`Queries`] serves one cell's reads on its leader, and [`fan_out`] combines those of several cells.

mod answers;
mod details;
pub mod fan_out;
pub mod funds;
mod orders;
mod pages;
mod projections;
mod settlements;
mod sportsbook;
mod trades;

use std::{pin::pin, sync::Arc, time::Duration};

use stakehold_raft::{
    history::{self, Gather},
    reached, seldom, timer,
};
use tokio::sync::Semaphore;

use self::projections::Projections;
use super::{
    failure::Failure,
    limits::Limits,
    replica::{CellReplica, ExchangeHost},
    work::{Debts, metered},
};
use crate::{
    api::{ApiError, Call, Details, OrdersPage, Principal, Request, Response, payments::PaymentRequest},
    domain::{cell::Cell, types::Refusal},
};

/// Concurrent reads from the archive. Each holds a whole volume in memory.
const ARCHIVE_READS_MAX: usize = 8;
/// No node can supply a volume right now. Not `Unavailable`, which would send the gateway looking for another leader.
const VOLUME_MISSING: Failure = Failure::Api(ApiError::Busy { retry_after_ms: 1_000 });
/// How long a read waits for its account's debt. The parts of one call that reads every cell wait for each other.
const DEBT_WAIT_MAX: Duration = Duration::from_secs(5);
const IN_DEBT: Failure = Failure::Api(ApiError::Busy { retry_after_ms: 1_000 });

pub struct Queries {
    host: Arc<ExchangeHost>,
    archive_reads: Arc<Semaphore>,
    debts: Option<Debts>,
    projections: Projections,
}

impl Queries {
    pub fn new(host: Arc<ExchangeHost>, limits: &Limits) -> Self {
        let (archive_reads, debts) = (Arc::new(Semaphore::new(ARCHIVE_READS_MAX)), Debts::new(limits.account_work_ms));
        Self { host, archive_reads, debts, projections: Projections::default() }
    }

    /// Serves a linearizable read, once the caller has paid for its earlier ones.
    pub async fn serve(&self, replica: &CellReplica, call: &Call) -> Result<(Response, Details), Failure> {
        let request = &call.request;
        replica.read_barrier().await?;
        let read = pin!(self.read(replica, request));
        let (Some(debts), Principal::Account(account)) = (&self.debts, call.principal) else { return read.await };
        // After the barrier, which releases many reads at once.
        timer::timeout(DEBT_WAIT_MAX, debts.until_repaid(account)).await.map_err(|_| IN_DEBT)?;
        if seldom!("work.dear_read") {
            debts.charge(account, Duration::from_millis(15));
        }
        metered(&*replica.clock, read, |work| debts.charge(account, work)).await
    }

    async fn read(&self, replica: &CellReplica, request: &Request) -> Result<(Response, Details), Failure> {
        let response = self.read_with_archive(replica, request).await?;
        let details = match (request, &response) {
            (Request::PageOrders { .. }, Response::Orders(orders)) => self.order_facts(replica, orders).await?,
            _ => replica.read(|cell| details::details(cell, request, &response)),
        };
        Ok((response, details))
    }

    async fn read_with_archive(&self, replica: &CellReplica, request: &Request) -> Result<Response, Failure> {
        match *request {
            Request::GetMatch { event } => Ok(Response::Match(Box::new(replica.match_view(event)?))),
            Request::Statement { account, before, limit } => {
                let limit = limit as usize;
                let page = replica.read(|cell| cell.page(account, before, limit));
                let mut page = page.ok_or(Refusal::UnknownAccount)?;
                let from_disk = self.gather(replica, &mut page).await?;
                reached!("statement.read_from_disk", from_disk);
                Ok(Response::Statement { lines: page.lines() })
            }
            Request::ListOrders { account, market: Some(market) } => {
                self.orders(replica, account, market, OrdersPage::ALL).await.map(Response::Orders)
            }
            Request::PageOrders { account, market: Some(market), page } => {
                self.orders(replica, account, market, page).await.map(Response::Orders)
            }
            Request::GetOrder { account, order } => {
                Ok(Response::OrderDetail(Box::new(self.order(replica, account, order).await?)))
            }
            Request::MarketOrders { account, market, page } => {
                self.market_orders(replica, account, market, page).await.map(Response::OrderDetails)
            }
            Request::ClearedMarkets { account, before, limit } => {
                let mut search = replica.read(|cell| cell.markets().search_results(account, before, limit));
                self.gather(replica, &mut search).await?;
                Ok(Response::ClearedMarkets(replica.read(|cell| cell.markets().cleared_markets(account, search))))
            }
            Request::GetCleared { account, market, first } => {
                let search = replica
                    .read(|cell| cell.market(market).map(|_| cell.markets().search_result(account, market, first)));
                let Some(mut search) = search.ok_or(Refusal::UnknownMarket)? else {
                    return Ok(Response::Cleared(None));
                };
                self.gather(replica, &mut search).await?;
                Ok(Response::Cleared(replica.read(|cell| cell.markets().cleared_market(search)).map(Box::new)))
            }
            Request::Trades { market, query } => self.trades(replica, market, query).await.map(Response::Trades),
            Request::PriceHistory { market, query } => {
                self.price_history(replica, market, query).await.map(Response::PriceHistory)
            }
            Request::GetProtection { account } => Ok(Response::Protection(replica.protection(account)?)),
            Request::QuoteCashOut { account, market, share_bp } => {
                let now = replica.clock.now_ms();
                Ok(Response::CashOutQuote(replica.read(|cell| cell.cash_out_quote(now, account, market, share_bp))?))
            }
            Request::Sportsbook(ref request) => self.sportsbook(replica, request).await.map(Response::from),
            Request::StartingPrices { market } => {
                let prices = replica.read(|cell| cell.market(market).map(|market| self.projections.of(market)));
                Ok(Response::StartingPrices(prices.ok_or(Refusal::UnknownMarket)?))
            }
            _ => replica.read(|cell| read_in_memory(cell, request)),
        }
    }

    /// Feeds `gather` the history entries that it wants, from memory or from archived volumes. Returns whether it read
    /// any volume.
    async fn gather(&self, replica: &CellReplica, gather: &mut impl Gather) -> Result<bool, Failure> {
        // Consecutive entries are often in the same volume.
        let mut volume = None;
        let mut permit = None;
        while let Some(place) = gather.wants() {
            if let Some(entry) = replica.read(|cell| cell.filed(place)) {
                gather.take(entry);
                continue;
            }
            if volume.as_ref().is_none_or(|(number, _)| *number != place.volume) {
                if permit.is_none() {
                    permit = self.archive_reads.clone().acquire_owned().await.ok();
                }
                // The disk read outlives a cancelled caller, so a task holds the permit and observes any error.
                let (host, cell, number, held) = (self.host.clone(), replica.id, place.volume, permit.take());
                let read = tokio::spawn(async move { (host.volume(cell, number).await, held) });
                let (body, held) = read.await.map_err(|_| VOLUME_MISSING)?;
                permit = held;
                volume = Some((number, body.ok_or(VOLUME_MISSING)?));
            }
            let entry = volume.as_ref().and_then(|(_, volume)| history::entry(volume, place));
            gather.take(entry.ok_or(VOLUME_MISSING)?);
        }
        Ok(volume.is_some())
    }
}

fn read_in_memory(cell: &Cell, request: &Request) -> Result<Response, Failure> {
    let known = |market| cell.market(market).ok_or(Refusal::UnknownMarket);
    Ok(match *request {
        Request::GetAccount { account } => {
            Response::Account(cell.account_view(account).ok_or(Refusal::UnknownAccount)?)
        }
        Request::GetMarket { market } => {
            Response::Market(Box::new(cell.market_view(market).ok_or(Refusal::UnknownMarket)?))
        }
        Request::Book { market } => Response::Book(cell.book(market).ok_or(Refusal::UnknownMarket)?),
        Request::Payment(PaymentRequest::Get { account, payment }) => {
            Response::Payment(Box::new(cell.payments().payment(account, payment).ok_or(Refusal::UnknownPayment)?))
        }
        Request::Payment(PaymentRequest::List(ref query)) => {
            query.account.map_or(Some(()), |account| cell.wallet(account).map(drop)).ok_or(Refusal::UnknownAccount)?;
            Response::Payments(cell.find_payments(query))
        }
        Request::ListMarkets => Response::Markets(cell.market_summaries()),
        Request::ListAccounts { after, limit } => Response::Accounts(cell.account_summaries(after, limit as usize)),
        Request::GetEvent { event } => {
            Response::Event(Box::new(cell.markets().event(event).ok_or(Refusal::UnknownEvent)?))
        }
        Request::ListEvents { ref filter, after, limit } => {
            Response::Events(cell.markets().find_events(filter, after, limit))
        }
        Request::FindMarkets { ref filter, after, limit } => {
            Response::MarketRows(cell.markets().find_markets(filter, after, limit))
        }
        Request::Browse(ref query) => Response::Browsed(Box::new(cell.browse(query))),
        Request::GetMarketState { market } => Response::MarketState(Box::new(known(market)?.state())),
        Request::Position { account, market } => Response::Position(known(market)?.position(account)),
        Request::Depth { market, depth, traded } => Response::Depth(Box::new(known(market)?.depth(depth, traded))),
        Request::GetDelayRules { market } => Response::DelayRules(known(market)?.delay_rules()),
        _ => return Err(Failure::UNAVAILABLE),
    })
}
