//! The HTTP front end on loopback, in front of a [`Tap`].

use std::{sync::Arc, time::Duration};

use tokio_util::sync::CancellationToken;

use super::{Counting, ManualClock, START_MS, Tap, backup::FakeBackup, forecast::FakeForecast, members::FakeMembers};
use crate::frontend::{
    http::server,
    service::{Api, limits::Limits},
};

/// A server on a free port.
pub struct Served {
    pub tap: Arc<Tap>,
    pub members: Arc<FakeMembers>,
    pub api: Arc<Api>,
    pub clock: Arc<ManualClock>,
    pub address: std::net::SocketAddr,
    pub stop: CancellationToken,
}

impl Drop for Served {
    fn drop(&mut self) {
        self.stop.cancel();
    }
}

pub async fn served() -> Served {
    served_with(Limits { feed_heartbeat: Duration::from_secs(3600), ..Limits::default() }).await
}

pub(crate) async fn served_with(limits: Limits) -> Served {
    let (tap, clock, stop) = (Tap::start().await, Arc::new(ManualClock::default()), CancellationToken::new());
    clock.set_to_ms.store(START_MS, std::sync::atomic::Ordering::Relaxed);
    let api = Api::new(tap.clone(), clock.clone(), Arc::new(Counting::default()), limits, stop.clone());
    api.use_forecast(Arc::new(FakeForecast::default()));
    api.use_backup(Arc::new(FakeBackup::default()));
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let members = FakeMembers::new(clock.clone());
    api.membership.get_or_init(|| members.membership());
    tokio::spawn(server::serve(listener, None, Arc::clone(&api)));
    Served { tap, members, api, clock, address, stop }
}
