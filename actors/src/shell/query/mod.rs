//! Reads. [`Queries`] serves one cell's reads on its leader, and [`fan_out`] combines those of several cells.

pub mod details;
pub mod fan_out;

use std::sync::Arc;

use stakehold_raft::{
    history::{self, Gather},
    reached,
};
use tokio::sync::Semaphore;

use super::{
    failure::Failure,
    replica::{CellReplica, ExchangeHost},
};
use crate::{
    api::{ApiError, OrdersPage, Request, Response},
    domain::{
        cell::{Cell, Orders},
        types::{AccountId, MarketId, Refusal},
    },
};

/// Concurrent reads from the archive. Each holds a whole volume in memory.
const ARCHIVE_READS_MAX: usize = 8;
/// No node can supply a volume right now. Not `Unavailable`, which would send the gateway looking for another leader.
const VOLUME_MISSING: Failure = Failure::Api(ApiError::Busy { retry_after_ms: 1_000 });

pub struct Queries {
    host: Arc<ExchangeHost>,
    archive_reads: Arc<Semaphore>,
}

impl Queries {
    pub fn new(host: Arc<ExchangeHost>) -> Self {
        Self { host, archive_reads: Arc::new(Semaphore::new(ARCHIVE_READS_MAX)) }
    }

    /// Serves a linearizable read.
    pub async fn serve(&self, replica: &CellReplica, request: &Request) -> Result<Response, Failure> {
        replica.read_barrier().await?;
        self.read_with_archive(replica, request).await
    }

    async fn read_with_archive(&self, replica: &CellReplica, request: &Request) -> Result<Response, Failure> {
        match *request {
            Request::Statement { account, before, limit } => {
                let limit = limit as usize;
                let page = replica.read(|cell| cell.page(account, before, limit));
                let mut page = page.ok_or(Refusal::UnknownAccount)?;
                let from_disk = self.gather(replica, &mut page).await?;
                reached!("statement.read_from_disk", from_disk);
                Ok(Response::Statement { lines: page.lines() })
            }
            Request::ListOrders { account, market: Some(market) } => {
                self.orders(replica, account, market, OrdersPage::ALL).await
            }
            Request::PageOrders { account, market: Some(market), page } => {
                self.orders(replica, account, market, page).await
            }
            _ => replica.read(|cell| read_in_memory(cell, request)),
        }
    }

    async fn orders(
        &self,
        replica: &CellReplica,
        account: AccountId,
        market: MarketId,
        page: OrdersPage,
    ) -> Result<Response, Failure> {
        Ok(Response::Orders(match replica.read(|cell| cell.orders_in(account, market, page)) {
            Orders::Here(orders) => orders,
            Orders::Filed(mut search) => {
                let from_disk = self.gather(replica, &mut search).await?;
                reached!("orders.read_from_disk", from_disk);
                search.orders()
            }
        }))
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
    Ok(match *request {
        Request::GetAccount { account } => {
            Response::Account(cell.account_view(account).ok_or(Refusal::UnknownAccount)?)
        }
        Request::GetMarket { market } => {
            Response::Market(Box::new(cell.market_view(market).ok_or(Refusal::UnknownMarket)?))
        }
        Request::Book { market } => Response::Book(cell.book(market).ok_or(Refusal::UnknownMarket)?),
        Request::ListMarkets => Response::Markets(cell.market_summaries()),
        Request::ListAccounts { after, limit } => Response::Accounts(cell.account_summaries(after, limit as usize)),
        _ => return Err(Failure::UNAVAILABLE),
    })
}
