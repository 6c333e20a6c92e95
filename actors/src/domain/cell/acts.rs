//! Runs [attributed](Attributed) commands, and records them as acts.

use std::sync::Arc;

use stakehold_raft::machine::Stamp;

use super::{Cell, apply_context::ApplyContext, scrutiny::Scrutiny};
use crate::domain::{
    acts::{Act, ActKey, ActOutcome, Deed},
    command::{AdminCommand, Attributed, Command, Verdict},
    customers::restrictions::Direction,
    matches::{MatchAction, MatchCall, Scoreboard},
    payments::{Flow, NewPayment, PaymentCommand, PaymentId, PaymentStatus},
    records::Record,
    retries::references::Known,
    staff::Allowance,
    types::{
        AccountId, Actor, HOME, Minor, Reference, Refusal, Role,
        content::{ANY_CONTENT, content},
    },
};

impl Cell {
    pub(super) fn attributed(&mut self, ctx: &mut ApplyContext<'_>, given: Attributed) -> Result<Verdict, Refusal> {
        let deed = Deed::by_rules(&given.command, self.rules);
        let deed = deed.filter(|_| self.rules.admin).ok_or(Refusal::WrongState)?;
        if let Command::Admin(command) = &given.command {
            match **command {
                _ if !command.is_allowed(self.rules) => return Err(Refusal::WrongState),
                AdminCommand::FeedHeartbeat { timeout_ms, .. } => {
                    return self.feed_heartbeat(ctx.stamp, given.actor, timeout_ms);
                }
                AdminCommand::Claim(_) | AdminCommand::Allow(..) => {
                    return self.perform(ctx, given.actor, given.command);
                }
                _ => {}
            }
        }
        let scrutiny = self.scrutiny_of(ctx.stamp, given.actor, &given.command);
        let claim = scrutiny.and_then(|scrutiny| self.claim_for(given.actor, scrutiny, &given.command));
        let allowance = claim.and_then(|claim| self.admin.tallies.allowance(claim.staff, claim.act));
        // A retry gets the stored verdict, and is no further act.
        let is_new = deed.key().is_none_or(|key| self.lookup_call(key, ANY_CONTENT) == Known::New);
        let verdict = match is_new {
            true => self.run_or_propose(ctx, given, deed, scrutiny, allowance.unwrap_or_default()),
            false => self.dispatch(given.command, ctx),
        };
        if let Some(claim) = claim.filter(|_| allowance.is_some()) {
            let has_run = is_new && !matches!(verdict, Err(_) | Ok(Verdict::Forbidden | Verdict::ApprovalRequired(_)));
            self.report_claim(ctx, claim, has_run);
        }
        verdict
    }

    fn run_or_propose(
        &mut self,
        ctx: &mut ApplyContext<'_>,
        given: Attributed,
        mut deed: Deed,
        scrutiny: Option<Scrutiny>,
        allowance: Allowance,
    ) -> Result<Verdict, Refusal> {
        if self.has_lost_admin_role(&given) || self.relaxes_for_customer(&given) || approves_with_key(&given) {
            return Ok(Verdict::Forbidden);
        }
        if let Command::Admin(command) = &given.command
            && let AdminCommand::ReviewCase { case, .. } = **command
        {
            deed.account = self.cases.get(case).and_then(|case| case.finding.subject.account());
        }
        if let Command::Match { call, .. } = &given.command
            && let (MatchAction::Abandon { .. }, Some(known)) = (&call.action, self.matches.get(&call.event))
        {
            deed.detail +=
                &format!(": {}", Scoreboard { live: Some(known.board.live.unwrap_or_default()), ..known.board });
        }
        if let Command::Match { call, .. } = &given.command
            && let (MatchAction::Keep { .. }, Some(known)) = (&call.action, self.matches.get(&call.event))
        {
            deed.detail.extend(known.start.map(|start| format!(": start {start}")));
        }
        let is_bounded = self.rules.bounded_acts;
        let pending =
            self.admin.approvals.pending().find(|pending| self.is_retry(&pending.command, &given)).map(|it| it.id);
        let role = scrutiny.and_then(|scrutiny| self.approver_of(ctx.stamp, given.actor, scrutiny, allowance));
        if is_bounded && (pending.is_some() || role.is_some()) {
            self.run_urgent_part(ctx, &given);
        }
        match (pending, role) {
            (Some(pending), _) => return Ok(Verdict::ApprovalRequired(pending)),
            // In that format, its deed does not show the new names.
            (None, Some(_)) if !is_bounded && matches!(given.command, Command::UpdateMarket { .. }) => {
                return Ok(Verdict::Forbidden);
            }
            (None, Some(role)) => return self.propose(ctx, given, deed, role),
            (None, None) => {}
        }
        let event = if let Command::Match { call, .. } = &given.command { Some(call.event) } else { None };
        let verdict = self.perform(ctx, given.actor, given.command);
        if let Some(scrutiny) = scrutiny.filter(|_| verdict.is_ok()) {
            self.count_solo(ctx.stamp, given.actor, scrutiny);
        }
        if let Ok(Verdict::MarketCreated(market)) = verdict {
            deed.market = Some(market);
        }
        if let Some(key) = given.actor.service_key().filter(|_| verdict.is_ok())
            && let Some(event) = event.or_else(|| Some(self.market(deed.market?)?.definition().event))
        {
            self.note_feeder(key, event);
            self.rearm_feed(ctx.stamp, key);
        }
        // A customer's own commands are attributed only so that the policy applies to them.
        if !matches!(given.actor, Actor::Account(_)) {
            self.record_act(self.new_act(ctx.stamp, given.actor, given.reason, deed, (&verdict).into()));
        }
        verdict
    }

