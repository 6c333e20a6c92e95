//! Wire and disk encodings of openraft's types. They are independent of openraft's own serialisation, which can change
//! between its releases.
//!
//! An entry's body is a kind byte followed by nothing (blank), a batch (postcard, see [`crate::replica::Batch`]), a
//! membership or a split. Integers are little-endian. Decoders return `None` for malformed input and never panic.

use std::collections::{BTreeMap, BTreeSet};

use bytes::{Buf, Bytes};
use openraft::{
    EmptyNode, EntryPayload,
    raft::{AppendEntriesRequest, AppendError, AppendResult, ConflictHint, VoteRequest, VoteResponse},
    vote::{RaftLeaderId, leader_id_std},
};
use serde::{Deserialize, Serialize};

use super::types::{
    CommittedLeaderId, LeaderId, LogId, Membership, Payload, RaftEntry, RaftVote, SnapshotMeta, StoredMembership, Types,
};
use crate::{ids::RaftId, plain};

const BLANK: u8 = 0;
/// The kind byte of a batch. The proposer writes it as part of the payload.
pub(crate) const BATCH: u8 = 1;
const MEMBERSHIP: u8 = 2;
/// Like [`BATCH`], for a split: the proposer's term and the cells, in postcard.
pub(crate) const SPLIT: u8 = 3;

pub(crate) fn log_id(term: u64, index: u64) -> LogId {
    LogId { leader_id: CommittedLeaderId::new(term), index }
}

/// The body of an entry in the log and on the wire; a batch is not copied.
pub(crate) fn entry_body(entry: &RaftEntry) -> Bytes {
    match &entry.payload {
        EntryPayload::Blank => Bytes::from_static(&[BLANK]),
        EntryPayload::Normal(Payload(bytes)) => bytes.clone(),
        EntryPayload::Membership(membership) => {
            let mut body = vec![MEMBERSHIP];
            body.extend_from_slice(&encode_membership(membership));
            body.into()
        }
    }
}

pub(crate) fn entry(term: u64, index: u64, body: Bytes) -> Option<RaftEntry> {
    let payload = match *body.first()? {
        BLANK if body.len() == 1 => EntryPayload::Blank,
        BATCH | SPLIT => EntryPayload::Normal(Payload(body)),
        MEMBERSHIP => EntryPayload::Membership(decode_membership(&body[1..])?),
        _ => return None,
    };
    Some(RaftEntry { log_id: log_id(term, index), payload })
}

#[derive(Serialize, Deserialize)]
struct WireMembership {
    configs: Vec<BTreeSet<RaftId>>,
    nodes: BTreeSet<RaftId>,
}

fn encode_membership(membership: &Membership) -> Vec<u8> {
    let wire = WireMembership {
        configs: membership.get_joint_config().clone(),
        nodes: membership.nodes().map(|(id, _)| *id).collect(),
    };
    postcard::to_vec(&wire).expect("plain data")
}

fn decode_membership(bytes: &[u8]) -> Option<Membership> {
    let wire: WireMembership = plain::read(bytes).ok()?;
    let nodes: BTreeMap<RaftId, EmptyNode> = wire.nodes.into_iter().map(|id| (id, EmptyNode {})).collect();
    Membership::new(wire.configs, nodes).ok()
}

#[derive(Serialize, Deserialize)]
struct WireMeta {
    last: Option<(u64, u64)>,
    membership_at: Option<(u64, u64)>,
    membership: Option<Vec<u8>>,
}

pub(crate) fn encode_meta(meta: &SnapshotMeta) -> Vec<u8> {
    let pair = |id: &LogId| (id.leader_id.term, id.index);
    let stored = &meta.last_membership;
    let empty = stored.nodes().next().is_none();
    let wire = WireMeta {
        last: meta.last_log_id.as_ref().map(pair),
        membership_at: stored.log_id().as_ref().map(pair),
        membership: (!empty).then(|| encode_membership(stored.membership())),
    };
    postcard::to_vec(&wire).expect("plain data")
}

