//! A reader that changes nodes under load and failures gets the journal exactly.

use std::{cell::Cell, collections::BTreeMap, fs, time::Duration};

use serde_json::{Value, json};
use tokio::time::sleep;

use crate::{
    streams::rig::Exchange,
    support::{client::Caller, eventually, in_time, sse::Message},
};

/// One more than a cell's replicas, so that some node relays.
const NODES: usize = 4;
const ACCOUNTS: u64 = 6;

/// Each cell's events, up to its first audit marker.
type Journals = [Vec<Message>; 2];

/// Reads from the start, and moves to the next node after `per_node` messages or a failure.
async fn read(nodes: &[Caller], per_node: usize) -> Journals {
    let (mut journals, mut cursor) = (Journals::default(), "start".to_owned());
    let is_cut = |journal: &Vec<Message>| journal.last().is_some_and(|last| last.name == "cut");
    for node in nodes.iter().cycle() {
        let Some(mut stream) = node.try_sse(&format!("/v1/events?heartbeat=true&cursor={cursor}")).await else {
            continue;
        };
        for _ in 0..per_node {
            let Some(message) = stream.try_next().await else { break };
            cursor.clone_from(&message.id);
            let Some(cell) = message.json["cell"].as_u64() else { continue };
            let journal = &mut journals[cell as usize];
            if !is_cut(journal) {
                assert_eq!(message.json["sequence"], journal.len() + 1, "a gap or a repeat in cell {cell}");
                journal.push(message);
            }
            if journals.iter().all(is_cut) {
                return journals;
            }
        }
    }
    unreachable!("a cluster has nodes")
}

/// Closes a volume with market records of about 100 KB each. Returns the market's cell.
async fn fill_a_volume(operator: &Caller) -> u64 {
    let runners: Vec<_> = (1..=500).map(|id| json!({"id": id, "name": "x".repeat(100)})).collect();
    let created = operator.submit("/v1/markets", json!({"event": 1, "name": "Large", "runners": runners})).await;
    for action in ["open", "suspend"].repeat(11) {
        operator.ok("POST", &format!("/v1/markets/{}/{action}", created["market"]), json!({})).await;
    }
    (created["market"].as_u64().unwrap() - 100_000_000) % 1_024
}

/// Sums the postings by kind of ledger account, and wallets also by owner.
fn balances(journals: &Journals) -> BTreeMap<String, i64> {
    let mut balances = BTreeMap::new();
    let posts = journals.iter().flatten().filter(|message| message.name == "post");
    for posting in posts.flat_map(|post| post.json["data"]["postings"].as_array().unwrap()) {
        for (side, sign) in [(&posting["debit"], -1), (&posting["credit"], 1)] {
            let kind = side["kind"].as_str().unwrap();
            for key in [kind.to_owned(), format!("{kind} {}", side["account"])] {
                *balances.entry(key).or_default() += sign * posting["amount"].as_i64().unwrap();
            }
        }
    }
    balances
}

#[tokio::test]
async fn a_reader_sees_no_gap_and_no_repeat_and_the_postings_give_every_balance() {
    let mut exchange =
        Exchange::start(NODES, &[("SNAPSHOT_EVERY_ENTRIES", "100"), ("SNAPSHOT_KEEP_ENTRIES", "10")]).await;
    let nodes: Vec<_> = (0..NODES).map(|node| exchange.node(node)).collect();
    let (operator, mut markets) = (&nodes[0], Vec::new());
    for id in 1..=ACCOUNTS {
        operator.account(id).await;
        markets.push(operator.market(id).await);
    }
    let volume = format!("archive/{}-0.journal", fill_a_volume(operator).await);
    let (trades, gateway) = (Cell::new(0), Cell::new(Some(0)));
    let faults = async {
        let cluster = &mut exchange.cluster;
        let files: Vec<_> = (0..NODES).map(|node| cluster.data(node).join(&volume)).collect();
        eventually("snapshots have purged the log", async || files.iter().filter(|file| file.exists()).count() == 3)
            .await;
        let emptied = files.iter().rposition(|file| file.exists()).unwrap();
        for (node, user) in nodes.iter().enumerate() {
            gateway.set(Some((node + 1) % NODES));
            let before = trades.get();
            eventually("the load has moved", async || trades.get() > before + 1).await;
            cluster.kill(node);
            if node == emptied {
                fs::remove_dir_all(cluster.data(node)).unwrap();
            }
            eventually("trading goes on", async || trades.get() > before + 20).await;
            cluster.launch(node).unwrap();
            cluster.wait_ready(node).await.unwrap();
            let has_no_notes =
                |status: Value| status["nodes"].as_array().unwrap().iter().all(|node| node["note"].is_null());
            eventually("the node has rejoined", async || has_no_notes(user.get("/v1/cluster").await)).await;
        }
        eventually("the emptied node has the volume again", async || files[emptied].exists()).await;
        gateway.set(None);
    };
    let load = async {
        while let (Some(node), n) = (gateway.get(), trades.get()) {
            nodes[node].trade(markets[n as usize % 5], 1 + n % ACCOUNTS, 1 + (n + 1) % ACCOUNTS, 100 + n).await;
            trades.set(n + 1);
            sleep(Duration::from_millis(5)).await;
        }
        for market in &markets[..5] {
            operator.submit(&format!("/v1/markets/{market}/settle"), json!({"winners": [1]})).await;
        }
        for id in 1..=ACCOUNTS {
            eventually("payouts arrive", async || operator.get(&format!("/v1/accounts/{id}")).await["in_markets"] == 0)
                .await;
        }
        operator.trade(markets[5], 1, 2, 700).await;
        operator.get("/v1/audit").await
    };
    let ((), audit, live) = tokio::join!(faults, load, read(&nodes, 97));

    let count = |name| live.iter().flatten().filter(|message| message.name == name).count() as u64;
    assert_eq!(count("fill"), 2 * (trades.get() + 1));
    let balances = balances(&live);
    for id in 1..=ACCOUNTS {
        assert_eq!(operator.get(&format!("/v1/accounts/{id}")).await["available"], balances[&format!("wallet {id}")]);
    }
    assert_eq!([balances["margin 1"], balances["margin 2"]], [1_400, 700]);
    for (kind, field) in
        [("margin", "margin"), ("held", "held"), ("commission", "commission"), ("transit", "in_flight")]
    {
        assert_eq!(audit[field], balances[kind], "{kind}");
    }
    let texts = |journals: &Journals| journals.iter().flatten().map(|message| message.text.clone()).collect::<Vec<_>>();
    assert!(!texts(&live).concat().contains("private name"));
    for node in nodes.chunks(1) {
        assert!(
            texts(&in_time("a full read", read(node, usize::MAX)).await) == texts(&live),
            "a node sends other bytes"
        );
    }
}
