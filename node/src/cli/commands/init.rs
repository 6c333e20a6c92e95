//! `stakehold init`: writes everything that a new cluster needs into one directory.
//!
//! ```text
//! D/ca.pem            CA certificate, trusted by nodes and clients
//! D/ca.key            signs node certificates; needed only to renew them and to admit nodes (0600)
//! D/encryption.keys   with --encrypt: the key for data at rest, of which each nK/ has a copy (0600)
//! D/log.key           signs the ledger log; each nK/ has a copy (0600)
//! D/nK/node.toml      the node's annotated configuration
//! D/nK/node.pem .key  its certificate and key (0600)
//! D/nK/ca.pem         a copy, so that nK/ is self-contained
//! D/nK/founding.json  the founding record, identical on all nodes
//! D/nK/data/          its data directory, with the one-time founding permit
//! ```

mod encryption;
mod exchange_ports;
mod renew;

use std::{
    collections::BTreeMap,
    net::IpAddr,
    path::{Path, PathBuf},
};

use clap::{ArgMatches, Args, FromArgMatches, parser::ValueSource};
use serde_json::json;
use stakehold_actors::{
    api::Principal,
    domain::types::decimals::{Currency, Decimals},
};
use stakehold_raft::{
    Cells, Grouping, NodeId,
    seam::{Clock, Entropy},
    topology::check_zone,
};

pub(super) use self::encryption::ClusterKeys;
use self::exchange_ports::ExchangePorts;
use crate::{
    cli::{print, tell},
    config::{annotated, ledger_log::LOG_KEY_FILE},
    frontend::service::auth::new_token,
    identity::{
        ClusterId, format_for,
        founding::{CELLS, Founding, FoundingRecord, Member, REPLICAS, cells_for, describe_groups, token_hash},
        grant_permit_with,
        pki::Authority,
    },
    protocol::log::keys::{KeyKind, SigningKey, VerifierKey, check_name},
    server::{logging, mesh::supports_family},
    sys::{
        files,
        world::{SystemClock, SystemEntropy},
    },
};

/// Placeholder for a node's number. Not `{n}`, which clap's help renders as a line break.
const NUMBER: &str = "{node}";
const NODES_MAX: u16 = 99;

/// Write keys, certificates and one configuration per node for a new cluster.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
Examples:
  Three nodes on this machine, at 127.0.0.1:8081-8083 (HTTP) and 9081-9083 (QUIC):
    stakehold init --dir ./cluster --nodes 3
  One machine per node, n1.example.org to n3.example.org, each at the same ports:
    stakehold init --dir ./cluster --nodes 3 --host 'n{node}.example.org' \\
      --listen 0.0.0.0 --same-ports
  Renew an existing cluster's keys and certificates (needs ca.key in the directory):
    stakehold init --renew --dir ./cluster")]
