//! Discovers a cluster's address and credentials from flags, the environment, or the data directory of `stakehold dev`.

use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use stakehold_actors::domain::types::AccountId;

use super::ClientError;
use crate::sys::{
    files,
    text::{self, trim},
};

pub const URL_VARIABLE: &str = "STAKEHOLD_URL";
pub const TOKEN_VARIABLE: &str = "STAKEHOLD_TOKEN";
pub const CA_VARIABLE: &str = "STAKEHOLD_CA";
pub const DATA_VARIABLE: &str = "STAKEHOLD_DATA";
/// The default data directory of `dev`.
pub const DATA_DIR: &str = "stakehold-data";
/// The file in that directory that holds [`Info`].
pub const INFO_FILE: &str = "info.json";
/// The file that holds the operator's token for the next start of `dev`.
pub const SECRETS_FILE: &str = "secrets.json";
/// The file that holds the demo accounts and their tokens.
pub const ACCOUNTS_FILE: &str = "accounts.json";
/// Addresses in one list.
const URLS_MAX: usize = 64;

/// Addresses and credentials that `dev` writes to `info.json` and `--info FILE` once it is ready.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Info {
    /// URL of the default node.
    pub http: String,
    pub operator_token: String,
    #[serde(default)]
    pub accounts: Vec<KnownAccount>,
    #[serde(default)]
    pub nodes: Vec<NodeAddress>,
    /// The CA certificate: PEM text, or a path relative to this file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ca: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KnownAccount {
    pub id: AccountId,
    pub token: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeAddress {
    pub id: u16,
    pub http: String,
    /// `host:port`.
    pub quic: String,
}

/// A node's address and the credentials to use with it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Target {
    /// `http://host:port` or `https://host:port`.
    pub http: String,
    /// `host:port`; only the native client needs it.
    pub quic: Option<String>,
    pub token: Option<String>,
    /// The cluster's CA certificate as PEM text.
    pub ca_pem: Option<String>,
    /// The demo accounts, if the target is a `dev` cluster.
    pub accounts: Vec<KnownAccount>,
    pub nodes: Vec<NodeAddress>,
}

/// The inputs of discovery, so that tests need not change the process's environment.
#[derive(Debug, Default)]
pub struct Sources<'a> {
    /// `--target`.
    pub target: Option<&'a str>,
    /// `--data`.
    pub data: Option<&'a Path>,
    pub url: Option<String>,
    pub token: Option<String>,
    pub ca: Option<String>,
    /// The data directory to use without `--data`. It need not exist.
    pub found: Option<PathBuf>,
}

impl<'a> Sources<'a> {
    /// The flags, and this process's environment.
    pub fn of_process(target: Option<&'a str>, data: Option<&'a Path>) -> Self {
        Self {
            target,
            data,
            url: variable(URL_VARIABLE),
            token: std::env::var_os(TOKEN_VARIABLE).map(|token| token.to_string_lossy().into_owned()),
            ca: variable(CA_VARIABLE),
            found: Some(data_dir()),
        }
    }
}

impl Target {
    /// Takes the address from the first of: `--target`, `info.json` in `--data`, `STAKEHOLD_URL`, and `info.json` in
    /// [`data_dir`]. `STAKEHOLD_TOKEN` and `STAKEHOLD_CA` override the file. Of several addresses with commas
    /// between them, it takes the first.
    ///
    /// # Errors
    /// If no address is found, or a value or file is unusable.
    pub fn discover(target: Option<&str>, data: Option<&Path>) -> Result<Self, ClientError> {
        Self::from_sources(Sources::of_process(target, data))
    }

    /// Like [`Target::discover`], with explicit inputs.
    ///
    /// # Errors
    /// See [`Target::discover`].
    pub fn from_sources(sources: Sources<'_>) -> Result<Self, ClientError> {
        Ok(Self::all_from_sources(&sources)?.swap_remove(0))
    }

    /// One target for each address in a list with commas. Without any address, one for each node in `info.json`, the
    /// default node first. Never empty.
    pub fn all_from_sources(sources: &Sources<'_>) -> Result<Vec<Self>, ClientError> {
        // `--data` takes precedence over `STAKEHOLD_URL`.
        let Some(list) = sources.target.or(sources.url.as_deref().filter(|_| sources.data.is_none())) else {
            let default = Self::at(None, sources)?;
            let others = default.nodes.iter().filter(|node| node.http != default.http);
            let at =
                |node: &NodeAddress| Self { http: node.http.clone(), quic: Some(node.quic.clone()), ..default.clone() };
            return Ok(std::iter::once(default.clone()).chain(others.map(at)).collect());
        };
        let urls = split_urls(list);
        if urls.len() > URLS_MAX {
            return Err(ClientError::Setup(format!("Give at most {URLS_MAX} addresses, not {}.", urls.len())));
        }
        urls.into_iter().map(|url| Self::at(Some(url), sources)).collect()
    }

