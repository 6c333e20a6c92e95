//! Routes that list and change the cluster's members.

use hyper::Method;

use super::{Act, Route, Special, route};
use crate::protocol::json::members::{
    ChangeMemberState, IssuedJoinToken, Members, NewJoinToken, UpdateMember, UpdatePlacementSettings,
};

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

const fn members(
    method: Method,
    path: &'static str,
    name: &'static str,
    about: &'static str,
    to: MemberRoute,
) -> Route {
    route(method, path, name, about, Act::Special(Special::Members(to))).operator().answer::<Members>()
}

pub(super) const LIST: Route = members(
    Method::GET,
    "/v1/cluster/nodes",
    "cluster_nodes",
    "List the members, the Raft groups and the moves under way",
    MemberRoute::List,
);

pub(super) const CREATE_TOKEN: Route = members(
    Method::POST,
    "/v1/cluster/join-tokens",
    "create_join_token",
    "Create a token with which new nodes join",
    MemberRoute::CreateToken,
)
.body::<NewJoinToken>()
.created::<IssuedJoinToken>();

pub(super) const REVOKE_TOKENS: Route = members(
    Method::DELETE,
    "/v1/cluster/join-tokens",
    "revoke_join_tokens",
    "Revoke all join tokens",
    MemberRoute::RevokeTokens,
);

pub(super) const DRAIN: Route = members(
    Method::POST,
    "/v1/cluster/nodes/{node}/drain",
    "drain_node",
    "Have a node hand over its leadership and keep its replicas",
    MemberRoute::Drain,
)
.body::<ChangeMemberState>();

pub(super) const UNDRAIN: Route = members(
    Method::POST,
    "/v1/cluster/nodes/{node}/undrain",
    "undrain_node",
    "Make a drained or leaving node active again",
    MemberRoute::Undrain,
)
.body::<ChangeMemberState>();

pub(super) const DECOMMISSION: Route = members(
    Method::POST,
    "/v1/cluster/nodes/{node}/decommission",
    "decommission_node",
    "Move a node's replicas away, and then remove it",
    MemberRoute::Decommission,
)
.body::<ChangeMemberState>();

pub(super) const UPDATE: Route = members(
    Method::POST,
    "/v1/cluster/nodes/{node}",
    "update_node",
    "Change a node's zone or addresses",
    MemberRoute::Update,
)
.body::<UpdateMember>();

pub(super) const REBALANCE: Route = members(
    Method::POST,
    "/v1/cluster/rebalance",
    "rebalance_cluster",
    "Give each storage node its share of the cells, now and after every change",
    MemberRoute::Rebalance,
)
.body::<ChangeMemberState>();

pub(super) const CONFIGURE: Route = members(
    Method::POST,
    "/v1/cluster/settings",
    "update_cluster_settings",
    "Change the replicas, failure domain or primary region, or pause moves",
    MemberRoute::Configure,
)
.body::<UpdatePlacementSettings>();
