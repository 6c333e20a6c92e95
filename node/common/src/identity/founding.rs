//! The founding record: a cluster's initial parameters. `init` writes an identical copy for every founder, and a
//! node that joins gets one that also names it. It is immutable; mutable cluster state lives in the meta cell.

use std::{collections::BTreeMap, ops::Deref, path::Path};

use base64::{Engine as _, prelude::BASE64_STANDARD};
use serde::{Deserialize, Deserializer, Serialize, Serializer, de::Error as _};
use stakehold_raft::{Cells, Grouping, NodeId, topology::Topology};

use super::{ClusterId, FORMAT_SHARED};
use crate::{config::is_host_port, sys::files};

/// Replicas per cell, if there are enough nodes.
pub const REPLICAS: u16 = 3;
/// The fewest cells that a cluster gets by default.
pub const CELLS: u16 = 16;
/// With fewer, one cell more or less would make the nodes' loads uneven.
const CELLS_PER_NODE: u16 = 4;

/// The default number of cells.
pub fn cells_for(nodes: u16) -> u16 {
    (nodes * CELLS_PER_NODE).next_power_of_two().max(CELLS)
}

/// An unusable founding record.
#[derive(Debug, thiserror::Error)]
pub enum FoundingError {
    #[error("The founding record {path} cannot be read ({error}); `stakehold init` writes one for each node.")]
    Read { path: String, error: String },
    #[error(
        "The founding record {path} is of a newer version (format {found}, this program knows {FORMAT_SHARED}); use the newer program."
    )]
    Newer { path: String, found: u32 },
    #[error("The founding record {path} is not valid: {error}.")]
    Invalid { path: String, error: String },
    #[error(
        "The configuration says this is {node}, which is not among the members {members} of the founding record {path}."
    )]
    NotAMember { path: String, node: NodeId, members: String },
}

/// The contents of `founding.json`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct FoundingRecord {
    #[serde(flatten)]
    pub base: Founding,
    /// Number of Raft groups that the cells share. Absent if each cell has its own.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub groups: Option<u16>,
    /// Whether the cluster was founded with [balanced placement](Topology::is_balanced).
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub balanced: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub joined: Option<Joined>,
}

/// The part of the record that belongs to a node which is not a founder.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Joined {
    pub node: NodeId,
    /// As of the join, in base64.
    #[serde(serialize_with = "write_topology", deserialize_with = "read_topology")]
    pub topology: Topology,
}

fn write_topology<S: Serializer>(topology: &Topology, to: S) -> Result<S::Ok, S::Error> {
    to.serialize_str(&BASE64_STANDARD.encode(topology.encode()))
}

fn read_topology<'de, D: Deserializer<'de>>(from: D) -> Result<Topology, D::Error> {
    let bytes = BASE64_STANDARD.decode(String::deserialize(from)?).map_err(D::Error::custom)?;
    Topology::decode(&bytes).map_err(D::Error::custom)
}

/// The fields of format 1. Later ones belong in [`FoundingRecord`], because callers write this struct out in full.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Founding {
    pub format: u32,
    pub cluster: ClusterId,
    /// Milliseconds since the Unix epoch.
    pub founded_at: u64,
    /// A power of two, fixed for the life of the cluster.
    pub cells: Cells,
    /// Replicas of each cell.
    pub replicas: u16,
    pub members: Vec<Member>,
    /// BLAKE3 of the operator's token, in hexadecimal.
    pub operator_token_hash: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Member {
    pub id: NodeId,
    /// `host:port` where other nodes and QUIC clients reach it.
    pub quic: String,
    /// URL where clients reach its HTTP API.
    pub http: String,
    /// `zone` or `region/zone`; empty if unknown.
    #[serde(default)]
    pub zone: String,
}

/// The stored form of a token: its hash in hexadecimal. Tokens have 256 random bits, so a slow password hash is
/// unnecessary.
pub fn token_hash(token: &str) -> String {
    blake3::hash(token.as_bytes()).to_hex().to_string()
}

/// [`FoundingRecord::groups`] in words.
pub fn describe_groups(groups: Option<u16>) -> String {
    match groups {
        None => "one Raft group per cell".into(),
        Some(1) => "1 Raft group".into(),
        Some(count) => format!("{count} Raft groups"),
    }
}

impl FoundingRecord {
    pub fn of_founders(base: Founding, groups: Option<u16>) -> Self {
        Self { base, groups, balanced: true, joined: None }
    }

