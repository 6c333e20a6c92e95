//! Checks that `RealDisk` issues the syncs that durability needs: of the file for its data, of the directory for its
//! name, and of the data before a rename. Killing a process cannot show this, because only a power failure loses the
//! page cache.
//!
//! The test interposes libc's file functions to record the calls. It cannot see direct system calls, such as
//! `fallocate`, which writes no data.

#![cfg(all(target_os = "linux", target_env = "gnu"))]

#[path = "syncs/interposed.rs"]
mod interposed;
#[path = "support/libc_own.rs"]
mod libc_own;

use std::{
    collections::BTreeSet,
    fs, io,
    path::{Path, PathBuf},
};

use bytes::Bytes;
use stakehold_raft::{disk::RealDisk, seam::Disk};

/// A change of a file or a directory.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Change {
    Written(PathBuf),
    /// All earlier changes to the path are durable.
    Synced(PathBuf),
    Renamed(PathBuf, PathBuf),
    /// A directory entry was added or removed.
    Named(PathBuf),
}

/// Paths with unsynced changes.
#[derive(Debug, Default)]
struct Dirty(BTreeSet<PathBuf>);

impl Dirty {
    fn directory_of(&mut self, path: &Path) {
        self.0.extend(path.parent().map(Path::to_owned));
    }

    fn follow(&mut self, changes: Vec<Change>) {
        for change in changes {
            match change {
                Change::Written(path) => {
                    self.0.insert(path);
                }
                Change::Synced(path) => {
                    self.0.remove(&path);
                }
                Change::Renamed(from, to) => {
                    assert!(!self.0.contains(&from), "{} gets its name before it is durable", to.display());
                    self.directory_of(&from);
                    self.directory_of(&to);
                }
                Change::Named(path) => {
                    self.0.remove(&path);
                    self.directory_of(&path);
                }
            }
        }
    }
}

struct Watched {
    root: PathBuf,
    disk: RealDisk,
    dirty: Dirty,
}

impl Watched {
    /// Runs `work` and returns the paths that are still dirty. It takes a closure because disk operations start when
    /// called, not when awaited.
    async fn dirty_after<F: Future<Output = io::Result<()>>>(
        &mut self,
        work: impl FnOnce(&RealDisk) -> F,
    ) -> Vec<String> {
        interposed::take();
        let syncs = self.disk.syncs();
        work(&self.disk).await.unwrap();
        let changes = interposed::take();
        assert!(!changes.is_empty(), "no libc call was recorded");
        let observed = changes.iter().filter(|change| matches!(change, Change::Synced(_))).count() as u64;
        assert_eq!(self.disk.syncs() - syncs, observed, "syncs are counted as they are done: {changes:?}");
        self.dirty.follow(changes);
        let shown = |path: &PathBuf| path.strip_prefix(&self.root).unwrap().to_string_lossy().into_owned();
        self.dirty.0.iter().map(shown).collect()
    }
}

#[tokio::test]
async fn durable_operations_sync_their_files_and_directories() {
    let dir = tempfile::tempdir().unwrap();
    let root = dir.path().canonicalize().unwrap();
    interposed::watch(&root);
    let disk = RealDisk::open(root.clone()).unwrap();
    let mut watched = Watched { root, disk, dirty: Dirty::default() };
    let nothing: [&str; 0] = [];
    let some = || Bytes::from_static(b"some bytes");
    // Two levels of new directories, and a file large enough to need several syncs.
    assert_eq!(watched.dirty_after(|disk| disk.create("wal/old/1.wal", 9 << 20)).await, nothing);
    assert_eq!(watched.dirty_after(|disk| disk.create("wal/2.wal", 4_096)).await, nothing);
    assert_eq!(watched.dirty_after(|disk| disk.create("wal/2.wal", 8_192)).await, nothing, "it grows");
    assert_eq!(watched.dirty_after(|disk| disk.write("wal/2.wal", 0, some(), true)).await, nothing);
    assert_eq!(watched.dirty_after(|disk| disk.write("wal/2.wal", 10, some(), false)).await, ["wal/2.wal"]);
    assert_eq!(
        watched.dirty_after(|disk| disk.write("wal/2.wal", 20, some(), true)).await,
        nothing,
        "what came before too"
    );
    assert_eq!(watched.dirty_after(|disk| disk.replace("super/block", some())).await, nothing);
    assert_eq!(watched.dirty_after(|disk| disk.replace("super/block", some())).await, nothing, "it was there");
    assert_eq!(watched.dirty_after(|disk| disk.create("snapshots/1.part", 0)).await, nothing);
    assert_eq!(
        watched.dirty_after(|disk| disk.write("snapshots/1.part", 4_096, some(), false)).await,
        ["snapshots/1.part"]
    );
    assert_eq!(watched.dirty_after(|disk| disk.write("snapshots/1.part", 0, some(), true)).await, nothing);
    assert_eq!(watched.dirty_after(|disk| disk.rename("snapshots/1.part", "snapshots/1.snap")).await, nothing);
    assert_eq!(
        watched.dirty_after(|disk| disk.rename("snapshots/1.snap", "super/1.snap")).await,
        nothing,
        "two directories"
    );
    assert_eq!(watched.dirty_after(|disk| disk.remove("super/1.snap")).await, nothing);
    let (old, new) = (watched.root.join("wal/2.wal"), watched.root.join("wal/3.wal"));
    let named_by_another = |disk: &RealDisk| {
        fs::rename(&old, &new).unwrap();
        disk.create("wal/3.wal", 0)
    };
    assert_eq!(watched.dirty_after(named_by_another).await, nothing, "create syncs an earlier rename");
}
