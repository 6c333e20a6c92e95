//! Hands each command, message and deadline to the rule that it is for.

use crate::domain::lifecycle::Host as _;
use stakehold_raft::{CellId, machine::Stamp, reached};

use super::context::Context;
use crate::domain::{
    command::{Command, Message, Verdict},
    corrections::receive,
    customers::{cancel_everywhere, create_account, heartbeat, set_cap, set_discount},
    deadlines::Deadline,
    lifecycle::{
        begin_reconciliation, finalise, put_event, reconciliation_step, require_no_proposal, start, suspend,
        turn_in_play, update_market,
    },
    listing::options::{MarketOptions, NonRunners},
    market::Market,
    past::{adopt_rules, backfill, format},
    state::Subjects,
    types::{MarketId, Refusal},
    wallet::transfers::CollectLine,
};

impl Subjects {
    pub(super) fn dispatch(&mut self, turn: &mut Context<'_>, command: Command) -> Result<Verdict, Refusal> {
        match command {
            Command::CreateAccount { account, name } => create_account(turn, account, &name).map(done),
            Command::Deposit { account, amount, reference } => {
                self.payments.deposit(turn, &mut self.customers, account, amount, &reference).map(Verdict::Wallet)
            }
            Command::Withdraw { account, amount, reference } => self
                .payments
                .withdraw(turn, &mut self.customers, &self.admin, account, amount, &reference)
                .map(Verdict::Wallet),
            Command::SetCap { account, cap, reference } => set_cap(turn, account, cap, &reference).map(Verdict::Wallet),
            Command::SetDiscount { account, discount_bp, reference } => {
                set_discount(turn, account, discount_bp, &reference).map(Verdict::Wallet)
            }
            Command::Fund(fund) => turn.fund(&self.customers, fund),
            Command::Heartbeat { account, timeout_ms } => heartbeat(turn, account, timeout_ms).map(done),
            Command::CancelEverywhere { account } => cancel_everywhere(turn, account).map(done),
            Command::CreateMarket { definition, reference } => self
                .lifecycle
                .create_market(turn, *definition, &MarketOptions::default(), NonRunners::Uncovered, false, &reference)
                .map(Verdict::MarketCreated),
            Command::CreateMarketWith { definition, options, default_non_runners, reference } => self
                .lifecycle
                .create_market(turn, *definition, &options, default_non_runners, false, &reference)
                .map(Verdict::MarketCreated),
            Command::CreateFirmMarket { definition, options, default_non_runners, reference } => {
                turn.require_delay_rules()?;
                self.lifecycle
                    .create_market(turn, *definition, &options, default_non_runners, true, &reference)
                    .map(Verdict::MarketCreated)
            }
            Command::SetDelayRules { market, rules } => turn.set_delay_rules(market, rules).map(done),
            Command::PutEvent { event, reference } => put_event(turn, event, &reference).map(done),
            Command::UpdateMarket { market, update, reference } => {
                update_market(turn, &mut self.book, market, *update, &reference).map(done)
            }
            Command::Match { call, is_firm } => {
                self.lifecycle.match_call(turn, &mut self.book, &call, is_firm).map(done)
            }
            Command::Open { market } => self
                .lifecycle
                .require_may_open(turn, turn.proposals(), turn.now, market)
                .and_then(|()| self.lifecycle.open(turn, &mut self.book, market))
                .map(done),
            Command::Suspend { market } => suspend(turn, &mut self.book, market).map(done),
            Command::TurnInPlay { market, bet_delay_s } => self
                .lifecycle
                .require_undecided(turn, turn.proposals(), market)
                .and_then(|()| turn_in_play(turn, &mut self.book, market, bet_delay_s))
                .map(done),
            Command::Execute { instruction, admission } => turn.execute(&self.customers, &instruction, admission),
            Command::Cancel { account, market, which, reduction, in_funding } => {
                turn.cancel(account, market, which, reduction, in_funding)
            }
            Command::CancelAll { account, market } => turn.cancel_all(account, market),
            Command::SetPersistence { account, market, order, persistence } => {
                turn.set_persistence(account, market, order, persistence)
            }
            Command::RemoveRunner { market, runner, factor, reference } => {
                self.lifecycle.remove_runner(turn, &mut self.book, market, runner, factor, &reference).map(done)
            }
            Command::Settle { market, result, reference } => {
                self.lifecycle.settle(turn, &mut self.book, market, result, &reference).map(done)
            }
            Command::Resettle { market, result, reference } => {
                self.lifecycle.resettle(turn, &mut self.book, market, result, &reference).map(done)
            }
            Command::Finalise { market } => require_no_proposal(turn, turn.proposals(), market)
                .and_then(|()| finalise(turn, &mut self.book, market))
                .map(done),
            Command::Amend(call) => turn.amend(&call),
            Command::RenewHeartbeat { account, timeout_ms, nonce } => self
                .customers
                .renew_heartbeat(turn, account, timeout_ms, nonce)
                .map(|expired_at| Verdict::Heartbeat { expired_at }),
            Command::Reconcile { market } => {
                turn.require_catalogue().and(self.lifecycle.require_no_result(market))?;
                begin_reconciliation(turn, &mut self.book, market, Market::reconcile).map(done)
            }
            Command::Login(command) => self
                .customers
                .change_login(turn, *command, |staff| self.admin.staff.contains_key(&staff))
                .map(|outcome| outcome.map_or(Verdict::Forbidden, Verdict::Login)),
            Command::Payment(command) => self
                .payments
                .apply(turn, &mut self.customers, *command)
                .map(|receipt| receipt.map_or(Verdict::Done, Verdict::Wallet)),
            Command::By(attributed) => self.attributed(turn, *attributed),
            Command::Admin(_) => Err(Refusal::WrongState),
            Command::Decide(decision) => self.decide_approval(turn, *decision),
            Command::Protect { account, change } => self.customers.protect(turn, account, change).map(done),
            Command::OpenCase { actor, finding } => {
                self.customers.open_case(turn, actor, *finding).map(|case| Verdict::Case(Box::new(case)))
            }
            Command::Sportsbook(command) => self
                .book
                .apply(turn, &self.customers, *command)
                .map(|ticket| ticket.map_or(Verdict::Done, Verdict::Ticket)),
            Command::Marker { audit } => {
                self.start_audit(turn, audit);
                Ok(Verdict::Done)
            }
            Command::TrimJournal { before } => turn.trim_journal(before).map(done),
            Command::Correct(correction) => {
                self.corrections.correct(turn, &mut self.book, &mut self.lifecycle, &correction).map(done)
            }
            Command::Resting { .. } | Command::Tested { .. } if !turn.rules.results_rest => Err(Refusal::WrongState),
            Command::Resting { rest_s, command } => {
                turn.mandate.rest_s = Some(rest_s);
                self.dispatch(turn, *command)
            }
            Command::Tested { test, command }
                if turn
                    .approvals
                    .book_command(&command)
                    .is_some_and(|priced| self.book.is_outdated(turn, &test, priced)) =>
            {
                Err(Refusal::Busy)
            }
            Command::Tested { test, command } => {
                turn.mandate.conflicts = Some(test.conflicts);
                self.dispatch(turn, *command)
            }
            Command::Step => self.step_early(turn),
            Command::OpenLog { secret } => turn.open_log(secret).map(done),
            Command::Raise { format } => {
                self.raise(turn, format);
                Ok(Verdict::Done)
            }
        }
    }

