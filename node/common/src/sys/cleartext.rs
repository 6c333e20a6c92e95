//! Keeps credentials and business data from crossing a network unencrypted, unless the operator allows it.

use std::{
    net::IpAddr,
    sync::atomic::{AtomicBool, Ordering::Relaxed},
};

use reqwest::Url;

pub const VARIABLE: &str = "STAKEHOLD_ALLOW_PLAIN";

static IS_ALLOWED: AtomicBool = AtomicBool::new(false);

/// Has the effect of [`VARIABLE`] on this process.
pub fn allow() {
    IS_ALLOWED.store(true, Relaxed);
}

/// A connection to the unspecified address stays on this machine too.
pub fn is_loopback(host: &str) -> bool {
    let is_local = |ip: IpAddr| ip.to_canonical().is_loopback() || ip.is_unspecified();
    host.eq_ignore_ascii_case("localhost") || host.trim_matches(['[', ']']).parse().is_ok_and(is_local)
}

/// Whether the URL leads to another machine without TLS.
pub fn is_exposed(url: &str) -> bool {
    !Url::parse(url).is_ok_and(|url| url.scheme() == "https" || url.host_str().is_some_and(is_loopback))
}

/// # Errors
/// If the URL [is exposed](is_exposed), and the operator has not allowed that. `what` would be sent.
pub fn require_private(url: &str, what: &str) -> Result<(), String> {
    let is_set = || std::env::var(VARIABLE).is_ok_and(|value| ["true", "1"].contains(&&*value.trim().to_lowercase()));
    if !is_exposed(url) || IS_ALLOWED.load(Relaxed) || is_set() {
        return Ok(());
    }
    Err(format!(
        "{url} would get {what} unencrypted. Use TLS, or on a private network --allow-plain or {VARIABLE}=true."
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_tls_and_loopback_are_private() {
        for url in
            ["https://a.example", "http://127.0.0.2:1", "http://[::1]:1", "http://LOCALHOST", "kafka://127.0.0.1:9092"]
        {
            assert!(!is_exposed(url), "{url}");
        }
        for url in
            ["http://a.example", "http://192.0.2.1", "http://127.0.0.1.example", "http://localhost@a.example", "a"]
        {
            assert!(is_exposed(url), "{url}");
        }
    }
}
