//! The load that the forecast learns from, and the number of nodes that it asks for.

use std::{
    fmt,
    sync::{
        Arc, OnceLock,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
};

use prometheus_client::metrics::MetricType;
use stakehold_actors::api::{Kind, Request};

use super::{Encoder, Metrics};
use crate::{forecast::load::Load, frontend::service::forecast::ForecastSource};

/// Routes that monitoring and the backup poll. Their requests are not load.
const PROBES: [&str; 8] =
    ["leaders", "livez", "readyz", "metrics", "forecast", "pull_backup", "report_backup", "cluster_nodes"];

#[derive(Default)]
pub(super) struct ForecastMetrics {
    commands: AtomicU64,
    source: OnceLock<Arc<dyn ForecastSource>>,
}

impl ForecastMetrics {
    pub(super) fn encode(&self, to: &mut Encoder<'_>) -> fmt::Result {
        let Some(desired) = self.source.get().and_then(|source| source.desired()) else { return Ok(()) };
        to.family("desired_nodes", "Nodes that the traffic forecast asks for", MetricType::Gauge, None, &|encoder| {
            for (role, nodes) in desired {
                encoder.encode_family(&[("role", role)])?.encode_gauge(&i64::from(nodes))?;
            }
            Ok(())
        })
    }
}

impl Metrics {
    pub(in crate::frontend::service) fn watch_forecast(&self, source: &Arc<dyn ForecastSource>) {
        self.counts.forecast.source.get_or_init(|| source.clone());
    }

    /// Counts a write with its cost, so that a batch counts each of its orders.
    pub(in crate::frontend::service) fn count_commands(&self, request: &Request) {
        let spec = request.spec();
        if spec.kind != Kind::Read {
            self.counts.forecast.commands.fetch_add(spec.cost.into(), Relaxed);
        }
    }

    /// The commands and requests since the node started, and the connections that are open now.
    pub(crate) fn traffic(&self) -> Load {
        let counts = &self.counts;
        let routes = counts.routes.iter().zip(&counts.responses).filter(|(route, _)| !PROBES.contains(route));
        let answered = routes.flat_map(|(_, classes)| classes).chain(&counts.native);
        Load {
            commands: counts.forecast.commands.load(Relaxed),
            requests: answered.map(|count| count.load(Relaxed)).sum(),
            connections: counts.connections.load(Relaxed).try_into().unwrap_or(0),
        }
    }
}