    /// Acts on a deadline that has been removed from the table.
    pub(super) fn meet(&mut self, turn: &mut Context<'_>, due: Stamp, deadline: Deadline) {
        match deadline {
            Deadline::Start(market) => start(turn, &mut self.book, market),
            Deadline::Heartbeat(account) => self.customers.heartbeat_expired(turn, account, due),
            Deadline::Pending(market, key) => {
                reached!("pending.expired");
                turn.refuse_pending(market, key, Refusal::InsufficientFunds);
            }
            Deadline::Settlement(market) => turn.settlement_step(market),
            Deadline::Filing(market) => turn.base.archive_orders(turn.now, market),
            Deadline::Refusals(market, account) => turn.base.evict_refusals(turn.now, market, account),
            Deadline::Reconciliation(market) => reconciliation_step(turn, &mut self.book, market),
            Deadline::Seal(market) => turn.base.seal(turn.now, market),
            Deadline::FilingStep => turn.base.filing_step(turn.now),
            Deadline::Approval(approval) => self.approval_due(turn, approval),
            Deadline::Ticket(ticket) => self.book.ticket_due(turn, &self.customers, ticket),
            Deadline::TicketStep => self.book.ticket_step(turn),
            Deadline::Delay(market) => turn.end_delays(&self.customers, market),
            Deadline::Feed(key) => self.lifecycle.feed_expired(turn, &mut self.book, key),
            Deadline::Rest(market) => self.lifecycle.count_rest(turn, &mut self.book, market, due),
        }
    }

