//! TLS configuration for clients, which trust only the cluster's CA.

use std::{io, sync::Arc};

use rustls::CertificateError;

use super::ClientError;
use crate::identity::pki;

/// Trusts the CA in `ca_pem` and offers the given protocols.
///
/// # Errors
/// When the text holds no certificate.
pub fn config(ca_pem: &str, alpn: &[&[u8]]) -> Result<rustls::ClientConfig, ClientError> {
    let setup = |error: String| ClientError::Setup(format!("The CA of the cluster is not usable: {error}"));
    let roots = pki::roots_from_pem(ca_pem.as_bytes()).map_err(|error| setup(error.to_string()))?;
    let builder = rustls::ClientConfig::builder_with_provider(pki::provider())
        .with_safe_default_protocol_versions()
        .map_err(|error| setup(error.to_string()))?;
    let mut config = builder.with_root_certificates(Arc::new(roots)).with_no_client_auth();
    config.alpn_protocols = alpn.iter().map(|name| name.to_vec()).collect();
    Ok(config)
}

/// The error message for a plaintext request that got a non-HTTP response.
pub fn not_http(address: &str) -> String {
    format!("{address} does not answer in HTTP; does it have TLS? Try https://{address}.")
}

/// Whether a handshake failed because the server's certificate has an unknown issuer.
pub fn is_foreign(error: &io::Error) -> bool {
    let foreign = rustls::Error::InvalidCertificate(CertificateError::UnknownIssuer);
    error.get_ref().and_then(|error| error.downcast_ref::<rustls::Error>()) == Some(&foreign)
}
