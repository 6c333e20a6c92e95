//! Carries out the plan's [acts](PlannedAct). An act waits for the newest format and for its market, and is then sent
//! through one node after another until it has an answer. At rest the operator approves what still waits.

mod tasks;

use std::sync::{
    Arc,
    atomic::{AtomicBool, Ordering::Relaxed},
};

use stakehold_actors::{
    api::ApiError,
    domain::{past::format, types::Actor},
};

use self::tasks::Task;
use super::Run;
use crate::plan::{Act, PlannedAct};

const RETRY_US: u64 = 500_000;
const TRIES_MAX: usize = 12;
const PATIENCE_MS: u64 = 3_000;

#[derive(Default)]
pub(super) struct Acts {
    open: Vec<Open>,
    /// Names the references.
    count: u64,
    /// By then the last try is over, in virtual microseconds.
    busy_until: u64,
}

struct Open {
    planned: PlannedAct,
    /// `None` until it is first sent, so that every try says the same.
    task: Option<Task>,
    tries: usize,
    next_us: u64,
    is_answered: Arc<AtomicBool>,
}

impl Acts {
    pub fn add(&mut self, planned: PlannedAct) {
        self.open.push(Open { planned, task: None, tries: 0, next_us: 0, is_answered: Arc::default() });
    }
}

impl Run {
    pub(super) fn tend_acts(&mut self) {
        if self.resting {
            self.acts.open.retain(|open| open.task.is_some());
            if self.acts.open.is_empty() && self.watch.books(|books| tasks::proposals(books).next().is_some()) {
                self.acts.add(PlannedAct {
                    node: 1,
                    by: Actor::Operator,
                    act: Act::Decide { approves: true, pick: 0 },
                });
            }
        }
        if self.acts.open.is_empty()
            || self.watch.books(|books| books.cells.all().any(|id| books.cell(id).format() < format::NEWEST))
        {
            return;
        }
        let mut open = std::mem::take(&mut self.acts.open);
        open.retain_mut(|open| !open.is_answered.load(Relaxed) && (self.now < open.next_us || self.try_act(open)));
        self.acts.open = open;
    }

    /// Returns whether the act stays open.
    fn try_act(&mut self, open: &mut Open) -> bool {
        if let Act::RecoverGroup { survivors } = &open.planned.act {
            self.recover_group(survivors);
            return false;
        }
        (open.tries, open.next_us) = (open.tries + 1, self.now + RETRY_US);
        if open.task.is_none() {
            self.acts.count += 1;
            open.task = self.watch.books(|books| Task::of(&open.planned, self.acts.count, &self.clients, books));
        }
        // Only a call waits for its market. Anything else has found nothing to do.
        let Some(task) = open.task.clone() else {
            return matches!(open.planned.act, Act::Call(_)) && open.tries < TRIES_MAX;
        };
        let members = &self.clients.members;
        let id = members[(usize::from(open.planned.node) + open.tries - 2) % members.len()];
        let life = self.nodes.get(&id).and_then(|node| node.life.as_ref());
        if let Some(life) = life.filter(|life| !life.paused && life.kernel().is_some()) {
            let good_until = life.clock_ms_at(self.now) + PATIENCE_MS;
            self.watch.note("act", Some(id), &[self.acts.count], || format!("{task:?}"));
            self.watch.books(|books| task.event(books)).into_iter().for_each(|event| self.clients.leave_out(event));
            if let Task::Call(_, request) = &task {
                self.clients.note_unanswered(self.now, request);
                self.note_request(0, request, good_until, PATIENCE_MS);
            }
            let is_answered = open.is_answered.clone();
            life.spawn(|exchange| async move {
                let is_open = matches!(
                    task.run(&exchange, good_until).await,
                    Err(ApiError::Busy { .. } | ApiError::Unavailable | ApiError::Unknown)
                );
                is_answered.fetch_or(!is_open, Relaxed);
            });
            self.acts.busy_until = self.now + PATIENCE_MS * 1_000;
        }
        open.tries < TRIES_MAX
    }

    /// A sentence while an act, a proposal or a result waits.
    pub(super) fn unfinished_act(&self) -> Option<String> {
        let waiting = self.watch.books(|books| {
            let proposal = tasks::proposals(books).next().map(|proposal| format!("{proposal:?} waits"));
            proposal.or_else(|| tasks::resting(books).next().map(|market| format!("the result of {market} rests")))
        });
        waiting.or_else(|| (self.now < self.acts.busy_until).then(|| "an act may be under way".into()))
    }
}
