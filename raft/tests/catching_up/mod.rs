//! A slow or halted follower must not delay its cell. All time here is virtual.

use std::time::Duration;

use stakehold_raft::{NodeId, disk::Faults, host::HostConfig};
use tokio::time::{Instant, interval, sleep};

use crate::{
    CELL,
    compaction::fill,
    support::{Cluster, tally::Command},
};

const READ: Duration = Duration::from_secs(2);
/// Short enough that many snapshots become due while one is being read.
const BETWEEN_COMMANDS: Duration = Duration::from_millis(20);
/// Far longer than a leader retains entries for a silent follower, or waits to hand over to the preferred leader.
const LONG: Duration = Duration::from_secs(20);

/// Returns a cluster and a lagging follower that has just restarted.
async fn with_a_straggler(segment_bytes: u64) -> (Cluster, NodeId) {
    let mut cluster = Cluster::start(HostConfig { segment_bytes, ..Cluster::config(1, 3) }).await;
    fill(&cluster, CELL, 0..1).await;
    let leader = cluster.preferred_leader(CELL).await;
    let away = *cluster.hosts.keys().find(|node| **node != leader).unwrap();
    cluster.crash(away, 3).await;
    // The follower is down for a long time, both before and after it falls far behind.
    for references in [1..2, 2..300] {
        fill(&cluster, CELL, references).await;
        sleep(LONG).await;
    }
    cluster.disks[&leader].delay_reads((READ, READ));
    cluster.boot(away).await;
    (cluster, away)
}

/// Commits commands for 20 s and returns the highest latency.
async fn steady_load(cluster: &Cluster) -> Duration {
    let (mut pace, mut longest) = (interval(BETWEEN_COMMANDS), Duration::ZERO);
    for reference in 1_000..2_000 {
        pace.tick().await;
        let asked = Instant::now();
        cluster.commit(CELL, Command::Add { reference, n: 1 }).await;
        longest = longest.max(asked.elapsed());
    }
    longest
}

#[tokio::test(start_paused = true)]
async fn commits_do_not_wait_for_a_slow_snapshot_read() {
    let (cluster, _) = with_a_straggler(1 << 20).await;
    let longest = steady_load(&cluster).await;
    assert!(longest < READ, "a verdict took {longest:?}");
    cluster.settle().await;
    assert!(cluster.hosts.values().all(|host| host.damage_found() == 0));
}

#[tokio::test(start_paused = true)]
async fn the_leader_retains_its_log_during_a_snapshot_transfer() {
    let (cluster, away) = with_a_straggler(16 << 20).await;
    let install = Duration::from_millis(30);
    cluster.disks[&away].set_faults(Faults { sync_delay: (install, install), ..Faults::default() });
    steady_load(&cluster).await;
    let lag = cluster.group(cluster.leader(CELL).await, CELL).status().lag[&away];
    assert!(lag < cluster.config.snapshot_every, "it is {lag} entries behind");
    cluster.settle().await;
}

#[tokio::test(start_paused = true)]
async fn a_quiet_cell_is_not_handed_back_to_a_replica_that_has_halted() {
    let cluster = Cluster::start(Cluster::config(1, 3)).await;
    fill(&cluster, CELL, 0..1).await;
    let preferred = cluster.preferred_leader(CELL).await;
    assert!(cluster.group(preferred, CELL).propose(Command::PoisonOn(preferred)).unwrap().await.is_err());
    let term = async || cluster.group(cluster.leader(CELL).await, CELL).status().term;
    fill(&cluster, CELL, 1..2).await;
    let before = term().await;
    // No election may occur during these waits.
    sleep(LONG).await;
    fill(&cluster, CELL, 2..3).await;
    sleep(LONG).await;
    assert_eq!(term().await, before, "there were elections");
}
