//! Log compaction. A group whose old entries pin log segments either takes a snapshot and purges them, or has them
//! carried forward to the end of the log.

use std::{sync::Weak, time::Duration};

use tokio::time::Instant;

use super::{Host, RaftGroup, local::Local};
use crate::{
    cell_set::CellSet, consensus::Engine, history::History, ids::CellId, machine::Machine, replica::Replica, seldom,
    timer, wal::WalStats,
};

impl<M: Machine> Local<M> {
    /// The group's engine, if a snapshot or purge would release any entries.
    fn can_compact(&self, cell: CellId) -> Option<&Engine> {
        let group = self.groups.get(&cell)?;
        group.engine().filter(|engine| engine.can_compact() && !group.read_cells(CellSet::holds_log))
    }

    /// Bytes of log entries in groups that cannot compact now.
    fn held_bytes(&self) -> u64 {
        let held = self.logs.iter().filter(|(cell, _)| self.can_compact(**cell).is_none());
        held.map(|(_, log)| log.bytes()).sum()
    }
}

impl<M: Machine> Host<M> {
    /// Number of sealed segments allowed before compaction starts.
    pub(super) fn segments_kept(&self, full: bool) -> usize {
        segments_kept(self.snapshots.bytes(), self.config.segment_bytes, full)
    }

    fn must_shrink(&self, log: &WalStats) -> bool {
        const CATCH_UP_FACTOR: usize = 2;
        log.full || log.mending || log.segments > (self.segments_kept(log.full) * CATCH_UP_FACTOR) as u64
    }

    /// Whether a snapshot is worth taking to move closed volumes from memory to disk. A machine can fill many of them
    /// with few log entries.
    fn holds_much_history(&self, group: &RaftGroup<M>) -> bool {
        const MIN_BYTES: u64 = 4 << 20;
        let unsaved = |replica: &Replica<M>| -> u64 {
            let volumes = replica.machine().history().into_iter().flat_map(History::unsaved);
            volumes.map(|(_, volume)| volume.len() as u64).sum()
        };
        let bytes: u64 = group.cells().map(|cell| group.read(cell, unsaved)).sum();
        bytes > MIN_BYTES && bytes > self.snapshots.bytes() / self.local().groups.len().max(1) as u64
    }

    /// Takes the snapshots one at a time, if it is this node's turn. All groups on all nodes need one at about the same
    /// moment, and together they would leave little CPU for commands.
    async fn snapshot_in_turn(&self, engines: Vec<&Engine>) {
        /// Each node may start in one of this many consecutive seconds.
        const TURNS: usize = 3;
        /// A slow snapshot delays the next, and the check for urgency, by at most twice this.
        const WAIT_MAX: Duration = Duration::from_secs(1);
        let turns = (self.view().storage.len() + 1).min(TURNS) as u64;
        if engines.is_empty() || !(self.world.clock.now_ms() / 1_000 + u64::from(self.node().0)).is_multiple_of(turns) {
            return;
        }
        for engine in engines {
            if self.must_shrink(&self.wal.stats()) {
                return;
            }
            let began = Instant::now();
            engine.snapshot_within(WAIT_MAX).await;
            timer::sleep(began.elapsed().min(WAIT_MAX)).await;
        }
    }
}

/// Number of sealed segments to allow, given the bytes in all snapshots and in one segment.
///
/// A snapshot's cost is proportional to its cell's state. Letting the log grow as large as the snapshots keeps the
/// amortised cost per command constant. The number is capped because start-up reads the whole log, and is minimal on a
/// full disk.
fn segments_kept(snapshots: u64, segment: u64, full: bool) -> usize {
    const MIN: u64 = 2;
    const MAX: u64 = 16;
    if full { MIN as usize } else { (snapshots / segment).clamp(MIN, MAX) as usize }
}

