//! Members and replicas change while commands flow, in virtual time.

mod rig;

use std::{collections::BTreeSet, sync::atomic::Ordering::Relaxed, time::Duration};

use stakehold_raft::{
    CellId, HostConfig, NodeId,
    disk::MemDisk,
    meta::MetaOr,
    topology::{Change, NodeRole, NodeState, SettingsChange},
};
use tokio::time::sleep;

use self::rig::Rig;
use crate::support::tally::Command;

/// Waits until nothing is left to move. With a seed, cuts the power of one node after another meanwhile.
async fn settle(rig: &mut Rig, seed: Option<u64>) {
    for crash in (0..40).map_while(|crash| Some(seed? * 100 + crash)) {
        let random = u64::from_le_bytes(*blake3::hash(&crash.to_le_bytes()).as_bytes().first_chunk().unwrap());
        sleep(Duration::from_millis(random % 2_500)).await;
        if rig.is_settled() {
            break;
        }
        let running = rig.running();
        let node = running[(random >> 16) as usize % running.len()];
        rig.crash(node, random).await;
        sleep(Duration::from_millis((random >> 32) % 1_500)).await;
        rig.boot(node).await;
    }
    rig.until("nothing is left to move", Rig::is_settled).await;
}

async fn grow_and_shrink(seed: Option<u64>) {
    let mut rig = Rig::found(Rig::config(8, 1, 1)).await;
    let load = rig.load();
    for _ in 0..2 {
        rig.join(NodeRole::Storage).await;
        rig.join(NodeRole::Storage).await;
        settle(&mut rig, seed).await;
        assert_eq!(rig.topology().groups.len(), rig.running().len() + 1, "a group per node, and the meta cell");
    }
    rig.join(NodeRole::Storage).await;
    for node in 1..=3 {
        rig.change(Change::Decommission(NodeId(node))).await;
    }
    settle(&mut rig, seed).await;
    rig.until("the removed nodes know it", |rig| {
        (1..=3).all(|node| rig.host(NodeId(node)).state() == NodeState::Removed)
    })
    .await;
    for node in 1..=3 {
        rig.crash(NodeId(node), 0).await;
    }
    rig.audit(load).await;
}

#[tokio::test(start_paused = true)]
async fn one_node_grows_to_six_and_the_first_three_leave() {
    grow_and_shrink(None).await;
}

