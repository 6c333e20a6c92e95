//! The watcher's process: follows a cluster, runs the detectors and files their alerts as cases.
//!
//! It is an ordinary client, so a watcher that is slow or down delays no bet. Detectors, cursors and unfiled alerts are
//! saved together. After a crash the watcher repeats some events and some cases, which the cluster takes only once.
//!
//! - `merge`: one stream per cell, merged by time.
//! - `filing`: sends a case.
//! - `metrics`: samples the nodes' traffic.
//! - `exporter`: the watcher's own metrics.
//! - `store`: the state file.

mod exporter;
mod filing;
mod merge;
mod metrics;
mod store;

use std::{
    cell::{Cell, RefCell},
    net::SocketAddr,
    path::{Path, PathBuf},
    time::Duration,
};

use futures::future::OptionFuture;
use stakehold_raft::seam::Clock as _;
use tokio::{net::TcpListener, sync::Notify, time::sleep};

use self::{
    filing::{Filer, Outcome},
    merge::{Item, Merge},
    metrics::Sampler,
    store::Saved,
};
use super::{Alert, Detectors, Settings, WEEK_MS};
use crate::{
    client::{
        ClientError, HttpClient, Target,
        events::{FollowError, Follower, Origin, Query},
    },
    sys::{descriptors, world::SystemClock},
};

const RETRY_PAUSE: Duration = Duration::from_secs(1);
const SAVE_EVERY: Duration = Duration::from_secs(30);
const SAMPLE_EVERY: Duration = Duration::from_secs(5);
/// With this many unfiled alerts, the watcher stops reading.
const UNFILED_MAX: usize = 10_000;

#[derive(Clone, Debug)]
pub struct Options {
    /// Nodes of one cluster.
    pub targets: Vec<Target>,
    pub settings: Settings,
    pub state: PathBuf,
    /// Where to serve metrics.
    pub metrics: Option<SocketAddr>,
}

#[derive(Debug, thiserror::Error)]
pub enum WatchError {
    #[error(transparent)]
    Cluster(#[from] ClientError),
    #[error("{0}")]
    Permanent(String),
}

/// Watches until `stop` resolves, and then saves its state.
///
/// # Errors
/// When no node can be reached at the start, and on any error that a retry cannot cure.
pub async fn run(options: &Options, stop: impl Future<Output = ()>) -> Result<(), WatchError> {
    let mut stop = std::pin::pin!(stop);
    let mut saved = store::load(&options.state)?;
    let nodes = HttpClient::for_each_node(&options.targets)?;
    let unusable = |error| WatchError::Permanent(format!("The address of --metrics cannot be used: {error}."));
    let listener = OptionFuture::from(options.metrics.map(TcpListener::bind)).await.transpose().map_err(unusable)?;
    loop {
        let Origin { cluster, cells, .. } = tokio::select! {
            origin = origin(&options.targets, &nodes) => origin?,
            () = &mut stop => return Ok(()),
        };
        descriptors::for_clients(usize::from(cells) + 2 * nodes.len());
        let clock = SystemClock::default();
        if saved.as_ref().is_some_and(|saved| saved.cluster != cluster) {
            tracing::warn!(file = %options.state.display(), "the saved state is of another cluster, and is replaced");
            saved = None;
        }
        tracing::info!(cluster, cells, resumed = saved.is_some(), "watching");
        let fresh = || Saved::new(cluster, Detectors::starting_at(clock.now_ms().saturating_sub(WEEK_MS)));
        let saved = RefCell::new(saved.take().unwrap_or_else(fresh));
        let watcher = Watcher {
            options,
            nodes: &nodes,
            clock,
            saved,
            alerted: Notify::new(),
            filed: Cell::new(0),
            latest: Cell::new(0),
        };
        watcher.save()?;
        let ended = tokio::select! {
            biased;
            () = &mut stop => Ok(()),
            Err(error) = watcher.file() => Err(error),
            never = watcher.sample() => match never {},
            never = exporter::serve(listener.as_ref(), || watcher.metrics()) => match never {},
            never = watcher.keep_saving() => match never {},
            ended = watcher.detect(cells) => match ended {
                Ok(Mismatch) => continue,
                Err(error) => Err(error),
            },
        };
        return ended.and(watcher.save());
    }
}

/// Asks the cluster who it is, and checks that the token sees every event.
async fn origin(targets: &[Target], nodes: &[HttpClient]) -> Result<Origin, WatchError> {
    let mut follower = Follower::new(targets, &Query { cells: vec![0], ..Query::default() })?;
    let origin = loop {
        match follower.connect().await {
            Ok(origin) => break origin,
            Err(error @ FollowError::Client(ClientError::Api(_))) if error.is_transient() => {
                tracing::warn!(%error, "waiting for the cluster");
                sleep(RETRY_PAUSE).await;
            }
            Err(error) => return Err(error.into()),
        }
    };
    Filer::new(nodes).check_rights().await?;
    HttpClient::with_failover(targets)?.decimals().await?.show();
    Ok(origin)
}

/// The journal is not the one that the state was built from.
struct Mismatch;

struct Watcher<'a> {
    options: &'a Options,
    nodes: &'a [HttpClient],
    clock: SystemClock,
    saved: RefCell<Saved>,
    alerted: Notify,
    filed: Cell<u64>,
    /// The time of the latest event.
    latest: Cell<u64>,
}