    fn at(url: Option<&str>, sources: &Sources<'_>) -> Result<Self, ClientError> {
        // Ignoring an empty token would silently fall back to the operator's token in `info.json`.
        if sources.token.as_deref().is_some_and(|token| trim(token).is_empty()) {
            return Err(ClientError::Setup(format!(
                "{TOKEN_VARIABLE} is set but empty; give it a token, or unset it."
            )));
        }
        let data = sources.data.or(sources.found.as_deref());
        let info = data.map(|data| data.join(INFO_FILE)).filter(|path| path.exists());
        let mut found = match (info, &url) {
            (Some(path), _) => Self::from_info(&path)?,
            (None, Some(_)) => Self::default(),
            (None, None) => return Err(no_cluster_error(data)),
        };
        if let Some(url) = url {
            found.point_at(url.trim_end_matches('/'))?;
        }
        if let Some(token) = &sources.token {
            found.token = Some(checked_token(token, TOKEN_VARIABLE)?.to_owned());
        }
        if let Some(ca) = &sources.ca {
            found.ca_pem = Some(pem(trim(ca), Path::new("."))?);
        }
        Ok(found)
    }

    /// Reads an [`Info`] file.
    ///
    /// # Errors
    /// If the file is unreadable or malformed.
    pub fn from_info(path: &Path) -> Result<Self, ClientError> {
        let setup = |reason: String| ClientError::Setup(format!("{} cannot be used: {reason}.", path.display()));
        let text = text::decode(&std::fs::read(path).map_err(|error| setup(error.to_string()))?);
        let info: Info = serde_json::from_str(&text).map_err(|error| setup(error.to_string()))?;
        let ca_pem = info.ca.map(|ca| pem(&ca, path.parent().unwrap_or(Path::new(".")))).transpose()?;
        let node = info.nodes.iter().find(|node| node.http == info.http);
        Ok(Self {
            quic: node.map(|node| node.quic.clone()),
            http: info.http,
            token: Some(info.operator_token),
            ca_pem,
            accounts: info.accounts,
            nodes: info.nodes,
        })
    }

    /// Changes the address. The file's credentials are kept only if it lists that node, so that its token never goes to
    /// another server.
    fn point_at(&mut self, url: &str) -> Result<(), ClientError> {
        if !url.starts_with("http://") && !url.starts_with("https://") {
            return Err(ClientError::Setup(format!("{url:?} is not an address like http://127.0.0.1:8081.")));
        }
        // The file lists IP addresses. On a match, connect to that address instead of resolving `localhost`.
        let address = url.replacen("://localhost:", "://127.0.0.1:", 1);
        match self.nodes.iter().find(|node| node.http == address) {
            Some(node) => {
                self.quic = Some(node.quic.clone());
                self.http = address;
            }
            None if self.http == address => {}
            None => *self = Self { http: url.to_owned(), ..Self::default() },
        }
        Ok(())
    }

    /// Rewrites an authentication error to name the token's source. `data` is the directory that [`Target::discover`]
    /// searched.
    #[must_use]
    pub fn explain(&self, error: ClientError, data: &Path) -> ClientError {
        let ClientError::Unauthorized(_) = error else { return error };
        let url = &self.http;
        ClientError::Unauthorized(match &self.token {
            Some(token) if token.starts_with("sh_ses_") => "The session has ended; use `stakehold ctl login`.".into(),
            None => format!("No token is known for {url}; set {TOKEN_VARIABLE}."),
            Some(_) if variable(TOKEN_VARIABLE).is_some() => {
                format!("{url} does not accept the token from {TOKEN_VARIABLE}.")
            }
            Some(_) => format!("{url} does not accept the token from {}.", data.join(INFO_FILE).display()),
        })
    }
}

/// The addresses in a list with commas. A list without any is returned whole, so that its error can quote it.
pub fn split_urls(list: &str) -> Vec<&str> {
    let urls: Vec<&str> = list.split(',').map(trim).filter(|url| !url.is_empty()).collect();
    if urls.is_empty() { vec![list] } else { urls }
}

