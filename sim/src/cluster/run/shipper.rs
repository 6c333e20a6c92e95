//! Backs the cluster up throughout a run, and checks the backup at rest.
//!
//! The shipper runs as a task of some node, so it is paused and killed with that node, and then continues on another.
//! Its calls reach every running node, whatever the links between the nodes. [`store`] adds the store's faults, and
//! [`restores`] has the checks. With payments, [`successor`] runs each restored exchange.

pub(super) mod restores;
mod store;
pub(super) mod successor;

use std::{
    sync::{Arc, Mutex, atomic::Ordering},
    time::Duration,
};

use bytes::Bytes;
use futures::future::BoxFuture;
use stakehold_raft::{
    NodeId,
    backup::{BackupError, Shipper, ShipperConfig, Source},
};
use tokio::{sync::oneshot, task::AbortHandle};

use self::{restores::Committed, store::FaultyStore};
use super::Run;
use crate::{
    cluster::seam::{SimEntropy, lock},
    oracles::Violation,
    rng,
};

/// In one of so many looks the shipper is killed by itself, which is every eight seconds on average.
const KILLED_ONE_IN: u64 = 800;
/// The longest time until a shipper that has ended is started again.
const RESTART_US_MAX: u64 = 1_500_000;

pub(super) struct Shipping {
    calls: Arc<Calls>,
    store: Arc<FaultyStore>,
    task: Option<AbortHandle>,
    start_at_us: u64,
    /// In a sealed run, the number of starts so far. Each adds a key.
    starts: Option<u64>,
    /// The last point that a shipper has called restorable.
    restorable_at: Arc<Mutex<Option<u64>>>,
    failure: Arc<Mutex<Option<BackupError>>>,
    committed: Committed,
}

/// The shipper's calls that the driver has yet to hand to a node.
#[derive(Default)]
struct Calls {
    nodes: Mutex<Vec<NodeId>>,
    waiting: Mutex<Vec<Call>>,
}

type Call = (NodeId, Bytes, oneshot::Sender<Result<Bytes, String>>);

impl Source for Calls {
    fn nodes(&self) -> Vec<NodeId> {
        lock(&self.nodes).clone()
    }

    fn call(&self, node: NodeId, request: Bytes) -> BoxFuture<'static, Result<Bytes, String>> {
        let (reply, response) = oneshot::channel();
        lock(&self.waiting).push((node, request, reply));
        Box::pin(async { response.await.unwrap_or_else(|_| Err("it is down".into())) })
    }
}

impl Shipping {
    pub fn new(choices: u64, sealed: bool) -> Self {
        let (calls, restorable_at, failure, committed) = Default::default();
        Self {
            calls,
            store: Arc::new(FaultyStore::new(choices)),
            task: None,
            start_at_us: 0,
            starts: sealed.then_some(0),
            restorable_at,
            failure,
            committed,
        }
    }

    fn ship(&self, seed: u64) -> impl Future<Output = ()> + use<> {
        let mut config = ShipperConfig::default();
        (config.interval, config.base_every) = (Duration::from_millis(300), Duration::from_secs(4));
        config.timeout = Duration::from_secs(1);
        config.keys = crate::sealing::keyring(self.starts.unwrap_or(0));
        let entropy = Arc::new(SimEntropy { seed, drawn: 0.into() });
        let open = Shipper::open(self.calls.clone(), self.store.clone(), entropy, config);
        let (restorable_at, failure) = (self.restorable_at.clone(), self.failure.clone());
        async move {
            let run = async {
                let shipper = open.await?;
                let mut progress = shipper.progress();
                let follow = async {
                    while progress.changed().await.is_ok() {
                        *lock(&restorable_at) = progress.borrow().restorable_at;
                    }
                    std::future::pending().await
                };
                tokio::select! {
                    biased;
                    ended = shipper.run() => ended,
                    ended = follow => ended,
                }
            };
            let Err(error) = run.await;
            // Starting fails while the store or all nodes are down.
            if !matches!(error, BackupError::Store { .. } | BackupError::Source(_)) {
                *lock(&failure) = Some(error);
            }
        }
    }
}

impl Run {
    pub(super) fn tend_shipper(&mut self) {
        let Some(shipping) = &mut self.shipping else { return };
        let (now, choice) = (self.now, rng::of(self.setup.choices, &[0xBAC0, self.now]));
        if let Some(error) = lock(&shipping.failure).take() {
            self.watch.violated(Violation::new("Backup", format!("the shipper has ended: {error}")));
        }
        shipping.store.is_faulty.store(!self.resting, Ordering::Relaxed);
        let skew_ms = self.nodes.values().map(|node| node.ahead_ms.load(Ordering::Relaxed).unsigned_abs()).max();
        self.watch.books(|books| shipping.committed.sample(now, skew_ms.unwrap_or(0), books));
        *lock(&shipping.calls.nodes) = self.nodes.keys().copied().collect();
        for (node, request, reply) in std::mem::take(&mut *lock(&shipping.calls.waiting)) {
            let Some(node) = self.nodes.get(&node) else { continue };
            let (Some(life), Some(kernel)) = (&node.life, node.kernel().cloned()) else { continue };
            // The caller may have given up.
            life.spawn(|_| async move { drop(reply.send(kernel.exchange.serve_backup(&request).await)) });
        }
        match &shipping.task {
            Some(task) if task.is_finished() => {
                (shipping.task, shipping.start_at_us) = (None, now + choice % RESTART_US_MAX);
            }
            Some(task) if !self.resting && choice.is_multiple_of(KILLED_ONE_IN) => task.abort(),
            None if now >= shipping.start_at_us => {
                let life =
                    self.nodes.values().nth(choice as usize % self.nodes.len()).and_then(|node| node.life.as_ref());
                shipping.task = life.and_then(|life| life.spawn(|_| shipping.ship(choice)));
                shipping.starts = shipping.starts.map(|starts| starts + 1);
            }
            _ => {}
        }
    }

    /// Begins or continues the check at rest. Returns what it still waits for, in a sentence.
    pub(super) fn check_backup(&mut self) -> Option<String> {
        let shipping = self.shipping.as_mut()?;
        let restorable_at = *lock(&shipping.restorable_at);
        let provider = self.payers.as_ref().map(|payers| &*payers.provider);
        let checked = self.watch.books(|books| {
            shipping.committed.check(self.now, restorable_at, books, (&shipping.store.objects, provider), &self.setup)
        });
        match checked {
            Ok(is_done) => (!is_done).then(|| "the backup has not caught up".into()),
            Err(violation) => {
                self.watch.violated(violation);
                None
            }
        }
    }
}
