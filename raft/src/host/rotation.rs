//! Key rotation: rewrites the files that are under an older encryption key, or in the clear.
//!
//! The files are the only state, so a rotation continues after a crash. Nothing is rewritten on a full disk. Keys
//! change only at start-up, so both tasks end once no file is left.

use std::{sync::Weak, time::Duration};

use super::{Host, volumes::PAUSE_PER_BYTE};
use crate::{
    ids::CellId,
    machine::Machine,
    seal::{Key, KeyUsage},
    timer,
};

/// Time for the log to find out whether its disk is full.
const FIRST_PAUSE: Duration = Duration::from_millis(200);
const INTERVAL: Duration = Duration::from_secs(1);
/// The longest that one snapshot delays the next group's.
const SNAPSHOT_WAIT_MAX: Duration = Duration::from_secs(10);
const SNAPSHOT_CHECK_INTERVAL: Duration = Duration::from_millis(50);

impl<M: Machine> Host<M> {
    /// Counts this node's files by the key that they need.
    pub fn key_usage(&self) -> KeyUsage {
        let mut usage = KeyUsage { current: self.config.keys.current().map(Key::id), ..KeyUsage::default() };
        for (key, count) in self.wal.segments_by_key() {
            usage.files.entry(key).or_default().segments = count;
        }
        for (_, key) in self.snapshots.keys() {
            usage.files.entry(key).or_default().snapshots += 1;
        }
        for (key, count) in self.archive.volumes_by_key() {
            usage.files.entry(key).or_default().volumes = count;
        }
        usage
    }

    fn has_outdated_snapshot(&self, group: CellId) -> bool {
        let current = self.config.keys.current().map(Key::id);
        self.snapshots.keys().iter().any(|(of, key)| *of == group.0 && *key != current)
    }

    /// Rewrites the cell's outdated volumes in `from..before`, at the rate of a scrub.
    async fn rotate_range(&self, cell: CellId, mut from: u32, before: u32) {
        while let Some(volume) = self.archive.first_outdated(cell.0, from).filter(|volume| *volume < before) {
            from = volume + 1;
            // A damaged one is replaced when it is fetched.
            if self.archive.has(cell.0, volume)
                && let Some(body) = self.volume(cell, volume).await
            {
                let pause = PAUSE_PER_BYTE * body.len() as u32;
                if self.disk_is_full() || !self.store_volume(cell, volume, body).await {
                    return;
                }
                timer::sleep(pause).await;
            }
        }
    }
}

/// Retires the log's old segments, which [compaction](super::compact) then frees without hurrying followers or a
/// backup. Takes new snapshots one at a time; a halted replica cannot.
pub(super) async fn rotate_log_and_snapshots<M: Machine>(host: Weak<Host<M>>) {
    let (mut pause, mut has_begun) = (FIRST_PAUSE, false);
    loop {
        timer::sleep(std::mem::replace(&mut pause, INTERVAL)).await;
        let Some(host) = host.upgrade() else { return };
        let files = host.key_usage().pending();
        if files == 0 {
            return tracing::info!("all files are encrypted with the current key");
        }
        if !std::mem::replace(&mut has_begun, true) {
            tracing::info!(files, "rewriting files under the current encryption key");
        }
        host.wal.rotate_key();
        for (id, group) in &host.local().groups {
            if let Some(engine) = group.engine().filter(|_| !group.is_halted() && !host.disk_is_full())
                && host.has_outdated_snapshot(*id)
            {
                engine.make_snapshot().await;
                // Raft reports no progress for a snapshot at the index of the previous one.
                let written = async {
                    while host.has_outdated_snapshot(*id) {
                        timer::sleep(SNAPSHOT_CHECK_INTERVAL).await;
                    }
                };
                let _ = timer::timeout(SNAPSHOT_WAIT_MAX, written).await;
            }
        }
    }
}

/// A task of its own, because a large archive takes hours.
pub(super) async fn rotate_volumes<M: Machine>(host: Weak<Host<M>>) {
    let mut pause = FIRST_PAUSE;
    loop {
        timer::sleep(std::mem::replace(&mut pause, INTERVAL)).await;
        let Some(host) = host.upgrade().filter(|host| host.key_usage().pending() > 0) else { return };
        for (cell, group) in &host.local().held {
            let ranges: Vec<_> = group
                .read(|replica| replica.histories().iter().map(|history| (history.first, history.closed())).collect());
            for (first, closed) in ranges {
                host.rotate_range(*cell, first, closed).await;
            }
        }
    }
}

/// Retires the whole log at intervals, so that even a quiet group takes a snapshot and drops what its state has erased.
pub(super) async fn renew_log<M: Machine>(host: Weak<Host<M>>, every: Duration) {
    // Sooner after a start, or a node that restarts often would never get there.
    let mut pause = every / 12;
    loop {
        timer::sleep(pause).await;
        let Some(host) = host.upgrade() else { return };
        pause = if host.wal.retire_all() { every } else { INTERVAL };
    }
}
