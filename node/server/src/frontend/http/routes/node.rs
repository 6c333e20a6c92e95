//! Routes for one node: health probes, metrics and the OpenAPI document. None needs a token.

use hyper::Method;

use super::{Act, Route, Special, route};
use crate::protocol::json::cluster::LedCells;

pub(super) const LIVEZ: Route =
    route(Method::GET, "/livez", "livez", "Whether the process is alive", Act::Special(Special::Live))
        .public()
        .text("text/plain");

pub(super) const READYZ: Route =
    route(Method::GET, "/readyz", "readyz", "Whether the node is ready for traffic", Act::Special(Special::Ready))
        .query(&[("caught_up", "Also require that all replicas here vote and are current, as a rollout must.")])
        .public()
        .text("text/plain");

pub(super) const METRICS: Route = route(
    Method::GET,
    "/metrics",
    "metrics",
    "Metrics for Prometheus; an auditor's token adds the business figures",
    Act::Special(Special::Metrics),
)
.public()
.text("application/openmetrics-text");

pub(super) const OPENAPI: Route =
    route(Method::GET, "/openapi.json", "openapi", "This document", Act::Special(Special::OpenApi))
        .public()
        .text("application/json");

pub(super) const LEADERS: Route =
    route(Method::GET, "/v1/leaders", "leaders", "The cells that this node leads", Act::Special(Special::Leaders))
        .public()
        .answer::<LedCells>();
