//! Builds, signs and serves the ledger log of every local replica, on a thread of low priority. No bet waits for it.
//!
//! - [`worker`]: the thread, which polls the replicas and dispatches requests. Start here.
//! - [`link`]: its access to the exchange on the working thread.
//! - [`replica`]: one replica's tree. [`tree_file`] saves it.
//! - [`publisher`]: the leader's checkpoints. [`witnesses`] asks for their cosignatures.
//! - [`answers`]: serves checkpoints, tiles and receipts.
//! - [`settings`]: the key and the witnesses.
//!
//! The simulator does not run this module.

mod answers;
mod link;
mod publisher;
mod replica;
mod settings;
mod tree_file;
mod witnesses;
mod worker;

use std::{
    io,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
};

use futures::future::BoxFuture;
use serde::{Deserialize, Serialize};
use stakehold_actors::{
    api::{ApiError, ledger_log::LogHandler},
    shell::Exchange,
};
use stakehold_raft::{CellId, Cells, plain, seam::Clock};
use tokio::sync::{mpsc, oneshot};

use self::link::Link;
pub(super) use self::settings::Settings;
use crate::{
    frontend::service::{
        Api,
        ledger_log::{LogAnswer, LogError, LogGauges, LogQuery, LogSource},
    },
    sys::threads::hop,
};

/// Requests that wait for the thread. The front ends limit those that it serves at a time.
const QUEUED_MAX: usize = 256;

/// What one node's thread asks of another's, as postcard: append variants only.
#[derive(Debug, Serialize, Deserialize)]
enum PeerRequest {
    /// For the leader. The response is a `Result<LogAnswer, LogError>`.
    Query(LogQuery),
    /// For another replica. The response is a [`publisher::Confirmation`].
    Confirm(publisher::Head),
    /// For a replica that did not confirm. The response is the number of whole tiles that it then has, if it takes them.
    Adopt(publisher::Tiles),
}

struct Job {
    cell: CellId,
    request: PeerRequest,
    reply: oneshot::Sender<Vec<u8>>,
}

#[derive(Default)]
struct Counts {
    /// The earliest [`publisher::Publisher::current_at_ns`] of the local cells, or 0.
    current_at_ns: AtomicU64,
    leaves_hashed: AtomicU64,
    witness_failures: AtomicU64,
}

/// Starts the thread. It ends when the front ends stop, or with the current runtime.
pub(super) fn start(settings: Settings, exchange: &Arc<Exchange>, cells: Cells, api: &Api) -> io::Result<()> {
    let ((jobs, queue), counts, stop) = (mpsc::channel(QUEUED_MAX), Arc::<Counts>::default(), api.stop.child_token());
    let shared =
        worker::Shared { settings, link: Link::new(exchange), clock: api.clock.clone(), counts: counts.clone() };
    worker::spawn(shared, cells, queue, stop.clone())?;
    let guard = stop.clone().drop_guard();
    tokio::spawn(async move {
        stop.cancelled().await;
        drop(guard);
    });
    exchange.ledger_log().use_handler(Arc::new(Handler(jobs)));
    api.use_ledger_log(Arc::new(Source { exchange: exchange.clone(), clock: api.clock.clone(), counts }));
    Ok(())
}

struct Handler(mpsc::Sender<Job>);

impl LogHandler for Handler {
    fn handle(&self, cell: CellId, request: Vec<u8>) -> BoxFuture<'static, Option<Vec<u8>>> {
        let (reply, response) = oneshot::channel();
        if let Ok(request) = plain::read(&request) {
            // The sender of a request that is dropped here retries until its deadline.
            drop(self.0.try_send(Job { cell, request, reply }));
        }
        Box::pin(async move { response.await.ok() })
    }
}

struct Source {
    exchange: Arc<Exchange>,
    clock: Arc<dyn Clock>,
    counts: Arc<Counts>,
}

impl LogSource for Source {
    fn ask(&self, cell: CellId, query: LogQuery) -> BoxFuture<'static, Result<LogAnswer, LogError>> {
        let (exchange, request) = (self.exchange.clone(), plain::write(&PeerRequest::Query(query), Vec::new()));
        hop::call(async move {
            match exchange.ledger_log().ask_leader(cell, request).await {
                Ok(response) => plain::read(&response).unwrap_or(Err(ApiError::Unavailable.into())),
                Err(ApiError::Invalid(_)) => Err(LogError::Off("the cell's leader runs an older release".into())),
                Err(error) => Err(error.into()),
            }
        })
    }

    fn gauges(&self) -> LogGauges {
        let since = Some(self.counts.current_at_ns.load(Relaxed)).filter(|ns| *ns > 0);
        LogGauges {
            checkpoint_age_ms: since.map_or(0, |ns| self.clock.monotonic_ns().saturating_sub(ns) / 1_000_000),
            leaves_hashed: self.counts.leaves_hashed.load(Relaxed),
            witness_failures: self.counts.witness_failures.load(Relaxed),
        }
    }
}
