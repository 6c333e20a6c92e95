//! Schedules the steps of long jobs: settlement, the review of tickets and filing.
//!
//! Each step has a deadline, so a job ends however busy the node is. A leader with time to spare takes steps sooner.

use stakehold_raft::reached;

use super::{Cell, apply_context::ApplyContext};
use crate::domain::{
    command::Verdict,
    deadlines::{Deadline, STEP_PAUSE_MS},
    types::Refusal,
};

impl Cell {
    pub(super) fn schedule_step(&mut self, ctx: &ApplyContext<'_>, step: Deadline) {
        if !self.rules.bounded_work {
            self.head.deadlines.set(self.next_step(ctx), step);
        } else if self.head.deadlines.steps().all(|(_, pending)| pending != step) {
            self.head.deadlines.set(ctx.stamp.saturating_add(STEP_PAUSE_MS), step);
        }
    }

    /// Whether [`Command::Step`](crate::domain::command::Command::Step) would do anything.
    pub fn has_steps(&self) -> bool {
        self.rules.bounded_work && self.head.deadlines.steps().next().is_some()
    }

    /// Takes the step that is due first. Filing comes last, because no customer waits for it.
    pub(super) fn step_early(&mut self, ctx: &mut ApplyContext<'_>) -> Result<Verdict, Refusal> {
        if !self.rules.bounded_work {
            return Err(Refusal::WrongState);
        }
        let is_filing = |step| matches!(step, Deadline::Filing(_) | Deadline::FilingStep);
        if let Some((due, step)) = self.head.deadlines.steps().min_by_key(|(_, step)| is_filing(*step)) {
            reached!("step.taken_early");
            self.head.deadlines.clear(due, step);
            self.meet(ctx, due, step);
        }
        Ok(Verdict::Done)
    }
}
