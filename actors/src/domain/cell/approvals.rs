//! Four eyes: which commands wait for a second person, and how a proposal ends.

use std::sync::Arc;

use stakehold_raft::machine::Stamp;

use super::{
    Cell,
    accounts::{self, check_amount, deposit_content, withdrawal_content},
    acts::{instant_withdrawal, new_payment, payment_of},
    apply_context::ApplyContext,
    lifecycle::Call,
};
use crate::domain::{
    command::{Command, Verdict},
    format,
    listing::catalogue::MarketUpdate,
    market::Market,
    matches::{MatchAction, MatchCall, Scoreboard},
    ordering::deadlines::Deadline,
    oversight::{
        admin::{
            APPROVAL_MS, Act, ActOutcome, Actor, AdminCommand, Allowance, Approval, ApprovalId, Attributed, Decision,
            Deed, Direction, Movement, Policy, Role, StaffId, UNOPPOSED_MS,
        },
        notices::Notice,
        person::Identity,
        protection::ProtectionChange::{Exclude, TimeOut},
    },
    retries::{
        content::{ANY_CONTENT, content},
        references::{Known, Stored},
    },
    sportsbook::{BookCommand, Offer},
    types::{AccountId, EventId, MarketId, Minor, Refusal},
};

/// When a command needs a second person.
#[derive(Clone, Copy)]
pub(super) enum Scrutiny {
    Always(Role),
    /// Above the payment threshold.
    Payment(AccountId, Direction, Minor),
    /// Above the market threshold.
    Market(MarketId, Minor),
}

impl Cell {
    /// The role whose approval the command needs, if any.
    pub(super) fn approver_of(&self, now: Stamp, actor: Actor, scrutiny: Scrutiny, given: Allowance) -> Option<Role> {
        let solo = |movement| {
            let here = self.supervised_staff(actor).map(|staff| self.admin.solo.before(now, staff, movement));
            here.unwrap_or_default() + given.elsewhere
        };
        let Policy { payment_threshold, market_threshold, .. } = self.admin.policy;
        match scrutiny {
            Scrutiny::Always(role) => Some(role),
            Scrutiny::Payment(account, direction, amount) => {
                let total = self.payment_total(now, account, direction, amount, solo(Movement::Payment(direction)))?;
                (total > given.threshold.unwrap_or(payment_threshold)).then_some(Role::Payments)
            }
            Scrutiny::Market(market, amount) => {
                let total = solo(Movement::Market(market)) + amount;
                (total > given.threshold.unwrap_or(market_threshold)).then_some(Role::Trader)
            }
        }
    }

    /// Counts a command that has run without approval.
    pub(super) fn count_solo(&mut self, now: Stamp, actor: Actor, scrutiny: Scrutiny) {
        if let Some((staff, (movement, amount))) = self.supervised_staff(actor).zip(scrutiny.movement()) {
            Arc::make_mut(&mut self.admin.solo).count(now, staff, movement, amount);
        }
    }

    /// Some rules do not bind the operator's token, which can bet for any account.
    fn supervised_staff(&self, actor: Actor) -> Option<StaffId> {
        let Actor::Staff(staff) = actor else { return None };
        (self.format >= format::OVERSIGHT_SAFEGUARDS).then_some(staff)
    }

    /// `None` if the policy lets the command run in any case.
    pub(super) fn scrutiny_of(&self, now: Stamp, actor: Actor, command: &Command) -> Option<Scrutiny> {
        if !self.admin.binds(actor) {
            return None;
        }
        if let Some((account, direction, amount)) = payment_of(command) {
            return Some(Scrutiny::Payment(account, direction, amount));
        }
        let is_staff = self.supervised_staff(actor).is_some();
        match command {
            // Removing a runner voids its bets, and cannot be undone.
            Command::Settle { market, .. } | Command::RemoveRunner { market, .. } => self.at_stake_in(*market),
            Command::Resettle { market, .. } => self.market(*market).map(|_| Scrutiny::Always(Role::Trader)),
            // One that is certain to be refused takes no approver's time.
            Command::Correct(correction) => {
                self.check_correction(correction).ok().map(|_| Scrutiny::Always(Role::Risk))
            }
            // With swapped names, an honest person would settle on the wrong runner.
            Command::UpdateMarket { market, update, .. } if is_staff && renames(self.market(*market)?, update) => {
                self.at_stake_in(*market)
            }
            Command::Match { call, .. } => self.scrutiny_of_match(call),
            Command::Sportsbook(command) if is_staff => self.scrutiny_of_book(actor, command),
            Command::SetDiscount { account, discount_bp, .. } if is_staff => {
                (*discount_bp > self.wallets.get(*account)?.discount_bp).then_some(Scrutiny::Always(Role::Payments))
            }
            // These cannot be shortened.
            Command::Protect { account, change: change @ (TimeOut { .. } | Exclude { .. }) } if is_staff => {
                self.wallets.get(*account).and(change.validate().ok()).map(|()| Scrutiny::Always(Role::Risk))
            }
            Command::Admin(command) => match **command {
                // Restricting an account or revoking a key must not wait.
                AdminCommand::SetStanding { account, standing } => {
                    command.role().filter(|_| self.admin.standing(account).is_relaxed_by(standing))
                }
                AdminCommand::ReviewCase { case, ref review } => command
                    .role()
                    .filter(|_| !review.confirms && self.cases.get(case).is_some_and(|case| case.holds(now))),
                AdminCommand::RevokeServiceKey { .. } | AdminCommand::SetIdentity { check: Some(_), .. } => None,
                AdminCommand::SetIdentity { account, .. } => {
                    command.role().filter(|_| self.admin.people.identity(account) == Identity::Rejected)
                }
                _ => command.role(),
            }
            .map(Scrutiny::Always),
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
            | Command::CreateFirmMarket { .. }
            | Command::SetDelayRules { .. }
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
            | Command::Step
            | Command::Login(_)
            | Command::By(_)
            | Command::Decide(_)
            | Command::Protect { .. }
            | Command::OpenCase { .. }
            | Command::OpenLog { .. }
            | Command::Sportsbook(_) => None,
        }
    }

