//! Log compaction must progress even if a cell is idle, halted or without a quorum, or a follower is stuck.

use std::time::Duration;

use stakehold_raft::{
    CellId, NodeId,
    host::{Halted, HostStatus},
};

use crate::{
    CELL,
    support::{Cluster, tally::Command},
};

/// Time limit for compaction.
const SHRINKS_WITHIN: Duration = Duration::from_secs(20);

#[tokio::test(start_paused = true)]
async fn an_idle_cell_does_not_keep_the_log_from_shrinking() {
    let mut config = Cluster::config(2, 3);
    config.segment_bytes = 256 << 10;
    config.reserve_bytes = 256 << 10;
    let mut cluster = Cluster::start(config).await;
    cluster.commit(CellId(1), Command::Add { reference: 1, n: 7 }).await;
    for reference in 0..1_500 {
        cluster.commit(CELL, Command::Add { reference, n: 1 }).await;
    }
    // No further command comes whose sync could write the purges.
    tokio::time::sleep(SHRINKS_WITHIN).await;
    for host in cluster.hosts.values() {
        let log = host.status().log;
        assert!(log.segments <= 5, "old segments are deleted: {log:?}");
    }
    for node in 1..=3 {
        cluster.crash(NodeId(node), 5).await;
    }
    for node in 1..=3 {
        cluster.boot(NodeId(node)).await;
    }
    cluster.commit(CellId(1), Command::Add { reference: 2, n: 1 }).await;
    cluster.settle().await;
    assert_eq!(cluster.total(), 1_500 + 8);
}

/// Commits one command per reference. With small segments and no compaction, a thousand fill dozens of segments.
pub async fn fill(cluster: &Cluster, cell: CellId, references: std::ops::Range<u64>) {
    for reference in references {
        cluster.commit(cell, Command::Add { reference, n: 1 }).await;
    }
}

async fn halt(cluster: &Cluster) -> Option<Halted> {
    let group = cluster.group(cluster.leader(CELL).await, CELL);
    assert!(group.propose(Command::Poison).expect("it is a command like any other").await.is_err());
    group.status().halted
}

