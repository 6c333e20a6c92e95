//! Hands each command, message and deadline to the rule that it is for.

use stakehold_raft::{CellId, machine::Stamp, reached};

use super::context::Context;
use crate::domain::{
    command::{Command, Message, Verdict},
    corrections,
    customers::{self, accounts},
    deadlines::Deadline,
    lifecycle::{self, Host as _},
    listing::options::{MarketOptions, NonRunners},
    market::Market,
    past,
    state::Subjects,
    types::{MarketId, Refusal},
    wallet::transfers::CollectLine,
};

impl Subjects {
    pub(super) fn dispatch(&mut self, turn: &mut Context<'_>, command: Command) -> Result<Verdict, Refusal> {
        let Self { customers, admin, payments, book, lifecycle, corrections } = self;
        match command {
            Command::CreateAccount { account, name } => accounts::create_account(turn, account, &name).map(done),
            Command::Deposit { account, amount, reference } => {
                payments.deposit(turn, customers, account, amount, &reference).map(Verdict::Wallet)
            }
            Command::Withdraw { account, amount, reference } => {
                payments.withdraw(turn, customers, admin, account, amount, &reference).map(Verdict::Wallet)
            }
            Command::SetCap { account, cap, reference } => {
                accounts::set_cap(turn, account, cap, &reference).map(Verdict::Wallet)
            }
            Command::SetDiscount { account, discount_bp, reference } => {
                accounts::set_discount(turn, account, discount_bp, &reference).map(Verdict::Wallet)
            }
            Command::Fund(fund) => turn.fund(customers, fund),
            Command::FundAll(funds) => turn.fund_all(customers, funds),
            Command::Heartbeat { account, timeout_ms } => customers::heartbeat(turn, account, timeout_ms).map(done),
            Command::CancelEverywhere { account } => customers::cancel_everywhere(turn, account).map(done),
            Command::CreateMarket { definition, reference } => lifecycle
                .create_market(turn, *definition, &MarketOptions::default(), NonRunners::Uncovered, false, &reference)
                .map(Verdict::MarketCreated),
            Command::CreateMarketWith { definition, options, default_non_runners, reference } => lifecycle
                .create_market(turn, *definition, &options, default_non_runners, false, &reference)
                .map(Verdict::MarketCreated),
            Command::CreateFirmMarket { definition, options, default_non_runners, reference } => {
                turn.require_delay_rules()?;
                lifecycle
                    .create_market(turn, *definition, &options, default_non_runners, true, &reference)
                    .map(Verdict::MarketCreated)
            }
            Command::SetDelayRules { market, rules } => turn.set_delay_rules(market, rules).map(done),
            Command::PutEvent { event, reference } => lifecycle::put_event(turn, event, &reference).map(done),
            Command::UpdateMarket { market, update, reference } => {
                lifecycle::update_market(turn, book, market, *update, &reference).map(done)
            }
            Command::Match { call, is_firm } => lifecycle.match_call(turn, book, &call, is_firm).map(done),
            Command::Open { market } => lifecycle
                .require_may_open(turn, turn.proposals(), turn.now, market)
                .and_then(|()| lifecycle.open(turn, book, market))
                .map(done),
            Command::Suspend { market } => lifecycle::suspend(turn, book, market).map(done),
            Command::TurnInPlay { market, bet_delay_s } => lifecycle
                .require_undecided(turn, turn.proposals(), market)
                .and_then(|()| lifecycle::turn_in_play(turn, book, market, bet_delay_s))
                .map(done),
            Command::Execute { instruction, admission } => turn.execute(customers, &instruction, admission),
            Command::Cancel { account, market, which, reduction, in_funding } => {
                turn.cancel(account, market, which, reduction, in_funding)
            }
            Command::CancelAll { account, market } => turn.cancel_all(account, market),
            Command::SetPersistence { account, market, order, persistence } => {
                turn.set_persistence(account, market, order, persistence)
            }
            Command::RemoveRunner { market, runner, factor, reference } => {
                lifecycle.remove_runner(turn, book, market, runner, factor, &reference).map(done)
            }
            Command::Settle { market, result, reference } => {
                lifecycle.settle(turn, book, market, result, &reference).map(done)
            }
            Command::Resettle { market, result, reference } => {
                lifecycle.resettle(turn, book, market, result, &reference).map(done)
            }
            Command::Finalise { market } => lifecycle::require_no_proposal(turn, turn.proposals(), market)
                .and_then(|()| lifecycle::finalise(turn, book, market))
                .map(done),
            Command::Amend(call) => turn.amend(&call),
            Command::RenewHeartbeat { account, timeout_ms, nonce } => customers
                .renew_heartbeat(turn, account, timeout_ms, nonce)
                .map(|expired_at| Verdict::Heartbeat { expired_at }),
            Command::Reconcile { market } => {
                turn.require_catalogue().and(lifecycle.require_no_result(market))?;
                lifecycle::begin_reconciliation(turn, book, market, Market::reconcile).map(done)
            }
            Command::Login(command) => customers
                .change_login(turn, *command, |staff| admin.staff.contains_key(&staff))
                .map(|outcome| outcome.map_or(Verdict::Forbidden, Verdict::Login)),
            Command::Payment(command) => {
                payments.apply(turn, customers, *command).map(|receipt| receipt.map_or(Verdict::Done, Verdict::Wallet))
            }
            Command::By(attributed) => self.attributed(turn, *attributed),
            Command::Admin(_) => Err(Refusal::WrongState),
            Command::Decide(decision) => self.decide_approval(turn, *decision),
            Command::Protect { account, change } => customers.protect(turn, account, change).map(done),
            Command::OpenCase { actor, finding } => {
                customers.open_case(turn, actor, *finding).map(|case| Verdict::Case(Box::new(case)))
            }
            Command::Sportsbook(command) => {
                book.apply(turn, customers, *command).map(|ticket| ticket.map_or(Verdict::Done, Verdict::Ticket))
            }
            Command::Marker { audit } => {
                self.start_audit(turn, audit);
                Ok(Verdict::Done)
            }
            Command::TrimJournal { before } => turn.trim_journal(before).map(done),
            Command::Correct(correction) => corrections.correct(turn, book, lifecycle, &correction).map(done),
            Command::Resting { .. } | Command::Tested { .. } if !turn.rules.results_rest => Err(Refusal::WrongState),
            Command::Resting { rest_s, command } => {
                turn.mandate.rest_s = Some(rest_s);
                self.dispatch(turn, *command)
            }
            Command::Tested { test, command }
                if turn
                    .approvals
                    .book_command(&command)
                    .is_some_and(|priced| book.is_outdated(turn, &test, priced)) =>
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
                past::raise(turn, self, format);
                Ok(Verdict::Done)
            }
        }
    }

    /// Acts on a deadline that has been removed from the table.
    pub(super) fn meet(&mut self, turn: &mut Context<'_>, due: Stamp, deadline: Deadline) {
        let Self { customers, book, lifecycle, .. } = self;
        match deadline {
            Deadline::Start(market) => lifecycle::start(turn, book, market),
            Deadline::Heartbeat(account) => customers.heartbeat_expired(turn, account, due),
            Deadline::Pending(market, key) => {
                reached!("pending.expired");
                turn.refuse_pending(market, key, Refusal::InsufficientFunds);
            }
            Deadline::Settlement(market) => turn.settlement_step(market),
            Deadline::Filing(market) => turn.base.archive_orders(turn.now, market),
            Deadline::Refusals(market, account) => turn.base.evict_refusals(turn.now, market, account),
            Deadline::Reconciliation(market) => lifecycle::reconciliation_step(turn, book, market),
            Deadline::Seal(market) => turn.base.seal(turn.now, market),
            Deadline::FilingStep => turn.base.filing_step(turn.now),
            Deadline::Approval(approval) => self.approval_due(turn, approval),
            Deadline::Ticket(ticket) => book.ticket_due(turn, customers, ticket),
            Deadline::TicketStep => book.ticket_step(turn),
            Deadline::Delay(market) => turn.end_delays(customers, market),
            Deadline::Feed(key) => lifecycle.feed_expired(turn, book, key),
            Deadline::Rest(market) => lifecycle.count_rest(turn, book, market, due),
        }
    }

    pub(super) fn receive(&mut self, turn: &mut Context<'_>, from: CellId, message: Message) {
        turn.record_arrival(from, &message);
        past::follow_sender(turn, self, &message);
        let Self { customers, admin, book, .. } = self;
        match message {
            Message::Funded(funded) => turn.funded(customers, from, funded),
            Message::FundedAll { funds, discount_bp } => {
                turn.funded_all(customers, turn.transit_from(from), funds, discount_bp);
            }
            Message::Unpaid { funded, means } => turn.apply_funding(customers, funded, Some(means)),
            Message::Credits { market, lines } => turn.credits(from, market, &lines),
            Message::Collect { market, lines } => self.collect(turn, from, market, &lines),
            Message::CancelAll { account, market } => turn.cancel_all_here(account, market),
            Message::Left { market, accounts } => turn.left(market, &accounts),
            Message::Marker { audit } => self.marker(turn, from, audit),
            Message::CancelTakenIn { account } => turn.cancel_admitted(account),
            Message::Policy(policy) => admin.learn_policy(turn, policy),
            Message::Standing { account, standing } => customers.learn_standing(turn, account, standing),
            Message::Barred { account, until } => customers.learn_bar(turn, account, until),
            Message::Unverified { account, is_stopped } => customers.people.stop(account, is_stopped),
            Message::Forget { key, account } => customers.forget(key, account),
            Message::Correction(message) => corrections::receive(turn, book, *message),
            Message::Sportsbook(message) => book.receive(turn, from, *message),
            Message::Oversight(message) => self.oversee(turn, *message),
        }
    }

    /// Applies [`Message::Collect`].
    fn collect(&mut self, turn: &mut Context<'_>, from: CellId, market: MarketId, lines: &[CollectLine]) {
        for line in lines {
            turn.charge_wallet(turn.transit_from(from), market, line);
            past::follow_debts(turn, self);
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
