//! Checks the journals at rest, if the plan gives them small volumes. Expired volumes must be trimmed and deleted, and
//! every node must serve the committed records. [`super::archives`] checks the files of retained volumes.

use std::sync::{Arc, Mutex};

use stakehold_actors::{
    api::journal::{JournalError, JournalRead},
    shell::Exchange,
};
use stakehold_raft::{
    CellId, Machine, NodeId,
    journal::{FIRST_VOLUME, Journal, PositionError},
};

use super::{Run, archives};
use crate::{
    books::journal_page,
    cluster::{EPOCH_MS, seam::lock},
    oracles::{Violation, ensure},
};

/// The check in progress. Retention goes on at rest, so it refers to the moment when it began.
#[derive(Debug)]
pub(super) struct JournalCheck {
    committed: Vec<(CellId, Journal)>,
    began_ms: u64,
    /// One for each node and journal that has been read.
    results: Arc<Mutex<Vec<Result<(), Violation>>>>,
}

impl Run {
    /// Begins or continues the check. Returns what it still waits for, in a sentence.
    pub(super) fn check_journals(&mut self) -> Option<String> {
        let keep_ms = self.setup.tuning.journal?.keep_ms;
        if self.journal_check.is_none() {
            self.journal_check = Some(self.read_journals());
        }
        let JournalCheck { committed, began_ms, results } = self.journal_check.as_ref()?;
        let results = lock(results);
        if let Some(Err(violation)) = results.iter().find(|result| result.is_err()) {
            self.watch.violated(violation.clone());
        }
        if results.len() < self.nodes.len() * committed.len() {
            return Some("a node has not served every journal".into());
        }
        committed.iter().find_map(|(cell, journal)| {
            let expired = journal.volumes_before(began_ms.checked_sub(keep_ms?)?) as u32;
            let oldest = journal.history().closed() - journal.volumes_before(u64::MAX) as u32;
            (FIRST_VOLUME..oldest + expired).find_map(|number| {
                let mut nodes = self.nodes.iter();
                let (id, file) =
                    nodes.find_map(|(id, node)| Some((id, archives::files_on(&node.disk, *cell, number).pop()?)))?;
                Some(format!("{id} still has {file}, which has expired"))
            })
        })
    }

    fn read_journals(&self) -> JournalCheck {
        let committed: Vec<_> = self.watch.books(|books| {
            books.cells.all().filter_map(|cell| Some((cell, books.cell(cell).journal()?.clone()))).collect()
        });
        let results = Arc::<Mutex<Vec<_>>>::default();
        for (node, life) in self.nodes.values().filter_map(|node| Some((node.id, node.life.as_ref()?))) {
            for (cell, journal) in committed.clone() {
                let results = results.clone();
                life.spawn(|exchange| async move {
                    let result = compare(&exchange, node, cell, &journal).await;
                    lock(&results).push(result);
                });
            }
        }
        JournalCheck { committed, began_ms: EPOCH_MS + self.now / 1_000, results }
    }
}

async fn compare(exchange: &Exchange, node: NodeId, cell: CellId, journal: &Journal) -> Result<(), Violation> {
    let mut after = journal.start();
    while let Some(committed) = journal_page(journal, after) {
        let served = exchange.read_journal(cell, JournalRead::After(after)).await;
        let next = match &served {
            Ok(page) if page.records().zip(committed.records()).all(|(served, committed)| served == committed) => {
                page.records().last().map_or(after, |(position, _)| position)
            }
            // A trim has overtaken the reader.
            Err(JournalError::Position(PositionError::Trimmed(start))) => *start,
            _ => after,
        };
        ensure!(next.sequence > after.sequence, "Journal", "{node} serves {served:?} of {cell}, not {committed:?}");
        after = next;
    }
    Ok(())
}
