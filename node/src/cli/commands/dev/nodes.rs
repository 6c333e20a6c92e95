//! Founds and configures the three nodes of `dev`, and tells clients how to reach them.

use std::{
    collections::BTreeMap,
    net::{Ipv4Addr, SocketAddr, TcpListener, UdpSocket},
    time::Duration,
};

use serde::{Deserialize, Serialize};
use stakehold_raft::{NodeId, disk::RealDisk, seam::Clock};
use tokio::{task::JoinHandle, time::Instant};

use super::{
    DevArgs, exchange_api,
    supervisor::{Supervisor, url},
};
use crate::{
    cli::commands::{
        init::{self, InitArgs, InitOptions},
        replay::FEW_CELLS,
    },
    client::{
        Client, ClientError,
        target::{Info, KnownAccount, NodeAddress, SECRETS_FILE, Target},
    },
    config::{Config, Override},
    identity::{IDENTITY, founding::FoundingRecord},
    server::logging,
    sys::{
        files,
        signals::Leave,
        world::{SystemClock, SystemEntropy},
    },
    tools::fake_provider::FakeProvider,
};

pub const NODES: u16 = 3;
/// Time allowed for every cell to elect a leader.
const READY_TIMEOUT: Duration = Duration::from_secs(60);
/// How long a rejected operator token is retried. A node that has just started may not have applied a new token yet.
const UNAUTHORIZED_GRACE: Duration = Duration::from_secs(5);

/// Secrets that only `dev` stores in plain text, in an owner-only file.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Secrets {
    pub operator_token: String,
}

/// Creates keys and configurations on the first start. Returns the stored secrets.
pub fn found_once(args: &DevArgs, groups: Option<u16>) -> Result<Secrets, String> {
    let path = args.data.join(SECRETS_FILE);
    let failed = |error: std::io::Error| format!("{} cannot be used: {error}.", path.display());
    if let Some(text) = files::read(&path).map_err(failed)? {
        for sentence in ignored_flags(args, groups) {
            logging::print_error(&sentence);
        }
        return serde_json::from_slice(&text).map_err(|e| {
            format!("{} is damaged ({e}); move {} away to start over.", path.display(), args.data.display())
        });
    }
    if files::list(&args.data).map_err(failed)?.is_some_and(|names| names.iter().any(|name| name == IDENTITY)) {
        let data = args.data.display();
        return Err(format!(
            "{data} is the data directory of a node that `stakehold serve` runs; give another --data."
        ));
    }
    let dir = args.data.join("cluster");
    if !files::is_unused(&dir).map_err(failed)? {
        return Err(format!(
            "{} was made by a first start that did not finish; remove {} to start over.",
            dir.display(),
            args.data.display()
        ));
    }
    let init = InitArgs {
        dir,
        renew: false,
        nodes: NODES,
        host: Ipv4Addr::LOCALHOST.to_string(),
        listen: Ipv4Addr::LOCALHOST.into(),
        http_port: port_or(args.http_port, 8081),
        quic_port: port_or(args.quic_port, 9081),
        same_ports: false,
        sans: Vec::new(),
        cells: args.cells.unwrap_or(FEW_CELLS),
        tls: args.tls,
        json: false,
    };
    let options = InitOptions { groups, ..InitOptions::default() };
    let made = init::make(&init, &options, SystemClock::default().now_ms(), &SystemEntropy)?;
    // `init` has created it, but not synced its parent.
    files::make_dir(&args.data).map_err(failed)?;
    let secrets = Secrets { operator_token: made.operator_token };
    let text = serde_json::to_vec_pretty(&secrets).map_err(|e| e.to_string())?;
    files::create(&path, &text, files::SECRET).map_err(failed)?;
    Ok(secrets)
}

/// A warning for each of `--cells` and `--groups` that differs from the existing cluster.
fn ignored_flags(args: &DevArgs, groups: Option<u16>) -> Vec<String> {
    // The nodes report an invalid record when they start.
    let Ok(founding) = FoundingRecord::load(&args.data.join("cluster/n1/founding.json"), NodeId(1)) else {
        return Vec::new();
    };
    let warning = |name: &str, asked: Option<u16>, count: u16| {
        let (data, asked) = (args.data.display(), asked.filter(|asked| *asked != count)?);
        Some(format!("{data} has {count} {name}, and that is fixed; --{name} {asked} is ignored."))
    };
    let cells = warning("cells", args.cells, founding.cells.count());
    cells.into_iter().chain(warning("groups", groups, founding.group_count())).collect()
}

