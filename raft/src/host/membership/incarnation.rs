//! Under which incarnation each replica of this node comes up.
//!
//! What must hold here: a replica that lost anything it acknowledged never votes, pre-votes or
//! campaigns again under its old id, for with an empty memory it could help elect a leader that
//! lacks an acknowledged command. Its log and its snapshots are forgotten and it gets a later
//! incarnation, which is on disk before anything uses it; it learns, and votes when the others
//! have made it a voter ([`super::rejoin`]). Unless there are no others: what is left of a cell's only
//! replica is all that anybody has, so it is kept, and the node does not start.
//!
//! A later incarnation is the number of seconds since the epoch, and more than any that is noted.
//! It is always higher than those before: founding uses 0, and a directory that was wiped, note and
//! all, was wiped after its last incarnation was chosen. Two in one second are kept apart by not
//! asking to be taken in before the second is over, and by not choosing one before its second has come.
//! Should a clock have been set back, the leader refuses the incarnation, because it knows a later one.
//! And it refuses one from a clock that is far ahead: the node's next ones would be earlier.

use std::{collections::BTreeMap, io, time::Duration};

use bytes::Bytes;
use tokio::sync::oneshot;

use crate::{
    host::{SNAPSHOT_DIR, error::HostError},
    ids::CellId,
    mistake,
    placement::Placement,
    reached,
    seam::{Clock, Disk, World},
    snapshots::{SnapshotError, SnapshotStore},
    timer,
    wal::{Group, GroupState, Record, Recovered, Wal},
};

const NOTE: &str = "incarnation";
/// An empty file in the place of the last snapshots, from before a start removes them until the log has forgotten that
/// it needed them. It tells the next start that their folder is mounted.
const CLEARED: &str = "cleared";

/// How a replica comes up.
#[derive(Debug, Default)]
pub(in crate::host) struct Standing {
    pub incarnation: u32,
    /// What the log holds of it.
    pub state: GroupState,
    /// Why it has to be rebuilt, if it was found to be damaged or gone just now.
    pub lost: Option<String>,
}

impl Standing {
    /// It has nothing and has lost nothing: it is one of the founders.
    pub fn may_be_founded(&self) -> bool {
        self.incarnation == 0 && self.state.entries.is_empty() && self.state.purged.is_none()
    }
}

/// The clock as an incarnation.
pub(in crate::host) fn second(clock: &dyn Clock) -> u32 {
    u32::try_from(clock.now_ms() / 1_000).unwrap_or(u32::MAX)
}

/// An incarnation after the `known` one. One that ran ahead of the clock would be chosen again after a wipe, so the
/// next second is waited for; a clock that was set back is not.
async fn later_than(known: u32, clock: &dyn Clock) -> u32 {
    if second(clock) == known && !mistake!("incarnation.ahead_of_the_clock") {
        // A fifth of a second longer: timers and the clock need not go at the same pace.
        timer::sleep(Duration::from_millis(1_200 - clock.now_ms() % 1_000)).await;
    }
    second(clock).max(known.saturating_add(1))
}

/// Decides for every cell of this node, and makes it durable.
///
/// # Errors
/// When the disk cannot be read or written, a snapshot is of a newer program, the whole log or all snapshots are
/// missing, or a cell's only replica is damaged.
pub(in crate::host) async fn settle(
    world: &World,
    wal: &Wal,
    snapshots: &SnapshotStore,
    mut recovered: Recovered,
    placement: &Placement,
    found: bool,
) -> Result<BTreeMap<CellId, Standing>, HostError> {
    let was_cleared = world.disk.len(&cleared_file()).await.is_ok();
    refuse_half_a_directory(&recovered, snapshots, was_cleared)?;
    // A founding permit is good for an empty directory, and for nothing else.
    let founding = found && recovered.is_empty();
    let mut standings = BTreeMap::new();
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
            Some(_) if mistake!("incarnation.same_again") => known.unwrap_or(0).max(1),
            Some(_) if !mistake!("rejoin.keeps_its_vote") => later_than(known.unwrap_or(0), &*world.clock).await,
            _ => known.unwrap_or(0),
        };
        if let Some(why) = &lost {
            if replicas.len() == 1 && !mistake!("start.only_replica_thrown_away") {
                return Err(HostError::OnlyReplica { cell, why: why.clone() });
            }
            reached!("rejoin.new_incarnation");
            tracing::error!(%cell, incarnation, why, "the replica lost its data and comes back as a new incarnation");
            useless.push(cell.0);
            notes.push((cell.0, true, Some(incarnation).filter(|_| !mistake!("incarnation.not_noted"))));
        } else if new {
            notes.push((cell.0, false, Some(incarnation)));
        }
        let state = state.filter(|_| lost.is_none()).unwrap_or_default();
        standings.insert(cell, Standing { incarnation, state, lost });
    }
    // Groups that no longer live here: while they count as damaged, no segment is unlinked.
    notes.extend(recovered.damaged.keys().map(|group| (*group, true, None)));
    // Before the log forgets: a snapshot without its log is never taken for a state.
    let is_cleared = remove_snapshots(&*world.disk, snapshots, &useless).await?;
    write(wal, notes).await?;
    if was_cleared || is_cleared {
        world.disk.remove(&cleared_file()).await.map_err(cleared_failed)?;
    }
    Ok(standings)
}

