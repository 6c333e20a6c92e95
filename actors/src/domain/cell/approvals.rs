//! How a proposal begins and ends. [`scrutiny`](crate::domain::cell::scrutiny) says which commands need one.

use std::sync::Arc;

use stakehold_raft::machine::Stamp;

use super::{
    Cell,
    accounts::{self, deposit_content, withdrawal_content},
    acts::{instant_withdrawal, new_payment, payment_of},
    apply_context::ApplyContext,
    lifecycle::Call,
};
use crate::domain::{
    acts::{Act, ActOutcome, Deed},
    command::{Approval, Attributed, Command, Decision, Verdict},
    corrections::Fix,
    customers::{notices::Notice, restrictions::Direction},
    deadlines::Deadline,
    matches::{MatchAction, Scoreboard},
    oversight::{APPROVAL_MS, UNOPPOSED_MS},
    retries::references::{Known, Stored},
    types::{
        Actor, ApprovalId, EventId, MarketId, Refusal, Role,
        content::{ANY_CONTENT, content},
    },
};

impl Cell {
    pub(super) fn propose(
        &mut self,
        ctx: &mut ApplyContext<'_>,
        Attributed { actor, reason, command }: Attributed,
        deed: Deed,
        role: Role,
    ) -> Result<Verdict, Refusal> {
        if !self.admin.approvals.has_room_for(actor, role) {
            return Err(Refusal::TooManyApprovals);
        }
        let id = Arc::make_mut(&mut self.admin.approvals).next_id(self.head.id);
        let runs_unopposed = actor == Actor::Operator && deed.staff.is_some();
        let due = ctx.stamp.saturating_add(if runs_unopposed { UNOPPOSED_MS } else { APPROVAL_MS });
        self.head.deadlines.set(due, Deadline::Approval(id));
        let approval = Approval {
            id,
            proposer: actor,
            reason,
            command,
            deed,
            role,
            proposed: ctx.stamp,
            due,
            runs_unopposed,
            outcome: ActOutcome::Proposed,
            decider: None,
        };
        // Suspend the market, so that it takes no bets on a known result during the approval.
        if let Some(market) = approval.decided_market() {
            // A market that is inactive or closed refuses, and takes no bets anyway.
            let _ = self.suspend(ctx, market);
        }
        for (market, _) in self.news_of(&approval.command) {
            let _ = self.suspend(ctx, market);
        }
        if let Some((account, Direction::Withdrawal, amount)) = payment_of(&approval.command) {
            self.notify(ctx.stamp, account, Notice::Withdrawal(amount));
        }
        match &approval.command {
            Command::Match { call, .. }
                if !matches!(call.action, MatchAction::Open | MatchAction::SetCommission { .. }) =>
            {
                self.suspend_all(ctx, call.event)
            }
            Command::Correct(correction) if let Fix::VoidSpan { event, .. } = correction.fix => {
                self.suspend_all(ctx, event)
            }
            _ => {}
        }
        self.store_approval(ctx.stamp, approval, String::new());
        Ok(Verdict::ApprovalRequired(id))
    }

    /// Keeps a market from reopening or becoming final while its result, correction or non-runner waits.
    pub(super) fn require_no_proposal(&self, market: MarketId) -> Result<(), Refusal> {
        let waits = self.admin.approvals.pending().any(|approval| self.keeps_shut(approval, market));
        if waits { Err(Refusal::ApprovalPending) } else { Ok(()) }
    }

    fn keeps_shut(&self, approval: &Approval, market: MarketId) -> bool {
        approval.decided_market() == Some(market)
            || self.would_decide(&approval.command, market)
            || self.news_of(&approval.command).iter().any(|(related, _)| *related == market)
    }

    /// The markets whose outcome a proposed result or non-runner has told.
    fn told_by(&self, approval: &Approval) -> Vec<MarketId> {
        let event = match &approval.command {
            Command::Match { call, .. } => Some(call.event),
            Command::Settle { market, .. } | Command::RemoveRunner { market, .. } => {
                self.market(*market).map(|it| it.definition().event)
            }
            _ => None,
        };
        let markets = event.and_then(|event| self.markets_in(event).ok()).unwrap_or_default();
        markets.iter().copied().filter(|id| self.keeps_shut(approval, *id)).collect()
    }

    pub(super) fn decide_approval(&mut self, ctx: &mut ApplyContext<'_>, given: Decision) -> Result<Verdict, Refusal> {
        let Decision { approval: id, actor, roles, approves, reason } = given;
        let approval = self.admin.approvals.get(id).ok_or(Refusal::UnknownApproval)?;
        let has_role = match actor {
            _ if actor.service_key().is_some() => false,
            // Only the cell of the staff has such approvals, and its roles are current.
            Actor::Staff(staff) if approval.role == Role::Admin => self.roles_of(staff).has(Role::Admin),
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
            self.conclude(ctx, id, (!approves).then_some(ActOutcome::Rejected), Some(actor), reason);
        } else if approval.decider != Some(actor) || approves == (approval.outcome == ActOutcome::Rejected) {
            return Err(Refusal::ApprovalDecided);
        }
        let decided = self.admin.approvals.get(id).expect("the latest decisions are kept");
        Ok(Verdict::Decided(Box::new(decided.clone())))
    }