fn port_or(port: u16, otherwise: u16) -> u16 {
    if port == 0 { otherwise } else { port }
}

/// HTTP and QUIC port of each node.
pub type Ports = BTreeMap<u16, (u16, u16)>;

/// Chooses ports that are free now. If another process binds one first, the affected node reports it at start-up.
///
/// # Errors
/// Names the unavailable port and the flag that changes it.
pub fn choose_ports(args: &DevArgs) -> Result<Ports, String> {
    let (mut ports, mut held) = (Ports::new(), Vec::new());
    let given = [
        ("--exchange-api-port", args.exchange_api_port, NODES),
        ("--exchange-stream-port", args.exchange_stream_port, NODES),
        ("--provider-port", args.provider_port, 1),
    ];
    let given = given.into_iter().flat_map(|(flag, first, count)| {
        (1..=count).filter_map(move |n| Some(bind(flag, first?, n, TcpListener::bind::<SocketAddr>)))
    });
    let _held = given.collect::<Result<Vec<_>, _>>().map_err(|sentence| prefer_lock_error(args, sentence))?;
    for n in 1..=NODES {
        let tcp = bind("--http-port", args.http_port, n, TcpListener::bind::<SocketAddr>)
            .map_err(|sentence| prefer_lock_error(args, sentence))?;
        let udp = bind("--quic-port", args.quic_port, n, UdpSocket::bind::<SocketAddr>)
            .map_err(|sentence| prefer_lock_error(args, sentence))?;
        let port = |address: std::io::Result<SocketAddr>| {
            address.map(|address| address.port()).map_err(|e| format!("No free port is to be had: {e}."))
        };
        ports.insert(n, (port(tcp.local_addr())?, port(udp.local_addr())?));
        // Keep the sockets open until all are chosen, so that ephemeral ports are distinct.
        held.push((tcp, udp));
    }
    Ok(ports)
}

/// Binds the `n`-th port counting from `first`, or an ephemeral port if `first` is 0.
fn bind<T>(flag: &str, first: u16, n: u16, take: fn(SocketAddr) -> std::io::Result<T>) -> Result<T, String> {
    let port = match first {
        0 => 0,
        first => first.checked_add(n - 1).ok_or_else(|| {
            format!("{flag} {first}: choose one so that all {NODES} nodes' ports are from 1 to 65535.")
        })?,
    };
    take(SocketAddr::from((Ipv4Addr::LOCALHOST, port))).map_err(|error| match error.kind() {
        std::io::ErrorKind::AddrInUse => {
            format!("Port {port} is taken; stop the process that uses it or choose others with {flag}.")
        }
        _ => format!("Port {port} cannot be used ({error}); choose others with {flag}."),
    })
}

/// A process that has locked the data directory probably holds the ports too, so report it instead of the port.
fn prefer_lock_error(args: &DevArgs, sentence: String) -> String {
    match RealDisk::holder(&args.data.join("cluster/n1/data")) {
        Some(pid) => format!(
            "{} is in use by process {pid}; stop that first, or choose another directory with --data and other ports.",
            args.data.display()
        ),
        None => sentence,
    }
}

/// Handles to the running nodes.
pub struct Running {
    nodes: Vec<NodeAddress>,
    pub exchange_ports: exchange_api::Ports,
    supervisor: JoinHandle<Result<(), String>>,
}

impl Running {
    /// Starts all nodes that have not been decommissioned. They drain when `leave` resolves.
    pub async fn start(args: &DevArgs, ports: &Ports, provider: &FakeProvider, leave: &Leave) -> Result<Self, String> {
        let mut exchange_ports = exchange_api::Ports::choose(args, ports)?;
        let configs =
            (1..=NODES).map(|n| config(args, n, ports, &exchange_ports, provider)).collect::<Result<Vec<_>, _>>()?;
        let address = |config: &Config| NodeAddress {
            id: config.node.0,
            http: url(config),
            quic: config.listen_quic.to_string(),
        };
        let supervisor = Supervisor::start(configs, leave).await?;
        let nodes: Vec<NodeAddress> = supervisor.configs().map(address).collect();
        if nodes.is_empty() {
            let data = args.data.display();
            return Err(format!("All nodes in {data} were removed from their cluster; move it away to start over."));
        }
        exchange_ports.nodes.retain(|ports| nodes.iter().any(|node| node.id == ports.id));
        Ok(Self { nodes, exchange_ports, supervisor: tokio::spawn(supervisor.run()) })
    }