pub(crate) fn decode_meta(bytes: &[u8]) -> Option<SnapshotMeta> {
    let wire: WireMeta = plain::read(bytes).ok()?;
    let id = |(term, index)| log_id(term, index);
    let last_membership = match wire.membership {
        Some(bytes) => StoredMembership::new(wire.membership_at.map(id), decode_membership(&bytes)?),
        None => StoredMembership::default(),
    };
    Some(SnapshotMeta { last_log_id: wire.last.map(id), last_membership })
}

pub(crate) fn put_vote(to: &mut Vec<u8>, vote: &RaftVote) {
    to.extend_from_slice(&vote.leader_id.term.to_le_bytes());
    to.extend_from_slice(&vote.leader_id.voted_for.to_bits().to_le_bytes());
    to.push(u8::from(vote.committed));
}

pub(crate) fn take_vote(from: &mut Bytes) -> Option<RaftVote> {
    let term = from.try_get_u64_le().ok()?;
    let node = RaftId::from_bits(from.try_get_u64_le().ok()?);
    let committed = take_bool(from)?;
    let leader_id: LeaderId = leader_id_std::LeaderId::new(term, node);
    Some(RaftVote { leader_id, committed })
}

fn take_bool(from: &mut Bytes) -> Option<bool> {
    match from.try_get_u8().ok()? {
        0 => Some(false),
        1 => Some(true),
        _ => None,
    }
}

pub(crate) fn put_log_id(to: &mut Vec<u8>, id: &LogId) {
    to.extend_from_slice(&id.leader_id.term.to_le_bytes());
    to.extend_from_slice(&id.index.to_le_bytes());
}

pub(crate) fn take_log_id(from: &mut Bytes) -> Option<LogId> {
    Some(log_id(from.try_get_u64_le().ok()?, from.try_get_u64_le().ok()?))
}

pub(crate) fn put_optional_log_id(to: &mut Vec<u8>, id: Option<&LogId>) {
    to.push(u8::from(id.is_some()));
    if let Some(id) = id {
        put_log_id(to, id);
    }
}

pub(crate) fn take_optional_log_id(from: &mut Bytes) -> Option<Option<LogId>> {
    if take_bool(from)? { Some(Some(take_log_id(from)?)) } else { Some(None) }
}

/// Writes the recipient's Raft id, which starts every RPC, so that an incarnation never replies for its predecessor.
pub(crate) fn put_target(to: &mut Vec<u8>, target: RaftId) {
    to.extend_from_slice(&target.to_bits().to_le_bytes());
}

pub(crate) fn take_target(from: &mut Bytes) -> Option<RaftId> {
    Some(RaftId::from_bits(from.try_get_u64_le().ok()?))
}

/// Peeks at an RPC's sender. In every RPC, the sender's vote follows the target.
pub(crate) fn sender(body: &Bytes) -> Option<RaftId> {
    take_vote(&mut body.clone()).map(|vote| vote.leader_id.voted_for)
}

pub(crate) fn put_append(to: &mut Vec<u8>, request: &AppendEntriesRequest<Types>) {
    put_vote(to, &request.vote);
    put_optional_log_id(to, request.prev_log_id.as_ref());
    put_optional_log_id(to, request.leader_commit.as_ref());
    to.extend_from_slice(&(request.entries.len() as u32).to_le_bytes());
    for entry in &request.entries {
        let body = entry_body(entry);
        to.extend_from_slice(&entry.log_id.leader_id.term.to_le_bytes());
        to.extend_from_slice(&entry.log_id.index.to_le_bytes());
        to.extend_from_slice(&(body.len() as u32).to_le_bytes());
        to.extend_from_slice(&body);
    }
}

