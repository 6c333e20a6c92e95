//! Endpoints for the cluster's status, statistics and audit.

use super::{Endpoint, NoBody, Special, description::get};
use crate::protocol::json::{
    cluster::{Audit, Status},
    settings::ClusterSettings,
    stats::Stats,
};

endpoints!(
    pub const CLUSTER: Endpoint<(), NoBody, Status> =
        get("/v1/cluster", "cluster", "Nodes, cells, leaders, lag, outboxes").operator().special(Special::Status);

    pub const STATS: Endpoint<(), NoBody, Stats> =
        get("/v1/cluster/stats", "cluster_stats", "Bets and latency by the second, over all nodes")
            .operator()
            .query(&[("seconds", "The period, from 1 to 900 seconds. The default is 900.")])
            .special(Special::Stats);

    pub const AUDIT: Endpoint<(), NoBody, Audit> =
        get("/v1/audit", "audit", "Sum the ledgers at a consistent cut").operator().special(Special::Audit);

    pub const SETTINGS: Endpoint<(), NoBody, ClusterSettings> =
        get("/v1/cluster/settings", "cluster_settings", "The settings in force, and the nodes that name others")
            .operator()
            .special(Special::Settings);
);
