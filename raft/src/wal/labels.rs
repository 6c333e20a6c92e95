//! The two small files beside the segments. Each holds its content twice, so that one damaged
//! copy harms nothing.
//!
//! `superblock`: whose log this is. Written when the log is founded, and again if a copy is damaged.
//! ```text
//! two copies, at 0 and 4096:
//!  0 magic "STAKESUP" | 8 version u16 | 10 node u16 | 12 identity 32 | 44 checksum of 0..44
//! ```
//! `mark`: how far the log is durable, for the last batch, after which no other one tells. Written
//! in place when the log has been idle for a moment (not synced: it outlives a killed process, and
//! a power cut loses nothing but the proof) and synced when it is opened or closed, and before the
//! first batch of a segment is answered: so the newest segment is missed, too, if it is gone or cut short.
//! ```text
//! two slots, at 0 and 4096, of which the last that was synced is spared, and any that alone says whose a
//! missing batch was; more, from 8192 on, only once all before them are:
//!  0 magic "STAKEMRK" | 8 checksum of 12..end | 12 segment u64 | 20 offset u64 | 28 batch number u64
//! | 36 count u16 | 38 group ids u16 ... (the last batch's groups) | the segment's length u64, or 0
//! ```

use std::{collections::BTreeSet, io};

use bytes::Bytes;

use super::{
    Group, Position, WalError,
    batch::{BLOCK, Seed},
};
use crate::{ids::NodeId, mistake, seam::Disk};

const VERSION: u16 = 1;
const SUPERBLOCK_MAGIC: &[u8; 8] = b"STAKESUP";
const MARK_MAGIC: &[u8; 8] = b"STAKEMRK";

pub(super) fn mark_file(dir: &str) -> String {
    format!("{dir}/mark")
}

/// Places for a mark: each loss may keep one more. Older programs know the first two or three.
pub(super) const SLOTS: usize = 16;

