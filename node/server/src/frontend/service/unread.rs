//! Memory and time limits for responses that clients have not read.
//!
//! Flow control lets a client request many large responses and read none. Small responses are not tracked: even at the
//! concurrency limit they take little more memory than their connections.

use std::{sync::Arc, time::Duration};

use stakehold_actors::{
    api::{ApiError, Principal},
    domain::types::AccountId,
};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use super::limits::{Share, Shares};

pub(in crate::frontend) const LARGE: usize = 4 << 10;
/// Chunk size of a large response, in bytes. The timeout applies per chunk, so a slow client can still finish.
pub const PIECE: usize = 64 << 10;
/// How long a client may leave a chunk unread.
pub const UNREAD_TIME: Duration = Duration::from_secs(60);
/// Bytes per semaphore permit.
const UNIT: usize = 1 << 10;

/// The memory budget for accounts' unread responses. The operator is exempt, so that an overloaded exchange can still
/// be inspected.
#[derive(Debug)]
pub struct Unread {
    permits: Arc<Semaphore>,
    units: usize,
    shares: Arc<Shares>,
}

/// A response's reservation, held until its last chunk is sent.
pub type Room = (Share, OwnedSemaphorePermit);

impl Unread {
    /// A budget of `bytes`, of which one account may use a quarter.
    pub fn new(bytes: usize) -> Self {
        let units = bytes / UNIT;
        Self { permits: Arc::new(Semaphore::new(units)), units, shares: Shares::new(units / 4) }
    }

    /// Reserves memory for a response, unless it is small or the operator's. A response larger than the budget reserves
    /// all of it.
    ///
    /// # Errors
    /// `Busy` if the budget or the account's share is exhausted.
    pub fn room(&self, who: Principal, bytes: usize) -> Result<Option<Room>, ApiError> {
        match who {
            Principal::Account(account) if bytes >= LARGE => {
                self.take(account, bytes).map(Some).ok_or(ApiError::Busy { retry_after_ms: 1_000 })
            }
            _ => Ok(None),
        }
    }

    fn take(&self, account: AccountId, bytes: usize) -> Option<Room> {
        let units = bytes.div_ceil(UNIT).min(self.units);
        let share = self.shares.enter(account, units)?;
        let permits = Arc::clone(&self.permits).try_acquire_many_owned(u32::try_from(units).ok()?).ok()?;
        Some((share, permits))
    }
}
