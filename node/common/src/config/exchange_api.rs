//! The settings of the Betfair-compatible API.

use std::{
    net::SocketAddr,
    path::{Path, PathBuf},
};

use super::{ConfigError, Raw, optional_address};

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ExchangeApi {
    /// Serves requests, and the stream under a host name that starts with `stream-api`.
    pub listen: Option<SocketAddr>,
    /// Serves only the stream.
    pub listen_stream: Option<SocketAddr>,
    /// Replace the node's certificate and key on these two ports.
    pub cert: Option<PathBuf>,
    pub key: Option<PathBuf>,
}

impl ExchangeApi {
    pub(super) fn check(raw: &Raw, base: &Path) -> Result<Self, ConfigError> {
        let file = |text: &str| (!text.is_empty()).then(|| base.join(text));
        Ok(Self {
            listen: optional_address("listen.exchange_api", &raw.listen.exchange_api)?,
            listen_stream: optional_address("listen.exchange_stream", &raw.listen.exchange_stream)?,
            cert: file(&raw.tls.exchange_cert),
            key: file(&raw.tls.exchange_key),
        })
    }

    pub fn is_on(&self) -> bool {
        self.listen.is_some() || self.listen_stream.is_some()
    }
}
