//! Golden tests that pin the disk and wire encodings, so that an openraft upgrade cannot change them.

use super::*;
use crate::{
    ids::NodeId,
    lines::{Lines, check},
};

fn id(node: u16, incarnation: u32) -> RaftId {
    RaftId::new(NodeId(node), incarnation)
}

fn vote(committed: bool) -> RaftVote {
    RaftVote { leader_id: leader_id_std::LeaderId::new(0x0102_0304, id(2, 1_700_000_000)), committed }
}

/// A joint configuration that replaces one voter, plus a learner.
fn membership() -> Membership {
    let (first, second, third, again) = (id(1, 0), id(2, 0), id(3, 0), id(3, 1_700_000_000));
    let configs = vec![BTreeSet::from([first, second, third]), BTreeSet::from([first, second, again])];
    let nodes: BTreeMap<RaftId, EmptyNode> =
        [first, second, third, again, id(4, 0)].into_iter().map(|id| (id, EmptyNode {})).collect();
    Membership::new(configs, nodes).unwrap()
}

fn entries() -> Vec<RaftEntry> {
    let batch = Bytes::from_static(&[BATCH, 0, 0, 0, 0, 0]);
    let payloads = [EntryPayload::Blank, EntryPayload::Normal(Payload(batch)), EntryPayload::Membership(membership())];
    // Fails to compile if openraft adds a payload kind, which must then be added above.
    let _: fn(&EntryPayload<Payload, Membership>) = |payload| match payload {
        EntryPayload::Blank | EntryPayload::Normal(_) | EntryPayload::Membership(_) => (),
    };
    (1_000..).zip(payloads).map(|(index, payload)| RaftEntry { log_id: log_id(7, index), payload }).collect()
}

/// Checks that `value` encodes to its golden line, and that the line decodes to a value with the same encoding.
fn round_trip<T>(
    lines: &mut Lines,
    name: &str,
    value: &T,
    put: impl Fn(&mut Vec<u8>, &T),
    take: impl FnOnce(&mut Bytes) -> Option<T>,
) {
    let written = |value: &T| {
        let mut bytes = Vec::new();
        put(&mut bytes, value);
        bytes
    };
    lines.read(name, &written(value), |line| {
        let mut rest = Bytes::copy_from_slice(line);
        match take(&mut rest) {
            Some(read) if rest.is_empty() && written(&read) == written(value) => Ok(()),
            Some(_) => Err("reads as something else".into()),
            None => Err("cannot be read".into()),
        }
    });
}

#[test]
fn disk_encoding_is_stable() {
    check("consensus.txt", include_str!("../../../tests/golden/consensus.txt"), |lines| {
        round_trip(lines, "vote", &vote(false), put_vote, take_vote);
        round_trip(lines, "vote of a leader", &vote(true), put_vote, take_vote);
        round_trip(lines, "log id", &log_id(7, 1_000), put_log_id, take_log_id);
        for (name, of) in ["blank entry", "batch entry", "membership entry"].into_iter().zip(entries()) {
            let put = |to: &mut Vec<u8>, of: &RaftEntry| to.extend_from_slice(&entry_body(of));
            round_trip(lines, name, &of, put, |from| entry(7, 1_000, from.split_off(0)));
        }
        let put = |to: &mut Vec<u8>, meta: &SnapshotMeta| to.extend_from_slice(&encode_meta(meta));
        let whole = SnapshotMeta {
            last_log_id: Some(log_id(7, 1_000)),
            last_membership: StoredMembership::new(Some(log_id(6, 900)), membership()),
        };
        let nothing = SnapshotMeta { last_log_id: None, last_membership: StoredMembership::default() };
        for (name, meta) in [("meta of a snapshot", whole), ("meta of no snapshot", nothing)] {
            round_trip(lines, name, &meta, put, |from| decode_meta(&from.split_off(0)));
        }
    });
}

