//! Resolves a peer's `host:port` for the dialler.
//!
//! A lookup is never abandoned: if it outlasts one connection attempt, a later attempt uses its result. While the
//! name service is slow or failing, the last known addresses stay in use. A stale address is harmless, because the
//! peer is identified by its certificate.

use std::{
    io,
    net::{IpAddr, SocketAddr, ToSocketAddrs},
    thread,
    time::Duration,
};

use tokio::{sync::oneshot, time::timeout};

/// How long one connection attempt waits for a lookup.
const WAIT: Duration = Duration::from_millis(100);

type Lookup = oneshot::Receiver<io::Result<Vec<SocketAddr>>>;

#[derive(Default)]
pub(super) struct Resolver {
    pending: Option<Lookup>,
    known: Vec<SocketAddr>,
    /// Why the last lookup failed.
    failure: Option<String>,
}

impl Resolver {
    /// The peer's addresses, or the reason why none is known yet.
    pub async fn resolve(&mut self, address: &str) -> Result<Vec<SocketAddr>, String> {
        match address.parse() {
            Ok(literal) => Ok(vec![literal]),
            Err(_) => self.refresh(|| look_up(address.to_owned())).await,
        }
    }

    /// Waits for one lookup, however long it takes.
    pub async fn resolve_once(address: &str) -> Option<Vec<SocketAddr>> {
        match address.parse() {
            Ok(literal) => Some(vec![literal]),
            Err(_) => look_up(address.to_owned()).await.ok()?.ok(),
        }
    }

    async fn refresh(&mut self, start: impl FnOnce() -> Lookup) -> Result<Vec<SocketAddr>, String> {
        if let Ok(result) = timeout(WAIT, self.pending.get_or_insert_with(start)).await {
            self.pending = None;
            match result {
                Ok(Ok(found)) => self.known = found,
                Ok(Err(error)) => self.failure = Some(error.to_string()),
                Err(_) => self.failure = Some("no thread could be started for the lookup".into()),
            }
        }
        if self.known.is_empty() {
            return Err(self.failure.clone().unwrap_or_else(|| "the name service has not answered yet".into()));
        }
        Ok(self.known.clone())
    }
}

/// Uses a detached thread: a hung lookup in tokio's blocking pool would delay the process's exit.
fn look_up(address: String) -> Lookup {
    let (sender, receiver) = oneshot::channel();
    // If the thread does not start, the receiver finds the channel closed.
    let _ = thread::Builder::new()
        .name("resolve".into())
        .spawn(move || sender.send(address.to_socket_addrs().map(Iterator::collect)));
    receiver
}

/// Whether a socket bound to `local` supports the address family of `remote`. `::` supports both families.
pub fn supports_family(local: IpAddr, remote: IpAddr) -> bool {
    local.to_canonical().is_ipv4() == remote.to_canonical().is_ipv4() || (local.is_ipv6() && local.is_unspecified())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(port: u16) -> Vec<SocketAddr> {
        vec![([127, 0, 0, 1], port).into()]
    }

    fn finished(result: io::Result<Vec<SocketAddr>>) -> Lookup {
        let (sender, lookup) = oneshot::channel();
        sender.send(result).unwrap();
        lookup
    }

    #[tokio::test(start_paused = true)]
    async fn a_slow_lookup_serves_a_later_attempt() {
        let (mut resolver, (answer, lookup)) = (Resolver::default(), oneshot::channel());
        assert!(resolver.refresh(|| lookup).await.unwrap_err().contains("not answered yet"));
        tokio::time::advance(Duration::from_secs(30)).await;
        assert!(resolver.refresh(|| panic!("a second lookup")).await.is_err());
        answer.send(Ok(at(1))).unwrap();
        assert_eq!(resolver.refresh(|| panic!("a second lookup")).await, Ok(at(1)));
    }

    #[tokio::test(start_paused = true)]
    async fn the_last_addresses_outlive_an_outage_of_the_name_service() {
        let mut resolver = Resolver::default();
        let failed = || finished(Err(io::Error::other("no such name")));
        assert_eq!(resolver.refresh(failed).await, Err("no such name".into()));
        assert_eq!(resolver.refresh(|| finished(Ok(at(1)))).await, Ok(at(1)));
        assert_eq!(resolver.refresh(failed).await, Ok(at(1)));
        assert_eq!(resolver.refresh(|| finished(Ok(at(2)))).await, Ok(at(2)), "the peer has moved");
        let (_answer, hung) = oneshot::channel();
        assert_eq!(resolver.refresh(|| hung).await, Ok(at(2)));
    }
}
