//! Encrypts the bodies of batches, and opens them for recovery.
//!
//! Only the body is [sealed](crate::seal). The header, the filler and the checksums keep their meaning, so torn writes
//! and damage are classified, and the log is scrubbed, without a key.

use std::collections::{BTreeMap, BTreeSet};

use super::{
    Position, WalConfig,
    batch::{self, HEADER, Header, Item, Seed},
    frame,
};
use crate::{
    ids::NodeId,
    seal::{KeyId, OVERHEAD, Place, SealError, Sealer},
    seam::World,
};

/// The keys that each segment file needs. `None` stands for batches in the clear.
pub(super) type SegmentKeys = BTreeMap<u64, BTreeSet<Option<KeyId>>>;

#[derive(Debug)]
pub(super) struct BatchSealer {
    pub sealer: Sealer,
    pub cluster: [u8; 32],
    pub node: NodeId,
}

impl BatchSealer {
    pub fn new(world: &World, config: &WalConfig) -> Self {
        let sealer = Sealer::new(config.keys.clone(), world.entropy.clone());
        Self { sealer, cluster: config.identity, node: world.node }
    }

    /// Bytes by which [`seal`](Self::seal) lengthens a body.
    pub fn overhead(&self) -> usize {
        self.sealer.current().map_or(0, |_| OVERHEAD)
    }

    /// Seals the body that follows [`HEADER`] reserved bytes in `buf`. Returns `None` if there is no key.
    pub fn seal(&self, buf: &[u8], place: Position, number: u64) -> Option<Vec<u8>> {
        self.sealer.current()?;
        let mut sealed = Vec::with_capacity(batch::extent(buf.len() + OVERHEAD, 0) as usize);
        sealed.resize(HEADER, 0);
        self.sealer.seal(&self.place(place, number), &buf[HEADER..], &mut sealed);
        Some(sealed)
    }

    /// Opens every intact body among the `items` of a segment's `data`, and returns their keys.
    pub fn open_all(
        &self,
        items: &mut [Item],
        data: &[u8],
        seed: Seed,
        segment: u64,
    ) -> Result<BTreeSet<Option<KeyId>>, SealError> {
        let mut keys = BTreeSet::new();
        for item in items {
            match item {
                Item::Good { header, body, opened, .. } => {
                    let key;
                    (key, *opened) = self.open(header, &data[body.clone()])?.unzip();
                    keys.insert(key);
                }
                Item::Bad(bad) => {
                    let place = Position { segment, offset: bad.offset };
                    let Some((header, body)) = batch::intact_body(&bad.bytes, place, seed) else { continue };
                    let (key, plain) = self.open(&header, body)?.unzip();
                    keys.insert(key);
                    // As for a batch in the clear, the frames stand in for damaged group ids.
                    if let (Some((_, groups @ None)), Some(plain)) = (&mut bad.batch, plain) {
                        *groups = frame::decode(&plain).map(|frames| frames.iter().map(|(group, _)| *group).collect());
                    }
                }
            }
        }
        Ok(keys)
    }

    /// Returns `None` for a body in the clear.
    fn open(&self, header: &Header, body: &[u8]) -> Result<Option<(KeyId, Vec<u8>)>, SealError> {
        header.is_sealed.then(|| self.sealer.open(&self.place(header.place, header.number), body)).transpose()
    }

    fn place(&self, Position { segment, offset }: Position, number: u64) -> Place<'_> {
        Place::Batch { cluster: &self.cluster, node: self.node, segment, offset, number }
    }
}
