//! What a leader's followers have answered, and when that was sent; and how far their backlogs go.
//!
//! openraft keeps such a record, too, and takes an answer for one to all appends that end at the same entry. An append
//! without entries, which tells of a new commit index, so counts as answered when the one before it is, and that may
//! have been sent before another leader was elected. On openraft's word alone a deposed leader would answer a read.
//!
//! What must hold here: an answer counts for its own append, and for no other.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{
        Arc, Mutex, MutexGuard,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use tokio::{sync::watch, time::Instant};

use crate::{ids::RaftId, mistake, seam::Clock};

/// For so many milliseconds a lease that was found to hold is not looked at again. Followers wait far longer beyond it.
const TRUSTED_MS: u64 = 5;

/// When an append was sent. Later ones are greater.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Sent {
    /// In which its sender led.
    term: u64,
    /// How many reads had begun: the clock may say the same before one and after it.
    reads: u64,
    pub at: Instant,
    /// The same by the wall clock, which goes on while a machine is suspended.
    wall_ms: u64,
}

/// Of one group.
pub(crate) struct Answers {
    clock: Arc<dyn Clock>,
    /// When the lease was last found to hold, by the wall clock.
    leased_ms: AtomicU64,
    reads: AtomicU64,
    /// The last append at which each replica still followed this one.
    last: watch::Sender<BTreeMap<RaftId, Sent>>,
    /// The last append that each replica's node has turned away.
    refusals: Mutex<BTreeMap<RaftId, Sent>>,
    /// What was committed when each replica was last sent a [backlog](super::backlog).
    backlogs: Mutex<BTreeMap<RaftId, u64>>,
}

impl Answers {
    pub fn new(clock: Arc<dyn Clock>) -> Self {
        let (leased_ms, reads, last, refusals, backlogs) = Default::default();
        Self { clock, leased_ms, reads, last, refusals, backlogs }
    }

    /// For an append that is sent now.
    pub(super) fn sending(&self, term: u64) -> Sent {
        Sent { term, reads: self.reads.load(Ordering::Relaxed), at: Instant::now(), wall_ms: self.clock.now_ms() }
    }

    /// A replica has answered that append, and knew no later leader then.
    pub(super) fn answered(&self, by: RaftId, sent: Sent) {
        self.last.send_if_modified(|last| {
            let before = last.get(&by).copied();
            last.insert(by, before.map_or(sent, |before| before.max(sent)));
            // Only reads wait.
            before.is_none_or(|before| (before.term, before.reads) < (sent.term, sent.reads))
        });
    }

    /// A replica's node has turned that append away: the replica has halted, takes no more, or has lost its data and is
    /// another by now.
    pub(super) fn refused(&self, by: RaftId, sent: Sent) {
        self.refusals().insert(by, sent);
    }

    /// Whether that is the last that was heard of it, and `lately`. Heartbeats keep it fresh for as long as it is true.
    pub(super) fn refuses(&self, id: RaftId, lately: Duration) -> bool {
        let refusal = self.refusals().get(&id).copied().filter(|sent| sent.at.elapsed() <= lately);
        refusal > self.last.borrow().get(&id).copied()
    }