/// The trimmed token, if it can be sent. The error names `source` and never quotes the token.
pub(super) fn checked_token<'a>(token: &'a str, source: &str) -> Result<&'a str, ClientError> {
    let token = trim(token);
    match token.chars().find(|c| !c.is_ascii_graphic() || matches!(c, '"' | '\'')) {
        None => Ok(token),
        Some(c) => Err(ClientError::Setup(format!(
            "{source} contains the character {c:?}; give the token alone, on one line and without quotes."
        ))),
    }
}

fn variable(name: &str) -> Option<String> {
    std::env::var(name).ok().filter(|value| !value.is_empty())
}

/// The data directory of `dev` when `--data` is not given. It need not exist.
pub fn data_dir() -> PathBuf {
    variable(DATA_VARIABLE).unwrap_or_else(|| DATA_DIR.into()).into()
}

/// Replaces a token in the files of `dev`. Returns whether any of them contained it.
///
/// # Errors
/// When a file cannot be read or written.
pub fn renew_token(data: &Path, old: &str, new: &str) -> std::io::Result<bool> {
    let mut found = false;
    for path in [SECRETS_FILE, ACCOUNTS_FILE, INFO_FILE].map(|name| data.join(name)) {
        let text = files::read(&path)?.and_then(|text| String::from_utf8(text).ok()).unwrap_or_default();
        if !old.is_empty() && text.contains(old) {
            files::replace(&path, text.replace(old, new).as_bytes(), files::SECRET)?;
            found = true;
        }
    }
    Ok(found)
}

fn no_cluster_error(data: Option<&Path>) -> ClientError {
    let place = data.map_or_else(|| "here".into(), |data| format!("in {}", data.display()));
    ClientError::Setup(format!(
        "No cluster is known {place}: start one with `stakehold dev`, or say where it is with --data, --target or {URL_VARIABLE}."
    ))
}

