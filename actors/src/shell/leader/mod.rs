//! Executes writes on the cells that this node leads.
//!
//! [`requests`] turns a call into commands or orders. They pass [`admission`] control and go to a [`market`] or
//! [`wallet`] actor of the cell's [`CellLeader`]. Each order runs as an [`order`] task, which gets its money through
//! [`funding`].
//!
//! ractor's mailboxes are unbounded, so a caller takes a permit before it sends a message.

mod activation;
mod admission;
mod cancel;
pub mod cell;
mod creation;
pub mod deadline;
pub mod funding;
mod in_flight;
pub mod maintenance;
mod market;
mod order;
mod rejected_fundings;
pub mod requests;
mod sequencer;
mod verdicts;
mod wallet;

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use smallvec::SmallVec;
use stakehold_raft::reached;

use self::cell::CellLeader;
use super::{failure::Failure, limits::Limits, replica::LocalCells, router::Router};
use crate::api::ApiError;

const DISK_FULL_RETRY_MS: u64 = 1_000;

/// A list that does not allocate for its first item.
type MostlyOne<T> = SmallVec<[T; 1]>;

/// The [`CellLeader`]s of this node, and the router by which they reach other cells.
pub struct Leaders {
    router: Arc<Router>,
    pub local: LocalCells<CellLeader>,
}

impl Leaders {
    pub fn new(router: Arc<Router>, replicas: &LocalCells, limits: &Limits) -> Self {
        Self { router, local: replicas.map(|replica| CellLeader::new(replica.clone(), limits.clone())) }
    }

    /// Rejects orders on a full disk. The reserve is for cancels, settlement and money in transit.
    fn check_disk_space(&self) -> Result<(), Failure> {
        if self.router.host.disk_is_full() {
            reached!("busy.disk_full");
            return Err(ApiError::DiskFull { retry_after_ms: DISK_FULL_RETRY_MS }.into());
        }
        Ok(())
    }
}

/// Ignores poisoning, so that one actor's panic does not spread to the others.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
