//! The log's two metadata files. Both are redundant, so that one damaged block is harmless.
//!
//! `superblock` identifies the log's owner. It is written when the log is created, and rewritten if a copy is damaged.
//! ```text
//! two copies, at 0 and 4096:
//!  0 magic "STAKESUP" | 8 version u16 | 10 node u16 | 12 identity 32 | 44 checksum of 0..44
//! ```
//!
//! `mark` records the durable position. It proves that the last batch was durable, since no later batch does.
//!
//! - It is written without a sync after a short idle period. That survives a killed process, and a power failure loses
//!   only the proof.
//! - It is synced on open, on close, and before the first batch of a segment is acknowledged. Recovery can therefore
//!   detect that the newest segment is missing or truncated.
//!
//! A write spares the last synced slot and any slot that names the groups of a missing batch.
//! ```text
//! up to 16 slots of 4096 bytes; a slot is used only if all earlier ones are spared:
//!  0 magic "STAKEMRK" | 8 checksum of 12..end | 12 segment u64 | 20 offset u64 | 28 batch number u64
//! | 36 count u16 | 38 group ids u16 ... (the last batch's groups) | the segment's length u64, or 0
//! ```

use std::{collections::BTreeSet, io};

use bytes::Bytes;

use super::{
    Group, Position, WalError,
    batch::{BLOCK, Seed},
};
use crate::{ids::NodeId, seam::Disk};

const VERSION: u16 = 1;
const SUPERBLOCK_MAGIC: &[u8; 8] = b"STAKESUP";
const MARK_MAGIC: &[u8; 8] = b"STAKEMRK";

pub(super) fn mark_file(dir: &str) -> String {
    format!("{dir}/mark")
}

/// Number of mark slots. Each data loss may reserve another one. Older releases read only the first two or three.
pub(super) const SLOTS: usize = 16;

/// Durably preallocates all mark slots, because the disk may be full by the time another is needed. If it is full
/// already, falls back to the two slots that older releases create.
pub(super) async fn preallocate_marks(disk: &dyn Disk, file: &str) -> io::Result<()> {
    const LEAST: u64 = 2 * BLOCK;
    match disk.create(file, SLOTS as u64 * BLOCK).await {
        Err(error) if error.kind() == io::ErrorKind::StorageFull => disk.create(file, LEAST).await,
        made => made,
    }
}

pub(super) fn superblock(identity: &[u8; 32], node: NodeId) -> Bytes {
    let mut copy = Vec::with_capacity(BLOCK as usize);
    copy.extend_from_slice(SUPERBLOCK_MAGIC);
    copy.extend_from_slice(&VERSION.to_le_bytes());
    copy.extend_from_slice(&node.0.to_le_bytes());
    copy.extend_from_slice(identity);
    copy.extend_from_slice(&crc32c::crc32c(&copy).to_le_bytes());
    copy.resize(BLOCK as usize, 0);
    Bytes::from(copy.repeat(2))
}

