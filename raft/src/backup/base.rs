//! The shipper's task that takes bases: one when a chain has none, and then at intervals. In between it checks that the
//! store still has what the newest one needs.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use bytes::Bytes;
use tokio::{sync::watch, time::Instant};

use super::{
    BackupError, Catalog,
    log::Shipped,
    objects::{
        BASES, Base, CellSnapshot, GroupSnapshot, LOG, SNAPSHOTS, Start, VOLUMES, base_name, log_name, piece_name,
        start_copy_name, volume_name,
    },
    protocol::{Export, Request, Response},
    shipper::{Context, Outage},
};
use crate::{
    history::{self, VolumeHash},
    ids::{CellId, NodeId},
    machine::Stamp,
    timer,
};

/// A check lists the whole store, so there are only so many from one base to the next.
const CHECKS_PER_BASE: u32 = 24;
const CHECK_PAUSE_MIN: Duration = Duration::from_secs(2);
const CHECK_PAUSE_MAX: Duration = Duration::from_hours(1);

pub(super) struct BaseTask<'a> {
    context: &'a Context,
    shipped: watch::Receiver<Shipped>,
    /// When the next base is due, on the cluster's clock.
    due_at: Stamp,
    /// The volumes that are in the store.
    volumes: BTreeSet<VolumeHash>,
    /// The newest base, unless it is known to be incomplete.
    newest: Option<Base>,
}

impl<'a> BaseTask<'a> {
    pub fn new(context: &'a Context, shipped: watch::Receiver<Shipped>, catalog: &Catalog) -> Self {
        let mut task = Self { context, shipped, due_at: 0, volumes: BTreeSet::new(), newest: None };
        // With another key, a base is due at once and uploads all volumes again. Pruning then frees the old key.
        if let Some((number, base)) = catalog.bases.last_key_value()
            && catalog.base_key(*number) == context.objects.key()
        {
            task.note(base);
        }
        task
    }

    /// Pruning keeps the newest base, so only its volumes are sure to stay.
    fn note(&mut self, base: &Base) {
        self.due_at = base.from.saturating_add(self.context.config.base_every.as_millis() as u64);
        self.volumes = base.volumes().copied().collect();
        self.newest = Some(base.clone());
    }

    pub async fn run(mut self) -> Result<!, BackupError> {
        let context = self.context;
        let pause = (context.config.base_every / CHECKS_PER_BASE).clamp(CHECK_PAUSE_MIN, CHECK_PAUSE_MAX);
        loop {
            let ((last, chain), due_at) = (*context.base.borrow(), self.due_at);
            let is_due =
                |log: &Shipped| log.confirmed_at.is_some() && (log.chain != chain || log.complete_at() >= due_at);
            let (number, due) = (last + 1, timer::timeout(pause, self.wait_for(is_due)).await);
            self.check_store().await;
            let Ok(before) = due else { continue };
            let Some(groups) = self.copy_groups(number, &before).await? else { continue };
            // A snapshot may depend on entries of other groups that were committed just before it was taken.
            let copied_at = Some(Instant::now());
            let after = self.wait_for(|log| log.chain != before.chain || log.confirmed_at > copied_at).await;
            if after.chain != before.chain {
                continue;
            }
            let from = after.stamp.max(after.complete_at());
            let base = Base { chain: after.chain, first_log: before.number + 1, last_log: after.number, from, groups };
            let name = base_name(number);
            context.persist(|| copy_start(context, number, &base)).await?;
            context.persist(|| context.objects.create(&name, &base)).await?;
            tracing::info!(base = number, "a base is complete");
            context.base.send_replace((number, base.chain));
            self.note(&base);
        }
    }

    /// If an object is missing that the last point needs, makes a base due. No point is reported until it is complete.
    pub async fn check_store(&mut self) {
        if let Err(error) = self.find_losses().await {
            tracing::warn!(%error, "the store could not be checked for lost objects");
        }
    }

    async fn find_losses(&mut self) -> Result<(), BackupError> {
        let (Context { objects, base: known, .. }, Some(base)) = (self.context, &self.newest) else { return Ok(()) };
        let (number, last_log) = (known.borrow().0, self.shipped.borrow().number);
        let mut found = BTreeSet::new();
        for folder in [BASES, SNAPSHOTS, VOLUMES, LOG] {
            found.extend(objects.list(folder).await?);
        }
        objects.require_start().await?;
        if !found.contains(&start_copy_name(number)) {
            copy_start(self.context, number, base).await?;
        }
        let cells = base.groups.values().flat_map(|group| group.cells.iter().map(|cell| (group.attempt, cell)));
        let pieces = cells.flat_map(|(attempt, (cell, snapshot))| {
            (0..snapshot.pieces).map(move |piece| piece_name(number, attempt, *cell, piece))
        });
        let needed = [base_name(number)].into_iter().chain(pieces).chain(base.volumes().map(volume_name));
        let missing = needed.chain((base.first_log..=last_log).map(log_name)).find(|name| !found.contains(name));
        if let Some(object) = missing {
            tracing::error!(object, "the store has lost an object: the backup is not current until the next base");
            self.volumes.retain(|hash| found.contains(&volume_name(hash)));
            self.newest = None;
            // No chain has the number 0.
            known.send_replace((number, 0));
        }
        Ok(())
    }

