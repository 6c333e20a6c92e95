//! Runs `docker/up.sh`, which builds the image and starts three nodes, with each available launcher (Compose, plain
//! Docker). Then disconnects one node while placing bets, and reconnects it.
//!
//! The image needs a statically linked binary, so the first run rebuilds a few crates. Without a Docker engine, or with
//! `STAKEHOLD_DOCKER=0`, the test reports that it was skipped and passes.
//!
//! Every name, port and directory must be unique to this test process.

#![expect(clippy::disallowed_methods, reason = "real processes live in real time")]

mod cargo;

use std::{
    path::{Path, PathBuf},
    process::{Command, Output, Stdio},
    time::{Duration, Instant},
};

use cargo::tell_nothing;
use rustix::{
    io::Errno,
    process::{Pid, test_kill_process},
};
use stakehold::client::{Client, Target, target::NodeAddress};
use stakehold_actors::{
    api::{AuditView, ClusterStatus, NewOrder, Request, Response},
    domain::types::{AccountId, EventId, MarketDefinition, MarketId, Minor, OrderView, Reference, RunnerId, Side},
};
use stakehold_tools::tools::harness::Ports;
use tokio::time::{sleep, timeout};

/// A cold build of everything on a small machine.
const BUILD: Duration = Duration::from_secs(20 * 60);
/// Timeout of a Docker command.
const DOCKER: Duration = Duration::from_secs(90);
/// Timeout of a request, including retries.
const LIVENESS: Duration = Duration::from_secs(60);
/// Timeout of one attempt.
const ATTEMPT: Duration = Duration::from_secs(5);
/// Prefix of all resources that this test creates. The process id follows it.
const NAME: &str = "stakehold-test-";

/// A win market with two runners.
fn two_runners(event_name: &str) -> MarketDefinition {
    MarketDefinition {
        max_stake: Minor(100_000),
        ..MarketDefinition::win(EventId(7), event_name, (1..=2).map(|id| (id, format!("runner {id}"))))
    }
}

fn up_sh() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().expect("the workspace").join("docker/up.sh")
}

/// Runs a command to completion. Kills its process group after `limit`.
fn run(command: &mut Command, limit: Duration) -> Result<Output, String> {
    use std::os::unix::process::CommandExt as _;
    let name = format!("{command:?}");
    // Files, because pipes would have to be drained while the command runs.
    let file = || tempfile::tempfile().map_err(|error| error.to_string());
    let (mut out, mut err) = (file()?, file()?);
    let handle = |file: &std::fs::File| file.try_clone().map(Stdio::from).map_err(|error| error.to_string());
    command.stdin(Stdio::null()).stdout(handle(&out)?).stderr(handle(&err)?).process_group(0);
    let mut child = command.spawn().map_err(|error| format!("{name}: {error}"))?;
    let started = Instant::now();
    let status = loop {
        match child.try_wait().map_err(|error| error.to_string())? {
            Some(status) => break status,
            None if started.elapsed() > limit => {
                if let Some(group) = rustix::process::Pid::from_raw(child.id().cast_signed()) {
                    // Fails only if the group has just exited.
                    let _ = rustix::process::kill_process_group(group, rustix::process::Signal::KILL);
                }
                let _ = child.wait();
                return Err(format!("{name} did not end within {limit:?}"));
            }
            None => std::thread::sleep(Duration::from_millis(10)),
        }
    };
    let read = |file: &mut std::fs::File| {
        use std::io::{Read as _, Seek as _};
        let mut bytes = Vec::new();
        file.rewind().and_then(|()| file.read_to_end(&mut bytes)).map(|_| bytes).map_err(|error| error.to_string())
    };
    Ok(Output { status, stdout: read(&mut out)?, stderr: read(&mut err)? })
}

/// Like [`run`], but asserts success and returns standard output.
fn run_ok(command: &mut Command, limit: Duration) -> String {
    let output = run(command, limit).unwrap_or_else(|error| panic!("{error}"));
    let (out, err) = (String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
    assert!(output.status.success(), "{command:?} ended with {}:\n{out}\n{err}", output.status);
    out.into_owned()
}

fn docker(arguments: &[&str]) -> String {
    run_ok(Command::new("docker").args(arguments), DOCKER)
}

fn answers(program: &str, arguments: &[&str]) -> Result<(), String> {
    let output = run(Command::new(program).args(arguments), DOCKER)?;
    if output.status.success() { Ok(()) } else { Err(String::from_utf8_lossy(&output.stderr).trim().to_owned()) }
}

/// Why the test must be skipped, if so.
fn skip_reason() -> Option<String> {
    if std::env::var("STAKEHOLD_DOCKER").as_deref() == Ok("0") {
        return Some("STAKEHOLD_DOCKER=0 asks for that".into());
    }
    if let Ok(host) = std::env::var("DOCKER_HOST")
        && !host.starts_with("unix:")
    {
        return Some(format!("the engine at {host} does not see this machine's files"));
    }
    answers("docker", &["info"]).err().map(|why| format!("no Docker engine answers ({why})"))
}

/// The available values of `STAKEHOLD_START` for `up.sh`.
fn launchers() -> Vec<&'static str> {
    let mut launchers = Vec::new();
    if answers("docker", &["compose", "version"]).is_ok() {
        launchers.push("docker compose");
    }
    if answers("docker-compose", &["version"]).is_ok() {
        launchers.push("docker-compose");
    }
    launchers.push("docker");
    launchers
}

