//! Constructors that give the service the front ends' route names for its metrics. It cannot import them itself.

use std::sync::Arc;

use stakehold_raft::seam::{Clock, Entropy};
use tokio_util::sync::CancellationToken;

use super::{
    exchange_api,
    http::console,
    service::{Api, backend::Backend, limits::Limits, metrics::Metrics},
};
use crate::protocol::endpoints::ROUTES;

impl Api {
    /// Creates the service. Cancelling `stop` ends feeds and drains connections. Tokens are drawn from `entropy`, so
    /// production must pass the operating system's generator.
    pub fn new(
        backend: Arc<dyn Backend>,
        clock: Arc<dyn Clock>,
        entropy: Arc<dyn Entropy>,
        limits: Limits,
        stop: CancellationToken,
    ) -> Arc<Self> {
        let metrics = Metrics::new(Arc::clone(&backend));
        Self::from_parts(backend, clock, entropy, limits, stop, metrics)
    }
}

impl Metrics {
    /// Metrics with one series per HTTP route, one for the console, and one per Betfair-compatible operation.
    pub fn new(backend: Arc<dyn Backend>) -> Self {
        let http = ROUTES.iter().map(|route| route.name).chain([console::ROUTE_NAME]);
        Self::with_routes(backend, http.chain(exchange_api::route_names()).collect())
    }
}
