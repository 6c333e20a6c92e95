//! `stakehold dev`: stopping and starting nodes, and the demo across a restart.

use serde_json::Value;

use super::*;

struct Dev<'a> {
    process: Running,
    data: &'a Path,
    info: Value,
}

impl<'a> Dev<'a> {
    fn start(data: &'a Path, ports: &Ports) -> Self {
        let (port, file) = (ports.first().to_string(), data.join("info.json"));
        let _ = std::fs::remove_file(&file);
        machine::share();
        let mut command = stakehold(&["dev", "--http-port", &port, "--quic-port", &port, "--log-level", "error"]);
        let process = Running(command.arg("--data").arg(data).stdout(Stdio::null()).spawn().unwrap());
        until("dev is ready", || file.exists());
        Self { process, data, info: serde_json::from_slice(&std::fs::read(file).unwrap()).unwrap() }
    }

    /// The result or error of `ctl`, through the given node or the default one.
    fn ctl(&self, node: Option<usize>, line: &str) -> Value {
        let mut command = stakehold(&["ctl", "--json", "--data", self.data.to_str().unwrap()]);
        if let Some(node) = node {
            command.args(["--target", self.info["nodes"][node - 1]["http"].as_str().unwrap()]);
        }
        command.env("STAKEHOLD_TOKEN", self.info["operator_token"].as_str().unwrap());
        serde_json::from_slice(&command.args(line.split(' ')).output().unwrap().stdout).unwrap()
    }

    /// The stopped nodes after a command.
    fn control(&self, action: &str, node: usize) -> Vec<usize> {
        let answer = self.ctl(None, &format!("cluster {action}-node n{node}"));
        assert!(answer["serving"].is_u64(), "{answer}");
        (1..=3).filter(|node| answer["nodes"][node - 1]["running"] == false).collect()
    }

    fn markets(&self, node: usize) -> Vec<Value> {
        let mut list = Value::Null;
        until("markets are listed", || {
            list = self.ctl(Some(node), "markets list");
            list["markets"].is_array()
        });
        list["markets"].as_array().unwrap().clone()
    }

    fn assert_trades_and_balances(&self, node: usize) {
        let matched = || self.markets(node).iter().map(|market| market["matched"].as_u64().unwrap()).sum::<u64>();
        let before = matched();
        until("bots trade", || matched() > before);
        until("the audit answers", || {
            self.ctl(Some(node), "ledger audit").get("sum").inspect(|sum| assert_eq!(**sum, 0)).is_some()
        });
    }

    fn interrupt(self) {
        self.process.signal(Signal::INT);
        assert_eq!(self.process.ends(), 0);
    }
}

fn until(what: &str, mut holds: impl FnMut() -> bool) {
    let since = Instant::now();
    while !holds() {
        assert!(since.elapsed() < LONG, "timed out waiting until {what}");
        std::thread::sleep(Duration::from_millis(100));
    }
}

#[test]
fn bets_go_on_while_each_node_is_stopped_and_started() {
    let (data, ports) = (tempfile::tempdir().unwrap(), Ports::reserve().unwrap());
    let dev = Dev::start(data.path(), &ports);
    assert!(dev.ctl(None, "cluster stop-node 4").to_string().contains("There is no node 4"));
    for (node, other) in [(1, 2), (2, 3), (3, 1)] {
        assert_eq!([dev.control("stop", node), dev.control("stop", node)], [[node]; 2]);
        assert!(std::net::TcpStream::connect(("127.0.0.1", ports.first() + node as u16 - 1)).is_err());
        let refused = dev.ctl(None, &format!("cluster stop-node {other}"));
        assert!(refused.to_string().contains("needs two of three"), "{refused}");
        dev.assert_trades_and_balances(other);
        assert!(dev.control("start", node).is_empty() && dev.control("start", node).is_empty());
        dev.assert_trades_and_balances(node);
    }
    dev.control("stop", 2);
    dev.interrupt();
}

#[test]
fn settled_markets_are_replaced_and_a_restart_keeps_a_suspension() {
    let (data, ports) = (tempfile::tempdir().unwrap(), Ports::reserve().unwrap());
    let find = |dev: &Dev, event: u64, status: &str| -> Vec<Value> {
        let markets =
            dev.markets(1).into_iter().filter(|market| market["event"] == event && market["status"] == status);
        markets.map(|market| market["market"].clone()).collect()
    };
    let (dev, cricket) = (Dev::start(data.path(), &ports), 1_700_000_006);
    let mut suspended = Vec::new();
    for (event, next) in [(1, 1), (cricket, cricket + 10)] {
        until("the market is open", || !find(&dev, event, "OPEN").is_empty());
        dev.ctl(None, &format!("markets settle {} --winner 1", find(&dev, event, "OPEN")[0]));
        until("it is replaced", || find(&dev, event, "CLOSED").len() == 1 && find(&dev, next, "OPEN").len() == 1);
        let replacement = find(&dev, next, "OPEN");
        dev.ctl(None, &format!("markets suspend {}", replacement[0]));
        suspended.push((next, replacement));
    }
    dev.interrupt();
    let dev = Dev::start(data.path(), &ports);
    dev.assert_trades_and_balances(1);
    for (event, markets) in suspended {
        assert_eq!((find(&dev, event, "SUSPENDED"), find(&dev, event, "OPEN")), (markets, Vec::new()));
    }
}

#[test]
fn a_visitor_replaces_a_node_and_dev_starts_again_without_it() {
    let (data, [first, second, own]) = (tempfile::tempdir().unwrap(), [(); 3].map(|()| Ports::reserve().unwrap()));
    Dev::start(data.path(), &first).interrupt();
    // The token must name the new ports.
    let dev = Dev::start(data.path(), &second);
    let (token, address) = (data.path().join("join.token"), own.address(0).to_string());
    std::fs::write(&token, dev.ctl(None, "nodes replace 1").to_string()).unwrap();
    let mut serve = stakehold(&["serve", "--listen-http", &address, "--listen-quic", &address, "--log-level", "error"]);
    let _fourth = Running(
        serve.arg("--join-file").arg(token).arg("--config").arg(data.path().join("n4/node.toml")).spawn().unwrap(),
    );
    until("the fourth has joined", || dev.ctl(None, "nodes list")["nodes"][3]["reachable"] == true);
    assert_eq!(dev.ctl(None, "cluster moves --wait --timeout 3m")["nodes"][0]["state"], "removed");
    until("n1 has stopped", || std::net::TcpStream::connect(second.address(0)).is_err());
    until("dev has forgotten n1", || dev.ctl(None, "cluster start-node 2")["nodes"][0]["node"] == 2);
    dev.interrupt();
    let dev = Dev::start(data.path(), &second);
    assert_eq!(Vec::from_iter(dev.info["nodes"].as_array().unwrap().iter().map(|node| &node["id"])), [2, 3]);
    dev.assert_trades_and_balances(1);
}
