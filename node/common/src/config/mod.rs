//! A node's configuration. In rising precedence: defaults, file, environment, flags.
//!
//! [`keys`] lists all settings. Those that decide money or rights are the [`cluster`]'s. Members, cells and replicas
//! are in the founding record.

pub mod access;
pub mod cluster;
pub mod encryption;
pub mod exchange_api;
pub mod forecast;
pub mod keys;
pub mod ledger_log;
pub mod mesh;
pub mod origins;
pub mod otlp;
pub mod payments;
pub mod site;

use std::{
    collections::{BTreeMap, BTreeSet},
    net::SocketAddr,
    path::{Path, PathBuf},
    time::Duration,
};

use serde::Deserialize;
use stakehold_actors::shell::settings::Ballot;
use stakehold_raft::NodeId;
use toml::{Table, Value};

use self::{
    exchange_api::ExchangeApi,
    keys::{KEYS, Key, Kind, PEERS, nearest, variable},
    origins::Origins,
};
use crate::sys::{files, text};

/// Bytes that a mesh frame needs beyond the largest request body, for the requests or log entries batched with it.
const FRAME_HEADROOM_BYTES: usize = 3 << 20;

/// `STAKEHOLD_*` suffixes that are not settings but cause no warning.
const OTHER_VARIABLES: [&str; 7] = ["ALLOW_PLAIN", "CONFIG", "URL", "TOKEN", "CA", "DATA_DIR", "INFO"];

/// An invalid configuration. The message says how to fix it.
#[derive(Debug, thiserror::Error)]
pub enum ConfigError {
    #[error("The configuration {path} cannot be read ({error}); `stakehold init` writes one for each node.")]
    Read { path: String, error: String },
    #[error("{path} is not valid TOML: {error}")]
    Syntax { path: String, error: String },
    #[error("{origin} sets `{key}`, which is no setting; {}", hint(.nearest.as_deref()))]
    Unknown { origin: String, key: String, nearest: Option<String> },
    #[error("{origin} sets `{key}` to {value}; it has to be {expected}.")]
    Value { origin: String, key: String, value: String, expected: String },
    #[error("`{key}` is missing: set it in the configuration file, as {variable} or with --{flag}.")]
    Missing { key: String, variable: String, flag: String },
    #[error("`{key}` ({value}) has to be {expected}.")]
    Conflict { key: String, value: String, expected: String },
    #[error(
        "Other machines can reach `listen.http` ({address}), so set `tls.http`: true encrypts it, and false sends tokens \
         and passwords in the clear, as behind a proxy on a private network."
    )]
    Exposed { address: SocketAddr },
    #[error(
        "`site.url` is HTTPS and this node is not, so a proxy stands before it; name the proxy in `trusted_proxies`, or all \
         visitors would share one address and its limits."
    )]
    UnknownProxy,
}

fn hint(nearest: Option<&str>) -> String {
    match nearest {
        Some(name) => format!("did you mean `{name}`?"),
        None => "`stakehold serve --help` lists them.".into(),
    }
}

/// A node's validated settings.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Config {
    pub node: NodeId,
    pub data: PathBuf,
    pub founding: PathBuf,
    pub listen_http: SocketAddr,
    pub listen_quic: SocketAddr,
    /// Serves all metrics, without a token or TLS.
    pub listen_metrics: Option<SocketAddr>,
    pub tls: TlsFiles,
    /// The CA's private key, if this node admits new nodes.
    pub ca_key: Option<PathBuf>,
    /// Whether to serve HTTPS.
    pub tls_http: bool,
    /// The settings that the configuration gives, even if at their default.
    pub named: BTreeSet<&'static str>,
    /// Origins whose web pages may call the HTTP API.
    pub cors_origins: Origins,
    pub access: access::Access,
    pub exchange_api: ExchangeApi,
    /// This node's values of the [`cluster`]'s settings. Its `inherited` has all that only the file gives.
    pub ballot: Ballot,
    /// Overrides of the members' addresses.
    pub peers: BTreeMap<NodeId, String>,
    pub limits: Limits,
    pub mesh: mesh::Limits,
    pub raft: Raft,
    pub snapshot: Snapshot,
    pub wal: Wal,
    pub encryption: encryption::Encryption,
    /// Interval between scrubs of the log, the snapshots and the archive.
    pub scrub_every: Duration,
    /// The highest cell format that this node announces.
    pub format: u16,
    /// Whether `format` was set explicitly, which means that the operator may want to roll back.
    pub format_held: bool,
    /// Threads for client connections. `None` chooses by the number of cores.
    pub frontend_threads: Option<usize>,
    pub drain: Duration,
    /// How long a stopping node keeps serving after it has stopped being ready.
    pub drain_delay: Duration,
    pub otlp: otlp::Otlp,
    pub payments: payments::Payments,
    pub public: site::Public,
    pub ledger_log: ledger_log::LedgerLog,
    pub log: Log,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TlsFiles {
    pub ca: PathBuf,
    pub cert: PathBuf,
    pub key: PathBuf,
}