#[tokio::test(start_paused = true)]
async fn moves_and_splits_survive_power_losses() {
    for seed in 1..=3 {
        eprintln!("seed {seed}");
        grow_and_shrink(Some(seed)).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_replica_that_moved_away_leaves_no_file_and_a_single_one_can_move() {
    let mut rig = Rig::found(Rig::config(4, 1, 1)).await;
    let load = rig.load();
    sleep(Duration::from_secs(10)).await;
    let snapshots =
        |rig: &Rig| rig.base.disks[&NodeId(1)].names().iter().filter(|name| name.starts_with("snapshots/0-")).count();
    assert!(snapshots(&rig) > 0);
    let new = rig.join(NodeRole::Storage).await;
    rig.change(Change::Decommission(NodeId(1))).await;
    rig.until("the snapshots are deleted", |rig| snapshots(rig) == 0).await;
    settle(&mut rig, None).await;
    rig.crash(NodeId(1), 0).await;
    rig.crash(new, 1).await;
    rig.boot(new).await;
    rig.audit(load).await;
}

#[tokio::test(start_paused = true)]
async fn a_replica_that_misses_a_split_still_votes_in_the_new_group() {
    let mut rig = Rig::found(Rig::config(4, 3, 1)).await;
    let load = rig.load();
    let pause = |is_paused| Change::Configure(SettingsChange { is_paused: Some(is_paused), ..Default::default() });
    rig.change(pause(true)).await;
    rig.join(NodeRole::Storage).await;
    sleep(Duration::from_secs(3)).await;
    let busy = [CellId(0), CellId::META].map(|cell| rig.leader(cell));
    let follower = (1..=3).map(NodeId).find(|node| !busy.contains(&Some(*node))).unwrap();
    // The planner has polled the follower, and its answer is the last thing that it sends.
    rig.change(pause(false)).await;
    while rig.topology().groups[&CellId(0)].task.is_none() {
        tokio::task::yield_now().await;
    }
    rig.crash(follower, 0).await;
    rig.change(pause(true)).await;
    rig.until("the split is reported", |rig| rig.topology().groups.len() == 3).await;
    let new_group = *rig.topology().groups.keys().nth(1).unwrap();
    sleep(Duration::from_secs(30)).await;
    // Without the follower's vote, the new group could now elect no leader.
    rig.crash(busy[0].unwrap(), 0).await;
    rig.boot(follower).await;
    rig.until("the new group has a leader", |rig| rig.leader(new_group).is_some()).await;
    assert_eq!(rig.host(follower).replica(new_group).unwrap().raft_id().incarnation(), 0);
    rig.boot(busy[0].unwrap()).await;
    rig.change(pause(false)).await;
    rig.audit(load).await;
}

#[tokio::test(start_paused = true)]
async fn a_wiped_founder_finds_its_new_replicas() {
    let mut rig = Rig::found(Rig::config(8, 3, 3)).await;
    let load = rig.load();
    rig.join(NodeRole::Storage).await;
    rig.join(NodeRole::Storage).await;
    settle(&mut rig, None).await;
    rig.crash(NodeId(2), 0).await;
    rig.base.disks.insert(NodeId(2), MemDisk::new(7));
    rig.boot(NodeId(2)).await;
    rig.audit(load).await;
    let votes = |rig: &Rig| {
        let replicas = rig.host(NodeId(2)).replicas();
        replicas.into_iter().all(|group| group.status().voters.contains(&group.raft_id()))
    };
    rig.until("its replicas vote", votes).await;
}

#[tokio::test(start_paused = true)]
async fn a_topology_that_the_meta_cell_never_stored_deletes_no_replica() {
    let rig = Rig::found(Rig::config(1, 3, 1)).await;
    // As from a node that kept running while the others were restored from a backup.
    let mut later = (*rig.topology()).clone();
    later.version += 10;
    later.groups.get_mut(&CellId(0)).unwrap().voters = vec![NodeId(3)];
    let replica = rig.host(NodeId(1)).replica(CellId(0)).unwrap();
    rig.adopt(NodeId(1), later);
    sleep(Duration::from_secs(20)).await;
    assert!(!replica.is_retired());
}

#[tokio::test(start_paused = true)]
async fn a_newcomer_with_a_slow_clock_does_not_stop_a_lone_node() {
    let mut rig = Rig::found(Rig::config(2, 1, 1)).await;
    rig.base.clocks[&NodeId(1)].ahead_ms.store(5_000, Relaxed);
    rig.join(NodeRole::Storage).await;
    let load = rig.load();
    sleep(Duration::from_secs(10)).await;
    assert_eq!(rig.host(NodeId(1)).status().clock_ahead_ms, None);
    rig.audit(load).await;
}

#[tokio::test(start_paused = true)]
async fn killing_ten_edges_causes_no_election() {
    let mut rig = Rig::found(Rig::config(4, 3, 3)).await;
    let mut edges = Vec::new();
    for _ in 0..10 {
        edges.push(rig.join(NodeRole::Edge).await);
    }
    settle(&mut rig, None).await;
    sleep(Duration::from_secs(5)).await;
    let meta = |rig: &Rig| rig.host(NodeId(1)).replica(CellId::META).unwrap().status();
    assert_eq!((meta(&rig).voters.len(), meta(&rig).learners.len()), (3, 10));
    let terms = |rig: &Rig| rig.host(NodeId(1)).replicas().map(|group| group.status().term).collect::<Vec<_>>();
    let before = terms(&rig);
    for edge in &edges {
        rig.crash(*edge, 0).await;
    }
    rig.change(Change::Configure(SettingsChange { absent_after_ms: Some(20_000), ..Default::default() })).await;
    sleep(Duration::from_secs(30)).await;
    assert_eq!(terms(&rig), before);
    assert_eq!(meta(&rig).learners, [], "silent edges are dropped");
    rig.boot(edges[0]).await;
    rig.until("the edge learns again", |rig| rig.host(edges[0]).replicas().all(|meta| meta.is_up_to_date())).await;
}

#[tokio::test(start_paused = true)]
async fn four_busy_cells_on_one_node_spread_and_then_stay() {
    // Few heartbeats, to make a quarter of an hour cheap.
    let (heartbeat, election) = (Duration::from_secs(1), (Duration::from_secs(3), Duration::from_secs(4)));
    let rig = Rig::found(HostConfig { heartbeat, election, ..Rig::config(16, 3, 12) }).await;
    sleep(Duration::from_secs(20)).await;
    let cells: Vec<CellId> = (0..12).map(CellId).filter(|cell| rig.leader(*cell) == Some(NodeId(1))).take(4).collect();
    assert_eq!(cells.len(), 4);
    let mut seen = Vec::new();
    // Each cell takes a fifth of its leader's time.
    for second in 0..15 * 60 {
        let leaders: Vec<Option<NodeId>> = cells.iter().map(|cell| rig.leader(*cell)).collect();
        for (cell, leader) in cells.iter().zip(&leaders).filter_map(|(cell, leader)| Some((cell, (*leader)?))) {
            let command = MetaOr::Cell(Command::Add { reference: second, n: 1 });
            drop(rig.host(leader).replica(*cell).unwrap().propose(command));
            rig.base.clocks[&leader].busy_ns.fetch_add(200_000_000, Relaxed);
        }
        seen.push(leaders);
        sleep(Duration::from_secs(1)).await;
    }
    assert_eq!(seen[50], seen[0], "nothing moves within a minute");
    let late: BTreeSet<_> = seen[5 * 60..].iter().collect();
    assert_eq!(late.len(), 1, "{late:?}");
    let most = (1..=3).map(|node| seen[5 * 60].iter().filter(|leader| **leader == Some(NodeId(node))).count()).max();
    assert_eq!(most, Some(2));
}
