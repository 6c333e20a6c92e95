//! The `mesh.*` settings.

use stakehold_raft::seam::Class;

/// The mesh's memory limits, in bytes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Limits {
    pub frame_bytes: usize,
    /// Per peer.
    pub raft_queue_bytes: usize,
    /// Per peer.
    pub request_queue_bytes: usize,
    /// Per peer.
    pub bulk_queue_bytes: usize,
}

impl Limits {
    pub fn queue_bytes(&self, class: Class) -> usize {
        match class {
            Class::Raft => self.raft_queue_bytes,
            Class::Request => self.request_queue_bytes,
            Class::Bulk => self.bulk_queue_bytes,
        }
    }
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            frame_bytes: 16 << 20,
            raft_queue_bytes: 64 << 20,
            request_queue_bytes: 16 << 20,
            bulk_queue_bytes: 32 << 20,
        }
    }
}