/// Limits on clients.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
pub struct Limits {
    pub body_bytes: usize,
    pub connections: usize,
    pub connections_per_address: usize,
    pub in_flight: usize,
    pub in_flight_per_connection: u32,
    pub account_rate: u32,
    pub account_burst: u32,
    pub account_feeds: usize,
    #[serde(default)]
    pub account_work_ms: u32,
    #[serde(default)]
    pub resting_orders: usize,
}

/// Raft timers, in milliseconds.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
pub struct Raft {
    pub heartbeat_ms: u64,
    pub election_min_ms: u64,
    pub election_max_ms: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
pub struct Snapshot {
    pub every_entries: u64,
    pub every_s: u64,
    pub keep_entries: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
pub struct Wal {
    pub segment_bytes: u64,
    pub reserve_bytes: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum LogFormat {
    Text,
    Json,
}

#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
pub struct Log {
    pub format: LogFormat,
    pub level: String,
}

/// The merged TOML table, before cross-field validation.
#[derive(Deserialize)]
struct Raw {
    node: u16,
    data: PathBuf,
    founding: PathBuf,
    listen: RawListen,
    tls: RawTls,
    cors_origins: String,
    trusted_proxies: String,
    login_threads: usize,
    #[serde(default)]
    peers: BTreeMap<String, String>,
    limits: Limits,
    mesh: RawMesh,
    raft: Raft,
    snapshot: Snapshot,
    wal: Wal,
    encryption: encryption::RawEncryption,
    scrub_every_s: u64,
    format: u16,
    frontend_threads: String,
    drain_ms: u64,
    drain_delay_ms: u64,
    otlp: otlp::RawOtlp,
    payments: payments::RawPayments,
    site: site::Site,
    registration: site::Registration,
    mail: site::Mail,
    identity: site::Identity,
    log: ledger_log::RawLog,
}

#[derive(Deserialize)]
struct RawListen {
    http: String,
    quic: String,
    metrics: String,
    exchange_api: String,
    exchange_stream: String,
}

#[derive(Deserialize)]
struct RawTls {
    ca: PathBuf,
    cert: PathBuf,
    key: PathBuf,
    ca_key: String,
    http: bool,
    exchange_cert: String,
    exchange_key: String,
}

#[derive(Deserialize)]
struct RawMesh {
    frame_bytes: usize,
    raft_queue_bytes: usize,
    request_queue_bytes: usize,
    bulk_queue_bytes: usize,
}

/// A setting from a flag or variable: its dotted path, its text, and its source for error messages.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Override {
    pub key: String,
    pub value: String,
    pub origin: String,
}

impl Config {
    /// Reads the file and applies the environment and flags. Also returns the names of unrecognised `STAKEHOLD_*`
    /// variables, for the log.
    ///
    /// # Errors
    /// The first configuration error.
    pub fn load(
        file: &Path,
        environment: impl Iterator<Item = (String, String)>,
        flags: &[Override],
    ) -> Result<(Self, Vec<String>), ConfigError> {
        let path = file.display().to_string();
        let read = |error: String| ConfigError::Read { path: path.clone(), error };
        let text = files::read(file)
            .map_err(|e| read(e.to_string()))?
            .map(|bytes| text::decode(&bytes))
            .ok_or_else(|| read("there is no such file".into()))?;
        let base = file.parent().filter(|p| !p.as_os_str().is_empty()).unwrap_or(Path::new("."));
        let (mut overrides, unknown) = from_environment(environment);
        overrides.extend_from_slice(flags);
        Ok((Self::parse(&text, &path, base, &overrides)?, unknown))
    }

