//! The log shrinks, whatever a cell or a follower is kept from doing.

use std::time::Duration;

use stakehold_raft::{
    CellId, NodeId,
    host::{Halted, HostStatus},
};

use crate::{
    CELL,
    support::{Cluster, tally::Command},
};

/// A log that can shrink has done so by then.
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
    // A purge has no sync of its own: it is done with whatever is written next.
    for reference in 1_500..1_510 {
        tokio::time::sleep(Duration::from_secs(2)).await;
        cluster.commit(CELL, Command::Add { reference, n: 1 }).await;
    }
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
    assert_eq!(cluster.total(), 1_510 + 8);
}

/// Small segments, and so many commands that a log which lets nothing go has dozens of them.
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

/// Halts the cell. However much another one writes in so many lives of the nodes, no more than `most` segments stay, and
/// the halted one keeps all up to there.
async fn halt_and_shrink(cluster: &mut Cluster, lives: u64, most: u64) {
    let halted = halt(cluster).await;
    for life in 0..lives {
        fill(cluster, CellId(1), life * 1_000..(life + 1) * 1_000).await;
        let is_well = |status: HostStatus| status.log.segments <= most && status.cells[&CELL].halted == halted;
        let what = format!("in life {life} old segments are deleted, and it has all up to {halted:?}");
        cluster.within(SHRINKS_WITHIN, &what, |c| c.hosts.values().all(|host| is_well(host.status()))).await;
        for node in 1..=3 {
            cluster.crash(NodeId(node), life).await;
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
async fn a_cell_that_has_halted_with_more_than_a_segment_holds_does_not_either() {
    let mut config = Cluster::config(2, 3);
    (config.segment_bytes, config.reserve_bytes) = (32 << 10, 32 << 10);
    let mut cluster = Cluster::start(config).await;
    let group = cluster.group(cluster.leader(CELL).await, CELL);
    // What is proposed together is one entry, of some 5 KB.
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
async fn a_log_that_an_older_program_may_have_to_read_grows_rather_than_carry_entries_forward() {
    let mut config = Cluster::config(2, 3);
    (config.segment_bytes, config.reserve_bytes) = (256 << 10, 256 << 10);
    config.carry_forward = false;
    let cluster = Cluster::start(config).await;
    cluster.commit(CELL, Command::Add { reference: 1, n: 7 }).await;
    halt(&cluster).await;
    fill(&cluster, CellId(1), 0..1_000).await;
    // Nothing is to happen in that time.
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
    let lives = |nodes: &[NodeId]| nodes.contains(&last) && gone.iter().filter(|node| nodes.contains(node)).count() < 2;
    let (other, _) = placement.iter().find(|(_, nodes)| lives(nodes)).expect("a cell that has a quorum without them");

    // What was never committed, and may be yet.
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
    for life in 0..2 {
        fill(&cluster, *other, life * 1_000..(life + 1) * 1_000).await;
        let what = format!("in life {life} old segments are deleted");
        cluster.within(SHRINKS_WITHIN, &what, |cluster| cluster.hosts[&last].status().log.segments <= 5).await;
        cluster.crash(last, 5).await;
        cluster.boot(last).await;
        cluster.within(Duration::from_secs(1), "its core says what it has found", |cluster| tail(cluster).0 > 0).await;
        assert_eq!(tail(&cluster), before, "in life {life} nothing of it is lost");
    }
    drop(orphan);
    for node in gone {
        cluster.boot(node).await;
    }
    cluster.settle().await;
}

#[tokio::test(start_paused = true)]
async fn a_leader_goes_on_while_a_follower_is_frozen_and_the_log_is_to_shrink() {
    let mut config = Cluster::config(1, 3);
    (config.segment_bytes, config.reserve_bytes) = (16 << 10, 16 << 10);
    config.keep_log = 50;
    let cluster = Cluster::start(config).await;
    cluster.commit(CELL, Command::Add { reference: 0, n: 1 }).await;
    let leader = cluster.leader(CELL).await;
    let frozen = *cluster.hosts.keys().find(|node| **node != leader).unwrap();
    cluster.board.freeze(frozen, true);
    // What it lacks is not purged at once when that is asked for, and until it is there are newer snapshots.
    for reference in 1..600 {
        cluster.commit(CELL, Command::Add { reference, n: 1 }).await;
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    assert_eq!(cluster.leader(CELL).await, leader, "nothing happened to it");
    cluster.board.freeze(frozen, false);
    cluster.settle().await;
    assert_eq!(cluster.group(frozen, CELL).read(|replica| replica.machine().total), 600);
}
