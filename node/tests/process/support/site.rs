//! Nodes as an operator runs them: `init`, `serve` and `serve --join-file`, each in a directory of its own.

use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
    process::{Child, Command, ExitStatus, Output, Stdio},
    thread,
};

use serde_json::{Value, json};
use stakehold_tools::tools::harness::Ports;

use super::{PROGRAM, client::Caller, eventually, machine};

struct Process {
    child: Option<Child>,
    http: String,
    /// Arguments after `--config`.
    arguments: Vec<String>,
}

pub struct Site {
    processes: BTreeMap<u16, Process>,
    ports: Vec<Ports>,
    token: String,
    directory: tempfile::TempDir,
}

impl Site {
    /// Founds a cluster of one or three nodes with eight cells, all of which can admit nodes.
    pub async fn found(nodes: u16) -> Self {
        Self::found_with(nodes, &[]).await
    }

    /// As [`Self::found`], with further arguments of `serve`.
    pub async fn found_with(nodes: u16, flags: &[&str]) -> Self {
        let mut init = Command::new(PROGRAM);
        init.args(["init", "--cells", "8"]);
        let (mut site, _) = Self::write(init, nodes, flags).await;
        site.start().await;
        site
    }

    /// Has `init` or `restore` write the nodes' directories, and also returns its result. Starts nothing.
    pub async fn write(mut command: Command, nodes: u16, flags: &[&str]) -> (Self, Value) {
        machine::take();
        let (directory, ports) = (tempfile::tempdir().unwrap(), Ports::reserve().unwrap());
        let (first, count) = (ports.first().to_string(), nodes.to_string());
        command.args(["--json", "--nodes", &count, "--http-port", &first, "--quic-port", &first]);
        // More nodes than reserved ports get a loopback address each.
        let has_own_hosts = nodes > Ports::COUNT;
        command.args(["--host", "127.0.0.{node}", "--same-ports"].into_iter().filter(|_| has_own_hosts));
        let output = command.arg("--dir").arg(directory.path()).output().unwrap();
        let made: Value = serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{output:?}"));
        let process = |n: u16| {
            let http = made["nodes"][usize::from(n) - 1]["quic"].as_str().unwrap().to_owned();
            let listen = ["--listen-http", &http, "--listen-quic", &http].into_iter().filter(|_| has_own_hosts);
            let arguments = listen.chain(flags.iter().copied()).map(String::from).collect();
            Process { child: None, http, arguments }
        };
        let processes = (1..=nodes).map(|n| (n, process(n))).collect();
        let token = made["operator_token"].as_str().unwrap().to_owned();
        (Self { processes, ports: vec![ports], token, directory }, made)
    }

    /// Gives the nodes of an existing cluster's directory new ports. Starts nothing.
    pub fn open(directory: tempfile::TempDir, nodes: u16, token: &str) -> Self {
        machine::share();
        let ports = Ports::reserve().unwrap();
        let address = |n: u16| ports.address(n - 1).to_string();
        let process = |n| {
            let listen = [format!("--listen-http={}", address(n)), format!("--listen-quic={}", address(n))];
            let peers = (1..=nodes).map(|peer| format!("--peer=n{peer}={}", address(peer)));
            (n, Process { child: None, http: address(n), arguments: peers.chain(listen).collect() })
        };
        Self { processes: (1..=nodes).map(process).collect(), ports: vec![ports], token: token.into(), directory }
    }

    /// Kills all nodes, and starts them with further arguments.
    pub async fn restart(&mut self, flags: &[&str]) {
        self.running().into_iter().for_each(|node| self.kill(node));
        self.processes.values_mut().for_each(|process| process.arguments.extend(flags.iter().map(ToString::to_string)));
        self.start().await;
    }

    /// Starts all nodes, and waits until they are ready.
    pub async fn start(&mut self) {
        let nodes: Vec<u16> = self.processes.keys().copied().collect();
        nodes.iter().for_each(|node| self.launch(*node));
        for node in nodes {
            self.until_ready(node).await;
        }
    }

    pub fn path(&self, name: impl AsRef<Path>) -> PathBuf {
        self.directory.path().join(name)
    }

    pub fn log(&self, node: u16) -> PathBuf {
        self.path(format!("n{node}.log"))
    }

    pub fn api(&self, node: u16) -> Caller {
        Caller::new(format!("http://{}", self.processes[&node].http), Some(self.token.clone())).retrying()
    }

    pub fn operator_token(&self) -> &str {
        &self.token
    }

    /// The program as the operator's client of one node.
    pub fn client(&self, via: u16, arguments: &[&str]) -> Command {
        let mut command = Command::new(PROGRAM);
        command.args(arguments).env("STAKEHOLD_URL", self.api(via).url).env("STAKEHOLD_TOKEN", &self.token);
        command.env("STAKEHOLD_DATA", self.path("no-dev")).stdin(Stdio::null());
        command
    }

