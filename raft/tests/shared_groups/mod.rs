//! Cells that share a Raft group.

use std::{collections::BTreeSet, time::Duration};

use futures::future::join_all;
use stakehold_raft::{CellId, HostConfig, NodeId, seam::Clock};

use crate::{
    CELL,
    compaction::fill,
    support::{
        Cluster,
        tally::{Command, Effect, Verdict},
    },
};

fn config(cells: u16, groups: u16, nodes: u16) -> HostConfig {
    HostConfig { groups: Some(groups), ..Cluster::config(cells, nodes) }
}

#[tokio::test(start_paused = true)]
async fn one_entry_answers_several_cells_and_delivers_their_messages() {
    let cluster = Cluster::start(config(4, 1, 3)).await;
    let leader = cluster.leader(CELL).await;
    let cell = |id| cluster.group(leader, CellId(id));
    let (before, mut effects) = (cell(0).status().applied, cell(2).subscribe());
    let moves = [(3, 1), (1, 20), (3, 300), (0, 4_000)]
        .map(|(from, n)| cell(from).propose(Command::Move { reference: n as u64, to: CellId(2), n }).unwrap());
    assert_eq!(join_all(moves).await, [-1, -20, -301, -4_000].map(|total| Ok(Verdict::Done { total })));
    let received = effects.next().await.unwrap();
    assert_eq!(received.index, before + 1);
    assert_eq!(*received.effects, [4_000, 4_020, 4_021, 4_321].map(Effect::Total));
    assert_eq!(cell(3).read(|replica| replica.streams()[&CellId(2)]), (2, 2, 0));
}

#[tokio::test(start_paused = true)]
async fn messages_arrive_once_through_crashes_and_a_lost_disk() {
    let mut cluster = Cluster::start(config(8, 3, 4)).await;
    for round in 0..210u16 {
        let moves = (0..8).map(|from| {
            let to = CellId((from + 1 + round % 7) % 8);
            cluster.commit(CellId(from), Command::Move { reference: round.into(), to, n: i64::from(from) + 1 })
        });
        join_all(moves).await;
        let leader = cluster.leader(CellId(round % 8)).await;
        if round == 200 {
            cluster.config.found = false;
            cluster.wipe(leader).await;
        } else if round % 60 == 59 {
            cluster.crash(leader, round.into()).await;
            cluster.boot(leader).await;
        }
    }
    cluster.settle().await;
    assert_eq!(cluster.total(), 0);
    for cell in cluster.hosts.values().flat_map(|host| host.cells()) {
        assert_eq!(cell.read(|replica| replica.machine().received.values().copied().collect::<Vec<_>>()), [30; 7]);
    }
}

#[tokio::test(start_paused = true)]
async fn each_cell_fires_its_own_deadlines() {
    let cluster = Cluster::start(config(4, 1, 3)).await;
    cluster.leader(CELL).await;
    let now = cluster.clock.now_ms();
    for (cell, after) in [(1, 900), (2, 500), (3, 500)] {
        cluster.commit(CellId(cell), Command::AddAt { due: now + after }).await;
    }
    for fired in [2, 3] {
        cluster.until("the deadlines fire", |cluster| cluster.total() == fired).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_failed_assertion_halts_its_group_and_no_other() {
    let cluster = Cluster::start(config(4, 2, 3)).await;
    let leader = cluster.leader(CellId(2)).await;
    assert!(cluster.group(leader, CellId(2)).propose(Command::Poison).unwrap().await.is_err());
    assert_eq!([0, 1, 2, 3].map(|cell| cluster.group(leader, CellId(cell)).is_halted()), [true, false, true, false]);
    assert_eq!(cluster.commit(CellId(3), Command::Add { reference: 1, n: 5 }).await, Verdict::Done { total: 5 });
}

#[tokio::test(start_paused = true)]
async fn nodes_take_their_snapshots_in_different_seconds() {
    let cluster = Cluster::start(HostConfig { snapshot_every: 1_000_000, ..config(4, 1, 3) }).await;
    // Enough for compaction, but not for urgency.
    for reference in (0..).step_by(10).take_while(|_| cluster.hosts.values().any(|host| host.status().log.segments < 4))
    {
        fill(&cluster, CELL, reference..reference + 10).await;
    }
    let mut counts = BTreeSet::new();
    for _ in 0..10 {
        counts.insert((1..=3).filter(|node| cluster.group(NodeId(*node), CELL).status().snapshot > 0).count());
        tokio::time::sleep(Duration::from_millis(500)).await;
    }
    assert!(counts.is_superset(&[1, 2, 3].into()), "{counts:?}");
}