    pub(super) fn approval_due(&mut self, ctx: &mut ApplyContext<'_>, id: ApprovalId) {
        let runs = self.admin.approvals.get(id).is_some_and(|approval| approval.runs_unopposed);
        self.conclude(ctx, id, (!runs).then_some(ActOutcome::Expired), None, String::new());
    }

    /// Ends a pending approval. Without a `denial`, its command runs.
    fn conclude(
        &mut self,
        ctx: &mut ApplyContext<'_>,
        id: ApprovalId,
        denial: Option<ActOutcome>,
        decider: Option<Actor>,
        reason: String,
    ) {
        let Some(approval) = self.take_approval(id) else { return };
        let outcome = match denial {
            Some(denial) => {
                self.remember_denial(&approval);
                self.note_revealed(self.told_by(&approval));
                denial
            }
            None => {
                ctx.mandate.is_approved = self.rules.bounded_acts;
                (&self.perform(ctx, approval.proposer, approval.command.clone())).into()
            }
        };
        // The ticket may have waited to become final.
        if let Some(ticket) = approval.correction().and_then(|correction| correction.fix.ticket()) {
            self.review_tickets(ctx, &[ticket]);
        }
        self.store_approval(ctx.stamp, Approval { outcome, decider, ..approval }, reason);
    }

    /// After a restore, any pending command may already have run in the old cluster.
    pub(super) fn expire_approvals(&mut self, now: Stamp) {
        self.expire_where(now, |_| true);
    }

    /// A proposed score for a period whose score has just changed would now overwrite it, and an abandonment would pay by
    /// another score than its approver sees.
    pub(super) fn expire_scores(&mut self, now: Stamp, event: EventId, before: Scoreboard, after: Scoreboard) {
        self.expire_where(now, |approval| {
            let Command::Match { call, .. } = &approval.command else { return false };
            call.event == event
                && match call.action {
                    MatchAction::Score { report, .. } => {
                        report.half_time.is_some() && before.half_time != after.half_time
                            || report.full_time.is_some() && before.full_time != after.full_time
                    }
                    MatchAction::Abandon { .. } => before != after,
                    _ => false,
                }
        });
    }

    /// Its approver would keep the bets for another date than was proposed.
    pub(super) fn expire_keeping(&mut self, now: Stamp, event: EventId) {
        self.expire_where(now, |approval| {
            matches!(&approval.command, Command::Match { call, .. } if call.event == event && matches!(call.action, MatchAction::Keep { .. }))
        });
    }

    fn expire_where(&mut self, now: Stamp, is_due: impl Fn(&Approval) -> bool) {
        let due = self.admin.approvals.pending().filter(|approval| is_due(approval));
        for id in due.map(|approval| approval.id).collect::<Vec<_>>() {
            let approval = self.take_approval(id).expect("it was listed");
            self.store_approval(now, Approval { outcome: ActOutcome::Expired, ..approval }, String::new());
        }
    }

    fn take_approval(&mut self, id: ApprovalId) -> Option<Approval> {
        let approval = Arc::make_mut(&mut self.admin.approvals).take_pending(id)?;
        self.head.deadlines.clear(approval.due, Deadline::Approval(id));
        Some(approval)
    }

    /// Stores the approval, and records its state as an act. `reason` is the decider's.
    fn store_approval(&mut self, now: Stamp, approval: Approval, reason: String) {
        let act =
            self.new_act(now, approval.proposer, approval.reason.clone(), approval.deed.clone(), approval.outcome);
        let decider = approval.decider.map(|decider| (decider, reason));
        self.record_act(Act { approval: Some(approval.id), decider, ..act });
        Arc::make_mut(&mut self.admin.approvals).insert(approval);
    }

    /// A retry under the command's reference then learns the outcome, instead of proposing it again.
    fn remember_denial(&mut self, approval: &Approval) {
        let content = match &approval.command {
            Command::Deposit { amount, .. } => deposit_content(*amount),
            Command::Withdraw { amount, .. } => withdrawal_content(*amount),
            Command::Settle { market, result, .. } => content(&Call::Settle(*market, result)),
            Command::Resettle { market, result, .. } => content(&Call::Resettle(*market, result)),
            Command::RemoveRunner { market, runner, factor, .. } => content(&Call::Remove(*market, *runner, *factor)),
            Command::Match { call, .. } => content(&Call::Match(call)),
            Command::UpdateMarket { market, update, .. } => content(&Call::Update(*market, update)),
            Command::PutEvent { event, .. } => content(&Call::PutEvent(event)),
            Command::Correct(correction) => content(&Call::Correct(correction)),
            Command::SetDiscount { discount_bp, .. } => content(&accounts::Call::Discount(*discount_bp)),
            command => match new_payment(command) {
                Some(call) if instant_withdrawal(command).is_some() => withdrawal_content(call.amount),
                Some(call) => content(&accounts::Call::Pay(call.flow, call.amount)),
                None => return,
            },
        };
        if let Some(key) = approval.deed.key().filter(|key| self.lookup_call(*key, ANY_CONTENT) == Known::New) {
            self.remember_call(key, content, &Stored::Refused(Refusal::ApprovalRejected));
        }
    }

    pub fn approval(&self, id: ApprovalId) -> Option<&Approval> {
        self.admin.approvals.get(id)
    }

    pub fn pending_approvals(&self) -> u64 {
        self.admin.approvals.pending().len() as u64
    }
}
