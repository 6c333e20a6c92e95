//! Tests of the host, with several nodes in one process and a snapshot every 50 entries.

mod catching_up;
mod compaction;
mod elastic;
mod encryption;
mod interrupted_recovery;
mod rejoin;
mod shared_groups;
mod support;

use std::{sync::atomic::Ordering, time::Duration};

use stakehold_raft::{
    CellId, NodeId,
    disk::Faults,
    host::{ProposeError, RequestError},
    seam::Clock,
};
use support::{
    Cluster,
    tally::{Command, Effect, Verdict},
    wire,
};

const CELL: CellId = CellId(0);

#[tokio::test(start_paused = true)]
async fn three_nodes_commit_apply_and_snapshot() {
    let cluster = Cluster::start(Cluster::config(1, 3)).await;
    for reference in 0..300 {
        let verdict = cluster.commit(CELL, Command::Add { reference, n: 2 }).await;
        assert_eq!(verdict, Verdict::Done { total: 2 * (reference as i64 + 1) });
    }
    assert_eq!(cluster.commit(CELL, Command::Add { reference: 7, n: 2 }).await, Verdict::Known);
    cluster.settle().await;
    assert_eq!(cluster.total(), 600);
    cluster
        .until("every replica has a snapshot of the second half", |cluster| {
            cluster.hosts.values().all(|host| host.cell(CELL).unwrap().status().snapshot > 150)
        })
        .await;
}

#[tokio::test(start_paused = true)]
async fn messages_cross_cells_once_and_outboxes_drain() {
    let cluster = Cluster::start(Cluster::config(4, 3)).await;
    let mut reference = 0;
    for round in 0..150u16 {
        for from in 0..4u16 {
            let to = CellId((from + 1 + round % 3) % 4);
            reference += 1;
            cluster.commit(CellId(from), Command::Move { reference, to, n: i64::from(round) + 1 }).await;
        }
    }
    cluster.settle().await;
    assert_eq!(cluster.total(), 0, "what left one cell arrived in another, once");
    for cell in 0..4 {
        let received: u64 = cluster.group(NodeId(1), CellId(cell)).read(|r| r.machine().received.values().sum());
        assert_eq!(received, 150);
    }
}

#[tokio::test(start_paused = true)]
async fn a_node_whose_clock_runs_ahead_leads_nothing_until_it_is_right() {
    let cluster = Cluster::start(Cluster::config(4, 3)).await;
    let fast = cluster.leader(CELL).await;
    cluster.until("the clocks are compared", |cluster| cluster.clock.now_ms() > 1_002_000).await;
    cluster.clocks[&fast].ahead_ms.store(3_600_000, Ordering::Relaxed);
    let mut reference = 0;
    cluster.until("others lead", |cluster| cluster.hosts[&fast].cells().all(|group| !group.is_leader())).await;
    for _ in 0..50 {
        for cell in 0..4 {
            reference += 1;
            let verdict = cluster.commit(CellId(cell), Command::Add { reference, n: 1 }).await;
            assert!(matches!(verdict, Verdict::Done { .. }));
        }
    }
    assert!(cluster.hosts[&fast].status().clock_ahead_ms.is_some_and(|ms| ms > 3_500_000));
    assert!(cluster.hosts[&fast].cells().all(|group| !group.is_leader()), "it was handed leadership again");

    cluster.clocks[&fast].ahead_ms.store(0, Ordering::Relaxed);
    cluster.until("it leads its share again", |cluster| cluster.group(fast, CELL).is_leader()).await;
    assert_eq!(cluster.hosts[&fast].status().clock_ahead_ms, None);
    cluster.settle().await;
    assert_eq!(cluster.total(), 200);
}

