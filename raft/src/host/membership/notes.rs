//! Facts about a replica that the write-ahead log keeps beside its entries.

use std::{collections::BTreeSet, io};

use bytes::Bytes;
use tokio::sync::oneshot;

use crate::{
    ids::CellId,
    plain,
    wal::{GroupState, Record, Wal},
};

pub(super) const INCARNATION: &str = "incarnation";
/// The first cells of a group that split off. It is the last record of such a replica's creation.
const CELLS: &str = "cells";
/// Followed by the number of a group that split off. The replica must not create that group again: its first life may
/// have voted, and moved away since.
const SPLIT: &str = "split.";

pub(in crate::host) fn of_incarnation(incarnation: u32) -> Record {
    Record::Note { key: INCARNATION.into(), value: Bytes::copy_from_slice(&incarnation.to_le_bytes()) }
}

pub(in crate::host) fn of_first_cells(cells: &BTreeSet<CellId>) -> Record {
    Record::Note { key: CELLS.into(), value: plain::write(cells, Vec::new()).into() }
}

pub(in crate::host) fn of_split(group: CellId) -> Record {
    Record::Note { key: format!("{SPLIT}{}", group.0), value: Bytes::from_static(&[1]) }
}

pub(in crate::host) fn first_cells(state: &GroupState) -> Option<BTreeSet<CellId>> {
    plain::read(state.notes.get(CELLS)?).ok()
}

pub(in crate::host) fn splits(state: &GroupState) -> impl Iterator<Item = CellId> {
    state.notes.keys().filter_map(|key| key.strip_prefix(SPLIT)?.parse().ok().map(CellId))
}

/// Writes the records in order, and waits until all are durable. A crash leaves a prefix of them.
pub(in crate::host) async fn write(wal: &Wal, mut records: Vec<(CellId, Record)>) -> Result<(), String> {
    let Some((last_group, last)) = records.pop() else { return Ok(()) };
    for (group, record) in records {
        wal.submit(group.0, record, None);
    }
    let (tx, rx) = oneshot::channel();
    // The receiver is gone if the host is stopping.
    wal.submit(last_group.0, last, Some(Box::new(move |result| drop(tx.send(result)))));
    let result = rx.await.unwrap_or_else(|_| Err(io::Error::other("the log was closed")));
    result.map_err(|error| format!("a change of the local replicas could not be written: {error}"))
}
