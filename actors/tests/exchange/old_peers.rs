//! A node beside one whose release is older than the previous.

use std::{
    sync::{Arc, OnceLock},
    time::Duration,
};

use stakehold_actors::{
    api::{ApiError, Request},
    domain::{
        cell::Cell,
        past::format::{FIRST, OLDEST_SERVED},
    },
};
use stakehold_raft::{CellId, Host, NodeId, host::RequestError, meta::WithMeta, seam::Fate};
use tokio::time::{Instant, sleep};

use crate::exchange::{market, support::Cluster};

#[derive(Debug, Default)]
struct Exit(OnceLock<String>);

impl Fate for Exit {
    fn end(&self, reason: &str) {
        self.0.get_or_init(|| reason.into());
    }
}

async fn replace_by_old(cluster: &mut Cluster, node: u16) -> Arc<Host<WithMeta<Cell>>> {
    cluster.crash(node).await;
    let new = cluster.config.clone();
    (cluster.config.oldest_format, cluster.config.format) = (FIRST, OLDEST_SERVED - 1);
    let (_, old) = cluster.boot_host(node).await;
    cluster.config = new;
    old
}

async fn watch_exit(cluster: &mut Cluster, nodes: [u16; 2]) -> Arc<Exit> {
    let exit = Arc::new(Exit::default());
    cluster.fate = exit.clone();
    for node in nodes {
        cluster.crash(node).await;
        cluster.boot(node).await;
    }
    exit
}

#[tokio::test(start_paused = true)]
async fn before_the_raise_a_node_names_the_old_peer_and_exits() {
    let mut cluster = Cluster::start(1).await;
    let _old = replace_by_old(&mut cluster, 3).await;
    let exit = watch_exit(&mut cluster, [1, 2]).await;
    sleep(Duration::from_secs(10)).await;
    let reason = exit.0.get().expect("a node exits");
    assert!(reason.starts_with("n3 runs format 11,") && reason.contains("stop all nodes"), "{reason}");
    let format = cluster.host(1).cell(CellId(0)).unwrap().read(|replica| replica.machine().cell().format());
    assert_eq!((format, cluster.call(1, Request::ListMarkets).await), (FIRST, Err(ApiError::Unavailable)));
}

#[tokio::test(start_paused = true)]
async fn after_the_raise_an_old_peer_is_refused_and_stops_nobody() {
    let mut cluster = Cluster::start(1).await;
    let exit = watch_exit(&mut cluster, [1, 2]).await;
    market(&cluster, 1).await;
    sleep(Duration::from_secs(1)).await;
    let old = replace_by_old(&mut cluster, 3).await;
    sleep(Duration::from_secs(10)).await;
    let answer = old.request(NodeId(1), |_| {}, Instant::now() + Duration::from_secs(1)).await;
    assert!(matches!(answer, Err(RequestError::Refused(_))), "{answer:?}");
    assert!(cluster.leader(CellId::META).is_some_and(|leader| leader != 3));
    assert_eq!(exit.0.get(), None);
}
