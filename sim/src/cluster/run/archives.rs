//! L1 for archives: every replica keeps its cell's whole archive, although volumes are corrupted on all running nodes.
//!
//! Usually a volume decays on one replica at a time, so every quorum has it and no check is relaxed. If no other fault
//! destroys data, it may decay on all replicas but one, and may then be unavailable while a node or link is down.
//! Unlike [other decay](super::decay), this damage persists across restarts.

use std::collections::{BTreeMap, BTreeSet};

use stakehold_raft::{
    CellId, Machine, NodeId,
    disk::MemDisk,
    history::{History, VolumeHash, hash},
    journal::{FIRST_VOLUME, Journal},
    seal::Place,
};

use super::Run;
use crate::{disk::damage, oracles::Violation, rng::Rng, sealing};

/// The volumes that have ever decayed on each node.
pub(super) type Rotten = BTreeMap<NodeId, BTreeSet<(CellId, u32)>>;

/// A volume that must be on a node's disk.
struct Volume {
    cell: CellId,
    number: u32,
    hash: VolumeHash,
}

impl Volume {
    fn file(&self) -> String {
        file(self.cell, self.number)
    }
}

/// The volume's files on a disk: in the clear, and under any keys.
pub(super) fn files_on(disk: &MemDisk, cell: CellId, number: u32) -> Vec<String> {
    let file = file(cell, number);
    disk.names().into_iter().filter(|name| name.starts_with(&file)).collect()
}

fn file(CellId(cell): CellId, number: u32) -> String {
    match number.checked_sub(FIRST_VOLUME) {
        Some(number) => format!("archive/{cell}-{number}.journal"),
        None => format!("archive/{cell}-{number}.volume"),
    }
}

impl Run {
    /// None, of a node that is down.
    fn volumes(&self, id: NodeId) -> Vec<Volume> {
        let mut volumes = Vec::new();
        for group in self.nodes[&id].kernel().into_iter().flat_map(|kernel| kernel.host.replicas()) {
            let volume =
                |history: &History, number| Some(Volume { cell: group.id(), number, hash: history.hash(number)? });
            group.read(|replica| {
                let machine = replica.machine();
                for history in machine.history().into_iter().chain(machine.journal().map(Journal::history)) {
                    volumes.extend(history.saved().filter_map(|number| volume(history, number)));
                }
            });
        }
        volumes
    }

    fn is_whole_on(&self, id: NodeId, volume: &Volume) -> bool {
        let Some(disk) = self.nodes.get(&id).map(|node| &node.disk) else { return false };
        let is_whole = |file: &String| {
            let (stored, place) = (disk.contents(file), Place::Volume { cell: volume.cell.0, number: volume.number });
            let open = |stored: Vec<u8>| sealing::opener().open_file(&place, &stored).ok().flatten();
            let body = if file.ends_with(".sealed") { stored.and_then(open) } else { stored };
            body.is_some_and(|body| hash(&body) == volume.hash)
        };
        if self.setup.sealed {
            files_on(disk, volume.cell, volume.number).iter().any(is_whole)
        } else {
            is_whole(&volume.file())
        }
    }

    /// Some of a node's volumes, or all, are harmed on each replica that `is_hit`. Which, and how, `place` decides.
    pub(super) fn decay_histories(&mut self, id: NodeId, place: u64, is_hit: impl Fn(&NodeId) -> bool) {
        let mut dice = Rng::new(place);
        let percent = *dice.pick(&[10, 30, 100]);
        for volume in self.volumes(id) {
            let replicas = &self.placement[&volume.cell];
            let has_it = |replica: &NodeId| self.is_whole_on(*replica, &volume);
            // Another fault may take a second copy.
            if !dice.percent(percent) || replicas.len() < 3 || !replicas.iter().all(has_it) {
                continue;
            }
            let hit: Vec<NodeId> = replicas.iter().copied().filter(&is_hit).collect();
            self.last_copies |= hit.len() > 1;
            hit.into_iter().for_each(|id| self.decay_volume(id, &volume, &mut dice));
        }
    }

    fn decay_volume(&mut self, id: NodeId, volume: &Volume, dice: &mut Rng) {
        let disk = &self.nodes[&id].disk;
        let file = files_on(disk, volume.cell, volume.number).pop().unwrap_or_else(|| volume.file());
        let bytes = disk.contents(&file).map_or(0, |body| body.len());
        let at = dice.below(bytes as u64) as usize;
        if at.is_multiple_of(2) {
            disk.cache(&file);
        }
        disk.flip(&file, at, 1);
        let what = match dice.below(3) {
            0 => damage::lose_file(disk, dice, &file),
            1 => {
                disk.spoil(&file, at);
                format!("a sector of {file}")
            }
            _ => file,
        };
        self.watch.note("rot", Some(id), &[at as u64], || what);
        self.rotten.entry(id).or_default().insert((volume.cell, volume.number));
    }

    /// A volume of a history that a replica has closed itself is in its memory until it is on its disk. One can only
    /// be missing where a peer's snapshot has named it, or a disk has lost what was synced.
    pub(super) fn look_at_histories(&self) {
        if self.damaged {
            return;
        }
        // After a power loss, a node may have deleted a volume by a trim that it has yet to apply again.
        let is_kept = |&(cell, number): &(CellId, u32)| {
            number < FIRST_VOLUME
                || self.watch.books(|books| books.cell(cell).journal()?.history().hash(number)).is_some()
        };
        for (id, node) in self.nodes.iter().filter(|(id, _)| !self.watch.was_sent_a_snapshot(**id)) {
            let Some(kernel) = node.kernel() else { continue };
            let is_unharmed = |volume: &_| self.rotten.get(id).is_none_or(|rotten| !rotten.contains(volume));
            let missing = |cell| Some((cell, kernel.host.missing_volume(cell)?)).filter(is_unharmed).filter(is_kept);
            if let Some((cell, volume)) = kernel.host.replicas().find_map(|group| missing(group.id())) {
                let message = format!("{id} has lost volume {volume} of the history of {cell}, which it closed itself");
                self.watch.violated(Violation::new("L1", message));
            }
        }
    }

    /// A file that is not what it must be, whatever its node believes, in a sentence.
    pub(super) fn unmended_volume(&self) -> Option<String> {
        self.nodes.keys().find_map(|id| {
            let volume = self.volumes(*id).into_iter().find(|volume| !self.is_whole_on(*id, volume))?;
            Some(format!("{id} has not noticed that {} is damaged", volume.file()))
        })
    }
}
