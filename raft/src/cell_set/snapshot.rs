//! The snapshot of a group.
//!
//! With several cells it consists of their snapshots in ascending order, each followed by its length as a little-endian
//! `u64`. The length comes last because a snapshot is serialised lazily. After a split, two further parts follow: the
//! list of splits in postcard, and an empty part that marks its presence.

use std::iter;

use super::{CellSet, Split};
use crate::{
    history::History,
    ids::CellId,
    machine::{Chunks, Machine},
    plain,
    replica::{FrozenReplica, Replica},
};

/// A cheap immutable copy of a group's cells.
pub(crate) struct FrozenCells<M: Machine> {
    cells: Vec<(CellId, FrozenReplica<M>)>,
    is_shared: bool,
    splits: Vec<Split>,
}

impl<M: Machine> FrozenCells<M> {
    pub fn of<'a>(cells: impl Iterator<Item = &'a Replica<M>>, is_shared: bool, splits: &[Split]) -> Self {
        let cells = cells.map(|replica| (replica.id(), replica.freeze())).collect();
        Self { cells, is_shared, splits: splits.to_vec() }
    }

    pub fn snapshot(&self) -> Chunks<'_> {
        if !self.is_shared {
            return self.cells[0].1.snapshot();
        }
        let trailer = (!self.splits.is_empty()).then(|| [plain::write(&self.splits, Vec::new()), Vec::new()]);
        let trailer = trailer.into_iter().flatten().map(|part| Box::new(iter::once(part)) as Chunks<'_>);
        Box::new(self.cells.iter().map(|(_, replica)| replica.snapshot()).chain(trailer).flat_map(with_length))
    }

    pub fn histories(&self) -> Vec<(CellId, &History)> {
        self.cells.iter().flat_map(|(cell, replica)| iter::repeat(*cell).zip(replica.histories())).collect()
    }
}

fn with_length(chunks: Chunks<'_>) -> impl Iterator<Item = Vec<u8>> {
    let mut length = 0;
    chunks.map(Some).chain([None]).map(move |chunk| {
        length += chunk.as_ref().map_or(0, |chunk| chunk.len() as u64);
        chunk.unwrap_or_else(|| length.to_le_bytes().to_vec())
    })
}

fn split(mut bytes: &[u8]) -> Option<Vec<&[u8]>> {
    let mut parts = Vec::new();
    while !bytes.is_empty() {
        let (rest, length) = bytes.split_last_chunk()?;
        let start = rest.len().checked_sub(u64::from_le_bytes(*length).try_into().ok()?)?;
        parts.push(&rest[start..]);
        bytes = &rest[..start];
    }
    parts.reverse();
    Some(parts)
}

impl<M: Machine> CellSet<M> {
    pub fn freeze(&self) -> FrozenCells<M> {
        FrozenCells::of(self.iter(), self.is_shared, &self.splits)
    }

    /// # Errors
    /// Returns a message if the bytes are not a snapshot of exactly these cells, less those that split off.
    pub fn restore(&self, bytes: &[u8]) -> Result<Self, String> {
        let mismatch = || format!("the snapshot is not of a group of {} cells", self.replicas.len());
        let parts = if self.is_shared { split(bytes).ok_or_else(mismatch)? } else { vec![bytes] };
        let (parts, splits): (_, Vec<Split>) = match &parts[..] {
            [cells @ .., splits, []] => (cells, plain::read(splits)?),
            cells => (cells, Vec::new()),
        };
        let has_left = |replica: &Replica<M>| splits.iter().any(|split| split.cells.contains(&replica.id()));
        let staying: Vec<&Replica<M>> = self.iter().filter(|replica| !has_left(replica)).collect();
        if staying.len() != parts.len() {
            return Err(mismatch());
        }
        let restored = staying.into_iter().zip(parts).map(|(replica, part)| replica.restore(part));
        Ok(Self { splits, ..Self::new(restored.collect::<Result<Vec<Replica<M>>, String>>()?) })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_part_is_followed_by_its_length() {
        let parts = [vec![vec![1, 2], vec![3]], vec![vec![4]]];
        let bytes: Vec<u8> =
            parts.into_iter().flat_map(|part| with_length(Box::new(part.into_iter()))).flatten().collect();
        assert_eq!(bytes, [1, 2, 3, 3, 0, 0, 0, 0, 0, 0, 0, 4, 1, 0, 0, 0, 0, 0, 0, 0]);
        assert_eq!(split(&bytes), Some(vec![&[1, 2, 3][..], &[4]]));
        assert_eq!([split(&bytes[1..]), split(&bytes[..19])], [None, None]);
    }
}