    /// A target with the operator's credentials.
    pub fn target(&self, secrets: &Secrets, args: &DevArgs) -> Result<Target, String> {
        let info = self.info(secrets, args, Vec::new());
        let ca = args.data.join("cluster/ca.pem");
        let ca_pem = files::read(&ca)
            .ok()
            .flatten()
            .and_then(|bytes| String::from_utf8(bytes).ok())
            .ok_or_else(|| format!("{} cannot be read.", ca.display()))?;
        Ok(Target {
            http: info.http,
            quic: info.nodes.first().map(|node| node.quic.clone()),
            token: Some(info.operator_token),
            ca_pem: Some(ca_pem),
            accounts: Vec::new(),
            nodes: info.nodes,
        })
    }

    /// The contents of `info.json`, for scripts and other commands.
    pub fn info(&self, secrets: &Secrets, args: &DevArgs, accounts: Vec<KnownAccount>) -> Info {
        let nodes = self.nodes.clone();
        let ca = args.data.join("cluster/ca.pem");
        Info {
            http: nodes.first().map(|node| node.http.clone()).unwrap_or_default(),
            operator_token: secrets.operator_token.clone(),
            accounts,
            nodes,
            ca: Some(std::path::absolute(&ca).unwrap_or(ca).display().to_string()),
        }
    }

    /// Waits until the cluster serves an operator request.
    pub async fn ready(&self, client: &Client, args: &DevArgs) -> Result<(), String> {
        let begun = Instant::now();
        let mut refused: Option<Instant> = None;
        loop {
            match client.call(stakehold_actors::api::Request::ListMarkets).await {
                Ok(_) => return Ok(()),
                Err(ClientError::Unauthorized(_))
                    if refused.get_or_insert_with(Instant::now).elapsed() > UNAUTHORIZED_GRACE =>
                {
                    let path = args.data.join(SECRETS_FILE);
                    return Err(format!("{} holds a token that has ended; put a valid one there.", path.display()));
                }
                Err(error) if begun.elapsed() > READY_TIMEOUT => {
                    return Err(format!("The cluster is not ready: {error}"));
                }
                Err(_) => tokio::time::sleep(Duration::from_millis(50)).await,
            }
        }
    }

    /// Waits until every node has stopped.
    pub async fn end(self) -> Result<(), String> {
        self.supervisor.await.map_err(|e| e.to_string())?
    }
}

