//! Routes for the cluster's status, statistics and audit.

use hyper::Method;

use super::{Act, Route, Special, route};
use crate::protocol::json::{cluster, settings::ClusterSettings, stats};

pub(super) const CLUSTER: Route =
    route(Method::GET, "/v1/cluster", "cluster", "Nodes, cells, leaders, lag, outboxes", Act::Special(Special::Status))
        .operator()
        .answer::<cluster::Status>();

pub(super) const AUDIT: Route =
    route(Method::GET, "/v1/audit", "audit", "Sum the ledgers at a consistent cut", Act::Special(Special::Audit))
        .operator()
        .answer::<cluster::Audit>();

pub(super) const STATS: Route = route(
    Method::GET,
    "/v1/cluster/stats",
    "cluster_stats",
    "Bets and latency by the second, over all nodes",
    Act::Special(Special::Stats),
)
.operator()
.query(&[("seconds", "The period, from 1 to 900 seconds. The default is 900.")])
.answer::<stats::Stats>();

pub(super) const SETTINGS: Route = route(
    Method::GET,
    "/v1/cluster/settings",
    "cluster_settings",
    "The settings in force, and the nodes that name others",
    Act::Special(Special::Settings),
)
.operator()
.answer::<ClusterSettings>();