/// # Errors
/// Fails if neither copy is intact, or if an intact one names another owner or a newer format.
pub(super) fn check_superblock(data: &[u8], file: &str, identity: &[u8; 32], node: NodeId) -> Result<(), WalError> {
    let intact = |copy: &[u8]| {
        copy.len() >= 48 && &copy[..8] == SUPERBLOCK_MAGIC && crc32c::crc32c(&copy[..44]).to_le_bytes() == copy[44..48]
    };
    let copy = data.chunks(BLOCK as usize).take(2).find(|copy| intact(copy));
    let copy = copy.ok_or_else(|| WalError::Superblock { file: file.into() })?;
    let version = u16::from_le_bytes([copy[8], copy[9]]);
    if version > VERSION {
        return Err(WalError::Newer { file: file.into(), found: version, known: VERSION });
    }
    let owner = NodeId(u16::from_le_bytes([copy[10], copy[11]]));
    let cluster: &[u8] = &copy[12..44];
    if cluster != identity || owner != node {
        let name = |node: NodeId, cluster: &[u8]| {
            let hex = hex::encode(&cluster[..8]);
            format!("node {} of cluster {hex}", node.0)
        };
        return Err(WalError::OtherOwner {
            file: file.into(),
            found: name(owner, cluster),
            wanted: name(node, identity),
        });
    }
    Ok(())
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Mark {
    pub durable: Position,
    pub number: u64,
    pub groups: BTreeSet<Group>,
    /// Offset in this segment up to which later batches may have been written. 0 if the segment is closed, or if an
    /// older release wrote the mark.
    pub open_to: u64,
}

/// Tracks which slots of the mark file must not be overwritten.
#[derive(Debug)]
pub(super) struct Slots {
    /// Slots that name the groups of a missing batch.
    pub evidence: [bool; SLOTS],
    /// The slot of the last synced mark, or of the newest one that recovery found. A failed or torn write may destroy a
    /// slot, and older marks do not cover the newest segment.
    pub relied_on: Option<usize>,
}

impl Slots {
    /// Returns the first slot that is neither evidence nor `spared`, or else the last slot. Overwriting evidence may
    /// rebuild more groups than necessary, but without a new mark the loss of the newest segment would go undetected.
    fn free(&self, spared: Option<usize>) -> usize {
        (0..SLOTS).find(|slot| !self.evidence[*slot] && Some(*slot) != spared).unwrap_or(SLOTS - 1)
    }

    /// Writes an [encoded](Mark::encode) mark. If the file cannot grow, overwrites the slot in `relied_on`. If there is
    /// no space for that either, skips the mark, which loses only the proof of durability.
    pub async fn write(&mut self, disk: &dyn Disk, dir: &str, mark: Bytes, sync: bool) -> io::Result<()> {
        for slot in [self.free(self.relied_on), self.free(None)] {
            match disk.write(&mark_file(dir), slot as u64 * BLOCK, mark.clone(), sync).await {
                Err(error) if error.kind() == io::ErrorKind::StorageFull => continue,
                written => written?,
            }
            if sync {
                self.relied_on = Some(slot);
            }
            break;
        }
        Ok(())
    }
}

impl Mark {
    pub fn encode(&self, seed: Seed) -> Bytes {
        let mut out = Vec::with_capacity(BLOCK as usize);
        out.extend_from_slice(MARK_MAGIC);
        out.extend_from_slice(&[0; 4]);
        out.extend_from_slice(&self.durable.segment.to_le_bytes());
        out.extend_from_slice(&self.durable.offset.to_le_bytes());
        out.extend_from_slice(&self.number.to_le_bytes());
        // If the group ids do not fit, omit them. The mark still proves durability.
        let named = if self.groups.len() <= 1024 { self.groups.len() as u16 } else { 0 };
        out.extend_from_slice(&named.to_le_bytes());
        for group in self.groups.iter().take(named as usize) {
            out.extend_from_slice(&group.to_le_bytes());
        }
        out.extend_from_slice(&self.open_to.to_le_bytes());
        super::batch::pad::<0>(&mut out, BLOCK as usize);
        let crc = seed.checksum(&[&out[12..]]);
        out[8..12].copy_from_slice(&crc.to_le_bytes());
        Bytes::from(out)
    }

    /// Decodes each slot, giving `None` for an empty or damaged one.
    pub fn read(data: &[u8], seed: Seed) -> [Option<Self>; SLOTS] {
        let mut slots = data.as_chunks::<{ BLOCK as usize }>().0.iter().map(|slot| Self::decode(slot, seed));
        std::array::from_fn(|_| slots.next().flatten())
    }

    fn decode(slot: &[u8], seed: Seed) -> Option<Self> {
        if &slot[..8] != MARK_MAGIC || slot[8..12] != seed.checksum(&[&slot[12..]]).to_le_bytes() {
            return None;
        }
        let u64_at = |at: usize| u64::from_le_bytes(slot[at..at + 8].try_into().expect("eight bytes"));
        let count = u16::from_le_bytes([slot[36], slot[37]]) as usize;
        let (ids, rest) = slot[38..].split_at_checked(2 * count)?;
        Some(Self {
            durable: Position { segment: u64_at(12), offset: u64_at(20) },
            number: u64_at(28),
            groups: ids.as_chunks().0.iter().copied().map(Group::from_le_bytes).collect(),
            open_to: u64::from_le_bytes(*rest.first_chunk()?),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::{Faults, MemDisk};

    /// Returns the slot that a mark is written to in a file of `blocks` slots, where the first `evidence` slots are
    /// evidence and the next is relied on.
    async fn written_slot(blocks: u64, evidence: usize, has_space: bool) -> Option<usize> {
        let disk = MemDisk::new(1).boot();
        disk.create("wal/mark", blocks * BLOCK).await.unwrap();
        disk.set_faults(Faults { capacity: (!has_space).then(|| disk.used()), ..Faults::default() });
        let mut slots = Slots { evidence: std::array::from_fn(|slot| slot < evidence), relied_on: Some(evidence) };
        slots.write(&disk, "wal", vec![1; BLOCK as usize].into(), true).await.unwrap();
        disk.contents("wal/mark").unwrap().chunks(BLOCK as usize).position(|slot| slot[0] == 1)
    }

    #[tokio::test]
    async fn evidence_slots_are_spared_while_another_is_free() {
        for evidence in 0..SLOTS - 1 {
            assert_eq!(written_slot(evidence as u64 + 1, evidence, true).await, Some(evidence + 1));
        }
        assert_eq!(written_slot(SLOTS as u64, SLOTS, true).await, Some(SLOTS - 1));
    }

    #[tokio::test]
    async fn a_two_slot_file_works_on_a_full_disk_and_grows_later() {
        let disk = MemDisk::new(1).boot();
        disk.create("wal/mark", 2 * BLOCK).await.unwrap();
        for (capacity, blocks) in [(Some(0), 2), (None, SLOTS as u64)] {
            disk.set_faults(Faults { capacity, ..Faults::default() });
            preallocate_marks(&disk, "wal/mark").await.unwrap();
            assert_eq!(disk.used(), blocks * BLOCK);
        }
    }

    #[tokio::test]
    async fn on_a_full_disk_a_mark_overwrites_the_previous_one_but_no_evidence() {
        assert_eq!(written_slot(2, 1, false).await, Some(1));
        assert_eq!(written_slot(2, 2, false).await, None);
    }
}
