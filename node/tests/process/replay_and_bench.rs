//! The generated sample and a small benchmark against a cluster of three real processes.

use std::{path::Path, process::Stdio, sync::Arc, time::Duration};

use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};
use stakehold::client::{
    Target,
    cluster::{Exchange as _, Nodes},
    target::NodeAddress,
};
use stakehold_actors::api::{AuditView, Request, Response};
use stakehold_tools::tools::{
    bench::run::{Mode, Options, Target as Measured, run as measure},
    harness::{Cluster, Node, Usage},
    replay::{
        report::Notes,
        run::{Speed, run as replay},
    },
};
use tokio::{
    io::AsyncWriteExt as _,
    process::{Child, Command},
};

use crate::support::program;

#[tokio::test]
async fn a_cluster_of_processes_reproduces_the_sample_and_keeps_every_bet() {
    let cluster = Arc::new(Cluster::start(program(), 3, &[]).await.unwrap_or_else(|error| panic!("{error}")));
    let target = cluster.target();
    let exchange = Nodes::new(&target, true).unwrap();

    let samples = [Path::new(env!("CARGO_MANIFEST_DIR")).join("samples/two-races")];
    let report = replay(exchange.clone(), 1, &samples, Speed::Max, Arc::new(Notes::default()), &|_, _| {}).await;
    let report = report.unwrap_or_else(|error| panic!("{error}"));
    assert!(report.counts.percent() >= 99.0 && report.counts.messages == 404, "{report}\n{:?}", report.notes);
    assert!(report.conserved && report.fills > 0, "{report}");

    for (run, mode) in [(2, Mode::Http), (3, Mode::Quic)] {
        let ours = cluster.clone();
        let measured = Measured {
            nodes: cluster.nodes().iter().map(|node| node.http.to_string()).collect(),
            token: target.token.clone().unwrap(),
            exchange: exchange.clone(),
            usage: Box::new(move || ours.nodes().iter().map(Node::usage).collect::<Option<Vec<Usage>>>()),
        };
        let options = Options {
            mode,
            batch: 1,
            wallets: 60,
            markets: 8,
            clients: 6,
            duration: Duration::from_secs(2),
            warm_up: Duration::from_millis(200),
            seed: 1,
            run,
        };
        let report = measure(&measured, &options, &|_, _| {}).await.unwrap_or_else(|error| panic!("{error}"));
        assert!(report.acknowledged > 0 && report.found == report.acknowledged && report.conserved, "{report}");
        assert!(report.cells >= 16 && report.funded_across_cells.is_some_and(|share| share > 0.5), "{report}");
        assert!(report.cpu_us_per_bet.is_some_and(|cpu| cpu > 0.0) && report.fsyncs_per_bet > 0.0, "{report}");
    }

    // A client that knows only the nodes' URLs learns from them which cells they lead.
    let listed = exchange.call(Request::ListMarkets).await.unwrap();
    let Response::Markets(markets) = listed else { panic!("markets were asked for: {listed:?}") };
    let mut feeds_of_leaders = Vec::new();
    for nodes in target.nodes.chunks(1).chain([&target.nodes[..]]) {
        let known = |node: &NodeAddress| Target { http: node.http.clone(), nodes: Vec::new(), ..target.clone() };
        let nodes = Nodes::by_url(&nodes.iter().map(known).collect::<Vec<_>>()).unwrap();
        assert!(nodes.feed(markets[0].market).await.is_ok());
        feeds_of_leaders.push(nodes.feeds_of_leaders());
    }
    assert_eq!((feeds_of_leaders[3], feeds_of_leaders.iter().sum::<u64>()), (0, 1), "one of three leads it");
}

/// A cluster from `init`, and a shell whose environment names it.
struct Shell {
    cluster: Cluster,
    data: tempfile::TempDir,
}

const BENCH: &str = "bench --wallets 20 --markets 3 --clients 2 --warm-up 0s";
const WARNING: &str = "STAKEHOLD_URL names http://";

impl Shell {
    async fn new() -> Self {
        let cluster = Cluster::start_with_cells(program(), 1, Some(4), &[]).await;
        Self { cluster: cluster.unwrap(), data: tempfile::tempdir().unwrap() }
    }

    async fn spawn(&self, line: &str, input: &[u8]) -> Child {
        let target = self.cluster.target();
        let mut command = Command::new(env!("CARGO_BIN_EXE_stakehold"));
        command.args(line.split(' ')).env("STAKEHOLD_DATA", self.data.path()).kill_on_drop(true);
        command.env("STAKEHOLD_URL", target.http).env("STAKEHOLD_TOKEN", target.token.unwrap());
        let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
        child.stdin.take().unwrap().write_all(input).await.unwrap();
        child
    }

