//! Describes a command for the record of acts. A deed holds no secret and no personal name, since the journal keeps it.

use crate::domain::{
    acts::Deed,
    command::{AdminCommand, Command},
    corrections::{Correction, Fix},
    customers::{
        login::{Holder, LoginAction},
        protection::ProtectionChange,
    },
    listing::catalogue::MarketUpdate,
    matches::{MatchAction, MatchCall},
    payments::{Flow, Handling, PaymentCommand, StaffStep},
    reads::corrections::Bets,
    retries::references::Key,
    rules::Rules,
    sportsbook::{BookCommand, HouseTerms, OddsSource},
    staff::{PAYOUT_REST_S, Policy, Safeguards},
    types::{AccountId, MarketId, MarketResult, Minor, Reference, RunnerId, StaffId, decimals::Decimals},
};

impl Deed {
    pub fn new(action: &str) -> Self {
        Self { action: action.into(), ..Self::default() }
    }

    /// `None` if the command is not an administrative one.
    pub fn of(command: &Command) -> Option<Self> {
        Self::by_rules(command, &Rules::NONE)
    }

    /// As a cell with these rules records it. A cell does not know the currency's decimals.
    pub(crate) fn by_rules(command: &Command, rules: &Rules) -> Option<Self> {
        let money: fn(&Minor) -> String = match rules.payment_safeguards {
            true => |amount| format!("{} minor units", amount.0),
            false => |amount| Decimals::TWO.format(amount.0),
        };
        let wallet = |action, account: &AccountId, amount, reference: &Reference| Self {
            amount,
            ..Self::new(action).about(Holder::Account(*account)).under(reference)
        };
        let on = |action, market: &MarketId| Self { market: Some(*market), ..Self::new(action) };
        let is_detailed = rules.bounded_acts;
        Some(match command {
            Command::CreateAccount { account, .. } => Self::new("create_account").about(Holder::Account(*account)),
            Command::Deposit { account, amount, reference } => wallet("deposit", account, Some(*amount), reference),
            Command::Withdraw { account, amount, reference } => wallet("withdraw", account, Some(*amount), reference),
            Command::SetCap { account, cap, reference } => wallet("set_cap", account, *cap, reference),
            Command::SetDiscount { account, discount_bp, reference } => {
                wallet("set_discount", account, None, reference).with(format!("{discount_bp} basis points"))
            }
            Command::CreateMarket { definition, reference }
            | Command::CreateMarketWith { definition, reference, .. }
            | Command::CreateFirmMarket { definition, reference, .. } => {
                Self::new("create_market").under(reference).with(format!("event {}", definition.event))
            }
            Command::PutEvent { event, reference } => {
                let name = if is_detailed { format!(": {}", event.name) } else { String::new() };
                Self::new("put_event").under(reference).with(format!("event {}{name}", event.event))
            }
            Command::UpdateMarket { market, update, reference } => on("update_market", market)
                .under(reference)
                .with(if is_detailed { describe_update(update) } else { String::new() }),
            Command::SetDelayRules { market, rules } => on("set_delay_rules", market)
                .with(format!("firm: {}, fill-or-kill in play: {}", rules.firm, rules.fill_or_kill)),
            Command::Open { market } => on("open", market),
            Command::Suspend { market } => on("suspend", market),
            Command::TurnInPlay { market, bet_delay_s } => {
                on("in_play", market).with(format!("bet delay {bet_delay_s} s"))
            }
            Command::Reconcile { market } => on("reconcile", market),
            Command::RemoveRunner { market, runner, factor, reference } => {
                let factor = format!("{}.{:03} %", factor / 1_000, factor % 1_000);
                on("remove_runner", market).under(reference).with(format!("runner {runner}, factor {factor}"))
            }
            Command::Settle { market, result, reference } => {
                on("settle", market).under(reference).with(describe(result))
            }
            Command::Resettle { market, result, reference } => {
                on("resettle", market).under(reference).with(describe(result))
            }
            Command::Finalise { market } => on("finalise", market),
            Command::Match { call, .. } => Self::of_match(call),
            Command::Correct(correction) => Self::of_correction(correction),
            Command::Admin(command) => Self::of_admin(command, money),
            Command::Payment(command) => Self::of_payment(command)?,
            Command::Protect { account, change } => Self::of_protection(*change).about(Holder::Account(*account)),
            Command::Sportsbook(command) => Self::of_sportsbook(command, money, is_detailed)?,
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

    fn of_correction(Correction { fix, note, reference }: &Correction) -> Self {
        let percent = |factor: u32| format!("{}.{:03} %", factor / 1_000, factor % 1_000);
        let (action, mut detail) = match *fix {
            Fix::VoidBets { bets: Bets { ref orders, account, span }, .. } => {
                let orders = match orders[..] {
                    [] => None,
                    [order] => Some(format!("order {order}")),
                    _ => Some(format!("{} orders", orders.len())),
                };
                let account = account.map(|account| format!("account {account}"));
                let span = span.map(|(from, to)| format!("matched from {from} to {to}"));
                ("void_bets", Vec::from_iter([orders, account, span].into_iter().flatten()).join(", "))
            }
            Fix::VoidSpan { event, account, span: (from, to) } => {
                let account = account.map(|account| format!(", account {account}")).unwrap_or_default();
                ("void_span", format!("event {event}{account}, bets and tickets from {from} to {to}"))
            }
            Fix::Factor { runner, factor, .. } => {
                ("correct_factor", format!("runner {runner}, factor {}", percent(factor)))
            }
            Fix::NonRunner { runner, factor, .. } => {
                ("late_non_runner", format!("runner {runner}, factor {}", percent(factor)))
            }
            Fix::VoidTicket { ticket, leg: None } => ("void_ticket", format!("ticket {ticket}")),
            Fix::VoidTicket { ticket, leg: Some(leg) } => {
                ("void_ticket", format!("ticket {ticket}, leg {}", u16::from(leg) + 1))
            }
            Fix::Reprice { ticket, leg, price } => (
                "reprice_leg",
                format!("ticket {ticket}, leg {}, price {}", u16::from(leg) + 1, Decimals::TWO.format(price)),
            ),
            Fix::WriteOff { account, market } => ("write_off", format!("account {account}, market {market}")),
        };
        if !note.is_empty() {
            detail += &format!("; customers are told: {note}");
        }
        Self { market: fix.market(), ..Self::new(action).under(reference).with(detail) }
    }

    fn of_match(call: &MatchCall) -> Self {
        let (action, detail) = match &call.action {
            MatchAction::Create(_) => ("put_match", String::new()),
            MatchAction::Open => ("open_event", String::new()),
            MatchAction::Suspend => ("suspend_event", String::new()),
            MatchAction::TurnInPlay { bet_delay_s } => {
                ("event_in_play", bet_delay_s.map(|seconds| format!(": bet delay {seconds} s")).unwrap_or_default())
            }
            MatchAction::Schedule { start, .. } => {
                ("postpone_event", start.map(|start| format!(": start {start}")).unwrap_or_default())
            }
            MatchAction::Score { report, .. } => ("score", format!(": {report}")),
            MatchAction::Void { .. } => ("void_event", String::new()),
            MatchAction::Abandon { .. } => ("abandon", String::new()),
            MatchAction::Rename { home, away, .. } => ("set_teams", format!(": {home} v {away}")),
            MatchAction::Keep { .. } => ("keep_match", String::new()),
            MatchAction::SetCommission { commission_bp, markets, .. } => {
                let named = String::from_iter(markets.iter().map(|id| format!(", market {id}")));
                ("set_commission", format!(": {}.{:02} %{named}", commission_bp / 100, commission_bp % 100))
            }
        };
        Self { reference: call.reference().cloned(), ..Self::new(action) }.with(format!("event {}{detail}", call.event))
    }

    fn of_admin(command: &AdminCommand, money: fn(&Minor) -> String) -> Self {
        let of_staff = |action, staff: &StaffId| Self::new(action).about(Holder::Staff(*staff));
        match command {
            AdminCommand::AddStaff { staff, roles, .. } => of_staff("add_staff", staff).with(roles.to_string()),
            AdminCommand::SetRoles { staff, roles } => of_staff("set_roles", staff).with(roles.to_string()),
            AdminCommand::DisableStaff { staff } => of_staff("disable_staff", staff),
            AdminCommand::Reset { holder, .. } => Self::new("reset_login").about(*holder),
            AdminCommand::SetStanding { account, standing } => {
                Self::new("set_standing").about(Holder::Account(*account)).with(standing.name().into())
            }
            AdminCommand::ReleaseHold { account } => Self::new("release_hold").about(Holder::Account(*account)),
            AdminCommand::SetPolicy(policy) => Self::of_policy(policy, Safeguards::default(), money),
            AdminCommand::SetRules(policy, safeguards) => Self::of_policy(policy, *safeguards, money),
            AdminCommand::AddCountedKey(key, threshold) => {
                let deed = Self::of_admin(key, money);
                let threshold = threshold.map(|amount| format!(", daily threshold {}", money(&amount)));
                Self { detail: deed.detail + &threshold.unwrap_or_default(), ..deed }
            }
            AdminCommand::Claim(_) | AdminCommand::Allow(..) => Self::new("count"),
            AdminCommand::DismissNews { market } => Self { market: Some(*market), ..Self::new("dismiss_news") },
            AdminCommand::ConfirmResult { market } => Self { market: Some(*market), ..Self::new("confirm_result") },
            AdminCommand::DismissLostWithdrawal { account, reference } => {
                Self::new("dismiss_lost_withdrawal").about(Holder::Account(*account)).with(reference.to_string())
            }
            AdminCommand::ReviewCase { case, review } => {
                Self::new(if review.confirms { "confirm_case" } else { "dismiss_case" }).with(format!("case {case}"))
            }
            AdminCommand::ReopenLog { cell, epoch, abandoned } => {
                let abandoned = abandoned.as_deref().unwrap_or("not known");
                Self::new("reopen_log").with(format!("{cell}, epoch {epoch}, abandoned checkpoint: {abandoned}"))
            }
            AdminCommand::AddServiceKey { key, roles, .. } => of_staff("add_service_key", key).with(roles.to_string()),
            AdminCommand::RevokeServiceKey { key } => of_staff("revoke_service_key", key),
            AdminCommand::SetIdentity { account, identity, gates, .. } => {
                let gates = gates.map(|gates| format!(", required for {:?}", gates.list())).unwrap_or_default();
                Self::new("set_identity")
                    .about(Holder::Account(*account))
                    .with(format!("{identity:?}{gates}").to_lowercase())
            }
            AdminCommand::FeedHeartbeat { .. } => Self::new("feed_heartbeat"),
            AdminCommand::Note(deed) => deed.clone(),
        }
    }

    fn of_policy(policy: &Policy, safeguards: Safeguards, money: fn(&Minor) -> String) -> Self {
        let state = if policy.four_eyes {
            "on"
        } else if safeguards.binds_staff {
            "for staff"
        } else {
            "off"
        };
        let [payments, markets] = [&policy.payment_threshold, &policy.market_threshold].map(money);
        let rest = match policy.rest_s {
            0 if safeguards.rests_payouts => format!("{PAYOUT_REST_S} s before a payout"),
            seconds => format!("{seconds} s"),
        };
        Self::new("set_policy").with(format!(
            "four eyes {state}, payments above {payments}, markets above {markets}, winnings rest {rest}"
        ))
    }

    fn of_sportsbook(command: &BookCommand, money: fn(&Minor) -> String, is_detailed: bool) -> Option<Self> {
        let on = |action, market: &MarketId| Self { market: Some(*market), ..Self::new(action) };
        Some(match command {
            BookCommand::Place(_) | BookCommand::Hold(_) | BookCommand::Confirm(_) => return None,
            BookCommand::SetTerms(HouseTerms { bankroll, min_stake, max_return }) => {
                let [bankroll, min_stake, max_return] = [bankroll, min_stake, max_return].map(money);
                Self::new("set_sportsbook")
                    .with(format!("bankroll {bankroll}, minimum stake {min_stake}, maximum return {max_return}"))
            }
            BookCommand::SetOffer { market, offer: None } => on("end_offer", market),
            BookCommand::SetOffer { market, offer: Some(offer) } => {
                let source = match &offer.source {
                    OddsSource::Feed => "a feed".into(),
                    OddsSource::Derived(derived) if is_detailed => {
                        format!("the book, up to {}", describe_prices(&derived.ceilings))
                    }
                    OddsSource::Derived(_) => "the book".into(),
                };
                let (singles, multiples) = (money(&offer.singles_limit), money(&offer.multiples_limit));
                on("set_offer", market).with(format!("odds from {source}, limits {singles} and {multiples}"))
            }
            BookCommand::SetOdds { market, odds } => on("set_odds", market).with(describe_prices(&odds.prices)),
            BookCommand::SetMatchOdds { event, odds } => {
                let markets =
                    odds.iter().map(|(market, odds)| format!("; market {market}, {}", describe_prices(&odds.prices)));
                Self::new("set_match_odds").with(format!("event {event}{}", String::from_iter(markets)))
            }
        })
    }

    /// `None` for what the provider causes.
    fn of_payment(command: &PaymentCommand) -> Option<Self> {
        let deed = match command {
            PaymentCommand::BeginWith(call, Handling { is_instant: true, .. }) => {
                Self { amount: Some(call.amount), ..Self::new("withdraw").under(&call.reference) }
            }
            PaymentCommand::Begin(call) | PaymentCommand::BeginWith(call, _) => {
                let action = if call.flow == Flow::Deposit { "begin_deposit" } else { "request_withdrawal" };
                Self { amount: Some(call.amount), ..Self::new(action).under(&call.reference) }
            }
            PaymentCommand::Review { payment, approves, .. } => {
                let action = if *approves { "approve_withdrawal" } else { "reject_withdrawal" };
                Self::new(action).with(format!("payment {payment}"))
            }
            PaymentCommand::ByStaff { payment, step, .. } => {
                let action = match step {
                    StaffStep::Claim(_) => "claim_withdrawal",
                    StaffStep::Release => "release_withdrawal",
                    StaffStep::MarkPaid => "mark_withdrawal_paid",
                };
                Self::new(action).with(format!("payment {payment}"))
            }
            PaymentCommand::Send(_)
            | PaymentCommand::Revise { .. }
            | PaymentCommand::Observe(..)
            | PaymentCommand::Adopt(..)
            | PaymentCommand::Abandon(_)
            | PaymentCommand::Missing(_) => return None,
        };
        Some(deed.about(Holder::Account(command.account())))
    }

    fn of_protection(change: ProtectionChange) -> Self {
        match change {
            ProtectionChange::SetLimit { key, amount } => {
                Self { amount, ..Self::new("set_limit") }.with(format!("{} per {}", key.kind.name(), key.period.name()))
            }
            ProtectionChange::ConfirmLimits => Self::new("confirm_limits"),
            ProtectionChange::TimeOut { hours } => Self::new("time_out").with(format!("{hours} hours")),
            ProtectionChange::Exclude { months } => Self::new("exclude").with(format!("{months} months")),
            ProtectionChange::RequestReturn => Self::new("request_return"),
        }
    }

    /// `None` for the steps that only a login's holder takes.
    pub(crate) fn of_login(holder: Holder, action: &LoginAction) -> Option<Self> {
        let deed = match action {
            LoginAction::SetPassword { .. } => Self::new("set_password"),
            LoginAction::SetProfile(_) => Self::new("set_profile"),
            LoginAction::Disable => Self::new("disable_login"),
            LoginAction::AddKey { .. } => Self::new("add_key"),
            LoginAction::RemoveKey { id } => Self::new("revoke_key").with(format!("key {id}")),
            LoginAction::EndSessions { .. } => Self::new("end_sessions"),
            LoginAction::ClaimName(_)
            | LoginAction::Begin { .. }
            | LoginAction::Pause { .. }
            | LoginAction::Resume { .. }
            | LoginAction::Finish { .. }
            | LoginAction::KeepAlive { .. }
            | LoginAction::Touch { .. }
            | LoginAction::End { .. }
            | LoginAction::Enrol { .. }
            | LoginAction::AddFactor { .. }
            | LoginAction::RemoveFactor { .. }
            | LoginAction::SetRecoveryCodes(_)
            | LoginAction::Person(_)
            | LoginAction::Redeem { .. } => return None,
        };
        Some(deed.about(holder))
    }

    #[must_use]
    pub fn about(self, holder: Holder) -> Self {
        match holder {
            Holder::Account(account) => Self { account: Some(account), ..self },
            Holder::Staff(staff) => Self { staff: Some(staff), ..self },
        }
    }

    #[must_use]
    pub fn with(self, detail: String) -> Self {
        Self { detail, ..self }
    }

    fn under(self, reference: &Reference) -> Self {
        Self { reference: Some(reference.clone()), ..self }
    }

    /// Where the cell stores the command's verdict, if it does.
    pub(crate) fn key(&self) -> Option<Key> {
        let reference = self.reference.as_ref()?;
        Some(self.account.map_or_else(|| Key::operator(reference), |account| Key::wallet(account, reference)))
    }
}

fn describe_prices(prices: &[(RunnerId, u32)]) -> String {
    Vec::from_iter(prices.iter().map(|(runner, price)| format!("{runner}: {}", Decimals::TWO.format(*price))))
        .join(", ")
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