pub struct InitArgs {
    /// Output directory. Must be missing or empty, except with --renew.
    #[arg(long, value_name = "DIR")]
    pub dir: PathBuf,
    /// Issue new ten-year certificates and node keys for the cluster in --dir. Everything else is kept, including the
    /// CA's key. Old certificates and keys stay valid until they expire.
    #[arg(long, conflicts_with_all = [
        "nodes", "host", "listen", "http_port", "quic_port", "same_ports", "sans", "cells", "tls", "json",
    ])]
    pub renew: bool,
    /// Number of nodes: 3 or more, or 1 for no replication. Each cell has three replicas spread over the nodes, so the
    /// number need not be odd.
    #[arg(long, default_value_t = 3, value_parser = nodes)]
    pub nodes: u16,
    /// Host name or address at which peers and clients reach a node; {node} is its number.
    #[arg(long, value_name = "TEMPLATE", default_value = "127.0.0.1")]
    pub host: String,
    /// Address that each node listens on, of the same IP version as --host; :: serves both versions. With --host ::1
    /// the default is ::1.
    #[arg(long, value_name = "IP", default_value = "127.0.0.1", default_value_if("host", "::1", "::1"))]
    pub listen: IpAddr,
    /// HTTP port of the first node; the others use the next ports.
    #[arg(long, default_value_t = 8081)]
    pub http_port: u16,
    /// QUIC (UDP) port of the first node; the others use the next ports.
    #[arg(long, default_value_t = 9081)]
    pub quic_port: u16,
    /// Use the same ports on all nodes, for one machine per node.
    #[arg(long)]
    pub same_ports: bool,
    /// Further names or addresses that certificates are valid for; {node} is the node's number.
    #[arg(long = "san", value_name = "NAME")]
    pub sans: Vec<String>,
    /// Number of cells (shards): a power of two, fixed for the life of the cluster. The default is 16, or enough for
    /// four on each node. Give more if the cluster is to grow.
    #[arg(long, default_value_t = CELLS, hide_default_value = true)]
    pub cells: u16,
    /// Serve the HTTP API with TLS. This is the default unless --listen is on loopback.
    #[arg(long)]
    pub tls: bool,
    /// Print the result as JSON, including the operator's token.
    #[arg(long)]
    pub json: bool,
}

// Not doc comments, which clap would show instead of that of `InitArgs`.
#[derive(Debug, Args)]
pub(crate) struct InitCommand {
    // First, because parsing `args` removes the flag from the matches.
    #[command(flatten)]
    pub cells: CellsGiven,
    #[command(flatten)]
    pub args: InitArgs,
    #[command(flatten)]
    pub options: InitOptions,
}

impl InitCommand {
    pub fn run(mut self) -> Result<(), String> {
        if !self.cells.0 {
            self.args.cells = cells_for(self.args.nodes);
        }
        run(&self.args, &self.options)
    }
}

/// Whether `--cells` was typed.
#[derive(Debug)]
pub(crate) struct CellsGiven(bool);

impl FromArgMatches for CellsGiven {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        Ok(Self(matches.value_source("cells") == Some(ValueSource::CommandLine)))
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        Self::from_arg_matches(matches).map(|given| *self = given)
    }
}

impl Args for CellsGiven {
    fn augment_args(command: clap::Command) -> clap::Command {
        command
    }

    fn augment_args_for_update(command: clap::Command) -> clap::Command {
        command
    }
}

// The flags that `dev` leaves at their defaults.
#[derive(Debug, Default, Args)]
pub(crate) struct InitOptions {
    /// Number of Raft groups that the cells share; they split when the cluster grows, or for even shares. The default
    /// is one per node, and the limit one per cell. Fewer groups cost less CPU per bet; with more, an election pauses
    /// fewer markets.
    #[arg(long, value_name = "N", conflicts_with = "renew")]
    pub groups: Option<u16>,
    /// The nodes' failure domains, as ZONE or REGION/ZONE, given to the nodes in turn. With three or more, no zone holds
    /// a majority of any group.
    #[arg(long = "zone", value_name = "ZONE", value_delimiter = ',', value_parser = zone, conflicts_with = "renew")]
    pub zones: Vec<String>,
    /// The ISO 4217 code of the currency. Amounts have its decimals. [default: GBP]
    #[arg(long, value_name = "CODE", value_parser = currency, conflicts_with = "renew")]
    pub currency: Option<Currency>,
    /// Decimal places of amounts, for a currency that ISO 4217 lacks.
    #[arg(long, value_name = "N", value_parser = decimals, requires = "currency")]
    pub currency_decimals: Option<Decimals>,
    /// Serve the HTTP API without TLS beyond loopback, as behind a proxy on a private network.
    #[arg(long, conflicts_with_all = ["renew", "tls"])]
    pub no_tls: bool,
    /// Encrypt the data on disk with a new key, which is written to encryption.keys.
    #[arg(long, conflicts_with = "renew")]
    pub encrypt: bool,
    /// Name of the ledger log, such as example.org/ledger. It is part of the log's new key and of every checkpoint.
    /// [default: stakehold/ and the cluster's id]
    #[arg(long, value_name = "NAME", value_parser = check_name, conflicts_with = "renew")]
    pub log_origin: Option<String>,
    /// Sign the ledger log with the key in this file, instead of a new one.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["renew", "log_origin"])]
    pub log_key: Option<PathBuf>,
    /// Write no key for the ledger log. An open log keeps the whole journal, whatever journal_keep_days says later.
    #[arg(long, conflicts_with_all = ["renew", "log_origin", "log_key"])]
    pub no_log: bool,
    #[command(flatten)]
    pub exchange: ExchangePorts,
    // For a restore, which fills the data directories instead.
    #[arg(skip)]
    pub without_permit: bool,
    // For a restore: the backup's keys, which the cluster keeps unless `encrypt` is set.
    #[arg(skip)]
    pub inherited_keys: ClusterKeys,
}

