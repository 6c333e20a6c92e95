//! Key rotation on running hosts, and starts without a key that the data needs.

use stakehold_raft::{
    CellId, Host,
    disk::MemDisk,
    seal::{Key, Keyring},
};

use crate::{
    CELL,
    compaction::fill,
    support::{
        Cluster,
        tally::{Command, Tally},
    },
};

fn keyring(bytes: &[u8]) -> Keyring {
    bytes.iter().map(|byte| Key::new([*byte; 32])).collect()
}

async fn restart_with(cluster: &mut Cluster, keys: &[u8]) {
    cluster.config.keys = keyring(keys);
    for node in Vec::from_iter(cluster.hosts.keys().copied()) {
        cluster.crash(node, 1).await;
        cluster.boot(node).await;
    }
}

fn files(disk: &MemDisk) -> Vec<(String, Option<Vec<u8>>)> {
    disk.names().into_iter().map(|name| (name.clone(), disk.contents(&name))).collect()
}

#[tokio::test(start_paused = true)]
async fn an_idle_cluster_moves_all_files_to_each_new_key() {
    let mut cluster = Cluster::start(Cluster::config(2, 3)).await;
    // One cell has a snapshot, and the other only its log.
    fill(&cluster, CELL, 0..120).await;
    fill(&cluster, CellId(1), 0..3).await;
    for keys in [&[1][..], &[1, 2]] {
        restart_with(&mut cluster, keys).await;
        assert!(cluster.hosts.values().all(|host| host.key_usage().pending() > 0));
        cluster.until("the rotation ends", |c| c.hosts.values().all(|host| host.key_usage().pending() == 0)).await;
    }
    restart_with(&mut cluster, &[2]).await;
    cluster.settle().await;
    assert_eq!(cluster.total(), 123);
    assert!(cluster.hosts.values().all(|host| host.damage_found() == 0 && host.notices().is_empty()));
}

#[tokio::test(start_paused = true)]
async fn a_halted_replica_keeps_its_old_snapshot_and_so_needs_the_old_key() {
    // A lone voter needs no election, so it halts again before the rotation begins.
    let mut config = Cluster::config(1, 1);
    config.keys = keyring(&[1]);
    let mut cluster = Cluster::start(config).await;
    fill(&cluster, CELL, 0..70).await;
    let node = cluster.leader(CELL).await;
    assert!(cluster.group(node, CELL).propose(Command::Poison).unwrap().await.is_err());
    restart_with(&mut cluster, &[1, 2]).await;
    let old = Key::new([1; 32]).id();
    let left = |cluster: &Cluster| cluster.hosts[&node].key_usage().files[&Some(old)];
    cluster.until("the log is rewritten", |cluster| left(cluster).segments == 0).await;
    assert_eq!(left(&cluster).snapshots, 1);

    cluster.crash(node, 2).await;
    cluster.config.keys = keyring(&[2]);
    let (world, before) = (cluster.world(node), files(&cluster.disks[&node]));
    let error = Host::start(world, cluster.config.clone(), |_| Tally::default()).await.err().unwrap().to_string();
    assert!(error.contains(&format!(".snap is encrypted with key {old}")), "{error}");
    assert!(files(&cluster.disks[&node]) == before);
}
