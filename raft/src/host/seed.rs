//! Writes a [cut](Cut) as the first state of a new cluster's node.

use std::{collections::BTreeSet, sync::Arc};

use bytes::Bytes;

use super::{HostConfig, SNAPSHOT_DIR, membership::notes, start::wal_config};
use crate::{
    archive::Archive,
    backup::{BackupError, Catalog, Cut},
    cell_set::FrozenCells,
    consensus::write_seed_snapshot,
    history::{History, VolumeHash},
    ids::{CellId, RaftId},
    machine::Machine,
    replica::Replica,
    seal::Sealer,
    seam::World,
    snapshots::SnapshotStore,
    wal::Wal,
};

/// Why a node's data could not be written.
#[derive(Debug, thiserror::Error)]
pub enum SeedError {
    #[error(transparent)]
    Backup(#[from] BackupError),
    #[error("{0}")]
    Disk(String),
}

/// Where the closed volumes of a cut are.
pub trait Volumes {
    fn read(&self, cell: CellId, number: u32, hash: &VolumeHash) -> impl Future<Output = Result<Bytes, SeedError>>;
}

impl Volumes for Catalog {
    async fn read(&self, _: CellId, _: u32, hash: &VolumeHash) -> Result<Bytes, SeedError> {
        Ok(self.volume(hash).await?)
    }
}

/// Writes the replicas that `config` places on this node into its empty data directory. Every founder needs the same
/// [drained](Cut::drain) cut, and must then start without a [founding permit](HostConfig::found).
///
/// # Errors
/// If a volume cannot be read from the backup, or the disk fails. The directory is then unusable.
///
/// # Panics
/// If the cut lacks a cell of `config`, or is not drained.
pub async fn seed_node<M: Machine>(
    world: &World,
    config: &HostConfig,
    cut: &Cut<M>,
    catalog: &Catalog,
) -> Result<(), SeedError> {
    seed_node_from(world, config, cut, catalog).await
}

/// As [`seed_node`], with any source of volumes.
pub async fn seed_node_from<M: Machine>(
    world: &World,
    config: &HostConfig,
    cut: &Cut<M>,
    volumes: &impl Volumes,
) -> Result<(), SeedError> {
    assert!(cut.iter().all(|replica| replica.outbox_depths().next().is_none()), "the cut is not drained");
    let sealer = Sealer::new(config.keys.clone(), world.entropy.clone());
    let snapshots = SnapshotStore::open_sealed(world.disk.clone(), SNAPSHOT_DIR, sealer.clone(), config.identity)
        .await
        .map_err(disk)?;
    let archive = Archive::open_sealed(world.disk.clone(), sealer).await.map_err(disk)?;
    let (wal, _) = Wal::open(world, wal_config(config)).await.map_err(disk)?;
    let written = async {
        let (mut records, own) = (Vec::new(), RaftId::new(world.node, 0));
        for (group, plan) in config.topology().groups.iter().filter(|(_, plan)| plan.voters.contains(&world.node)) {
            let replica = |cell: &CellId| cut.get(*cell).unwrap_or_else(|| panic!("the cut lacks {cell}"));
            let replicas: Vec<&Replica<M>> = plan.cells.iter().map(replica).collect();
            for replica in &replicas {
                for history in replica.histories() {
                    copy_volumes(replica.id(), history, volumes, &archive).await?;
                }
            }
            let voters: BTreeSet<RaftId> = plan.voters.iter().map(|node| RaftId::new(*node, 0)).collect();
            let frozen = Arc::new(FrozenCells::of(replicas.iter().copied(), replicas.len() > 1, &[]));
            let first =
                write_seed_snapshot(*group, (own, voters), frozen, (&snapshots, &archive)).await.map_err(disk)?;
            records.extend(first.into_iter().chain([notes::of_incarnation(0)]).map(|record| (*group, record)));
        }
        notes::write(&wal, records).await.map_err(SeedError::Disk)
    };
    let written = written.await;
    wal.close().await;
    written
}

/// The volumes that the replay closed are still in memory, and are written with the snapshot.
async fn copy_volumes(cell: CellId, history: &History, from: &impl Volumes, to: &Archive) -> Result<(), SeedError> {
    for (number, hash) in history.hashes().filter(|(number, _)| history.volume(*number).is_none()) {
        to.write(cell.0, number, from.read(cell, number, &hash).await?).await.map_err(disk)?;
    }
    Ok(())
}

fn disk(error: impl ToString) -> SeedError {
    SeedError::Disk(error.to_string())
}
