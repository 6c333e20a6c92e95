//! The leader's answers about its log: state, checkpoint, tiles, leaves and receipts.

use std::{
    ops::{ControlFlow, Range, RangeInclusive},
    rc::Rc,
};

use stakehold_actors::{
    api::ledger_log::LogReplica,
    domain::{
        records::Record,
        types::{OrderId, TicketId},
    },
};
use stakehold_raft::{CellId, journal::Position, machine::Stamp, plain};

use super::{
    publisher::{BUILDING, Publisher},
    replica::{Replica, UNAVAILABLE},
    worker::{Worker, wait_for},
};
use crate::{
    frontend::service::ledger_log::{LogAnswer, LogError, LogQuery},
    protocol::{
        json::log::{CellLog, LogState, OrderReceipt},
        log::{checkpoint::Checkpoint, proof::InclusionProof, tree::TILE_WIDTH},
    },
};

/// Proofs on one page of a receipt.
const PROOFS_MAX: usize = 200;
/// An answer ends with the leaf that reaches this many bytes.
const LEAVES_BYTES: usize = 1 << 20;

pub(super) async fn answer(worker: &Worker, cell: CellId, query: LogQuery) -> Result<LogAnswer, LogError> {
    let view = worker.shared.link.replica(cell).await.ok_or(UNAVAILABLE)?;
    if view.log.secret.is_none() {
        worker.shared.settings.may_open(&view)?;
    }
    let leader = Leader { worker, cell, end: view.end.unwrap_or_default(), view };
    match query {
        LogQuery::Status => Ok(LogAnswer::Status(leader.status())),
        _ if leader.view.log.is_restored => Err(LogError::Restored),
        LogQuery::Checkpoint => Ok(LogAnswer::Bytes(leader.checkpoint_beyond(0).await?.to_string().into())),
        LogQuery::Hashes { level, range } => leader.hashes(level, range).await.map(LogAnswer::Bytes),
        LogQuery::Leaves(range) => leader.leaves(range).await.map(LogAnswer::Leaves),
        LogQuery::Record { index } => leader.record(index).await.map(LogAnswer::Bytes),
        LogQuery::Receipt { order, at, from } => leader.receipt(order, at, from).await.map(LogAnswer::Receipt),
        LogQuery::TicketReceipt { ticket, within } => {
            leader.ticket_receipt(ticket, within).await.map(LogAnswer::Receipt)
        }
    }
}

/// The cell when the query arrived.
struct Leader<'a> {
    worker: &'a Worker,
    cell: CellId,
    view: LogReplica,
    end: Position,
}

