//! Gives a node's [`LogHandler`] its view of the local replicas, and carries its requests to other nodes.

use std::{pin::pin, sync::Arc, time::Duration};

use bytes::Bytes;
use stakehold_raft::{
    CellId, Machine as _, NodeId,
    journal::{Page, Position},
};

use super::Journals;
use crate::{
    api::{
        ApiError,
        journal::{JournalError, JournalRead},
        ledger_log::{LogHandler, LogReplica},
    },
    domain::{command::Command, ledger::log::SaltSecret},
    shell::{
        failure::Failure,
        router::{
            budget::RetryBudget,
            retry::{self, Operation},
            rpc::{PeerRequest, PeerResponse},
        },
    },
};

/// Timeout of a request, including an election and the handler's wait for a checkpoint.
const TIMEOUT_MS: u64 = 8_000;

/// The part of an [`Exchange`](crate::shell::Exchange) that serves the ledger log.
#[derive(Clone, Copy)]
pub struct LogAccess<'a>(pub(in crate::shell) &'a Journals);

impl LogAccess<'_> {
    /// Later calls have no effect.
    pub fn use_handler(self, handler: Arc<dyn LogHandler>) {
        self.0.log_handler.get_or_init(|| handler);
    }

    /// `None` if the cell has no running replica here.
    pub fn replica(self, cell: CellId) -> Option<LogReplica> {
        let (replica, host) = (self.0.replicas.live(cell).ok()?, &self.0.router.host);
        let (topology, leads) = (host.topology(), replica.group.is_leader());
        let voters =
            topology.groups.values().filter(|group| group.cells.contains(&cell)).flat_map(|group| &group.voters);
        let peers = voters.copied().filter(|node| *node != host.node()).collect();
        let trims_journal = self.0.router.settings.rules().ok().map(|rules| rules.journal_keep_ms.is_some());
        Some(replica.read(|cell| LogReplica {
            log: cell.ledger().log(),
            end: cell.journal().map(|journal| journal.end()),
            has_whole_journal: cell.has_whole_journal(),
            trims_journal,
            leads,
            peers,
        }))
    }

    /// Reads the local replica's own records, never the leader's.
    ///
    /// # Errors
    /// See [`JournalError`].
    pub async fn read(self, cell: CellId, after: Position) -> Result<Page, JournalError> {
        let replica = self.0.replicas.live(cell).map_err(|_| JournalError::Unavailable)?;
        self.0.read_replica(&replica, JournalRead::After(after)).await
    }

    /// Proposes [`Command::OpenLog`] without waiting for it, if this node leads the cell and the log can be opened.
    pub fn open(self, cell: CellId, secret: SaltSecret) {
        if let Ok(replica) = self.0.replicas.live(cell)
            && replica.read(|cell| cell.has_whole_journal())
        {
            drop(replica.enqueue(Command::OpenLog { secret }));
        }
    }

    /// Sends a request to the handler of the cell's leader.
    ///
    /// # Errors
    /// `Unavailable` if no leader answers in time, or `Invalid` if the leader's release has no log.
    pub async fn ask_leader(self, cell: CellId, request: Vec<u8>) -> Result<Vec<u8>, ApiError> {
        let router = &self.0.router;
        let operation =
            AskLeader { access: self, cell, request: request.into(), deadline: router.now_ms() + TIMEOUT_MS };
        retry::at_leader(router, cell, operation).await.map_err(Failure::into_api)
    }

    /// Sends a request to another node's handler. `None` if that does not answer.
    pub async fn ask_peer(self, node: NodeId, cell: CellId, request: Vec<u8>) -> Option<Vec<u8>> {
        let (router, request) = (&self.0.router, PeerRequest::Log { cell, must_lead: false, request: request.into() });
        match router.request(node, &request, router.now_ms() + TIMEOUT_MS).await {
            Ok(PeerResponse::Log(response)) => Some(response.into()),
            _ => None,
        }
    }

    pub(in crate::shell) async fn serve(
        self,
        cell: CellId,
        must_lead: bool,
        request: &[u8],
    ) -> Result<Vec<u8>, Failure> {
        let replica = self.0.replicas.live(cell)?;
        let check_lead = || match must_lead && !replica.group.is_leader() {
            true => Err(Failure::not_leader(self.0.router.host.leader_of(cell))),
            false => Ok(()),
        };
        check_lead()?;
        let handler = self.0.log_handler.get().ok_or(Failure::UNKNOWN)?;
        let response = handler.handle(cell, request.to_vec()).await.ok_or(Failure::UNKNOWN)?;
        // A leader that was deposed meanwhile has waited in vain for its checkpoint.
        check_lead().map(|()| response)
    }
}

impl std::fmt::Debug for LogAccess<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("LogAccess").finish_non_exhaustive()
    }
}

struct AskLeader<'a> {
    access: LogAccess<'a>,
    cell: CellId,
    request: Bytes,
    deadline: u64,
}

impl Operation for AskLeader<'_> {
    type Output = Vec<u8>;

    async fn attempt(&mut self, leader: NodeId) -> Result<Vec<u8>, Failure> {
        let Self { access, cell, deadline, .. } = *self;
        let router = &access.0.router;
        if leader == router.world.node {
            return router.with_deadline(deadline, pin!(access.serve(cell, true, &self.request))).await;
        }
        let request = PeerRequest::Log { cell, must_lead: true, request: self.request.clone() };
        match router.while_leading(cell, leader, pin!(router.request(leader, &request, deadline))).await? {
            PeerResponse::Log(response) => Ok(response.into()),
            _ => Err(Failure::UNAVAILABLE),
        }
    }

    fn on_failure(&mut self, failure: Failure, budget: &mut RetryBudget<'_>) -> Result<Duration, Failure> {
        if failure == Failure::UNKNOWN { Ok(budget.back_off(self.deadline)) } else { Err(failure) }
    }

    fn before_retry(&mut self, budget: &mut RetryBudget<'_>) -> Result<(), Failure> {
        let is_over = budget.is_exhausted() || self.access.0.router.now_ms() >= self.deadline;
        if is_over { Err(Failure::UNAVAILABLE) } else { Ok(()) }
    }
}
