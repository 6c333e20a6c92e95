//! `stakehold autoscale` follows the forecast with local processes.

use std::{
    fs,
    path::PathBuf,
    process::{Child, Command},
    time::SystemTime,
};

use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};
use stakehold_raft::disk::RealDisk;
use stakehold_tools::tools::harness::Ports;

use crate::support::{client::Caller, eventually, load::Load, site::Site};

/// The forecast looks six hours ahead, so that an entry counts at once and begins after the test.
const FORECAST: [&str; 6] =
    ["--forecast-lead-s", "21600", "--forecast-quiet-s", "2", "--forecast-storage-commands", "1000000"];
/// With the headroom, this takes five storage nodes.
const COMMANDS: u64 = 4_000_000;
/// This takes two edges, of which the autoscaler may start one.
const CONNECTIONS: u64 = 6_000;

/// The autoscaler's process and directory. Dropping it kills its nodes too.
struct Autoscaler {
    child: Option<Child>,
    dir: PathBuf,
    ports: Ports,
}

impl Autoscaler {
    fn new(site: &Site) -> Self {
        Self { child: None, dir: site.path("auto"), ports: Ports::reserve().unwrap() }
    }

    fn command(&self, site: &Site, max: u16) -> Command {
        let [port, max, edges] = [self.ports.first(), max, max.min(1)].map(|number| number.to_string());
        let mut command = site.client(1, &["autoscale", "--max", &max, "--http-port", &port, "--quic-port", &port]);
        command.args(["--max-edges", &edges]).arg("--dir").arg(&self.dir);
        command.args(["--", "--log-key"]).arg(site.path("log.key"));
        command
    }

    fn start(&mut self, site: &Site, max: u16) {
        let log = fs::OpenOptions::new().create(true).append(true).open(self.dir.with_extension("log")).unwrap();
        self.child = Some(self.command(site, max).stderr(log).spawn().unwrap());
    }

    /// Waits until it has exited by itself, or after the signal.
    async fn succeeds(&mut self, signal: Option<Signal>) {
        let child = self.child.as_mut().unwrap();
        signal.inspect(|signal| kill_process(Pid::from_child(child), *signal).unwrap());
        eventually("the autoscaler exits", async || child.try_wait().unwrap().is_some()).await;
        assert!(self.child.take().unwrap().wait().unwrap().success());
    }

    fn log(&self) -> String {
        fs::read_to_string(self.dir.with_extension("log")).unwrap_or_default()
    }

    fn node_dirs(&self) -> Vec<PathBuf> {
        let entries = fs::read_dir(&self.dir).into_iter().flatten().map(|entry| entry.unwrap().path());
        let mut dirs: Vec<PathBuf> = entries.filter(|path| path.is_dir()).collect();
        dirs.sort();
        dirs
    }

    /// The processes that have locked its nodes' data.
    fn pids(&self) -> Vec<Pid> {
        let pid = |dir: &PathBuf| Pid::from_raw(RealDisk::holder(&dir.join("data"))?.parse().ok()?);
        self.node_dirs().iter().filter_map(pid).collect()
    }
}

impl Drop for Autoscaler {
    fn drop(&mut self) {
        if let Some(mut child) = self.child.take() {
            let _ = child.kill().and_then(|()| child.wait());
        }
        for pid in self.pids() {
            let _ = kill_process(pid, Signal::KILL);
        }
        if std::thread::panicking() {
            eprintln!("the autoscaler's log:\n{}", self.log());
        }
    }
}

fn now_ms() -> u64 {
    SystemTime::UNIX_EPOCH.elapsed().unwrap().as_millis() as u64
}

/// Announces a peak. It replaces the one with the same start.
async fn announce(api: &Caller, start: u64, end: u64, peak: Value) -> Value {
    api.ok("POST", "/v1/cluster/forecast/entries", json!({"name": "Final", "start": start, "end": end, "peak": peak}))
        .await
}

async fn withdraw(api: &Caller, entry: &Value) {
    api.ok("DELETE", &format!("/v1/cluster/forecast/entries/{}", entry["entry"]), json!({})).await;
}

fn members(list: &Value) -> Vec<&Value> {
    list["nodes"].as_array().unwrap().iter().filter(|node| node["state"] != "removed").collect()
}