impl InitOptions {
    /// The currency that the flags name, with its decimals.
    pub(super) fn money(&self) -> Result<Option<(Currency, Decimals)>, String> {
        let Some(currency) = self.currency else { return Ok(None) };
        let decimals = self.currency_decimals.or(Decimals::standard(currency)).ok_or_else(|| {
            format!(
                "--currency: ISO 4217 has no {currency}; give a code such as EUR or JPY, or add --currency-decimals."
            )
        })?;
        Ok(Some((currency, decimals)))
    }

    fn has_tls(&self, args: &InitArgs) -> bool {
        args.tls || !args.listen.is_loopback() && !self.no_tls
    }
}

fn decimals(text: &str) -> Result<Decimals, &'static str> {
    text.trim().parse().ok().and_then(Decimals::new).ok_or("choose from 0 to 4")
}

fn nodes(text: &str) -> Result<u16, String> {
    match text.parse() {
        Ok(2) => Err("two nodes are no safer than one, because neither can go on alone; choose 1, or 3 or more".into()),
        Ok(nodes @ 1..=NODES_MAX) => Ok(nodes),
        _ => Err(format!("choose 1, or from 3 to {NODES_MAX}")),
    }
}

fn currency(text: &str) -> Result<Currency, &'static str> {
    Currency::new(text.trim()).ok_or("give a code of three letters, such as EUR or JPY")
}

fn zone(text: &str) -> Result<String, String> {
    check_zone(text.trim()).map(|()| text.trim().to_owned()).map_err(|refusal| refusal.message)
}

#[derive(Debug)]
pub(super) struct NewCluster {
    pub founding: FoundingRecord,
    pub operator_token: String,
    pub encryption: ClusterKeys,
    pub log_key: Option<VerifierKey>,
}

/// Creates or renews a cluster directory and prints the next steps.
fn run(args: &InitArgs, options: &InitOptions) -> Result<(), String> {
    if args.renew {
        return print(renew::renew(&args.dir, SystemClock::default().now_ms())?);
    }
    let made = make(args, options, SystemClock::default().now_ms(), &SystemEntropy)?;
    if let Some(warning) = listen_warning(args) {
        logging::print_error(&warning);
    }
    let text = if args.json { as_json(args, &made) } else { as_text(args, &made) };
    tell(text.trim_end()).map_err(|sentence| {
        format!(
            "{sentence} Unless you have seen the operator's token, remove {} and run this again.",
            args.dir.display()
        )
    })
}

fn failed(path: &Path, error: std::io::Error) -> String {
    format!("{} cannot be written: {error}.", path.display())
}

