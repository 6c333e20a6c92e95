//! The interface to an object store.

use std::{
    collections::{BTreeMap, btree_map::Entry},
    future::ready,
    io,
    sync::{Mutex, MutexGuard, PoisonError},
};

use bytes::Bytes;
use futures::future::BoxFuture;

/// Named objects. Each write is atomic, and durable once it has succeeded. A write that failed may still take effect.
pub trait Store: Send + Sync + 'static {
    /// `None` if there is no such object.
    fn get<'a>(&'a self, name: &'a str) -> BoxFuture<'a, io::Result<Option<Bytes>>>;
    /// Writes the object unless it exists. Returns whether it did.
    fn create<'a>(&'a self, name: &'a str, body: Bytes) -> BoxFuture<'a, io::Result<bool>>;
    fn replace<'a>(&'a self, name: &'a str, body: Bytes) -> BoxFuture<'a, io::Result<()>>;
    /// Succeeds if the object does not exist.
    fn remove<'a>(&'a self, name: &'a str) -> BoxFuture<'a, io::Result<()>>;
    /// The full names of the objects that begin with `folder` and a slash, in any order.
    fn list<'a>(&'a self, folder: &'a str) -> BoxFuture<'a, io::Result<Vec<String>>>;
}

/// A [`Store`] for tests and the simulator.
#[derive(Debug, Default)]
pub struct MemoryStore(Mutex<BTreeMap<String, Bytes>>);

impl MemoryStore {
    pub fn objects(&self) -> MutexGuard<'_, BTreeMap<String, Bytes>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Store for MemoryStore {
    fn get<'a>(&'a self, name: &'a str) -> BoxFuture<'a, io::Result<Option<Bytes>>> {
        Box::pin(ready(Ok(self.objects().get(name).cloned())))
    }

    fn create<'a>(&'a self, name: &'a str, body: Bytes) -> BoxFuture<'a, io::Result<bool>> {
        let mut objects = self.objects();
        let entry = objects.entry(name.into());
        let is_new = matches!(entry, Entry::Vacant(_));
        entry.or_insert(body);
        Box::pin(ready(Ok(is_new)))
    }

    fn replace<'a>(&'a self, name: &'a str, body: Bytes) -> BoxFuture<'a, io::Result<()>> {
        self.objects().insert(name.into(), body);
        Box::pin(ready(Ok(())))
    }

    fn remove<'a>(&'a self, name: &'a str) -> BoxFuture<'a, io::Result<()>> {
        self.objects().remove(name);
        Box::pin(ready(Ok(())))
    }

    fn list<'a>(&'a self, folder: &'a str) -> BoxFuture<'a, io::Result<Vec<String>>> {
        let prefix = format!("{folder}/");
        Box::pin(ready(Ok(self.objects().keys().filter(|name| name.starts_with(&prefix)).cloned().collect())))
    }
}
