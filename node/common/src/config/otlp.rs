//! The `otlp.*` settings.

use std::path::{Path, PathBuf};

use reqwest::Url;
use serde::Deserialize;

use super::ConfigError;
use crate::sys::cleartext;

/// The export of traces and logs to an OpenTelemetry collector.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Otlp {
    /// The collector's base URL, without a slash at its end. `None` exports nothing.
    pub endpoint: Option<String>,
    pub headers_file: Option<PathBuf>,
    /// 0 starts no traces.
    pub sample_one_in: u64,
    pub logs: bool,
}

#[derive(Deserialize)]
pub(super) struct RawOtlp {
    endpoint: String,
    headers_file: String,
    sample_one_in: u64,
    logs: bool,
    allow_plain: bool,
}

impl RawOtlp {
    pub fn check(&self, base: &Path) -> Result<Otlp, ConfigError> {
        let endpoint = self.endpoint.trim();
        let endpoint = (!endpoint.is_empty()).then(|| base_url(endpoint)).transpose()?;
        if let Some(url) = endpoint.as_ref().filter(|url| !self.allow_plain && cleartext::is_exposed(url)) {
            let expected = "HTTPS or on loopback, unless `otlp.allow_plain` is set".into();
            return Err(ConfigError::Conflict { key: "otlp.endpoint".into(), value: url.clone(), expected });
        }
        Ok(Otlp {
            endpoint,
            headers_file: (!self.headers_file.is_empty()).then(|| base.join(&self.headers_file)),
            sample_one_in: self.sample_one_in,
            logs: self.logs,
        })
    }
}

fn base_url(text: &str) -> Result<String, ConfigError> {
    let wrong = |value: &str, expected: &str| ConfigError::Conflict {
        key: "otlp.endpoint".into(),
        value: value.into(),
        expected: expected.into(),
    };
    if text.contains(['@', '?']) {
        return Err(wrong("not shown", "free of credentials and queries; put credentials in `otlp.headers_file`"));
    }
    let url = Url::parse(text).ok().filter(|url| ["http", "https"].contains(&url.scheme()) && url.fragment().is_none());
    let url = url.ok_or_else(|| wrong(text, "a collector's HTTP URL, such as http://127.0.0.1:4318"))?;
    Ok(url.as_str().trim_end_matches('/').trim_end_matches("/v1/traces").trim_end_matches("/v1/logs").into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_endpoint_is_reduced_to_its_base_url() {
        for given in ["http://c:4318", "http://c:4318/", "HTTP://C:4318/v1/traces", "http://c:4318/v1/logs/"] {
            assert_eq!(base_url(given).unwrap(), "http://c:4318");
        }
        assert!(base_url("c:4318").unwrap_err().to_string().contains("such as http://127.0.0.1:4318"));
        assert!(!base_url("https://user:secret@c").unwrap_err().to_string().contains("secret"));
    }
}
