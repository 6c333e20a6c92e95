//! Clients that disconnect mid-request. The node drops the request's future at an arbitrary point, while work already
//! started in cells and on other nodes continues. Most clients soon retry at the next node and learn the outcome; some
//! never do.

use stakehold_actors::api::ApiError;
use tokio::task::AbortHandle;

use super::{Attempt, Clients, Todo};
use crate::{cluster::watch::Watch, rng};

/// A client goes away within one of these, in virtual microseconds, after a node has his call: some while the node has
/// only begun, some while the cells decide, some in a bet delay.
const WITHIN_US: [u64; 4] = [3_000, 20_000, 200_000, 2_000_000];
/// Of a hundred clients that go away, those that never ask again. Operators do: others wait for what they said.
const FOR_GOOD: u64 = 20;

impl Clients {
    /// A try of a call reaches its node at `arrives`, and is given up at `until`. Perhaps the client is gone before.
    pub(super) fn may_hang_up(&mut self, attempt: u64, arrives: u64, until: u64) {
        let Some(Attempt { call, .. }) = self.attempts.get(&attempt) else { return };
        let choice = rng::of(self.choices, &[0x4A16, *call, self.calls[call].attempts]);
        let at = arrives + (choice >> 16) % WITHIN_US[(choice >> 8) as usize % WITHIN_US.len()];
        if choice % 100 < self.hang_ups && at < until {
            self.later(at, Todo::HangUp(attempt));
        }
    }

    /// A node has begun to serve this attempt, with this task.
    pub fn is_served(&mut self, attempt: u64, task: AbortHandle) {
        if let Some(attempt) = self.attempts.get_mut(&attempt) {
            attempt.served = Some(task);
        }
    }

    /// The client goes away, unless he has his answer.
    pub(super) fn hang_up(&mut self, now: u64, attempt: u64, watch: &Watch) {
        let Some(Attempt { call: id, node, served, .. }) = self.attempts.get(&attempt) else { return };
        if let Some(served) = served {
            served.abort();
        }
        let (id, node, call) = (*id, *node, &self.calls[id]);
        let choice = rng::of(self.choices, &[0x60E5, id, call.attempts]);
        let for_good = choice % 100 < FOR_GOOD && !call.planned.operator && !call.done;
        watch.note("hang-up", Some(node), &[id, u64::from(for_good)], || {
            let then = if for_good { "never asks again" } else { "will ask again" };
            format!("client {}: {then}", call.planned.client)
        });
        if for_good {
            self.attempts.remove(&attempt);
            self.never_hears(id, watch);
        } else {
            self.give_up(now, attempt);
        }
    }

    /// Nobody is told what becomes of the call.
    fn never_hears(&mut self, id: u64, watch: &Watch) {
        self.calls.get_mut(&id).expect("it was planned").done = true;
        self.open -= 1;
        // What is not told cannot be wrong.
        let untold = Err(ApiError::Unknown);
        let _ = watch.answers(|answers, books| answers.end(id, &untold, books));
        let _ = watch.reads(|reads, _| reads.end(id, &untold));
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use crate::{
        cluster::run,
        generate::{self, Kind, Scenario, Wish},
    };

    #[test]
    fn whoever_hangs_up_harms_nobody_and_is_told_later_what_came_of_it() {
        let wish = Wish {
            nodes: Some(3),
            cells: Some(2),
            until_ms: Some(6_000),
            faults: Some(vec![Kind::HangUp]),
            ..Wish::default()
        };
        let mut plan = generate::plan(Scenario::named("quiet-day").expect("it is one"), 1, &wish);
        plan.setup.hang_ups = 60;
        let (outcome, events) = run::kept(&plan);
        assert_eq!(outcome.violation, None);
        let calls = |kind: &str, for_good: Option<u64>| -> BTreeSet<u64> {
            let of_kind = events.iter().filter(|event| event.kind == kind);
            let chosen = of_kind.filter(|event| for_good.is_none_or(|for_good| event.numbers[1] == for_good));
            chosen.map(|event| event.numbers[0]).collect()
        };
        let (back, gone) = (calls("hang-up", Some(0)), calls("hang-up", Some(1)));
        assert!(back.len() > 20 && !gone.is_empty(), "{} come back, {} do not", back.len(), gone.len());
        let told = calls("answer", None);
        assert!(back.iter().all(|call| told.contains(call) || gone.contains(call)));
    }
}
