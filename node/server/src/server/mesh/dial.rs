//! Keeps one lane to one peer connected, redialling with back-off until the endpoint closes.

use std::{net::SocketAddr, sync::Arc, time::Duration};

use quinn::{ConnectError, Connection, Endpoint};
use stakehold_raft::backoff::Backoff;
use stakehold_raft::seam::Inbound;
use tokio::time::{Instant, sleep_until, timeout};
use tracing::{Level, debug, info, warn};

use super::{
    lane::{Lane, LaneError, greet},
    resolve::{Resolver, supports_family},
};

/// Back-off between the starts of consecutive attempts.
const BACKOFF: Backoff = Backoff::from_ms(20, 500);
/// An attempt transmits at 0, 60, 180 and 420 ms. After that, a new attempt reaches a restarted peer sooner than the
/// next retransmission would.
const ATTEMPT_TIMEOUT: Duration = Duration::from_millis(750);
/// How long a peer may be absent without a warning, after this node's start or the peer's orderly stop.
const GRACE: Duration = Duration::from_secs(60);

pub(super) struct Dialler {
    pub endpoint: Endpoint,
    pub tls: quinn::ClientConfig,
    /// The name the peer's certificate must carry.
    pub name: String,
    pub address: String,
    pub life: u64,
    pub lane: Arc<Lane>,
    pub inbound: Arc<dyn Inbound>,
}

#[derive(Debug, thiserror::Error)]
pub(super) enum DialError {
    #[error("its name is not resolved: {0}")]
    Unresolved(String),
    #[error("it has no address of the IP version of `listen.quic`; listen on [::] to use both versions")]
    Family,
    #[error("it does not answer")]
    Silent,
    #[error(transparent)]
    Connect(#[from] ConnectError),
    #[error(transparent)]
    Lane(#[from] LaneError),
}

/// The time during which a peer is not connected. Chooses the log level of each failed attempt.
struct Outage {
    since: Instant,
    reported: Option<(Level, String)>,
}

impl Outage {
    fn begin() -> Self {
        Self { since: Instant::now(), reported: None }
    }

    /// `lost` says that the peer disappeared without an orderly stop. A repeated reason is logged at debug level.
    fn level(&mut self, error: &DialError, lost: bool) -> Level {
        let absent = match error {
            // Container platforms register a name only while its node runs.
            DialError::Silent | DialError::Unresolved(_) => true,
            DialError::Lane(error) => error.is_shutdown(),
            DialError::Family | DialError::Connect(_) => false,
        };
        let level = if absent && !lost && self.since.elapsed() < GRACE { Level::INFO } else { Level::WARN };
        let previous = self.reported.replace((level, error.to_string()));
        if previous == self.reported { Level::DEBUG } else { level }
    }
}

impl Dialler {
    pub async fn run(self) {
        let mut backoff = BACKOFF.first;
        let (mut resolver, mut outage) = (Resolver::default(), Outage::begin());
        loop {
            let started = Instant::now();
            match self.dial(&mut resolver).await {
                Ok(connection) => match greet(connection, self.lane.kind, self.life, self.lane.groups).await {
                    Ok(greeted) => {
                        let up = Instant::now();
                        self.lane.run(greeted, &self.inbound).await;
                        // Keep backing off if the peer closes each session right after the greeting.
                        if up.elapsed() >= BACKOFF.longest {
                            outage = Outage::begin();
                            backoff = BACKOFF.first;
                        }
                    }
                    Err(error) => self.log_failure(&error.into(), &mut outage),
                },
                Err(DialError::Connect(ConnectError::EndpointStopping)) => return,
                Err(error) => self.log_failure(&error, &mut outage),
            }
            sleep_until(started + backoff).await;
            backoff = BACKOFF.next(backoff);
        }
    }

    /// Logs a failed attempt. Only a new reason is logged above debug level.
    fn log_failure(&self, error: &DialError, outage: &mut Outage) {
        let (peer, lane, address) = (self.lane.peer, self.lane.kind, &self.address);
        match outage.level(error, self.lane.was_lost()) {
            Level::WARN => warn!(%peer, ?lane, address, %error, "cannot connect; trying on"),
            Level::INFO => info!(%peer, ?lane, address, reason = %error, "waiting for a peer"),
            _ => debug!(%peer, ?lane, %error, "cannot connect"),
        }
    }

    async fn dial(&self, resolver: &mut Resolver) -> Result<Connection, DialError> {
        self.connect_any(&resolver.resolve(&self.address).await.map_err(DialError::Unresolved)?).await
    }

    pub async fn connect_any(&self, addresses: &[SocketAddr]) -> Result<Connection, DialError> {
        connect_any(&self.endpoint, &self.tls, &self.name, addresses).await
    }
}

/// Tries the addresses in order. Some may be stale or belong to a node with another `name`.
pub(super) async fn connect_any(
    endpoint: &Endpoint,
    tls: &quinn::ClientConfig,
    name: &str,
    addresses: &[SocketAddr],
) -> Result<Connection, DialError> {
    let connect =
        async |address| match timeout(ATTEMPT_TIMEOUT, endpoint.connect_with(tls.clone(), address, name)?).await {
            Ok(connected) => Ok(connected.map_err(LaneError::from)?),
            Err(_) => Err(DialError::Silent),
        };
    let mut failed = DialError::Family;
    let local = endpoint.local_addr().ok();
    for address in addresses.iter().filter(|to| local.is_none_or(|from| supports_family(from.ip(), to.ip()))) {
        match connect(*address).await {
            Ok(connection) => return Ok(connection),
            Err(error) => failed = error,
        }
    }
    Err(failed)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn an_absent_peer_gets_one_warning_after_the_grace_period() {
        let mut outage = Outage::begin();
        for first in [Level::INFO, Level::WARN] {
            assert_eq!([(); 2].map(|()| outage.level(&DialError::Silent, false)), [first, Level::DEBUG]);
            tokio::time::advance(GRACE).await;
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_lost_or_misconfigured_peer_gets_a_warning_at_once() {
        for (error, lost) in [(DialError::Silent, true), (DialError::Family, false), (LaneError::Stream.into(), false)]
        {
            assert_eq!(Outage::begin().level(&error, lost), Level::WARN, "{error}");
        }
    }
}
