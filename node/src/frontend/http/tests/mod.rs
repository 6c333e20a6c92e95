//! Tests of the HTTP front end over loopback, against the fake backend. [`raw`] is their client.

mod backup;
mod bad_input;
mod cached_books;
mod catalogue;
mod cluster;
mod console;
mod contract;
mod cors;
mod error_codes;
mod fairness;
mod feeds;
mod forecast;
mod headers;
mod http3;
mod members;
mod messages;
pub(crate) mod raw;
mod spellings;
mod tokens;

use std::{sync::Arc, time::Duration};

use tokio_util::sync::CancellationToken;

use super::{routes::Route, server};
use crate::frontend::{
    fake::{Counting, Fake, ManualClock, backup::FakeBackup, forecast::FakeForecast, members::FakeMembers},
    service::{Api, limits::Limits},
};

/// A server on a free port.
pub(crate) struct Served {
    pub fake: Arc<Fake>,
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

/// The route's path with ids that the fake knows.
pub(super) fn sample_path(route: &Route) -> String {
    route
        .path
        .replace("{market}", "100000001")
        .replace("{order}", "9")
        .replace("{account}", "7")
        .replace("{event}", "1")
        .replace("{node}", "1")
        .replace("{key}", "1")
        .replace("{entry}", "1")
        .replace("{staff}", "1")
        .replace("{factor}", "1")
        .replace("{session}", "1")
        .replace("{approval}", "1024")
        .replace("{case}", "1024")
        .replace("{ticket}", "9")
        .replace("{payment}", "1024")
        .replace("{cell}", "0")
        .replace("{level}", "0")
        .replace("{tile}", "000")
        .replace("{leaf}", "0")
}

pub(crate) async fn served() -> Served {
    served_with(Limits { feed_heartbeat: Duration::from_secs(3600), ..Limits::default() }).await
}

pub(crate) async fn served_with(limits: Limits) -> Served {
    let (fake, clock, stop) = (Fake::new(), Arc::new(ManualClock::default()), CancellationToken::new());
    clock.set_to_ms.store(1_700_000_000_000, std::sync::atomic::Ordering::Relaxed);
    let api = Api::new(fake.clone(), clock.clone(), Arc::new(Counting::default()), limits, stop.clone());
    api.use_forecast(Arc::new(FakeForecast::default()));
    api.use_backup(Arc::new(FakeBackup::default()));
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let members = FakeMembers::new(clock.clone());
    api.membership.get_or_init(|| members.membership());
    tokio::spawn(server::serve(listener, None, Arc::clone(&api)));
    Served { fake, members, api, clock, address, stop }
}