/// Whether to carry forward `held` bytes of entries that cannot be purged.
///
/// The log must be four times as large, so at most one byte is rewritten per three reclaimed. Retiring a corrupt
/// segment is worthwhile at any size. On a full disk the entries must fit in the preallocated space, which would
/// otherwise run out before a segment is freed and block all groups.
fn may_carry(held: u64, log: &WalStats, segment: u64) -> bool {
    let preallocated = if log.spares > 0 { segment } else { segment.saturating_sub(log.durable.offset) };
    (log.mending || 4 * held <= log.segments * segment) && (!log.full || 2 * held <= preallocated)
}

/// Periodically compacts the groups that pin old segments.
///
/// A group that has halted or has no quorum cannot compact. Its entries are carried forward in steps, so that it does
/// not pin everything written since. For followers that are receiving snapshots the log may grow to twice its usual
/// size, which suffices because snapshots transfer faster than entries arrive.
pub(super) async fn compact<M: Machine>(host: Weak<Host<M>>) {
    const INTERVAL: Duration = Duration::from_secs(1);
    loop {
        timer::sleep(INTERVAL).await;
        let Some(host) = host.upgrade() else { return };
        let local = host.local();
        for group in local.groups.values() {
            let Some(engine) = group.engine() else { continue };
            engine.forget_abandoned_snapshot(host.config.snapshot_stall);
            if seldom!("snapshot.early") {
                engine.compact(false).await;
            }
        }
        let log = host.wal.stats();
        let kept = host.segments_kept(log.full);
        let urgent = host.must_shrink(&log);
        let pinning = host.wal.pinning(kept);
        let segment = host.config.segment_bytes;
        let carries = host.config.carry_forward && !pinning.is_empty() && may_carry(local.held_bytes(), &log, segment);
        let mut staggered = Vec::new();
        for group in &pinning {
            let cell = CellId(*group);
            if let Some(engine) = local.can_compact(cell) {
                if !urgent && engine.needs_snapshot() {
                    staggered.push(engine);
                } else {
                    engine.compact(urgent).await;
                }
            } else if carries && let Some(stuck) = local.logs.get(&cell) {
                // This much fits in any segment. More could require an oversized one, on a disk that may be full.
                stuck.carry_forward(segment / 2);
            }
        }
        // Purge records are normally written with the next awaited record. There is none on an idle node, or on one
        // that refuses work because its disk is full.
        if !pinning.is_empty() {
            host.wal.write_out();
        }
        let others = local.groups.values().filter(|group| !log.full && !pinning.contains(&group.id().0));
        staggered.extend(
            others.filter(|group| host.holds_much_history(group)).filter_map(|group| local.can_compact(group.id())),
        );
        host.snapshot_in_turn(staggered).await;
    }
}

#[cfg(test)]
mod tests {
    use super::{WalStats, may_carry, segments_kept};
    use crate::wal::Position;

    #[test]
    fn entries_are_carried_once_they_are_a_quarter_of_the_log() {
        for (held, segments, may) in [(0, 0, true), (1_000, 3, false), (1_000, 4, true), (25_000, 99, false)] {
            let log = WalStats { segments, ..WalStats::default() };
            assert_eq!(may_carry(held, &log, 1_000), may, "{held} bytes in {segments} segments");
        }
    }

    #[test]
    fn any_amount_is_carried_out_of_a_corrupt_segment() {
        assert!(may_carry(1_000, &WalStats { segments: 2, mending: true, ..WalStats::default() }, 1_000));
    }

    #[test]
    fn on_a_full_disk_carried_entries_must_fit_the_preallocated_space() {
        let durable = Position { segment: 9, offset: 800 };
        for (held, spares, may) in [(500, 1, true), (501, 1, false), (100, 0, true), (101, 0, false)] {
            let log = WalStats { segments: 9, spares, durable, full: true, ..WalStats::default() };
            assert_eq!(may_carry(held, &log, 1_000), may, "{held} bytes and {spares} spare segments");
        }
    }

    #[test]
    fn the_log_may_grow_as_large_as_the_snapshots_within_bounds() {
        for (snapshots, kept) in [(0, 2), (1000, 2), (5000, 5), (16_999, 16), (1 << 40, 16)] {
            assert_eq!(segments_kept(snapshots, 1000, false), kept);
            assert_eq!(segments_kept(snapshots, 1000, true), 2);
        }
    }
}
