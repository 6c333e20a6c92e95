//! Token revocation and leases. Time is virtual: each sleep is either the lease under test or a polling interval.

use std::time::Duration;

use futures::future::join_all;
use stakehold_actors::api::{ApiError, Principal::Operator};
use stakehold_raft::{CellId, disk::Faults};
use tokio::time::sleep;

use crate::exchange::{support::Cluster, until};

const OWN: [u8; 32] = [0xAA; 32];
const STOLEN: [u8; 32] = [0xBB; 32];
const LEASE: Duration = Duration::from_secs(5);

/// Returns a cluster and the leader of its meta cell.
async fn with_two_tokens(nodes: u16) -> (Cluster, u16) {
    let cluster = Cluster::of(nodes, 1).await;
    let leader = cluster.host(1).placement()[&CellId::META][0].0;
    let in_its_place = async || cluster.leader(CellId::META).filter(|node| *node == leader);
    until(&cluster, 60, "the meta cell has its preferred leader", in_its_place).await;
    for token in [STOLEN, OWN] {
        cluster.exchange(1).create_token(Operator, token).await.unwrap();
    }
    for node in 1..=nodes {
        cluster.exchange(node).wait_for_token_lease().await.unwrap();
    }
    (cluster, leader)
}

/// Isolates the leader and one follower of five nodes, revokes a token in the majority, and waits for one lease.
/// Returns that follower.
async fn revoke_without(cluster: &Cluster, leader: u16) -> u16 {
    let others: Vec<u16> = (1..=5).filter(|node| *node != leader).collect();
    let (&follower, majority) = others.split_first().unwrap();
    for &other in majority {
        cluster.cut_link(leader, other);
        cluster.cut_link(follower, other);
    }
    cluster.exchange(majority[0]).revoke_tokens(Operator, Some(OWN)).await.unwrap();
    sleep(LEASE).await;
    assert!(majority.iter().all(|node| cluster.exchange(*node).has_token_lease()));
    follower
}

#[tokio::test(start_paused = true)]
async fn a_follower_of_a_minority_leader_has_no_lease() {
    let (cluster, leader) = with_two_tokens(5).await;
    // Makes the isolated leader keep sending occasional heartbeats.
    cluster.hide_cut_links();
    let follower = revoke_without(&cluster, leader).await;
    let mut heard = false;
    for _ in 0..200 {
        sleep(LEASE / 100).await;
        heard |= cluster.host(follower).cell(CellId::META).unwrap().is_led();
        assert!(!cluster.exchange(follower).has_token_lease());
    }
    assert!(heard);
}

#[tokio::test(start_paused = true)]
async fn a_follower_partitioned_with_its_leader_is_leaderless_and_has_no_lease() {
    let (cluster, leader) = with_two_tokens(5).await;
    let follower = revoke_without(&cluster, leader).await;
    let meta = cluster.host(follower).cell(CellId::META).unwrap();
    assert!(!meta.is_led(), "{:?}", meta.status());
    for node in [leader, follower] {
        assert_eq!(cluster.exchange(node).principal(&STOLEN), Some(Operator));
        assert_eq!(cluster.exchange(node).wait_for_token_lease().await, Err(ApiError::Unavailable));
    }
}

#[tokio::test(start_paused = true)]
async fn after_a_power_loss_no_node_rejects_a_valid_token() {
    // Enough tokens that the log no longer persists the commit index after each one.
    const LAST: u8 = 80;
    let (mut cluster, _) = with_two_tokens(3).await;
    cluster.found().await;
    for token in 1..=LAST {
        cluster.exchange(1).create_token(Operator, [token; 32]).await.unwrap();
    }
    for node in 1..=3 {
        cluster.crash(node).await;
    }
    let sync = Duration::from_millis(20);
    for node in 1..=3 {
        cluster.boot(node).await;
        cluster.disk(node).set_faults(Faults { sync_delay: (sync, sync), ..Faults::default() });
    }
    let knowing = || (1..=3).map(|node| cluster.exchange(node)).filter(|exchange| exchange.knows_tokens());
    for _ in 0..2_000 {
        sleep(sync / 4).await;
        assert!(knowing().all(|exchange| exchange.principal(&[LAST; 32]).is_some()));
    }
    assert_eq!(knowing().count(), 3);
}

#[tokio::test(start_paused = true)]
async fn a_lease_outlasts_an_election() {
    let (mut cluster, leader) = with_two_tokens(3).await;
    cluster.crash(leader).await;
    for _ in 0..200 {
        sleep(LEASE / 100).await;
        assert!((1..=3).all(|node| node == leader || cluster.exchange(node).has_token_lease()));
    }
}

#[tokio::test(start_paused = true)]
async fn only_one_of_two_mutual_revocations_succeeds() {
    let (cluster, leader) = with_two_tokens(3).await;
    let exchange = cluster.exchange(leader);
    let outcomes = join_all([OWN, STOLEN].map(|own| exchange.revoke_tokens(Operator, Some(own)))).await;
    assert_eq!(outcomes, [Ok(()), Err(ApiError::Forbidden)]);
    assert_eq!([OWN, STOLEN].map(|token| exchange.principal(&token)), [Some(Operator), None]);
}

#[tokio::test(start_paused = true)]
async fn revocation_handles_more_tokens_than_the_queue_holds() {
    let (cluster, leader) = with_two_tokens(3).await;
    let exchange = cluster.exchange(leader);
    let many = 0..=cluster.host(leader).config().max_queue;
    let tokens: Vec<[u8; 32]> = many.map(|n| blake3::hash(&n.to_le_bytes()).into()).collect();
    for some in tokens.chunks(500) {
        let made = join_all(some.iter().map(|token| exchange.issue_token(Operator, *token, STOLEN))).await;
        assert!(made.iter().all(Result::is_ok));
    }
    exchange.revoke_tokens(Operator, Some(OWN)).await.unwrap();
    assert!(tokens.iter().all(|token| exchange.principal(token).is_none()));
}
