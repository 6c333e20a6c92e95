//! Routes for the cluster's status and audit.

use hyper::Method;
use stakehold_actors::api::Request;

use super::{Route, call};
use crate::protocol::json::cluster;

pub(super) const CLUSTER: Route =
    call(Method::GET, "/v1/cluster", "cluster", "Nodes, cells, leaders, lag, outboxes", |_| Ok(Request::Status))
        .operator()
        .answer::<cluster::Status>();

pub(super) const AUDIT: Route =
    call(Method::GET, "/v1/audit", "audit", "Sum the ledgers at a consistent cut", |_| Ok(Request::Audit))
        .operator()
        .answer::<cluster::Audit>();
