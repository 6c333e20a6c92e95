//! Each command as an act: its description, the hash under which a rejection is stored, and the most that it can move.
//!
//! A deed holds no secret and no personal name, since the journal keeps it.

use stakehold_raft::machine::Stamp;

use super::{
    Review,
    guards::instant_withdrawal,
    new_payment, payment_of,
    scrutiny::{ALWAYS_TRADER, hastens},
};
use crate::domain::{
    acts::Deed,
    base::{OperatorCall, WalletCall},
    command::Command,
    corrections::check_correction,
    customers::protection::ProtectionChange::{Exclude, TimeOut},
    lifecycle::{amount_at_stake, require_no_proposal},
    listing::catalogue::MarketUpdate,
    market::Market,
    rules::Rules,
    staff::{Scrutiny, supervised_staff},
    types::{
        AccountId, Actor, MarketId, MarketResult, MarketStatus, Minor, Reference, Role, RunnerId, decimals::Decimals,
    },
    wallet::check_amount,
};

/// `None` if the command is not an administrative one. A cell does not know the currency's decimals.
pub fn deed_of(command: &Command, rules: &Rules) -> Option<Deed> {
    let money: fn(&Minor) -> String = match rules.payment_safeguards {
        true => |amount| format!("{} minor units", amount.0),
        false => |amount| Decimals::TWO.format(amount.0),
    };
    let wallet = |action, account: &AccountId, amount, reference: &Reference| Deed {
        amount,
        ..Deed::new(action).for_account(*account).under(reference)
    };
    let on = |action, market: &MarketId| Deed { market: Some(*market), ..Deed::new(action) };
    let is_detailed = rules.bounded_acts;
    Some(match command {
        Command::CreateAccount { account, .. } => Deed::new("create_account").for_account(*account),
        Command::Deposit { account, amount, reference } => wallet("deposit", account, Some(*amount), reference),
        Command::Withdraw { account, amount, reference } => wallet("withdraw", account, Some(*amount), reference),
        Command::SetCap { account, cap, reference } => wallet("set_cap", account, *cap, reference),
        Command::SetDiscount { account, discount_bp, reference } => {
            wallet("set_discount", account, None, reference).with(format!("{discount_bp} basis points"))
        }
        Command::CreateMarket { definition, reference }
        | Command::CreateMarketWith { definition, reference, .. }
        | Command::CreateFirmMarket { definition, reference, .. } => {
            Deed::new("create_market").under(reference).with(format!("event {}", definition.event))
        }
        Command::PutEvent { event, reference } => {
            let name = if is_detailed { format!(": {}", event.name) } else { String::new() };
            Deed::new("put_event").under(reference).with(format!("event {}{name}", event.event))
        }
        Command::UpdateMarket { market, update, reference } => on("update_market", market)
            .under(reference)
            .with(if is_detailed { describe_update(update) } else { String::new() }),
        Command::SetDelayRules { market, rules } => on("set_delay_rules", market)
            .with(format!("firm: {}, fill-or-kill in play: {}", rules.firm, rules.fill_or_kill)),
        Command::Open { market } => on("open", market),
        Command::Suspend { market } => on("suspend", market),
        Command::TurnInPlay { market, bet_delay_s } => on("in_play", market).with(format!("bet delay {bet_delay_s} s")),
        Command::Reconcile { market } => on("reconcile", market),
        Command::RemoveRunner { market, runner, factor, reference } => {
            let factor = format!("{}.{:03} %", factor / 1_000, factor % 1_000);
            on("remove_runner", market).under(reference).with(format!("runner {runner}, factor {factor}"))
        }
        Command::Settle { market, result, reference } => on("settle", market).under(reference).with(describe(result)),
        Command::Resettle { market, result, reference } => {
            on("resettle", market).under(reference).with(describe(result))
        }
        Command::Finalise { market } => on("finalise", market),
        Command::Match { call, .. } => call.deed(),
        Command::Correct(correction) => correction.deed(),
        Command::Admin(command) => command.deed(money),
        Command::Payment(command) => command.deed()?,
        Command::Protect { account, change } => change.deed().for_account(*account),
        Command::Sportsbook(command) => command.deed(money, is_detailed)?,
        Command::Fund(_)
        | Command::FundAll(_)
        | Command::Heartbeat { .. }
        | Command::RenewHeartbeat { .. }
        | Command::CancelEverywhere { .. }
        | Command::Execute { .. }
        | Command::Cancel { .. }
        | Command::CancelAll { .. }
        | Command::SetPersistence { .. }
        | Command::Amend(_)
        | Command::Marker { .. }
        | Command::Raise { .. }
        | Command::TrimJournal { .. }
        | Command::Step
        | Command::OpenLog { .. }
        | Command::Login(_)
        | Command::By(_)
        | Command::Resting { .. }
        | Command::Tested { .. }
        | Command::OpenCase { .. }
        | Command::Decide(_) => return None,
    })
}