    /// Does what must not wait with the rest of a command: its goal takes effect, the prices that it replaces end, and the
    /// markets open that need no second person.
    fn run_urgent_part(&mut self, ctx: &mut ApplyContext<'_>, given: &Attributed) {
        match &given.command {
            Command::Match { call, .. } => match call.action {
                MatchAction::Score { report, .. } if report.live.is_some() && report != report.goal() => {
                    // Its own reference keeps a late retry from taking back a later goal.
                    let reference = Reference::new(&format!("goal-{:016x}", content(call))).expect("short and visible");
                    let call = MatchCall {
                        event: call.event,
                        action: MatchAction::Score { report: report.goal(), reference },
                    };
                    let command = Command::Match { call: Box::new(call), is_firm: false };
                    // A goal that contradicts a final score is refused, and keeps the match shut until the approval.
                    let _ = self.attributed(ctx, Attributed { command, ..given.clone() });
                }
                MatchAction::Open => {
                    let markets = self.markets_in(call.event).unwrap_or_default().iter().copied();
                    let others = Vec::from_iter(markets.filter(|id| !self.revealed.contains(id)));
                    let _ = self.open_all(ctx, &others);
                }
                _ => {}
            },
            Command::Sportsbook(command) => {
                let replaced = Vec::from_iter(self.new_prices(command).into_iter().map(|(id, _)| id));
                replaced.into_iter().for_each(|id| self.end_prices(id));
            }
            _ => {}
        }
    }

    /// A payment's retry carries another id.
    fn is_retry(&self, pending: &Command, Attributed { actor, command, .. }: &Attributed) -> bool {
        // These wait only when staff give them. A customer's own exclusion must not wait behind an equal proposal.
        if matches!(command, Command::Protect { .. } | Command::Sportsbook(_)) && !matches!(actor, Actor::Staff(_)) {
            return false;
        }
        if let (Command::Match { call: first, .. }, Command::Match { call: second, .. }) = (pending, command) {
            let is_bounded = self.rules.bounded_acts;
            let finals = |report: &Scoreboard| Scoreboard { live: report.live.filter(|_| !is_bounded), ..*report };
            match (&first.action, &second.action) {
                _ if is_bounded && !self.admin.binds(*actor) => return false,
                // A feed repeats a score under new references, and with each goal.
                (MatchAction::Score { report, .. }, MatchAction::Score { report: again, .. }) => {
                    return (first.event, finals(report)) == (second.event, finals(again))
                        && (first.may_pay() || report == again);
                }
                (MatchAction::Abandon { .. }, MatchAction::Abandon { .. }) => return first.event == second.event,
                _ => {}
            }
        }
        if instant_withdrawal(pending).is_some() {
            return instant_withdrawal(pending) == instant_withdrawal(command);
        }
        match new_payment(pending).zip(new_payment(command)) {
            Some((first, second)) => payment_of(pending) == payment_of(command) && first.reference == second.reference,
            None => pending == command,
        }
    }

    /// Gateways trust a session's roles for a lease. In that time, a dismissed admin must not appoint a successor.
    fn has_lost_admin_role(&self, given: &Attributed) -> bool {
        let (Actor::Staff(staff), Command::Admin(command)) = (given.actor, &given.command) else { return false };
        self.head.id == HOME && command.role() == Some(Role::Admin) && !self.roles_of(staff).has(Role::Admin)
    }

    /// Staff may only tighten an account's protection.
    fn relaxes_for_customer(&self, given: &Attributed) -> bool {
        let (Actor::Staff(_), &Command::Protect { account, change }) = (given.actor, &given.command) else {
            return false;
        };
        self.protections.is_relaxed_by(account, change)
    }

