//! Keeps the log small: groups whose old entries keep its segments from being deleted make a snapshot and let go, or
//! have those entries written once more at its end.

use std::{sync::Weak, time::Duration};

use super::Host;
use crate::{consensus::Engine, ids::CellId, machine::Machine, mistake, seldom, timer, wal::WalStats};

impl<M: Machine> Host<M> {
    /// Sealed segments that may lie about before groups are asked to make a snapshot and let go.
    pub(super) fn segments_kept(&self, full: bool) -> usize {
        segments_kept(self.snapshots.bytes(), self.config.segment_bytes, full)
    }

    /// The cell's consensus, if a snapshot or a purge would let go of anything there.
    fn can_compact(&self, cell: CellId) -> Option<&Engine> {
        self.groups.get(&cell)?.engine().filter(|engine| engine.can_compact())
    }

    /// Bytes in the log that nobody can let go now.
    fn held_bytes(&self) -> u64 {
        let held = self.logs.iter().filter(|(cell, _)| self.can_compact(**cell).is_none());
        held.map(|(_, log)| log.bytes()).sum()
    }
}

/// By how large all snapshots and one segment are, in bytes, and whether the disk is full.
///
/// A snapshot costs as much as its cell holds, so the log is let grow until it is as large as the snapshots
/// that replace it: however much the cells hold, what snapshots cost a call stays what it was. But not without
/// end: a node that starts reads it all. And not on a full disk.
fn segments_kept(snapshots: u64, segment: u64, full: bool) -> usize {
    const LEAST: u64 = 2;
    const MOST: u64 = 16;
    if full { LEAST as usize } else { (snapshots / segment).clamp(LEAST, MOST) as usize }
}

/// Whether the log is large enough to have written once more at its end what nobody can let go. When it is four times
/// as large, it grows no further: to make room for three bytes of others, one is written again. On a full disk all of
/// it must fit in what is prepared: else that is used up before an old segment is given back, and everybody waits.
/// To get rid of a damaged segment is worth it however small the log is.
fn may_carry(held: u64, log: &WalStats, segment: u64) -> bool {
    let prepared = if log.spares > 0 { segment } else { segment.saturating_sub(log.durable.offset) };
    (log.mending || 4 * held <= log.segments * segment) && (!log.full || 2 * held <= prepared)
}

/// Groups whose old entries keep segments of the log from being deleted make a snapshot and let go. Those that
/// cannot, because they have halted or have no quorum, must not keep what all others wrote since: their entries
/// are taken along, part by part. While followers are sent snapshots the log may grow by as much again: they travel
/// faster than entries come.
pub(super) async fn compact<M: Machine>(host: Weak<Host<M>>) {
    const EVERY: Duration = Duration::from_secs(1);
    const FOR_FOLLOWERS: usize = 2;
    loop {
        timer::sleep(EVERY).await;
        let Some(host) = host.upgrade() else { return };
        for group in host.groups.values() {
            let Some(engine) = group.engine() else { continue };
            engine.forget_abandoned_snapshot(host.config.snapshot_stall);
            if seldom!("snapshot.early") {
                engine.compact(false).await;
            }
        }
        let log = host.wal.stats();
        let kept = host.segments_kept(log.full);
        let urgent = log.full || log.mending || log.segments > (kept * FOR_FOLLOWERS) as u64;
        let pinning = host.wal.pinning(kept);
        let segment = host.config.segment_bytes;
        let carries = host.config.carry_forward && !pinning.is_empty() && may_carry(host.held_bytes(), &log, segment);
        for group in pinning.iter().filter(|_| !mistake!("log.never_compacted")) {
            let cell = CellId(*group);
            if let Some(engine) = host.can_compact(cell) {
                engine.compact(urgent).await;
            } else if carries && let Some(stuck) = host.logs.get(&cell) {
                // So much finds room in any segment. For more a larger one would have to be made, on a disk that may
                // be full.
                stuck.carry_forward(segment / 2);
            }
        }
        // That something was let go is written with what somebody waits for. On a node that has nothing to do,
        // or that takes nothing in because its disk is full, nobody does.
        if !pinning.is_empty() && !mistake!("log.purge_waits_for_company") {
            host.wal.write_out();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{WalStats, may_carry, segments_kept};
    use crate::wal::Position;

    #[test]
    fn what_nobody_can_let_go_is_taken_along_once_it_is_little_beside_the_log() {
        for (held, segments, may) in [(0, 0, true), (1_000, 3, false), (1_000, 4, true), (25_000, 99, false)] {
            let log = WalStats { segments, ..WalStats::default() };
            assert_eq!(may_carry(held, &log, 1_000), may, "{held} bytes in {segments} segments");
        }
    }

    #[test]
    fn out_of_a_damaged_segment_it_is_taken_however_much_it_is() {
        assert!(may_carry(1_000, &WalStats { segments: 2, mending: true, ..WalStats::default() }, 1_000));
    }

    #[test]
    fn on_a_full_disk_nothing_is_taken_along_that_what_is_prepared_has_no_room_for() {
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
