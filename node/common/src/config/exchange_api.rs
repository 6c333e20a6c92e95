//! The settings of the Betfair-compatible API.

use std::{
    net::SocketAddr,
    path::{Path, PathBuf},
};

use super::{ConfigError, Raw, address};

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ExchangeApi {
    /// Serves requests, and the stream under a host name that starts with `stream-api`.
    pub listen: Option<SocketAddr>,
    /// Serves only the stream.
    pub listen_stream: Option<SocketAddr>,
    /// Replace the node's certificate and key on these two ports.
    pub cert: Option<PathBuf>,
    pub key: Option<PathBuf>,
    /// An ISO 4217 code.
    pub currency: String,
}

impl ExchangeApi {
    pub(super) fn check(raw: &Raw, base: &Path) -> Result<Self, ConfigError> {
        let listen = |key, text: &str| (!text.is_empty()).then(|| address(key, text)).transpose();
        let file = |text: &str| (!text.is_empty()).then(|| base.join(text));
        let currency = raw.currency.trim().to_ascii_uppercase();
        if currency.len() != 3 || !currency.bytes().all(|byte| byte.is_ascii_uppercase()) {
            let expected = "a code of three letters, such as GBP or EUR".into();
            return Err(ConfigError::Conflict { key: "currency".into(), value: raw.currency.clone(), expected });
        }
        Ok(Self {
            listen: listen("listen.exchange_api", &raw.listen.exchange_api)?,
            listen_stream: listen("listen.exchange_stream", &raw.listen.exchange_stream)?,
            cert: file(&raw.tls.exchange_cert),
            key: file(&raw.tls.exchange_key),
            currency,
        })
    }

    pub fn is_on(&self) -> bool {
        self.listen.is_some() || self.listen_stream.is_some()
    }
}
