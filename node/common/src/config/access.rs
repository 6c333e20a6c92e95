//! The settings for logins and for clients' addresses.

use std::net::IpAddr;

use ipnet::IpNet;
use reqwest::Url;

use super::ConfigError;
use crate::sys::text;

const PROXIES_MAX: usize = 256;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Access {
    pub trusted_proxies: Vec<IpNet>,
    /// 0 is no limit.
    pub connections_per_address: usize,
    pub login_threads: usize,
}

impl Default for Access {
    fn default() -> Self {
        Self { trusted_proxies: Vec::new(), connections_per_address: 0, login_threads: 1 }
    }
}

/// A network in CIDR notation, or a single address.
pub fn network(text: &str) -> Option<IpNet> {
    let text = text.trim();
    let single = || text.parse::<IpAddr>().ok().map(|address| address.to_canonical().into());
    text.parse::<IpNet>().ok().or_else(single).map(|network| network.trunc())
}

fn wrong(key: &str, value: &str, expected: &str) -> ConfigError {
    ConfigError::Conflict { key: key.into(), value: format!("{value:?}"), expected: expected.into() }
}

pub(super) fn trusted_proxies(list: &str) -> Result<Vec<IpNet>, ConfigError> {
    let entries = text::trim(list).split(|c: char| c == ',' || c.is_whitespace()).filter(|e| !e.is_empty());
    let parse = |(at, entry)| match network(entry) {
        _ if at >= PROXIES_MAX => Err(wrong("trusted_proxies", entry, "a list of at most 256 networks")),
        Some(network) => Ok(network),
        None => Err(wrong("trusted_proxies", entry, "an IP address or a network, such as 10.0.0.0/24")),
    };
    entries.enumerate().map(parse).collect()
}

pub(super) fn passkey_origin(text: &str) -> Result<Option<Url>, ConfigError> {
    if text.trim().is_empty() {
        return Ok(None);
    }
    // Browsers offer passkeys only to secure origins with a host name.
    let is_usable = |url: &Url| {
        let is_secure = url.scheme() == "https" || (url.scheme(), url.domain()) == ("http", Some("localhost"));
        is_secure && url.domain().is_some() && url.as_str() == format!("{}/", url.origin().ascii_serialization())
    };
    let expected = "an https origin with a host name and no path, such as https://exchange.example.org";
    Url::parse(text.trim()).ok().filter(is_usable).map(Some).ok_or_else(|| wrong("passkey_origin", text, expected))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn proxies_are_read_as_people_write_them() {
        let read = trusted_proxies("\u{feff}10.0.0.5/24,\r\n ::ffff:192.0.2.1 2001:db8::/32,").unwrap();
        assert_eq!(Vec::from_iter(read.iter().map(IpNet::to_string)), ["10.0.0.0/24", "192.0.2.1/32", "2001:db8::/32"]);
        assert!(trusted_proxies("proxy.internal").unwrap_err().to_string().contains("such as 10.0.0.0/24"));
    }

    #[test]
    fn a_passkey_origin_is_one_that_browsers_accept() {
        assert_eq!(passkey_origin(" HTTPS://Bets.Example.org/ ").unwrap().unwrap().domain(), Some("bets.example.org"));
        for unusable in ["bets.example.org", "http://example.org", "https://10.0.0.1", "https://example.org/console"] {
            assert!(passkey_origin(unusable).is_err(), "{unusable}");
        }
    }
}
