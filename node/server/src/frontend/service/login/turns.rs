//! Fair queues by key, in constant memory: keys whose hashes collide share a queue.

use std::{
    hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher, Hash},
    time::Duration,
};

use stakehold_actors::api::ApiError;
use tokio::sync::{Semaphore, SemaphorePermit};

use super::BUSY;

const QUEUES: usize = 256;
const WAIT_MAX: Duration = Duration::from_secs(10);

pub(super) struct Turns<const AT_ONCE: usize>(Vec<Semaphore>);

impl<const AT_ONCE: usize> Default for Turns<AT_ONCE> {
    fn default() -> Self {
        Self((0..QUEUES).map(|_| Semaphore::new(AT_ONCE)).collect())
    }
}

impl<const AT_ONCE: usize> Turns<AT_ONCE> {
    pub async fn wait(&self, key: impl Hash) -> Result<SemaphorePermit<'_>, ApiError> {
        let queue = &self.0[BuildHasherDefault::<DefaultHasher>::new().hash_one(key) as usize % QUEUES];
        tokio::time::timeout(WAIT_MAX, queue.acquire()).await.ok().and_then(Result::ok).ok_or(BUSY)
    }
}
