//! 500 bets a second, and the check that every acknowledged one is still there.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, Mutex},
    time::Duration,
};

use serde_json::{Value, json};
use tokio::{
    task::JoinSet,
    time::{Instant, MissedTickBehavior, interval, sleep},
};

use super::client::Caller;

/// Each account sends two calls a second.
pub const ACCOUNTS: u64 = 25;
const ORDERS_PER_CALL: u64 = 10;
const MARKETS: u64 = 8;

#[derive(Default)]
struct Shared {
    /// The nodes that a load balancer would use. Empty to stop.
    nodes: Vec<Caller>,
    acknowledged: BTreeMap<u64, BTreeSet<u64>>,
    failures: Vec<String>,
}

pub struct Load {
    shared: Arc<Mutex<Shared>>,
    clients: JoinSet<()>,
    began: Instant,
}

pub async fn open_market(api: &Caller, event: u64) -> u64 {
    let runners = [1, 2].map(|id| json!({"id": id, "name": format!("Runner {id}")}));
    let market = json!({"reference": format!("m{event}"), "event": event, "name": "Win", "runners": runners});
    let market = api.ok("POST", "/v1/markets", market).await["market"].as_u64().unwrap();
    api.ok("POST", &format!("/v1/markets/{market}/open"), json!({})).await;
    market
}

pub async fn open_account(api: &Caller, account: u64) {
    api.ok("POST", "/v1/accounts", json!({"account": account, "name": "Bettor"})).await;
    api.ok("POST", &format!("/v1/accounts/{account}/deposit"), json!({"reference": "d", "amount": 1_000_000_000}))
        .await;
}

/// Even accounts back and odd accounts lay, so that their orders match.
pub fn orders(account: u64, reference: u64, count: u64) -> Value {
    let order =
        json!({"runner": 1, "side": if account.is_multiple_of(2) { "BACK" } else { "LAY" }, "price": 200, "size": 200});
    json!({"account": account, "reference": reference.to_string(), "orders": vec![order; count as usize]})
}

/// The ids of all of an account's orders in a market.
pub async fn order_ids(api: &Caller, account: u64, market: Option<u64>) -> BTreeSet<u64> {
    let (mut ids, market) = (BTreeSet::new(), market.map_or(String::new(), |market| format!("&market={market}")));
    let mut after = String::new();
    loop {
        let page = api.get(&format!("/v1/orders?account={account}&limit=1000{market}{after}")).await;
        let page: Vec<u64> =
            page["orders"].as_array().unwrap().iter().map(|order| order["order"].as_u64().unwrap()).collect();
        let Some(last) = page.last() else { return ids };
        after = format!("&after={last}");
        ids.extend(page);
    }
}

impl Load {
    pub async fn start(api: Caller) -> Self {
        let mut markets = Vec::new();
        for event in 1..=MARKETS {
            markets.push(open_market(&api, event).await);
        }
        let shared = Arc::new(Mutex::new(Shared { nodes: vec![api.clone()], ..Shared::default() }));
        let mut clients = JoinSet::new();
        for account in 1..=ACCOUNTS {
            open_account(&api, account).await;
            clients.spawn(bet(shared.clone(), account, markets.clone()));
        }
        Self { shared, clients, began: Instant::now() }
    }

    pub fn use_nodes(&self, nodes: impl IntoIterator<Item = Caller>) {
        self.shared.lock().unwrap().nodes = nodes.into_iter().collect();
    }

    /// Stops betting, checks the orders and the books, and returns the calls that failed at their first attempt.
    pub async fn finish(self, api: &Caller) -> Vec<String> {
        self.use_nodes([]);
        self.clients.join_all().await;
        let Shared { acknowledged, failures, .. } = std::mem::take(&mut *self.shared.lock().unwrap());
        let bets: usize = acknowledged.values().map(BTreeSet::len).sum();
        eprintln!("{bets} bets in {:?}; {} calls were repeated", self.began.elapsed(), failures.len());
        assert_eq!(acknowledged.len() as u64, ACCOUNTS);
        for (account, ids) in acknowledged {
            assert!(order_ids(api, account, None).await == ids, "the orders of account {account} differ");
        }
        let audit = api.get("/v1/audit").await;
        assert_eq!((&audit["conserved"], &audit["problems"]), (&json!(true), &json!([])), "{audit}");
        failures
    }
}

/// A failed call is repeated under its reference until it has a verdict, so the orders of the account are known.
async fn bet(shared: Arc<Mutex<Shared>>, account: u64, markets: Vec<u64>) {
    let mut ticks = interval(Duration::from_millis(500));
    ticks.set_missed_tick_behavior(MissedTickBehavior::Skip);
    let mut api = None;
    for call in 0.. {
        ticks.tick().await;
        let path = format!("/v1/markets/{}/orders", markets[(account / 2 + call) as usize % markets.len()]);
        for attempt in 0.. {
            {
                let nodes = &shared.lock().unwrap().nodes;
                if nodes.is_empty() && attempt == 0 {
                    return;
                }
                api = nodes.get((account + call + attempt) as usize % nodes.len().max(1)).cloned().or(api);
            }
            let api = api.as_ref().unwrap();
            let (status, answer) = api.send("POST", &path, &orders(account, call, ORDERS_PER_CALL)).await;
            if status == 200 {
                let reports = answer["orders"].as_array().unwrap();
                let mut shared = shared.lock().unwrap();
                shared
                    .acknowledged
                    .entry(account)
                    .or_default()
                    .extend(reports.iter().filter_map(|r| r["order"].as_u64()));
                shared.failures.extend(reports.iter().find(|r| r["order"].is_null()).map(Value::to_string));
                break;
            }
            if attempt == 0 {
                shared.lock().unwrap().failures.push(format!("{}{path}: {status} {answer}", api.url));
            }
            assert!(attempt < 1_000, "{path}: {answer}");
            sleep(Duration::from_millis(100)).await;
        }
    }
}
