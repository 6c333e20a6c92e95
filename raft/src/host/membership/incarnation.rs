//! Chooses the incarnation of each local replica at start-up.
//!
//! Invariant: a replica that lost acknowledged data never votes, pre-votes or campaigns under its old id, since it
//! could help elect a leader that lacks an acknowledged command. Its log and snapshots are discarded, and a higher
//! incarnation is persisted before first use. It then [rejoins](super::rejoin) as a learner. The exception is a cell's
//! only replica: its remains are the only copy, so they are kept and the node refuses to start.
//!
//! Founders use incarnation 0. A new incarnation is the Unix time in seconds, and at least one more than the recorded
//! one. It increases even if the record was wiped, because the wipe came after the previous choice. Two rules prevent
//! duplicates within one second: an incarnation is not chosen before its second starts, and does not ask to rejoin
//! until that second ends.
//!
//! If the clock was set back, the leader knows a higher incarnation and refuses the new one. It also refuses one from a
//! clock that is far ahead, since the node's next incarnations would be lower.

use std::{collections::BTreeMap, io, time::Duration};

use tokio::sync::oneshot;

use super::notes::{INCARNATION, of_incarnation};
use crate::{
    host::{SNAPSHOT_DIR, error::HostError},
    ids::CellId,
    placement::Placement,
    reached,
    seam::{Clock, Disk, World},
    snapshots::{SnapshotError, SnapshotStore},
    timer,
    wal::{Group, GroupState, Record, Recovered, Wal},
};

/// An empty marker file, created before start-up removes the last snapshots and deleted once the log no longer needs
/// them. After a crash in between, it shows that the snapshot directory is mounted.
const CLEARED: &str = "cleared";

/// The state in which a replica starts.
#[derive(Debug, Default)]
pub(in crate::host) struct StartState {
    pub incarnation: u32,
    /// The state recovered from the log.
    pub state: GroupState,
    /// Why the replica must be rebuilt, if this start-up found it corrupt or missing.
    pub lost: Option<String>,
}

impl StartState {
    /// Whether the replica is a founder: it has no entries and has never lost data.
    pub fn may_be_founded(&self) -> bool {
        self.incarnation == 0 && self.state.entries.is_empty() && self.state.purged.is_none()
    }
}

/// The Unix time in seconds, which serves as an incarnation number.
pub(in crate::host) fn unix_seconds(clock: &dyn Clock) -> u32 {
    u32::try_from(clock.now_ms() / 1_000).unwrap_or(u32::MAX)
}

/// An incarnation higher than `known`. If `known` is the current second, waits for the next, because a number ahead of
/// the clock could be chosen again after a wipe. Does not wait for a clock that was set back.
pub(in crate::host) async fn later_than(known: u32, clock: &dyn Clock) -> u32 {
    if unix_seconds(clock) == known {
        // The extra 200 ms allow for drift between the timer and the wall clock.
        timer::sleep(Duration::from_millis(1_200 - clock.now_ms() % 1_000)).await;
    }
    unix_seconds(clock).max(known.saturating_add(1))
}

/// Chooses and persists the incarnation of every local replica.
///
/// # Errors
/// Fails on a disk error, if a snapshot is from a newer version, if the whole log or all snapshots are missing, or if a
/// cell's only replica is corrupt.
pub(in crate::host) async fn settle(
    world: &World,
    wal: &Wal,
    snapshots: &SnapshotStore,
    mut recovered: Recovered,
    placement: &Placement,
    found: bool,
) -> Result<BTreeMap<CellId, StartState>, HostError> {
    let was_cleared = world.disk.len(&cleared_file()).await.is_ok();
    refuse_half_a_directory(&recovered, snapshots, was_cleared)?;
    // A founding permit applies only to an empty directory.
    let is_empty = recovered.is_empty();
    let founding = found && is_empty;
    let mut start_states = BTreeMap::new();
    let mut notes = Vec::new();
    let mut useless = Vec::new();
    for (&cell, replicas) in placement.iter().filter(|(_, replicas)| replicas.contains(&world.node)) {
        let state = recovered.groups.remove(&cell.0);
        let note = state.as_ref().map(noted).transpose();
        let new = state.is_none();
        let lost = match (recovered.damaged.remove(&cell.0), &state) {
            (Some(damage), _) => Some(damage),
            (None, Some(state)) if note.is_ok() => match snapshot_damage(snapshots, cell, state).await? {
                Some(damage) if state.purged.is_none() => {
                    tracing::warn!(%cell, damage, "a snapshot that is not needed is removed");
                    useless.push(cell.0);
                    None
                }
                damage => damage,
            },
            (None, Some(_)) => Some("the note of its incarnation is unreadable".into()),
            (None, None) if founding => None,
            (None, None) => recovered.lost.clone().or(Some("this node's data directory holds nothing of it".into())),
        };
        let known = note.ok().flatten();
        let incarnation = match &lost {
            Some(_) => later_than(known.unwrap_or(0), &*world.clock).await,
            None => known.unwrap_or(0),
        };
        if let Some(why) = &lost {
            if replicas.len() == 1 {
                return Err(HostError::OnlyReplica { cell, why: why.clone() });
            }
            reached!("rejoin.new_incarnation");
            if is_empty {
                tracing::info!(%cell, incarnation, "the replica starts empty, as a new incarnation");
            } else {
                tracing::error!(%cell, incarnation, why, "the replica lost its data and comes back as a new incarnation");
            }
            useless.push(cell.0);
            notes.push((cell.0, true, Some(incarnation)));
        } else if new {
            notes.push((cell.0, false, Some(incarnation)));
        }
        let state = state.filter(|_| lost.is_none()).unwrap_or_default();
        start_states.insert(cell, StartState { incarnation, state, lost });
    }
    // Forget damaged groups that are no longer placed here, or they would prevent all segment deletion.
    notes.extend(recovered.damaged.keys().map(|group| (*group, true, None)));
    // Remove snapshots first, so that a crash cannot leave one without its log to be mistaken for valid state.
    let is_cleared = remove_snapshots(&*world.disk, snapshots, &useless).await?;
    write(wal, notes).await?;
    if was_cleared || is_cleared {
        world.disk.remove(&cleared_file()).await.map_err(cleared_failed)?;
    }
    Ok(start_states)
}