/// The hash under which the command's reference would store its verdict, if it has one.
pub(crate) fn content_of(command: &Command) -> Option<u64> {
    Some(match command {
        Command::Deposit { amount, .. } => WalletCall::Deposit(*amount).content(),
        Command::Withdraw { amount, .. } => WalletCall::Withdraw(*amount).content(),
        Command::SetDiscount { discount_bp, .. } => WalletCall::Discount(*discount_bp).content(),
        Command::Settle { market, result, .. } => OperatorCall::Settle.content(&(market, result)),
        Command::Resettle { market, result, .. } => OperatorCall::Resettle.content(&(market, result)),
        Command::RemoveRunner { market, runner, factor, .. } => OperatorCall::Remove.content(&(market, runner, factor)),
        Command::Match { call, .. } => OperatorCall::Match.content(call),
        Command::UpdateMarket { market, update, .. } => OperatorCall::Update.content(&(market, update)),
        Command::PutEvent { event, .. } => OperatorCall::PutEvent.content(event),
        Command::Correct(correction) => OperatorCall::Correct.content(correction),
        command => match new_payment(command)? {
            call if instant_withdrawal(command).is_some() => WalletCall::Withdraw(call.amount).content(),
            call => WalletCall::Pay(call.flow, call.amount).content(),
        },
    })
}

