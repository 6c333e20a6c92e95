//! Checks that no acknowledged write is lost while three real processes under load are killed, frozen and restarted.
//!
//! - `workload`, `client`: generate the load, through `endpoints` and with choices from `rng`.
//! - `chaos`: injects the faults. `logs` checks that some of them interrupted a funding.
//! - `oracle`: records every request and response. `check` compares them with the final state.
//!
//! Timings are printed, never asserted. Wait for a condition by polling it, not with a fixed sleep.

mod chaos;
mod check;
mod client;
mod endpoints;
mod logs;
mod oracle;
mod rng;
mod workload;

use std::{
    ffi::OsString,
    str::FromStr,
    sync::Arc,
    time::{Duration, SystemTime},
};

use stakehold_tools::tools::harness::{Cluster, Layout};

use self::{endpoints::Endpoints, oracle::Oracle, rng::Rng, workload::Workload};
use crate::support::{machine, program};

/// Set through the environment: `CRASH_SEED=7 CRASH_KILLS=100 cargo test --test process crash`. `CRASH_HISTORY=FILE` records
/// all requests and responses for `sim check FILE`.
struct Parameters {
    seed: u64,
    kills: u32,
    clients: u64,
    /// The period over which the kills are spread. A slow machine takes longer.
    seconds: u64,
    /// A client's longest pause between two requests.
    pause_ms: u64,
    history: Option<OsString>,
}

impl Parameters {
    fn from_environment() -> Self {
        let clock = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).map_or(1, |now| now.as_micros() as u64);
        Self {
            seed: number("CRASH_SEED", clock % 1_000_000),
            kills: number("CRASH_KILLS", 20),
            clients: number("CRASH_CLIENTS", 64),
            seconds: number("CRASH_SECONDS", 60),
            pause_ms: number("CRASH_PAUSE_MS", 60),
            history: std::env::var_os("CRASH_HISTORY"),
        }
    }
}

fn number<T: FromStr>(name: &str, default: T) -> T {
    match std::env::var(name) {
        Ok(text) => text.parse().ok().unwrap_or_else(|| panic!("{name} is {text:?}, which is not a number")),
        Err(_) => default,
    }
}

/// Small segments and frequent snapshots exercise log purging, and catch-up by both log and snapshot.
const SETTINGS: &[(&str, &str)] = &[
    ("LOG_FORMAT", "json"),
    ("LOG_LEVEL", "info,stakehold_actors=debug"),
    ("SNAPSHOT_EVERY_ENTRIES", "300"),
    ("SNAPSHOT_KEEP_ENTRIES", "300"),
    ("WAL_SEGMENT_BYTES", "8388608"),
    ("LIMITS_ACCOUNT_RATE", "100000"),
    ("LIMITS_ACCOUNT_BURST", "100000"),
];

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn nothing_acknowledged_is_lost_when_nodes_die() {
    run(Layout { nodes: 3, cells: None, groups: None }, Parameters::from_environment()).await;
}

/// The layout of clusters from before shared groups, with a quarter of the kills.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow"]
async fn nothing_acknowledged_is_lost_with_one_group_per_cell() {
    let full = Parameters::from_environment();
    let short = Parameters { kills: full.kills.div_ceil(4), seconds: full.seconds / 4, history: None, ..full };
    run(Layout { nodes: 3, cells: Some(16), groups: Some(16) }, short).await;
}

async fn run(layout: Layout, parameters: Parameters) {
    machine::take();
    let Parameters { seed, kills, clients, seconds, pause_ms, history } = parameters;
    println!("CRASH_SEED={seed} CRASH_KILLS={kills} CRASH_CLIENTS={clients} CRASH_SECONDS={seconds}");
    let mut cluster =
        Cluster::start_with_layout(program(), layout, SETTINGS).await.unwrap_or_else(|error| panic!("{error}"));
    let endpoints = Arc::new(Endpoints::new(&cluster, history));
    let oracle = Arc::new(Oracle::default());
    let mut rng = Rng::new(seed);

    let workload = Workload::set_up(&endpoints, &oracle, &mut rng, clients).await;
    let tasks = workload.start(Duration::from_millis(pause_ms), &mut rng);
    let over = Duration::from_secs(seconds);
    let report = chaos::run(&mut cluster, &workload, &mut rng, kills, over).await;
    workload.stop();
    for task in tasks {
        task.await.expect("no workload task panics");
    }
    check::everything(&workload, &mut rng).await;
    endpoints.finish();

    report.print();
    oracle.print();
    let logs: Vec<_> = cluster.nodes().iter().map(|node| node.log().to_owned()).collect();
    let during_funding = logs::kills_during_funding(&cluster, &report.kills);
    println!("kills between a committed Fund and its verdict: {during_funding} of {}", report.kills.len());
    if kills >= chaos::KILLS_FOR_FUNDINGS && during_funding < chaos::FUNDINGS_MIN {
        oracle.wrong(format!("only {during_funding} kills fell between a committed Fund and its verdict"));
    }
    let wrong = oracle.violations();
    if !wrong.is_empty() {
        let kept = cluster.keep();
        println!("The cluster's directory is kept: {}", kept.display());
        for log in logs {
            println!("  log: {}", log.display());
        }
        panic!("{} things are wrong; CRASH_SEED={seed}; the first: {}", wrong.len(), wrong[0]);
    }
}