    pub fn running(&self) -> Vec<u16> {
        self.processes.iter().filter(|(_, process)| process.child.is_some()).map(|(node, _)| *node).collect()
    }

    fn serve(&self, node: u16) -> Command {
        let mut serve = Command::new(PROGRAM);
        serve.arg("serve").arg("--config").arg(self.path(format!("n{node}/node.toml"))).stdin(Stdio::null());
        serve.arg("--tls-ca-key").arg(self.path("ca.key")).args(&self.processes[&node].arguments);
        serve.args(["--snapshot-every-entries", "300", "--snapshot-keep-entries", "200"]);
        serve.args(["--log-level", "info,stakehold_raft::host::cluster=debug"]);
        serve
    }

    pub fn launch(&mut self, node: u16) {
        let log = fs::OpenOptions::new().create(true).append(true).open(self.log(node)).unwrap();
        let child = self.serve(node).stdout(log.try_clone().unwrap()).stderr(log).spawn().unwrap();
        self.processes.get_mut(&node).unwrap().child = Some(child);
    }

    /// Starts a node that is expected to refuse, and returns its exit code and message.
    pub fn refusal_of(&self, node: u16) -> (Option<i32>, String) {
        let Output { status, stderr, .. } = self.serve(node).output().unwrap();
        (status.code(), String::from_utf8(stderr).unwrap())
    }

    pub async fn token(&self, via: u16, body: Value) -> String {
        self.api(via).ok("POST", "/v1/cluster/join-tokens", body).await["token"].as_str().unwrap().to_owned()
    }

    /// Gives the directory `n<node>` new ports and a join file. Starts nothing.
    pub fn prepare(&mut self, node: u16, token: &str, flags: &[&str]) {
        let (ports, file) = (Ports::reserve().unwrap(), self.path(format!("n{node}.token")));
        fs::write(&file, format!("{token}\n")).unwrap();
        let http = ports.address(0).to_string();
        let arguments = ["--join-file", file.to_str().unwrap(), "--listen-http", &http, "--listen-quic", &http];
        let arguments = arguments.iter().chain(flags).map(|text| text.to_string()).collect();
        self.processes.insert(node, Process { child: None, http, arguments });
        self.ports.push(ports);
    }

    /// Joins a node, which must get the id `node`.
    pub async fn join(&mut self, node: u16, token: &str, flags: &[&str]) {
        self.prepare(node, token, flags);
        self.launch(node);
        self.until_ready(node).await;
        let config = fs::read_to_string(self.path(format!("n{node}/node.toml"))).unwrap();
        assert!(config.contains(&format!("\nnode = {node}\n")), "{config}");
    }

    pub async fn until_ready(&mut self, node: u16) {
        let api = self.api(node);
        eventually("a node is ready", async || {
            assert_eq!(self.exit_of(node), None, "{}", fs::read_to_string(self.log(node)).unwrap());
            api.send("GET", "/readyz", &json!({})).await.0 == 200
        })
        .await;
    }

    pub fn exit_of(&mut self, node: u16) -> Option<ExitStatus> {
        let child = &mut self.processes.get_mut(&node).unwrap().child;
        let status = child.as_mut()?.try_wait().unwrap()?;
        *child = None;
        Some(status)
    }

    pub fn kill(&mut self, node: u16) {
        if let Some(mut child) = self.processes.get_mut(&node).unwrap().child.take() {
            child.kill().unwrap();
            child.wait().unwrap();
        }
    }

    /// The result of `GET /v1/cluster/nodes` once it has `count` members and nothing is left to move.
    pub async fn settled(&self, via: u16, count: usize) -> Option<Value> {
        let (status, list) = self.api(via).send("GET", "/v1/cluster/nodes", &json!({})).await;
        let members = list["nodes"].as_array()?.iter().filter(|node| node["state"] != "removed").count();
        (status == 200 && list["settled"] == true && members == count).then_some(list)
    }

    pub async fn until_settled(&self, via: u16, count: usize) -> Value {
        let mut list = None;
        eventually("the moves end", async || {
            list = self.settled(via, count).await;
            list.is_some()
        })
        .await;
        list.unwrap()
    }
}

impl Drop for Site {
    fn drop(&mut self) {
        self.running().into_iter().for_each(|node| self.kill(node));
        for node in self.processes.keys().filter(|_| thread::panicking()) {
            let log = fs::read_to_string(self.log(*node)).unwrap_or_default();
            let lines: Vec<&str> = log.lines().collect();
            eprintln!("the end of the log of n{node}:\n{}", lines[lines.len().saturating_sub(40)..].join("\n"));
        }
    }
}
