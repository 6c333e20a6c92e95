//! The two steps with which `stakehold found` lets empty nodes found their cluster.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct FoundingState {
    pub cluster: String,
    pub node: u16,
    /// The nodes in the founding record.
    pub founders: Vec<u16>,
    /// The founders that have some of the cluster's data.
    pub with_data: Vec<u16>,
    /// The founders that have not answered. The node founds only if this and `with_data` are empty.
    pub silent: Vec<u16>,
}
