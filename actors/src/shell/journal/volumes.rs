//! An LRU cache of closed journal volumes. A reader takes a volume in many pages, but only a whole one can be verified.

use std::{
    collections::VecDeque,
    sync::{Arc, Mutex, MutexGuard},
    time::Duration,
};

use stakehold_raft::{
    CellId,
    journal::{Position, Volume},
    timer,
};
use tokio::sync::{Semaphore, oneshot};

use crate::shell::replica::ExchangeHost;

const VOLUMES_MAX: usize = 32;
/// A volume is evicted this long after it was loaded, so that a node without readers holds none.
const LIFETIME: Duration = Duration::from_secs(30);
const LOADS_MAX: usize = 2;
/// Limits loads to 100 MB/s in total, because the log's syncs share the disk.
const PAUSE_PER_BYTE: Duration = Duration::from_nanos(20);

type Key = (CellId, u32);

pub struct VolumeCache {
    host: Arc<ExchangeHost>,
    /// The least recently used first.
    volumes: Mutex<VecDeque<(Key, Arc<Volume>)>>,
    loads: Semaphore,
}

impl VolumeCache {
    pub fn new(host: Arc<ExchangeHost>) -> Self {
        Self { host, volumes: Mutex::default(), loads: Semaphore::new(LOADS_MAX) }
    }

    /// `None` if no replica supplies the volume.
    pub async fn get(self: &Arc<Self>, cell: CellId, number: u32, start: Position) -> Option<Arc<Volume>> {
        let key = (cell, number);
        if let Some(volume) = self.cached(key) {
            return Some(volume);
        }
        // A task takes the permit: a stalled reader's future is not polled, and would never release it.
        let ((reply, loaded), cache) = (oneshot::channel(), self.clone());
        tokio::spawn(async move {
            let weak = Arc::downgrade(&cache);
            cache.load(key, start, reply).await?;
            timer::sleep(LIFETIME).await;
            weak.upgrade().map(|cache| cache.volumes().retain(|(cached, _)| *cached != key))
        });
        loaded.await.ok()?;
        self.cached(key)
    }

    /// Replies once the volume is cached. Returns `Some` if this call added it.
    async fn load(self: Arc<Self>, key: Key, start: Position, mut reply: oneshot::Sender<()>) -> Option<()> {
        let _permit = tokio::select! {
            biased;
            () = reply.closed() => return None,
            permit = self.loads.acquire() => permit.ok()?,
        };
        if self.cached(key).is_some() {
            let _ = reply.send(());
            return None;
        }
        let body = self.host.volume(key.0, key.1).await?;
        let pause = PAUSE_PER_BYTE * body.len() as u32;
        self.insert(key, Volume::new(start, body));
        let _ = reply.send(());
        timer::sleep(pause).await;
        Some(())
    }

    fn cached(&self, key: Key) -> Option<Arc<Volume>> {
        let mut volumes = self.volumes();
        let at = volumes.iter().position(|(cached, _)| *cached == key)?;
        let (_, volume) = volumes.remove(at)?;
        volumes.push_back((key, volume.clone()));
        Some(volume)
    }

    fn insert(&self, key: Key, volume: Volume) {
        let mut volumes = self.volumes();
        if volumes.len() == VOLUMES_MAX {
            volumes.pop_front();
        }
        volumes.push_back((key, Arc::new(volume)));
    }

    fn volumes(&self) -> MutexGuard<'_, VecDeque<(Key, Arc<Volume>)>> {
        self.volumes.lock().expect("the cache lock is not poisoned")
    }
}
