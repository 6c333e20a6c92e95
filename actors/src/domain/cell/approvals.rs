//! How a proposal begins and ends. [`oversight`](crate::domain::oversight) says which commands need one.

use std::sync::Arc;

use super::context::Context;
use crate::domain::{
    acts::{Act, ActKey, ActOutcome, Deed},
    command::{APPROVAL_MS, Approval, Attributed, Decision, UNOPPOSED_MS, Verdict},
    customers::notices::Notice,
    deadlines::Deadline,
    lifecycle::{shut_for, told_by},
    oversight::{content_of, payment_of},
    records::Record,
    retries::references::{Known, Stored},
    state::Subjects,
    types::{Actor, ApprovalId, Flow, Refusal, Role, content::ANY_CONTENT},
};

impl Context<'_> {
    pub(super) fn expire_where(&mut self, is_due: impl Fn(&Approval) -> bool) {
        let due = self.approvals.pending().filter(|approval| is_due(approval));
        for id in due.map(|approval| approval.id).collect::<Vec<_>>() {
            let approval = self.take_approval(id).expect("it was listed");
            self.store_approval(Approval { outcome: ActOutcome::Expired, ..approval }, String::new());
        }
    }

    fn take_approval(&mut self, id: ApprovalId) -> Option<Approval> {
        let approval = Arc::make_mut(self.approvals).take_pending(id)?;
        self.deadlines.clear(approval.due, Deadline::Approval(id));
        Some(approval)
    }

    /// Stores the approval, and records its state as an act. `reason` is the decider's.
    fn store_approval(&mut self, approval: Approval, reason: String) {
        let act = self.next_act(approval.proposer, approval.reason.clone(), approval.deed.clone(), approval.outcome);
        let decider = approval.decider.map(|decider| (decider, reason));
        self.store_act(Act { approval: Some(approval.id), decider, ..act });
        Arc::make_mut(self.approvals).insert(approval);
    }

    /// A retry under the command's reference then learns the outcome, instead of proposing it again.
    fn remember_denial(&mut self, approval: &Approval) {
        let Some(content) = content_of(&approval.command) else { return };
        if let Some(key) = approval.deed.key().filter(|key| self.verdicts.lookup_call(*key, ANY_CONTENT) == Known::New)
        {
            self.remember_call(key, content, &Stored::Refused(Refusal::ApprovalRejected));
        }
    }

    /// It involves no approval.
    pub(super) fn next_act(&self, actor: Actor, reason: String, deed: Deed, outcome: ActOutcome) -> Act {
        let key = ActKey { at: self.now, cell: self.id, number: self.acts.count() + 1 };
        Act { key, actor, reason, deed, outcome, approval: None, decider: None }
    }

    pub(super) fn store_act(&mut self, act: Act) {
        self.record(&Record::Act(Box::new(act.clone())));
        Arc::make_mut(&mut self.acts).push(act);
    }
}

impl Subjects {
    pub(super) fn propose(
        &mut self,
        turn: &mut Context<'_>,
        Attributed { actor, reason, command }: Attributed,
        deed: Deed,
        role: Role,
    ) -> Result<Verdict, Refusal> {
        if !turn.approvals.has_room_for(actor, role) {
            return Err(Refusal::TooManyApprovals);
        }
        let id = Arc::make_mut(turn.approvals).next_id(turn.base.id);
        let runs_unopposed = actor == Actor::Operator && deed.staff.is_some();
        let due = turn.now.saturating_add(if runs_unopposed { UNOPPOSED_MS } else { APPROVAL_MS });
        turn.deadlines.set(due, Deadline::Approval(id));
        let approval = Approval {
            id,
            proposer: actor,
            reason,
            command,
            deed,
            role,
            proposed: turn.now,
            due,
            runs_unopposed,
            outcome: ActOutcome::Proposed,
            decider: None,
        };
        shut_for(turn, &mut self.book, approval.proposal());
        if let Some((account, Flow::Withdrawal, amount)) = payment_of(&approval.command) {
            self.customers.notify(turn, turn.now, account, Notice::Withdrawal(amount));
        }
        turn.store_approval(approval, String::new());
        Ok(Verdict::ApprovalRequired(id))
    }

    pub(super) fn decide_approval(&mut self, turn: &mut Context<'_>, given: Decision) -> Result<Verdict, Refusal> {
        let Decision { approval: id, actor, roles, approves, reason } = given;
        let approval = turn.approvals.get(id).ok_or(Refusal::UnknownApproval)?;
        let has_role = match actor {
            _ if actor.service_key().is_some() => false,
            // Only the cell of the staff has such approvals, and its roles are current.
            Actor::Staff(staff) if approval.role == Role::Admin => {
                self.admin.roles_of(turn, &self.customers, staff).has(Role::Admin)
            }
            Actor::Staff(_) => roles.has(approval.role),
            Actor::Operator => self.admin.safeguards.binds_staff && !self.admin.policy.four_eyes,
            Actor::Account(_) => false,
        };
        let withdraws_own = !approves && actor.stands_behind(approval.proposer);
        let vetoes_own_case = !approves && approval.deed.staff.map(Actor::Staff) == Some(actor);
        if (!has_role || vetoes_own_case) && !withdraws_own {
            return Ok(Verdict::Forbidden);
        }
        if approves && actor != Actor::Operator && actor.stands_behind(approval.proposer) {
            return Err(Refusal::OwnProposal);
        }
        if approval.is_pending() {
            self.conclude(turn, id, (!approves).then_some(ActOutcome::Rejected), Some(actor), reason);
        } else if approval.decider != Some(actor) || approves == (approval.outcome == ActOutcome::Rejected) {
            return Err(Refusal::ApprovalDecided);
        }
        let decided = turn.approvals.get(id).expect("the latest decisions are kept");
        Ok(Verdict::Decided(Box::new(decided.clone())))
    }

    pub(super) fn approval_due(&mut self, turn: &mut Context<'_>, id: ApprovalId) {
        let runs = turn.approvals.get(id).is_some_and(|approval| approval.runs_unopposed);
        self.conclude(turn, id, (!runs).then_some(ActOutcome::Expired), None, String::new());
    }

    /// Ends a pending approval. Without a `denial`, its command runs.
    fn conclude(
        &mut self,
        turn: &mut Context<'_>,
        id: ApprovalId,
        denial: Option<ActOutcome>,
        decider: Option<Actor>,
        reason: String,
    ) {
        let Some(approval) = turn.take_approval(id) else { return };
        let outcome = match denial {
            Some(denial) => {
                turn.remember_denial(&approval);
                let told = told_by(turn, approval.proposal());
                self.lifecycle.note_revealed(turn, told);
                denial
            }
            None => {
                turn.mandate.is_approved = turn.rules.bounded_acts;
                (&self.perform(turn, approval.proposer, approval.command.clone())).into()
            }
        };
        // The ticket may have waited to become final.
        if let Some(ticket) = approval.correction().and_then(|correction| correction.fix.ticket()) {
            self.book.review_tickets(turn, &[ticket]);
        }
        turn.store_approval(Approval { outcome, decider, ..approval }, reason);
    }
}
