//! The first stored state of a group that has split off or is restored: a snapshot, and a log that is purged up to it.

use std::{collections::BTreeSet, io, sync::Arc};

use super::{
    applier::{Builder, DynReplica, Frozen, serialise},
    codec,
    types::{LogId, Membership, RaftVote, SnapshotMeta, StoredMembership},
};
use crate::{
    archive::Archive,
    cell_set::Split,
    ids::{CellId, RaftId},
    snapshots::SnapshotStore,
    wal::{GroupState, Record},
};

/// Writes the snapshot durably, waiting for disk space if necessary, and installs it in the new replica. Returns the
/// records that begin the log, and the state that they produce.
pub(crate) async fn write_first_snapshot(
    split: &Split,
    (own, replica): (RaftId, &dyn DynReplica),
    frozen: Arc<dyn Frozen>,
    stores: (&SnapshotStore, &Archive),
) -> io::Result<(Vec<Record>, GroupState)> {
    let at = codec::log_id(split.term, split.index);
    let meta = first_meta(at, split.voters.clone());
    Builder::save_until_done(split.group(), &meta, &frozen, stores).await?;
    // From memory, so that damage to the new file cannot stop a node that still has the state.
    let data = serialise(&frozen, stores.0).await;
    replica.restore(&data).map_err(io::Error::other)?(&meta);
    Ok(first_records(at, own))
}

/// Writes a restored group's snapshot durably. Returns the records that begin its log.
pub(crate) async fn write_seed_snapshot(
    group: CellId,
    (own, voters): (RaftId, BTreeSet<RaftId>),
    frozen: Arc<dyn Frozen>,
    stores: (&SnapshotStore, &Archive),
) -> io::Result<Vec<Record>> {
    let at = codec::log_id(1, 1);
    Builder::save(group, &first_meta(at, voters), &frozen, stores).await.map_err(io::Error::other)?;
    Ok(first_records(at, own).0)
}

fn first_meta(at: LogId, voters: BTreeSet<RaftId>) -> SnapshotMeta {
    let voters = Membership::new_with_defaults(vec![voters], []);
    SnapshotMeta { last_log_id: Some(at), last_membership: StoredMembership::new(Some(at), voters) }
}

fn first_records(at: LogId, own: RaftId) -> (Vec<Record>, GroupState) {
    let (mut id, mut vote) = (Vec::new(), Vec::new());
    codec::put_log_id(&mut id, &at);
    // No replica is elected in this term, since each has voted for itself.
    codec::put_vote(&mut vote, &RaftVote::new(at.leader_id.term, own));
    let (id, vote): (bytes::Bytes, bytes::Bytes) = (id.into(), vote.into());
    let records = vec![Record::Vote { vote: vote.clone() }, Record::Purge { through: at.index, id: id.clone() }];
    (records, GroupState { vote: Some(vote), purged: Some((at.index, id)), ..GroupState::default() })
}
