//! Endpoints for one node: health probes, metrics and the OpenAPI document. None needs a token.

use super::{Endpoint, NoBody, Raw, Special, description::get};
use crate::protocol::json::cluster::LedCells;

endpoints!(
    pub const LIVEZ: Endpoint<(), NoBody, Raw> =
        get("/livez", "livez", "Whether the process is alive").public().media("text/plain").special(Special::Live);

    pub const READYZ: Endpoint<(), NoBody, Raw> = get("/readyz", "readyz", "Whether the node is ready for traffic")
        .public()
        .query(&[("caught_up", "Also require that all replicas here vote and are current, as a rollout must.")])
        .media("text/plain")
        .special(Special::Ready);

    pub const METRICS: Endpoint<(), NoBody, Raw> =
        get("/metrics", "metrics", "Metrics for Prometheus; an auditor's token adds the business figures")
            .public()
            .media("application/openmetrics-text")
            .special(Special::Metrics);

    pub const LEADERS: Endpoint<(), NoBody, LedCells> =
        get("/v1/leaders", "leaders", "The cells that this node leads").public().special(Special::Leaders);

    pub const OPENAPI: Endpoint<(), NoBody, Raw> =
        get("/openapi.json", "openapi", "This document").public().media("application/json").special(Special::OpenApi);
);
