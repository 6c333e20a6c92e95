//! The flags of `init` that turn on the Betfair-compatible API.

use clap::Args;

#[derive(Debug, Default, Args)]
pub(crate) struct ExchangePorts {
    /// Serve the Betfair-compatible API on this TLS port of the first node, such as 8441; the others use the next
    /// ports.
    #[arg(long, value_name = "PORT", conflicts_with = "renew")]
    exchange_api_port: Option<u16>,
    /// Serve the Betfair-compatible stream on this TLS port of the first node, such as 9441; the others use the next
    /// ports.
    #[arg(long, value_name = "PORT", conflicts_with = "renew")]
    exchange_stream_port: Option<u16>,
}

impl ExchangePorts {
    /// The flag, the setting and the first node's port, for each port that is on.
    pub(super) fn given(&self) -> impl Iterator<Item = (&'static str, &'static str, u16)> {
        let api = self.exchange_api_port.map(|port| ("--exchange-api-port", "listen.exchange_api", port));
        let stream = self.exchange_stream_port.map(|port| ("--exchange-stream-port", "listen.exchange_stream", port));
        api.into_iter().chain(stream)
    }

    /// Checks that no TCP port is used twice, if each range goes `last` ports beyond its first.
    pub(super) fn check_apart(&self, http_port: u16, last: u16) -> Result<(), String> {
        let mut taken = vec![("--http-port", http_port)];
        for (flag, _, port) in self.given() {
            if let Some((other, first)) = taken.iter().find(|(_, first)| first.abs_diff(port) <= last) {
                return Err(format!(
                    "{flag} {port} and {other} {first} overlap; keep them {} or more apart.",
                    last + 1
                ));
            }
            taken.push((flag, port));
        }
        Ok(())
    }
}
