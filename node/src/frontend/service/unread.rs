//! Answers that clients have asked for and do not take: how much of the memory they may hold, and for how long.
//!
//! With flow control a client may ask for many large answers and read none. Small ones are not looked at: as many as
//! may be asked for take little more than their connections do.

use std::{sync::Arc, time::Duration};

use stakehold_actors::{
    api::{ApiError, Principal},
    domain::types::AccountId,
};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use super::limits::{Share, Shares};

pub(in crate::frontend) const LARGE: usize = 4 << 10;
/// A large answer is sent in pieces of so many bytes: a client on a slow line takes one after the other.
pub const PIECE: usize = 64 << 10;
/// How long a client may leave a piece unread.
pub const UNREAD_TIME: Duration = Duration::from_secs(60);
/// Memory is counted in so many bytes.
const UNIT: usize = 1 << 10;

/// The memory that accounts' answers may hold. The operator's are not counted: whoever runs the exchange has to see
/// it when it is at its busiest.
#[derive(Debug)]
pub struct Unread {
    room: Arc<Semaphore>,
    units: usize,
    shares: Arc<Shares>,
}

/// What an answer takes of it, until the last piece has been sent.
pub type Room = (Share, OwnedSemaphorePermit);

impl Unread {
    /// All large answers together take no more than so many bytes, and those of one account no more than a quarter.
    pub fn new(bytes: usize) -> Self {
        let units = bytes / UNIT;
        Self { room: Arc::new(Semaphore::new(units)), units, shares: Shares::new(units / 4) }
    }

    /// Room for an answer, unless it is small or the operator's. One may be as large as all together.
    ///
    /// # Errors
    /// Busy, when there is none.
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
        let room = Arc::clone(&self.room).try_acquire_many_owned(u32::try_from(units).ok()?).ok()?;
        Some((share, room))
    }
}
