//! Rejects writes that the cell's format cannot store.

use crate::{
    api::{ApiError, Request},
    domain::{cell::Cell, format::CATALOGUE, types::Persistence::MarketOnClose},
    shell::{failure::Failure, replica::CellReplica},
};

/// The subject for [`require`], if a trading request needs format 11. An older replica could not decode its command.
pub fn newer_feature(request: &Request) -> Option<&'static str> {
    const ON_CLOSE: &str = "The starting price";
    match request {
        Request::Place { orders, .. } => {
            orders.iter().any(|order| order.persistence == MarketOnClose).then_some(ON_CLOSE)
        }
        Request::SetPersistence { persistence: MarketOnClose, .. } | Request::Reconcile { .. } => Some(ON_CLOSE),
        Request::PlaceWith { .. } | Request::ReplaceWith { .. } => {
            Some("An order with references or a `market_version`")
        }
        Request::PlaceBatch(_) | Request::ReplaceAll { .. } | Request::Amend(_) | Request::RenewHeartbeat { .. } => {
            Some("This call")
        }
        Request::CashOut(_) => Some("A cash-out"),
        Request::Protect { .. } => Some("A limit, time-out or exclusion"),
        _ => None,
    }
}

/// Whether the cell's leader handles the orders of a call together. Every node then knows the peer messages for that.
pub fn combines_orders(replica: &CellReplica) -> bool {
    replica.read(Cell::format) >= CATALOGUE
}

/// The cell's format. One below `needed` is confirmed by a quorum first.
pub async fn current(replica: &CellReplica, needed: u16) -> Result<u16, Failure> {
    if replica.read(Cell::format) < needed {
        // A new leader may not have applied the entry that raised the format yet.
        replica.read_barrier().await?;
    }
    Ok(replica.read(Cell::format))
}

/// `what` is the subject of the error message.
pub async fn require(replica: &CellReplica, needed: u16, what: &str) -> Result<(), Failure> {
    let format = current(replica, needed).await?;
    if format >= needed {
        return Ok(());
    }
    Err(Failure::Api(ApiError::Invalid(format!(
        "{what} needs format {needed}, and its cell has format {format}; upgrade every node and remove `format` from \
         its configuration."
    ))))
}
