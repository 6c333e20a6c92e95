//! Runs the program, a witness and some bets.

use std::{
    io::{BufRead as _, BufReader},
    path::{Path, PathBuf},
    process::{Child, Command, Output, Stdio},
};

use serde_json::{Value, json};
use stakehold::{
    client::{HttpClient, Target},
    protocol::log::keys::{KeyKind, SigningKey},
};
use stakehold_common::sys::world::SystemEntropy;
use stakehold_tools::tools::harness::Ports;

use crate::support::{PROGRAM, client::Caller, eventually};

pub fn log_key() -> SigningKey {
    SigningKey::generate("example.org/ledger", KeyKind::Log, &SystemEntropy).unwrap()
}

pub fn text(path: &Path) -> &str {
    path.to_str().unwrap()
}

pub fn run(args: &[&str]) -> Output {
    Command::new(PROGRAM).args(args).output().unwrap()
}

pub fn success(output: Output) -> String {
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}

#[track_caller]
pub fn assert_fails(output: Output, with: &str) {
    let error = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.code() == Some(1) && error.contains(with), "expected {with:?}: {output:?}");
}

/// A process that is killed when this is dropped.
pub struct Running(pub Child);

impl Drop for Running {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// `stakehold witness`, which can be stopped and started at one address.
pub struct WitnessProcess {
    pub dir: PathBuf,
    pub running: Option<Running>,
    /// Its entry for `log.witnesses`.
    pub entry: String,
    log_key: String,
    ports: Ports,
}

impl WitnessProcess {
    pub fn start(dir: PathBuf, log_key: &str) -> Self {
        let ports = Ports::reserve().unwrap();
        let mut witness = Self { dir, running: None, entry: String::new(), log_key: log_key.into(), ports };
        witness.restart();
        witness
    }

    pub fn restart(&mut self) {
        let (mut command, listen) = (Command::new(PROGRAM), self.ports.address(0).to_string());
        command.args(["witness", "--name", "example.org/witness", "--key", &self.log_key, "--listen", &listen]);
        let running =
            self.running.insert(Running(command.arg("--dir").arg(&self.dir).stdout(Stdio::piped()).spawn().unwrap()));
        self.entry = BufReader::new(running.0.stdout.take().unwrap()).lines().next().unwrap().unwrap();
    }

    pub fn key(&self) -> &str {
        self.entry.split(' ').next().unwrap()
    }

    /// The whole HTTP response.
    pub fn checkpoint(&self, origin: &str) -> String {
        use std::io::Write as _;
        let hash = ring::digest::digest(&ring::digest::SHA256, origin.as_bytes());
        let mut socket = std::net::TcpStream::connect(self.ports.address(0)).unwrap();
        write!(socket, "GET /{}/checkpoint HTTP/1.0\r\n\r\n", hex::encode(hash)).unwrap();
        std::io::read_to_string(socket).unwrap()
    }

    pub fn refusals(&self) -> usize {
        std::fs::read_dir(self.dir.join("refused")).unwrap().count()
    }
}

/// Sends an idempotent request until it succeeds, as through an election.
pub async fn call(caller: &Caller, method: &str, path: &str, body: Value) -> Value {
    let mut answer = Value::Null;
    eventually(path, async || {
        let (status, body) = caller.send(method, path, &body).await;
        assert!(!(300..500).contains(&status), "{path}: {body}");
        answer = body;
        status < 300
    })
    .await;
    answer
}

pub async fn open_accounts(operator: &Caller, count: u64) {
    for account in 1..=count {
        call(operator, "POST", "/v1/accounts", json!({"account": account, "name": "Bettor"})).await;
        let deposit = json!({"amount": 10_000_000, "reference": "funds"});
        call(operator, "POST", &format!("/v1/accounts/{account}/deposit"), deposit).await;
    }
}

/// Runners have names of `name_chars` characters.
pub async fn open_market(operator: &Caller, event: u64, runners: u64, name_chars: usize) -> u64 {
    let runners = Vec::from_iter((1..=runners).map(|id| json!({"id": id, "name": format!("{id:0name_chars$}")})));
    let body = json!({"event": event, "name": "Winner", "runners": runners, "reference": format!("m{event}")});
    let market = call(operator, "POST", "/v1/markets", body).await["market"].as_u64().unwrap();
    call(operator, "POST", &format!("/v1/markets/{market}/open"), json!({})).await;
    market
}

/// Places orders at 2.00, which even accounts back and odd ones lay. Returns the first.
pub async fn bet(operator: &Caller, account: u64, market: u64, reference: &str, sizes: &[u64]) -> u64 {
    let side = if account.is_multiple_of(2) { "BACK" } else { "LAY" };
    let orders =
        Vec::from_iter(sizes.iter().map(|size| json!({"runner": 1, "side": side, "price": 200, "size": size})));
    let body = json!({"account": account, "reference": reference, "orders": orders});
    let placed = call(operator, "POST", &format!("/v1/markets/{market}/orders"), body).await;
    placed["orders"][0]["order"].as_u64().unwrap_or_else(|| panic!("{placed}"))
}

/// Waits until every cell's checkpoint covers its journal. Returns the cells.
pub async fn until_published(caller: &Caller) -> Vec<Value> {
    let mut cells = Vec::new();
    eventually("every cell has published", async || {
        cells = caller.send("GET", "/v1/log", &json!({})).await.1["cells"].as_array().cloned().unwrap_or_default();
        !cells.is_empty() && cells.iter().all(|cell| cell["state"] == "OPEN" && cell["published"] == cell["records"])
    })
    .await;
    cells
}

/// The value of a metric without labels.
pub async fn metric(caller: &Caller, name: &str) -> f64 {
    let target = Target { http: caller.url.clone(), ..Default::default() };
    let client = HttpClient::new(&target).unwrap();
    let metrics = client.exchange(hyper::Method::GET, "/metrics", Default::default()).await.unwrap();
    let value = str::from_utf8(&metrics).unwrap().lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' '));
    value.unwrap_or_else(|| panic!("{name} is missing")).parse().unwrap()
}
