//! Start-ups that detect data loss, and are then interrupted or followed by another loss. All time here is virtual.

use std::time::Duration;

use stakehold_raft::{
    Host, NodeId,
    disk::{Faults, MemDisk},
    seam::Clock,
};
use tokio::time::timeout;

use crate::{
    CELL,
    compaction::fill,
    support::{Cluster, tally::Tally},
};

const NODE: NodeId = NodeId(2);
const SYNC: Duration = Duration::from_millis(2);

fn snapshot_files(disk: &MemDisk) -> Vec<String> {
    disk.names().into_iter().filter(|name| name.starts_with("snapshots/")).collect()
}

/// A stopped cluster in which one node's only snapshot is corrupt, and the entries that it covers are purged.
async fn with_a_damaged_snapshot() -> Cluster {
    let mut cluster = Cluster::start(Cluster::config(1, 3)).await;
    fill(&cluster, CELL, 0..400).await;
    cluster.settle().await;
    for node in 1..=3 {
        cluster.crash(NodeId(node), 1).await;
    }
    let disk = &cluster.disks[&NODE];
    snapshot_files(disk).iter().for_each(|name| assert!(disk.flip(name, 60, 1)));
    cluster
}

#[tokio::test(start_paused = true)]
async fn a_node_restarts_after_a_crash_at_any_point_in_discarding_its_last_snapshot() {
    let mut cluster = with_a_damaged_snapshot().await;
    let damaged = cluster.disks[&NODE].copy();
    for syncs in 0.. {
        let disk = damaged.copy();
        disk.set_faults(Faults { sync_delay: (SYNC, SYNC), ..Faults::default() });
        cluster.disks.insert(NODE, disk.clone());
        let start = Host::start(cluster.world(NODE), cluster.config.clone(), |_| Tally::default());
        if let Ok(started) = timeout(SYNC * syncs + SYNC / 2, start).await {
            assert!(started.is_ok() && syncs > 2, "after {syncs} syncs");
            break;
        }
        disk.kill();
        for seed in 0..4 {
            cluster.disks.insert(NODE, disk.copy());
            cluster.disks[&NODE].crash(seed);
            cluster.boot(NODE).await;
            assert!(cluster.group(NODE, CELL).raft_id().incarnation() > 0, "after {syncs} syncs");
            assert_eq!(snapshot_files(&cluster.disks[&NODE]), [""; 0], "after {syncs} syncs");
            cluster.crash(NODE, 0).await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn no_incarnation_is_ahead_of_the_clock_however_soon_a_replica_is_lost_again() {
    let mut cluster = with_a_damaged_snapshot().await;
    let mut last = 0;
    for _ in 0..3 {
        cluster.boot(NODE).await;
        let incarnation = u64::from(cluster.group(NODE, CELL).raft_id().incarnation());
        assert!((last + 1..=cluster.clock.now_ms() / 1_000).contains(&incarnation), "{incarnation} after {last}");
        last = incarnation;
        cluster.crash(NODE, 0).await;
        // Truncate the segment after its last batch. The incarnation note survives, but later records may be lost.
        let disk = &cluster.disks[&NODE];
        let end = |name: String| Some((disk.contents(&name)?.iter().rposition(|byte| *byte != 0)?, name));
        let segments = disk.names().into_iter().filter(|name| name.ends_with(".wal"));
        let (end, newest) = segments.filter_map(end).next_back().expect("there are records");
        disk.shorten(&newest, (end + 1).next_multiple_of(4_096));
    }
}
