//! Starts or finds the cluster that `bench` measures, and checks that it supports the command.

use std::{cell::RefCell, net::SocketAddr, rc::Rc};

use super::{BenchArgs, BenchCommand, ModeArg, args::Protocol};
use crate::{
    cli::commands::replay::{embedded_with, find_cluster},
    client::{
        Target,
        cluster::Nodes,
        target::{INFO_FILE, data_dir},
    },
    sys::files,
    tools::{
        bench::{run::Target as BenchTarget, tokens::Tokens},
        harness::{Cluster, Node, SPARE_ADDRESS, TLS},
    },
};

/// No server can listen on port 0, so the mail goes nowhere.
const PUBLIC_SITE: &[(&str, &str)] = &[
    ("SITE_URL", "http://localhost"),
    ("SITE_TERMS_URL", "https://example.invalid"),
    ("SITE_PUBLIC_MARKETS", "true"),
    ("REGISTRATION_COUNTRIES", "GB"),
    ("REGISTRATION_TERMS_VERSION", "1"),
    ("MAIL_URL", "smtp://127.0.0.1:0"),
    ("MAIL_FROM", "bench@example.invalid"),
];

pub(super) struct Site {
    pub target: Target,
    pub measured: BenchTarget,
    /// The addresses of the Betfair-compatible API, if the command uses it.
    pub api_nodes: Vec<SocketAddr>,
    pub tokens: Tokens,
    processes: Option<Rc<RefCell<Cluster>>>,
}

impl Site {
    pub async fn embedded(command: &BenchCommand) -> Result<Self, String> {
        let settings: &[_] = match command.args.mode {
            ModeArg::Api => &[("LISTEN_EXCHANGE_API", SPARE_ADDRESS)],
            ModeArg::Mix => &[TLS],
            ModeArg::Neighbour => PUBLIC_SITE,
            _ => &[],
        };
        let BenchCommand { args, options } = command;
        let cluster = embedded_with(options.nodes.unwrap_or(3), args.cells, options.groups, settings).await?;
        let (target, api_nodes) = (cluster.target(), cluster.nodes().iter().map(Node::spare).collect());
        let processes = Some(Rc::new(RefCell::new(cluster)));
        let measured = bench_target(&target, command.protocol(), processes.clone())?;
        Ok(Self { tokens: Tokens::new(&target), target, measured, api_nodes, processes })
    }

    pub async fn running(command: &BenchCommand) -> Result<Self, String> {
        let (args, protocol) = (&command.args, command.protocol());
        let target =
            find_cluster(args.target.as_deref(), args.data.as_deref()).await.map_err(|error| error.to_string())?;
        let needs_dev = |flag| format!("{flag} needs --embedded, or the --data of a running `dev` cluster.");
        let api_nodes = match protocol {
            Protocol::Api => dev_api_nodes(args, &target).ok_or_else(|| needs_dev("--mode api"))?,
            Protocol::Http | Protocol::Quic => Vec::new(),
        };
        if command.options.to_leader && target.nodes.is_empty() {
            return Err(needs_dev("--to-leader"));
        }
        if protocol == Protocol::Quic && command.is_open_loop() && !has_quic(&target) {
            let flag = if args.mode == ModeArg::Quic { "--mode" } else { "--protocol" };
            return Err(format!("The cluster's CA or QUIC address is not known; use {flag} http."));
        }
        let measured = bench_target(&target, protocol, None)?;
        Ok(Self { tokens: Tokens::new(&target), target, measured, api_nodes, processes: None })
    }

    /// Kills an embedded cluster. The nodes of an instrumented build are stopped instead, because they write their
    /// profiles when they exit.
    pub async fn end(self) {
        drop(self.measured);
        let cluster = self.processes.and_then(Rc::into_inner).map(RefCell::into_inner);
        if let Some(mut cluster) = cluster.filter(|_| std::env::var_os("LLVM_PROFILE_FILE").is_some()) {
            for node in 0..cluster.nodes().len() {
                cluster.stop(node).await;
            }
        }
    }

