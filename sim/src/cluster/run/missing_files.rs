//! Files that are missing when a node starts.
//!
//! An unmounted directory loses no data and may affect all nodes at once. A node that needs it must refuse to start and
//! delete nothing; the directory is then mounted, and no oracle is relaxed. Files lost permanently, as to `fsck` or a
//! manual clean-up, must be detected and restored from peers.

use std::collections::BTreeMap;

use stakehold_raft::{NodeId, disk::MemDisk};

use super::Run;
use crate::{cluster::node::End, disk::damage, rng::Rng};

const LOG: &str = "wal/";
const SNAPSHOTS: &str = "snapshots/";
const HISTORIES: &str = "archive/";
/// Bytes of a log without segments: its superblock and its mark.
const EMPTY_LOG: u64 = 16 << 10;

/// The folder that a node starts without, and what is in it.
pub(super) type Unmounted = BTreeMap<NodeId, (&'static str, MemDisk)>;

impl Run {
    /// The disk of a node that is down, unless a folder is missing from it already.
    pub(super) fn disk_at_rest(&self, id: NodeId) -> Option<MemDisk> {
        let node = self.nodes.get(&id).filter(|node| node.life.is_none() && !self.unmounted.contains_key(&id))?;
        Some(node.disk.clone())
    }

    /// The node has no log, here or unmounted, and its whole disk is too small for an empty one.
    pub(super) fn cannot_begin_a_log(&self, id: NodeId) -> bool {
        !self.unmounted.contains_key(&id) && self.nodes[&id].least_capacity.is_some_and(|bytes| bytes < EMPTY_LOG)
    }

    pub(super) fn unmount(&mut self, id: NodeId, snapshots: bool) {
        let Some(disk) = self.disk_at_rest(id) else { return };
        // Before the first snapshot, a directory without its log is an empty one: that is a wipe.
        if disk.names().iter().any(|name| name.ends_with(".snap")) {
            let folder = if snapshots { SNAPSHOTS } else { LOG };
            self.unmounted.insert(id, (folder, disk.take(|name| name.starts_with(folder))));
        }
    }

    /// Mounts what a node has asked for as it ended, if that is to be had. It covers what was written in its place.
    pub(super) fn mount(&mut self, id: NodeId, end: &End) -> bool {
        if matches!(end, End::NoStart(reason) if reason.contains("mount or restore it"))
            && let Some((folder, files)) = self.unmounted.remove(&id)
        {
            let disk = &self.nodes[&id].disk;
            disk.take(|name| name.starts_with(folder));
            disk.put_back(&files);
            self.watch.note("mount", Some(id), &[], || folder.to_owned());
            return true;
        }
        false
    }

    /// A folder is gone, or a file, or the end of one. Which, `place` decides.
    pub(super) fn lose_files(&mut self, id: NodeId, place: u64) {
        let Some(disk) = self.disk_at_rest(id) else { return };
        let mut dice = Rng::new(place);
        let mut names = disk.names();
        let mut folders = vec![LOG, SNAPSHOTS, HISTORIES];
        folders.retain(|folder| names.iter().any(|name| name.starts_with(folder)));
        if folders.is_empty() {
            return;
        }
        let folder = *dice.pick(&folders);
        names.retain(|name| name.starts_with(folder));
        let whole_folder = dice.percent(25);
        let harms = self.harms.entry(id).or_default();
        if !whole_folder {
            names = vec![dice.pick(&names).clone()];
            if harms.would_hide_harm_to(&names[0]) {
                return;
            }
        }
        for name in names {
            let gone = if whole_folder {
                disk.take(|other| other == name);
                name.clone()
            } else {
                damage::lose_file(&disk, &mut dice, &name)
            };
            self.watch.note("gone", Some(id), &[], || gone);
            harms.note(&disk, &name);
        }
        harms.log_files_lost |= folder == LOG;
        self.harmed(id, folder != LOG);
    }
}
