//! The Betfair-compatible API under `dev`: its ports, its two users, and a Python snippet that connects.

use std::{
    net::{Ipv4Addr, TcpListener},
    path::{Path, PathBuf},
    time::Duration,
};

use serde::{Deserialize, Serialize};
use stakehold_actors::domain::types::AccountId;
use stakehold_raft::seam::Entropy as _;
use tokio::time::Instant;

use super::{
    DevArgs,
    demo::BETTORS,
    nodes::{self, NODES},
};
use crate::{
    client::Client,
    sys::{files, world::SystemEntropy},
    tools::{harness, logins},
};

const USERS: usize = 2;
/// Logins need format 11, which the cells of an older data directory reach shortly after the start.
const ENROL_TIMEOUT: Duration = Duration::from_secs(15);

#[derive(Clone, Copy, Serialize)]
pub struct ExchangeNode {
    pub id: u16,
    pub port: u16,
    pub stream_port: u16,
}

/// Each node's two ports.
pub struct Ports {
    pub nodes: Vec<ExchangeNode>,
    /// Keeps picked ports reserved while their node is stopped.
    _reserved: Vec<harness::Ports>,
}

impl Ports {
    /// Without a flag, the usual ports go with the usual HTTP ports. Otherwise, or if they are taken, free ones are picked.
    pub fn choose(args: &DevArgs, others: &nodes::Ports) -> Result<Self, String> {
        let mut reserved = Vec::new();
        let is_free = |port| TcpListener::bind((Ipv4Addr::LOCALHOST, port)).is_ok();
        let mut first_port = |given: Option<u16>, usual: u16| -> Result<u16, String> {
            let is_usual = args.http_port == 8081 && (usual..usual + NODES).all(is_free);
            if let Some(first @ 1..) = given.or(is_usual.then_some(usual)) {
                return Ok(first);
            }
            let mut clashing = Vec::new();
            loop {
                let block = harness::Ports::reserve().map_err(|error| format!("No port is free: {error}."))?;
                let first = block.first();
                if others.values().all(|(http, quic)| http.abs_diff(first).min(quic.abs_diff(first)) >= NODES) {
                    reserved.push(block);
                    return Ok(first);
                }
                clashing.push(block);
            }
        };
        let (port, stream_port) =
            (first_port(args.exchange_api_port, 8441)?, first_port(args.exchange_stream_port, 9441)?);
        let node = |n| ExchangeNode { id: n + 1, port: port + n, stream_port: stream_port + n };
        Ok(Self { nodes: (0..NODES).map(node).collect(), _reserved: reserved })
    }
}

/// The `exchange_api` member of the info file.
#[derive(Serialize)]
pub struct Access {
    host: Ipv4Addr,
    port: u16,
    stream_port: u16,
    ca: String,
    users: Vec<User>,
    nodes: Vec<ExchangeNode>,
}

#[derive(Serialize)]
struct User {
    #[serde(flatten)]
    login: Login,
    cert: String,
    key: String,
}

/// Stored, so that a bot's credentials outlast a restart.
#[derive(Serialize, Deserialize)]
struct Login {
    user: String,
    password: String,
    app_key: String,
}

impl Access {
    /// Gives the first demo accounts a login, unless they have one from an earlier start.
    pub async fn set_up(client: &Client, data: &Path, ports: &Ports) -> Result<Self, String> {
        let data = std::path::absolute(data).unwrap_or_else(|_| data.to_owned());
        let text = |path: PathBuf| path.display().to_string();
        let mut users = Vec::new();
        for (account, name) in &BETTORS[..USERS] {
            let name = name.to_lowercase();
            let file = data.join(format!("{name}.json"));
            let login = match files::read(&file).map_err(|e| format!("{} cannot be read: {e}.", file.display()))? {
                Some(json) => serde_json::from_slice(&json).map_err(|e| format!("{} is damaged: {e}.", file.display())),
                None => enrol(client, AccountId(*account), name, &file).await,
            }?;
            users.push(User { login, cert: text(file.with_extension("crt")), key: text(file.with_extension("key")) });
        }
        let ExchangeNode { port, stream_port, .. } = ports.nodes[0];
        let ca = text(data.join("cluster/ca.pem"));
        Ok(Self { host: Ipv4Addr::LOCALHOST, port, stream_port, ca, users, nodes: ports.nodes.clone() })
    }

    /// Not indented, so that it can be pasted into Python.
    pub fn snippet(&self) -> String {
        let Self { host, port, stream_port, .. } = self;
        let Login { user, password, app_key } = &self.users[0].login;
        // A JSON string is also a Python string.
        let ca = serde_json::Value::from(self.ca.as_str());
        format!(
            r#"import os, betfairlightweight as bf
os.environ.update(REQUESTS_CA_BUNDLE={ca}, no_proxy="{host}")
api, url = bf.APIClient("{user}", "{password}", "{app_key}"), "https://{host}:{port}"
api.identity_uri = api.identity_cert_uri = url + "/api/"
api.api_uri, api.navigation_uri = url + "/exchange/", url + "/exchange/betting/rest/v1/en/navigation/menu.json"
bf.streaming.BetfairStream.HOSTS[None], bf.streaming.BetfairStream._BetfairStream__port = "{host}", {stream_port}
api.login_interactive()
print([(m.market_id, m.market_name) for m in api.betting.list_market_catalogue(max_results=5)])"#
        )
    }
}

/// Writes the login to `file`, and its certificate and key beside it.
async fn enrol(client: &Client, account: AccountId, user: String, file: &Path) -> Result<Login, String> {
    let password = format!("{:016x}{:016x}", SystemEntropy.next_u64(), SystemEntropy.next_u64());
    let started = Instant::now();
    let enrolled = loop {
        match logins::enrol(client, account, &user, &password).await {
            Err(_) if started.elapsed() < ENROL_TIMEOUT => tokio::time::sleep(Duration::from_millis(200)).await,
            result => break result.map_err(|error| error.to_string())?,
        }
    };
    let login = Login { user, password, app_key: enrolled.app_key };
    let json = serde_json::to_string_pretty(&login).map_err(|error| error.to_string())?;
    for (extension, text) in [("crt", enrolled.certificate_pem), ("key", enrolled.key_pem), ("json", json)] {
        let path = file.with_extension(extension);
        files::replace(&path, text.as_bytes(), files::SECRET)
            .map_err(|error| format!("{} cannot be written: {error}.", path.display()))?;
    }
    Ok(login)
}