/// Removes the resources of earlier runs that were killed before cleaning up.
fn sweep() {
    let dead = |name: &str| -> bool {
        let number: String = name.trim_start_matches(NAME).chars().take_while(char::is_ascii_digit).collect();
        let pid = number.parse().ok().and_then(Pid::from_raw);
        name.starts_with(NAME) && pid.is_some_and(|pid| test_kill_process(pid) == Err(Errno::SRCH))
    };
    for name in docker(&["ps", "-a", "--format", "{{.Names}}"]).lines().filter(|name| dead(name)) {
        docker(&["rm", "-f", "-v", name]);
    }
    for name in docker(&["network", "ls", "--format", "{{.Name}}"]).lines().filter(|name| dead(name)) {
        docker(&["network", "rm", name]);
    }
    for name in docker(&["volume", "ls", "--format", "{{.Name}}"]).lines().filter(|name| dead(name)) {
        docker(&["volume", "rm", name]);
    }
    for name in docker(&["images", "--format", "{{.Repository}}:{{.Tag}}"]).lines().filter(|name| dead(name)) {
        docker(&["rmi", name]);
    }
    for entry in std::fs::read_dir(std::env::temp_dir()).into_iter().flatten().flatten() {
        if entry.file_name().to_str().is_some_and(dead) {
            // Fails if another user ran that test.
            let _ = std::fs::remove_dir_all(entry.path());
        }
    }
}

/// This test's containers, network, volume and image, removed on drop.
struct Containers {
    project: String,
    start: &'static str,
    home: PathBuf,
    http: u16,
    quic: u16,
    _ports: [Ports; 2],
}

impl Containers {
    fn new(start: &'static str, home: &Path) -> Self {
        let ports = [(); 2].map(|()| Ports::reserve().expect("free ports"));
        Self {
            project: format!("{NAME}{}", std::process::id()),
            start,
            home: home.to_owned(),
            http: ports[0].first(),
            quic: ports[1].first(),
            _ports: ports,
        }
    }

    fn up_sh(&self, program: Option<&Path>) -> Command {
        let mut command = Command::new(up_sh());
        tell_nothing(&mut command)
            .env("STAKEHOLD_PROJECT", &self.project)
            .env("STAKEHOLD_IMAGE", format!("{}:local", self.project))
            .env("STAKEHOLD_HOME", &self.home)
            .env("STAKEHOLD_HTTP_PORT", self.http.to_string())
            .env("STAKEHOLD_QUIC_PORT", self.quic.to_string())
            .env("STAKEHOLD_PROFILE", "dev")
            .env("STAKEHOLD_START", self.start)
            .env_remove("STAKEHOLD_PROGRAM");
        if let Some(program) = program {
            command.env("STAKEHOLD_PROGRAM", program);
        }
        command
    }

    fn container(&self, node: u16) -> String {
        format!("{}-n{node}-1", self.project)
    }

    fn network(&self) -> String {
        format!("{}_mesh", self.project)
    }

    fn target(&self) -> Target {
        let read = |name: &str| std::fs::read_to_string(self.home.join("cluster").join(name)).expect("up.sh wrote it");
        let node = |id: u16| NodeAddress {
            id,
            http: format!("http://127.0.0.1:{}", self.http + id - 1),
            quic: format!("127.0.0.1:{}", self.quic + id - 1),
        };
        let nodes: Vec<NodeAddress> = (1..=3).map(node).collect();
        Target {
            http: nodes[0].http.clone(),
            quic: Some(nodes[0].quic.clone()),
            token: Some(read("operator.token").trim().to_owned()),
            ca_pem: Some(read("ca.pem")),
            accounts: Vec::new(),
            nodes,
        }
    }
}

