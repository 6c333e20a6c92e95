//! Describes a command for the record of acts. A deed holds no secret and no personal name, since the journal keeps it.

use super::{guards::instant_withdrawal, new_payment};
use crate::domain::{
    acts::Deed,
    base::{OperatorCall, WalletCall},
    command::Command,
    listing::catalogue::MarketUpdate,
    rules::Rules,
    types::{AccountId, MarketId, MarketResult, Minor, Reference, RunnerId, decimals::Decimals},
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
