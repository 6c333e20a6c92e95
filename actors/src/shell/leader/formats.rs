//! Rejects writes that the cell's format cannot store.

use crate::{
    api::ApiError,
    domain::{cell::Cell, past::format, rules::Rules},
    shell::{failure::Failure, replica::CellReplica},
};

/// Whether the cell's rules allow something. A no is confirmed by a quorum first.
pub async fn allow(replica: &CellReplica, is_allowed: impl Fn(&Rules) -> bool) -> Result<bool, Failure> {
    if !is_allowed(replica.read(Cell::rules)) {
        // A new leader may not have applied the entry that raised the format yet.
        replica.read_barrier().await?;
    }
    Ok(is_allowed(replica.read(Cell::rules)))
}

/// `what` is the subject of the error message.
pub async fn require(replica: &CellReplica, is_allowed: impl Fn(&Rules) -> bool, what: &str) -> Result<(), Failure> {
    if allow(replica, &is_allowed).await? {
        return Ok(());
    }
    let (needed, format) = (format::first_that(is_allowed), replica.read(Cell::format));
    Err(Failure::Api(ApiError::Invalid(format!(
        "{what} needs format {needed}, and its cell has format {format}; upgrade every node and remove `format` from \
         its configuration."
    ))))
}
