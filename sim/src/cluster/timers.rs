//! Tracks when a node's timers are due, so that the driver can skip the node in a window with no timer and no input.
//! tokio does not expose its deadlines, so [`stakehold_raft::timer`] reports them.
//!
//! No timer may be missed. A dropped timer stays registered and costs one empty window.

use std::{cell::RefCell, collections::BTreeSet};

use tokio::time::Instant;

thread_local! {
    /// What the node that is being run has begun to wait for.
    static SET: RefCell<Vec<Instant>> = const { RefCell::new(Vec::new()) };
}

/// The node that is being run waits until then.
pub fn set(deadline: Instant) {
    SET.with_borrow_mut(|set| set.push(deadline));
}

/// Those of one life of a node.
#[derive(Debug, Default)]
pub struct Alarms(BTreeSet<Instant>);

impl Alarms {
    /// The node has just been run: what was [`set`] meanwhile is its own.
    pub fn collect(&mut self) {
        SET.with_borrow_mut(|set| self.0.extend(set.drain(..)));
    }

    pub fn is_any_due(&self, by: Instant) -> bool {
        self.0.first().is_some_and(|first| *first <= by)
    }

    /// All until then have gone off.
    pub fn forget(&mut self, until: Instant) {
        while self.is_any_due(until) {
            self.0.pop_first();
        }
    }
}

#[cfg(test)]
mod tests {
    use stakehold_raft::points;

    use crate::{
        cluster::run::Run,
        generate::{self, Scenario, Wish},
        trace::Trace,
    };

    #[test]
    fn a_timer_that_says_nothing_is_noticed() {
        let plan = generate::plan(Scenario::named("quiet-day").expect("it is one"), 1, &Wish::default());
        let mut run = Run::new(&plan, Trace::default());
        points::detach();
        while !run.step() {}
        let violation = run.finish().violation.expect("nodes would sleep through all of them");
        assert!(violation.message.contains("the simulator was not told"), "{violation}");
    }
}