    /// Parses TOML text and applies the overrides. Relative paths are resolved against `base`.
    ///
    /// # Errors
    /// The first configuration error.
    pub fn parse(text: &str, origin: &str, base: &Path, overrides: &[Override]) -> Result<Self, ConfigError> {
        let given: Table = text
            .parse()
            .map_err(|e: toml::de::Error| ConfigError::Syntax { path: origin.into(), error: e.to_string() })?;
        let mut merged = Table::new();
        for key in KEYS {
            if let Some(default) = key.default {
                put(&mut merged, key.path, value(key, default, "The default")?);
            }
        }
        merge_table(&given, "", origin, &mut merged)?;
        for o in overrides {
            let parsed = match (Key::find(&o.key), o.key.strip_prefix("peers.")) {
                (Some(key), _) => value(key, &o.value, &o.origin)?,
                (None, Some(peer)) => peer_value(peer, &Value::String(o.value.clone()), &o.origin)?,
                (None, None) => return Err(unknown(&o.key, &o.origin)),
            };
            put(&mut merged, &o.key, parsed);
        }
        if let Some(key) = Key::find("node").filter(|key| get(&merged, key.path).is_none()) {
            return Err(ConfigError::Missing {
                key: key.path.into(),
                variable: key.variable(),
                flag: key.flag().into(),
            });
        }
        let is_overridden = |path: &&str| overrides.iter().any(|given| given.key == *path);
        let paths = KEYS.iter().map(|key| key.path);
        let named: BTreeSet<_> = paths.filter(|path| is_overridden(path) || get(&given, path).is_some()).collect();
        let filed = named.iter().copied().filter(|path| !is_overridden(path)).collect();
        let ballot = cluster::ballot(&merged, &named, &filed)?;
        let raw: Raw = Value::Table(merged)
            .try_into()
            .map_err(|e: toml::de::Error| ConfigError::Syntax { path: origin.into(), error: e.to_string() })?;
        let config = Self::check(raw, base, ballot, named)?;
        config.check_exposure().map(|()| config)
    }

    /// Plain HTTP beyond this machine must be the operator's choice.
    fn check_exposure(&self) -> Result<(), ConfigError> {
        if !self.listen_http.ip().is_loopback() && !self.named.contains("tls.http") {
            return Err(ConfigError::Exposed { address: self.listen_http });
        }
        if self.public.site.url.starts_with("https:") && !self.tls_http && self.access.trusted_proxies.is_empty() {
            return Err(ConfigError::UnknownProxy);
        }
        Ok(())
    }

