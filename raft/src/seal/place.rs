//! The associated data of a sealed piece. Integers are little-endian.
//!
//! ```text
//! batch     'W' | cluster 32 | node u16 | segment u64 | offset u64 | number u64
//! snapshot  'S' | cluster 32 | group u16 | index u64 | term u64 | piece u64 | is last u8
//! volume    'V' | cell u16 | number u32
//! object    'B' | cluster 32 | backup id u64 | name
//! ```

use crate::{ids::NodeId, wal::Group};

/// Where a piece is stored. `cluster` is the cluster's [identity](crate::HostConfig::identity).
#[derive(Clone, Copy, Debug)]
pub enum Place<'a> {
    /// The body of a batch of the log.
    Batch { cluster: &'a [u8; 32], node: NodeId, segment: u64, offset: u64, number: u64 },
    /// A piece of a snapshot's body.
    Snapshot { cluster: &'a [u8; 32], group: Group, index: u64, term: u64, piece: u64, is_last: bool },
    /// A volume of the archive. It names no cluster, so that a restored copy can replace a lost file. The hash in the
    /// cell's state ties it to its cluster.
    Volume { cell: Group, number: u32 },
    /// An object of a backup.
    Object { cluster: &'a [u8; 32], backup: u64, name: &'a str },
}

impl Place<'_> {
    pub(super) fn encode(&self) -> Vec<u8> {
        match *self {
            Self::Batch { cluster, node, segment, offset, number } => {
                let numbers = [segment, offset, number].map(u64::to_le_bytes);
                [&b"W"[..], cluster, &node.0.to_le_bytes(), numbers.as_flattened()].concat()
            }
            Self::Snapshot { cluster, group, index, term, piece, is_last } => {
                let numbers = [index, term, piece].map(u64::to_le_bytes);
                [&b"S"[..], cluster, &group.to_le_bytes(), numbers.as_flattened(), &[u8::from(is_last)]].concat()
            }
            Self::Volume { cell, number } => [&b"V"[..], &cell.to_le_bytes(), &number.to_le_bytes()].concat(),
            Self::Object { cluster, backup, name } => {
                [&b"B"[..], cluster, &backup.to_le_bytes(), name.as_bytes()].concat()
            }
        }
    }
}
