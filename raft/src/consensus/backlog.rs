//! Chooses the traffic class of a replication stream: Raft or bulk.
//!
//! A follower's backlog can saturate a link for many seconds. If heartbeats and client requests queued behind it, both
//! nodes would consider the link slow and transfer their cells, and each new leader would resend the backlog. It is
//! already committed and delays no client while the other replicas form a quorum, so it is sent as bulk, like
//! snapshots.
//!
//! Invariant: a stream changes class only with no append in flight, because classes can overtake each other.

use openraft::{LogIdOptionExt, raft::AppendEntriesRequest};

use super::{codec, types::Types};
use crate::{limit, seam::Class};

/// Maximum number of appends in flight to one follower.
pub(super) const WINDOW: usize = 64;
/// The window for bulk appends. Smaller, because each is full and all cells share one queue.
const BULK_WINDOW: usize = 8;

/// Whether the follower lacks more than a few packets of committed entries, estimated from this request's entry sizes.
pub(super) fn is_backlog(request: &AppendEntriesRequest<Types>) -> bool {
    let lacks = request.leader_commit.next_index().saturating_sub(request.prev_log_id.next_index());
    if lacks == 0 || request.entries.is_empty() {
        return false;
    }
    let bytes: usize = request.entries.iter().map(|entry| codec::entry_body(entry).len()).sum();
    lacks.saturating_mul((bytes / request.entries.len()) as u64) >= limit!(4 << 10, miniature = 256)
}

/// How a replication stream sends its appends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum SendMode {
    /// In the Raft class, with the heartbeats.
    Live,
    /// In the bulk class.
    CatchingUp,
    /// Waiting for the replies to all bulk appends before switching back.
    Returning,
}

impl SendMode {
    /// The mode for the next append, which must fit in the [window](Self::window).
    ///
    /// Only a new or `paused` stream switches to bulk. In a busy cell, each wait to switch back creates a small
    /// backlog, so the stream would otherwise never become live again.
    pub fn next(self, backlog: bool, in_flight: usize, paused: bool) -> Self {
        match self {
            Self::CatchingUp if backlog => Self::CatchingUp,
            Self::CatchingUp if in_flight > 0 => Self::Returning,
            _ if backlog && paused && in_flight == 0 => Self::CatchingUp,
            _ => Self::Live,
        }
    }

    /// Maximum number of appends in flight in this mode.
    pub fn window(self) -> usize {
        match self {
            Self::Live => WINDOW,
            Self::CatchingUp => BULK_WINDOW,
            Self::Returning => 1,
        }
    }

    pub fn class(self) -> Class {
        if self == Self::Live { Class::Raft } else { Class::Bulk }
    }
}

#[cfg(test)]
mod tests {
    use super::SendMode::*;

    #[test]
    fn no_append_can_pass_another() {
        for mode in [Live, CatchingUp, Returning] {
            for in_flight in 1..mode.window() {
                for (backlog, paused) in [(false, false), (false, true), (true, false), (true, true)] {
                    assert_eq!(mode.next(backlog, in_flight, paused).class(), mode.class(), "{mode:?}, {in_flight}");
                }
            }
        }
    }

    #[test]
    fn a_returning_stream_becomes_live_unless_it_paused() {
        let returning = Live.next(true, 0, true).next(true, 1, false).next(false, 2, false);
        assert_eq!(returning, Returning);
        assert_eq!([false, true].map(|paused| returning.next(true, 0, paused)), [Live, CatchingUp]);
    }
}
