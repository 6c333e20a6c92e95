//! Decides when a node may exit or refuse to start.
//!
//! Disk damage alone is no reason: a node with peers must discard damaged data and recover unaided, however often it
//! crashes meanwhile. It may require an operator only if it cannot tell data loss from an unmounted volume or another
//! node's disk, or has no space to recreate its log files. It may exit on a failing disk if it reports the disk's
//! error.

use std::collections::BTreeSet;

use stakehold_raft::{NodeId, disk::MemDisk};

use super::Run;
use crate::{cluster::node::End, oracles::Violation};

/// So begin the errors that a [`MemDisk`] is made to return.
const DISK_ERROR: &str = "injected: ";

/// What was done to a node's disk since it last got through a start.
#[derive(Debug, Default)]
pub(super) struct Harms {
    /// Those that were changed, shortened or removed.
    files: BTreeSet<String>,
    /// Files of the log were lost, and perhaps all that held anything.
    pub log_files_lost: bool,
    /// No snapshot was left.
    snapshots_lost: bool,
}

impl Harms {
    /// This file has just been harmed.
    pub fn note(&mut self, disk: &MemDisk, file: &str) {
        let has_snapshots = disk.names().iter().any(|name| name.ends_with(".snap"));
        self.snapshots_lost |= file.starts_with("snapshots/") && !has_snapshots;
        self.files.insert(file.to_owned());
    }

    /// Whether this file is to be spared. No log can notice that its end is gone together with the mark that told of
    /// it: that is an old copy of the disk, which a cluster survives only [at times](super::backups).
    pub fn would_hide_harm_to(&self, file: &str) -> bool {
        let hides = |mark: &str, segment: &str| mark == "wal/mark" && segment.ends_with(".wal");
        self.files.iter().any(|other| hides(file, other) || hides(other, file))
    }

    fn excuse(&self, reason: &str) -> bool {
        let no_room_for = |file: &String| reason.contains(&format!("{file}: no storage space"));
        // No log is run without its small files.
        self.log_files_lost && self.files.iter().any(no_room_for)
            || self.files.contains("wal/superblock") && reason.contains("superblock is damaged or missing")
            || self.log_files_lost && reason.contains("the whole log is missing")
            || self.snapshots_lost && reason.contains("every snapshot is missing")
    }
}

impl Run {
    /// Every node starts and goes on, unless it has an excuse. A disk that is full only makes it wait, if it has a log
    /// or room to begin one.
    pub(super) fn look_at_start(&self, id: NodeId, end: &End) {
        let (what, reason) = match end {
            End::NoStart(reason) if self.cannot_begin_a_log(id) && reason.contains("no storage space") => return,
            End::NoStart(reason) => ("does not start", reason),
            End::Fate(reason) => ("ends itself", reason),
            End::Panic(_) | End::Drained(_) => return,
        };
        let node = &self.nodes[&id];
        let harmed = node.disk_harmed || node.log_harmed;
        if node.disk_fails && reason.contains(DISK_ERROR)
            || self.names_what_has_rotted(reason)
            || self.has_lost_the_only_replica()
            || self.harms.get(&id).is_some_and(|harms| harms.excuse(reason))
        {
            return;
        }
        let but = match node.capacity {
            _ if node.disk_fails || harmed && self.is_one_node() => " that it names",
            _ if harmed => " that its peers cannot make up for",
            Some(_) => " but that it is full",
            None => "",
        };
        let message = format!("{id} {what}, and nothing is wrong with its disk{but}: {reason}");
        self.watch.violated(Violation::new("Raft", message));
    }
}
