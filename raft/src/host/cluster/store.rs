//! The topology's two copies: a record of the meta cell, and a file from which a node starts.
//!
//! ```text
//! topology:  crc32c of the rest u32, little-endian | Topology::encode
//! ```

use std::{io, sync::Arc};

use super::Cluster;
use crate::{
    host::{Group, HostError},
    ids::CellId,
    machine::Machine,
    meta::{MetaCommand, MetaOr, MetaVerdict, TOPOLOGY_SPACE as SPACE, WithMeta},
    seam::Disk,
    seldom,
    topology::Topology,
};

const KEY: &[u8] = b"topology";
const FILE: &str = "topology";

/// Reads the file. A damaged one is ignored, because an older topology is safe and the peers have the latest.
pub(super) async fn load(disk: &dyn Disk) -> Result<Option<Topology>, HostError> {
    let bytes = match disk.read(FILE, 0, u64::MAX).await {
        Ok(bytes) => bytes,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(error) if error.kind() == io::ErrorKind::InvalidData => Vec::new(),
        Err(error) => return Err(HostError::Cell { cell: CellId::META, reason: format!("{FILE}: {error}") }),
    };
    let intact = bytes.split_first_chunk().filter(|(sum, rest)| u32::from_le_bytes(**sum) == crc32c::crc32c(rest));
    let topology = intact.and_then(|(_, rest)| Topology::decode(rest).ok());
    if topology.is_none() {
        tracing::warn!("the file `{FILE}` is damaged; this node starts with the members that it first knew");
    }
    Ok(topology)
}

pub(super) async fn save(disk: &dyn Disk, topology: &Topology) -> io::Result<()> {
    let body = topology.encode();
    if seldom!("topology.not_saved") {
        return Err(io::ErrorKind::StorageFull.into());
    }
    disk.replace(FILE, [&crc32c::crc32c(&body).to_le_bytes()[..], &body].concat().into()).await
}

impl<M: Machine> Cluster<M> {
    pub(super) fn meta(&self) -> &Arc<Group<WithMeta<M>>> {
        self.host.cell(CellId::META).expect("every member has the meta cell")
    }

    /// Adopts the record of the local replica. Returns its version, which is that of its topology, or 0.
    pub(super) fn adopt_record(&self) -> u64 {
        let known = self.host.topology().version;
        let (version, newer) = self.meta().read(|replica| match replica.machine().meta().record(SPACE, KEY) {
            Some(record) => (record.version, (record.version > known).then(|| Topology::decode(&record.value))),
            None => (0, None),
        });
        match newer {
            Some(Ok(topology)) => self.host.adopt(topology),
            Some(Err(error)) => self.host.world.fate.end(&format!("the topology is of a newer version: {error}")),
            None => {}
        }
        version
    }

    pub(super) async fn follow_meta(self: Arc<Self>) {
        let mut progress = self.meta().on_progress();
        loop {
            if !seldom!("topology.missed") {
                self.adopt_record();
            }
            if progress.changed().await.is_err() {
                return;
            }
        }
    }

    /// `None` unless this node leads the meta cell and knows just the stored topology. It may know a later one from a
    /// node that missed a restore, and no replica must be deleted by that.
    pub(super) async fn read_as_leader(&self) -> Option<Arc<Topology>> {
        self.meta().read_index().await.ok()?;
        let (stored, known) = (self.adopt_record(), self.host.topology());
        (stored > 0 && stored == known.version).then_some(known)
    }

    /// Stores the topology as the successor of its version. `None` if that has a successor already, or if the outcome
    /// is unknown.
    pub(super) async fn store(&self, mut topology: Topology) -> Option<Topology> {
        let expect = Some(topology.version);
        topology.version += 1;
        let put = MetaCommand::Put { space: SPACE.into(), key: KEY.into(), value: topology.encode(), expect };
        let verdict = self.meta().propose(MetaOr::Meta(put)).ok()?.await.ok()?;
        self.adopt_record();
        matches!(verdict, MetaOr::Meta(MetaVerdict::Done(_))).then_some(topology)
    }
}
