//! Reads the journals of all cells.
//!
//! Every replica holds the same records, so the local one serves whatever it has. Only the leader can tell that a
//! position does not exist, since a follower may merely lag. Readers pull, and a replica keeps nothing for them.

mod ledger_log;
mod volumes;

use std::{
    pin::pin,
    sync::{Arc, OnceLock},
    time::Duration,
};

use stakehold_raft::{
    CellId, Machine as _, NodeId,
    journal::{Page, Position, PositionError, Read},
    timer,
};
use tokio::time::Instant;

pub use self::ledger_log::LogAccess;
use self::volumes::VolumeCache;
use super::{
    failure::Failure,
    replica::{CellReplica, LocalCells},
    router::{
        Router,
        budget::RetryBudget,
        retry::{self, Operation},
        rpc::{PeerRequest, PeerResponse},
    },
};
use crate::{
    api::{
        journal::{JournalError, JournalRead, PAGE_BYTES},
        ledger_log::LogHandler,
    },
    domain::cell::Cell,
};

const LONG_POLL: Duration = Duration::from_secs(1);
/// Timeout of a read at the leader, including the long poll and an election.
const TIMEOUT_MS: u64 = 4_000;

type Outcome = Result<Page, JournalError>;

pub struct Journals {
    router: Arc<Router>,
    replicas: LocalCells,
    volumes: Arc<VolumeCache>,
    log_handler: OnceLock<Arc<dyn LogHandler>>,
}

impl Journals {
    pub fn new(router: Arc<Router>, replicas: LocalCells) -> Self {
        Self {
            volumes: Arc::new(VolumeCache::new(router.host.clone())),
            router,
            replicas,
            log_handler: OnceLock::new(),
        }
    }

    pub async fn read(&self, cell: CellId, read: JournalRead) -> Outcome {
        let local = self.replicas.live(cell).ok();
        let local = local.as_deref();
        if let Some(replica) = local
            && let Some(outcome) = self.read_if_conclusive(replica, read).await
        {
            return outcome;
        }
        let deadline = self.router.now_ms() + TIMEOUT_MS;
        let at_leader = retry::at_leader(&self.router, cell, AtLeader { journals: self, cell, read, deadline }).await;
        match (at_leader, local, read) {
            (Ok(outcome), ..) => outcome,
            // A stale position is an earlier one, so the reader misses nothing.
            (Err(_), Some(replica), JournalRead::Start | JournalRead::End) => {
                self.read_replica(replica, read).await.or(Err(JournalError::Unavailable))
            }
            (Err(_), ..) => Err(JournalError::Unavailable),
        }
    }

    pub fn sizes(&self) -> Vec<(CellId, u64, u64)> {
        let size = |cell: &Cell| {
            cell.journal().map(|journal| (cell.id(), journal.end().sequence, journal.volumes_before(u64::MAX) as u64))
        };
        self.replicas.iter().filter_map(|replica| replica.read(size)).collect()
    }

    /// Serves a read on the leader.
    pub async fn serve(&self, cell: CellId, read: JournalRead) -> Result<Outcome, Failure> {
        let replica = &self.replicas.live(cell)?;
        if let Some(outcome) = self.read_if_conclusive(replica, read).await {
            return Ok(outcome);
        }
        replica.read_barrier().await?;
        Ok(self.read_replica(replica, read).await)
    }

    /// `None` if a more current replica might answer differently.
    async fn read_if_conclusive(&self, replica: &CellReplica, read: JournalRead) -> Option<Outcome> {
        if matches!(read, JournalRead::Start | JournalRead::End) {
            return None;
        }
        let outcome = self.read_replica(replica, read).await;
        let is_conclusive = match &outcome {
            Ok(page) => page.bytes() > 0 || matches!(read, JournalRead::Check(_)) || replica.group.is_up_to_date(),
            Err(error) => matches!(error, JournalError::Position(PositionError::Trimmed(_))),
        };
        is_conclusive.then_some(outcome)
    }

    async fn read_replica(&self, replica: &CellReplica, read: JournalRead) -> Outcome {
        let (after, page_bytes) = match read {
            JournalRead::Start => return bounds(replica).map(|(start, _)| Page::empty(start)),
            JournalRead::End => return bounds(replica).map(|(_, end)| Page::empty(end)),
            JournalRead::Check(after) => (after, 0),
            JournalRead::After(after) => {
                wait_for_records(replica, after).await;
                (after, PAGE_BYTES)
            }
        };
        let read = replica.read(|cell| cell.journal().map(|journal| journal.read(after, page_bytes)));
        match read.ok_or(JournalError::NotUpgraded)?? {
            Read::Page(page) => Ok(page),
            Read::Closed { volume, start } => {
                let load = pin!(self.volumes.get(replica.id, volume, start));
                let volume = timer::timeout(Duration::from_millis(TIMEOUT_MS), load).await.ok().flatten();
                Ok(volume.ok_or(JournalError::Unavailable)?.read(after, page_bytes)?)
            }
        }
    }
}

fn bounds(replica: &CellReplica) -> Result<(Position, Position), JournalError> {
    replica.read(|cell| cell.journal().map(|journal| (journal.start(), journal.end()))).ok_or(JournalError::NotUpgraded)
}

/// Waits up to [`LONG_POLL`] for a record after the position, unless the replica is stale.
async fn wait_for_records(replica: &CellReplica, after: Position) {
    let (mut progress, until) = (replica.group.on_progress(), Instant::now() + LONG_POLL);
    while replica.group.is_up_to_date()
        && bounds(replica).is_ok_and(|(_, end)| end.sequence <= after.sequence)
        && timer::timeout_at(until, progress.changed()).await.is_ok()
    {}
}

struct AtLeader<'a> {
    journals: &'a Journals,
    cell: CellId,
    read: JournalRead,
    deadline: u64,
}

impl Operation for AtLeader<'_> {
    type Output = Outcome;

    async fn attempt(&mut self, leader: NodeId) -> Result<Outcome, Failure> {
        let Self { journals, cell, read, deadline } = *self;
        let router = &journals.router;
        if leader == router.world.node {
            return router.with_deadline(deadline, pin!(journals.serve(cell, read))).await;
        }
        let request = PeerRequest::Journal { cell, read };
        match router.while_leading(cell, leader, pin!(router.request(leader, &request, deadline))).await? {
            PeerResponse::Journal(outcome) => Ok(outcome),
            _ => Err(Failure::UNAVAILABLE),
        }
    }

    fn on_failure(&mut self, failure: Failure, budget: &mut RetryBudget<'_>) -> Result<Duration, Failure> {
        if failure == Failure::UNKNOWN { Ok(budget.back_off(self.deadline)) } else { Err(failure) }
    }

    fn before_retry(&mut self, budget: &mut RetryBudget<'_>) -> Result<(), Failure> {
        let is_over = budget.is_exhausted() || self.journals.router.now_ms() >= self.deadline;
        if is_over { Err(Failure::UNAVAILABLE) } else { Ok(()) }
    }
}