    /// Reads and validates the record.
    ///
    /// # Errors
    /// If it is unreadable, invalid or too new, or `node` is not a member.
    pub fn load(path: &Path, node: NodeId) -> Result<Self, FoundingError> {
        let shown = || path.display().to_string();
        let read = |error: String| FoundingError::Read { path: shown(), error };
        let bytes =
            files::read(path).map_err(|e| read(e.to_string()))?.ok_or_else(|| read("there is no such file".into()))?;
        let invalid = |error: String| FoundingError::Invalid { path: shown(), error };
        let mut value: serde_json::Value = serde_json::from_slice(&bytes).map_err(|e| invalid(e.to_string()))?;
        if let Some(found) = value.get("format").and_then(serde_json::Value::as_u64)
            && found > u64::from(FORMAT_SHARED)
        {
            return Err(FoundingError::Newer { path: shown(), found: found.try_into().unwrap_or(u32::MAX) });
        }
        // Deserialising a flattened struct would accept unknown fields.
        let [groups, balanced, joined] = ["groups", "balanced", "joined"]
            .map(|name| value.as_object_mut().and_then(|fields| fields.remove(name)).unwrap_or_default());
        let founding = Self {
            base: serde_json::from_value(value).map_err(|e| invalid(e.to_string()))?,
            groups: serde_json::from_value(groups).map_err(|e| invalid(format!("groups: {e}")))?,
            balanced: !balanced.is_null()
                && serde_json::from_value(balanced).map_err(|e| invalid(format!("balanced: {e}")))?,
            joined: serde_json::from_value(joined).map_err(|e| invalid(format!("joined: {e}")))?,
        };
        founding.check().and_then(|()| Grouping::new(founding.cells, founding.group_count())).map_err(invalid)?;
        if founding.member(node).is_none() && founding.joined.as_ref().is_none_or(|joined| joined.node != node) {
            let members: Vec<String> = founding.members.iter().map(|m| m.id.to_string()).collect();
            return Err(FoundingError::NotAMember { path: shown(), node, members: members.join(", ") });
        }
        Ok(founding)
    }

    pub fn for_joiner(&self, node: NodeId, topology: &Topology) -> Self {
        Self { joined: Some(Joined { node, topology: topology.clone() }), ..self.clone() }
    }

    /// The number of Raft groups at founding, without that of the meta cell.
    pub fn group_count(&self) -> u16 {
        self.groups.unwrap_or(self.cells.count())
    }

    /// Identifies the cluster's logs. It includes the groups, because they decide how an entry is read.
    pub fn fingerprint(&self) -> [u8; 32] {
        let mut bytes = self.cluster.bytes();
        bytes[16..18].copy_from_slice(&self.groups.unwrap_or(0).to_le_bytes());
        bytes
    }
}

impl Deref for FoundingRecord {
    type Target = Founding;

    fn deref(&self) -> &Founding {
        &self.base
    }
}

impl Founding {
    /// Like [`FoundingRecord::load`], but leaves out the groups.
    ///
    /// # Errors
    /// If the record is unreadable, invalid or too new, or `node` is not a member.
    pub fn load(path: &Path, node: NodeId) -> Result<Self, FoundingError> {
        Ok(FoundingRecord::load(path, node)?.base)
    }

    /// Validates the numbers of cells and replicas, and the members.
    ///
    /// # Errors
    /// Describes the first invalid value.
    pub fn check(&self) -> Result<(), String> {
        Cells::new(self.cells.count())?;
        if self.members.is_empty() {
            return Err("it names no members".into());
        }
        if usize::from(self.replicas) > self.members.len() || self.replicas.is_multiple_of(2) {
            let members = self.members.len();
            return Err(format!("{} replicas: an odd number of at most {members}, the members", self.replicas));
        }
        let mut seen = BTreeMap::new();
        for member in &self.members {
            if member.id.0 == 0 || seen.insert(member.id, ()).is_some() {
                return Err(format!("{} is there twice or is no node number", member.id));
            }
            if !is_host_port(&member.quic) {
                return Err(format!("{} has the address {:?}, which is not host:port", member.id, member.quic));
            }
        }
        Ok(())
    }

    pub fn member(&self, node: NodeId) -> Option<&Member> {
        self.members.iter().find(|m| m.id == node)
    }

    /// The QUIC addresses of the other members, with the overrides in `replaced` applied.
    pub fn peers(&self, node: NodeId, replaced: &BTreeMap<NodeId, String>) -> BTreeMap<NodeId, String> {
        let others = self.members.iter().filter(|m| m.id != node);
        others.map(|m| (m.id, replaced.get(&m.id).unwrap_or(&m.quic).clone())).collect()
    }
}
