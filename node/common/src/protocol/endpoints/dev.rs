//! Endpoints that stop and start the nodes of `stakehold dev`. Other nodes answer 404.

use super::{
    Endpoint, NoBody, Special,
    description::{get, post},
    errors::NOT_FOUND,
};
use crate::protocol::json::dev::DevNodes;

endpoints!(
    pub const NODES: Endpoint<(), NoBody, DevNodes> = get("/v1/dev/nodes", "dev_nodes", "List the nodes (dev only)")
        .operator()
        .errors(&[NOT_FOUND])
        .special(Special::DevNodes);

    pub const STOP: Endpoint<u64, NoBody, DevNodes> =
        post("/v1/dev/nodes/{node}/stop", "dev_stop_node", "Stop a node as in a crash (dev only)")
            .operator()
            .errors(&[NOT_FOUND, (409, "QUORUM_NEEDED")])
            .special(Special::StopNode);

    pub const START: Endpoint<u64, NoBody, DevNodes> =
        post("/v1/dev/nodes/{node}/start", "dev_start_node", "Start a stopped node (dev only)")
            .operator()
            .errors(&[NOT_FOUND, (409, "START_FAILED")])
            .special(Special::StartNode);
);