#[tokio::test]
#[ignore = "slow"]
async fn a_calendar_entry_takes_three_nodes_to_five_before_it_begins_and_back_after_it() {
    let site = Site::found_with(3, &FORECAST).await;
    let (api, mut autoscaler) = (site.api(1), Autoscaler::new(&site));
    let load = Load::start(api.clone()).await;
    let keyless = site.client(1, &["autoscale", "--max", "6", "--dir"]).arg(&autoscaler.dir).output().unwrap();
    assert!(String::from_utf8_lossy(&keyless.stderr).contains("--log-key"), "{keyless:?}");
    autoscaler.start(&site, 6);
    let start = now_ms() + 3_600_000;
    let entry = announce(&api, start, start + 60_000, json!({"commands": COMMANDS})).await;
    let list = site.until_settled(1, 5).await;
    assert!(members(&list).iter().all(|node| node["replicas"].as_u64() > Some(0)), "{list}");
    assert_eq!(api.get("/v1/cluster/forecast").await["storage"], json!({"desired": 5, "current": 5}));

    // The event is brought forward, so that it begins and ends.
    announce(&api, now_ms(), now_ms() + 10_000, json!({"commands": COMMANDS})).await;
    withdraw(&api, &entry).await;
    let list = site.until_settled(1, 3).await;
    assert_eq!(Vec::from_iter(members(&list).iter().map(|node| &node["node"])), [1, 2, 3]);
    assert_eq!(api.get("/v1/cluster/forecast").await["entries"], json!([]), "it shrank before the end");
    eventually("the directories are deleted", async || autoscaler.node_dirs().is_empty()).await;
    autoscaler.succeeds(Some(Signal::TERM)).await;
    load.finish(&api).await;
}

#[tokio::test]
#[ignore = "slow"]
async fn it_takes_its_nodes_over_after_a_restart_revives_them_and_removes_none_while_a_member_is_down() {
    let mut site = Site::found_with(3, &FORECAST).await;
    let (api, mut autoscaler) = (site.api(1), Autoscaler::new(&site));
    autoscaler.start(&site, 4);
    let start = now_ms() + 3_600_000;
    announce(&api, start, start + 60_000, json!({"commands": COMMANDS, "connections": CONNECTIONS})).await;
    let list = site.until_settled(1, 5).await;
    assert_eq!(members(&list).iter().filter(|node| node["role"] == "edge").count(), 1, "{list}");
    let second = autoscaler.command(&site, 4).output().unwrap();
    assert!(String::from_utf8_lossy(&second.stderr).contains("Another `stakehold autoscale` uses"), "{second:?}");

    eventually("both nodes run", async || autoscaler.pids().len() == 2).await;
    let pids = autoscaler.pids();
    autoscaler.succeeds(Some(Signal::INT)).await;
    kill_process(pids[0], Signal::KILL).unwrap();
    site.kill(3);
    autoscaler.start(&site, 0);
    eventually("the killed node runs again", async || matches!(autoscaler.pids()[..], [new, _] if new != pids[0]))
        .await;
    assert_eq!(autoscaler.pids()[1], pids[1]);
    eventually("the shrink is held", async || autoscaler.log().contains("no node is removed while n3 is down")).await;
    let list = api.get("/v1/cluster/nodes").await;
    assert_eq!(members(&list).iter().filter(|node| node["state"] == "active").count(), 5, "{list}");

    site.launch(3);
    autoscaler.succeeds(None).await;
    site.until_settled(1, 3).await;
    assert!(autoscaler.node_dirs().is_empty());
}

#[tokio::test]
#[ignore = "slow"]
async fn it_refuses_a_directory_with_nodes_of_another_cluster() {
    let site = Site::found_with(1, &[&FORECAST[..], &["--forecast-storage-min", "1"]].concat()).await;
    let mut autoscaler = Autoscaler::new(&site);
    autoscaler.start(&site, 1);
    announce(&site.api(1), now_ms(), now_ms() + 3_600_000, json!({"connections": CONNECTIONS})).await;
    eventually("an edge runs", async || autoscaler.pids().len() == 1).await;
    autoscaler.succeeds(Some(Signal::TERM)).await;
    fs::write(autoscaler.dir.join("cluster"), "another").unwrap();
    let output = autoscaler.command(&site, 0).output().unwrap();
    assert_eq!(output.status.code(), Some(1));
    assert!(String::from_utf8_lossy(&output.stderr).contains("holds nodes of another cluster"), "{output:?}");
    assert_eq!(members(&site.until_settled(1, 2).await).len(), 2);
}
