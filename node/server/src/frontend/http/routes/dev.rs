//! Routes that stop and start the nodes of `stakehold dev`. Other nodes answer 404.

use hyper::Method;

use super::{Act, Route, Special, route};
use crate::protocol::json::dev::DevNodes;

pub(super) const NODES: Route =
    route(Method::GET, "/v1/dev/nodes", "dev_nodes", "List the nodes (dev only)", Act::Special(Special::DevNodes))
        .operator()
        .answer::<DevNodes>();

pub(super) const STOP: Route = route(
    Method::POST,
    "/v1/dev/nodes/{node}/stop",
    "dev_stop_node",
    "Stop a node as in a crash (dev only)",
    Act::Special(Special::StopNode),
)
.operator()
.answer::<DevNodes>();

pub(super) const START: Route = route(
    Method::POST,
    "/v1/dev/nodes/{node}/start",
    "dev_start_node",
    "Start a stopped node (dev only)",
    Act::Special(Special::StartNode),
)
.operator()
.answer::<DevNodes>();
