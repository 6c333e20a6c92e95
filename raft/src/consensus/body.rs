//! A lazily loaded snapshot body: in memory, on disk, or still to be built.
//!
//! openraft requests the snapshot for a peer on the task that applies entries. Reading hundreds of megabytes there
//! would stall the cell for seconds whenever a node returns, so the sending task reads or builds the body.

use std::{
    io,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
};

use bytes::Bytes;

use super::applier::Builder;
use crate::{
    reached,
    snapshots::{Held, SnapshotError},
};

pub(crate) enum Body {
    InMemory(Bytes),
    /// Setting `damaged` makes the [applier](super::applier) rebuild the snapshot from its state.
    OnDisk {
        held: Box<Held>,
        damaged: Arc<AtomicBool>,
    },
    /// Still to be built, to replace a corrupt snapshot.
    Rebuild(Box<Builder>),
}

impl Body {
    /// Performs the rebuild if one is pending.
    ///
    /// # Errors
    /// Fails on a disk error, or if the replica has halted.
    pub async fn rebuilt(self) -> io::Result<Self> {
        match self {
            Body::Rebuild(builder) => builder.rebuild().await.map(Body::InMemory),
            body => Ok(body),
        }
    }

    /// Loads the bytes. Returns `None` if the file is corrupt; the next request to the applier then rebuilds it.
    ///
    /// # Errors
    /// Fails on a disk error.
    pub async fn read(self) -> io::Result<Option<Bytes>> {
        let (held, damaged) = match self {
            Body::InMemory(data) => return Ok(Some(data)),
            Body::Rebuild(builder) => return builder.rebuild().await.map(Some),
            Body::OnDisk { held, damaged } => (held, damaged),
        };
        match held.read().await {
            // The receiving peer may have lost its data. An error would terminate this node, which would discard its
            // own replica on restart, and the cell would lose its quorum permanently.
            Err(damage @ SnapshotError::Damaged { .. }) => {
                tracing::error!("{damage}: rewriting it; check the disk");
                damaged.store(true, Ordering::Relaxed);
                Ok(None)
            }
            read => {
                reached!("snapshot.read_for_a_peer");
                Ok(Some(read.map_err(io::Error::other)?.into()))
            }
        }
    }
}
