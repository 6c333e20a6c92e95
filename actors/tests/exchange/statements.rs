//! Long statements are complete, although most of their lines are archived on disk.

use std::collections::BTreeMap;

use stakehold_actors::{
    api::{Request, Response},
    domain::types::{AccountId, Minor},
};
use stakehold_raft::{Cells, ids::kind};

use crate::exchange::{reference, support::Cluster, until};

const LINES: u64 = 400;

/// The number and amount of each line of a statement page.
async fn page(cluster: &Cluster, node: u16, account: AccountId, before: Option<u64>, limit: u32) -> Vec<(u64, Minor)> {
    match cluster.call(node, Request::Statement { account, before, limit }).await {
        Ok(Response::Statement { lines }) => lines.iter().map(|line| (line.number, line.amount)).collect(),
        other => panic!("not a statement: {other:?}"),
    }
}

/// The archive volumes on a node's disk.
pub fn volumes(cluster: &Cluster, node: u16) -> BTreeMap<String, Vec<u8>> {
    let disk = cluster.disk(node);
    let names = disk.names().into_iter().filter(|name| name.starts_with("archive/"));
    names.map(|name| (name.clone(), disk.contents(&name).expect("it is there"))).collect()
}

fn lines(numbers: std::ops::RangeInclusive<u64>) -> Vec<(u64, Minor)> {
    numbers.rev().map(|number| (number, Minor(number as i64))).collect()
}

#[tokio::test(start_paused = true)]
async fn statements_are_complete_on_every_node_and_survive_corruption() {
    let mut cluster = Cluster::start(2).await;
    let account = AccountId(7);
    cluster.call(1, Request::CreateAccount { account, name: "Ada".into() }).await.expect("created");
    for n in 1..=LINES {
        let deposit = Request::Deposit { account, amount: Minor(n as i64), reference: reference(&format!("d{n}")) };
        cluster.call(1 + (n % 3) as u16, deposit).await.expect("deposited");
    }
    for node in 1..=3 {
        assert!(volumes(&cluster, node).len() > 1, "{:?}", cluster.disk(node).names());
        assert_eq!(page(&cluster, node, account, None, 1_000).await, lines(1..=LINES));
        assert_eq!(page(&cluster, node, account, Some(101), 30).await, lines(71..=100));
        assert_eq!(page(&cluster, node, account, Some(1), 30).await, []);
    }

    // Corrupts all of the leader's volumes. After a restart it must fetch them from its peers.
    let leader = cluster.leader(Cells::new(2).unwrap().cell_of(kind::ACCOUNT, account.0)).expect("it was asked");
    cluster.crash(leader).await;
    let before = volumes(&cluster, leader);
    for name in before.keys() {
        assert!(cluster.disk(leader).flip(name, 20, 1));
    }
    cluster.boot(leader).await;
    let whole = async || {
        assert_eq!(page(&cluster, 1, account, None, 1_000).await, lines(1..=LINES));
        let now = volumes(&cluster, leader);
        before.iter().all(|(name, volume)| now.get(name) == Some(volume)).then_some(())
    };
    until(&cluster, 60, "the leader has no whole history", whole).await;
}
