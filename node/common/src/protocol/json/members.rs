//! The cluster's members, its Raft groups and the moves between them as JSON, and the requests that change them.

mod describe;

use serde::{Deserialize, Serialize};
use stakehold_raft::{
    CellId,
    topology::{MoveReason, NodeRole, NodeState, Survive},
};
use utoipa::ToSchema;

pub use self::describe::exposed_groups;
use super::named;

pub const TOKEN_TTL_S_DEFAULT: u64 = 3_600;
pub const TOKEN_TTL_S_MAX: u64 = 365 * 86_400;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Members {
    /// Rises with every change. It is 0 until every founder runs a version that can change the members.
    pub version: u64,
    /// Whether no node is leaving, and no move or split is under way or due.
    pub settled: bool,
    /// Replicas that must still be moved, added or removed, and splits that are due.
    pub steps_left: usize,
    pub settings: PlacementSettings,
    /// Whether placement gives each storage node its share of the cells.
    #[serde(default)]
    pub balanced: bool,
    /// The members, and up to 16 nodes that were removed most recently.
    pub nodes: Vec<Member>,
    pub groups: Vec<RaftGroup>,
    pub moves: Vec<Move>,
    /// The tokens that can still admit a node.
    pub join_tokens: Vec<JoinTokenTerms>,
    /// Conditions that need the operator's attention.
    pub warnings: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct PlacementSettings {
    /// Replicas per group, as far as there are storage nodes for them.
    pub replicas: u16,
    #[schema(value_type = named::FailureDomain)]
    pub survive: Survive,
    /// The region that holds the preferred leaders.
    pub primary_region: Option<String>,
    /// Whether no further move or split begins.
    pub paused: bool,
    /// The silence after which a node's replicas are rebuilt elsewhere.
    pub absent_after_s: u64,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Member {
    pub node: u16,
    pub name: String,
    #[schema(value_type = named::NodeRole)]
    pub role: NodeRole,
    /// `zone`, `region/zone`, or empty if unknown.
    pub zone: String,
    #[schema(value_type = named::NodeState)]
    pub state: NodeState,
    /// When it entered this state. `null` for a founder's first state.
    pub since: Option<u64>,
    /// The URL of its HTTP API.
    pub http: String,
    /// `host:port` for peers and QUIC clients.
    pub quic: String,
    /// Whether it reported to the answering node just now.
    pub reachable: bool,
    /// Whether it has been silent for `absent_after_s`.
    pub absent: bool,
    /// Whether it is reachable and has the CA's key, and can therefore admit nodes.
    pub can_sign: bool,
    /// The share of recent time in which its working thread ran. `null` unless it is reachable.
    pub busy_percent: Option<u8>,
    /// The number of groups in which it votes, including that of the meta cell.
    pub replicas: usize,
    /// The number of groups that it leads.
    pub leads: usize,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct RaftGroup {
    /// Its lowest cell, such as `c0`, or `meta`.
    pub group: String,
    pub cells: Vec<String>,
    /// The preferred leader first.
    pub voters: Vec<u16>,
    /// `null` if no reachable node leads it.
    pub leader: Option<u16>,
    /// The voters once all moves have ended.
    pub target: Vec<u16>,
}

/// A change of one group that is under way.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Move {
    pub group: String,
    pub kind: MoveKind,
    /// `null` for a split.
    #[schema(value_type = Option<named::MoveReason>)]
    pub reason: Option<MoveReason>,
    /// The nodes that get a replica.
    pub add: Vec<u16>,
    /// The nodes that lose theirs.
    pub remove: Vec<u16>,
    /// The cells that a split gives a group of their own.
    pub cells: Vec<String>,
    /// Whether the move is being undone, because a node that it needs is silent or leaving.
    pub cancelled: bool,
    pub began_at: u64,
    /// The progress in words, from the group's leader. `null` if it has reported none.
    pub stage: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum MoveKind {
    Move,
    Split,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct JoinTokenTerms {
    #[schema(value_type = named::NodeRole)]
    pub role: NodeRole,
    /// The number of nodes that it can still admit.
    pub uses: u16,
    pub expires_at: u64,
    /// The member that begins to leave when the token is used.
    pub replaces: Option<u16>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewJoinToken {
    /// Defaults to the role of the node that it replaces, or else to `storage`.
    #[schema(value_type = Option<named::NodeRole>)]
    pub role: Option<NodeRole>,
    /// The number of nodes that it admits. Defaults to 1.
    #[schema(minimum = 1, maximum = 1000)]
    pub uses: Option<u16>,
    /// Its life in seconds. Defaults to an hour.
    #[schema(minimum = 1, maximum = 31_536_000)]
    pub ttl_s: Option<u64>,
    /// A member that begins to leave when the token is used.
    pub replaces: Option<u16>,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct IssuedJoinToken {
    /// For `stakehold serve --join-file`. Returned only once; the cluster stores only a hash.
    pub token: String,
    #[serde(flatten)]
    pub terms: JoinTokenTerms,
}

#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ChangeMemberState {
    /// Only check the change, and answer as if it had been made.
    #[serde(default)]
    pub dry_run: bool,
}

/// A field that is left out keeps its value.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct UpdateMember {
    /// `zone` or `region/zone`. An empty string removes it.
    #[schema(max_length = 127)]
    pub zone: Option<String>,
    /// `host:port` at which peers and QUIC clients reach the node.
    #[schema(max_length = 300)]
    pub quic: Option<String>,
    /// The URL of its HTTP API.
    #[schema(max_length = 300)]
    pub http: Option<String>,
}

/// A field that is left out keeps its value.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct UpdatePlacementSettings {
    /// 1, 3 or 5. Defaults to 5 if `survive` is set to `region`.
    pub replicas: Option<u16>,
    #[schema(value_type = Option<named::FailureDomain>)]
    pub survive: Option<Survive>,
    /// An empty string removes it.
    #[schema(max_length = 127)]
    pub primary_region: Option<String>,
    /// Moves that have begun still end.
    pub paused: Option<bool>,
    #[schema(minimum = 5, maximum = 604_800)]
    pub absent_after_s: Option<u64>,
}

impl Members {
    pub fn node(&self, node: u16) -> Option<&Member> {
        self.nodes.iter().find(|member| member.node == node)
    }

    /// False if the answering node may be cut off, and its list out of date.
    pub fn has_meta_leader(&self) -> bool {
        self.groups.iter().any(|group| group.group == CellId::META.to_string() && group.leader.is_some())
    }

    /// The nodes that have not been removed.
    pub fn present(&self) -> impl Iterator<Item = &Member> {
        self.nodes.iter().filter(|member| member.state != NodeState::Removed)
    }
}