/// Returns PEM text as it is, or reads it from a path relative to `beside`.
///
/// # Errors
/// When the file cannot be read.
pub fn pem(text_or_file: &str, beside: &Path) -> Result<String, ClientError> {
    if text_or_file.starts_with("-----BEGIN") {
        return Ok(text_or_file.to_owned());
    }
    let path = beside.join(text_or_file);
    std::fs::read(&path)
        .map(|bytes| text::decode(&bytes))
        .map_err(|error| ClientError::Setup(format!("The CA file {} cannot be read: {error}.", path.display())))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn data(dir: &Path) -> PathBuf {
        std::fs::write(dir.join("ca.pem"), "-----BEGIN CERTIFICATE-----").unwrap();
        let text = r#"{"http":"http://127.0.0.1:1","operator_token":"op","accounts":[{"id":7,"token":"a"}],
            "nodes":[{"id":1,"http":"http://127.0.0.1:1","quic":"127.0.0.1:11"},{"id":2,"http":"http://127.0.0.1:2","quic":"127.0.0.1:22"}],
            "ca":"ca.pem"}"#;
        std::fs::write(dir.join(INFO_FILE), text).unwrap();
        dir.to_owned()
    }

    #[test]
    fn the_flag_overrides_the_environment_and_both_override_the_file() {
        let dir = tempfile::tempdir().unwrap();
        let file = Some(data(dir.path()));
        let found = Target::from_sources(Sources { found: file.clone(), ..Sources::default() }).unwrap();
        assert_eq!((found.http.as_str(), found.quic.as_deref()), ("http://127.0.0.1:1", Some("127.0.0.1:11")));
        assert_eq!(found.token.as_deref(), Some("op"));
        assert_eq!(found.ca_pem.as_deref(), Some("-----BEGIN CERTIFICATE-----"));
        let sources = Sources {
            target: Some("http://127.0.0.1:2/"),
            url: Some("http://127.0.0.1:1".into()),
            token: Some("mine".into()),
            found: file,
            ..Sources::default()
        };
        let found = Target::from_sources(sources).unwrap();
        assert_eq!((found.http.as_str(), found.quic.as_deref()), ("http://127.0.0.1:2", Some("127.0.0.1:22")));
        assert_eq!((found.token.as_deref(), found.accounts.len()), (Some("mine"), 1));
    }

    #[test]
    fn each_address_of_a_list_gets_only_its_own_credentials() {
        let dir = tempfile::tempdir().unwrap();
        let found = Some(data(dir.path()));
        let all = |url: Option<&str>| {
            let sources = Sources { url: url.map(Into::into), found: found.clone(), ..Sources::default() };
            let targets = Target::all_from_sources(&sources).map_err(|error| error.to_string())?;
            Ok::<_, String>(Vec::from_iter(targets.into_iter().map(|target| (target.http, target.token.is_some()))))
        };
        let known = |port: u16| (format!("http://127.0.0.1:{port}"), true);
        assert_eq!(all(None), Ok(vec![known(1), known(2)]));
        assert_eq!(all(Some("http://127.0.0.1:2")), Ok(vec![known(2)]));
        assert_eq!(all(Some("http://x/ , http://localhost:2,\n")), Ok(vec![("http://x".into(), false), known(2)]));
        assert!(all(Some("http://x,y:80")).unwrap_err().starts_with("\"y:80\" is not an address"));
        assert!(all(Some(",")).unwrap_err().starts_with("\",\" is not an address"));
        assert!(all(Some(&"http://x,".repeat(URLS_MAX + 1))).unwrap_err().contains("at most 64"));
    }

    #[test]
    fn localhost_matches_a_loopback_node() {
        let dir = tempfile::tempdir().unwrap();
        let found = Some(data(dir.path()));
        let at = |url| Target::from_sources(Sources { target: Some(url), found: found.clone(), ..Sources::default() });
        assert_eq!(at("http://localhost:2").unwrap(), at("http://127.0.0.1:2").unwrap());
        assert_eq!(at("http://localhost:3").unwrap().http, "http://localhost:3");
    }

    #[test]
    fn an_empty_token_does_not_fall_back_to_the_operators() {
        let dir = tempfile::tempdir().unwrap();
        let empty = Sources { token: Some(String::new()), found: Some(data(dir.path())), ..Sources::default() };
        assert!(Target::from_sources(empty).unwrap_err().to_string().starts_with("STAKEHOLD_TOKEN is set but empty; "));
        let stranger = Target { http: "http://x".into(), ..Target::default() };
        let says = "No token is known for http://x; set STAKEHOLD_TOKEN.";
        let refused = ClientError::Unauthorized("There is no token.".into());
        assert_eq!(stranger.explain(refused, dir.path()), ClientError::Unauthorized(says.into()));
    }

    #[test]
    fn a_token_from_the_file_is_not_used_for_another_server() {
        let dir = tempfile::tempdir().unwrap();
        let sources =
            Sources { target: Some("http://example.org"), found: Some(data(dir.path())), ..Sources::default() };
        let found = Target::from_sources(sources).unwrap();
        assert_eq!(found, Target { http: "http://example.org".into(), ..Target::default() });
    }

    #[test]
    fn the_data_flag_overrides_the_environment() {
        let dir = tempfile::tempdir().unwrap();
        let named = data(dir.path());
        let elsewhere = || Sources { url: Some("http://127.0.0.1:9".into()), ..Sources::default() };
        let found = Target::from_sources(Sources { data: Some(&named), ..elsewhere() }).unwrap();
        assert_eq!((found.http.as_str(), found.token.as_deref()), ("http://127.0.0.1:1", Some("op")));
        let found = Target::from_sources(Sources { found: Some(named), ..elsewhere() }).unwrap();
        assert_eq!((found.http.as_str(), found.token), ("http://127.0.0.1:9", None));
        let empty = Sources { data: Some(Path::new("/nowhere")), ..elsewhere() };
        assert!(Target::from_sources(empty).unwrap_err().to_string().contains("known in /nowhere: "));
    }

    #[test]
    fn values_from_files_are_trimmed_and_a_malformed_token_is_explained() {
        let with = |token: &str| {
            Target::from_sources(Sources {
                url: Some("http://x/\r\n".into()),
                token: Some(token.into()),
                ..Sources::default()
            })
        };
        for token in ["secret\n", "secret\r\n", " secret\t", "\u{feff}secret"] {
            let found = with(token).unwrap();
            assert_eq!((found.http.as_str(), found.token.as_deref()), ("http://x", Some("secret")));
        }
        for token in ["secret\nsecret", "Bearer secret", "\"secret\"", "secret\u{200b}"] {
            let message = with(token).unwrap_err().to_string();
            assert!(message.starts_with("STAKEHOLD_TOKEN contains the character") && !message.contains("secret"));
        }
    }

    #[test]
    fn errors_name_the_missing_input() {
        let text = |sources| Target::from_sources(sources).unwrap_err().to_string();
        assert!(text(Sources::default()).contains("stakehold dev"));
        assert!(text(Sources { target: Some("localhost:80"), ..Sources::default() }).contains("is not an address"));
        let ca = Sources { target: Some("http://x"), ca: Some("/nowhere/ca.pem".into()), ..Sources::default() };
        assert!(text(ca).contains("/nowhere/ca.pem"));
    }
}
