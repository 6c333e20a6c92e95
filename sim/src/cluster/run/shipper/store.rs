//! A store that is slow, and whose requests fail before or after they have taken effect.

use std::{
    io,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::Duration,
};

use bytes::Bytes;
use futures::future::BoxFuture;
use stakehold_raft::{
    backup::{MemoryStore, Store},
    timer,
};

use crate::rng::{self, Rng};

pub(super) struct FaultyStore {
    pub objects: Arc<MemoryStore>,
    pub is_faulty: AtomicBool,
    seed: u64,
    requests: AtomicU64,
}

impl FaultyStore {
    pub fn new(seed: u64) -> Self {
        Self { objects: Arc::default(), is_faulty: true.into(), seed, requests: 0.into() }
    }

    async fn request<T, F: Future<Output = io::Result<T>>>(&self, act: impl FnOnce() -> F) -> io::Result<T> {
        let mut rng = Rng::new(rng::of(self.seed, &[0x5708, self.requests.fetch_add(1, Ordering::Relaxed)]));
        let is_faulty = self.is_faulty.load(Ordering::Relaxed);
        let delay_ms_max = if is_faulty && rng.percent(1) { 2_000 } else { 10 };
        timer::sleep(Duration::from_millis(rng.below(delay_ms_max))).await;
        if is_faulty && rng.percent(1) {
            return Err(io::Error::other("the request is lost"));
        }
        let result = act().await;
        if is_faulty && rng.percent(1) { Err(io::Error::other("the response is lost")) } else { result }
    }
}

impl Store for FaultyStore {
    fn get<'a>(&'a self, name: &'a str) -> BoxFuture<'a, io::Result<Option<Bytes>>> {
        Box::pin(self.request(|| self.objects.get(name)))
    }

    fn create<'a>(&'a self, name: &'a str, body: Bytes) -> BoxFuture<'a, io::Result<bool>> {
        Box::pin(self.request(|| self.objects.create(name, body)))
    }

    fn replace<'a>(&'a self, name: &'a str, body: Bytes) -> BoxFuture<'a, io::Result<()>> {
        Box::pin(self.request(|| self.objects.replace(name, body)))
    }

    fn remove<'a>(&'a self, name: &'a str) -> BoxFuture<'a, io::Result<()>> {
        Box::pin(self.request(|| self.objects.remove(name)))
    }

    fn list<'a>(&'a self, folder: &'a str) -> BoxFuture<'a, io::Result<Vec<String>>> {
        Box::pin(self.request(|| self.objects.list(folder)))
    }
}