    /// The exit code, standard output and standard error.
    async fn run(&self, line: &str, input: &[u8]) -> (Option<i32>, Vec<u8>, String) {
        let output = self.spawn(line, input).await.wait_with_output().await.unwrap();
        (output.status.code(), output.stdout, String::from_utf8(output.stderr).unwrap())
    }

    async fn recording(&self) -> Vec<u8> {
        self.run("replay --generate 7 --messages 40", b"").await.1
    }

    async fn audit(&self) -> AuditView {
        let nodes = Nodes::new(&self.cluster.target(), false).unwrap();
        match stakehold_tools::tools::bench::setup::insist(&*nodes, Request::Audit).await.unwrap() {
            Response::Audit(audit) => *audit,
            other => panic!("{other:?}"),
        }
    }
}

#[tokio::test]
#[ignore = "slow"]
async fn both_commands_warn_first_and_leave_only_the_houses_share() {
    let shell = Shell::new().await;
    let bench = format!("{BENCH} --duration 300ms --json --yes");
    for (line, input) in [(bench.as_str(), Vec::new()), ("replay --json -", shell.recording().await)] {
        let (code, report, said) = shell.run(line, &input).await;
        assert!(code == Some(0) && said.starts_with(WARNING), "{line}: {said}");
        let (report, audit) = (serde_json::from_slice::<Value>(&report).unwrap(), shell.audit().await);
        let amount = |field: &str| i128::from(report["play_money"][field].as_i64().unwrap());
        assert!(amount("withdrawn") > 0 && report["conserved"] == true, "{report}");
        assert_eq!(amount("deposited") - amount("withdrawn"), audit.external, "{line}");
        assert_eq!(audit.external, audit.commission + audit.rounding, "{line}");
    }
}

#[tokio::test]
#[ignore = "slow"]
async fn the_feed_benchmark_delivers_every_change_to_every_follower() {
    let shell = Shell::new().await;
    let line = "bench --mode feed --followers 20 --rate 20 --warm-up 200ms --duration 1s --json";
    let (code, report, said) = shell.run(line, b"").await;
    assert_eq!(code, Some(0), "{said}");
    let report: Value = serde_json::from_slice(&report).unwrap();
    let number = |field: &str| report[field].as_u64().unwrap();
    assert!(report["mode"] == "feed" && number("changes") > 0 && number("p50_ms") > 0, "{report}");
    assert_eq!((number("delivered"), number("missed")), (20 * number("changes"), 0), "{report}");
    assert_eq!(shell.audit().await.external, 0);
}

