//! Which way a stream's appends go: with the heartbeats, or as bulk.
//!
//! What a follower has missed may fill a link for many seconds. If heartbeats and clients' calls waited behind it, both
//! nodes would take the link for a slow one and hand their cells over, and each new leader would send it all again. It
//! is committed, and while the others make a quorum nobody waits for it: so it goes where snapshots go.
//!
//! What must hold here: a stream changes its class only when nothing of it is under way. Classes pass each other.

use openraft::{LogIdOptionExt, raft::AppendEntriesRequest};

use super::{codec, types::Types};
use crate::{limit, mistake, seam::Class};

/// Appends under way to one follower.
pub(super) const WINDOW: usize = 64;
/// The same as bulk: each is full, and those of all cells share one queue.
const BULK_WINDOW: usize = 8;

/// Whether the follower lacks more than a few packets of what is committed, if all entries are as large as these.
pub(super) fn is_backlog(request: &AppendEntriesRequest<Types>) -> bool {
    let lacks = request.leader_commit.next_index().saturating_sub(request.prev_log_id.next_index());
    if lacks == 0 || request.entries.is_empty() || mistake!("link.backlog_before_heartbeats") {
        return false;
    }
    let bytes: usize = request.entries.iter().map(|entry| codec::entry_body(entry).len()).sum();
    lacks.saturating_mul((bytes / request.entries.len()) as u64) >= limit!(4 << 10, miniature = 256)
}

/// Of one stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Way {
    /// With the heartbeats.
    Live,
    /// As bulk.
    CatchingUp,
    /// The last append has gone as bulk, and the next waits until all are answered.
    Returning,
}

impl Way {
    /// The way of the next append, for which the [window](Self::window) has room.
    ///
    /// Only a stream that has `paused`, or begins, turns to bulk. In a busy cell the wait for its return makes a small
    /// backlog each time, and it would never get back.
    pub fn next(self, backlog: bool, under_way: usize, paused: bool) -> Self {
        match self {
            Self::CatchingUp if backlog => Self::CatchingUp,
            Self::CatchingUp if under_way > 0 => Self::Returning,
            _ if backlog && paused && under_way == 0 => Self::CatchingUp,
            _ => Self::Live,
        }
    }

    /// The next append is sent when fewer than so many are under way.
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
    use super::Way::*;

    #[test]
    fn no_append_can_pass_another() {
        for way in [Live, CatchingUp, Returning] {
            for under_way in 1..way.window() {
                for (backlog, paused) in [(false, false), (false, true), (true, false), (true, true)] {
                    assert_eq!(way.next(backlog, under_way, paused).class(), way.class(), "{way:?}, {under_way}");
                }
            }
        }
    }

    #[test]
    fn a_stream_gets_back_however_busy_its_cell_is_unless_that_took_long() {
        let returning = Live.next(true, 0, true).next(true, 1, false).next(false, 2, false);
        assert_eq!(returning, Returning);
        assert_eq!([false, true].map(|paused| returning.next(true, 0, paused)), [Live, CatchingUp]);
    }
}