fn config(
    args: &DevArgs,
    n: u16,
    ports: &Ports,
    exchange: &exchange_api::Ports,
    provider: &FakeProvider,
) -> Result<Config, String> {
    let set = |key: String, value: String| Override { key, value, origin: "`stakehold dev`".into() };
    let (http, quic) = ports[&n];
    let exchange = exchange.nodes[usize::from(n - 1)];
    let mut overrides = vec![
        set("listen.http".into(), format!("127.0.0.1:{http}")),
        set("listen.quic".into(), format!("127.0.0.1:{quic}")),
        set("listen.exchange_api".into(), format!("127.0.0.1:{}", exchange.port)),
        set("listen.exchange_stream".into(), format!("127.0.0.1:{}", exchange.stream_port)),
        set("tls.http".into(), args.tls.to_string()),
        set("payments.generic_url".into(), provider.url().into()),
        set("payments.generic_secrets_file".into(), provider.secrets_file().display().to_string()),
        // Clients that know no provider must work against `dev` too.
        set("payments.instant_withdrawals".into(), "true".into()),
    ];
    let site = format!("http{}://127.0.0.1:{}", if args.tls { "s" } else { "" }, ports[&1].0);
    let public = [
        ("site.url", site.as_str()),
        ("site.terms_url", &format!("{site}/docs")),
        ("site.public_markets", "true"),
        ("registration.countries", "GB,IE"),
        ("registration.terms_version", "demo"),
        ("identity.required_for", "withdrawals"),
    ];
    overrides.extend(public.map(|(key, value)| set(key.into(), value.into())));
    for (peer, (_, quic)) in ports.iter().filter(|(peer, _)| **peer != n) {
        overrides.push(set(format!("peers.n{peer}"), format!("127.0.0.1:{quic}")));
    }
    // Without the key the cluster still runs, and admits no node.
    if let Ok(ca_key) = args.data.join("cluster/ca.key").canonicalize() {
        overrides.push(set("tls.ca_key".into(), ca_key.display().to_string()));
    }
    let file = args.data.join(format!("cluster/n{n}/node.toml"));
    // Other variables are ignored, because most settings cannot be the same for three nodes.
    let shared = ["cors_origins", "trusted_proxies", "passkey_origin"].into_iter().filter_map(|key| {
        let name = crate::config::keys::variable(key);
        std::env::var_os(&name).map(|value| (name, value.to_string_lossy().into_owned()))
    });
    Config::load(&file, shared, &overrides).map(|(config, _)| config).map_err(|e| e.to_string())
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[derive(Parser)]
    struct Line {
        #[command(flatten)]
        dev: DevArgs,
    }

    fn chosen(flags: &str) -> Result<Ports, String> {
        choose_ports(&Line::parse_from(["dev", "--data", "/nowhere"].into_iter().chain(flags.split_whitespace())).dev)
    }

    #[test]
    fn a_taken_port_names_its_flag() {
        let taken = TcpListener::bind("127.0.0.1:0").unwrap();
        for flag in ["--exchange-api-port", "--exchange-stream-port", "--provider-port"] {
            let flags = format!("--http-port 0 --quic-port 0 {flag} {}", taken.local_addr().unwrap().port());
            assert!(chosen(&flags).unwrap_err().ends_with(&format!("choose others with {flag}.")));
        }
    }

    #[test]
    fn other_cells_and_groups_are_ignored_with_a_warning() {
        let home = tempfile::tempdir().unwrap();
        let data = home.path().join("data").display().to_string();
        let asked = |flags: &str| {
            let line = ["dev", "--data", data.as_str()].into_iter().chain(flags.split_whitespace());
            Line::parse_from(line).dev
        };
        assert!(found_once(&asked("--cells 4"), Some(5)).unwrap_err().starts_with("--groups: 5 groups"));
        assert!(files::is_unused(home.path()).unwrap());
        found_once(&asked("--cells 4"), Some(2)).unwrap();
        assert!(ignored_flags(&asked("--tls"), None).is_empty());
        assert!(ignored_flags(&asked("--cells 4"), Some(2)).is_empty());
        let says = [
            format!("{data} has 4 cells, and that is fixed; --cells 8 is ignored."),
            format!("{data} has 2 groups, and that is fixed; --groups 3 is ignored."),
        ];
        assert_eq!(ignored_flags(&asked("--cells 8"), Some(3)), says);
    }

    #[test]
    fn nothing_is_founded_where_a_node_has_its_data() {
        let home = tempfile::tempdir().unwrap();
        std::fs::write(home.path().join(IDENTITY), "{}").unwrap();
        let line = Line::parse_from(["dev", "--data", home.path().to_str().unwrap()]);
        let says = found_once(&line.dev, None).unwrap_err();
        assert!(says.contains("is the data directory of a node"), "{says}");
        assert_eq!(files::list(home.path()).unwrap().unwrap(), [IDENTITY]);
    }

    #[test]
    fn a_port_that_is_taken_is_named_with_its_flag() {
        let free: std::collections::BTreeSet<_> =
            chosen("--http-port 0 --quic-port 0").unwrap().into_values().flat_map(|(tcp, udp)| [tcp, udp]).collect();
        assert!(free.len() > usize::from(NODES) && !free.contains(&0), "{free:?}");
        let tcp = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
        let port = tcp.local_addr().unwrap().port();
        let says = format!("Port {port} is taken; stop the process that uses it or choose others with --http-port.");
        assert_eq!(chosen(&format!("--http-port {port} --quic-port 0")), Err(says));
        let udp = UdpSocket::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
        let port = udp.local_addr().unwrap().port();
        let says = format!("Port {port} is taken; stop the process that uses it or choose others with --quic-port.");
        assert_eq!(chosen(&format!("--http-port 0 --quic-port {port}")), Err(says));
        assert!(chosen("--http-port 0 --quic-port 65535").unwrap_err().contains("65535"));
    }
}