#[tokio::test]
#[ignore = "slow"]
async fn an_interrupted_run_withdraws_everything() {
    let shell = Shell::new().await;
    let bench = format!("{BENCH} --duration 2m");
    for (line, input) in [(bench.as_str(), Vec::new()), ("replay --speed 0.5 -", shell.recording().await)] {
        let mut child = shell.spawn(line, &input).await;
        while shell.audit().await.margin == 0 {
            assert_eq!(child.try_wait().unwrap(), None, "{line}");
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
        kill_process(Pid::from_raw(child.id().unwrap().cast_signed()).unwrap(), Signal::INT).unwrap();
        let (output, audit) = (child.wait_with_output().await.unwrap(), shell.audit().await);
        assert_eq!((output.status.code(), audit.external, audit.margin), (Some(1), 0, 0), "{output:?}");
        assert!(!String::from_utf8_lossy(&output.stderr).contains("incomplete"), "{output:?}");
    }
}

#[tokio::test]
#[ignore = "slow"]
async fn a_flag_or_the_token_of_dev_silences_the_warning_and_its_address_does_not() {
    let shell = Shell::new().await;
    let target = shell.cluster.target();
    let said = shell.run(&format!("replay --target {} -", target.http), b"").await.2;
    assert_eq!(said, "standard input holds no message of a market.\n");
    for (token, warns) in [(target.token.as_deref(), false), (Some("of an earlier dev"), true)] {
        let info = json!({"http": target.http, "operator_token": token});
        std::fs::write(shell.data.path().join("info.json"), info.to_string()).unwrap();
        let said = shell.run("replay -", b"").await.2;
        assert_eq!(said.starts_with(WARNING), warns, "{said}");
    }
}

/// Runs a tiny embedded benchmark, which must pass its own checks, and returns its JSON report.
async fn embedded(line: &str, directory: &Path) -> Value {
    let line = format!("bench --embedded --json --cells 4 --wallets 20 --markets 4 {line}");
    let mut command = Command::new(env!("CARGO_BIN_EXE_stakehold"));
    let output = command.args(line.split(' ')).current_dir(directory).output().await.unwrap();
    assert!(output.status.success(), "{output:?}");
    serde_json::from_slice(&output.stdout).unwrap()
}

/// A count summed over the phases of a report.
fn total(report: &Value, field: &str) -> u64 {
    ["before", "during", "after"].iter().map(|phase| report[phase][field].as_u64().unwrap()).sum()
}

#[tokio::test]
#[ignore = "slow"]
async fn each_rate_is_offered_in_full_and_plotted() {
    let directory = tempfile::tempdir().unwrap();
    let line = "--groups 1 --to-leader --rate 40,80 --batch 2 --warm-up 0 --duration 500ms --plot plot.svg";
    let report = embedded(line, directory.path()).await;
    assert!(report["groups"] == 1 && report["tokens"] == "account", "{report}");
    for (run, calls) in [(&report["runs"][0], 10), (&report["runs"][1], 20)] {
        assert!(run["calls"] == calls && run["found"] == 2 * calls, "{report}");
    }
    assert_eq!(std::fs::read_to_string(directory.path().join("plot.svg")).unwrap().matches("<circle").count(), 4);
}

#[tokio::test]
#[ignore = "slow"]
async fn a_surge_has_twenty_times_the_calls_and_cancels_resting_orders() {
    let report = embedded("--mode surge --max-rate 100 --warm-up 0 --duration 500ms", Path::new(".")).await;
    assert_eq!(["before", "during", "after"].map(|phase| report[phase]["calls"].clone()), [5, 100, 5], "{report}");
    assert!(report["cancels"]["served"] == 10 && report["found"] == 110 && report["groups"] == 3, "{report}");
}

#[tokio::test]
#[ignore = "slow"]
async fn a_mixed_load_has_every_kind_of_call_and_reports_each_nodes_cost() {
    let report =
        embedded("--mode mix --nodes 4 --clients 2 --followers 4 --warm-up 0 --duration 3s", Path::new(".")).await;
    let rates = ["quotes", "cancels", "takes", "reads"].map(|kind| &report["calls"][kind]["served_per_second"]);
    assert!(rates.into_iter().chain([&report["deltas_per_second"]]).all(|rate| rate.as_f64() > Some(0.0)), "{report}");
    assert!(report["protocol"] == "https" && report["found"] == report["acknowledged"], "{report}");
    assert_eq!(report["working_us_per_bet"].as_array().map(Vec::len), Some(4), "{report}");
    assert!(report["per_million_bets"]["network_bytes"].as_u64() > Some(0), "{report}");
}

#[tokio::test]
#[ignore = "slow"]
async fn the_neighbour_sends_every_customer_operation_in_a_valid_form() {
    let report = embedded("--mode neighbour --bets 100 --rate 50 --warm-up 0 --duration 100ms", Path::new(".")).await;
    let operations = report["operations"].as_array().unwrap();
    let statuses = |name: &str| &operations.iter().find(|harm| harm["operation"] == name).unwrap()["statuses"];
    for served in ["statement", "starting_prices", "events", "cleared_orders", "cancel_order", "replace", "ticket"] {
        assert!(statuses(served)["200"].is_u64(), "{served}: {}", statuses(served));
    }
    for (served, status) in [("public_markets", "200"), ("activity", "200"), ("register", "202")] {
        assert!(statuses(served)[status].is_u64(), "{served}: {}", statuses(served));
    }
    assert!(
        operations.iter().all(|harm| harm["operation"] != "settle" && harm["statuses"]["500"].is_null()),
        "{report}"
    );
}

#[tokio::test]
#[ignore = "slow"]
async fn a_settled_markets_bets_are_found_again() {
    let shell = Shell::new().await;
    let line = "bench --mode settle --bets 205 --wallets 20 --markets 3 --rate 50 --warm-up 0 --duration 200ms --json";
    let (code, report, said) = shell.run(line, b"").await;
    assert!(code == Some(0) && said.contains("Revoking the tokens of 20 accounts."), "{said}");
    let report: Value = serde_json::from_slice(&report).unwrap();
    assert_eq!(report["found"], 205 + total(&report, "acknowledged"), "{report}");
    assert!(report["play_money"]["markets_voided"] == 3 && shell.audit().await.commission > 0, "{report}");
}

#[tokio::test]
#[ignore = "slow"]
async fn bets_survive_the_death_of_their_leader() {
    let report = embedded("--mode failover --groups 1 --rate 50 --warm-up 0 --duration 3s", Path::new(".")).await;
    assert!(report.to_string().contains("BROKEN_CONNECTION") && report["pause_ms"].is_f64(), "{report}");
    assert!(total(&report, "calls") == 150 && report["found"] == total(&report, "acknowledged"), "{report}");
}

#[tokio::test]
#[ignore = "slow"]
async fn memory_is_read_after_filing_and_filed_bets_are_found_again() {
    let report = embedded("--mode memory --rounds 1 --bets 60", Path::new(".")).await;
    assert!(report["found"] == 240 && report["rounds"][0]["rss_mb_per_node"].as_f64() > Some(1.0), "{report}");
}
