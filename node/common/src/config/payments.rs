//! The `payments.*` settings.

use std::{
    path::{Path, PathBuf},
    time::Duration,
};

use reqwest::Url;
use serde::Deserialize;

use super::ConfigError;
use crate::sys::cleartext::is_loopback;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Payments {
    /// Takes the deposits.
    pub stripe: Endpoint,
    /// Pays the withdrawals, and takes the deposits unless Stripe does.
    pub generic: Endpoint,
    /// Whether a deposit at Stripe is a Checkout Session.
    pub stripe_checkout: bool,
    /// For one request to a provider.
    pub timeout: Duration,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Endpoint {
    /// Without a slash at its end. `None` turns the provider off.
    pub url: Option<String>,
    pub secrets_file: PathBuf,
}

#[derive(Deserialize)]
pub(super) struct RawPayments {
    stripe_url: String,
    stripe_secrets_file: String,
    pub stripe_checkout: bool,
    generic_url: String,
    generic_secrets_file: String,
    timeout_ms: u64,
}

impl RawPayments {
    pub fn check(&self, base: &Path) -> Result<Payments, ConfigError> {
        let endpoint = |key, url: &str, file: &str| {
            let url = Some(url.trim()).filter(|url| !url.is_empty()).map(|url| base_url(key, url));
            url.transpose().map(|url| Endpoint { url, secrets_file: base.join(file) })
        };
        Ok(Payments {
            stripe: endpoint("payments.stripe_url", &self.stripe_url, &self.stripe_secrets_file)?,
            generic: endpoint("payments.generic_url", &self.generic_url, &self.generic_secrets_file)?,
            stripe_checkout: self.stripe_checkout,
            timeout: Duration::from_millis(self.timeout_ms),
        })
    }
}

/// A provider's answers create money, so plain HTTP is allowed only on loopback.
pub(super) fn base_url(key: &str, text: &str) -> Result<String, ConfigError> {
    let wrong = |value: &str, expected: &str| ConfigError::Conflict {
        key: key.into(),
        value: value.into(),
        expected: expected.into(),
    };
    if text.contains(['@', '?', '#']) {
        return Err(wrong("not shown", "free of credentials and queries; put the API key in the secrets file"));
    }
    let is_safe =
        |url: &Url| url.scheme() == "https" || url.scheme() == "http" && url.host_str().is_some_and(is_loopback);
    let url =
        Url::parse(text).ok().filter(is_safe).ok_or_else(|| wrong(text, "an HTTPS URL, or an HTTP URL on loopback"))?;
    Ok(url.as_str().trim_end_matches('/').into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_provider_needs_tls_unless_it_is_on_loopback() {
        for url in ["https://pay.example/api", "http://127.0.0.1:1", "http://[::1]:1", "http://localhost:1"] {
            assert_eq!(base_url("key", &format!("{url}/")).unwrap(), url);
        }
        for url in ["http://pay.example", "http://127.0.0.1.example", "pay.example", "https://key:hidden@pay.example"] {
            assert!(!base_url("key", url).unwrap_err().to_string().contains("hidden"));
        }
    }
}