/// Decodes an append. The entries are copied out once, so that a small entry does not keep a large frame in memory.
/// Rejects non-consecutive indexes, which openraft checks only in debug builds.
pub(crate) fn take_append(from: &mut Bytes) -> Option<AppendEntriesRequest<Types>> {
    let vote = take_vote(from)?;
    let prev_log_id = take_optional_log_id(from)?;
    let leader_commit = take_optional_log_id(from)?;
    let count = from.try_get_u32_le().ok()? as usize;
    let mut own = if count == 0 { Bytes::new() } else { Bytes::copy_from_slice(from) };
    let mut entries = Vec::with_capacity(count.min(4096));
    let first = prev_log_id.map_or(Some(0), |prev| prev.index.checked_add(1))?;
    for nth in 0..count as u64 {
        let id = take_log_id(&mut own)?;
        if id.index != first.checked_add(nth)? {
            return None;
        }
        let length = own.try_get_u32_le().ok()? as usize;
        if length > own.len() {
            return None;
        }
        entries.push(entry(id.leader_id.term, id.index, own.split_to(length))?);
    }
    Some(AppendEntriesRequest { vote, prev_log_id, entries, leader_commit })
}

pub(crate) fn put_append_reply(to: &mut Vec<u8>, reply: &AppendResult<Types>) {
    match reply {
        Ok(matching) => {
            to.push(0);
            put_optional_log_id(to, matching.as_ref());
        }
        Err(AppendError::Conflict { log_id, hint }) => {
            to.push(1);
            put_log_id(to, log_id);
            if let Some(hint) = hint {
                put_hint(to, hint);
            }
        }
        Err(AppendError::HigherVote(vote)) => {
            to.push(2);
            put_vote(to, vote);
        }
    }
}

pub(crate) fn take_append_reply(from: &mut Bytes) -> Option<AppendResult<Types>> {
    match from.try_get_u8().ok()? {
        0 => Some(Ok(take_optional_log_id(from)?)),
        1 => Some(Err(AppendError::Conflict { log_id: take_log_id(from)?, hint: take_hint(from) })),
        2 => Some(Err(AppendError::HigherVote(take_vote(from)?))),
        _ => None,
    }
}

/// Writes samples of a follower's log, which spare the leader a bisection with a full append at each step. The hint is
/// optional and comes last, so a peer that does not know it reads the rest of the reply.
fn put_hint(to: &mut Vec<u8>, hint: &ConflictHint<Types>) {
    to.extend_from_slice(&(hint.log_ids.len() as u32).to_le_bytes());
    hint.log_ids.iter().for_each(|id| put_log_id(to, id));
}

fn take_hint(from: &mut Bytes) -> Option<ConflictHint<Types>> {
    let count = from.try_get_u32_le().ok()?;
    (0..count).map(|_| take_log_id(from)).collect::<Option<_>>().map(ConflictHint::new)
}

pub(crate) fn put_vote_request(to: &mut Vec<u8>, request: &VoteRequest<Types>) {
    put_vote(to, &request.vote);
    put_optional_log_id(to, request.last_log_id.as_ref());
    to.push(u8::from(request.leadership_transfer_from.is_some()));
}

/// Decodes a request for a voter whose vote is `own`. A leadership transfer is sent as a flag. Its candidate campaigns in
/// the term after that of the leader that chose it, so the transfer overrides only that leader's lease.
pub(crate) fn take_vote_request(from: &mut Bytes, own: RaftVote) -> Option<VoteRequest<Types>> {
    let mut request = VoteRequest::<Types>::new(take_vote(from)?, take_optional_log_id(from)?);
    let follows_predecessor = own.committed && request.vote.leader_id.term.checked_sub(1) == Some(own.leader_id.term);
    request.leadership_transfer_from = (take_bool(from)? && follows_predecessor).then_some(own);
    Some(request)
}

pub(crate) fn put_vote_response(to: &mut Vec<u8>, response: &VoteResponse<Types>) {
    put_vote(to, &response.vote);
    put_optional_log_id(to, response.last_log_id.as_ref());
    to.push(u8::from(response.vote_granted));
}

pub(crate) fn take_vote_response(from: &mut Bytes) -> Option<VoteResponse<Types>> {
    let vote = take_vote(from)?;
    let last = take_optional_log_id(from)?;
    Some(VoteResponse::new(vote, last, take_bool(from)?))
}

#[cfg(test)]
mod tests;