#[test]
fn a_transfer_overrides_only_the_lease_of_the_previous_terms_leader() {
    let leader = |term| RaftVote::new_committed(term, id(1, 0));
    let mut request = VoteRequest::new(RaftVote::new(8, id(2, 0)), None);
    request.leadership_transfer_from = Some(leader(7));
    let mut bytes = Vec::new();
    put_vote_request(&mut bytes, &request);
    let overrides = |own| take_vote_request(&mut bytes.clone().into(), own).unwrap().leadership_transfer_from.is_some();
    let voters = [leader(7), leader(6), leader(8), RaftVote::new(7, id(1, 0))];
    assert_eq!(voters.map(overrides), [true, false, false, false]);
}

#[test]
fn a_conflict_carries_its_hint_after_the_plain_reply() {
    let encode = |hint| {
        let (reply, mut bytes) = (Err(AppendError::Conflict { log_id: log_id(7, 999), hint }), Vec::new());
        put_append_reply(&mut bytes, &reply);
        assert_eq!(take_append_reply(&mut bytes.clone().into()), Some(reply));
        bytes
    };
    for samples in [vec![], vec![log_id(5, 900), log_id(6, 950)]] {
        assert!(encode(Some(ConflictHint::new(samples))).starts_with(&encode(None)));
    }
}

#[test]
fn wire_encoding_is_stable() {
    check("voters.txt", include_str!("../../../tests/golden/voters.txt"), |lines| {
        round_trip(lines, "target", &id(2, 1_700_000_000), |to, id| put_target(to, *id), take_target);
        let optional = |to: &mut Vec<u8>, id: &Option<LogId>| put_optional_log_id(to, id.as_ref());
        round_trip(lines, "some log id", &Some(log_id(7, 1_000)), optional, take_optional_log_id);
        round_trip(lines, "no log id", &None, optional, take_optional_log_id);
        let append = |entries| AppendEntriesRequest {
            vote: vote(true),
            prev_log_id: Some(log_id(7, 999)),
            entries,
            leader_commit: Some(log_id(6, 998)),
        };
        // `take_append` decodes entries from a copy and does not consume them from its input.
        let take = |from: &mut Bytes| take_append(&mut from.split_off(0));
        round_trip(lines, "append", &append(entries()), put_append, take);
        round_trip(lines, "heartbeat", &append(vec![]), put_append, take);
        let replies = [
            ("appended", Ok(Some(log_id(7, 1_002)))),
            ("appended to nothing", Ok(None)),
            ("conflict", Err(AppendError::Conflict { log_id: log_id(7, 999), hint: None })),
            ("higher vote", Err(AppendError::HigherVote(vote(false)))),
        ];
        for (name, reply) in replies {
            round_trip(lines, name, &reply, put_append_reply, take_append_reply);
        }
        let leader = RaftVote::new_committed(0x0102_0303, id(1, 0));
        for (name, transfer_from) in [("vote request", None), ("vote request of a successor", Some(leader))] {
            let mut request = VoteRequest::new(vote(false), Some(log_id(7, 1_000)));
            request.leadership_transfer_from = transfer_from;
            round_trip(lines, name, &request, put_vote_request, |from| take_vote_request(from, leader));
        }
        for (name, granted) in [("vote granted", true), ("vote refused", false)] {
            let response = VoteResponse::new(vote(false), Some(log_id(7, 1_000)), granted);
            round_trip(lines, name, &response, put_vote_response, take_vote_response);
        }
    });
}

#[test]
fn an_append_with_non_consecutive_entries_is_rejected() {
    for (prev, indexes, is_one) in [
        (None, [0, 1], true),
        (Some(4), [5, 6], true),
        (None, [1, 2], false),
        (Some(4), [9, 10], false),
        (Some(4), [4, 5], false),
        (Some(4), [5, 7], false),
        (Some(u64::MAX - 1), [u64::MAX, 0], false),
    ] {
        let entries = indexes.map(|index| RaftEntry { log_id: log_id(7, index), payload: EntryPayload::Blank }).into();
        let prev_log_id = prev.map(|index| log_id(7, index));
        let mut bytes = Vec::new();
        put_append(&mut bytes, &AppendEntriesRequest { vote: vote(true), prev_log_id, entries, leader_commit: None });
        assert_eq!(take_append(&mut bytes.into()).is_some(), is_one, "{indexes:?} behind {prev:?}");
    }
}
