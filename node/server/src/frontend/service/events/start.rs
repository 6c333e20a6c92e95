//! Turns a reader's selection into a checked cursor.

use std::collections::{BTreeMap, BTreeSet};

use futures::future::join_all;
use stakehold_actors::api::{
    ApiError,
    journal::{JournalError, JournalRead},
};
use stakehold_raft::{CellId, journal::PositionError};

use crate::{
    frontend::service::backend::{ClusterInfo, JournalSource},
    protocol::{
        cursor::Cursor,
        events::{EventsError, Selection},
    },
};

pub(super) async fn resolve(
    journal: &dyn JournalSource,
    cluster: &ClusterInfo,
    selection: &Selection,
) -> Result<Cursor, EventsError> {
    let reads = first_reads(cluster, selection)?;
    let outcomes = join_all(reads.iter().map(|(cell, read)| journal.read(*cell, *read))).await;
    if outcomes.iter().all(|outcome| *outcome == Err(JournalError::Unavailable)) {
        return Err(ApiError::Unavailable.into());
    }
    let (mut positions, mut is_trimmed) = (BTreeMap::new(), false);
    for ((cell, read), outcome) in reads.into_iter().zip(outcomes) {
        let position = match (outcome, read) {
            (Ok(page), _) => page.after,
            (Err(JournalError::Position(PositionError::Trimmed(oldest))), _) => {
                is_trimmed = true;
                oldest
            }
            (Err(JournalError::Position(PositionError::Mismatch)), _) => return Err(EventsError::Mismatch(cell)),
            (Err(JournalError::NotUpgraded), _) => return Err(EventsError::NotUpgraded(cell)),
            // The other cells can be served. This one's reader checks the position when the cell is back.
            (Err(JournalError::Unavailable), JournalRead::Check(position)) => position,
            (Err(JournalError::Unavailable), _) => return Err(ApiError::Unavailable.into()),
        };
        positions.insert(cell, position);
    }
    let cursor = Cursor::new(&cluster.id, positions);
    if is_trimmed { Err(EventsError::Trimmed { oldest: cursor.to_string() }) } else { Ok(cursor) }
}

/// The selected cells, each with the read that yields its starting position.
fn first_reads(cluster: &ClusterInfo, selection: &Selection) -> Result<BTreeMap<CellId, JournalRead>, EventsError> {
    let text = selection.cursor.as_deref().unwrap_or_default().trim().trim_matches('"');
    let everywhere = |read| cluster.cells.all().map(|cell| (cell, read)).collect();
    let mut reads: BTreeMap<_, _> = if text.is_empty() || text.eq_ignore_ascii_case("now") {
        everywhere(JournalRead::End)
    } else if text.eq_ignore_ascii_case("start") {
        everywhere(JournalRead::Start)
    } else {
        let cursor: Cursor = text.parse()?;
        if !cursor.is_of(&cluster.id) || cursor.positions.keys().any(|cell| cell.0 >= cluster.cells.count()) {
            return Err(EventsError::ForeignCluster);
        }
        cursor.positions.into_iter().map(|(cell, position)| (cell, JournalRead::Check(position))).collect()
    };
    let named: BTreeSet<CellId> = selection.cells.iter().copied().collect();
    if let Some(&CellId(cell)) = named.iter().find(|cell| !reads.contains_key(cell)) {
        let message = match cluster.cells.count() {
            count if cell >= count => format!("There is no cell {cell}; this cluster has cells 0 to {}.", count - 1),
            _ => format!("This cursor does not cover cell {cell}; follow that cell in a stream of its own."),
        };
        return Err(ApiError::Invalid(message).into());
    }
    reads.retain(|cell, _| named.is_empty() || named.contains(cell));
    Ok(reads)
}
