//! Builds a [cut](Cut) from the data directories of stopped nodes, when a group has lost its majority for good.
//!
//! Each group continues from its most complete surviving replica, by Raft's own order of logs. With a quorum of its
//! voters among the survivors, that replica has every committed entry. Without one it may lack some, and the cut is
//! refused if any other cell has seen their effects. The directories are only read.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use bytes::Bytes;

use super::{
    HostConfig, SNAPSHOT_DIR, SeedError, Volumes,
    membership::{incarnation, notes},
    start::wal_config,
};
use crate::{
    archive::Archive,
    backup::Cut,
    cell_set::CellSet,
    consensus::{LogPosition, StoredLog},
    disk::untouched::Untouched,
    history::VolumeHash,
    ids::{CellId, NodeId, RaftId},
    machine::{Machine, Stamp},
    replica::Replica,
    seal::Sealer,
    seam::World,
    snapshots::SnapshotStore,
    wal::Wal,
};

/// The replicas on the nodes that were [added](Self::add).
#[derive(Default)]
pub struct Survivors {
    groups: BTreeMap<CellId, Vec<Survivor>>,
    archives: Vec<Archive>,
    /// A sentence for each replica that cannot be used.
    pub damage: Vec<String>,
}

struct Survivor {
    id: RaftId,
    first_cells: BTreeSet<CellId>,
    log: StoredLog,
    snapshots: SnapshotStore,
}

/// What is left of one group.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Remains {
    pub group: CellId,
    pub cells: BTreeSet<CellId>,
    /// Each usable replica with the term and index of its last entry. The first is the chosen one.
    pub replicas: Vec<(NodeId, u64, u64)>,
    /// The voters that are not among them.
    pub lost: BTreeSet<NodeId>,
    /// If so, the chosen replica has every committed entry.
    pub has_quorum: bool,
    /// The time of the chosen replica's last change.
    pub stamp: Stamp,
}

impl Survivors {
    /// Reads one node's log, and the headers of its snapshots.
    ///
    /// # Errors
    /// If the disk fails, belongs to another node or cluster, or needs another key.
    pub async fn add(&mut self, world: &World, config: &HostConfig) -> Result<(), String> {
        let world = World { disk: Arc::new(Untouched(world.disk.clone())), ..world.clone() };
        let (node, sealer) = (world.node, Sealer::new(config.keys.clone(), world.entropy.clone()));
        let (wal, mut recovered) = Wal::open(&world, wal_config(config)).await.map_err(|error| error.to_string())?;
        wal.close().await;
        let snapshots = SnapshotStore::open_sealed(world.disk.clone(), SNAPSHOT_DIR, sealer.clone(), config.identity);
        let snapshots = snapshots.await.map_err(|error| error.to_string())?;
        self.archives.push(Archive::open_sealed(world.disk, sealer).await.map_err(|error| error.to_string())?);
        for (group, why) in &recovered.damaged {
            recovered.groups.remove(group);
            self.note_damage(CellId(*group), node, why);
        }
        for (group, state) in recovered.groups.into_iter().map(|(group, state)| (CellId(group), state)) {
            let grouping = config.grouping();
            let founded = (grouping.group_of(group) == group).then(|| grouping.cells_of(group).collect());
            let Some(first_cells) = founded.or_else(|| notes::first_cells(&state)) else { continue };
            let read = async {
                let incarnation = incarnation::noted(&state).map_err(|()| "its incarnation is unreadable")?;
                let snapshot = snapshots.verify(group.0).await.map_err(|error| error.to_string())?;
                Ok::<_, String>((RaftId::new(node, incarnation), StoredLog::new(snapshot.as_ref(), state)?))
            };
            match read.await {
                Ok((_, log)) if log.last().is_none() => {}
                Ok((id, log)) => {
                    let survivors = self.groups.entry(group).or_default();
                    survivors.push(Survivor { id, first_cells, log, snapshots: snapshots.clone() });
                    survivors.sort_by_key(|survivor| (Reverse(survivor.log.last()), survivor.id));
                }
                Err(why) => self.note_damage(group, node, &why),
            }
        }
        Ok(())
    }

    fn note_damage(&mut self, group: CellId, node: NodeId, why: &str) {
        self.damage.push(format!("The replica of group {group} on {node} cannot be used: {why}."));
    }

