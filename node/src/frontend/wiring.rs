//! Constructors that hand the service what derives from the HTTP route table, which it cannot import.

use std::sync::Arc;

use stakehold_raft::seam::{Clock, Entropy};
use tokio_util::sync::CancellationToken;

use super::{
    http::{openapi, routes::ROUTES},
    service::{Api, backend::Backend, limits::Limits, metrics::Metrics},
};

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
        let openapi = openapi::document().to_json().unwrap_or_default().into();
        let metrics = Metrics::new(Arc::clone(&backend));
        Self::from_parts(backend, clock, entropy, limits, stop, metrics, openapi)
    }
}

impl Metrics {
    /// Metrics with one series per HTTP route.
    pub fn new(backend: Arc<dyn Backend>) -> Self {
        Self::with_routes(backend, ROUTES.iter().map(|route| route.name).collect())
    }
}
