//! Four eyes: which commands wait for a second person, and how a proposal ends.

use std::sync::Arc;

use stakehold_raft::machine::Stamp;

use super::{
    Cell,
    accounts::{self, check_amount, deposit_content, withdrawal_content},
    acts::{new_payment, payment_of},
    apply_context::ApplyContext,
    lifecycle::Call,
};
use crate::domain::{
    command::{Command, Verdict},
    ordering::deadlines::Deadline,
    oversight::admin::{
        APPROVAL_MS, Act, ActOutcome, Actor, AdminCommand, Approval, ApprovalId, Attributed, Decision, Deed, Direction,
        Role, UNOPPOSED_MS,
    },
    retries::{
        content::{ANY_CONTENT, content},
        references::{Known, Stored},
    },
    types::{AccountId, MarketId, Minor, Refusal},
};

impl Cell {
    /// The role whose approval the command needs, if any.
    pub(super) fn approver_of(&self, now: Stamp, command: &Command) -> Option<Role> {
        let policy = Some(self.admin.policy).filter(|policy| policy.four_eyes)?;
        if let Some((account, direction, amount)) = payment_of(command) {
            return self.is_large_payment(now, account, direction, amount).then_some(Role::Payments);
        }
        match command {
            // Removing a runner voids its bets, and cannot be undone.
            Command::Settle { market, .. } | Command::RemoveRunner { market, .. } => {
                let at_stake = self.market(*market)?.summary().matched + self.ticket_risk_peak(*market);
                (at_stake > policy.market_threshold).then_some(Role::Trader)
            }
            Command::Resettle { market, .. } => self.market(*market).map(|_| Role::Trader),
            Command::Admin(command) => match **command {
                // Restricting an account must not wait.
                AdminCommand::SetStanding { account, standing } => {
                    command.role().filter(|_| self.admin.standing(account).is_relaxed_by(standing))
                }
                AdminCommand::ReviewCase { case, ref review } => command
                    .role()
                    .filter(|_| !review.confirms && self.cases.get(case).is_some_and(|case| case.holds(now))),
                _ => command.role(),
            },
            // Those that move money were decided above.
            Command::Deposit { .. } | Command::Withdraw { .. } | Command::Payment(_) => None,
            Command::CreateAccount { .. }
            | Command::SetCap { .. }
            | Command::SetDiscount { .. }
            | Command::Fund(_)
            | Command::Heartbeat { .. }
            | Command::RenewHeartbeat { .. }
            | Command::CancelEverywhere { .. }
            | Command::CreateMarket { .. }
            | Command::CreateMarketWith { .. }
            | Command::PutEvent { .. }
            | Command::UpdateMarket { .. }
            | Command::Open { .. }
            | Command::Suspend { .. }
            | Command::TurnInPlay { .. }
            | Command::Reconcile { .. }
            | Command::Finalise { .. }
            | Command::Execute { .. }
            | Command::Amend(_)
            | Command::Cancel { .. }
            | Command::CancelAll { .. }
            | Command::SetPersistence { .. }
            | Command::Marker { .. }
            | Command::Raise { .. }
            | Command::TrimJournal { .. }
            | Command::Login(_)
            | Command::By(_)
            | Command::Decide(_)
            | Command::Protect { .. }
            | Command::OpenCase { .. }
            | Command::OpenLog { .. }
            | Command::Sportsbook(_) => None,
        }
    }

    /// False for a payment that is certain to be refused, so that it takes no approver's time.
    fn is_large_payment(&self, now: Stamp, account: AccountId, direction: Direction, amount: Minor) -> bool {
        let Some(wallet) = self.wallets.get(account) else { return false };
        let is_possible = check_amount(amount).and(self.admin.check_payment(now, account, direction)).is_ok()
            && match direction {
                Direction::Deposit => self.check_deposit_limit(now, account, amount).is_ok(),
                Direction::Withdrawal => amount <= wallet.available() && self.check_holds(now, account, amount).is_ok(),
            };
        let earlier = self.admin.accounts.get(&account).map_or(Minor::ZERO, |paid| paid.paid_lately(now, direction));
        is_possible && earlier + amount > self.admin.policy.payment_threshold
    }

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
        // Suspend the market, so that it takes no bets on a known result during the approval.
        if let Some(market) = deed.market {
            // A market that is inactive or closed refuses, and takes no bets anyway.
            let _ = self.suspend(ctx, market);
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
        self.store_approval(ctx.stamp, approval, String::new());
        Ok(Verdict::ApprovalRequired(id))
    }

    /// Keeps a market from reopening or becoming final while its result, correction or non-runner waits.
    pub(super) fn require_no_proposal(&self, market: MarketId) -> Result<(), Refusal> {
        let waits = self.admin.approvals.pending().any(|approval| approval.deed.market == Some(market));
        if waits { Err(Refusal::ApprovalPending) } else { Ok(()) }
    }

    pub(super) fn decide_approval(&mut self, ctx: &mut ApplyContext<'_>, given: Decision) -> Result<Verdict, Refusal> {
        let Decision { approval: id, actor, roles, approves, reason } = given;
        let approval = self.admin.approvals.get(id).ok_or(Refusal::UnknownApproval)?;
        let has_role = match actor {
            // Only the cell of the staff has such approvals, and its roles are current.
            Actor::Staff(staff) if approval.role == Role::Admin => self.roles_of(staff).has(Role::Admin),
            Actor::Staff(_) => roles.has(approval.role),
            Actor::Operator | Actor::Account(_) => false,
        };
        let withdraws_own = !approves && actor == approval.proposer;
        let vetoes_own_case = !approves && approval.deed.staff.map(Actor::Staff) == Some(actor);
        if (!has_role || vetoes_own_case) && !withdraws_own {
            return Ok(Verdict::Forbidden);
        }
        if approves && actor == approval.proposer {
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
                denial
            }
            None => (&self.perform(ctx, approval.command.clone())).into(),
        };
        self.store_approval(ctx.stamp, Approval { outcome, decider, ..approval }, reason);
    }

    /// After a restore, any pending command may already have run in the old cluster.
    pub(super) fn expire_approvals(&mut self, now: Stamp) {
        for id in self.admin.approvals.pending().map(|approval| approval.id).collect::<Vec<_>>() {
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
            command => match new_payment(command) {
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