#[tokio::test(start_paused = true)]
async fn a_node_whose_clock_is_behind_leads_nothing_while_others_can() {
    let cluster = Cluster::start(Cluster::config(4, 3)).await;
    let slow = cluster.leader(CELL).await;
    for (_, clock) in cluster.clocks.iter().filter(|(node, _)| **node != slow) {
        clock.ahead_ms.store(3_600_000, Ordering::Relaxed);
    }
    let host = &cluster.hosts[&slow];
    let leads = || host.cells().any(|group| group.is_leader());
    cluster.until("others lead", |_| host.clock_behind_ms().is_some() && !leads()).await;
    for reference in 0..50 {
        cluster.commit(CELL, Command::Add { reference, n: 1 }).await;
        tokio::time::sleep(Duration::from_millis(100)).await;
        assert!(!leads(), "it was handed leadership again");
    }
}

#[tokio::test(start_paused = true)]
async fn a_leader_reports_how_far_cell_time_is_ahead_after_all_clocks_step_back() {
    let cluster = Cluster::start(Cluster::config(1, 3)).await;
    let set_all = |ms| cluster.clocks.values().for_each(|clock| clock.ahead_ms.store(ms, Ordering::Relaxed));
    let said = || cluster.hosts.values().filter_map(|host| host.cells_ahead_ms()).collect::<Vec<_>>();
    set_all(5_000);
    cluster.commit(CELL, Command::Add { reference: 1, n: 1 }).await;
    assert!(said().is_empty(), "a common skew is undetectable");
    set_all(0);
    assert!(matches!(said()[..], [4_900..=5_000]), "{:?}", said());
    cluster.until("the clocks have caught up", |_| said().is_empty()).await;
}

#[tokio::test(start_paused = true)]
async fn a_clock_jump_on_one_node_does_not_advance_cell_time() {
    let cluster = Cluster::start(Cluster::config(1, 3)).await;
    cluster.until("the clocks are compared", |cluster| cluster.clock.now_ms() > 1_002_200).await;
    let fast = cluster.leader(CELL).await;
    let group = cluster.group(fast, CELL);
    cluster.clocks[&fast].ahead_ms.store(3_600_000, Ordering::Relaxed);
    let waits = group.propose(Command::Add { reference: 1, n: 1 }).expect("it has not noticed yet");
    tokio::time::sleep(Duration::from_millis(20)).await;
    // Correct the clock before the nodes next compare their clocks.
    cluster.clocks[&fast].ahead_ms.store(0, Ordering::Relaxed);
    let verdict = tokio::time::timeout(Duration::from_secs(2), waits).await.expect("the deferred proposal commits");
    assert_eq!(verdict, Ok(Verdict::Done { total: 1 }));
    let stamp = group.read(|replica| replica.stamp());
    assert!(stamp <= cluster.clock.now_ms(), "the cell is at {stamp}");
}

#[tokio::test(start_paused = true)]
async fn concurrent_proposals_are_batched() {
    let cluster = Cluster::start(Cluster::config(1, 3)).await;
    let group = cluster.group(cluster.leader(CELL).await, CELL);
    let before = group.status().applied;
    let proposals: Vec<_> = (0..500)
        .map(|reference| group.propose(Command::Add { reference, n: 1 }).expect("the queue has capacity"))
        .collect();
    for proposal in proposals {
        proposal.await.expect("a verdict");
    }
    let entries = group.status().applied - before;
    assert!(entries <= 4, "500 commands that arrived together took {entries} entries");
    assert_eq!(group.read(|replica| replica.machine().total), 500);
}

#[tokio::test(start_paused = true)]
async fn a_full_queue_is_refused_at_once() {
    let mut config = Cluster::config(1, 3);
    (config.max_queue, config.max_round, config.max_in_flight) = (10, 2, 1);
    let cluster = Cluster::start(config).await;
    let group = cluster.group(cluster.leader(CELL).await, CELL);
    let (mut proposals, mut refused) = (Vec::new(), 0);
    for reference in 0..25 {
        match group.propose(Command::Add { reference, n: 1 }) {
            Ok(proposal) => proposals.push(proposal),
            Err(why) => {
                assert_eq!(why, ProposeError::Busy(CELL));
                refused += 1;
            }
        }
    }
    assert_eq!((proposals.len(), refused), (10, 15));
    for (total, proposal) in (1..).zip(proposals) {
        let verdict = proposal.await.expect("an accepted proposal commits");
        assert_eq!(verdict, Verdict::Done { total }, "proposals were reordered");
    }
    cluster.settle().await;
    assert_eq!(cluster.total(), 10);
}