impl Review<'_> {
    /// `None` if the policy lets the command run in any case. One that is certain to be refused takes no approver's time.
    ///
    /// No match here has a default arm, so every new act must state what it can move.
    pub(crate) fn scrutiny_of(&self, now: Stamp, actor: Actor, command: &Command) -> Option<Scrutiny> {
        if !self.subjects.admin.binds(actor) {
            return None;
        }
        let is_staff = supervised_staff(self.base, actor).is_some();
        let is_bounded = is_staff && self.base.rules.bounded_acts;
        let exposing =
            |id: &MarketId, exposes: &dyn Fn(&Market) -> bool| self.exposing(&[*id], exposes).filter(|_| is_bounded);
        match command {
            // The second person who approves a withdrawal, and the provider, move what has been counted here.
            Command::Deposit { .. } | Command::Withdraw { .. } | Command::Payment(_) => {
                // An amount that will be refused must not count against the actor's other acts meanwhile.
                let (account, direction, amount) = payment_of(command)?;
                check_amount(amount).ok().map(|_| Scrutiny::Payment(account, direction, amount))
            }
            Command::Settle { market, result, .. } | Command::Resettle { market, result, .. }
                if let Some(pending) = self.subjects.lifecycle.pending.get(market) =>
            {
                (self.base.markets.get(*market)?.first_result(result.clone()).ok()? != pending.result)
                    .then_some(ALWAYS_TRADER)
            }
            // Removing a runner voids its bets, and cannot be undone.
            Command::Settle { market, .. } | Command::RemoveRunner { market, .. } => {
                Some(Scrutiny::Market(*market, amount_at_stake(self.base, &self.subjects.book, *market)?))
            }
            Command::Resettle { market, .. } => self.base.markets.get(*market).map(|_| ALWAYS_TRADER),
            // It ends the time in which a wrong result can be corrected.
            Command::Finalise { market } => {
                let market = self.base.markets.get(*market).filter(|_| is_bounded)?;
                let is_possible = market.settlement() > 0 && !market.finalised();
                (is_possible && require_no_proposal(self.base, self.approvals, market.id()).is_ok())
                    .then_some(ALWAYS_TRADER)
            }
            Command::Correct(correction) => {
                check_correction(self.base, &self.subjects.book, correction).ok().map(|_| Scrutiny::Always(Role::Risk))
            }
            Command::UpdateMarket { market, update, .. } => {
                self.scrutiny_of_update(self.base.markets.get(*market).filter(|_| is_staff)?, update, is_bounded)
            }
            Command::PutEvent { event, .. } => self.scrutiny_of_name(event).filter(|_| is_bounded),
            Command::Open { market } => exposing(market, &|market| self.reopens_revealed(now, market)),
            Command::TurnInPlay { market, bet_delay_s } => {
                exposing(market, &|market| hastens(now, market, Some(*bet_delay_s)))
            }
            Command::Reconcile { market } => exposing(market, &|market| hastens(now, market, None)),
            // It cannot be undone in play, so it also exposes all the money that comes later.
            Command::SetDelayRules { market, rules }
                if !rules.firm && self.base.markets.get(*market)?.delay_rules().firm =>
            {
                let market = self.base.markets.get(*market).filter(|_| is_bounded)?;
                (!market.in_play() && market.status() != MarketStatus::Closed).then_some(ALWAYS_TRADER)
            }
            Command::SetDelayRules { market, rules } => {
                exposing(market, &|market| rules.fill_or_kill && !market.delay_rules().fill_or_kill)
            }
            Command::Match { call, .. } => self.scrutiny_of_match(now, call, is_bounded),
            Command::Sportsbook(command) => self.scrutiny_of_book(actor, command, is_bounded).filter(|_| is_staff),
            // A lower commission applies to all of the account's future winnings.
            Command::SetDiscount { account, discount_bp, .. } => (is_staff
                && *discount_bp > self.base.wallets.get(*account)?.discount_bp)
                .then_some(Scrutiny::Always(Role::Payments)),
            // These two cannot be shortened, and staff can only tighten the others.
            Command::Protect { account, change } => {
                let is_lasting =
                    is_staff && matches!(change, TimeOut { .. } | Exclude { .. }) && change.validate().is_ok();
                self.base.wallets.get(*account).filter(|_| is_lasting).map(|_| Scrutiny::Always(Role::Risk))
            }
            Command::Admin(command) => command.role().filter(|_| self.needs_second(now, command)).map(Scrutiny::Always),
            // Nothing is at stake yet, and customers see a market's terms before they bet.
            Command::CreateAccount { .. }
            | Command::CreateMarket { .. }
            | Command::CreateMarketWith { .. }
            | Command::CreateFirmMarket { .. } => None,
            // These only stop or limit betting, and can be undone.
            Command::Suspend { .. } | Command::SetCap { .. } => None,
            // These are not acts.
            Command::Fund(_)
            | Command::FundAll(_)
            | Command::Heartbeat { .. }
            | Command::RenewHeartbeat { .. }
            | Command::CancelEverywhere { .. }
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
            | Command::Resting { .. }
            | Command::Tested { .. }
            | Command::Decide(_)
            | Command::OpenCase { .. }
            | Command::OpenLog { .. } => None,
        }
    }
}

fn describe_update(MarketUpdate { name, event_name, runner_names, start, .. }: &MarketUpdate) -> String {
    let names = [("name", name), ("event", event_name)]
        .into_iter()
        .filter_map(|(what, new)| Some(format!("{what}: {}", new.as_ref()?)));
    let runners = runner_names.iter().map(|(runner, name)| format!("runner {runner}: {name}"));
    let start = start.map(|start| start.map_or_else(|| "no start".into(), |start| format!("start {start}")));
    Vec::from_iter(names.chain(runners).chain(start)).join(", ")
}

fn describe(result: &MarketResult) -> String {
    let fractions = match result {
        MarketResult::Void => return "void".into(),
        MarketResult::Score(score) => return format!("score: {score}"),
        MarketResult::Fractions(fractions) => fractions,
        MarketResult::FinishingOrder(order) => {
            let position = |tied: &Vec<RunnerId>| tied.iter().map(RunnerId::to_string).collect::<Vec<_>>().join("=");
            return format!("order: {}", order.iter().map(position).collect::<Vec<_>>().join(", "));
        }
    };
    let winners = fractions.iter().filter(|(_, share)| share.numerator > 0).map(|(runner, share)| {
        if share.numerator == share.denominator {
            runner.to_string()
        } else {
            format!("{runner} ({}/{})", share.numerator, share.denominator)
        }
    });
    format!("winners: {}", winners.collect::<Vec<_>>().join(", "))
}
