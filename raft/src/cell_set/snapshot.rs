//! The snapshot of a group.
//!
//! With several cells it consists of their snapshots in ascending order, each followed by its length as a little-endian
//! `u64`. The length comes last because a snapshot is serialised lazily.

use std::iter;

use super::CellSet;
use crate::{
    history::History,
    ids::CellId,
    machine::{Chunks, Machine},
    replica::{FrozenReplica, Replica},
};

/// A cheap immutable copy of a group's cells.
pub(crate) struct FrozenCells<M: Machine>(Vec<(CellId, FrozenReplica<M>)>);

impl<M: Machine> FrozenCells<M> {
    pub fn snapshot(&self) -> Chunks<'_> {
        match &self.0[..] {
            [(_, only)] => only.snapshot(),
            all => Box::new(all.iter().flat_map(|(_, replica)| with_length(replica.snapshot()))),
        }
    }

    pub fn histories(&self) -> Vec<(CellId, &History)> {
        self.0.iter().flat_map(|(cell, replica)| iter::repeat(*cell).zip(replica.histories())).collect()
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
        FrozenCells(self.iter().map(|replica| (replica.id(), replica.freeze())).collect())
    }

    /// # Errors
    /// Returns a message if the bytes are not a snapshot of exactly these cells.
    pub fn restore(&self, bytes: &[u8]) -> Result<Self, String> {
        let count = self.replicas.len();
        let parts = if self.is_shared() { split(bytes) } else { Some(vec![bytes]) };
        let parts = parts
            .filter(|parts| parts.len() == count)
            .ok_or_else(|| format!("the snapshot is not of a group of {count} cells"))?;
        let restored = self.iter().zip(parts).map(|(replica, part)| replica.restore(part));
        restored.collect::<Result<Vec<Replica<M>>, String>>().map(Self::new)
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
