//! Binds the ports of the Betfair-compatible API, and loads their certificate.

use std::net::SocketAddr;

use tokio::net::TcpListener;

use super::{StartError, read};
use crate::{
    config::Config,
    frontend::exchange_api::{self, Listeners},
    identity::pki::Credentials,
};

/// `None` if both ports are off.
pub(super) async fn open(config: &Config) -> Result<Option<Listeners>, StartError> {
    let settings = &config.exchange_api;
    if !settings.is_on() {
        return Ok(None);
    }
    let cert = settings.cert.as_ref().unwrap_or(&config.tls.cert);
    let key = settings.key.as_ref().unwrap_or(&config.tls.key);
    let unusable = || StartError::ExchangeTls { cert: cert.display().to_string(), key: key.display().to_string() };
    let credentials =
        Credentials::from_pem(&read(&config.tls.ca)?, &read(cert)?, &read(key)?).map_err(|_| unusable())?;
    Ok(Some(Listeners {
        tls: exchange_api::tls_config(credentials).map_err(|_| unusable())?,
        requests: bind("listen.exchange_api", settings.listen).await?,
        stream: bind("listen.exchange_stream", settings.listen_stream).await?,
    }))
}

async fn bind(setting: &'static str, address: Option<SocketAddr>) -> Result<Option<TcpListener>, StartError> {
    let Some(address) = address else { return Ok(None) };
    TcpListener::bind(address).await.map(Some).map_err(|error| StartError::Bind { setting, address, error })
}
