//! Corrupts the disks of running nodes. Such a node has its state in memory, so no check is relaxed. It must stay up,
//! serve and rebuild its peers, and after recovery its disk must be complete (L1).
//!
//! Corruption that is still unrepaired when another fault stops the node is undone;
//! [`Fault::Rot`](crate::plan::Fault::Rot) covers corruption found at start-up. All disks can therefore decay at once,
//! alongside any other fault.

use std::collections::BTreeMap;

use stakehold_raft::{NodeId, disk::MemDisk};

use super::Run;
use crate::{disk, oracles::Violation, rng};

/// So many bytes rot together: nothing that is written over them later is the same by chance.
const WORD: usize = 8;

/// What has rotted in the present life of each node.
pub(super) type Decayed = BTreeMap<NodeId, Vec<Spot>>;

#[derive(Debug)]
pub(super) struct Spot {
    file: String,
    at: usize,
    /// The bits that have changed.
    mask: [u8; WORD],
    /// What it has become.
    rotten: [u8; WORD],
}

impl Spot {
    /// Where in the file, and how, `place` decides. None if the file has no such place.
    fn of(disk: &MemDisk, file: String, place: u64) -> Option<Self> {
        let contents = disk.contents(&file)?;
        let mut words: Vec<_> = contents.as_chunks::<WORD>().0.iter().enumerate().collect();
        // Mostly not in zeros and filler, which is most of what there is.
        let says_something = |(_, word): &(usize, &[u8; WORD])| word[1..] != word[..WORD - 1];
        if !place.is_multiple_of(4) && words.iter().any(says_something) {
            words.retain(says_something);
        } else if file.ends_with(".wal") && (place >> 2).is_multiple_of(2) {
            // Just where the next batch is to begin: further on it looks like a write that was stopped.
            let written = words.iter().rposition(says_something).map_or(0, |last| last + 1);
            words = words.get(written..=written)?.to_vec();
        }
        let (nth, word) = words[((place >> 8) as usize).checked_rem(words.len())?];
        let mask = rng::of(place, &[0]).to_le_bytes();
        Some(Self { file, at: nth * WORD, mask, rotten: std::array::from_fn(|n| word[n] ^ mask[n]) })
    }

    fn flip(&self, disk: &MemDisk) {
        for (at, mask) in (self.at..).zip(self.mask) {
            disk.flip(&self.file, at, mask);
        }
    }

    fn is_on(&self, disk: &MemDisk) -> bool {
        disk.contents(&self.file).is_some_and(|contents| contents.get(self.at..self.at + WORD) == Some(&self.rotten))
    }
}

impl Run {
    /// Some bytes change in each of a node's snapshots, or in one segment of its log. Every other time their sector
    /// cannot be read at all. If the file is `cached`, that shows only to whoever looks at the disk itself.
    pub(super) fn decay(&mut self, id: NodeId, snapshots: bool, place: u64, cached: bool) {
        let Some(node) = self.nodes.get(&id).filter(|node| node.kernel().is_some()) else { return };
        let mut files = node.disk.names();
        files.retain(|name| name.ends_with(if snapshots { ".snap" } else { ".wal" }));
        if !snapshots && !files.is_empty() {
            files = vec![files.swap_remove(place as usize % files.len())];
        }
        for (nth, file) in (0..).zip(files) {
            let Some(spot) = Spot::of(&node.disk, file, rng::of(place, &[nth])) else { continue };
            if cached {
                node.disk.cache(&spot.file);
            }
            spot.flip(&node.disk);
            if (place >> 32).is_multiple_of(2) {
                node.disk.spoil(&spot.file, spot.at);
            }
            self.watch.note("rot", Some(id), &[spot.at as u64], || spot.file.clone());
            self.decayed.entry(id).or_default().push(spot);
        }
    }

    /// The node has ended.
    pub(super) fn undo_decay(&mut self, id: NodeId) {
        let disk = &self.nodes[&id].disk;
        disk.unspoil();
        for spot in self.decayed.remove(&id).into_iter().flatten().rev().filter(|spot| spot.is_on(disk)) {
            spot.flip(disk);
            self.watch.note("restore", Some(id), &[spot.at as u64], || spot.file.clone());
        }
    }

    /// Nobody finds damage where there is none: an operator would replace that disk.
    pub(super) fn look_at_scrubs(&self) {
        let finds = |id: &&NodeId| self.nodes[id].kernel().is_some_and(|kernel| kernel.host.damage_found() > 0);
        let is_whole = |id: &&NodeId| !self.damaged && !self.decayed.contains_key(id) && !self.rotten.contains_key(id);
        if let Some(id) = self.nodes.keys().filter(is_whole).find(finds) {
            self.watch.violated(Violation::new("L1", format!("{id} says that its disk is damaged, and it is whole")));
        }
    }

    /// What a node would miss if it started now, in a sentence.
    pub(super) fn unmended(&self) -> Option<String> {
        self.decayed.iter().find_map(|(id, spots)| {
            let disk = &self.nodes[id].disk;
            let rotten = spots.iter().any(|spot| spot.is_on(disk));
            let damage = rotten.then(|| disk::damage_on(disk, *id, &self.config))??;
            Some(format!("{id} has not mended its disk: {damage}"))
        })
    }
}
