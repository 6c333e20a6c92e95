//! The leader's record of which appends each follower has acknowledged or refused, and where its backlog ends.
//!
//! openraft keeps a similar record, but infers a reply's append from the entry at which it ends, and knows no wall
//! clock. Reads and leases rely on this one as well.
//!
//! Invariant: a reply counts only for its own append.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{
        Arc, Mutex, MutexGuard,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use tokio::{sync::watch, time::Instant};

use crate::{ids::RaftId, seam::Clock};

/// Milliseconds for which a successful lease check is cached. Followers wait far longer than this after a lease ends.
const LEASE_CACHE_MS: u64 = 5;

/// When an append was sent. Later ones are greater.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Sent {
    /// The sender's term.
    term: u64,
    /// Number of reads started before the append. The clock is too coarse to order the two.
    reads: u64,
    pub at: Instant,
    /// The send time on the wall clock, which keeps running while the machine is suspended.
    wall_ms: u64,
}

/// The follower replies of one group.
pub(crate) struct Answers {
    clock: Arc<dyn Clock>,
    /// Wall-clock time of the last successful lease check.
    leased_ms: AtomicU64,
    reads: AtomicU64,
    /// The latest append for which each follower accepted this replica as leader.
    last: watch::Sender<BTreeMap<RaftId, Sent>>,
    /// The latest append that each follower's node refused.
    refusals: Mutex<BTreeMap<RaftId, Sent>>,
    /// The commit index when each follower was last sent a [backlog](super::backlog).
    backlogs: Mutex<BTreeMap<RaftId, u64>>,
}

impl Answers {
    pub fn new(clock: Arc<dyn Clock>) -> Self {
        let (leased_ms, reads, last, refusals, backlogs) = Default::default();
        Self { clock, leased_ms, reads, last, refusals, backlogs }
    }

    /// Stamps an append that is being sent now.
    pub(super) fn sending(&self, term: u64) -> Sent {
        Sent { term, reads: self.reads.load(Ordering::Relaxed), at: Instant::now(), wall_ms: self.clock.now_ms() }
    }

    /// Records that a follower replied to the append without reporting a higher vote.
    pub(super) fn answered(&self, by: RaftId, sent: Sent) {
        self.last.send_if_modified(|last| {
            let before = last.get(&by).copied();
            last.insert(by, before.map_or(sent, |before| before.max(sent)));
            // Only reads wait on this channel, so notify only of changes that could confirm one.
            before.is_none_or(|before| (before.term, before.reads) < (sent.term, sent.reads))
        });
    }

    /// Records that the follower's node refused the append: the replica has halted, has too many appends pending, or
    /// has a new incarnation.
    pub(super) fn refused(&self, by: RaftId, sent: Sent) {
        self.refusals().insert(by, sent);
    }

    /// Whether the follower's latest response is a refusal no older than `window`. Heartbeats renew a lasting refusal.
    pub(super) fn refuses(&self, id: RaftId, window: Duration) -> bool {
        let refusal = self.refusals().get(&id).copied().filter(|sent| sent.at.elapsed() <= window);
        refusal > self.last.borrow().get(&id).copied()
    }