/// Validates the flags and the directory. Returns the cells and [`FoundingRecord::groups`].
pub(super) fn check(args: &InitArgs, options: &InitOptions) -> Result<(Cells, Option<u16>), String> {
    let (dir, exchange) = (&args.dir, &options.exchange);
    let cells = Cells::new(args.cells).map_err(|e| format!("--cells: {e}."))?;
    let groups = options.groups.unwrap_or(args.nodes.min(args.cells));
    let groups = Grouping::new(cells, groups).map_err(|e| format!("--groups: {e}."))?.is_shared().then_some(groups);
    let last = if args.same_ports { 0 } else { args.nodes - 1 };
    exchange.check_apart(args.http_port, last)?;
    let optional = exchange.given().map(|(flag, _, port)| (flag, port));
    for (flag, port) in [("--http-port", args.http_port), ("--quic-port", args.quic_port)].into_iter().chain(optional) {
        if port == 0 || port.checked_add(last).is_none() {
            return Err(format!(
                "{flag} {port}: choose one so that all {} nodes' ports are from 1 to 65535.",
                args.nodes
            ));
        }
    }
    if args.same_ports && args.nodes > 1 && !args.host.contains(NUMBER) {
        return Err(format!(
            "--same-ports: nodes with the same ports need hosts of their own; put {NUMBER} into --host."
        ));
    }
    if options.zones.len() > args.nodes.into() {
        return Err(format!(
            "--zone: {} zones for {} nodes; give at most one per node.",
            options.zones.len(),
            args.nodes
        ));
    }
    options.log_key.as_deref().map(|file| SigningKey::read(file, KeyKind::Log)).transpose()?;
    options.money()?;
    check_families(args)?;
    match files::is_unused(dir) {
        Ok(false) => Err(format!(
            "{} is not empty; choose another --dir: what is there may be a cluster's keys, and is not touched.",
            dir.display()
        )),
        Ok(true) => Ok((cells, groups)),
        Err(error) => Err(failed(dir, error)),
    }
}

pub(super) fn make(
    args: &InitArgs,
    options: &InitOptions,
    now_ms: u64,
    entropy: &dyn Entropy,
) -> Result<NewCluster, String> {
    let dir = &args.dir;
    let (cells, groups) = check(args, options)?;
    let cluster = ClusterId(u128::from(entropy.next_u64()) << 64 | u128::from(entropy.next_u64()));
    let operator_token = new_token(Principal::Operator, entropy);
    let mut members: Vec<Member> = (1..=args.nodes).map(|n| member(args, options, n)).collect();
    members.iter_mut().zip(options.zones.iter().cycle()).for_each(|(member, zone)| member.zone.clone_from(zone));
    let base = Founding {
        format: format_for(groups),
        cluster,
        founded_at: now_ms,
        cells,
        replicas: if args.nodes >= REPLICAS { REPLICAS } else { 1 },
        members,
        operator_token_hash: token_hash(&operator_token),
    };
    let founding = FoundingRecord::of_founders(base, groups);
    founding.check().map_err(|e| format!("--host or --nodes: {e}."))?;
    let authority = Authority::create(cluster, now_ms).map_err(|e| e.to_string())?;
    // Issuing validates the host names, so do it before the first write.
    let issued: Vec<_> = (1..=args.nodes)
        .map(|n| authority.issue(NodeId(n), &hosts(args, n), now_ms).map_err(|e| format!("--host or --san: {e}")))
        .collect::<Result<_, _>>()?;
    let log_key = match (&options.log_key, &options.log_origin) {
        _ if options.no_log => None,
        (Some(file), _) => Some(SigningKey::read(file, KeyKind::Log)?),
        (None, Some(origin)) => Some(SigningKey::generate(origin, KeyKind::Log, entropy)?),
        (None, None) => Some(SigningKey::generate(&format!("stakehold/{cluster}"), KeyKind::Log, entropy)?),
    };
    let write_log_key = |dir: &Path| log_key.iter().try_for_each(|key| key.create_file(&dir.join(LOG_KEY_FILE)));
    let write = |path: &Path, text: &str, mode: u32| {
        files::create(path, text.as_bytes(), mode).map_err(|error| failed(path, error))
    };
    files::make_dir(dir).map_err(|error| failed(dir, error))?;
    write(&dir.join("ca.pem"), &authority.cert_pem, files::PUBLIC)?;
    write(&dir.join("ca.key"), &authority.key_pem, files::SECRET)?;
    let encryption = if options.encrypt { ClusterKeys::generate(entropy) } else { options.inherited_keys.clone() };
    encryption.write(dir).map_err(|error| failed(dir, error))?;
    write_log_key(dir)?;
    let record = serde_json::to_string_pretty(&founding).map_err(|e| e.to_string())?;
    for (n, certificate) in (1..=args.nodes).zip(issued) {
        let node = node_dir(dir, n);
        files::make_dir(&node).map_err(|error| failed(&node, error))?;
        write(&node.join("ca.pem"), &authority.cert_pem, files::PUBLIC)?;
        write(&node.join("node.pem"), &certificate.cert_pem, files::PUBLIC)?;
        write(&node.join("node.key"), &certificate.key_pem, files::SECRET)?;
        write(&node.join("founding.json"), &record, files::PUBLIC)?;
        let settings = settings(args, options, n).into_iter().chain(encryption.setting()).collect();
        write(&node.join("node.toml"), &annotated(&settings), files::PUBLIC)?;
        encryption.write(&node).map_err(|error| failed(&node, error))?;
        write_log_key(&node)?;
        let data = node.join("data");
        if !options.without_permit {
            grant_permit_with(&data, cluster, NodeId(n), groups).map_err(|error| failed(&data, error))?;
        }
    }
    Ok(NewCluster { founding, operator_token, encryption, log_key: log_key.map(|key| key.verifier().clone()) })
}

