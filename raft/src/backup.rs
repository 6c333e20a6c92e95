//! Continuous backup of all cells to an object store, and restore to a consistent cut.
//!
//! A backup consists of the groups' committed logs, and of *bases*: a snapshot of every group, taken at different
//! moments. No restore point is prepared in advance. [`restore`] finds one by replaying the logs.
//!
//! - [`Shipper`] pulls from the nodes, through a [`Source`], and writes to a [`Store`]. `log` and `base` are its two
//!   tasks, and `protocol` has its requests, which [`Host::serve_backup`](crate::Host::serve_backup) answers.
//! - `objects` and `envelope` define the stored format, and [`Catalog`] reads which times a backup can restore.
//! - `replay` has the rule that makes a cut consistent. [`restore`] and [`verify`] use it, and return a [`Cut`].
//! - [`prune`] deletes what only older points need.
//! - [`seed_node`](crate::host::seed_node) writes a cut into a new node's data directory.

mod base;
mod catalog;
mod cut;
mod envelope;
mod log;
mod objects;
pub(crate) mod protocol;
mod prune;
mod replay;
mod restore;
mod shipper;
mod store;
mod verify;

pub use self::{
    catalog::{Catalog, Period},
    cut::Cut,
    protocol::Source,
    prune::{Pruned, prune},
    replay::Executed,
    restore::{Restored, restore},
    shipper::{Progress, Shipper, ShipperConfig},
    store::{MemoryStore, Store},
    verify::{Verified, verify},
};
use crate::{ids::CellId, machine::Stamp, seal::SealError};

/// Why a backup cannot be written or read.
#[derive(Debug, thiserror::Error)]
pub enum BackupError {
    #[error("the store failed at `{object}`: {error}")]
    Store { object: String, error: std::io::Error },
    #[error("the object `{object}` is missing")]
    Missing { object: String },
    #[error("the object `{object}` is damaged: {why}")]
    Damaged { object: String, why: String },
    #[error("the object `{object}` belongs to another backup than `start` does")]
    Foreign { object: String },
    #[error("the object `{object}` is of a newer version")]
    Newer { object: String },
    #[error("there is no backup: the object `start` is missing")]
    Empty,
    #[error("the object `start` shows a backup of another cluster, or of an earlier founding")]
    OtherCluster,
    #[error("the log of {group} has gone back from entry {from} to {to}, so the cluster has lost what the backup has")]
    WentBackwards { group: CellId, from: u64, to: u64 },
    #[error("another process has written the object `{object}`")]
    OtherWriter { object: String },
    #[error("the backup has no restorable point, because its first base was not completed")]
    NoBase,
    #[error("the time {at} is in no restorable period")]
    NotRestorable { at: Stamp },
    #[error("the cells restored from `{object}` are inconsistent: {why}")]
    Inconsistent { object: String, why: String },
    /// The cluster did not supply what the shipper asked for.
    #[error("{0}")]
    Source(String),
    #[error("the object `{object}` {error}")]
    Sealed { object: String, error: SealError },
    /// The log can be restored only until a time before the one that was asked for.
    #[error("{cause}")]
    EndsEarly { until: Stamp, cause: Box<BackupError> },
}

impl BackupError {
    /// Whether one object is lost, so that others may do instead.
    fn is_loss(&self) -> bool {
        match self {
            Self::Sealed { error, .. } => !matches!(error, SealError::UnknownKey(_)),
            _ => matches!(self, Self::Missing { .. } | Self::Damaged { .. } | Self::Foreign { .. }),
        }
    }

    /// Whether the shipper should try again.
    fn is_transient(&self) -> bool {
        matches!(self, Self::Store { .. } | Self::Source(_))
    }
}