    pub(crate) fn receive(&mut self, turn: &mut Context<'_>, from: CellId, message: Message) {
        turn.record_arrival(from, &message);
        if let Some(format) = format::of_message(&message) {
            self.raise(turn, format);
        }
        match message {
            Message::Funded(funded) => turn.funded(&self.customers, from, funded),
            Message::Unpaid { funded, means } => turn.apply_funding(&self.customers, funded, Some(means)),
            Message::Credits { market, lines } => turn.credits(from, market, &lines),
            Message::Collect { market, lines } => self.collect(turn, from, market, &lines),
            Message::CancelAll { account, market } => turn.cancel_all_here(account, market),
            Message::Left { market, accounts } => turn.left(market, &accounts),
            Message::Marker { audit } => self.marker(turn, from, audit),
            Message::CancelTakenIn { account } => turn.cancel_admitted(account),
            Message::Policy(policy) => self.admin.learn_policy(turn, policy),
            Message::Standing { account, standing } => self.customers.learn_standing(turn, account, standing),
            Message::Barred { account, until } => self.customers.learn_bar(turn, account, until),
            Message::Unverified { account, is_stopped } => self.customers.people.stop(account, is_stopped),
            Message::Forget { key, account } => self.customers.forget(key, account),
            Message::Correction(message) => receive(turn, &mut self.book, *message),
            Message::Sportsbook(message) => self.book.receive(turn, from, *message),
            Message::Oversight(message) => self.oversee(turn, *message),
        }
    }

    /// Migrates the cell to `format`, if that is newer.
    ///
    /// # Panics
    /// If this node does not support the format. The replica must halt, since it cannot apply the entries that follow.
    pub(super) fn raise(&mut self, turn: &mut Context<'_>, format: u16) {
        reached!("format.raised", format > *turn.format);
        *turn.format = format.max(*turn.format);
        assert!(*turn.format <= turn.max_format, "{}", format::too_new(*turn.format, turn.max_format));
        let (before, rules) = (turn.rules, format::rules(*turn.format));
        backfill(turn.base, self, turn.now, rules);
        if rules.journal && !before.journal {
            self.open_journal(turn);
        }
        adopt_rules(turn, self, before);
    }

    /// Applies [`Message::Collect`].
    fn collect(
        &mut self,
        turn: &mut Context<'_>,
        from: stakehold_raft::CellId,
        market: MarketId,
        lines: &[CollectLine],
    ) {
        for line in lines {
            turn.charge_wallet(turn.transit_from(from), market, line);
            if !turn.debts.open.is_empty() && !turn.rules.corrections {
                // Only a market in that format leaves a debt, so every node knows the format.
                self.raise(turn, format::first_that(|rules| rules.corrections));
            }
        }
    }

    /// Takes the step that is due first. Filing comes last, because no customer waits for it.
    fn step_early(&mut self, turn: &mut Context<'_>) -> Result<Verdict, Refusal> {
        if !turn.rules.bounded_work {
            return Err(Refusal::WrongState);
        }
        let is_filing = |step| matches!(step, Deadline::Filing(_) | Deadline::FilingStep);
        if let Some((due, step)) = turn.deadlines.steps().min_by_key(|(_, step)| is_filing(*step)) {
            reached!("step.taken_early");
            turn.deadlines.clear(due, step);
            self.meet(turn, due, step);
        }
        Ok(Verdict::Done)
    }
}

pub(super) fn done((): ()) -> Verdict {
    Verdict::Done
}
