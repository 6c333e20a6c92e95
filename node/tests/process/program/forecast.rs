//! The traffic forecast in a running cluster.

use std::time::SystemTime;

use serde_json::{Value, json};
use stakehold_tools::tools::harness::Cluster;

use super::{
    markets::ctl,
    metrics,
    user::{User, ctl_json, start},
};

const SETTINGS: &[(&str, &str)] =
    &[("FORECAST_LEAD_S", "20"), ("FORECAST_QUIET_S", "2"), ("FORECAST_STORAGE_COMMANDS", "1000")];

fn in_seconds(seconds: u64) -> u64 {
    SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap().as_millis() as u64 + seconds * 1_000
}

use crate::support::eventually;

/// Waits until every running node publishes these sizes.
async fn all_desire(cluster: &Cluster, storage: u32, edge: u32) {
    let lines = [("storage", storage), ("edge", edge)]
        .map(|(role, nodes)| format!("\nstakehold_desired_nodes{{role=\"{role}\"}} {nodes}\n"));
    for node in cluster.nodes().iter().filter(|node| node.pid().is_some()) {
        eventually(&lines.concat(), async || {
            let text = metrics::of(&format!("http://{}", node.http)).await;
            lines.iter().all(|line| text.contains(line))
        })
        .await;
    }
}

#[tokio::test]
async fn an_entry_raises_the_desired_size_on_every_node_until_it_ends_or_is_removed() {
    let mut cluster = start(3, SETTINGS).await;
    all_desire(&cluster, 3, 0).await;
    let add = |end| format!("forecast add --name Final --start {} --end {}", in_seconds(15), in_seconds(end));
    let entry = ctl_json(&cluster, &format!("{} --commands 4000 --connections 6000", add(3_600)))["entry"].clone();
    all_desire(&cluster, 5, 2).await;

    let status = ctl_json(&cluster, "cluster status");
    let leader = status["cells"].as_array().unwrap().last().unwrap()["leader"].as_u64().unwrap() as usize - 1;
    cluster.kill(leader);
    all_desire(&cluster, 5, 2).await;
    let urls: Vec<String> = cluster.target().nodes.into_iter().map(|node| node.http).collect();
    ctl(&cluster, &format!("forecast remove {entry} --url {},{}", urls[leader], urls[(leader + 1) % 3]));
    all_desire(&cluster, 3, 0).await;

    cluster.launch_all().await.unwrap();
    ctl(&cluster, &format!("{} --commands 4000", add(20)));
    all_desire(&cluster, 5, 0).await;
    all_desire(&cluster, 3, 0).await;
    assert_eq!(ctl_json(&cluster, "forecast show")["entries"], json!([]));
}

#[tokio::test]
async fn the_history_adds_up_all_nodes_and_the_calendar_lists_each_event_once() {
    let cluster = start(3, SETTINGS).await;
    let (operator, start) = (User::operator(&cluster), in_seconds(3_000));
    for (name, node) in ["Winner", "Place", "Show"].into_iter().zip(cluster.target().nodes) {
        let market = format!("--event 42 --event-name Derby --name {name} --runner A --runner B --start {start}");
        ctl(&cluster, &format!("markets create {market} --target {}", node.http));
    }
    operator.wait_for("cluster/forecast", json!({"events": [{"event": 42, "name": "Derby", "start": start}]})).await;
    eventually("three commands and a prediction", async || {
        let forecast = operator.get("cluster/forecast?minutes=10").await;
        let commands = |minute: &Value| minute["actual"]["commands"].as_u64();
        let total: u64 = forecast["minutes"].as_array().unwrap().iter().filter_map(commands).sum();
        total == 3 && forecast["peak"]["commands"].as_u64() > Some(0)
    })
    .await;
}

#[test]
fn the_backtest_reads_two_files_and_names_the_one_at_fault() {
    let directory = tempfile::tempdir().unwrap();
    let [trace, calendar] = ["trace.csv", "calendar.csv"].map(|name| directory.path().join(name));
    let rows = (0..120).map(|minute| format!("2030-06-01 {}:{:02},20000\n", 14 + minute / 60, minute % 60));
    std::fs::write(&trace, rows.collect::<String>()).unwrap();
    let backtest = |events: &str, flags: &[&str]| {
        std::fs::write(&calendar, events).unwrap();
        super::stakehold(&["forecast", "backtest", "--json"]).args([&trace, &calendar]).args(flags).output().unwrap()
    };
    // A first event doubles the load, which with the headroom takes five nodes.
    let output = backtest("start\n2030-06-01 15:00\n", &["--from", "2030-06-01T15:00Z"]);
    let report: Value = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!(["minutes", "overloaded_minutes", "node_hours"].map(|name| report[name].clone()), [60, 0, 5]);
    let priced = ["--from", "2030-06-01T15:00Z", "--price-per-hour", "0.35", "--watts", "120"];
    let report: Value = serde_json::from_slice(&backtest("start\n2030-06-01 15:00\n", &priced).stdout).unwrap();
    assert_eq!(["cost", "fixed_cost", "kwh", "fixed_kwh"].map(|name| report[name].clone()), [1.75, 1.05, 0.6, 0.36]);
    for (events, flags, expected) in [
        ("start\nsoon\n", &[][..], "calendar.csv, line 2: \"soon\" is not a time"),
        ("2031-06-01 15:00", &[], "No event of"),
        ("start", &["--to", "2030-06-02"], "is not part of the trace"),
    ] {
        let output = backtest(events, flags);
        assert!(
            output.status.code() == Some(1) && String::from_utf8_lossy(&output.stderr).contains(expected),
            "{output:?}"
        );
    }
}