impl Leader<'_> {
    fn publisher(&self) -> Option<Rc<Publisher>> {
        self.worker.publisher(self.cell).filter(|publisher| publisher.epoch >= self.view.log.epoch)
    }

    fn status(&self) -> CellLog {
        let (publisher, is_restored) = (self.publisher(), self.view.log.is_restored);
        let published = publisher.as_ref().and_then(|publisher| publisher.published.borrow().clone());
        let own_key = || self.worker.shared.settings.key.as_ref().map(|key| key.verifier().to_string());
        CellLog {
            cell: self.cell.0,
            state: if is_restored { LogState::Restored } else { LogState::Open },
            epoch: self.view.log.epoch,
            records: self.end.sequence,
            published: published.as_ref().map_or(0, |checkpoint| checkpoint.size),
            cosigners: published.iter().flat_map(Checkpoint::cosigners).map(String::from).collect(),
            key: publisher.as_ref().and_then(|publisher| publisher.key.borrow().clone()).or_else(own_key),
            problem: publisher.and_then(|publisher| publisher.problem()),
        }
    }

    /// Waits for a published checkpoint that has this leaf.
    async fn checkpoint_beyond(&self, index: u64) -> Result<Checkpoint, LogError> {
        let covering = || self.publisher().filter(|found| found.published_size() > index)?.published.borrow().clone();
        wait_for(covering).await.ok_or_else(|| {
            let problem = self.publisher().and_then(|publisher| publisher.problem());
            LogError::Pending(problem.unwrap_or_else(|| "the next one is being signed".into()))
        })
    }

    /// Waits until the tree's end passes a check.
    async fn replica(&self, suffices: impl Fn(Position) -> bool) -> Result<Rc<Replica>, LogError> {
        let ready = || self.worker.replica(self.cell).filter(|replica| suffices(replica.end()));
        wait_for(ready).await.ok_or_else(|| LogError::Pending(BUILDING.into()))
    }

    async fn replica_with(&self, size: u64) -> Result<Rc<Replica>, LogError> {
        if size > self.end.sequence {
            let message = format!("The log of cell {} has only {} leaves.", self.cell.0, self.end.sequence);
            return Err(LogError::NotFound(message));
        }
        self.replica(|end| end.sequence >= size).await
    }

    async fn hashes(&self, level: u8, range: Range<u64>) -> Result<Vec<u8>, LogError> {
        let replica = self.replica_with(TILE_WIDTH.saturating_pow(level.into()).saturating_mul(range.end)).await?;
        let (first, count) = (range.start as usize, range.end.saturating_sub(range.start) as usize);
        let hashes = match level {
            0 => replica.leaf_hashes(range.start / TILE_WIDTH).await?.get(..count).map(<[_]>::to_vec),
            _ => replica.tree().level(level.into()).get(first..first + count).map(<[_]>::to_vec),
        };
        Ok(hashes.ok_or(UNAVAILABLE)?.iter().flat_map(|hash| hash.0).collect())
    }

    async fn leaves(&self, range: Range<u64>) -> Result<Vec<String>, LogError> {
        let (replica, mut leaves, mut bytes) = (self.replica_with(range.end).await?, Vec::new(), 0);
        let render = |position, stored: &[u8]| {
            let leaf = replica.leaf(position, stored);
            bytes += leaf.as_ref().map_or(0, String::len);
            leaves.push(leaf);
            if bytes < LEAVES_BYTES { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
        };
        replica.scan(range, render).await?;
        leaves.into_iter().collect()
    }

    async fn record(&self, index: u64) -> Result<Vec<u8>, LogError> {
        let (replica, mut record) = (self.replica_with(index.saturating_add(1)).await?, Vec::new());
        let copy = |_, stored: &[u8]| {
            record = stored.to_vec();
            ControlFlow::Break(())
        };
        replica.scan(index..index + 1, copy).await?;
        Ok(record)
    }

    async fn receipt(&self, order: OrderId, at: Stamp, from: u64) -> Result<OrderReceipt, LogError> {
        let replica = self.replica(|end| end.at > at || end.sequence >= self.end.sequence).await?;
        let (mut found, end) = (Vec::new(), replica.end().sequence);
        let collect = |position: Position, stored: &[u8]| {
            if position.at == at && concerns(stored, order) {
                found.extend(replica.leaf(position, stored).map(|leaf| (position.sequence - 1, leaf)));
            }
            if position.at > at || found.len() > PROOFS_MAX {
                ControlFlow::Break(())
            } else {
                ControlFlow::Continue(())
            }
        };
        replica.scan(replica.search(at).max(from).min(end)..end, collect).await?;
        let has_more = found.len() > PROOFS_MAX;
        found.truncate(PROOFS_MAX);
        let Some(&(last, _)) = found.last() else {
            return Err(LogError::NotFound(format!("The log has no record of order {order} at the time {at}.")));
        };
        Ok(OrderReceipt { proofs: self.prove(&replica, found).await?, next: has_more.then_some(last) })
    }

    async fn ticket_receipt(&self, id: TicketId, within: RangeInclusive<Stamp>) -> Result<OrderReceipt, LogError> {
        let replica = self.replica(|end| end.at > *within.end() || end.sequence >= self.end.sequence).await?;
        let (mut found, end) = (Vec::new(), replica.end().sequence);
        let collect = |position: Position, stored: &[u8]| {
            let is_it = matches!(plain::read(stored), Ok(Record::Ticket(ticket)) if ticket.ticket == id);
            if is_it && within.contains(&position.at) {
                found.extend(replica.leaf(position, stored).map(|leaf| (position.sequence - 1, leaf)));
            }
            if position.at > *within.end() || !found.is_empty() {
                ControlFlow::Break(())
            } else {
                ControlFlow::Continue(())
            }
        };
        replica.scan(replica.search(*within.start()).min(end)..end, collect).await?;
        if found.is_empty() {
            return Err(LogError::NotFound(format!("The log has no record of ticket {id} at that time.")));
        }
        Ok(OrderReceipt { proofs: self.prove(&replica, found).await?, next: None })
    }

    /// `found` has leaves with their indexes, ascending.
    async fn prove(&self, replica: &Replica, found: Vec<(u64, String)>) -> Result<Vec<String>, LogError> {
        let indexes: Vec<u64> = found.iter().map(|(index, _)| *index).collect();
        let checkpoint = self.checkpoint_beyond(indexes.last().copied().unwrap_or_default()).await?;
        let proofs = replica.with_prefix(checkpoint.size, indexes, |tree| {
            let prove = |(index, leaf)| {
                let path = tree.prove_inclusion(index)?;
                Some(InclusionProof { leaf, index, path, checkpoint: checkpoint.clone() }.to_string())
            };
            found.into_iter().map(prove).collect()
        });
        proofs.await
    }
}

fn concerns(stored: &[u8], id: OrderId) -> bool {
    match plain::read(stored) {
        Ok(Record::Order { order, .. }) => order.order == id,
        Ok(Record::Fill(fill) | Record::Void { fill, .. }) => fill.order == id,
        _ => false,
    }
}