impl Watcher<'_> {
    async fn detect(&self, cells: u16) -> Result<Mismatch, WatchError> {
        let mut merge = Merge::start(&self.options.targets, cells, &self.saved.borrow().cursors);
        loop {
            while self.saved.borrow().unfiled.len() >= UNFILED_MAX {
                sleep(RETRY_PAUSE).await;
            }
            // Catching up must leave time for filing and for signals.
            tokio::task::consume_budget().await;
            match merge.next(&self.clock).await {
                Item::Event { event, cursor } => {
                    let mut saved = self.saved.borrow_mut();
                    self.latest.set(event.at);
                    saved.cursors.insert(event.leaf.cell, cursor);
                    let alerts = saved.detectors.step(&self.options.settings, &event);
                    self.queue(&mut saved, alerts);
                }
                Item::Gap { cell } => self.saved.borrow_mut().detectors.forget_cell(cell),
                Item::Failed(FollowError::Cursor { code, .. }) => {
                    tracing::warn!(
                        code,
                        "the saved position does not fit the journal, as after a restore; rereading it"
                    );
                    sleep(RETRY_PAUSE).await;
                    return Ok(Mismatch);
                }
                Item::Failed(error) => return Err(error.into()),
            }
        }
    }

    fn queue(&self, saved: &mut Saved, alerts: Vec<Alert>) {
        if !alerts.is_empty() {
            saved.unfiled.extend(alerts);
            self.alerted.notify_one();
        }
    }

    async fn file(&self) -> Result<!, WatchError> {
        let mut filer = Filer::new(self.nodes);
        loop {
            // The alert stays in the state until the cluster has answered.
            let first = self.saved.borrow().unfiled.front().cloned();
            let Some(alert) = first else {
                self.alerted.notified().await;
                continue;
            };
            match filer.file(&alert).await? {
                Outcome::Done => {
                    self.saved.borrow_mut().unfiled.pop_front();
                    self.filed.update(|filed| filed + 1);
                }
                Outcome::Retry => {
                    // The next alert may be for a cell that is available.
                    self.saved.borrow_mut().unfiled.rotate_left(1);
                    sleep(RETRY_PAUSE).await;
                }
            }
        }
    }

    async fn sample(&self) -> ! {
        let mut sampler = Sampler::new(self.nodes);
        loop {
            if let Some(rates) = sampler.sample().await {
                let mut saved = self.saved.borrow_mut();
                let alerts = saved.detectors.sample(&self.options.settings, self.clock.now_ms(), rates);
                self.queue(&mut saved, alerts);
            }
            sleep(SAMPLE_EVERY).await;
        }
    }

    async fn keep_saving(&self) -> ! {
        let counts = || {
            let Saved { detectors, unfiled, .. } = &*self.saved.borrow();
            (detectors.events(), detectors.evicted(), unfiled.len())
        };
        loop {
            let (events_before, evicted_before, _) = counts();
            sleep(SAVE_EVERY).await;
            let (events, evicted, unfiled) = counts();
            // Detection goes on with a full disk.
            match self.save() {
                Ok(()) if events == events_before => {}
                Ok(()) => tracing::info!(events = events - events_before, unfiled, "saved the state"),
                Err(error) => tracing::warn!(%error, "the state is not saved"),
            }
            if evicted > evicted_before {
                tracing::warn!(entries = evicted - evicted_before, "dropped evidence early; raise `entries_max`");
            }
        }
    }

    fn metrics(&self) -> [exporter::Metric; 5] {
        let Saved { detectors, unfiled, .. } = &*self.saved.borrow();
        [
            ("events_total", "Events that the rules have read", detectors.events()),
            (
                "last_event_timestamp_seconds",
                "The time of the latest one since the start, or 0",
                self.latest.get() / 1_000,
            ),
            ("cases_total", "Cases that the cluster has answered", self.filed.get()),
            ("cases_unfiled", "Cases that wait for the cluster", unfiled.len() as u64),
            ("evicted_total", "Entries that entries_max has cost", detectors.evicted()),
        ]
    }

    fn save(&self) -> Result<(), WatchError> {
        store::save(&self.options.state, &self.saved.borrow())
    }
}

impl From<FollowError> for WatchError {
    fn from(error: FollowError) -> Self {
        match error {
            FollowError::Client(error) => error.into(),
            FollowError::Cursor { message, .. } => Self::Permanent(message),
        }
    }
}

impl WatchError {
    fn of_file(path: &Path, cause: impl std::fmt::Display) -> Self {
        Self::Permanent(format!("The state file {} {cause}.", path.display()))
    }
}