/// Makes the mark's file, durably, with room for all its places: when one more is needed the disk may be full. If it is
/// now, the two that older programs make must do.
pub(super) async fn make_room_for_marks(disk: &dyn Disk, file: &str) -> io::Result<()> {
    const LEAST: u64 = 2 * BLOCK;
    let all = if mistake!("wal.no_room_kept_for_marks") { LEAST } else { SLOTS as u64 * BLOCK };
    match disk.create(file, all).await {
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
/// When neither copy is intact, or an intact one names another owner or a newer format.
pub(super) fn check_superblock(data: &[u8], file: &str, identity: &[u8; 32], node: NodeId) -> Result<(), WalError> {
    let intact = |copy: &[u8]| {
        copy.len() >= 48 && &copy[..8] == SUPERBLOCK_MAGIC && crc32c::crc32c(&copy[..44]).to_le_bytes() == copy[44..48]
    };
    let copies = if mistake!("wal.label_has_one_copy") { 1 } else { 2 };
    let copy = data.chunks(BLOCK as usize).take(copies).find(|copy| intact(copy));
    let copy = copy.ok_or_else(|| WalError::Superblock { file: file.into() })?;
    let version = u16::from_le_bytes([copy[8], copy[9]]);
    if version > VERSION {
        return Err(WalError::Newer { file: file.into(), found: version, known: VERSION });
    }
    let owner = NodeId(u16::from_le_bytes([copy[10], copy[11]]));
    let cluster: &[u8] = &copy[12..44];
    if cluster != identity || owner != node {
        let name = |node: NodeId, cluster: &[u8]| {
            let hex: String = cluster[..8].iter().map(|b| format!("{b:02x}")).collect();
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
    /// Up to which byte of this segment the log may have gone on since. 0 if it writes no more there, and from older
    /// programs.
    pub open_to: u64,
}

/// The places in the mark's file, and which of them are not to be written over.
#[derive(Debug)]
pub(super) struct Slots {
    /// Those that say whose a missing batch was.
    pub telling: [bool; SLOTS],
    /// That of the last mark that was synced, or of the newest that was found. A write that fails or is stopped may
    /// leave nothing in its place, and older marks do not know the newest segment.
    pub relied_on: Option<usize>,
}

impl Slots {
    /// The first that is neither telling nor `spared`, or else the last whatever that says: without an old mark more
    /// groups may be rebuilt than have to be, but without a new one nobody would miss the newest segment.
    fn free(&self, spared: Option<usize>) -> usize {
        (0..SLOTS).find(|slot| !self.telling[*slot] && Some(*slot) != spared).unwrap_or(SLOTS - 1)
    }

    /// Writes an [encoded](Mark::encode) mark. Where the file cannot grow for it, it takes the place of the one that is
    /// relied on. Where there is no room at all, nothing is missing but a proof.
    pub async fn write(&mut self, disk: &dyn Disk, dir: &str, mark: Bytes, sync: bool) -> io::Result<()> {
        if self.telling[0] && self.telling[1] && mistake!("wal.no_mark_after_two_losses") {
            return Ok(());
        }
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
        // A batch of more groups than fit keeps the proof and loses the names.
        let named = if self.groups.len() <= 1024 { self.groups.len() as u16 } else { 0 };
        out.extend_from_slice(&named.to_le_bytes());
        for group in self.groups.iter().take(named as usize) {
            out.extend_from_slice(&group.to_le_bytes());
        }
        out.extend_from_slice(&self.open_to.to_le_bytes());
        out.resize(BLOCK as usize, 0);
        let crc = seed.checksum(&[&out[12..]]);
        out[8..12].copy_from_slice(&crc.to_le_bytes());
        Bytes::from(out)
    }

    /// What is intact in each place.
    pub fn read(data: &[u8], seed: Seed) -> [Option<Self>; SLOTS] {
        let mut slots = data.chunks_exact(BLOCK as usize).map(|slot| Self::decode(slot, seed));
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
            groups: ids.chunks_exact(2).map(|id| Group::from_le_bytes([id[0], id[1]])).collect(),
            open_to: u64::from_le_bytes(*rest.first_chunk()?),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::{Faults, MemDisk};

    /// Where a mark goes in a file of `blocks`, of which the first are `telling` and the next is relied on.
    async fn place_of_a_mark(blocks: u64, telling: usize, has_room: bool) -> Option<usize> {
        let disk = MemDisk::new(1).boot();
        disk.create("wal/mark", blocks * BLOCK).await.unwrap();
        disk.set_faults(Faults { capacity: (!has_room).then(|| disk.used()), ..Faults::default() });
        let mut slots = Slots { telling: std::array::from_fn(|slot| slot < telling), relied_on: Some(telling) };
        slots.write(&disk, "wal", vec![1; BLOCK as usize].into(), true).await.unwrap();
        disk.contents("wal/mark").unwrap().chunks(BLOCK as usize).position(|slot| slot[0] == 1)
    }

    #[tokio::test]
    async fn every_mark_that_tells_is_spared_while_there_is_another_place() {
        for telling in 0..SLOTS - 1 {
            assert_eq!(place_of_a_mark(telling as u64 + 1, telling, true).await, Some(telling + 1));
        }
        assert_eq!(place_of_a_mark(SLOTS as u64, SLOTS, true).await, Some(SLOTS - 1));
    }

    #[tokio::test]
    async fn the_file_of_an_older_program_does_on_a_full_disk_and_grows_when_there_is_room() {
        let disk = MemDisk::new(1).boot();
        disk.create("wal/mark", 2 * BLOCK).await.unwrap();
        for (capacity, blocks) in [(Some(0), 2), (None, SLOTS as u64)] {
            disk.set_faults(Faults { capacity, ..Faults::default() });
            make_room_for_marks(&disk, "wal/mark").await.unwrap();
            assert_eq!(disk.used(), blocks * BLOCK);
        }
    }

    #[tokio::test]
    async fn on_a_full_disk_a_mark_takes_the_place_of_the_last_and_of_none_that_tells() {
        assert_eq!(place_of_a_mark(2, 1, false).await, Some(1));
        assert_eq!(place_of_a_mark(2, 2, false).await, None);
    }
}