    fn refusals(&self) -> MutexGuard<'_, BTreeMap<RaftId, Sent>> {
        self.refusals.lock().expect("no code that holds this lock panics")
    }

    pub(super) fn sending_backlog(&self, to: RaftId, committed: u64) {
        self.backlogs().insert(to, committed);
    }

    /// The index at which the follower's latest backlog ends.
    pub(super) fn end_of_backlog(&self, id: RaftId) -> u64 {
        self.backlogs().get(&id).copied().unwrap_or(0)
    }

    fn backlogs(&self) -> MutexGuard<'_, BTreeMap<RaftId, u64>> {
        self.backlogs.lock().expect("no code that holds this lock panics")
    }

    /// Registers a read and returns its number for [`confirmed`](Self::confirmed).
    pub(super) fn begin_read(&self) -> u64 {
        self.reads.fetch_add(1, Ordering::Relaxed) + 1
    }

    /// Waits until `enough` followers have acknowledged an append that was sent in `term` after the read started.
    pub(super) async fn confirmed(&self, read: u64, term: u64, enough: impl Fn(BTreeSet<RaftId>) -> bool) {
        let mut last = self.last.subscribe();
        while !enough(self.to(|sent| sent.term == term && sent.reads >= read)) {
            last.changed().await.expect("its sender is here");
        }
    }

    /// Whether `enough` followers have acknowledged an append sent within `lease`, on both the monotonic and the wall
    /// clock. Success is cached, which makes this cheap enough for every command.
    pub(super) fn holds_lease(&self, lease: Duration, enough: impl FnOnce(BTreeSet<RaftId>) -> bool) -> bool {
        let now_ms = self.clock.now_ms();
        if now_ms.abs_diff(self.leased_ms.load(Ordering::Relaxed)) <= LEASE_CACHE_MS {
            return true;
        }
        let age = |sent: &Sent| sent.at.elapsed().max(Duration::from_millis(now_ms.saturating_sub(sent.wall_ms)));
        let holds = enough(self.to(|sent| age(sent) <= lease));
        if holds {
            self.leased_ms.store(now_ms, Ordering::Relaxed);
        }
        holds
    }

    /// The followers whose latest acknowledged append satisfies the predicate.
    pub(super) fn to(&self, predicate: impl Fn(&Sent) -> bool) -> BTreeSet<RaftId> {
        self.last.borrow().iter().filter(|(_, sent)| predicate(sent)).map(|(id, _)| *id).collect()
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;

    use futures::FutureExt;

    use super::*;
    use crate::ids::NodeId;

    /// A wall clock that the test sets.
    struct ManualClock(AtomicU64);

    impl Clock for ManualClock {
        fn now_ms(&self) -> u64 {
            self.0.load(Ordering::Relaxed)
        }

        fn monotonic_ns(&self) -> u64 {
            0
        }
    }

    impl Default for Answers {
        fn default() -> Self {
            Self::new(Arc::new(ManualClock(0.into())))
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_lease_is_over_when_either_clock_says_so_and_until_something_later_is_answered() {
        for (passed_ms, wall_ms, holds) in
            [(500, 9_500, true), (0, 9_501, false), (501, 1_000, false), (0, 1_000, true)]
        {
            let (clock, id) = (Arc::new(ManualClock(9_000.into())), RaftId::new(NodeId(2), 0));
            let answers = Answers::new(clock.clone());
            let granted = || answers.holds_lease(Duration::from_millis(500), |followers| !followers.is_empty());
            answers.answered(id, answers.sending(1));
            assert!(granted());
            tokio::time::advance(Duration::from_millis(passed_ms)).await;
            clock.0.store(wall_ms, Ordering::Relaxed);
            assert_eq!([granted(), granted()], [holds; 2], "{passed_ms} ms later, at {wall_ms}");
            answers.answered(id, answers.sending(1));
            assert!(granted());
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_refusal_stands_until_something_later_is_answered_or_it_is_old() {
        let (answers, id, window) = (Answers::default(), RaftId::new(NodeId(2), 0), Duration::from_secs(1));
        assert!(!answers.refuses(id, window));
        answers.refused(id, answers.sending(2));
        answers.answered(id, answers.sending(1));
        assert!(answers.refuses(id, window));
        answers.answered(id, answers.sending(3));
        assert!(!answers.refuses(id, window));
        answers.refused(id, answers.sending(4));
        tokio::time::advance(window * 2).await;
        assert!(!answers.refuses(id, window), "its answers may come too late to be seen");
    }

    #[tokio::test(start_paused = true)]
    async fn a_read_is_confirmed_by_what_was_sent_after_it_began_and_in_its_term() {
        let answers = Answers::default();
        let id = |node| RaftId::new(NodeId(node), 0);
        let before = answers.sending(1);
        let read = answers.begin_read();
        let mut confirmed = pin!(answers.confirmed(read, 1, |followers| !followers.is_empty()));
        answers.answered(id(2), before);
        assert!(confirmed.as_mut().now_or_never().is_none(), "the clock has not moved, and it was sent before");
        answers.answered(id(3), answers.sending(3));
        assert!(confirmed.as_mut().now_or_never().is_none(), "another has led in between");
        answers.answered(id(2), answers.sending(1));
        answers.answered(id(2), before);
        assert!(confirmed.now_or_never().is_some());
    }
}
