//! Lets a new leader find a follower's match index in one round trip.
//!
//! openraft bisects the whole log. Each step is a round trip with a full append, mostly of entries that the follower
//! has, and nothing commits before the last. But a follower usually lacks at most a few entries. The link therefore
//! first pipelines empty appends for the end of the log and a few earlier positions. It then omits the confirmed
//! entries, and answers locally any bisection step that contains no others.
//!
//! Invariant: only entries of earlier terms are acknowledged locally. Raft never commits those by counting replicas.

use std::collections::VecDeque;

use openraft::raft::AppendEntriesRequest;

use super::{
    log::GroupLog,
    types::{LogId, RaftEntry, Types},
};

/// The probe state of one link. A link never outlives its leader's term.
pub(super) enum Probe {
    /// The link has sent nothing yet.
    New(GroupLog),
    /// The follower has not answered yet.
    Asked(GroupLog),
    /// The follower has just confirmed that its log matches up to this entry.
    Found(LogId),
    /// Entries have been sent, or the link carries only heartbeats.
    Over,
}

impl Probe {
    /// The empty appends to send before `request`, in log order.
    pub fn requests(&mut self, request: &AppendEntriesRequest<Types>) -> Vec<AppendEntriesRequest<Types>> {
        match (&*self, request.entries.first()) {
            (Self::New(_), None) => *self = Self::Over,
            (Self::New(log) | Self::Asked(log), Some(first)) => {
                let vote = request.vote;
                let positions = log.with_entries(|entries| positions(entries, vote.leader_id.term, first.log_id.index));
                *self = Self::Asked(log.clone());
                let ask =
                    |id| AppendEntriesRequest { vote, prev_log_id: Some(id), entries: Vec::new(), leader_commit: None };
                return positions.into_iter().map(ask).collect();
            }
            _ => {}
        }
        Vec::new()
    }

    /// Removes the entries that the follower already has. Returns true if that was all of them, so that the request
    /// need not be sent.
    pub fn trim(&mut self, request: &mut AppendEntriesRequest<Types>) -> bool {
        if request.entries.is_empty() {
            return false;
        }
        if let Self::Found(found) = self {
            let has = request.entries.partition_point(|entry| entry.log_id.index <= found.index);
            request.prev_log_id = request.entries.drain(..has).next_back().map(|e| e.log_id).or(request.prev_log_id);
        }
        if !request.entries.is_empty() {
            *self = Self::Over;
        }
        request.entries.is_empty()
    }
}

/// The positions to probe, in log order: the last entry before `term` and those 1, 4, 16, … before it, with indexes
/// greater than `above`.
fn positions(entries: &VecDeque<RaftEntry>, term: u64, above: u64) -> Vec<LogId> {
    let earlier = entries.partition_point(|entry| entry.log_id.leader_id.term < term);
    // Without an entry of `term`, a successor may have overwritten this log. Probing is then unsafe, because a follower
    // truncates entries that do not match.
    if entries.get(earlier).is_none_or(|entry| entry.log_id.leader_id.term != term) {
        return Vec::new();
    }
    let distances = std::iter::successors(Some(0), |distance| Some((distance * 4).max(1)));
    let ids = distances.map_while(|distance| Some(entries[earlier.checked_sub(distance + 1)?].log_id));
    let mut positions: Vec<LogId> = ids.take_while(|id| id.index > above).collect();
    positions.reverse();
    positions
}

#[cfg(test)]
mod tests {
    use std::ops::Range;

    use openraft::entry::RaftEntry as _;

    use super::{
        super::{codec::log_id, types::RaftVote},
        *,
    };
    use crate::ids::{NodeId, RaftId};

    fn entries(term: u64, indexes: Range<u64>) -> impl Iterator<Item = RaftEntry> {
        indexes.map(move |index| RaftEntry::new_blank(log_id(term, index)))
    }

    #[test]
    fn a_leader_probes_only_earlier_terms_of_its_own_log() {
        let log = entries(1, 30..101).chain(entries(3, 101..110)).collect();
        let asked = |term, above| positions(&log, term, above).iter().map(|id| id.index).collect::<Vec<_>>();
        assert_eq!(asked(3, 0), [36, 84, 96, 99, 100]);
        assert_eq!(asked(3, 96), [99, 100]);
        assert!([asked(1, 0), asked(2, 0), asked(4, 0), asked(3, 100)].iter().all(Vec::is_empty));
    }

    #[test]
    fn confirmed_entries_are_trimmed_until_an_entry_is_sent() {
        let mut probe = Probe::Found(log_id(1, 20));
        let mut left_of = |indexes: Range<u64>| {
            let mut request = AppendEntriesRequest {
                vote: RaftVote::new(2, RaftId::new(NodeId(1), 0)),
                prev_log_id: Some(log_id(1, indexes.start - 1)),
                entries: entries(1, indexes).collect(),
                leader_commit: None,
            };
            (probe.trim(&mut request), request.prev_log_id.map(|id| id.index), request.entries.len())
        };
        assert_eq!(left_of(5..10), (true, Some(9), 0));
        assert_eq!(left_of(10..10), (false, Some(9), 0), "it carries a commit index");
        assert_eq!(left_of(15..25), (false, Some(20), 4));
        assert_eq!(left_of(5..10), (false, Some(4), 5), "the follower may have lost them since");
    }
}