#[tokio::test(start_paused = true)]
async fn a_poisoned_command_halts_one_cell_and_no_other() {
    let cluster = Cluster::start(Cluster::config(4, 3)).await;
    cluster.commit(CELL, Command::Add { reference: 1, n: 5 }).await;
    let group = cluster.group(cluster.leader(CELL).await, CELL);
    let poisoned = group.propose(Command::Poison).expect("it is a command like any other").await;
    assert!(poisoned.is_err(), "{poisoned:?}");
    cluster
        .until("the cell has halted on every replica", |cluster| {
            cluster.hosts.values().all(|host| host.cell(CELL).unwrap().status().halted.is_some())
        })
        .await;
    for host in cluster.hosts.values() {
        let halted = host.cell(CELL).unwrap().status().halted.unwrap();
        assert_eq!(halted.message, "poisoned");
        assert_eq!(halted.index, group.status().halted.unwrap().index, "at the same entry everywhere");
    }
    assert!(matches!(group.propose(Command::Add { reference: 2, n: 1 }), Err(ProposeError::Halted)));
    for cell in 1..4 {
        cluster.commit(CellId(cell), Command::Add { reference: 1, n: 1 }).await;
    }
    assert_eq!(cluster.ended.count(), 0, "a node goes on for its other cells");
}

fn is_led_as_placed(cluster: &Cluster) -> bool {
    cluster.config.placement().iter().all(|(cell, nodes)| cluster.group(nodes[0], *cell).is_leader())
}

#[tokio::test(start_paused = true)]
async fn a_node_whose_replica_has_halted_finds_the_cell_elsewhere() {
    let cluster = Cluster::start(Cluster::config(4, 3)).await;
    cluster.within(Duration::from_secs(5), "every cell has its preferred leader", is_led_as_placed).await;
    let leader = cluster.leader(CELL).await;
    // Pick a follower that leads another cell, from which it can send to this one.
    let (mut from, mut halted) = (CELL, leader);
    while halted == leader {
        from = CellId(from.0 + 1);
        halted = cluster.leader(from).await;
    }
    cluster.commit(CELL, Command::PoisonOn(halted)).await;
    let host = &cluster.hosts[&halted];
    cluster.until("its replica has halted", |_| host.cell(CELL).unwrap().status().halted.is_some()).await;
    assert!(host.leader_of(CELL).is_some_and(|node| node != halted), "requests are routed to another node");
    cluster.commit(from, Command::Move { reference: 1, to: CELL, n: 5 }).await;
    let total = || cluster.group(leader, CELL).read(|replica| replica.machine().total);
    cluster.until("what its other cell sends arrives", |_| total() == 5).await;
    host.hint_leader(CELL, leader);
    assert_eq!(host.leader_of(CELL), Some(leader));
}

