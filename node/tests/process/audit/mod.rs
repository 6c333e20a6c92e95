//! The ledger audit, through each node's API and through `ctl`.
//!
//! Three real processes must sum to zero at every audit under load; an idle cluster would prove little. A cluster with
//! one penny too many must fail every audit.

mod unbalanced;

use std::{
    process::Output,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use stakehold::client::{Client, Target, cluster::Nodes};
use stakehold_actors::{
    api::{AuditView, LedgerView, Request, Response},
    domain::types::Minor,
};
use stakehold_tools::tools::{
    bench::{
        http::{Answer, Connection},
        setup::set_up,
        workload::FUNDS,
    },
    harness::Cluster,
};
use tokio::{process::Command, sync::watch, task::JoinSet, time::timeout};

use crate::support::program;

/// Timeout of any single step.
const LIVENESS: Duration = Duration::from_secs(40);
const CLIENTS: u32 = 8;
const WALLETS: u64 = 60;
/// Bets acknowledged between two audits.
const BETS_BETWEEN: u64 = 40;
/// Minimum number of audits. More follow, up to [`ROUNDS_MAX`], until one sees money in transit between cells.
const ROUNDS: usize = 9;
const ROUNDS_MAX: usize = 100;
/// Time allowed after the last bet for all transfers between cells to arrive.
const REST: Duration = Duration::from_secs(30);

/// Closed-loop clients that bet until this is dropped.
struct Load {
    acknowledged: watch::Sender<u64>,
    over: Arc<AtomicBool>,
    clients: JoinSet<()>,
}

impl Load {
    async fn start(target: &Target) -> Self {
        let exchange = Nodes::new(target, true).expect("valid addresses");
        let workload = set_up(&*exchange, 1, 7, WALLETS, 8, &|_, _| {}).await.unwrap_or_else(|error| panic!("{error}"));
        let (acknowledged, over) = (watch::Sender::new(0), Arc::new(AtomicBool::new(false)));
        let mut clients = JoinSet::new();
        for client in 0..CLIENTS {
            let node = &target.nodes[client as usize % target.nodes.len()];
            let address = node.http.trim_start_matches("http://").to_owned();
            let token = target.token.clone().expect("the operator's token");
            let (workload, acknowledged, over) = (workload.clone(), acknowledged.clone(), over.clone());
            clients.spawn(async move {
                let mut connection = Connection::open(&address, &token).await.expect("the node listens");
                for n in 0.. {
                    if over.load(Ordering::Relaxed) {
                        break;
                    }
                    match connection.place(&workload, client, n, 1).await.expect("the connection stays open") {
                        Answer::Taken { .. } => {
                            acknowledged.send_modify(|bets| *bets += 1);
                        }
                        Answer::Refused(code) => {
                            assert!(
                                ["BUSY", "UNAVAILABLE", "OUTCOME_UNKNOWN"].contains(&code.as_str()),
                                "bet {n}: {code}"
                            );
                        }
                    }
                }
            });
        }
        Self { acknowledged, over, clients }
    }

    fn acknowledged(&self) -> u64 {
        *self.acknowledged.borrow()
    }

    /// Waits until [`BETS_BETWEEN`] more bets are acknowledged.
    async fn more(&mut self) {
        let mut acknowledged = self.acknowledged.subscribe();
        let goal = self.acknowledged() + BETS_BETWEEN;
        let flow = timeout(LIVENESS, acknowledged.wait_for(|bets| *bets >= goal));
        tokio::select! {
            ended = self.clients.join_next() => panic!("a client has ended: {ended:?}"),
            flow = flow => drop(flow.unwrap_or_else(|_| panic!("stalled after {} bets", self.acknowledged()))),
        }
    }

    async fn stop(mut self) -> u64 {
        self.over.store(true, Ordering::Relaxed);
        while let Some(ended) = timeout(LIVENESS, self.clients.join_next()).await.expect("every client is answered") {
            ended.expect("no client panics");
        }
        self.acknowledged()
    }
}

async fn ctl(target: &Target, node: usize, arguments: &[&str]) -> Output {
    let mut command = Command::new(program());
    command.arg("ctl").args(arguments).kill_on_drop(true);
    command.env("STAKEHOLD_URL", &target.nodes[node].http);
    command.env("STAKEHOLD_TOKEN", target.token.as_deref().expect("the operator's token"));
    timeout(LIVENESS, command.output()).await.expect("it ends").expect("the program runs")
}

/// Audits through one node's HTTP API.
async fn audit(target: &Target, node: usize) -> AuditView {
    let target = Target { http: target.nodes[node].http.clone(), ..target.clone() };
    let client = Client::http(&target).expect("a valid address");
    match timeout(LIVENESS, client.call(Request::Audit)).await.expect("it is answered") {
        Ok(Response::Audit(view)) => *view,
        other => panic!("an audit was answered with {other:?}"),
    }
}

/// Audits until no money is in transit. A bet is acknowledged at its verdict, when the margin released to its
/// counterparties may still be between cells.
async fn at_rest(target: &Target) -> AuditView {
    let rest = async {
        loop {
            let view = audit(target, 0).await;
            if view.in_flight == 0 && view.held == 0 {
                break view;
            }
        }
    };
    let rest = timeout(REST, rest).await;
    rest.unwrap_or_else(|_| panic!("money is still on its way {REST:?} after the last bet"))
}

/// Audits through `ctl`. Returns whether it exited with 0, and its JSON output.
async fn audit_by_ctl(target: &Target, node: usize) -> (bool, serde_json::Value) {
    let output = ctl(target, node, &["ledger", "audit", "--json"]).await;
    let printed = serde_json::from_slice(&output.stdout).unwrap_or_else(|error| panic!("{error}: {output:?}"));
    (output.status.success(), printed)
}

/// Checks I9 from outside: a cell's ledger only grows, and its hash changes exactly when its length does.
fn assert_extends(before: &[LedgerView], now: &[LedgerView]) {
    assert_eq!(before.len(), now.len());
    for (before, now) in before.iter().zip(now) {
        assert_eq!(before.cell, now.cell);
        assert!(now.hash.len() == 64 && now.postings >= before.postings, "{before:?}, then {now:?}");
        assert_eq!(before.hash == now.hash, before.postings == now.postings, "{before:?}, then {now:?}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_books_add_up_at_every_moment_of_a_busy_exchange() {
    let cluster = Cluster::start(program(), 3, &[]).await.unwrap_or_else(|error| panic!("{error}"));
    let target = cluster.target();
    let mut load = Load::start(&target).await;
    let deposits = i128::from(FUNDS.0) * i128::from(WALLETS);
    let (mut wallets, mut caught) = (Vec::new(), 0);
    let mut ledgers = audit(&target, 0).await.ledgers;
    let posted = |ledgers: &[LedgerView]| ledgers.iter().map(|ledger| ledger.postings).sum::<u64>();
    let (cells, posted_before) = (ledgers.len(), posted(&ledgers));
    for round in 0..ROUNDS_MAX {
        if round >= ROUNDS && caught > 0 {
            break;
        }
        load.more().await;
        let view = audit(&target, round % 3).await;
        assert!(view.conserved && view.sum == 0 && view.problems.is_empty(), "round {round}: {view:?}");
        assert_eq!(view.external, deposits, "round {round}: what was paid in is all there is");
        assert!(view.margin > 0, "round {round}: bets are in the markets");
        println!(
            "after {} bets: {} in wallets, {} in markets, {} held, {} in flight",
            load.acknowledged(),
            view.available,
            view.margin,
            view.held,
            view.in_flight
        );
        assert_extends(&ledgers, &view.ledgers);
        ledgers = view.ledgers;
        wallets.push(view.available);
        caught += u32::from(view.in_flight != 0);
        if round % 3 == 0 {
            load.more().await;
            let (good, printed) = audit_by_ctl(&target, (round + 1) % 3).await;
            assert!(good && printed["sum"] == 0 && printed["conserved"] == true, "round {round}: {printed}");
        }
    }
    // Audits of an idle exchange would all be equal.
    wallets.sort_unstable();
    wallets.dedup();
    assert!(wallets.len() > 4, "the bets did not flow while it was audited: {wallets:?}");
    assert!(caught > 0, "no audit has caught money on its way between cells");
    let acknowledged = load.stop().await;
    println!("{acknowledged} bets were acknowledged meanwhile");
    let view = at_rest(&target).await;
    assert!(view.conserved && view.sum == 0 && view.external == deposits, "at rest: {view:?}");
    assert!(cells > 1 && posted(&view.ledgers) > posted_before + acknowledged, "every bet has postings: {view:?}");
    for node in 1..3 {
        assert_eq!(audit(&target, node).await.ledgers, view.ledgers, "at rest, through n{}", node + 1);
    }
}

#[tokio::test]
async fn a_penny_from_nowhere_fails_the_audit_through_every_node() {
    let target = timeout(LIVENESS, unbalanced::start(Minor(1))).await.expect("the cluster becomes ready");
    for node in 0..3 {
        let view = audit(&target, node).await;
        assert_eq!((view.sum, view.available, view.external), (1, 1, 0), "{view:?}");
        assert!(!view.conserved && view.problems.len() == 1, "{view:?}");

        let (good, printed) = audit_by_ctl(&target, node).await;
        assert!(!good && printed["sum"] == 1 && printed["conserved"] == false, "{printed}");

        let output = ctl(&target, node, &["ledger", "audit"]).await;
        let text = String::from_utf8_lossy(&output.stdout);
        assert_eq!(output.status.code(), Some(1), "{output:?}");
        assert!(text.contains("THE BOOKS DO NOT ADD UP.") && text.contains(&view.problems[0]), "{text}");
    }
}
