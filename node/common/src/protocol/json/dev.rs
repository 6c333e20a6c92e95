//! The nodes of `stakehold dev` as JSON.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct DevNodes {
    /// The node that answered.
    pub serving: u16,
    pub nodes: Vec<DevNode>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct DevNode {
    pub node: u16,
    pub running: bool,
    /// The node's URL, which stays the same when it starts again.
    pub http: String,
}
