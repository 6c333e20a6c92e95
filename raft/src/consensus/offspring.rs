//! The first stored state of a group that has split off: a snapshot, and a log that is purged up to it.

use std::io;

use super::{
    applier::{Builder, DynReplica, Frozen, serialise},
    codec,
    types::{Membership, RaftVote, SnapshotMeta, StoredMembership},
};
use crate::{
    archive::Archive,
    cell_set::Split,
    ids::RaftId,
    snapshots::SnapshotStore,
    wal::{GroupState, Record},
};

/// Writes the snapshot durably, waiting for disk space if necessary, and installs it in the new replica. Returns the
/// records that begin the log, and the state that they produce.
pub(crate) async fn write_first_snapshot(
    split: &Split,
    (own, replica): (RaftId, &dyn DynReplica),
    frozen: &dyn Frozen,
    stores: (&SnapshotStore, &Archive),
) -> io::Result<(Vec<Record>, GroupState)> {
    let at = codec::log_id(split.term, split.index);
    let voters = Membership::new_with_defaults(vec![split.voters.clone()], []);
    let meta = SnapshotMeta { last_log_id: Some(at), last_membership: StoredMembership::new(Some(at), voters) };
    Builder::save_until_done(split.group(), &meta, frozen, stores).await?;
    // From memory, so that damage to the new file cannot stop a node that still has the state.
    let data = serialise(frozen).await;
    replica.restore(&data).map_err(io::Error::other)?(&meta);
    let (mut id, mut vote) = (Vec::new(), Vec::new());
    codec::put_log_id(&mut id, &at);
    // No replica is elected in this term, since each has voted for itself.
    codec::put_vote(&mut vote, &RaftVote::new(split.term, own));
    let (id, vote): (bytes::Bytes, bytes::Bytes) = (id.into(), vote.into());
    let records = vec![Record::Vote { vote: vote.clone() }, Record::Purge { through: split.index, id: id.clone() }];
    Ok((records, GroupState { vote: Some(vote), purged: Some((split.index, id)), ..GroupState::default() }))
}
