//! A cluster goes from one node to three, five and three, and ends with none of its first nodes.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    time::Duration,
};

use futures::{StreamExt as _, stream};
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use crate::support::{
    client::Caller,
    eventually,
    load::{Load, open_account, open_market, order_ids, orders},
    site::Site,
};

/// The messages that a node logs at each step of a move or split.
const STEPS: [&str; 7] = [
    "planned a change of a group",
    "creating a replica",
    "adding a learner",
    "changing the voters",
    "a change of the group has ended",
    "deleting a replica",
    "splitting a group off",
];
const HISTORIAN: u64 = 1_000;

/// Sends SIGKILL to each node that logs one of the remaining steps, and starts it again.
#[derive(Default)]
struct Killer {
    steps: BTreeSet<&'static str>,
    read: BTreeMap<u16, usize>,
}

impl Killer {
    /// Watches for steps that are logged from now on.
    fn arm(&mut self, site: &Site, steps: &[&'static str]) {
        self.steps = steps.iter().copied().collect();
        self.read = site.running().into_iter().map(|node| (node, fs::read(site.log(node)).unwrap().len())).collect();
    }

    async fn look(&mut self, site: &mut Site) {
        for node in site.running().into_iter().filter(|_| !self.steps.is_empty()).collect::<Vec<_>>() {
            let log = fs::read_to_string(site.log(node)).unwrap();
            let new = &log[self.read.insert(node, log.len()).unwrap_or(0)..];
            if self.steps.extract_if(.., |step| new.contains(step)).next().is_some() {
                site.kill(node);
                sleep(Duration::from_millis(300)).await;
                site.launch(node);
            }
        }
    }

    async fn until_settled(&mut self, site: &mut Site, via: u16, members: usize) -> Value {
        let deadline = Instant::now() + Duration::from_secs(240);
        loop {
            for _ in 0..50 {
                self.look(site).await;
                sleep(Duration::from_millis(10)).await;
            }
            match site.settled(via, members).await {
                Some(list) => return list,
                None => assert!(Instant::now() < deadline, "{}", site.api(via).get("/v1/cluster/nodes").await),
            }
        }
    }
}

/// Settles a market with enough orders to fill archive volumes, which no snapshot carries.
async fn make_history(site: &Site) -> u64 {
    let api = site.api(1);
    let market = open_market(&api, 1_000).await;
    for account in [HISTORIAN, HISTORIAN + 1] {
        open_account(&api, account).await;
    }
    // A batch leaves only one line, and the statement is to be longer than a page.
    let path = format!("/v1/accounts/{HISTORIAN}/deposit");
    let deposit = |n: u32| api.ok("POST", &path, json!({"amount": 100, "reference": format!("line-{n}")}));
    stream::iter(0..1_000).map(deposit).buffer_unordered(20).count().await;
    for (call, account) in (0..120).zip([HISTORIAN, HISTORIAN + 1].into_iter().cycle()) {
        api.ok("POST", &format!("/v1/markets/{market}/orders"), orders(account, call, 100)).await;
    }
    api.ok("POST", &format!("/v1/markets/{market}/settle"), json!({"reference": "s", "winners": [1]})).await;
    market
}

async fn read_history(api: &Caller, market: u64) -> (Vec<Value>, BTreeSet<u64>) {
    let (mut lines, mut before): (Vec<Value>, _) = (Vec::new(), String::new());
    loop {
        let page = api.get(&format!("/v1/accounts/{HISTORIAN}/statement?limit=1000{before}")).await;
        let page = page["lines"].as_array().unwrap();
        let Some(last) = page.last() else { return (lines, order_ids(api, HISTORIAN, Some(market)).await) };
        before = format!("&before={}", last["number"]);
        lines.extend_from_slice(page);
    }
}

/// Returns the calls that failed at their first attempt.
async fn grow_and_shrink(kills: bool) -> Vec<String> {
    let mut site = Site::found(1).await;
    let market = make_history(&site).await;
    let load = Load::start(site.api(1)).await;
    let is_volume = |entry: fs::DirEntry| entry.file_name().to_string_lossy().ends_with(".volume");
    let has_volume = || fs::read_dir(site.path("n1/data/archive")).into_iter().flatten().flatten().any(is_volume);
    eventually("a volume is archived", async || has_volume()).await;
    let history = read_history(&site.api(1), market).await;
    assert_eq!((history.0.len() > 1_000, history.1.len()), (true, 6_000));

    let (mut killer, token) = (Killer::default(), site.token(1, json!({"uses": 5})).await);
    let pause = |paused| json!({"paused": paused});
    for (newcomers, groups) in [([2, 3], 3), ([4, 5], 5)] {
        site.api(1).ok("POST", "/v1/cluster/settings", pause(kills)).await;
        for node in newcomers {
            site.join(node, &token, &[]).await;
        }
        load.use_nodes(site.running().into_iter().map(|node| site.api(node)));
        killer.arm(&site, if kills { &STEPS } else { &[] });
        site.api(1).ok("POST", "/v1/cluster/settings", pause(false)).await;
        let list = killer.until_settled(&mut site, 2, groups).await;
        assert!(list["groups"].as_array().unwrap().len() > groups, "{list}");
    }
    assert_eq!(killer.steps, BTreeSet::new(), "a node was killed at every step");

    site.api(4).ok("POST", "/v1/cluster/settings", pause(true)).await;
    site.join(6, &token, &[]).await;
    load.use_nodes((4..=6).map(|node| site.api(node)));
    for node in 1..=3 {
        let path = format!("/v1/cluster/nodes/{node}/decommission");
        eventually("a node may leave", async || site.api(4).send("POST", &path, &json!({})).await.0 == 200).await;
    }
    killer.arm(&site, if kills { &STEPS[..6] } else { &[] });
    site.api(4).ok("POST", "/v1/cluster/settings", pause(false)).await;
    killer.until_settled(&mut site, 4, 3).await;
    for node in 1..=3 {
        let mut exit = None;
        eventually("a removed node stops", async || {
            exit = site.exit_of(node);
            exit.is_some()
        })
        .await;
        assert!(kills || exit.unwrap().success());
    }
    let failures = load.finish(&site.api(6)).await;
    assert!(read_history(&site.api(5), market).await == history, "the old statement and orders have changed");
    failures
}

#[tokio::test]
#[ignore = "slow"]
async fn no_call_fails_at_a_node_that_stays() {
    assert_eq!(grow_and_shrink(false).await, [""; 0]);
}

#[tokio::test]
#[ignore = "slow"]
async fn nothing_is_lost_when_a_node_is_killed_at_each_step() {
    assert!(!grow_and_shrink(true).await.is_empty(), "the kills were noticed");
}
