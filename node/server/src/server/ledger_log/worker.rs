//! The log's thread. It polls the local replicas, opens the logs of the cells that the node leads, and keeps a task for
//! each tree and each leadership.

use std::{
    cell::RefCell,
    collections::BTreeMap,
    io,
    rc::Rc,
    sync::{Arc, atomic::Ordering::Relaxed},
    thread,
    time::Duration,
};

use futures::{StreamExt as _, stream};
use stakehold_actors::{api::ledger_log::LogReplica, domain::ledger::log::SaltSecret};
use stakehold_raft::{CellId, Cells, plain, seam::Clock};
use tokio::{
    sync::mpsc,
    task::{JoinHandle, LocalSet, spawn_local},
    time::{Instant, sleep},
};
use tokio_util::sync::CancellationToken;

use super::{
    Counts, Job, PeerRequest, Settings, answers,
    link::Link,
    publisher::{self, Confirmation, Publisher},
    replica::Replica,
};
use crate::{protocol::log::keys::random_bytes, sys::world::SystemEntropy};

/// Short enough that most records are read from the open volume, which is in memory.
const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// The longest wait for a tree or a checkpoint, and the pause between its checks.
pub(super) const WAIT_MAX: Duration = Duration::from_secs(3);
pub(super) const WAIT_POLL: Duration = Duration::from_millis(20);

/// What all tasks of the thread use.
pub(super) struct Shared {
    pub settings: Settings,
    pub link: Link,
    pub clock: Arc<dyn Clock>,
    pub counts: Arc<Counts>,
}

pub(super) struct Worker {
    pub shared: Rc<Shared>,
    logs: RefCell<BTreeMap<CellId, Log>>,
}

/// A local replica whose log is open.
struct Log {
    replica: Rc<Replica>,
    catching_up: Option<Task>,
    /// Present while the node leads the cell.
    publisher: Option<(Rc<Publisher>, Task)>,
}

/// Aborts its task when it is dropped.
struct Task(JoinHandle<()>);

impl Drop for Task {
    fn drop(&mut self) {
        self.0.abort();
    }
}

pub(super) fn spawn(
    shared: Shared,
    cells: Cells,
    jobs: mpsc::Receiver<Job>,
    stop: CancellationToken,
) -> io::Result<()> {
    let (started, result) = std::sync::mpsc::channel();
    let run = move || {
        // Elsewhere, the priority belongs to the whole process.
        if cfg!(target_os = "linux")
            && let Err(error) = rustix::process::nice(10)
        {
            tracing::warn!(%error, "the ledger log's thread runs at normal priority");
        }
        let runtime = match tokio::runtime::Builder::new_current_thread().enable_all().build() {
            Ok(runtime) => runtime,
            Err(error) => return drop(started.send(error)),
        };
        drop(started);
        let worker = Worker { shared: Rc::new(shared), logs: RefCell::default() };
        let work = futures::future::join(worker.poll(cells), worker.serve(jobs));
        LocalSet::new().block_on(&runtime, stop.run_until_cancelled(work));
    };
    thread::Builder::new().name("ledger-log".into()).spawn(run)?;
    result.recv().map_or(Ok(()), Err)
}

/// Polls `check` until it gives a value, for up to [`WAIT_MAX`].
pub(super) async fn wait_for<T>(mut check: impl FnMut() -> Option<T>) -> Option<T> {
    let until = Instant::now() + WAIT_MAX;
    loop {
        match check() {
            None if Instant::now() < until => sleep(WAIT_POLL).await,
            found => return found,
        }
    }
}

impl Worker {
    pub fn replica(&self, cell: CellId) -> Option<Rc<Replica>> {
        self.logs.borrow().get(&cell).map(|log| log.replica.clone())
    }

    pub fn publisher(&self, cell: CellId) -> Option<Rc<Publisher>> {
        self.logs.borrow().get(&cell)?.publisher.as_ref().map(|(publisher, _)| publisher.clone())
    }

    async fn poll(&self, cells: Cells) {
        let (shared, mut has_warned) = (&self.shared, false);
        loop {
            let views = shared.link.replicas(cells).await;
            self.logs.borrow_mut().retain(|cell, _| views.binary_search_by_key(cell, |(cell, _)| *cell).is_ok());
            let trims_journal = views.iter().any(|(_, view)| view.trims_journal == Some(true));
            for (cell, view) in views {
                if let Some(secret) = view.log.secret {
                    self.follow(cell, secret, &view);
                } else if view.leads && view.trims_journal.is_some() && shared.settings.may_open(&view).is_ok() {
                    shared.link.open(cell, SaltSecret(random_bytes(&SystemEntropy))).await;
                }
            }
            let publishers = cells.all().filter_map(|cell| self.publisher(cell));
            let current_at_ns = publishers.map(|publisher| publisher.current_at_ns.get()).min();
            shared.counts.current_at_ns.store(current_at_ns.unwrap_or(0), Relaxed);
            if trims_journal && !has_warned && !self.logs.borrow().is_empty() {
                tracing::warn!("`journal_keep_days` has no effect on a cell whose ledger log is open");
                has_warned = true;
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    fn follow(&self, cell: CellId, secret: SaltSecret, view: &LogReplica) {
        let mut logs = self.logs.borrow_mut();
        let log = logs.entry(cell).or_insert_with(|| Log {
            replica: Rc::new(Replica::load(self.shared.clone(), cell, secret)),
            catching_up: None,
            publisher: None,
        });
        if let Some(end) = view.end.filter(|end| end.sequence > log.replica.end().sequence)
            && (view.leads || !log.replica.is_resting())
            && log.catching_up.as_ref().is_none_or(|task| task.0.is_finished())
        {
            let replica = log.replica.clone();
            log.catching_up = Some(Task(spawn_local(async move { replica.catch_up(end.sequence).await })));
        }
        log.publisher.take_if(|(publisher, _)| !view.leads || publisher.epoch != view.log.epoch);
        if view.leads && log.publisher.is_none() {
            let publisher = Rc::new(Publisher::new(log.replica.clone(), view.log.epoch));
            log.publisher = Some((publisher.clone(), Task(spawn_local(publisher.run()))));
        }
    }

    async fn serve(&self, mut jobs: mpsc::Receiver<Job>) {
        let serve = |Job { cell, request, reply }| async move {
            if reply.is_closed() {
                return;
            }
            let response = match (request, self.replica(cell)) {
                (PeerRequest::Query(query), _) => plain::write(&answers::answer(self, cell, query).await, Vec::new()),
                (PeerRequest::Confirm(head), Some(replica)) => {
                    plain::write(&publisher::confirm(&replica, head).await, Vec::new())
                }
                (PeerRequest::Confirm(_), None) => plain::write(&Confirmation::Behind, Vec::new()),
                (PeerRequest::Adopt(tiles), Some(replica)) => {
                    plain::write(&publisher::adopt(&replica, tiles).await, Vec::new())
                }
                (PeerRequest::Adopt(_), None) => return,
            };
            drop(reply.send(response));
        };
        stream::poll_fn(|context| jobs.poll_recv(context)).for_each_concurrent(None, serve).await;
    }
}