    /// Replays each group's chosen replica. `make` creates a cell's empty machine as the nodes do. The cut is an error
    /// if a cell has no replica left, or if two cells disagree on the stream between them.
    ///
    /// # Errors
    /// If a chosen replica cannot be read or replayed.
    pub async fn replay<M: Machine>(
        &self,
        config: &HostConfig,
        make: impl Fn(CellId) -> M,
    ) -> Result<(Vec<Remains>, Result<Cut<M>, String>), String> {
        // A cell's terms and indexes never fall in a split, so they also tell which group has its latest state.
        let mut latest: BTreeMap<CellId, (Option<LogPosition>, CellId, Replica<M>)> = BTreeMap::new();
        let mut remains = BTreeMap::new();
        for (&group, survivors) in &self.groups {
            let Survivor { id, first_cells, log, snapshots } = &survivors[0];
            let failed = |why: String| format!("the replica of group {group} on {} cannot be used: {why}", id.node());
            let snapshot = snapshots.read(group.0).await.map_err(|error| failed(error.to_string()))?;
            let empty = |cell: &CellId| Replica::new(*cell, make(*cell)).with_bound(config.congested_at);
            let cells = CellSet::new(first_cells.iter().map(empty));
            let mut cells = log.replay((group, *id), cells, snapshot.map(|(_, bytes)| bytes)).map_err(failed)?;
            let mut candidates = Vec::new();
            for (split, replica) in cells.take_departed() {
                // No survivor may have begun the new group, which its other voters could have continued.
                let (at, offspring) = (LogPosition { term: split.term, index: split.index }, split.group());
                let lost = split.voters.iter().map(|voter| voter.node()).filter(|node| *node != id.node()).collect();
                let replicas = vec![(id.node(), at.term, at.index)];
                remains.entry(offspring).or_insert(Remains { replicas, lost, ..Remains::new(offspring) });
                candidates.push((Some(at), offspring, replica));
            }
            candidates.extend(cells.into_replicas().map(|replica| (log.last(), group, replica)));
            for candidate in candidates {
                if latest.get(&candidate.2.id()).is_none_or(|(at, ..)| *at <= candidate.0) {
                    latest.insert(candidate.2.id(), candidate);
                }
            }
            remains.insert(group, Remains::of(group, survivors));
        }
        for (cell, (_, group, replica)) in &latest {
            let remains = remains.get_mut(group).expect("each candidate's group was noted");
            remains.cells.insert(*cell);
            remains.stamp = remains.stamp.max(replica.stamp());
        }
        let cut = match config.cells.all().chain(config.extra.iter().copied()).find(|id| !latest.contains_key(id)) {
            Some(cell) => Err(format!("no replica of cell {cell} is left")),
            None => Cut::new(latest.into_values().map(|(.., replica)| replica)),
        };
        Ok((remains.into_values().collect(), cut))
    }
}

impl Remains {
    fn new(group: CellId) -> Self {
        let (cells, replicas, lost) = Default::default();
        Self { group, cells, replicas, lost, has_quorum: false, stamp: 0 }
    }

    fn of(group: CellId, survivors: &[Survivor]) -> Self {
        let (members, ids) = (survivors[0].log.members(), survivors.iter().map(|survivor| survivor.id).collect());
        let replica = |survivor: &Survivor| survivor.log.last().map(|last| (survivor.id.node(), last.term, last.index));
        Self {
            replicas: survivors.iter().filter_map(replica).collect(),
            lost: members.voters().difference(&ids).map(|voter| voter.node()).collect(),
            has_quorum: members.is_quorum(&ids),
            ..Self::new(group)
        }
    }
}

impl Volumes for Survivors {
    async fn read(&self, cell: CellId, number: u32, hash: &VolumeHash) -> Result<Bytes, SeedError> {
        for archive in &self.archives {
            // Another node may have a copy that can be read.
            if let Ok(Some(volume)) = archive.read(cell.0, number, hash).await {
                return Ok(volume);
            }
        }
        Err(SeedError::Disk(format!("no surviving node has volume {number} of cell {cell}")))
    }
}

impl std::fmt::Debug for Survivors {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Survivors").field("groups", &self.groups.keys()).finish_non_exhaustive()
    }
}