impl Drop for Containers {
    fn drop(&mut self) {
        if std::thread::panicking() {
            for node in 1..=3 {
                let logs = run(Command::new("docker").args(["logs", "--tail", "30", &self.container(node)]), DOCKER);
                if let Ok(logs) = logs {
                    println!("-- n{node} --\n{}", String::from_utf8_lossy(&[logs.stdout, logs.stderr].concat()));
                }
            }
        }
        // Errors are ignored, since a resource may already be gone.
        for node in 1..=3 {
            let _ = run(Command::new("docker").args(["rm", "-f", "-v", &self.container(node)]), DOCKER);
        }
        let _ = run(Command::new("docker").args(["network", "rm", &self.network()]), DOCKER);
        // Compose creates this volume even without monitoring, and `down` keeps it.
        let _ =
            run(Command::new("docker").args(["volume", "rm", "-f", &format!("{}_prometheus", self.project)]), DOCKER);
        let _ = run(Command::new("docker").args(["rmi", "-f", &format!("{}:local", self.project)]), DOCKER);
        // The nodes run as another user only if this test runs as root, which can remove their files.
        let _ = std::fs::remove_dir_all(self.home.join("cluster"));
    }
}

/// A client for each node's published HTTP port.
struct Clients(Vec<Client>);

impl Clients {
    fn new(target: &Target) -> Self {
        let client = |node: &NodeAddress| Client::http(&Target { http: node.http.clone(), ..target.clone() });
        Self(target.nodes.iter().map(|node| client(node).expect("a valid address")).collect())
    }

    /// Retries an idempotent request through `nodes` in turn until it succeeds.
    async fn call_with_retries(&self, nodes: &[usize], request: Request) -> Response {
        let started = Instant::now();
        let mut last = String::new();
        for attempt in 0.. {
            let node = nodes[attempt % nodes.len()];
            match timeout(ATTEMPT, self.0[node].call(request.clone())).await {
                Ok(Ok(response)) => return response,
                Ok(Err(error)) => last = format!("n{}: {error}", node + 1),
                Err(_) => last = format!("n{} gave no answer in {ATTEMPT:?}", node + 1),
            }
            assert!(started.elapsed() < LIVENESS, "no answer to {request:?}; the last: {last}");
            sleep(Duration::from_millis(20)).await;
        }
        unreachable!("attempts do not end: {last}")
    }

    /// Places a bet and returns the acknowledged order.
    async fn place(&self, nodes: &[usize], market: MarketId, account: u64, side: Side, name: &str) -> OrderView {
        let order = NewOrder::plain(RunnerId(1), side, 300, Minor(200));
        let (account, reference) = (AccountId(account), reference(name));
        match self.call_with_retries(nodes, Request::Place { account, market, reference, orders: vec![order] }).await {
            Response::Placed { reports, .. } => {
                reports[0].outcome.clone().unwrap_or_else(|no| panic!("{name}: {no:?}"))
            }
            other => panic!("{name}: {other:?}"),
        }
    }

    async fn orders(&self, node: usize, account: u64, market: MarketId) -> Vec<OrderView> {
        let request = Request::ListOrders { account: AccountId(account), market: Some(market) };
        match self.call_with_retries(&[node], request).await {
            Response::Orders(orders) => orders,
            other => panic!("{other:?}"),
        }
    }

    async fn audit(&self, node: usize) -> AuditView {
        match self.call_with_retries(&[node], Request::Audit).await {
            Response::Audit(view) => *view,
            other => panic!("{other:?}"),
        }
    }

    /// Polls a node's cluster status until it satisfies the predicate.
    async fn until(&self, node: usize, what: &str, condition: impl Fn(&ClusterStatus) -> bool) {
        let started = Instant::now();
        loop {
            match self.call_with_retries(&[node], Request::Status).await {
                Response::Status(status) if condition(&status) => return,
                status => assert!(started.elapsed() < LIVENESS, "not within {LIVENESS:?}: {what}: {status:#?}"),
            }
            sleep(Duration::from_millis(50)).await;
        }
    }
}

fn reference(name: &str) -> Reference {
    Reference::new(name).expect("short visible ASCII")
}

/// Creates two accounts with 1000.00 each, and an open market.
async fn set_up(clients: &Clients) -> MarketId {
    for (account, name) in [(1, "Ada"), (2, "Bob")] {
        let account = AccountId(account);
        clients.call_with_retries(&[0], Request::CreateAccount { account, name: name.into() }).await;
        let deposit = Request::Deposit { account, amount: Minor(100_000), reference: reference("first") };
        match clients.call_with_retries(&[1], deposit).await {
            Response::Wallet(receipt) => assert_eq!(receipt.available, Minor(100_000)),
            other => panic!("{other:?}"),
        }
    }
    let definition = two_runners("The Docker Stakes");
    let create = Request::CreateMarket { definition: Box::new(definition), reference: reference("market") };
    let Response::Market(view) = clients.call_with_retries(&[2], create).await else { panic!("no market") };
    let market = view.summary.market;
    clients.call_with_retries(&[0], Request::OpenMarket { market }).await;
    market
}

