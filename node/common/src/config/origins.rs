//! The web origins that the `cors_origins` setting allows.

use crate::sys::text;
use std::{collections::BTreeSet, net::Ipv6Addr};

const ANY: &str = "*";

/// A set of origins, each in the form in which browsers send it (RFC 6454, section 6.2).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Origins(BTreeSet<String>);

impl Origins {
    /// Parses origins separated by commas or white space. `*` stands for every origin.
    ///
    /// # Errors
    /// The first invalid entry, and what it has to be.
    pub fn parse(list: &str) -> Result<Self, (&str, &'static str)> {
        let entries = text::trim(list).split(|c: char| c == ',' || c.is_whitespace()).filter(|e| !e.is_empty());
        entries.map(|entry| normalise(entry).map_err(|expected| (entry, expected))).collect::<Result<_, _>>().map(Self)
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn allows_any(&self) -> bool {
        self.0.contains(ANY)
    }

    /// Whether the value of an `Origin` header is allowed.
    pub fn allows(&self, origin: &str) -> bool {
        self.allows_any() || self.0.contains(origin)
    }
}

fn normalise(entry: &str) -> Result<String, &'static str> {
    if entry == ANY {
        return Ok(ANY.into());
    }
    let entry = entry.to_ascii_lowercase();
    let (scheme, authority) = entry
        .split_once("://")
        .filter(|(scheme, _)| is_name(scheme, "+-."))
        .ok_or("an origin that starts with its scheme, such as https://app.example.org, or *")?;
    let authority = authority.trim_end_matches('/');
    if authority.contains(['/', '?', '#', '@']) {
        return Err("an origin without a path, a query or a user name");
    }
    let (host, port) = match authority.rsplit_once(':').filter(|_| !authority.ends_with(']')) {
        Some((host, port)) => {
            let port = port.parse::<u16>().ok().filter(|port| *port > 0);
            (host, Some(port.ok_or("an origin with a port from 1 to 65535")?))
        }
        None => (authority, None),
    };
    let host = match host.strip_prefix('[').and_then(|host| host.strip_suffix(']')?.parse::<Ipv6Addr>().ok()) {
        Some(address) => format!("[{address}]"),
        None if is_name(host, "-._") => host.into(),
        None => return Err("an origin with an IP address or an ASCII (Punycode) host name, without wildcards"),
    };
    Ok(match (scheme, port) {
        (_, None) | ("http", Some(80)) | ("https", Some(443)) => format!("{scheme}://{host}"),
        (_, Some(port)) => format!("{scheme}://{host}:{port}"),
    })
}

fn is_name(text: &str, punctuation: &str) -> bool {
    !text.is_empty() && text.chars().all(|c| c.is_ascii_alphanumeric() || punctuation.contains(c))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_origin_as_typed_matches_what_a_browser_sends() {
        for (typed, sent) in [
            ("\u{feff} HTTPS://App.Example.org/\n", "https://app.example.org"),
            ("https://example.org:443", "https://example.org"),
            ("http://example.org:80/", "http://example.org"),
            ("http://example.org:443", "http://example.org:443"),
            ("http://[0:0::1]:5173", "http://[::1]:5173"),
            ("http://[::1]", "http://[::1]"),
            ("tauri://localhost,", "tauri://localhost"),
        ] {
            assert_eq!(Origins::parse(typed), Ok(Origins([sent.into()].into())));
        }
    }

    #[test]
    fn an_invalid_origin_names_its_fault() {
        for (typed, says) in [
            ("localhost:3000", "scheme"),
            ("null", "scheme"),
            ("https://example.org/app", "path"),
            ("https://user@example.org", "user name"),
            ("https://example.org:65536", "port"),
            ("https://*.example.org", "wildcards"),
            ("https://bücher.example", "Punycode"),
            ("https://", "host name"),
        ] {
            assert!(Origins::parse(typed).unwrap_err().1.contains(says), "{typed}");
        }
    }
}