    fn check(raw: Raw, base: &Path, ballot: Ballot, named: BTreeSet<&'static str>) -> Result<Self, ConfigError> {
        let wrong = |key: &str, value: String, expected: &str| ConfigError::Conflict {
            key: key.into(),
            value,
            expected: expected.into(),
        };
        let exchange_api = ExchangeApi::check(&raw, base)?;
        if raw.raft.election_min_ms <= 2 * raw.raft.heartbeat_ms {
            let value = raw.raft.election_min_ms.to_string();
            return Err(wrong("raft.election_min_ms", value, "more than twice raft.heartbeat_ms"));
        }
        if raw.raft.election_max_ms < raw.raft.election_min_ms + raw.raft.heartbeat_ms {
            return Err(wrong(
                "raft.election_max_ms",
                raw.raft.election_max_ms.to_string(),
                "at least raft.election_min_ms plus raft.heartbeat_ms",
            ));
        }
        let smallest = raw.mesh.raft_queue_bytes.min(raw.mesh.request_queue_bytes).min(raw.mesh.bulk_queue_bytes);
        if raw.mesh.frame_bytes > smallest {
            return Err(wrong("mesh.frame_bytes", raw.mesh.frame_bytes.to_string(), "no larger than any mesh queue"));
        }
        let least = raw.limits.body_bytes + FRAME_HEADROOM_BYTES;
        if raw.mesh.frame_bytes < least {
            let expected = format!("at least {least}: {FRAME_HEADROOM_BYTES} more than `limits.body_bytes`");
            return Err(wrong("mesh.frame_bytes", raw.mesh.frame_bytes.to_string(), &expected));
        }
        let mut peers = BTreeMap::new();
        for (name, address) in raw.peers {
            if let Some(node) = peer_id(&name) {
                peers.insert(node, address);
            }
        }
        Ok(Self {
            node: NodeId(raw.node),
            data: base.join(raw.data),
            founding: base.join(raw.founding),
            listen_http: address("listen.http", &raw.listen.http)?,
            listen_quic: address("listen.quic", &raw.listen.quic)?,
            listen_metrics: optional_address("listen.metrics", &raw.listen.metrics)?,
            tls: TlsFiles { ca: base.join(raw.tls.ca), cert: base.join(raw.tls.cert), key: base.join(raw.tls.key) },
            ca_key: (!raw.tls.ca_key.is_empty()).then(|| base.join(raw.tls.ca_key)),
            tls_http: raw.tls.http,
            cors_origins: Origins::parse(&raw.cors_origins)
                .map_err(|(entry, expected)| wrong("cors_origins", format!("{entry:?}"), expected))?,
            access: access::Access {
                trusted_proxies: access::trusted_proxies(&raw.trusted_proxies)?,
                connections_per_address: raw.limits.connections_per_address,
                login_threads: raw.login_threads,
            },
            exchange_api,
            peers,
            limits: raw.limits,
            mesh: mesh::Limits {
                frame_bytes: raw.mesh.frame_bytes,
                raft_queue_bytes: raw.mesh.raft_queue_bytes,
                request_queue_bytes: raw.mesh.request_queue_bytes,
                bulk_queue_bytes: raw.mesh.bulk_queue_bytes,
            },
            raft: raw.raft,
            snapshot: raw.snapshot,
            wal: raw.wal,
            encryption: raw.encryption.resolve(base),
            scrub_every: Duration::from_secs(raw.scrub_every_s),
            format: raw.format,
            format_held: named.contains("format"),
            named,
            ballot,
            frontend_threads: raw.frontend_threads.parse().ok(),
            drain: Duration::from_millis(raw.drain_ms),
            drain_delay: Duration::from_millis(raw.drain_delay_ms),
            otlp: raw.otlp.check(base)?,
            payments: raw.payments.check(base)?,
            public: site::Public {
                site: raw.site,
                registration: raw.registration,
                mail: raw.mail,
                identity: raw.identity,
            }
            .check(base, raw.payments.stripe_checkout)?,
            ledger_log: raw.log.ledger_log(base),
            log: raw.log.output,
        })
    }
}

fn address(key: &str, text: &str) -> Result<SocketAddr, ConfigError> {
    let expected = "an IP address and a port, such as 127.0.0.1:8080 or 0.0.0.0:8080".into();
    text.parse().map_err(|_| ConfigError::Conflict { key: key.into(), value: text.into(), expected })
}

fn optional_address(key: &str, text: &str) -> Result<Option<SocketAddr>, ConfigError> {
    (!text.is_empty()).then(|| address(key, text)).transpose()
}

/// The process's environment as text. Only the value of a setting has to be valid UTF-8.
pub fn environment() -> Result<Vec<(String, String)>, String> {
    let mut variables = Vec::new();
    for (name, value) in std::env::vars_os() {
        let name = name.to_string_lossy().into_owned();
        if value.to_str().is_none() && setting_of(&name).is_some() {
            return Err(format!("{name} is set to {value:?}, which is not valid UTF-8."));
        }
        variables.push((name, value.to_string_lossy().into_owned()));
    }
    Ok(variables)
}

/// The dotted path of the setting that an environment variable sets.
fn setting_of(name: &str) -> Option<String> {
    let peer = name.strip_prefix("STAKEHOLD_PEERS_").map(|p| format!("{PEERS}.{}", p.to_lowercase()));
    KEYS.iter().find(|k| k.variable() == name).map(|k| k.path.to_string()).or(peer)
}

/// Splits `STAKEHOLD_*` variables into overrides and unrecognised names. The latter are not errors, because
/// orchestrators inject such variables.
pub fn from_environment(environment: impl Iterator<Item = (String, String)>) -> (Vec<Override>, Vec<String>) {
    let (mut overrides, mut unknown) = (Vec::new(), Vec::new());
    for (name, value) in environment {
        let Some(rest) = name.strip_prefix("STAKEHOLD_") else { continue };
        match setting_of(&name) {
            Some(key) => overrides.push(Override { key, value, origin: name }),
            None if OTHER_VARIABLES.contains(&rest) => {}
            None => unknown.push(name),
        }
    }
    overrides.sort_by(|a, b| a.key.cmp(&b.key));
    unknown.sort();
    (overrides, unknown)
}

fn merge_table(given: &Table, prefix: &str, origin: &str, merged: &mut Table) -> Result<(), ConfigError> {
    for (name, found) in given {
        let path = if prefix.is_empty() { name.clone() } else { format!("{prefix}.{name}") };
        if prefix == PEERS {
            put(merged, &path, peer_value(name, found, origin)?);
        } else if let Some(key) = Key::find(&path) {
            put(merged, &path, check_value(key, found, origin)?);
        } else {
            let known_table = path == PEERS || KEYS.iter().any(|k| k.path.starts_with(&format!("{path}.")));
            match found {
                Value::Table(table) if known_table => merge_table(table, &path, origin, merged)?,
                Value::Table(table) if !table.is_empty() => {
                    // A full key gives a clearer message and a better hint than the table's name.
                    let inner = table.keys().next().map_or(path.clone(), |k| format!("{path}.{k}"));
                    return Err(unknown(&inner, origin));
                }
                other if known_table => {
                    return Err(ConfigError::Value {
                        origin: origin.into(),
                        key: path,
                        value: other.to_string(),
                        expected: "a table".into(),
                    });
                }
                _ => return Err(unknown(&path, origin)),
            }
        }
    }
    Ok(())
}

fn unknown(key: &str, origin: &str) -> ConfigError {
    let nearest = nearest(key, KEYS.iter().map(|k| k.path)).map(String::from);
    ConfigError::Unknown { origin: origin.into(), key: key.into(), nearest }
}

fn expected(kind: Kind) -> String {
    match kind {
        Kind::Text => "a text in quotes".into(),
        Kind::Path => "a path in quotes".into(),
        Kind::Integer { min, max } => format!("a whole number from {min} to {max}"),
        Kind::AutoOrCount { max } => format!("\"auto\" or a whole number from 0 to {max}"),
        Kind::Boolean => "true or false".into(),
        Kind::Word(words) => words.join(" or "),
        Kind::Origins => "origins in quotes, in an array or separated by commas".into(),
        Kind::List => "texts in quotes, in an array or separated by commas".into(),
        Kind::Networks => "networks in quotes, in an array or separated by commas".into(),
    }
}

/// Checks a value's type and range.
fn check_value(key: &Key, found: &Value, origin: &str) -> Result<Value, ConfigError> {
    let fits = match (key.kind, found) {
        (Kind::Text | Kind::Path, Value::String(text)) => {
            !text.is_empty() || key.default == Some("") || key.path == "log.key"
        }
        (Kind::Integer { min, max }, Value::Integer(n)) => (min..=max).contains(n),
        (Kind::Boolean, Value::Boolean(_)) | (Kind::Origins | Kind::Networks | Kind::List, Value::String(_)) => true,
        (Kind::Origins | Kind::Networks | Kind::List, Value::Array(entries)) if entries.iter().all(Value::is_str) => {
            return Ok(entries.iter().filter_map(Value::as_str).collect::<Vec<_>>().join(",").into());
        }
        (Kind::Word(words), Value::String(text)) => {
            match words.iter().find(|word| word.eq_ignore_ascii_case(text.trim())) {
                Some(&word) => return Ok(word.into()),
                None => false,
            }
        }
        (Kind::AutoOrCount { .. }, Value::String(text)) if text.eq_ignore_ascii_case("auto") => {
            return Ok("auto".into());
        }
        (Kind::AutoOrCount { max }, Value::Integer(n)) if usize::try_from(*n).is_ok_and(|n| n <= max) => {
            return Ok(n.to_string().into());
        }
        (Kind::AutoOrCount { max }, Value::String(text)) => text.parse().is_ok_and(|n: usize| n <= max),
        _ => false,
    };
    if fits {
        return Ok(found.clone());
    }
    let (origin, value) = (origin.to_string(), found.to_string());
    Err(ConfigError::Value { origin, key: key.path.into(), value, expected: expected(key.kind) })
}

/// Parses the text of a variable, flag or default.
fn value(key: &Key, text: &str, origin: &str) -> Result<Value, ConfigError> {
    let parsed = match key.kind {
        Kind::Integer { .. } | Kind::AutoOrCount { .. } => text.parse().ok().map(Value::Integer),
        Kind::Boolean => text.to_ascii_lowercase().parse().ok().map(Value::Boolean),
        Kind::Text | Kind::Path | Kind::Word(_) | Kind::Origins | Kind::Networks | Kind::List => None,
    };
    check_value(key, &parsed.unwrap_or_else(|| Value::String(text.into())), origin)
}

fn peer_id(name: &str) -> Option<NodeId> {
    let digits = name.strip_prefix('n')?;
    digits.parse().ok().filter(|n: &u16| *n > 0 && digits == n.to_string()).map(NodeId)
}

fn peer_value(name: &str, found: &Value, origin: &str) -> Result<Value, ConfigError> {
    let wrong = |expected: &str| ConfigError::Value {
        origin: origin.into(),
        key: format!("{PEERS}.{name}"),
        value: found.to_string(),
        expected: expected.into(),
    };
    if peer_id(name).is_none() {
        return Err(wrong("named after a node: n1, n2, …"));
    }
    match found {
        Value::String(text) if is_host_port(text) => Ok(found.clone()),
        _ => Err(wrong("\"host:port\"")),
    }
}

/// Whether `text` has the form `host:port`.
pub fn is_host_port(text: &str) -> bool {
    text.rsplit_once(':').is_some_and(|(host, port)| {
        !host.is_empty() && !host.contains(char::is_whitespace) && port.parse::<u16>().is_ok_and(|p| p > 0)
    })
}

fn put(table: &mut Table, path: &str, value: Value) {
    match path.split_once('.') {
        Some((outer, inner)) => {
            let entry = table.entry(outer).or_insert_with(|| Value::Table(Table::new()));
            if let Value::Table(table) = entry {
                put(table, inner, value);
            }
        }
        None => {
            table.insert(path.into(), value);
        }
    }
}

fn get<'a>(table: &'a Table, path: &str) -> Option<&'a Value> {
    match path.split_once('.') {
        Some((outer, inner)) => get(table.get(outer)?.as_table()?, inner),
        None => table.get(path),
    }
}