#[tokio::test(start_paused = true)]
async fn deadlines_fire_by_themselves_when_due() {
    let cluster = Cluster::start(Cluster::config(1, 3)).await;
    let leader = cluster.leader(CELL).await;
    let now = cluster.group(leader, CELL).read(|replica| replica.stamp()).max(1_000_000);
    let due = now + 20_000;
    cluster.commit(CELL, Command::AddAt { due }).await;
    cluster.commit(CELL, Command::AddAt { due: due + 1_000 }).await;
    cluster.until("both deadlines fire", |cluster| cluster.total() == 2).await;
    cluster.settle().await;
    let fired = cluster.group(leader, CELL).read(|replica| replica.machine().fired_at.clone());
    for (due, at) in fired {
        assert!(at >= due && at < due + 50, "due {due}, fired at {at}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_deadline_fires_soon_after_the_clocks_were_set_past_it() {
    let cluster = Cluster::start(Cluster::config(1, 3)).await;
    let due = cluster.clock.now_ms() + 1_800_000;
    cluster.commit(CELL, Command::AddAt { due }).await;
    for clock in cluster.clocks.values() {
        clock.ahead_ms.store(3_600_000, Ordering::Relaxed);
    }
    cluster.until("it fires", |cluster| cluster.total() == 1).await;
}

#[tokio::test(start_paused = true)]
async fn effects_arrive_in_order_and_a_slow_subscriber_gets_a_lag_error() {
    let mut config = Cluster::config(1, 3);
    config.effects_kept = 8;
    let cluster = Cluster::start(config).await;
    let leader = cluster.leader(CELL).await;
    let follower = *cluster.hosts.keys().find(|node| **node != leader).unwrap();
    let mut on_leader = cluster.group(leader, CELL).subscribe();
    let mut on_follower = cluster.group(follower, CELL).subscribe();
    for reference in 0..8 {
        cluster.commit(CELL, Command::Add { reference, n: 1 }).await;
    }
    cluster.settle().await;
    for expected in 1..=8 {
        let (here, there) = (on_leader.next().await.unwrap(), on_follower.next().await.unwrap());
        assert_eq!((here.index, &*here.effects), (there.index, &*there.effects));
        assert_eq!(*here.effects, [Effect::Total(expected)]);
    }
    for reference in 8..40 {
        cluster.commit(CELL, Command::Add { reference, n: 1 }).await;
    }
    assert!(on_leader.next().await.is_err(), "it missed entries");
    assert!(on_leader.next().await.is_ok(), "and goes on from what is kept");
}

#[tokio::test(start_paused = true)]
async fn readers_share_a_read_index_round() {
    let cluster = Cluster::start(Cluster::config(1, 3)).await;
    cluster.commit(CELL, Command::Add { reference: 1, n: 3 }).await;
    let leader = cluster.leader(CELL).await;
    let group = cluster.group(leader, CELL);
    let before = cluster.hosts[&leader].status().mesh.messages_sent;
    let readers: Vec<_> = (0..100)
        .map(|_| {
            let group = group.clone();
            tokio::spawn(async move { group.read_index().await.map(|()| group.read(|r| r.machine().total)) })
        })
        .collect();
    for reader in readers {
        assert_eq!(reader.await.unwrap(), Ok(3));
    }
    let messages = cluster.hosts[&leader].status().mesh.messages_sent - before;
    assert!(messages <= 10, "100 readers took {messages} messages");
    for (node, host) in &cluster.hosts {
        if *node != leader {
            let refused = host.cell(CELL).unwrap().read_index().await;
            assert_eq!(refused, Err(stakehold_raft::host::ReadError::NotLeader { leader: Some(leader) }));
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_read_is_not_confirmed_by_a_round_that_began_before_it() {
    let cluster = Cluster::start(Cluster::config(1, 3)).await;
    cluster.commit(CELL, Command::Add { reference: 1, n: 3 }).await;
    let leader = cluster.preferred_leader(CELL).await;
    let group = cluster.group(leader, CELL);
    tokio::time::sleep(Duration::from_secs(1)).await;
    // Repeated, because a regular heartbeat may pass for the second read's round.
    for _ in 0..5 {
        cluster.board.freeze(leader, true);
        let mut reads = Vec::new();
        for _ in 0..2 {
            let group = group.clone();
            reads.push(tokio::spawn(async move { group.read_index().await }));
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
        cluster.board.record();
        cluster.board.freeze(leader, false);
        for read in reads {
            assert_eq!(read.await.unwrap(), Ok(()));
        }
        let is_append = |message: &wire::Message| message.kind == wire::APPEND && !message.reply;
        let asked_again = cluster.hosts.keys().any(|node| cluster.board.was_sent_to(*node, is_append));
        assert!(asked_again, "the second read was confirmed by the first one's round");
    }
}

#[tokio::test(start_paused = true)]
async fn leaders_are_spread_and_hand_over_when_a_node_drains() {
    let cluster = Cluster::start(Cluster::config(16, 3)).await;
    for cell in 0..16 {
        cluster.commit(CellId(cell), Command::Add { reference: 1, n: 1 }).await;
    }
    let leads =
        |cluster: &Cluster, node: NodeId| cluster.hosts[&node].cells().filter(|group| group.is_leader()).count();
    cluster
        .until("every node leads its share", |c| [1, 2, 3].iter().all(|n| (4..=7).contains(&leads(c, NodeId(*n)))))
        .await;
    let started = tokio::time::Instant::now();
    cluster.host(1).drain(Duration::from_secs(10)).await;
    assert!(started.elapsed() < Duration::from_secs(5), "hand-over does not wait for elections");
    assert_eq!(leads(&cluster, NodeId(1)), 0);
    for cell in 0..16 {
        cluster.commit(CellId(cell), Command::Add { reference: 2, n: 1 }).await;
    }
    // The node stays up while its clients finish.
    tokio::time::sleep(Duration::from_secs(10)).await;
    assert_eq!(leads(&cluster, NodeId(1)), 0, "a drained node regained leadership");
    cluster.settle().await;
    assert_eq!(cluster.total(), 32);
}

#[tokio::test(start_paused = true)]
async fn heartbeats_of_all_cells_to_a_peer_are_one_frame() {
    const BEATS: u32 = 100;
    let cluster = Cluster::start(Cluster::config(16, 3)).await;
    cluster.until("every cell has its preferred leader", is_led_as_placed).await;
    cluster.settle().await;
    let before = cluster.host(1).status().mesh;
    tokio::time::sleep(cluster.config.heartbeat * BEATS).await;
    let after = cluster.host(1).status().mesh;
    // Per beat, each of the two peers gets one frame of heartbeats and one of replies, plus occasional clock checks.
    let frames = (after.frames_sent - before.frames_sent) / u64::from(BEATS);
    let messages = (after.messages_sent - before.messages_sent) / u64::from(BEATS);
    assert!(frames <= 4 && messages >= 16, "{messages} messages a beat in {frames} frames");
    assert!(is_led_as_placed(&cluster), "they keep every leader where it is");
}

/// Commits one command per reference and returns the acknowledged references.
async fn acknowledged(cluster: &Cluster, cell: CellId, references: std::ops::Range<u64>) -> Vec<u64> {
    let mut done = Vec::new();
    for reference in references {
        cluster.commit(cell, Command::Add { reference, n: 1 }).await;
        done.push(reference);
    }
    done
}

#[tokio::test(start_paused = true)]
async fn nothing_is_lost_when_all_nodes_restart() {
    let mut cluster = Cluster::start(Cluster::config(2, 3)).await;
    for reference in 0..180 {
        cluster.commit(CELL, Command::Move { reference, to: CellId(1), n: 3 }).await;
    }
    let before = acknowledged(&cluster, CellId(1), 1_000..1_070).await;
    for node in 1..=3 {
        cluster.crash(NodeId(node), 7).await;
    }
    for node in 1..=3 {
        cluster.boot(NodeId(node)).await;
    }
    assert_eq!(cluster.commit(CellId(1), Command::Add { reference: before[0], n: 1 }).await, Verdict::Known);
    cluster.settle().await;
    let (a, b) = (cluster.group(NodeId(1), CELL), cluster.group(NodeId(1), CellId(1)));
    assert_eq!(a.read(|replica| replica.machine().total), -540);
    assert_eq!(b.read(|replica| replica.machine().total), 540 + 70);
}

#[tokio::test(start_paused = true)]
async fn a_replica_that_was_away_catches_up_by_log_and_by_snapshot() {
    let mut cluster = Cluster::start(Cluster::config(1, 3)).await;
    cluster.commit(CELL, Command::Add { reference: 0, n: 1 }).await;
    let leader = cluster.leader(CELL).await;
    let away = *cluster.hosts.keys().find(|node| **node != leader).unwrap();
    let mut reference = 1;
    // A small lag is served from the log. After a large one the entries are purged, so a snapshot is needed.
    for count in [30, 600] {
        cluster.board.cut(away, true);
        for _ in 0..count {
            cluster.commit(CELL, Command::Add { reference, n: 1 }).await;
            reference += 1;
        }
        cluster.board.cut(away, false);
        cluster.settle().await;
    }
    // The same for a replica that was down instead of partitioned.
    cluster.crash(away, 3).await;
    for _ in 0..600 {
        cluster.commit(CELL, Command::Add { reference, n: 1 }).await;
        reference += 1;
    }
    cluster.boot(away).await;
    cluster.settle().await;
    assert_eq!(cluster.group(away, CELL).read(|replica| replica.machine().total), reference as i64);
}

#[tokio::test(start_paused = true)]
async fn leaders_crash_and_no_acknowledged_command_is_lost_or_applied_twice() {
    let mut cluster = Cluster::start(Cluster::config(2, 3)).await;
    let mut done = 0u64;
    for crash in 0..8 {
        let leader = cluster.leader(CELL).await;
        // These commands are in flight when the leader dies, and are retried below.
        let group = cluster.group(leader, CELL);
        let in_flight: Vec<_> = (done..done + 40)
            .map(|reference| {
                group.propose(Command::Move { reference, to: CellId(1), n: 1 }).expect("the queue has capacity")
            })
            .collect();
        if crash % 2 == 1 {
            tokio::task::yield_now().await;
        }
        cluster.crash(leader, crash).await;
        let mut unknown = 0;
        for proposal in in_flight {
            unknown += usize::from(proposal.await.is_err());
        }
        let started = tokio::time::Instant::now();
        for reference in done..done + 40 {
            cluster.commit(CELL, Command::Move { reference, to: CellId(1), n: 1 }).await;
        }
        let took = started.elapsed();
        assert!(took < Duration::from_secs(3), "the take-over took {took:?} ({unknown} were unknown)");
        done += 40;
        cluster.boot(leader).await;
    }
    cluster.settle().await;
    for node in 1..=3 {
        let total = |cell| cluster.group(NodeId(node), cell).read(|replica| replica.machine().total);
        assert_eq!((total(CELL), total(CellId(1))), (-(done as i64), done as i64));
    }
}

#[tokio::test(start_paused = true)]
async fn a_partitioned_leader_fails_its_proposals_and_the_majority_continues() {
    let cluster = Cluster::start(Cluster::config(1, 3)).await;
    cluster.commit(CELL, Command::Add { reference: 0, n: 1 }).await;
    let old = cluster.leader(CELL).await;
    cluster.board.cut(old, true);
    let orphan = cluster.group(old, CELL).propose(Command::Add { reference: 1, n: 100 }).expect("it does not know yet");
    cluster
        .until("another leads", |c| c.hosts.iter().any(|(n, h)| *n != old && h.cell(CELL).unwrap().is_leader()))
        .await;
    let new = *cluster.hosts.keys().find(|n| **n != old && cluster.group(**n, CELL).is_leader()).unwrap();
    cluster.group(new, CELL).propose(Command::Add { reference: 2, n: 1 }).unwrap().await.expect("a quorum is there");
    cluster.board.cut(old, false);
    assert!(orphan.await.is_err(), "the proposal was never replicated");
    cluster.settle().await;
    assert_eq!(cluster.total(), 2, "what was never committed is nowhere");
}

#[tokio::test(start_paused = true)]
async fn messages_cross_cells_although_the_link_between_their_leaders_is_broken() {
    let cluster = Cluster::start(Cluster::config(4, 3)).await;
    let home = |cell: &CellId| cluster.host(1).placement()[cell][0];
    let other = (1..4).map(CellId).find(|cell| home(cell) != home(&CELL)).expect("leaders are spread");
    let (a, b) = (home(&CELL), home(&other));
    let at_home = |cluster: &Cluster| cluster.group(a, CELL).is_leader() && cluster.group(b, other).is_leader();
    cluster.until("both cells have their preferred leaders", at_home).await;
    cluster.board.break_link(a, b, true);
    cluster.commit(CELL, Command::Move { reference: 1, to: other, n: 5 }).await;
    cluster.settle().await;
    assert_eq!(cluster.total(), 0);
    for (node, host) in &cluster.hosts {
        let unreached = [(a, b), (b, a)].into_iter().filter(|(here, _)| here == node).map(|(_, there)| there);
        assert_eq!(host.status().unreached, unreached.collect::<Vec<_>>());
    }
    cluster.board.break_link(a, b, false);
    cluster.until("both cells have their preferred leaders again", at_home).await;
}

#[tokio::test(start_paused = true)]
async fn a_leader_with_one_of_four_followers_left_does_not_block_its_election() {
    let mut config = Cluster::config(1, 5);
    config.replicas = 5;
    let mut cluster = Cluster::start(config).await;
    cluster.commit(CELL, Command::Add { reference: 0, n: 1 }).await;
    let old = cluster.leader(CELL).await;
    let others: Vec<NodeId> = cluster.hosts.keys().copied().filter(|node| *node != old).collect();
    let [left, b, c, down] = others[..] else { panic!("there are five") };
    cluster.crash(down, 0).await;
    cluster.board.break_link(old, b, true);
    cluster.board.break_link(old, c, true);
    cluster.until("the fully connected node leads", |cluster| cluster.group(left, CELL).is_leader()).await;
    assert_eq!(cluster.commit(CELL, Command::Add { reference: 1, n: 1 }).await, Verdict::Done { total: 2 });
}

#[tokio::test(start_paused = true)]
async fn five_nodes_hold_three_replicas_of_each_cell_and_messages_find_their_way() {
    let cluster = Cluster::start(Cluster::config(8, 5)).await;
    for (reference, from) in (0..40u64).zip((0..8u16).cycle()) {
        cluster.commit(CellId(from), Command::Move { reference, to: CellId((from + 3) % 8), n: 1 }).await;
    }
    cluster.settle().await;
    assert_eq!(cluster.total(), 0);
    for host in cluster.hosts.values() {
        assert!(host.cells().count() < 8, "no node holds everything");
    }
}

#[tokio::test(start_paused = true)]
async fn a_node_with_a_full_disk_leads_nothing_while_others_have_space() {
    let mut config = Cluster::config(4, 3);
    (config.segment_bytes, config.reserve_bytes) = (256 << 10, 256 << 10);
    let cluster = Cluster::start(config).await;
    let full = cluster.leader(CELL).await;
    cluster.disks[&full].set_faults(Faults { capacity: Some(0), ..Faults::default() });
    let leads = |cluster: &Cluster| cluster.hosts[&full].cells().any(|group| group.is_leader());
    let mut reference = 0;
    while !cluster.hosts[&full].disk_is_full() {
        reference += 1;
        cluster.commit(CELL, Command::Add { reference, n: 1 }).await;
    }
    cluster.until("others lead", |cluster| !leads(cluster)).await;
    // Run for longer than the others would take to hand leadership back.
    for _ in 0..50 {
        reference += 1;
        cluster.commit(CELL, Command::Add { reference, n: 1 }).await;
        tokio::time::sleep(Duration::from_millis(100)).await;
        assert!(!leads(&cluster), "it was handed leadership again");
    }
    cluster.disks[&full].set_faults(Faults::default());
    let log = || cluster.hosts[&full].status().log;
    cluster.until("the disk has space", |_| !log().full).await;
    assert!(log().nearly_full && !leads(&cluster), "the status explains why it still leads nothing");
    cluster.until("it leads its share again", |cluster| cluster.group(full, CELL).is_leader()).await;
    assert!(!log().nearly_full);
    cluster.settle().await;
    assert_eq!(cluster.total(), reference as i64);
}

#[tokio::test(start_paused = true)]
async fn a_follower_that_cannot_write_knows_that_it_is_behind() {
    let mut config = Cluster::config(1, 3);
    (config.segment_bytes, config.reserve_bytes, config.snapshot_every) = (256 << 10, 256 << 10, 100_000);
    let cluster = Cluster::start(config).await;
    let leader = cluster.preferred_leader(CELL).await;
    let full = *cluster.hosts.keys().find(|node| **node != leader).unwrap();
    cluster.disks[&full].set_faults(Faults { capacity: Some(0), ..Faults::default() });
    for reference in 0..1_000 {
        cluster.commit(CELL, Command::Add { reference, n: 1 }).await;
    }
    let group = cluster.group(full, CELL);
    cluster.until("it knows of later commits", |_| group.is_behind()).await;
    // The leader's retries meanwhile wait for the disk as well.
    tokio::time::sleep(Duration::from_secs(120)).await;
    assert!(group.is_behind() && group.read(|replica| replica.machine().total) < 1_000);
    cluster.disks[&full].set_faults(Faults::default());
    cluster.until("it has caught up", |_| !group.is_behind()).await;
}

#[tokio::test(start_paused = true)]
async fn a_node_with_a_full_disk_can_shut_down() {
    let mut config = Cluster::config(1, 3);
    (config.segment_bytes, config.reserve_bytes) = (256 << 10, 256 << 10);
    let mut cluster = Cluster::start(config).await;
    cluster.commit(CELL, Command::Add { reference: 0, n: 1 }).await;
    let leader = cluster.leader(CELL).await;
    let full = *cluster.hosts.keys().find(|node| **node != leader).unwrap();
    cluster.disks[&full].set_faults(Faults { capacity: Some(0), ..Faults::default() });
    let behind = |cluster: &Cluster| cluster.group(leader, CELL).status().lag.get(&full).is_some_and(|lag| *lag > 50);
    for reference in 1.. {
        cluster.commit(CELL, Command::Add { reference, n: 1 }).await;
        if behind(&cluster) {
            break;
        }
    }
    // The remaining node requests a vote, which the full node must persist before granting it.
    cluster.board.record();
    cluster.crash(leader, 1).await;
    let is_asked = |cluster: &Cluster| cluster.board.was_sent_to(full, |m| m.kind == wire::VOTE && !m.reply);
    cluster.within(Duration::from_secs(3), "it is asked for its vote", is_asked).await;
    let host = cluster.hosts.remove(&full).unwrap();
    tokio::time::timeout(Duration::from_secs(5), host.stop()).await.expect("it stops");
}

#[tokio::test(start_paused = true)]
async fn application_requests_reach_the_handler_on_another_node() {
    let cluster = Cluster::start(Cluster::config(1, 3)).await;
    cluster.host(2).serve(|from, body, replier| match &body[..] {
        b"who" => replier.reply(from.to_string().as_bytes()),
        _ => drop(replier),
    });
    let ask = |body: &'static [u8]| {
        let deadline = tokio::time::Instant::now() + Duration::from_secs(1);
        cluster.host(1).request(NodeId(2), move |frame| frame.extend_from_slice(body.as_ref()), deadline)
    };
    assert_eq!(ask(b"who").await.unwrap(), "n1".as_bytes());
    assert_eq!(ask(b"what").await, Err(RequestError::Refused(NodeId(2))));
    cluster.board.cut(NodeId(2), true);
    assert_eq!(ask(b"who").await, Err(RequestError::NotConnected(NodeId(2))));
}

#[tokio::test(start_paused = true)]
async fn a_node_starts_without_space_for_a_copy_of_its_snapshots() {
    let mut cluster = Cluster::start(Cluster::config(1, 3)).await;
    compaction::fill(&cluster, CELL, 0..200).await;
    let leader = cluster.preferred_leader(CELL).await;
    let away = *cluster.hosts.keys().find(|node| **node != leader).unwrap();
    cluster.within(Duration::from_secs(20), "it has a snapshot", |c| c.group(away, CELL).status().snapshot > 0).await;
    cluster.crash(away, 3).await;
    let disk = &cluster.disks[&away];
    disk.set_faults(Faults { capacity: Some(disk.used()), ..Faults::default() });
    tokio::time::timeout(Duration::from_secs(10), cluster.boot(away)).await.expect("start-up needs no space");
    cluster.commit(CELL, Command::Add { reference: 200, n: 1 }).await;
    cluster.settle().await;
    assert_eq!(cluster.group(away, CELL).read(|replica| replica.machine().total), 201);
}