/// The nodes' hosts that are IP addresses. Names are not resolved: they may exist only where the nodes run.
fn host_addresses(args: &InitArgs) -> impl Iterator<Item = IpAddr> {
    (1..=args.nodes).filter_map(|n| numbered(&args.host, n).parse().ok())
}

/// Nodes dial from the socket on which they listen, so it must support the address family of their peers.
fn check_families(args: &InitArgs) -> Result<(), String> {
    match host_addresses(args).find(|host| !supports_family(args.listen, *host)) {
        Some(host) if args.nodes > 1 => Err(format!(
            "--host {host} and --listen {} are of different IP versions, so the nodes could not reach each other; \
             use --listen {}.",
            args.listen,
            if host.is_ipv4() { "0.0.0.0" } else { "::" }
        )),
        _ => Ok(()),
    }
}

/// Not an error: a proxy may forward the address, and `serve` can be given other listen addresses.
fn listen_warning(args: &InitArgs) -> Option<String> {
    let listen = args.listen;
    let host = host_addresses(args)
        .find(|host| !supports_family(listen, *host) || (listen.is_loopback() && *host != listen))?;
    Some(format!(
        "Warning: a node that listens on {listen} (--listen) does not answer at {host} (--host); \
         set `listen.http` and `listen.quic` in its node.toml."
    ))
}

/// The directory of node `n`.
pub fn node_dir(dir: &Path, n: u16) -> PathBuf {
    dir.join(format!("n{n}"))
}

fn numbered(template: &str, n: u16) -> String {
    template.replace(NUMBER, &n.to_string())
}

fn ports(args: &InitArgs, n: u16) -> (u16, u16) {
    let step = if args.same_ports { 0 } else { n - 1 };
    (args.http_port + step, args.quic_port + step)
}

/// Puts an IPv6 address in brackets, so that a port can follow.
pub(super) fn bracketed(host: &str) -> String {
    if host.parse::<std::net::Ipv6Addr>().is_ok() { format!("[{host}]") } else { host.to_string() }
}

