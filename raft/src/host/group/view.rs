//! Linearizable reads and the status of a group.

use std::{mem, sync::Arc};

use tokio::sync::oneshot;

use super::RaftGroup;
use crate::{
    cell_set::CellSet,
    consensus::{Engine, LogPosition},
    host::{error::ReadError, status::CellStatus},
    ids::{CellId, RaftId},
    machine::Machine,
    reached, seldom, timer,
};

/// Delay that the simulator can inject before a ReadIndex round.
const INJECTED_DELAY: std::time::Duration = std::time::Duration::from_millis(3);

type ReadResult = Result<(), ReadError>;

#[derive(Default)]
pub(super) struct Readers {
    waiting: Vec<oneshot::Sender<ReadResult>>,
    /// Whether the task that runs ReadIndex rounds is active.
    busy: bool,
}

impl<M: Machine> RaftGroup<M> {
    /// See [`Group::read_index`](crate::Group::read_index).
    pub async fn read_index(self: &Arc<Self>) -> Result<(), ReadError> {
        {
            let q = self.queue();
            if q.halted.is_some() {
                return Err(ReadError::Halted);
            }
            if !q.leading.ready {
                let leader = q.leader.map(RaftId::node).filter(|leader| *leader != self.raft_id.node());
                return Err(ReadError::NotLeader { leader });
            }
        }
        let (tx, rx) = oneshot::channel();
        let start = {
            let mut readers = self.readers.lock().expect("no code that holds this lock panics");
            readers.waiting.push(tx);
            !mem::replace(&mut readers.busy, true)
        };
        if start {
            tokio::spawn(self.clone().read_rounds());
        }
        rx.await.unwrap_or(Err(ReadError::NoQuorum))
    }

    async fn read_rounds(self: Arc<Self>) {
        loop {
            // Let all runnable readers join this round.
            tokio::task::yield_now().await;
            let waiting = {
                let mut readers = self.readers.lock().expect("no code that holds this lock panics");
                if readers.waiting.is_empty() {
                    readers.busy = false;
                    return;
                }
                mem::take(&mut readers.waiting)
            };
            reached!("read.index_shared", waiting.len() > 1);
            if seldom!("read.late_round") {
                timer::sleep(INJECTED_DELAY).await;
            }
            let result = match self.engine() {
                Some(engine) => engine.read_index().await.map_err(|leader| match leader {
                    Some(leader) => ReadError::NotLeader { leader: leader.map(RaftId::node) },
                    None => ReadError::NoQuorum,
                }),
                None => Err(ReadError::NoQuorum),
            };
            reached!("read.no_quorum", matches!(result, Err(ReadError::NoQuorum)));
            for reader in waiting {
                // A reader may have gone away.
                let _ = reader.send(result.clone());
            }
        }
    }

    /// Whether the group has a live leader, as seen from this replica.
    pub fn is_led(&self) -> bool {
        self.engine().is_some_and(Engine::is_led)
    }

    /// The index of the last applied entry.
    pub fn applied(&self) -> u64 {
        self.shared.applied().index
    }

    /// Reads the cells and the last applied entry together. `None` if the replica has halted.
    pub fn read_applied<R>(&self, read: impl FnOnce(&CellSet<M>, LogPosition) -> R) -> Option<R> {
        self.shared.read_applied(read)
    }

    pub fn status(&self, cell: CellId) -> CellStatus {
        let outbox = self.read(cell, |replica| replica.outbox_depths().map(|(to, depth, _)| (to, depth)).collect());
        let applied = self.shared.applied();
        let raft_status = self.engine().map(Engine::raft_status);
        let q = self.queue();
        let status = CellStatus {
            applied: applied.index,
            outbox,
            waiting: q.waiting.iter().filter(|(to, ..)| *to == cell).count(),
            in_flight: q.in_flight.len(),
            halted: q.halted.clone(),
            ..CellStatus::stopped(self.raft_id)
        };
        match raft_status {
            Some(raft_status) => status.with(raft_status),
            None => status,
        }
    }
}
