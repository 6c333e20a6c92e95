//! How a new leader finds out what a follower has.
//!
//! openraft bisects the whole log for that. Each step is a round trip with a full append, mostly of entries that the
//! follower has, and nothing is committed before the last. But nearly always he lacks nothing, or the last few. So he
//! is first asked about the end of the log, and some places before it, all at once and without entries. What he has
//! then said that he has is not sent, and steps that hold nothing else are answered here.
//!
//! What must hold here: only entries of earlier terms are answered for. No number of copies commits one of those.

use std::collections::VecDeque;

use openraft::raft::AppendEntriesRequest;

use super::{
    log::GroupLog,
    types::{LogId, RaftEntry, Types},
};

/// Of one link, which lasts no longer than its leader's term.
pub(super) enum Sounding {
    /// The link has sent nothing yet.
    New(GroupLog),
    /// The follower has not answered yet.
    Asked(GroupLog),
    /// He has just said that he has the log up to here.
    Found(LogId),
    /// Entries have been sent, or it is a link for heartbeats.
    Over,
}

impl Sounding {
    /// What the follower is to be asked before this request, in the order of the log.
    pub fn questions(&mut self, request: &AppendEntriesRequest<Types>) -> Vec<AppendEntriesRequest<Types>> {
        match (&*self, request.entries.first()) {
            (Self::New(_), None) => *self = Self::Over,
            (Self::New(log) | Self::Asked(log), Some(first)) => {
                let vote = request.vote;
                let places = log.with_entries(|entries| places(entries, vote.leader_id.term, first.log_id.index));
                *self = Self::Asked(log.clone());
                let ask =
                    |id| AppendEntriesRequest { vote, prev_log_id: Some(id), entries: Vec::new(), leader_commit: None };
                return places.into_iter().map(ask).collect();
            }
            _ => {}
        }
        Vec::new()
    }

    /// Takes out of a request the entries that the follower has. True if that was all of them: it need not be sent.
    pub fn spares(&mut self, request: &mut AppendEntriesRequest<Types>) -> bool {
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

/// The last entry before `term`, and those 1, 4, 16 … before it as long as they are `above` an index, in their order.
fn places(entries: &VecDeque<RaftEntry>, term: u64, above: u64) -> Vec<LogId> {
    let earlier = entries.partition_point(|entry| entry.log_id.leader_id.term < term);
    // Without his own first entry the log may be his successor's by now, and who is asked cuts off what does not match.
    if entries.get(earlier).is_none_or(|entry| entry.log_id.leader_id.term != term) {
        return Vec::new();
    }
    let distances = std::iter::successors(Some(0), |distance| Some((distance * 4).max(1)));
    let ids = distances.map_while(|distance| Some(entries[earlier.checked_sub(distance + 1)?].log_id));
    let mut places: Vec<LogId> = ids.take_while(|id| id.index > above).collect();
    places.reverse();
    places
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
    fn a_leader_asks_only_about_earlier_terms_of_a_log_that_is_still_his() {
        let log = entries(1, 30..101).chain(entries(3, 101..110)).collect();
        let asked = |term, above| places(&log, term, above).iter().map(|id| id.index).collect::<Vec<_>>();
        assert_eq!(asked(3, 0), [36, 84, 96, 99, 100]);
        assert_eq!(asked(3, 96), [99, 100]);
        assert!([asked(1, 0), asked(2, 0), asked(4, 0), asked(3, 100)].iter().all(Vec::is_empty));
    }

    #[test]
    fn what_the_follower_has_is_spared_until_he_is_sent_something() {
        let mut sounding = Sounding::Found(log_id(1, 20));
        let mut left_of = |indexes: Range<u64>| {
            let mut request = AppendEntriesRequest {
                vote: RaftVote::new(2, RaftId::new(NodeId(1), 0)),
                prev_log_id: Some(log_id(1, indexes.start - 1)),
                entries: entries(1, indexes).collect(),
                leader_commit: None,
            };
            (sounding.spares(&mut request), request.prev_log_id.map(|id| id.index), request.entries.len())
        };
        assert_eq!(left_of(5..10), (true, Some(9), 0));
        assert_eq!(left_of(10..10), (false, Some(9), 0), "it tells of a commit");
        assert_eq!(left_of(15..25), (false, Some(20), 4));
        assert_eq!(left_of(5..10), (false, Some(4), 5), "he may have lost them since");
    }
}