    async fn wait_for(&mut self, condition: impl FnMut(&Shipped) -> bool) -> Shipped {
        self.shipped.wait_for(condition).await.expect("the tasks end together").clone()
    }

    /// Returns `None` if the chain breaks meanwhile.
    async fn copy_groups(
        &mut self,
        base: u64,
        before: &Shipped,
    ) -> Result<Option<BTreeMap<CellId, GroupSnapshot>>, BackupError> {
        let mut uncovered: BTreeSet<CellId> = before.groups.values().flat_map(|group| &group.cells).copied().collect();
        let (mut groups, mut outage) = (BTreeMap::new(), Outage::of("taking a snapshot"));
        // Groups never merge and are named by their lowest cell, so this finds them even while they split.
        while let Some(&group) = uncovered.first() {
            if self.shipped.borrow().chain != before.chain {
                return Ok(None);
            }
            let index_min = before.groups.get(&group).map_or(1, |state| state.last.index);
            match self.copy_group(base, group, index_min).await {
                Ok(snapshot) => {
                    outage.ends();
                    uncovered.retain(|cell| !snapshot.cells.contains_key(cell));
                    groups.insert(group, snapshot);
                }
                Err(error) if error.is_transient() => {
                    outage.continues(&error);
                    timer::sleep(self.context.config.interval).await;
                }
                Err(error) => return Err(error),
            }
        }
        Ok(Some(groups))
    }

    /// Tries the nodes in turn from a random one, so that a faulty replica cannot block every attempt.
    async fn copy_group(&mut self, base: u64, group: CellId, index_min: u64) -> Result<GroupSnapshot, BackupError> {
        let Context { nodes, cluster, entropy, .. } = self.context;
        let (attempt, mut candidates) = (entropy.next_u64(), nodes.source.nodes());
        let first = attempt.checked_rem(candidates.len() as u64).unwrap_or(0);
        candidates.rotate_left(first as usize);
        for node in candidates {
            let begun = nodes.call(node, *cluster, &Request::BeginSnapshot { group, index_min }).await;
            let Ok(Response::Snapshot(export)) = begun else { continue };
            let pieces = self.copy_pieces(base, attempt, node, export.id).await?;
            let Export { index, is_shared, volumes, .. } = export;
            let mut cells = BTreeMap::new();
            for (cell, volumes) in volumes {
                for (number, hash) in &volumes {
                    self.copy_volume(node, cell, *number, hash).await?;
                }
                let volumes = volumes.into_iter().map(|(_, hash)| hash).collect();
                cells.insert(cell, CellSnapshot { pieces: pieces.get(&cell).copied().unwrap_or(0), volumes });
            }
            return Ok(GroupSnapshot { attempt, index, is_shared, cells });
        }
        Err(BackupError::Source(format!("no node has a current replica of {group}")))
    }

    /// Returns the number of each cell's pieces.
    async fn copy_pieces(
        &self,
        base: u64,
        attempt: u64,
        node: NodeId,
        export: u64,
    ) -> Result<BTreeMap<CellId, u32>, BackupError> {
        let Context { nodes, cluster, objects, .. } = self.context;
        let mut pieces = BTreeMap::new();
        loop {
            match nodes.call(node, *cluster, &Request::NextPiece { export }).await? {
                Response::Piece(Some((cell, bytes))) => {
                    let count = pieces.entry(cell).or_insert(0);
                    objects.replace(&piece_name(base, attempt, cell, *count), &bytes).await?;
                    *count += 1;
                }
                Response::Piece(None) => return Ok(pieces),
                _ => return Err(BackupError::Source(format!("{node} has abandoned the snapshot"))),
            }
        }
    }

    async fn copy_volume(
        &mut self,
        node: NodeId,
        cell: CellId,
        number: u32,
        hash: &VolumeHash,
    ) -> Result<(), BackupError> {
        if self.volumes.contains(hash) {
            return Ok(());
        }
        let Context { nodes, cluster, objects, .. } = self.context;
        let body: Bytes = match nodes.call(node, *cluster, &Request::Volume { cell, number }).await? {
            Response::Volume(body) if history::hash(&body) == *hash => body,
            _ => return Err(BackupError::Source(format!("{node} cannot supply volume {number} of {cell}"))),
        };
        objects.replace(&volume_name(hash), &body).await?;
        self.volumes.insert(*hash);
        Ok(())
    }
}

/// A restore can then do without `start`.
async fn copy_start(context: &Context, number: u64, base: &Base) -> Result<(), BackupError> {
    let start = Start { cluster: context.cluster, base: number, log: base.first_log };
    context.objects.replace(&start_copy_name(number), &start).await
}