/// Places a lay and a back that matches it.
async fn match_pair(clients: &Clients, nodes: &[usize], market: MarketId, name: &str) -> [(u64, OrderView); 2] {
    let lay = clients.place(nodes, market, 2, Side::Lay, name).await;
    let back = clients.place(nodes, market, 1, Side::Back, name).await;
    assert_eq!((back.matched, back.remaining), (Minor(200), Minor(0)), "{name} is matched with {lay:?}");
    [(2, lay), (1, back)]
}

async fn play(containers: &Containers) {
    let target = containers.target();
    let clients = Clients::new(&target);
    let market = set_up(&clients).await;
    let mut bets = Vec::new();
    for node in 0..3 {
        bets.extend(match_pair(&clients, &[node], market, &format!("through-{node}")).await);
    }
    clients.until(0, "the three agree", |status| status.agrees(3)).await;

    // Disconnect n3. Its cells elect new leaders, and every bet is accepted.
    docker(&["network", "disconnect", &containers.network(), &containers.container(3)]);
    let cut = Instant::now();
    for n in 0..25 {
        bets.extend(match_pair(&clients, &[0, 1], market, &format!("cut-{n}")).await);
        if n == 0 {
            println!("  the first bet after the cut was taken and matched after {:?}", cut.elapsed());
        }
    }
    clients.until(0, "the cut is seen", |status| !status.nodes[2].reachable).await;
    let audit = clients.audit(1).await;
    assert!(audit.conserved && audit.sum == 0 && audit.problems.is_empty(), "while one is cut off: {audit:?}");

    // Reconnect it under the same DNS name.
    docker(&["network", "connect", "--alias", "n3", &containers.network(), &containers.container(3)]);
    let healed = Instant::now();
    clients.until(2, "the one that was cut off catches up", |status| status.agrees(3)).await;
    println!("  caught up {:?} after it was connected again", healed.elapsed());
    bets.extend(match_pair(&clients, &[2], market, "healed").await);

    // Read all bets through the node that was disconnected.
    for account in [1, 2] {
        let seen = clients.orders(2, account, market).await;
        let told: Vec<&OrderView> =
            bets.iter().filter(|(whose, _)| *whose == account).map(|(_, order)| order).collect();
        assert_eq!(seen.len(), told.len(), "nothing is lost, nothing is there twice");
        for order in told {
            let now = seen.iter().find(|now| now.order == order.order).unwrap_or_else(|| panic!("lost: {order:?}"));
            assert_eq!((&now.reference, now.matched), (&order.reference, Minor(200)), "{now:?}");
        }
    }
    for node in 0..3 {
        let audit = clients.audit(node).await;
        assert!(audit.conserved && audit.sum == 0 && audit.problems.is_empty(), "{audit:?}");
        assert_eq!(audit.external, 200_000, "what was paid in");
    }
    clients.until(1, "the three agree in the end", |status| status.agrees(3)).await;

    // The published UDP port: the native protocol, with the cluster's own CA.
    let native = Client::quic(&target).expect("a valid address");
    let request = Request::GetAccount { account: AccountId(1) };
    let answer = timeout(LIVENESS, native.call(request)).await.expect("it is answered");
    assert!(matches!(&answer, Ok(Response::Account(ada)) if ada.name == "Ada"), "{answer:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "builds the program again; `.ci/run deploy` runs it"]
async fn a_cluster_of_containers_loses_a_node_and_gets_it_back() {
    if let Some(why) = skip_reason() {
        use std::io::Write as _;
        // Not `eprintln!`, which the test runner hides for a passing test.
        let _ = writeln!(std::io::stderr(), "Skipped, not tested: the containers; {why}.");
        return;
    }
    sweep();
    let prefix = format!("{NAME}{}-", std::process::id());
    let directory = tempfile::Builder::new().prefix(&prefix).tempdir().expect("a directory");
    let mut program = None;
    for launcher in launchers() {
        let started = Instant::now();
        let containers = Containers::new(launcher, directory.path());
        let printed = run_ok(&mut containers.up_sh(program.as_deref()), BUILD);
        assert!(printed.contains(&format!("http://127.0.0.1:{}", containers.http)), "{printed}");
        println!("{launcher}: up after {:?}", started.elapsed());
        play(&containers).await;
        run_ok(containers.up_sh(program.as_deref()).arg("down"), DOCKER);
        let left =
            docker(&["ps", "-a", "--format", "{{.Names}}", "--filter", &format!("name={}-", containers.project)]);
        assert_eq!(left, "", "`up.sh down` takes its containers away");
        let networks = docker(&["network", "ls", "--format", "{{.Name}}"]);
        assert!(!networks.lines().any(|name| name == containers.network()), "and its network");
        println!("{launcher}: down after {:?}", started.elapsed());
        program = Some(directory.path().join("stakehold"));
    }
}
