//! Background scrubbing and repair of archive volumes, in virtual time.

use std::time::Duration;

use stakehold_actors::{api::Request, domain::types::Minor};
use stakehold_raft::{CellId, disk::Faults};
use tokio::time::{interval, sleep, timeout};

use crate::exchange::{account, reference, statements::volumes, support::Cluster};

const CELL: CellId = CellId(0);
const FIRST: &str = "archive/0-0.volume";
/// Far more than could be fetched within [`REPAIR_TIMEOUT`] at one per second.
const VOLUMES: usize = 12;
/// Allows for two scrub rounds and one peer timeout.
const REPAIR_TIMEOUT: Duration = Duration::from_secs(5);

/// Three nodes that replicate one cell with many volumes.
async fn with_a_history() -> Cluster {
    let cluster = Cluster::start(1).await;
    let account = account(&cluster, 7, 1).await;
    for n in (0..).take_while(|_| (1..=3).any(|node| volumes(&cluster, node).len() < VOLUMES)) {
        let deposit = Request::Deposit { account, amount: Minor(1), reference: reference(&format!("d{n}")) };
        cluster.call(1, deposit).await.expect("deposited");
    }
    cluster
}

async fn restart(cluster: &mut Cluster, node: u16) {
    cluster.crash(node).await;
    cluster.boot(node).await;
}

/// Polls `condition` for up to [`REPAIR_TIMEOUT`], since file repairs emit no event.
async fn soon(what: &str, condition: impl Fn() -> bool) {
    let mut polls = interval(REPAIR_TIMEOUT / 100);
    let wait = async {
        while !condition() {
            polls.tick().await;
        }
    };
    timeout(REPAIR_TIMEOUT, wait).await.unwrap_or_else(|_| panic!("not in time: {what}"));
}

/// Restarts node 3 without its archive and waits until it lacks only these files.
async fn fetches_all_but(cluster: &mut Cluster, lacking: &[&str]) {
    let had = cluster.disk(3).take(|name| name.starts_with("archive/"));
    restart(cluster, 3).await;
    let lacks = |name: &&String| cluster.disk(3).contents(name) != had.contents(name);
    soon("node 3 has its volumes", || had.names().iter().filter(lacks).eq(lacking)).await;
}

#[tokio::test(start_paused = true)]
async fn a_peer_whose_disk_hangs_is_not_waited_for_with_every_volume() {
    for peer in [1, 2] {
        let mut cluster = with_a_history().await;
        let hangs = Duration::from_secs(60);
        cluster.disk(peer).set_faults(Faults { read_delay: (hangs, hangs), ..Faults::default() });
        fetches_all_but(&mut cluster, &[]).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_lost_volume_blocks_no_other_and_is_restored_from_a_backup() {
    let mut cluster = with_a_history().await;
    let [backup, _] = [1, 2].map(|node| cluster.disk(node).take(|name| name == FIRST));
    fetches_all_but(&mut cluster, &[FIRST]).await;
    cluster.disk(1).put_back(&backup.copy());
    restart(&mut cluster, 1).await;
    let has_it = |node| cluster.disk(node).contents(FIRST) == backup.contents(FIRST);
    soon("all have it, and miss nothing", || {
        (1..=3).all(|node| has_it(node) && cluster.host(node).notices().is_empty())
    })
    .await;
}

/// Without the notice, an operator might wipe the node that has the last copy.
#[tokio::test(start_paused = true)]
async fn a_volume_that_cannot_be_read_is_in_the_status_while_no_peer_gives_it() {
    let cluster = with_a_history().await;
    cluster.cut_link(3, 1);
    cluster.cut_link(3, 2);
    cluster.disk(3).spoil(FIRST, 0);
    assert_eq!(cluster.host(3).volume(CELL, 0).await, None);
    let notices = cluster.host(3).notices();
    assert!(notices.get(&CELL).is_some_and(|note| note.contains("volume 0")), "{notices:?}");
}

#[tokio::test(start_paused = true)]
async fn each_repaired_volume_is_counted() {
    let mut cluster = with_a_history().await;
    let whole = volumes(&cluster, 3);
    assert!(cluster.disk(3).flip(FIRST, 20, 1));
    cluster.disk(3).spoil("archive/0-1.volume", 0);
    restart(&mut cluster, 3).await;
    let is_repaired = || cluster.exchange(3).load().disk_damage >= 2 && cluster.host(3).missing_volume(CELL).is_none();
    soon("both volumes are repaired", is_repaired).await;
    assert_eq!(cluster.disk(3).contents(FIRST).as_ref(), whole.get(FIRST));
    assert_eq!([1, 2, 3].map(|node| cluster.exchange(node).load().disk_damage), [0, 0, 2]);
}

#[tokio::test(start_paused = true)]
async fn new_volumes_are_scrubbed_soon_and_then_left_alone() {
    let cluster = with_a_history().await;
    let damage_found = || cluster.exchange(3).load().disk_damage;
    let newest = format!("archive/0-{}.volume", volumes(&cluster, 3).len() - 1);
    assert!(cluster.disk(3).flip(&newest, 20, 1));
    soon("the scrub reaches the newest volume", || damage_found() == 1).await;
    cluster.disk(3).take(|name| name.starts_with("archive/") && name != newest);
    // No scrub should run during this time.
    sleep(REPAIR_TIMEOUT).await;
    assert_eq!(damage_found(), 1, "no second scrub has run");
}