    /// Runs a command that needs no approval, or has it.
    pub(super) fn perform(
        &mut self,
        ctx: &mut ApplyContext<'_>,
        actor: Actor,
        command: Command,
    ) -> Result<Verdict, Refusal> {
        if self.approves_own_withdrawal(actor, &command) {
            return Err(Refusal::OwnProposal);
        }
        let withdrawal = new_payment(&command).filter(|call| call.flow == Flow::Withdrawal).map(|call| call.id);
        let payment = payment_of(&command).filter(|_| self.admin.binds(actor));
        let is_unpaid = matches!((actor, &command), (Actor::Account(_), Command::Withdraw { .. }));
        ctx.mandate.actor = Some(actor);
        let verdict = match command {
            Command::Admin(command) if let AdminCommand::ConfirmResult { market } = *command => {
                self.confirm_result(ctx, actor, market)?
            }
            Command::Admin(command) => self.administer(ctx, *command).map(|()| Verdict::Done)?,
            Command::Withdraw { account, amount, reference }
                if !matches!(actor, Actor::Account(_)) && self.is_lost_withdrawal(account, amount, &reference) =>
            {
                self.book_lost_withdrawal(ctx, account, amount, &reference)?
            }
            command => self.dispatch(command, ctx)?,
        };
        self.has_unpaid_withdrawals |= is_unpaid && self.rules.unpaid_withdrawals;
        if let Some((account, direction, amount)) = payment {
            self.admin.restrictions(account).count_payment(ctx.stamp, direction, amount);
        }
        if let Some(id) = withdrawal {
            self.note_requester(id, actor);
        }
        Ok(verdict)
    }

    fn note_requester(&mut self, id: PaymentId, actor: Actor) {
        if self.rules.oversight_safeguards && !matches!(actor, Actor::Account(_)) {
            let (requesters, payments) = (Arc::make_mut(&mut self.admin.requesters), &self.payments);
            requesters
                .retain(|number, _| payments.get(*number).is_some_and(|payment| payment.status().is_unfinished()));
            requesters.extend(payments.by_id(id).map(|payment| (payment.number, actor)));
        }
    }

    fn approves_own_withdrawal(&self, actor: Actor, command: &Command) -> bool {
        let Command::Payment(command) = command else { return false };
        let PaymentCommand::Review { payment, approves: true, .. } = **command else { return false };
        let is_staff = matches!(actor, Actor::Staff(_)) && self.rules.staff_safeguards;
        (self.admin.policy.four_eyes || is_staff)
            && self.admin.requesters.get(&payment).is_some_and(|requester| actor.stands_behind(*requester))
            && self.payments.get(payment).is_some_and(|payment| payment.status() == PaymentStatus::AwaitingApproval)
    }

    /// The next act, which involves no approval.
    pub(super) fn new_act(&self, at: Stamp, actor: Actor, reason: String, deed: Deed, outcome: ActOutcome) -> Act {
        let key = ActKey { at, cell: self.head.id, number: self.admin.acts.count() + 1 };
        Act { key, actor, reason, deed, outcome, approval: None, decider: None }
    }

    pub(super) fn record_act(&mut self, act: Act) {
        self.record(act.key.at, &Record::Act(Box::new(act.clone())));
        Arc::make_mut(&mut self.admin.acts).push(act);
    }
}

fn approves_with_key(given: &Attributed) -> bool {
    given.actor.service_key().is_some()
        && match &given.command {
            Command::Payment(command) => matches!(**command, PaymentCommand::Review { approves: true, .. }),
            Command::Admin(command) => matches!(**command, AdminCommand::ConfirmResult { .. }),
            _ => false,
        }
}

pub(super) fn payment_of(command: &Command) -> Option<(AccountId, Direction, Minor)> {
    match *command {
        Command::Deposit { account, amount, .. } => Some((account, Direction::Deposit, amount)),
        Command::Withdraw { account, amount, .. } => Some((account, Direction::Withdrawal, amount)),
        _ => new_payment(command).map(|call| match call.flow {
            Flow::Deposit => (call.id.account, Direction::Deposit, call.amount),
            Flow::Withdrawal => (call.id.account, Direction::Withdrawal, call.amount),
        }),
    }
}

pub(super) fn new_payment(command: &Command) -> Option<&NewPayment> {
    let Command::Payment(command) = command else { return None };
    if let PaymentCommand::Begin(call) | PaymentCommand::BeginWith(call, _) = &**command { Some(call) } else { None }
}

/// The call that was made, if the command is an instant withdrawal, whether or not staff then pay it.
pub(super) fn instant_withdrawal(command: &Command) -> Option<(AccountId, Minor, &Reference)> {
    match command {
        Command::Withdraw { account, amount, reference } => Some((*account, *amount, reference)),
        Command::Payment(command) => match &**command {
            PaymentCommand::BeginWith(call, handling) if handling.is_instant => {
                Some((call.id.account, call.amount, &call.reference))
            }
            _ => None,
        },
        _ => None,
    }
}