fn cleared_file() -> String {
    format!("{SNAPSHOT_DIR}/{CLEARED}")
}

fn cleared_failed(source: io::Error) -> HostError {
    unusable(SnapshotError::Io { file: cleared_file(), source })
}

/// Removes those of these groups. True if they were the last, so that [`CLEARED`] may be there.
async fn remove_snapshots(disk: &dyn Disk, snapshots: &SnapshotStore, groups: &[Group]) -> Result<bool, HostError> {
    let last = !snapshots.is_empty() && snapshots.is_empty_without(groups);
    if last && !mistake!("start.misses_what_it_has_removed") {
        match disk.create(&cleared_file(), 0).await {
            // What follows makes room.
            Err(error) if error.kind() == io::ErrorKind::StorageFull => {}
            made => made.map_err(cleared_failed)?,
        }
    }
    for group in groups {
        snapshots.forget(*group).await.map_err(unusable)?;
    }
    Ok(last)
}

/// Refuses snapshots without any log, and a log that needs some without any snapshot. That is a volume which is not
/// mounted, or a copy that is not complete, and likely so on all nodes: were each to forget the half that it has, putting
/// the other back would bring back nothing.
fn refuse_half_a_directory(recovered: &Recovered, snapshots: &SnapshotStore, cleared: bool) -> Result<(), HostError> {
    // A damaged group's snapshots may have been removed by a start that did not get to its end.
    let mut whole = recovered.groups.iter().filter(|(group, _)| !recovered.damaged.contains_key(group));
    let needs_some = whole.any(|(_, state)| state.purged.is_some());
    if snapshots.is_empty() && !cleared && needs_some && !mistake!("start.without_snapshots") {
        Err(HostError::HalfMissing { missing: "every snapshot" })
    } else if recovered.is_empty() && !snapshots.is_empty() && !mistake!("start.without_the_log") {
        Err(HostError::HalfMissing { missing: "the whole log" })
    } else {
        Ok(())
    }
}

/// The same, before a log is founded where there is none. A place to mount a volume at is often full or not ours to write
/// in, and who is told that mends the wrong thing. What cannot be listed is left to those who open it.
pub(in crate::host) async fn refuse_a_missing_log(disk: &dyn Disk, log_dir: &str) -> Result<(), HostError> {
    if disk.list(log_dir).await.is_ok_and(|names| names.is_empty())
        && SnapshotStore::any_in(disk, SNAPSHOT_DIR).await.is_ok_and(|any| any)
        && !mistake!("start.without_the_log")
        && !mistake!("start.log_founded_before_it_is_missed")
    {
        return Err(HostError::HalfMissing { missing: "the whole log" });
    }
    Ok(())
}

/// Forgets and notes, in one go: the log writes what is submitted together in one batch, so that a
/// crash finds all of it or nothing.
async fn write(wal: &Wal, notes: Vec<(u16, bool, Option<u32>)>) -> Result<(), HostError> {
    let mut durable = Vec::new();
    for (group, forget, incarnation) in notes {
        if forget {
            wal.submit(group, Record::Forget, None);
        }
        if let Some(incarnation) = incarnation {
            let (tx, rx) = oneshot::channel();
            let value = Bytes::copy_from_slice(&incarnation.to_le_bytes());
            let done = Box::new(move |result: io::Result<()>| {
                // Nobody waits any longer when the start was given up.
                let _ = tx.send(result);
            });
            wal.submit(group, Record::Note { key: NOTE.into(), value }, Some(done));
            durable.push(rx);
        }
    }
    for rx in durable {
        let result = rx.await.unwrap_or_else(|_| Err(io::Error::other("the log was closed")));
        result.map_err(|e| HostError::Log(format!("an incarnation could not be noted: {e}")))?;
    }
    Ok(())
}

fn noted(state: &GroupState) -> Result<u32, ()> {
    match state.notes.get(NOTE) {
        Some(value) => value[..].try_into().map(u32::from_le_bytes).map_err(|_| ()),
        None => Ok(0),
    }
}

fn unusable(error: SnapshotError) -> HostError {
    HostError::Snapshots(error.to_string())
}

/// A sentence if the cell's snapshot is not whole, or the log begins after one that is not there.
async fn snapshot_damage(
    snapshots: &SnapshotStore,
    cell: CellId,
    state: &GroupState,
) -> Result<Option<String>, HostError> {
    if mistake!("snapshot.missing_not_noticed") {
        return Ok(None);
    }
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
