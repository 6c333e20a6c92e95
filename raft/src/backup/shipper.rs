//! The process that writes a backup: it opens or creates one, and runs the [log](super::log) and [base](super::base)
//! tasks side by side, so that a long snapshot does not delay the log.

use std::{fmt, sync::Arc, time::Duration};

use futures::{FutureExt as _, future::select_ok};
use tokio::sync::watch;

use super::{
    BackupError, Catalog, Source, Store,
    base::BaseTask,
    envelope::Envelope,
    log::{LogTask, Shipped},
    objects::{ClusterFacts, HEAD, Head, LOG, Objects, START, Start, failed},
    protocol::{Nodes, Request},
};
use crate::{
    ids::CellId,
    machine::Stamp,
    seal::{Keyring, Sealer},
    seam::Entropy,
    timer,
};

#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct ShipperConfig {
    /// The cluster's [extra cells](crate::HostConfig::extra).
    pub extra: Vec<CellId>,
    /// Time between log objects.
    pub interval: Duration,
    /// Time between bases.
    pub base_every: Duration,
    /// Limit on one call to a node.
    pub timeout: Duration,
    /// The keys that encrypt the objects. Without any, they are written in the clear.
    pub keys: Keyring,
}

impl Default for ShipperConfig {
    fn default() -> Self {
        let (interval, timeout) = (Duration::from_secs(1), Duration::from_secs(10));
        Self {
            extra: vec![CellId::META],
            interval,
            base_every: Duration::from_hours(24),
            timeout,
            keys: Keyring::default(),
        }
    }
}

/// What a running [`Shipper`] has achieved.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Progress {
    /// The last restorable point.
    pub restorable_at: Option<Stamp>,
    /// Whether that point was reached by this run.
    pub is_current: bool,
}

/// Copies a running cluster to a store. It keeps no state of its own, and can be stopped at any moment.
pub struct Shipper {
    context: Context,
    catalog: Catalog,
}

impl fmt::Debug for Shipper {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Shipper").field("config", &self.context.config).finish_non_exhaustive()
    }
}

/// What both tasks use.
pub(super) struct Context {
    pub config: ShipperConfig,
    pub nodes: Nodes,
    pub cluster: ClusterFacts,
    pub objects: Objects,
    pub entropy: Arc<dyn Entropy>,
    pub progress: watch::Sender<Progress>,
    /// The number and the chain of the newest base.
    pub base: watch::Sender<(u64, u64)>,
}

impl Shipper {
    /// Opens the backup in the store, or begins one.
    ///
    /// # Errors
    /// If no node answers, the store fails, or it holds a damaged backup or that of another cluster.
    pub async fn open(
        source: Arc<dyn Source>,
        store: Arc<dyn Store>,
        entropy: Arc<dyn Entropy>,
        config: ShipperConfig,
    ) -> Result<Self, BackupError> {
        let nodes = Nodes { source, timeout: config.timeout };
        let cluster = identify(&nodes).await?;
        let sealer = Sealer::new(config.keys.clone(), entropy.clone());
        begin(&store, cluster, &*entropy, &sealer).await?;
        let catalog = Catalog::open_sealed(store, sealer).await?;
        let restorable_at = catalog.periods().last().map(|period| period.to);
        let progress = watch::Sender::new(Progress { restorable_at, is_current: false });
        let base = watch::Sender::new(catalog.bases.last_key_value().map_or((0, 0), |(n, base)| (*n, base.chain)));
        let objects = catalog.objects.clone();
        Ok(Self { context: Context { config, nodes, cluster, objects, entropy, progress, base }, catalog })
    }

    pub fn progress(&self) -> watch::Receiver<Progress> {
        self.context.progress.subscribe()
    }

    /// Runs until it is dropped. It outlasts failures of the nodes and of the store.
    ///
    /// # Errors
    /// If another process writes to the same backup, or the cluster's log goes backwards.
    pub async fn run(self) -> Result<!, BackupError> {
        let Self { context, catalog } = self;
        let (shipped, follow) = watch::channel(Shipped::resume(&catalog));
        let (log, mut base) = (LogTask::new(&context, shipped), BaseTask::new(&context, follow, &catalog));
        drop(catalog);
        // Before any progress, so that a single run does not call an incomplete backup complete.
        base.check_store().await;
        tokio::select! {
            biased;
            ended = log.run() => ended,
            ended = base.run() => ended,
        }
    }
}

impl Context {
    /// Repeats a write until the store has taken it.
    pub async fn persist<F>(&self, write: impl Fn() -> F) -> Result<(), BackupError>
    where
        F: Future<Output = Result<(), BackupError>>,
    {
        let mut outage = Outage::of("writing");
        loop {
            match write().await {
                Err(error) if error.is_transient() => outage.continues(&error),
                written => return written.inspect(|()| outage.ends()),
            }
            timer::sleep(self.config.interval).await;
        }
    }
}

/// Logs the beginning and the end of a series of failures.
pub(super) struct Outage {
    activity: &'static str,
    failures: u64,
}

impl Outage {
    /// A lasting failure is logged again after this many attempts.
    const REPEAT_EVERY: u64 = 60;

    pub fn of(activity: &'static str) -> Self {
        Self { activity, failures: 0 }
    }

    pub fn continues(&mut self, error: &BackupError) {
        if self.failures.is_multiple_of(Self::REPEAT_EVERY) {
            tracing::warn!(%error, "{} fails, and is retried", self.activity);
        }
        self.failures += 1;
    }

    pub fn ends(&mut self) {
        if self.failures > 0 {
            tracing::info!(failures = self.failures, "{} works again", self.activity);
        }
        self.failures = 0;
    }
}

async fn identify(nodes: &Nodes) -> Result<ClusterFacts, BackupError> {
    let request = Request::Ends;
    let calls: Vec<_> =
        nodes.source.nodes().into_iter().map(|node| nodes.call_any_cluster(node, &request).boxed()).collect();
    if calls.is_empty() {
        return Err(BackupError::Source("the cluster lists no storage node".into()));
    }
    select_ok(calls).await.map(|((cluster, _), _)| cluster)
}

/// Creates `start` and `head` in a store that has no log yet, and refuses the backup of another cluster.
async fn begin(
    store: &Arc<dyn Store>,
    cluster: ClusterFacts,
    entropy: &dyn Entropy,
    sealer: &Sealer,
) -> Result<(), BackupError> {
    let has_log = || store.list(LOG).map(|names| names.map(|names| !names.is_empty()).map_err(failed(LOG)));
    let objects = match Objects::open(store.clone(), sealer.clone()).await {
        Ok((objects, start)) if start.cluster == cluster => objects,
        Ok(_) => return Err(BackupError::OtherCluster),
        Err(BackupError::Empty) => {
            if has_log().await? {
                return Err(BackupError::Missing { object: START.into() });
            }
            let envelope = Envelope { backup: entropy.next_u64(), cluster: cluster.identity, sealer: sealer.clone() };
            let objects = Objects::new(store.clone(), envelope);
            objects.create(START, &Start { cluster, base: 1, log: 1 }).await?;
            objects
        }
        Err(error) => return Err(error),
    };
    if objects.find::<Head>(HEAD).await?.is_none() && !has_log().await? {
        objects.replace(HEAD, &Head::default()).await?;
    }
    Ok(())
}
