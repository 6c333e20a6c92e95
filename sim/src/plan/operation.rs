//! The membership operations that a plan with [`founders`](super::Setup::founders) can contain.

use std::fmt;

use serde::{Deserialize, Serialize};
use stakehold_raft::topology::{NodeRole, SettingsChange};

/// An operator's request. Operations run one at a time, and each is repeated until the cluster accepts or refuses it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Operation {
    /// The next unused node joins, if the plan has one.
    Join {
        role: NodeRole,
        zone: String,
        replaces: Option<u16>,
    },
    Drain {
        node: u16,
    },
    Undrain {
        node: u16,
    },
    Decommission {
        node: u16,
    },
    Zone {
        node: u16,
        zone: String,
    },
    Configure(SettingsChange),
    Rebalance,
    /// Empties a node and starts it again. Like `Rotate`, it waits until the cluster is settled, and the next operation
    /// waits until the node has caught up.
    Rebuild {
        node: u16,
    },
    /// Restarts a node, which gives it a new key in a sealed run.
    Rotate {
        node: u16,
    },
}

impl Operation {
    /// The member that it names.
    pub fn node(&self) -> Option<u16> {
        match *self {
            Self::Join { replaces, .. } => replaces,
            Self::Drain { node }
            | Self::Undrain { node }
            | Self::Decommission { node }
            | Self::Zone { node, .. }
            | Self::Rebuild { node }
            | Self::Rotate { node } => Some(node),
            Self::Configure(_) | Self::Rebalance => None,
        }
    }
}

/// Completes "the operator ...".
impl fmt::Display for Operation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Join { replaces: Some(old), .. } => write!(f, "replaces n{old}"),
            Self::Join { role: NodeRole::Storage, .. } => write!(f, "adds a storage node"),
            Self::Join { role: NodeRole::Edge, .. } => write!(f, "adds an edge"),
            Self::Drain { node } => write!(f, "drains n{node}"),
            Self::Undrain { node } => write!(f, "undrains n{node}"),
            Self::Decommission { node } => write!(f, "decommissions n{node}"),
            Self::Zone { node, zone } => write!(f, "puts n{node} in the zone {zone}"),
            Self::Rebuild { node } => write!(f, "rebuilds n{node}"),
            Self::Rotate { node } => write!(f, "restarts n{node} with a new key"),
            Self::Rebalance => write!(f, "rebalances the cluster"),
            Self::Configure(settings) => write!(f, "applies {settings:?}"),
        }
    }
}
