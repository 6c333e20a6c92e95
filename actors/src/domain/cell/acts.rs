//! Runs [attributed](Attributed) commands, and records them as acts.

use super::{context::Context, dispatch::done};
use crate::domain::{
    acts::Deed,
    base::Turn as _,
    command::{AdminCommand, Attributed, Command, Verdict},
    matches::{MatchAction, MatchCall, Scoreboard},
    oversight::{Review, approves_with_key, deed_of, new_payment, payment_of},
    retries::references::Known,
    staff::{Allowance, Scrutiny},
    state::Subjects,
    types::{
        Actor, Flow, Reference, Refusal,
        content::{ANY_CONTENT, content},
    },
};

impl Subjects {
    fn review<'a>(&'a self, turn: &'a Context<'_>) -> Review<'a> {
        Review { base: turn.base, approvals: turn.approvals, subjects: self }
    }

    pub(super) fn attributed(&mut self, turn: &mut Context<'_>, given: Attributed) -> Result<Verdict, Refusal> {
        let deed = deed_of(&given.command, turn.rules);
        let deed = deed.filter(|_| turn.rules.admin).ok_or(Refusal::WrongState)?;
        if let Command::Admin(command) = &given.command {
            match **command {
                _ if !command.is_allowed(turn.rules) => return Err(Refusal::WrongState),
                AdminCommand::FeedHeartbeat { timeout_ms, .. } => {
                    let Some(key) = given.actor.service_key() else { return Ok(Verdict::Forbidden) };
                    return self
                        .lifecycle
                        .feed_heartbeat(turn, key, timeout_ms)
                        .map(|expired_at| Verdict::Heartbeat { expired_at });
                }
                AdminCommand::Claim(_) | AdminCommand::Allow(..) => {
                    return self.perform(turn, given.actor, given.command);
                }
                _ => {}
            }
        }
        let scrutiny = self.review(turn).scrutiny_of(turn.now, given.actor, &given.command);
        let claim = scrutiny.and_then(|scrutiny| self.review(turn).claim_for(given.actor, scrutiny, &given.command));
        let allowance = claim.and_then(|claim| self.admin.tallies.allowance(claim.staff, claim.act));
        // A retry gets the stored verdict, and is no further act.
        let is_new = deed.key().is_none_or(|key| turn.verdicts.lookup_call(key, ANY_CONTENT) == Known::New);
        let verdict = match is_new {
            true => self.run_or_propose(turn, given, deed, scrutiny, allowance.unwrap_or_default()),
            false => self.dispatch(turn, given.command),
        };
        if let Some(claim) = claim.filter(|_| allowance.is_some()) {
            let has_run = is_new && !matches!(verdict, Err(_) | Ok(Verdict::Forbidden | Verdict::ApprovalRequired(_)));
            self.admin.report_claim(turn, claim, has_run);
        }
        verdict
    }

    fn run_or_propose(
        &mut self,
        turn: &mut Context<'_>,
        given: Attributed,
        mut deed: Deed,
        scrutiny: Option<Scrutiny>,
        allowance: Allowance,
    ) -> Result<Verdict, Refusal> {
        if self.review(turn).has_lost_admin_role(&given)
            || self.review(turn).relaxes_for_customer(&given)
            || approves_with_key(&given)
        {
            return Ok(Verdict::Forbidden);
        }
        if let Command::Admin(command) = &given.command
            && let AdminCommand::ReviewCase { case, .. } = **command
        {
            deed.account = self.customers.cases.get(case).and_then(|case| case.finding.subject.account());
        }
        if let Command::Match { call, .. } = &given.command
            && let (MatchAction::Abandon { .. }, Some(known)) = (&call.action, turn.matches.known.get(&call.event))
        {
            deed.detail +=
                &format!(": {}", Scoreboard { live: Some(known.board.live.unwrap_or_default()), ..known.board });
        }
        if let Command::Match { call, .. } = &given.command
            && let (MatchAction::Keep { .. }, Some(known)) = (&call.action, turn.matches.known.get(&call.event))
        {
            deed.detail.extend(known.start.map(|start| format!(": start {start}")));
        }
        let is_bounded = turn.rules.bounded_acts;
        let pending = turn
            .approvals
            .pending()
            .find(|pending| self.review(turn).is_retry(&pending.command, &given))
            .map(|it| it.id);
        let role =
            scrutiny.and_then(|scrutiny| self.review(turn).approver_of(turn.now, given.actor, scrutiny, allowance));
        if is_bounded && (pending.is_some() || role.is_some()) {
            self.run_urgent_part(turn, &given);
        }
        match (pending, role) {
            (Some(pending), _) => return Ok(Verdict::ApprovalRequired(pending)),
            // In that format, its deed does not show the new names.
            (None, Some(_)) if !is_bounded && matches!(given.command, Command::UpdateMarket { .. }) => {
                return Ok(Verdict::Forbidden);
            }
            (None, Some(role)) => return self.propose(turn, given, deed, role),
            (None, None) => {}
        }
        let event = if let Command::Match { call, .. } = &given.command { Some(call.event) } else { None };
        let verdict = self.perform(turn, given.actor, given.command);
        if let Some(scrutiny) = scrutiny.filter(|_| verdict.is_ok()) {
            self.admin.count_solo(turn, turn.now, given.actor, scrutiny);
        }
        if let Ok(Verdict::MarketCreated(market)) = verdict {
            deed.market = Some(market);
        }
        if let Some(key) = given.actor.service_key().filter(|_| verdict.is_ok())
            && let Some(event) = event.or_else(|| Some(turn.markets.get(deed.market?)?.definition().event))
        {
            self.lifecycle.note_feeder(key, event);
            self.lifecycle.rearm_feed(turn, key);
        }
        // A customer's own commands are attributed only so that the policy applies to them.
        if !matches!(given.actor, Actor::Account(_)) {
            turn.record_act(given.actor, given.reason, deed, (&verdict).into());
        }
        verdict
    }

    /// Does what must not wait with the rest of a command: its goal takes effect, the prices that it replaces end, and the
    /// markets open that need no second person.
    fn run_urgent_part(&mut self, turn: &mut Context<'_>, given: &Attributed) {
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
                    let _ = self.attributed(turn, Attributed { command, ..given.clone() });
                }
                MatchAction::Open => {
                    let markets = turn.markets.markets_in(call.event).unwrap_or_default().iter().copied();
                    let others = Vec::from_iter(markets.filter(|id| !self.lifecycle.revealed.contains(id)));
                    let _ = self.lifecycle.open_all(turn, &mut self.book, &others);
                }
                _ => {}
            },
            Command::Sportsbook(command) => {
                let replaced = Vec::from_iter(self.book.new_prices(turn, command).into_iter().map(|(id, _)| id));
                replaced.into_iter().for_each(|id| self.book.end_prices(id));
            }
            _ => {}
        }
    }

    /// Runs a command that needs no approval, or has it.
    pub(super) fn perform(
        &mut self,
        turn: &mut Context<'_>,
        actor: Actor,
        command: Command,
    ) -> Result<Verdict, Refusal> {
        if self.review(turn).approves_own_withdrawal(actor, &command) {
            return Err(Refusal::OwnProposal);
        }
        let withdrawal = new_payment(&command).filter(|call| call.flow == Flow::Withdrawal).map(|call| call.id);
        let payment = payment_of(&command).filter(|_| self.admin.binds(actor));
        let is_unpaid = matches!((actor, &command), (Actor::Account(_), Command::Withdraw { .. }));
        turn.mandate.actor = Some(actor);
        let verdict = match command {
            Command::Admin(command) if let AdminCommand::ConfirmResult { market } = *command => {
                self.lifecycle.confirm_result(turn, &mut self.book, actor, market).map(done)?
            }
            Command::Admin(command) => self.administer(turn, *command).map(done)?,
            Command::Withdraw { account, amount, reference }
                if !matches!(actor, Actor::Account(_))
                    && self.payments.is_lost_withdrawal(account, amount, &reference) =>
            {
                self.payments.book_lost_withdrawal(turn, account, amount, &reference).map(Verdict::Wallet)?
            }
            command => self.dispatch(turn, command)?,
        };
        self.payments.has_unpaid_withdrawals |= is_unpaid && turn.rules.unpaid_withdrawals;
        if let Some((account, direction, amount)) = payment {
            self.customers.restrict(account).count_payment(turn.now, direction, amount);
        }
        if let Some(id) = withdrawal {
            self.payments.note_requester(turn, id, actor);
        }
        Ok(verdict)
    }
}
