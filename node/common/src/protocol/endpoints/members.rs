//! Endpoints that list and change the cluster's members.

use super::{
    Endpoint, NoBody, Special,
    description::{Code, delete, get, post},
    errors::CHANGE_REFUSED,
};
use crate::protocol::json::members::{
    ChangeMemberState, IssuedJoinToken, Members, NewJoinToken, UpdateMember, UpdatePlacementSettings,
};

const NODE_CHANGE: &[Code] = &[(404, "UNKNOWN_NODE"), CHANGE_REFUSED];

endpoints!(
    pub const LIST: Endpoint<(), NoBody, Members> =
        get("/v1/cluster/nodes", "cluster_nodes", "List the members, the Raft groups and the moves under way")
            .operator()
            .special(Special::Members(MemberRoute::List));

    pub const CREATE_TOKEN: Endpoint<(), NewJoinToken, IssuedJoinToken> =
        post("/v1/cluster/join-tokens", "create_join_token", "Create a token with which new nodes join")
            .operator()
            .status(201)
            .errors(NODE_CHANGE)
            .special(Special::Members(MemberRoute::CreateToken));

    pub const REVOKE_TOKENS: Endpoint<(), NoBody, Members> =
        delete("/v1/cluster/join-tokens", "revoke_join_tokens", "Revoke all join tokens")
            .operator()
            .errors(&[CHANGE_REFUSED])
            .special(Special::Members(MemberRoute::RevokeTokens));

    pub const DRAIN: Endpoint<u64, ChangeMemberState, Members> = post(
        "/v1/cluster/nodes/{node}/drain",
        "drain_node",
        "Have a node hand over its leadership and keep its replicas",
    )
    .operator()
    .errors(NODE_CHANGE)
    .special(Special::Members(MemberRoute::Drain));

    pub const UNDRAIN: Endpoint<u64, ChangeMemberState, Members> =
        post("/v1/cluster/nodes/{node}/undrain", "undrain_node", "Make a drained or leaving node active again")
            .operator()
            .errors(NODE_CHANGE)
            .special(Special::Members(MemberRoute::Undrain));

    pub const DECOMMISSION: Endpoint<u64, ChangeMemberState, Members> = post(
        "/v1/cluster/nodes/{node}/decommission",
        "decommission_node",
        "Move a node's replicas away, and then remove it",
    )
    .operator()
    .errors(NODE_CHANGE)
    .special(Special::Members(MemberRoute::Decommission));

    pub const UPDATE: Endpoint<u64, UpdateMember, Members> =
        post("/v1/cluster/nodes/{node}", "update_node", "Change a node's zone or addresses")
            .operator()
            .errors(NODE_CHANGE)
            .special(Special::Members(MemberRoute::Update));

    pub const CONFIGURE: Endpoint<(), UpdatePlacementSettings, Members> = post(
        "/v1/cluster/settings",
        "update_cluster_settings",
        "Change the replicas, failure domain or primary region, or pause moves",
    )
    .operator()
    .errors(&[CHANGE_REFUSED])
    .special(Special::Members(MemberRoute::Configure));

    pub const REBALANCE: Endpoint<(), ChangeMemberState, Members> = post(
        "/v1/cluster/rebalance",
        "rebalance_cluster",
        "Give each storage node its share of the cells, now and after every change",
    )
    .operator()
    .errors(&[CHANGE_REFUSED])
    .special(Special::Members(MemberRoute::Rebalance));
);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MemberRoute {
    List,
    CreateToken,
    RevokeTokens,
    Drain,
    Undrain,
    Decommission,
    Update,
    Configure,
    Rebalance,
}