fn member(args: &InitArgs, options: &InitOptions, n: u16) -> Member {
    let host = bracketed(&numbered(&args.host, n));
    let (http, quic) = ports(args, n);
    let scheme = if options.has_tls(args) { "https" } else { "http" };
    Member {
        id: NodeId(n),
        quic: format!("{host}:{quic}"),
        http: format!("{scheme}://{host}:{http}"),
        zone: String::new(),
    }
}

fn hosts(args: &InitArgs, n: u16) -> Vec<String> {
    std::iter::once(&args.host).chain(&args.sans).map(|template| numbered(template, n)).collect()
}

fn settings(args: &InitArgs, options: &InitOptions, n: u16) -> BTreeMap<&'static str, String> {
    let (http, quic) = ports(args, n);
    let listen = bracketed(&args.listen.to_string());
    let mut settings = BTreeMap::from([
        ("node", n.to_string()),
        ("listen.http", format!("{listen}:{http}")),
        ("listen.quic", format!("{listen}:{quic}")),
    ]);
    let step = http - args.http_port;
    if let Ok(Some((currency, decimals))) = options.money() {
        settings.extend([("currency", currency.to_string()), ("currency_decimals", decimals.places().to_string())]);
    }
    settings
        .extend(options.exchange.given().map(|(_, setting, first)| (setting, format!("{listen}:{}", first + step))));
    if options.has_tls(args) || options.no_tls {
        settings.insert("tls.http", options.has_tls(args).to_string());
    }
    settings
}

fn as_json(args: &InitArgs, made: &NewCluster) -> String {
    format!("{}\n", json(args, made))
}

pub(super) fn json(args: &InitArgs, made: &NewCluster) -> serde_json::Value {
    let nodes: Vec<_> = made
        .founding
        .members
        .iter()
        .map(|m| json!({"id": m.id, "config": node_dir(&args.dir, m.id.0).join("node.toml"), "http": m.http, "quic": m.quic}))
        .collect();
    let mut result = json!({
        "cluster": made.founding.cluster,
        "cells": made.founding.cells.count(),
        "groups": made.founding.group_count(),
        "operator_token": made.operator_token,
        "ca": args.dir.join("ca.pem"),
        "nodes": nodes,
    });
    if let Some(key) = &made.log_key {
        result["log_key"] = json!(key.to_string());
    }
    if let Some(key) = made.encryption.keys.current() {
        result["encryption_key_id"] = json!(key.id());
    }
    result
}

fn as_text(args: &InitArgs, made: &NewCluster) -> String {
    let dir = args.dir.display();
    let mut text = format!(
        "Cluster {} is ready to start: {} nodes, {} cells, {}, {} replicas of each.\n\n\
         Operator token (shown only now; keep it safe):\n  {}\n\nStart each node:\n",
        made.founding.cluster,
        made.founding.members.len(),
        made.founding.cells.count(),
        describe_groups(made.founding.groups),
        made.founding.replicas,
        made.operator_token,
    );
    for member in &made.founding.members {
        text.push_str(&format!("  stakehold serve --config {dir}/{}/node.toml\n", member.id));
    }
    let first = made.founding.members.first().map_or("", |m| m.http.as_str());
    text.push_str(&format!(
        "\nThen create the first account:\n  export STAKEHOLD_URL={first} STAKEHOLD_CA={dir}/ca.pem STAKEHOLD_TOKEN={}\n  \
         stakehold ctl cluster status\n  stakehold ctl accounts create --name Ada\n\n\
         A node on another machine needs only its own directory ({dir}/nK). \
         Keep {dir}/ca.key safe: a node started with --tls-ca-key uses it to admit new nodes.\n",
        made.operator_token,
    ));
    if let Some(key) = &made.log_key {
        text.push_str(&format!(
            "Keep {dir}/{LOG_KEY_FILE} safe too. Publish its verifier key, which checks receipts:\n  {key}\n"
        ));
    }
    text + &made.encryption.advice(&args.dir)
}

#[cfg(test)]
mod tests;