    fn refusals(&self) -> MutexGuard<'_, BTreeMap<RaftId, Sent>> {
        self.refusals.lock().expect("no code that holds this lock panics")
    }

    pub(super) fn sending_backlog(&self, to: RaftId, committed: u64) {
        self.backlogs().insert(to, committed);
    }

    /// The index with which a replica has all of its last backlog.
    pub(super) fn end_of_backlog(&self, id: RaftId) -> u64 {
        self.backlogs().get(&id).copied().unwrap_or(0)
    }

    fn backlogs(&self) -> MutexGuard<'_, BTreeMap<RaftId, u64>> {
        self.backlogs.lock().expect("no code that holds this lock panics")
    }

    /// A read begins. Its number, for [`confirmed`](Self::confirmed).
    pub(super) fn begin_read(&self) -> u64 {
        self.reads.fetch_add(1, Ordering::Relaxed) + 1
    }

    /// Returns when those are `enough` who have answered something that was sent in `term`, after the read began.
    pub(super) async fn confirmed(&self, read: u64, term: u64, enough: impl Fn(BTreeSet<RaftId>) -> bool) {
        let mut last = self.last.subscribe();
        while !enough(self.to(|sent| sent.term == term && sent.reads >= read)) {
            last.changed().await.expect("its sender is here");
        }
    }

    /// Whether those are `enough` who have answered something that was sent within the `lease`, by both clocks. While
    /// they are, this is cheap enough for every bet.
    pub(super) fn grant(&self, lease: Duration, enough: impl FnOnce(BTreeSet<RaftId>) -> bool) -> bool {
        let now_ms = self.clock.now_ms();
        if now_ms.abs_diff(self.leased_ms.load(Ordering::Relaxed)) <= TRUSTED_MS {
            return true;
        }
        let age = |sent: &Sent| match mistake!("lead.lease_outlasts_a_suspended_machine") {
            true => sent.at.elapsed(),
            false => sent.at.elapsed().max(Duration::from_millis(now_ms.saturating_sub(sent.wall_ms))),
        };
        let holds = enough(self.to(|sent| age(sent) <= lease));
        if holds {
            self.leased_ms.store(now_ms, Ordering::Relaxed);
        }
        holds
    }

    /// Whose last answer was to such an append.
    pub(super) fn to(&self, such: impl Fn(&Sent) -> bool) -> BTreeSet<RaftId> {
        self.last.borrow().iter().filter(|(_, sent)| such(sent)).map(|(id, _)| *id).collect()
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;

    use futures::FutureExt;

    use super::*;
    use crate::ids::NodeId;

    /// Says what it is set to.
    struct Dial(AtomicU64);

    impl Clock for Dial {
        fn now_ms(&self) -> u64 {
            self.0.load(Ordering::Relaxed)
        }

        fn monotonic_ns(&self) -> u64 {
            0
        }
    }

    impl Default for Answers {
        fn default() -> Self {
            Self::new(Arc::new(Dial(0.into())))
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_lease_is_over_when_either_clock_says_so_and_until_something_later_is_answered() {
        for (passed_ms, wall_ms, holds) in
            [(500, 9_500, true), (0, 9_501, false), (501, 1_000, false), (0, 1_000, true)]
        {
            let (dial, id) = (Arc::new(Dial(9_000.into())), RaftId::new(NodeId(2), 0));
            let answers = Answers::new(dial.clone());
            let granted = || answers.grant(Duration::from_millis(500), |who| !who.is_empty());
            answers.answered(id, answers.sending(1));
            assert!(granted());
            tokio::time::advance(Duration::from_millis(passed_ms)).await;
            dial.0.store(wall_ms, Ordering::Relaxed);
            assert_eq!([granted(), granted()], [holds; 2], "{passed_ms} ms later, at {wall_ms}");
            answers.answered(id, answers.sending(1));
            assert!(granted());
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_refusal_stands_until_something_later_is_answered_or_it_is_old() {
        let (answers, id, lately) = (Answers::default(), RaftId::new(NodeId(2), 0), Duration::from_secs(1));
        assert!(!answers.refuses(id, lately));
        answers.refused(id, answers.sending(2));
        answers.answered(id, answers.sending(1));
        assert!(answers.refuses(id, lately));
        answers.answered(id, answers.sending(3));
        assert!(!answers.refuses(id, lately));
        answers.refused(id, answers.sending(4));
        tokio::time::advance(lately * 2).await;
        assert!(!answers.refuses(id, lately), "its answers may come too late to be seen");
    }

    #[tokio::test(start_paused = true)]
    async fn a_read_is_confirmed_by_what_was_sent_after_it_began_and_in_its_term() {
        let answers = Answers::default();
        let id = |node| RaftId::new(NodeId(node), 0);
        let before = answers.sending(1);
        let read = answers.begin_read();
        let mut confirmed = pin!(answers.confirmed(read, 1, |who| !who.is_empty()));
        answers.answered(id(2), before);
        assert!(confirmed.as_mut().now_or_never().is_none(), "the clock has not moved, and it was sent before");
        answers.answered(id(3), answers.sending(3));
        assert!(confirmed.as_mut().now_or_never().is_none(), "another has led in between");
        answers.answered(id(2), answers.sending(1));
        answers.answered(id(2), before);
        assert!(confirmed.now_or_never().is_some());
    }
}
