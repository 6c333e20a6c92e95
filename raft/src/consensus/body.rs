//! A snapshot's bytes as openraft hands them around: in memory, still on the disk, or yet to be made.
//!
//! openraft asks for a peer's snapshot on the task that applies entries. To read hundreds of megabytes there would stop
//! the cell for seconds whenever a node comes back, so they are read, or made, by whoever sends them.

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
    mistake, reached,
    snapshots::{Held, SnapshotError},
};

pub(crate) enum Body {
    Here(Bytes),
    /// `damaged` is raised for the [applier](super::applier), who has the state to write another from.
    OnDisk {
        held: Box<Held>,
        damaged: Arc<AtomicBool>,
    },
    /// To be written in the place of a damaged one.
    Anew(Box<Builder>),
}

impl Body {
    /// The same, with nothing left to write.
    ///
    /// # Errors
    /// When the disk fails, or the replica has halted.
    pub async fn mended(self) -> io::Result<Self> {
        match self {
            Body::Anew(builder) => builder.mend().await.map(Body::Here),
            body => Ok(body),
        }
    }

    /// None if the file is damaged: whoever asks the applier again gets a good one.
    ///
    /// # Errors
    /// When the disk fails.
    pub async fn read(self) -> io::Result<Option<Bytes>> {
        let (held, damaged) = match self {
            Body::Here(data) => return Ok(Some(data)),
            Body::Anew(builder) => return builder.mend().await.map(Some),
            Body::OnDisk { held, damaged } => (held, damaged),
        };
        match held.read().await {
            // It is for a peer, who may well have lost everything. An error would end this node, which would come back
            // without its replica too, and the cell would never have a quorum again.
            Err(damage @ SnapshotError::Damaged { .. }) if !mistake!("snapshot.damaged_one_ends_the_leader") => {
                tracing::error!("{damage}: it is written anew; look at the disk");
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
