//! `serve --join-file`: joins a running cluster, and writes the files that `init` writes for a founder.
//!
//! The key is written before the request, and the founding record last. An interrupted join is therefore repeated with
//! the same key, and gets the same id.

use std::{
    collections::BTreeMap,
    fs::File,
    io::Read as _,
    net::{TcpListener, UdpSocket},
    path::{Path, PathBuf},
};

use clap::Args;
use rcgen::KeyPair;
use stakehold_raft::topology::NodeRole;

use crate::{
    cli::commands::init::bracketed,
    config::{Config, Override, annotated, keys::Key},
    identity::{client_certificate::to_pem, holds_node_data, join_token::JoinTokenText, key_source},
    server::admission::{self, Application},
    sys::{
        files, text,
        world::{SystemClock, on_runtime},
    },
};

const TOKEN_FILE_BYTES_MAX: u64 = 64 << 10;
/// Given once, these are written into a new configuration, because the cluster records what follows from them.
const REMEMBERED: [&str; 3] = ["listen.http", "listen.quic", "tls.http"];

#[derive(Debug, Args)]
#[command(next_help_heading = "Joining")]
pub(super) struct JoinArgs {
    /// Join a running cluster with the token in this file, from `stakehold ctl nodes token`. The node's files are
    /// created beside --config. Once it has joined, these flags are ignored.
    #[arg(long, value_name = "FILE", conflicts_with = "check")]
    join_file: Option<PathBuf>,
    /// Join as an edge, which holds no cell. The token must be for an edge.
    #[arg(long, requires = "join_file")]
    edge: bool,
    /// The node's name. A node that joins under the name of a silent member replaces it. [default: its id]
    #[arg(long, requires = "join_file")]
    name: Option<String>,
    /// The node's failure domain, as ZONE or REGION/ZONE.
    #[arg(long, requires = "join_file")]
    zone: Option<String>,
    /// Host name or address at which peers and clients reach the node. [default: the address of --listen-quic]
    #[arg(long, requires = "join_file")]
    host: Option<String>,
    /// A further name or address for the node's certificate; may be repeated.
    #[arg(long = "san", value_name = "NAME", requires = "join_file")]
    sans: Vec<String>,
}

impl JoinArgs {
    /// Does nothing without `--join-file`, or if the node has joined before.
    pub(super) fn run(&self, config_file: &Path, overrides: &[Override]) -> Result<(), String> {
        let Some(token_file) = &self.join_file else { return Ok(()) };
        let existing =
            files::read(config_file).map_err(|e| format!("{} cannot be read: {e}.", config_file.display()))?;
        let existing = existing.map(|bytes| text::decode(&bytes));
        let has_id = |text: &str| text.parse::<toml::Table>().is_ok_and(|table| table.contains_key("node"));
        let parse = |text: &str| parse_without_id(text, config_file, overrides);
        // Without a file, the token says whether to use TLS.
        if parse(existing.as_deref().unwrap_or("tls.http = true"))?.founding.exists() {
            return Ok(());
        }
        let token = read_token(token_file)?;
        let inherited = token.settings.iter().filter_map(|(path, value)| Some((Key::find(path)?.path, value.clone())));
        let mut settings: BTreeMap<&str, String> = inherited.collect();
        let remembered = overrides.iter().filter(|given| REMEMBERED.contains(&given.key.as_str()));
        settings.extend(remembered.map(|given| (given.key.as_str(), given.value.clone())));
        let config = parse(&existing.clone().unwrap_or_else(|| annotated(&settings)))?;
        let is_assigned = existing.as_deref().is_some_and(has_id) && !config.tls.key.exists();
        if is_assigned || overrides.iter().any(|given| given.key == "node") {
            return Err("A node that joins gets its number from the cluster; remove the setting `node`.".into());
        }
        if holds_node_data(&config.data) {
            return Err(format!(
                "{} holds a node's data; a node joins with an empty directory.",
                config.data.display()
            ));
        }
        // Before the token is spent.
        on_runtime(key_source::load_for_node(&config))?;
        let application = self.application(&config, &token)?;
        let welcome = on_runtime(admission::join(&token, &application, &SystemClock::default()))?;
        settings.insert("node", welcome.node.0.to_string());
        write(&config.tls.ca, &to_pem(&token.ca), files::PUBLIC)?;
        write(&config.tls.cert, &welcome.cert_pem, files::PUBLIC)?;
        match existing {
            None => write(config_file, &annotated(&settings), files::PUBLIC)?,
            Some(text) if has_id(&text) => {}
            Some(text) => write(config_file, &format!("node = {}\n{text}", welcome.node.0), files::PUBLIC)?,
        }
        write(&config.founding, &welcome.founding, files::PUBLIC)
    }

