//! Rejects writes that the cell's format cannot store.

use crate::{
    api::ApiError,
    domain::cell::Cell,
    shell::{failure::Failure, replica::CellReplica},
};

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