/// Halts `CELL`, then loads another cell across `restarts` restarts. Asserts that at most `most` segments remain, and
/// that the halted cell keeps its entries.
async fn halt_and_shrink(cluster: &mut Cluster, restarts: u64, most: u64) {
    let halted = halt(cluster).await;
    for restart in 0..restarts {
        fill(cluster, CellId(1), restart * 1_000..(restart + 1) * 1_000).await;
        let is_compacted = |status: HostStatus| status.log.segments <= most && status.cells[&CELL].halted == halted;
        let what = format!("after {restart} restarts old segments are deleted, and it has all up to {halted:?}");
        cluster.within(SHRINKS_WITHIN, &what, |c| c.hosts.values().all(|host| is_compacted(host.status()))).await;
        for node in 1..=3 {
            cluster.crash(NodeId(node), restart).await;
        }
        for node in 1..=3 {
            cluster.boot(NodeId(node)).await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_cell_that_has_halted_does_not_keep_the_log_from_shrinking() {
    let mut config = Cluster::config(2, 3);
    (config.segment_bytes, config.reserve_bytes) = (256 << 10, 256 << 10);
    let mut cluster = Cluster::start(config).await;
    cluster.commit(CELL, Command::Add { reference: 1, n: 7 }).await;
    halt_and_shrink(&mut cluster, 3, 5).await;
}

#[tokio::test(start_paused = true)]
async fn a_halted_cell_with_several_segments_of_entries_does_not_block_compaction() {
    let mut config = Cluster::config(2, 3);
    (config.segment_bytes, config.reserve_bytes) = (32 << 10, 32 << 10);
    let mut cluster = Cluster::start(config).await;
    let group = cluster.group(cluster.leader(CELL).await, CELL);
    // Commands proposed together form one entry of about 5 KB.
    for together in 0..8 {
        let references = together * 1_000..(together + 1) * 1_000;
        let proposed = references.map(|reference| group.propose(Command::Add { reference, n: 7 }).expect("it leads"));
        for verdict in proposed.collect::<Vec<_>>() {
            verdict.await.expect("it leads");
        }
    }
    halt_and_shrink(&mut cluster, 2, 10).await;
}

#[tokio::test(start_paused = true)]
async fn the_log_grows_when_carry_forward_is_disabled() {
    let mut config = Cluster::config(2, 3);
    (config.segment_bytes, config.reserve_bytes) = (256 << 10, 256 << 10);
    config.carry_forward = false;
    let cluster = Cluster::start(config).await;
    cluster.commit(CELL, Command::Add { reference: 1, n: 7 }).await;
    halt(&cluster).await;
    fill(&cluster, CellId(1), 0..1_000).await;
    // The log must not shrink during this wait.
    tokio::time::sleep(SHRINKS_WITHIN).await;
    for host in cluster.hosts.values() {
        let log = host.status().log;
        assert!(log.segments > 5, "the halted cell's entries stay where they are: {log:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_cell_without_a_quorum_does_not_keep_the_log_from_shrinking() {
    let mut config = Cluster::config(8, 5);
    (config.segment_bytes, config.reserve_bytes) = (256 << 10, 256 << 10);
    let mut cluster = Cluster::start(config).await;
    cluster.commit(CELL, Command::Add { reference: 1, n: 1 }).await;
    let last = cluster.leader(CELL).await;
    let placement = cluster.config.placement();
    let gone: Vec<NodeId> = placement[&CELL].iter().copied().filter(|node| *node != last).collect();
    let survives =
        |nodes: &[NodeId]| nodes.contains(&last) && gone.iter().filter(|node| nodes.contains(node)).count() < 2;
    let (other, _) =
        placement.iter().find(|(_, nodes)| survives(nodes)).expect("a cell that has a quorum without them");

    // Create an uncommitted entry, which must be kept because it may still commit.
    cluster.board.cut(last, true);
    let orphan = cluster.group(last, CELL).propose(Command::Add { reference: 2, n: 1 }).expect("it does not know yet");
    let tail = |cluster: &Cluster| {
        let status = cluster.group(last, CELL).status();
        (status.last_log, status.last_log > status.committed)
    };
    cluster.within(Duration::from_millis(50), "it is in the log", |cluster| tail(cluster).1).await;
    for node in &gone {
        cluster.crash(*node, 1).await;
    }
    cluster.board.cut(last, false);
    let before = tail(&cluster);
    assert!(before.1, "there is something that is not committed");
    for restart in 0..2 {
        fill(&cluster, *other, restart * 1_000..(restart + 1) * 1_000).await;
        let what = format!("after {restart} restarts old segments are deleted");
        cluster.within(SHRINKS_WITHIN, &what, |cluster| cluster.hosts[&last].status().log.segments <= 5).await;
        cluster.crash(last, 5).await;
        cluster.boot(last).await;
        cluster.within(Duration::from_secs(1), "Raft reports the recovered log", |cluster| tail(cluster).0 > 0).await;
        assert_eq!(tail(&cluster), before, "after {restart} restarts nothing of it is lost");
    }
    drop(orphan);
    for node in gone {
        cluster.boot(node).await;
    }
    cluster.settle().await;
}

#[tokio::test(start_paused = true)]
async fn a_leader_keeps_committing_during_compaction_with_a_frozen_follower() {
    let mut config = Cluster::config(1, 3);
    (config.segment_bytes, config.reserve_bytes) = (16 << 10, 16 << 10);
    config.keep_log = 50;
    let cluster = Cluster::start(config).await;
    cluster.commit(CELL, Command::Add { reference: 0, n: 1 }).await;
    let leader = cluster.leader(CELL).await;
    let frozen = *cluster.hosts.keys().find(|node| **node != leader).unwrap();
    cluster.board.freeze(frozen, true);
    // Purging the entries that the follower lacks is deferred, and newer snapshots are taken meanwhile.
    for reference in 1..600 {
        cluster.commit(CELL, Command::Add { reference, n: 1 }).await;
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    assert_eq!(cluster.leader(CELL).await, leader, "nothing happened to it");
    cluster.board.freeze(frozen, false);
    cluster.settle().await;
    assert_eq!(cluster.group(frozen, CELL).read(|replica| replica.machine().total), 600);
}