    fn at_stake_in(&self, id: MarketId) -> Option<Scrutiny> {
        self.amount_at_stake(id).map(|amount| Scrutiny::Market(id, amount))
    }

    fn amount_at_stake(&self, id: MarketId) -> Option<Minor> {
        let market = self.market(id)?;
        let bets =
            if self.format >= format::OVERSIGHT_SAFEGUARDS { market.at_stake() } else { market.summary().matched };
        Some(bets + self.ticket_risk_peak(id))
    }

    /// The markets that one call settles count together, under the first of them.
    fn scrutiny_of_match(&self, call: &MatchCall) -> Option<Scrutiny> {
        let ruling = self.ruling(call).ok()?;
        if ruling.is_correction {
            return Some(Scrutiny::Always(Role::Trader));
        }
        let markets: Vec<MarketId> = ruling.results.iter().map(|(id, _)| *id).chain(ruling.affected).collect();
        Some(Scrutiny::Market(*markets.first()?, markets.iter().filter_map(|id| self.amount_at_stake(*id)).sum()))
    }

    /// A trader's prices can give an accomplice all that the offer's limits allow, even with a true result.
    fn scrutiny_of_book(&self, actor: Actor, command: &BookCommand) -> Option<Scrutiny> {
        let within_limits = |market, offer: &Offer| {
            offer.validate().ok()?;
            let winners = self.market(market)?.most_winners();
            Some(Scrutiny::Market(market, Minor((offer.singles_limit + offer.multiples_limit).0 * winners)))
        };
        match command {
            BookCommand::SetOffer { market, offer } => within_limits(*market, offer.as_ref()?),
            // The old odds would stay on offer during the wait.
            BookCommand::SetOdds { .. } if actor.service_key().is_some() => None,
            BookCommand::SetOdds { market, .. } => within_limits(*market, &self.offer(*market)?.offer?),
            BookCommand::SetTerms(new) => {
                let old = self.house_terms();
                (new.bankroll > old.bankroll || new.max_return > old.max_return).then_some(Scrutiny::Always(Role::Risk))
            }
            BookCommand::Place(_) | BookCommand::Hold(_) | BookCommand::Confirm(_) => None,
        }
    }

    /// What counts against the threshold. `None` for a payment that is certain to be refused, so that it takes no
    /// approver's time. `solo` is what the actor has paid alone.
    fn payment_total(
        &self,
        now: Stamp,
        account: AccountId,
        direction: Direction,
        amount: Minor,
        solo: Minor,
    ) -> Option<Minor> {
        let wallet = self.wallets.get(account)?;
        let is_possible = check_amount(amount).and(self.admin.check_payment(now, account, direction)).is_ok()
            && match direction {
                Direction::Deposit => self.check_deposit_limit(now, account, amount).is_ok(),
                Direction::Withdrawal => {
                    amount <= wallet.available() && self.check_holds(now, account, amount, false).is_ok()
                }
            };
        let earlier = self.admin.accounts.get(&account).map_or(Minor::ZERO, |paid| paid.paid_lately(now, direction));
        is_possible.then(|| earlier.max(solo) + amount)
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
        if let Command::Match { call, .. } = &approval.command {
            self.suspend_all(ctx, call.event);
        }
        self.store_approval(ctx.stamp, approval, String::new());
        Ok(Verdict::ApprovalRequired(id))
    }

    /// Keeps a market from reopening or becoming final while its result, correction or non-runner waits.
    pub(super) fn require_no_proposal(&self, market: MarketId) -> Result<(), Refusal> {
        let waits = self.admin.approvals.pending().any(|approval| {
            approval.decided_market() == Some(market)
                || self.would_decide(&approval.command, market)
                || self.news_of(&approval.command).iter().any(|(related, _)| *related == market)
        });
        if waits { Err(Refusal::ApprovalPending) } else { Ok(()) }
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
                denial
            }
            None => (&self.perform(ctx, approval.proposer, approval.command.clone())).into(),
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

    /// A proposed score for a period whose score has just changed would now overwrite it.
    pub(super) fn expire_scores(&mut self, now: Stamp, event: EventId, before: Scoreboard, after: Scoreboard) {
        self.expire_where(now, |approval| {
            let Command::Match { call, .. } = &approval.command else { return false };
            let MatchAction::Score { report, .. } = call.action else { return false };
            call.event == event
                && (report.half_time.is_some() && before.half_time != after.half_time
                    || report.full_time.is_some() && before.full_time != after.full_time)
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

fn renames(market: &Market, update: &MarketUpdate) -> bool {
    let old = market.definition();
    let runners = old.runners.iter().map(|runner| (&runner.name, update.runner_names.get(&runner.id)));
    let mut names = runners.chain([(&old.name, update.name.as_ref()), (&old.event_name, update.event_name.as_ref())]);
    names.any(|(old, new)| new.is_some_and(|new| new != old))
}