fn cleared_file() -> String {
    format!("{SNAPSHOT_DIR}/{CLEARED}")
}

fn cleared_failed(source: io::Error) -> HostError {
    unusable(SnapshotError::Io { file: cleared_file(), source })
}

/// Removes the snapshots of `groups`. Returns whether they were the last, in which case [`CLEARED`] may exist.
async fn remove_snapshots(disk: &dyn Disk, snapshots: &SnapshotStore, groups: &[Group]) -> Result<bool, HostError> {
    let last = !snapshots.is_empty() && snapshots.is_empty_without(groups);
    if last {
        match disk.create(&cleared_file(), 0).await {
            // Continue without the marker: removing the snapshots frees space.
            Err(error) if error.kind() == io::ErrorKind::StorageFull => {}
            made => made.map_err(cleared_failed)?,
        }
    }
    for group in groups {
        snapshots.forget(*group).await.map_err(unusable)?;
    }
    Ok(last)
}

/// Refuses to start with snapshots but no log, or with a purged log but no snapshots.
///
/// This indicates a missing mount or an incomplete copy, probably on all nodes. If each discarded the half that it has,
/// restoring the other half would recover nothing.
fn refuse_half_a_directory(recovered: &Recovered, snapshots: &SnapshotStore, cleared: bool) -> Result<(), HostError> {
    // An interrupted start-up may already have removed a damaged group's snapshots.
    let mut whole = recovered.groups.iter().filter(|(group, _)| !recovered.damaged.contains_key(group));
    let needs_some = whole.any(|(_, state)| state.purged.is_some());
    if snapshots.is_empty() && !cleared && needs_some {
        Err(HostError::HalfMissing { missing: "every snapshot" })
    } else if recovered.is_empty() && !snapshots.is_empty() {
        Err(HostError::HalfMissing { missing: "the whole log" })
    } else {
        Ok(())
    }
}

/// Checks for a missing log before a new one is created in its place. A bare mount point is often full or read-only,
/// and that error would mislead the operator. Listing errors are left to the code that opens the directories.
pub(in crate::host) async fn refuse_a_missing_log(disk: &dyn Disk, log_dir: &str) -> Result<(), HostError> {
    if disk.list(log_dir).await.is_ok_and(|names| names.is_empty())
        && SnapshotStore::any_in(disk, SNAPSHOT_DIR).await.is_ok_and(|any| any)
    {
        return Err(HostError::HalfMissing { missing: "the whole log" });
    }
    Ok(())
}

/// Writes the `(group, forget, incarnation)` records atomically: the log puts records that are submitted together into
/// one batch.
async fn write(wal: &Wal, notes: Vec<(u16, bool, Option<u32>)>) -> Result<(), HostError> {
    let mut durable = Vec::new();
    for (group, forget, incarnation) in notes {
        if forget {
            wal.submit(group, Record::Forget, None);
        }
        if let Some(incarnation) = incarnation {
            let (tx, rx) = oneshot::channel();
            let done = Box::new(move |result: io::Result<()>| {
                // The receiver is gone if start-up was aborted.
                let _ = tx.send(result);
            });
            wal.submit(group, of_incarnation(incarnation), Some(done));
            durable.push(rx);
        }
    }
    for rx in durable {
        let result = rx.await.unwrap_or_else(|_| Err(io::Error::other("the log was closed")));
        result.map_err(|e| HostError::Log(format!("an incarnation could not be noted: {e}")))?;
    }
    Ok(())
}

pub(in crate::host) fn noted(state: &GroupState) -> Result<u32, ()> {
    match state.notes.get(INCARNATION) {
        Some(value) => value[..].try_into().map(u32::from_le_bytes).map_err(|_| ()),
        None => Ok(0),
    }
}

fn unusable(error: SnapshotError) -> HostError {
    HostError::Snapshots(error.to_string())
}

/// Describes the damage if the cell's snapshot is corrupt, or if no snapshot covers the purged part of the log.
async fn snapshot_damage(
    snapshots: &SnapshotStore,
    cell: CellId,
    state: &GroupState,
) -> Result<Option<String>, HostError> {
    let damage = match (snapshots.verify(cell.0).await, &state.purged) {
        (Ok(Some(meta)), Some((through, _))) if meta.index < *through => {
            format!("its snapshot ends at entry {} and its log begins after {through}", meta.index)
        }
        (Ok(Some(_)), _) | (Ok(None), None) => return Ok(None),
        (Ok(None), Some(_)) => "its snapshot is gone".into(),
        (Err(e @ SnapshotError::Damaged { .. }), _) => e.to_string(),
        (Err(e), _) => return Err(unusable(e)),
    };
    Ok(Some(damage))
}