    fn application(&self, config: &Config, token: &JoinTokenText) -> Result<Application, String> {
        let role = if self.edge { NodeRole::Edge } else { NodeRole::Storage };
        match (token.role, role) {
            (NodeRole::Edge, NodeRole::Storage) => return Err("The join token is for an edge; add --edge.".into()),
            (NodeRole::Storage, NodeRole::Edge) => return Err("The join token is not for an edge.".into()),
            _ => {}
        }
        let (quic, http) = (config.listen_quic, config.listen_http);
        let host = match &self.host {
            Some(host) => host.trim().trim_start_matches('[').trim_end_matches(']').to_owned(),
            None if quic.ip().is_unspecified() => {
                return Err(format!("Peers cannot reach the node at {}; give its address with --host.", quic.ip()));
            }
            None => quic.ip().to_string(),
        };
        // The cluster records the ports, so they must work before the token is spent.
        let taken = |setting, address, why| format!("The address {address} cannot be used ({why}); set `{setting}`.");
        for (setting, address, bound) in [
            ("listen.quic", quic, UdpSocket::bind(quic).map(drop)),
            ("listen.http", http, TcpListener::bind(http).map(drop)),
        ] {
            bound.map_err(|error| taken(setting, address, error.to_string()))?;
            if address.port() == 0 {
                return Err(taken(setting, address, "its port is 0".into()));
            }
        }
        let key = load_or_create_key(&config.tls.key)?;
        let scheme = if config.tls_http { "https" } else { "http" };
        Ok(Application {
            secret: token.secret,
            public_key: key.public_key_raw().to_vec(),
            proof: blake3::derive_key("stakehold join proof 1", key.serialized_der()),
            name: self.name.as_deref().map(|name| name.trim().to_owned()),
            role,
            quic: format!("{}:{}", bracketed(&host), quic.port()),
            http: format!("{scheme}://{}:{}", bracketed(&host), http.port()),
            zone: self.zone.as_deref().unwrap_or("").trim().to_owned(),
            hosts: std::iter::once(host).chain(self.sans.iter().cloned()).collect(),
            now_ms: 0,
        })
    }
}

fn parse_without_id(text: &str, file: &Path, overrides: &[Override]) -> Result<Config, String> {
    let any_id = Override { key: "node".into(), value: "1".into(), origin: "--join-file".into() };
    let overrides = [overrides, &[any_id]].concat();
    let base = file.parent().filter(|dir| !dir.as_os_str().is_empty()).unwrap_or(Path::new("."));
    Config::parse(text, &file.display().to_string(), base, &overrides).map_err(|e| e.to_string())
}

fn read_token(path: &Path) -> Result<JoinTokenText, String> {
    let mut bytes = Vec::new();
    let read = File::open(path).and_then(|file| file.take(TOKEN_FILE_BYTES_MAX).read_to_end(&mut bytes));
    read.map_err(|error| format!("The join file {} cannot be read: {error}.", path.display()))?;
    JoinTokenText::decode(&bytes)
        .map_err(|why| format!("{} {why}; `stakehold ctl nodes token` prints one.", path.display()))
}

fn load_or_create_key(path: &Path) -> Result<KeyPair, String> {
    if let Some(pem) = files::read(path).map_err(|e| format!("{} cannot be read: {e}.", path.display()))? {
        let key = KeyPair::from_pem(&text::decode(&pem)).ok();
        let key = key.filter(|key| key.algorithm() == &rcgen::PKCS_ECDSA_P256_SHA256);
        return key.ok_or_else(|| format!("{} holds no P-256 key; move it away to get a new one.", path.display()));
    }
    let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)
        .map_err(|error| format!("Making a key failed: {error}."))?;
    write(path, &key.serialize_pem(), files::SECRET).map(|()| key)
}

fn write(path: &Path, text: &str, mode: u32) -> Result<(), String> {
    let dir = path.parent().filter(|dir| !dir.as_os_str().is_empty());
    let written = dir.map_or(Ok(()), files::make_dir).and_then(|()| files::replace(path, text.as_bytes(), mode));
    written.map_err(|error| format!("{} cannot be written ({error}); run this again when it can.", path.display()))
}
