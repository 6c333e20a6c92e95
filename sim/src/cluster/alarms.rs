//! When the timers of a node are due. tokio does not tell, so the timers do ([`stakehold_raft::timer`]); through a
//! window in which none is due and nothing arrives, the node need not be run.
//!
//! What must hold here: no timer is missed. One that was dropped is still waited for, and costs an empty window.

use std::{cell::RefCell, collections::BTreeMap};

use tokio::time::Instant;

thread_local! {
    /// What the node that is being run has begun to wait for.
    static SET: RefCell<Vec<Instant>> = const { RefCell::new(Vec::new()) };
}

/// The node that is being run waits until then.
pub fn set(deadline: Instant) {
    SET.with_borrow_mut(|set| set.push(deadline));
}

/// Milliseconds that are kept together, a bit each: a busy node has timers for nearly all of the next few thousand.
const SPAN: u64 = u64::BITS as u64;

/// Those of one life of a node. As tokio's, they go by whole milliseconds since it began, and round up.
#[derive(Debug)]
pub struct Alarms {
    began: Instant,
    /// No span is empty.
    spans: BTreeMap<u64, u64>,
}

impl Alarms {
    pub fn new(began: Instant) -> Self {
        Self { began, spans: BTreeMap::new() }
    }

    /// The node has just been run: what was [`set`] meanwhile is its own.
    pub fn collect(&mut self) {
        SET.with_borrow_mut(|set| {
            for deadline in set.drain(..) {
                let ms = self.ms(deadline);
                *self.spans.entry(ms / SPAN).or_default() |= 1 << (ms % SPAN);
            }
        });
    }

    pub fn is_any_due(&self, by: Instant) -> bool {
        let first = self.spans.first_key_value().map(|(span, due)| span * SPAN + u64::from(due.trailing_zeros()));
        first.is_some_and(|first| first <= self.ms(by))
    }

    /// All until then have gone off.
    pub fn forget(&mut self, until: Instant) {
        while self.is_any_due(until)
            && let Some(mut span) = self.spans.first_entry()
        {
            *span.get_mut() ^= 1 << span.get().trailing_zeros();
            if *span.get() == 0 {
                span.remove();
            }
        }
    }

    fn ms(&self, at: Instant) -> u64 {
        let since = at.saturating_duration_since(self.began);
        since.as_secs().saturating_mul(1_000).saturating_add(since.subsec_nanos().div_ceil(1_000_000).into())
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use stakehold_raft::points;

    use super::*;
    use crate::{
        cluster::run::Run,
        generate::{self, Scenario, Wish},
        trace::Trace,
    };

    #[test]
    fn each_is_due_once_at_the_end_of_its_millisecond() {
        let began = Instant::now();
        let mut alarms = Alarms::new(began);
        for us in [200_000, 0, 63_000, 63_001, 64_000, 1, 86_400_000_000] {
            set(began + Duration::from_micros(us));
        }
        alarms.collect();
        let went_off = (0..300).filter(|ms| {
            let now = began + Duration::from_millis(*ms);
            let is_due = alarms.is_any_due(now);
            alarms.forget(now);
            is_due
        });
        assert_eq!(went_off.collect::<Vec<_>>(), [0, 1, 63, 64, 200]);
    }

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