    /// Empty unless the cluster is embedded.
    pub fn pids(&self) -> Vec<u32> {
        let of = |cluster: &Rc<RefCell<Cluster>>| cluster.borrow().nodes().iter().filter_map(Node::pid).collect();
        self.processes.as_ref().map(of).unwrap_or_default()
    }

    /// Kills the process of the node with this id.
    pub fn kill(&self, node: u16) {
        let cluster = self.processes.as_ref().expect("--mode failover requires --embedded");
        cluster.borrow_mut().kill(usize::from(node) - 1);
    }
}

pub(super) fn has_quic(target: &Target) -> bool {
    target.ca_pem.is_some() && (target.quic.is_some() || !target.nodes.is_empty())
}

fn bench_target(
    target: &Target,
    protocol: Protocol,
    cluster: Option<Rc<RefCell<Cluster>>>,
) -> Result<BenchTarget, String> {
    Ok(BenchTarget {
        token: target.token.clone().ok_or("The operator's token is needed; set STAKEHOLD_TOKEN.")?,
        nodes: if protocol == Protocol::Http { plain_addresses(target)? } else { Vec::new() },
        exchange: Nodes::new(target, has_quic(target)).map_err(|error| error.to_string())?,
        usage: Box::new(move || cluster.as_ref()?.borrow().nodes().iter().map(Node::usage).collect()),
    })
}

/// The addresses of the Betfair-compatible API, if the target is a `dev` cluster.
fn dev_api_nodes(args: &BenchArgs, target: &Target) -> Option<Vec<SocketAddr>> {
    let file = args.data.clone().unwrap_or_else(data_dir).join(INFO_FILE);
    let info: serde_json::Value = serde_json::from_slice(&files::read(&file).ok()??).ok()?;
    let api = &info["exchange_api"];
    let nodes = api["nodes"].as_array().filter(|nodes| !nodes.is_empty() && info["http"] == target.http)?;
    nodes.iter().map(|node| format!("{}:{}", api["host"].as_str()?, node["port"]).parse().ok()).collect()
}

/// The `host:port` of each node, for `--mode http`.
fn plain_addresses(target: &Target) -> Result<Vec<String>, String> {
    let urls: Vec<&str> = if target.nodes.is_empty() {
        vec![target.http.as_str()]
    } else {
        target.nodes.iter().map(|node| node.http.as_str()).collect()
    };
    let plain = |url: &&str| match url.strip_prefix("http://") {
        Some(address) => Ok(address.trim_end_matches('/').to_owned()),
        None => Err(format!(
            "{url} has TLS, which the bench's HTTP path does not speak; use --mode quic or --protocol quic."
        )),
    };
    urls.iter().map(plain).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn an_invalid_layout_is_refused_before_start_up() {
        let says = "--cells: 3 cells: choose a power of two between 1 and 1024.";
        assert_eq!(embedded_with(3, 3, None, &[]).await.unwrap_err(), says);
        assert!(embedded_with(3, 4, Some(5), &[]).await.unwrap_err().starts_with("--groups: 5 groups"));
    }

    #[tokio::test]
    async fn only_http_mode_rejects_a_tls_target() {
        let (http, token) = ("https://127.0.0.1:1".to_owned(), Some("sh_op_x".to_owned()));
        let ca = crate::identity::pki::Authority::create(crate::identity::ClusterId(1), 1_790_000_000_000).unwrap();
        let quic = Some("127.0.0.1:2".to_owned());
        let target = Target { http, token, quic, ca_pem: Some(ca.cert_pem), ..Target::default() };
        assert!(bench_target(&target, Protocol::Quic, None).is_ok());
        assert!(bench_target(&target, Protocol::Http, None).unwrap_err().contains("use --mode quic"));
    }
}