/// Renders an annotated `node.toml`. Settings in `decided` are set; the rest are commented out at their defaults.
pub fn annotated(decided: &BTreeMap<&str, String>) -> String {
    let mut text = String::from(
        "# A node of a Stakehold cluster. All settings are listed; commented-out ones show their defaults.\n\
         # Environment variables and flags override this file. A cluster setting changes once most storage nodes name\n\
         # the new value and no running one names another; removing it resets nothing.\n",
    );
    let mut table = "";
    // Keys without a table have to come before the first table.
    let (plain, nested): (Vec<&Key>, Vec<&Key>) = KEYS.iter().partition(|k| !k.path.contains('.'));
    for key in plain.into_iter().chain(nested) {
        let (outer, name) = key.path.split_once('.').unwrap_or(("", key.path));
        if outer != table {
            text.push_str(&format!("\n[{outer}]\n"));
            table = outer;
        }
        text.push_str(&format!("# {}. ({}, --{})\n", key.help(), variable(key.path), key.flag()));
        let quote = !matches!(key.kind, Kind::Integer { .. } | Kind::Boolean);
        let write = |v: &str| if quote { Value::String(v.into()).to_string() } else { v.to_string() };
        match (decided.get(key.path), key.default) {
            (Some(value), _) => text.push_str(&format!("{name} = {}\n", write(value))),
            (None, default) => {
                let example = if key.kind == Kind::Boolean { "true" } else { "2" };
                text.push_str(&format!("# {name} = {}\n", write(default.unwrap_or(example))));
            }
        }
    }
    text.push_str("\n# Overrides of the peer addresses in the founding record.\n[peers]\n# n2 = \"10.0.0.2:9080\"\n");
    text
}

#[cfg(test)]
mod tests;
