//! The reference cell, which applies an entry's items in order and returns the expected results. This file handles
//! time, requests with a reference and credits to wallets; [`super::protocol`] handles instructions and messages
//! between cells.

use std::collections::{BTreeMap, BTreeSet};

use stakehold_actors::{
    api::{Trade, WalletReceipt},
    domain::{
        command::{AdminCommand, Command, Verdict},
        corrections::Fix,
        listing::{catalogue::Catalogue, events::Event, options::NonRunners},
        ordering::{
            batch::Amendments,
            cash_out::CashedOut,
            instruction::{Funded, Instruction, OrderKey},
        },
        types::{
            AccountId, EventId, MarketDefinition, MarketId, MarketStatus, Minor, OrderView, Reference, Refusal,
            TicketId,
        },
        wallet::transfers::{CollectKind, CreditKind},
    },
};
use stakehold_raft::{CellId, Cells, ids::kind, machine::Stamp};

use super::{
    corrections::Debts,
    filing::SEALS,
    lifecycle::Moves,
    lines,
    market::Market,
    matches::Match,
    payments::Payment,
    sportsbook::Book,
    wallet::{MAX_BALANCE, Wallet},
};
use crate::{oracles::facts::as_asked, table::Table};

const MAX_ACCOUNT: u64 = (1 << 53) - 1;
const MAX_NAME: usize = 128;
const RUNNERS_MAX: usize = 1_000;
/// From this format on a market that is final forgets what it answered.
const FINAL_FORGETS: u16 = 3;
/// From this format on "everything cancelled" holds in every market, whether the account has entered it or not.
pub(super) const CANCELS_EVERYWHERE: u16 = 4;
/// From this format on all lines of a statement stay.
const STATEMENTS_STAY: u16 = 4;
/// From this format on a market that becomes final still shows its orders.
const ORDERS_STAY: u16 = 4;
/// From this format on an order may ask its wallet again when that could not pay what was asked for at first.
pub(super) const ASKS_FOR_LESS: u16 = 4;
/// From this format on an order that is post-only stays so where it is moved to.
pub(super) const STAYS_POST_ONLY: u16 = 5;
/// From this format on no order is taken that lives on rounding.
pub(super) const NO_GAIN_BY_ROUNDING: u16 = 6;
/// From this format on none is reduced to that either, and a layer's own backs are not what he takes.
pub(super) const NO_WAY_AROUND_ROUNDING: u16 = 7;
/// From this format on a settlement goes on a millisecond later.
const ONE_STEP_AN_ENTRY: u16 = 7;
/// From this format on a third funding is not the last.
pub(super) const FUNDED_UNTIL_IT_FITS: u16 = 8;
/// From this format on a wallet may be asked for nothing, and is left alone then.
pub(super) const FUNDING_OF_NOTHING: u16 = 8;
/// From this format on a wallet that cannot pay says how much the account has for the market.
pub(super) const WALLET_TELLS_ITS_MEANS: u16 = 9;
/// From this format on a market has a policy for non-runners, and a place market reduces only the winnings.
pub(super) const NON_RUNNER_RULES: u16 = 11;
/// From this format on there are event records, and markets have a catalogue entry and a version.
pub(super) const CATALOGUE: u16 = 11;
/// From this format on there are amendments and reconciliations, and an expired heartbeat is remembered.
const PRODUCTS: u16 = 11;
/// From this format on there are firm delays, finishing orders and the stricter sportsbook.
pub(super) const SAFEGUARDS: u16 = 12;
/// From this format on no offer stands on a known outcome, a cash-out is bounded, and a payout is revised.
pub(super) const KNOWN_OUTCOMES: u16 = 13;
/// From this format on results can rest, a match's prices are consistent, corrections are exact, and only a decided stake plays.
pub(super) const MONEY_SAFEGUARDS: u16 = 13;
/// From this format on a wallet pays for the orders of a call as one.
pub(super) const PAID_AS_ONE: u16 = 13;
/// The longest bet delay, in seconds.
pub(super) const BET_DELAY_MAX_S: u16 = 30;
const RUNNER_ID_MAX: u64 = (1 << 31) - 1;
/// What a heartbeat may last, in milliseconds.
const HEARTBEAT_MS: std::ops::RangeInclusive<u64> = 500..=24 * 3_600_000;

pub(super) type Outcome = Result<OrderView, Refusal>;
type Verdicts = Table<OrderKey, (Option<Instruction>, Outcome)>;

/// What must be told, in the order in which it happens.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Told {
    Decided(OrderKey, Outcome),
    Pending(OrderKey, Minor, u8),
    Delayed(OrderKey, Stamp),
    Trade(MarketId, Trade),
    Settled(MarketId, u32),
    HeartbeatExpired(AccountId),
    Redefined(MarketId, u64),
}

/// What must be sent to another cell. Lines of one kind may share messages in any way.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Sent {
    Funded(Funded, Option<i64>),
    Credit(MarketId, AccountId, Minor, CreditKind, Minor),
    Collect(MarketId, AccountId, Minor, CollectKind),
    CancelAll(AccountId, MarketId),
    CancelTakenIn(AccountId),
    Left(MarketId, AccountId),
    /// With the correction's id.
    Notice(MarketId, AccountId, u64),
    Paid(MarketId, AccountId, i64),
    /// With the correction's id.
    VoidLegs(MarketId, u64),
}

/// What comes due. At one time, in this order.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Due {
    Start(MarketId),
    Heartbeat(AccountId),
    /// What is held for an instruction goes back.
    Held(OrderKey),
    Settlement(MarketId),
    Auction(MarketId),
    Seal(MarketId),
    Ticket(TicketId),
    /// The next step of reviewing tickets.
    Review,
    Delay(MarketId),
    /// A second of a result's rest.
    Rest(MarketId),
}

#[derive(Debug)]
pub struct Cell {
    pub(super) id: CellId,
    pub(super) cells: Cells,
    pub stamp: Stamp,
    pub(super) format: u16,
    /// What the orders of the call that is being decided have released so far.
    pub(super) released: Option<((MarketId, AccountId), i64)>,
    /// How often everything of an account was cancelled, in all markets.
    pub(super) cancels: BTreeMap<AccountId, u64>,
    pub wallets: BTreeMap<AccountId, Wallet>,
    pub(super) payments: Vec<Payment>,
    /// What came through a provider, and was neither bet nor paid out.
    pub(super) unplayed: BTreeMap<AccountId, i64>,
    /// Until when a chargeback holds an account's withdrawals.
    pub(super) holds: BTreeMap<AccountId, Stamp>,
    /// What results have paid, and until when it rests.
    pub(super) resting: BTreeMap<AccountId, Vec<(Stamp, i64)>>,
    pub markets: BTreeMap<MarketId, Market>,
    created: u64,
    pub(super) placed: u64,
    pub(super) events: BTreeMap<EventId, Vec<MarketId>>,
    pub(super) event_records: BTreeMap<EventId, Event>,
    pub(super) matches: BTreeMap<EventId, Match>,
    /// First calls and their answers.
    pub(super) calls: Table<(Option<AccountId>, Reference), (Command, Verdict)>,
    /// First instructions and their verdicts; without the instruction where it has not come yet.
    pub(super) verdicts: Verdicts,
    /// Those of them that a market forgets when it is final.
    pub(super) forgettable: BTreeSet<OrderKey>,
    /// The sealed markets that are not final, and the verdicts that have moved to them.
    pub(super) sealed: BTreeMap<MarketId, Verdicts>,
    /// The order for which a batch was refused.
    pub(super) culprits: Table<OrderKey, u16>,
    /// The answers to accepted cash-outs.
    pub(super) cash_outs: Table<OrderKey, CashedOut>,
    pub(super) amendments: Table<(AccountId, MarketId, Reference), (Amendments, Verdict)>,
    /// When a heartbeat last expired, and the nonce of the renewal that reported it.
    expiries: BTreeMap<AccountId, (Stamp, Option<u64>)>,
    pub(super) due: BTreeSet<(Stamp, Due)>,
    /// How many accounts a settlement pays at once.
    step: usize,
    /// Whether the journal lacks its first records. The reference has no volumes, so it is told after each entry.
    pub is_trimmed: bool,
    has_log: bool,
    pub commission: i64,
    pub rounding: i64,
    pub cross: i64,
    pub book: Book,
    pub(super) debts: Debts,
    /// What the command that is running has come with.
    pub(super) rest_s: Option<u32>,
    pub(super) conflicts: Option<Vec<MarketId>>,
    pub told: Vec<Told>,
    pub sent: Vec<(CellId, Sent)>,
    /// Wallets and markets that the entry has to do with.
    pub wallets_touched: Vec<AccountId>,
    pub markets_touched: BTreeSet<MarketId>,
}

impl Cell {
    pub fn new(id: CellId, cells: Cells, step: u32) -> Self {
        Self {
            id,
            cells,
            stamp: 0,
            format: 1,
            released: None,
            cancels: BTreeMap::new(),
            wallets: BTreeMap::new(),
            payments: vec![],
            unplayed: BTreeMap::new(),
            holds: BTreeMap::new(),
            resting: BTreeMap::new(),
            markets: BTreeMap::new(),
            created: 0,
            placed: 0,
            events: BTreeMap::new(),
            event_records: BTreeMap::new(),
            matches: BTreeMap::new(),
            calls: Table::default(),
            verdicts: Table::default(),
            forgettable: BTreeSet::new(),
            sealed: BTreeMap::new(),
            culprits: Table::default(),
            cash_outs: Table::default(),
            amendments: Table::default(),
            expiries: BTreeMap::new(),
            due: BTreeSet::new(),
            step: step as usize,
            is_trimmed: false,
            has_log: false,
            commission: 0,
            rounding: 0,
            cross: 0,
            book: Book::default(),
            debts: Debts::default(),
            rest_s: None,
            conflicts: None,
            told: vec![],
            sent: vec![],
            wallets_touched: vec![],
            markets_touched: BTreeSet::new(),
        }
    }

    pub(super) fn wallet_cell(&self, account: AccountId) -> CellId {
        self.cells.cell_of(kind::ACCOUNT, account.0)
    }

    pub(super) fn wallet(&mut self, account: AccountId) -> Result<&mut Wallet, Refusal> {
        self.wallets_touched.push(account);
        self.wallets.get_mut(&account).ok_or(Refusal::UnknownAccount)
    }

    pub(super) fn market(&mut self, market: MarketId) -> Result<&mut Market, Refusal> {
        self.markets_touched.insert(market);
        let market = self.markets.get_mut(&market).ok_or(Refusal::UnknownMarket)?;
        (market.now, market.format) = (self.stamp, self.format);
        Ok(market)
    }

    /// Whether what the market has answered is forgotten or filed.
    pub(super) fn forgotten(&self, market: MarketId) -> bool {
        self.sealed.contains_key(&market)
            || (self.format >= FINAL_FORGETS && self.markets.get(&market).is_some_and(|market| market.finalised))
    }

    /// A verdict has just been given under this reference.
    pub(super) fn note(&mut self, key: &OrderKey) {
        if self.format >= FINAL_FORGETS && self.markets.contains_key(&key.market) {
            self.forgettable.insert(key.clone());
        }
    }

    // -- time --

    /// Everything whose time has come, in its order; what that sets in motion waits for the next item.
    pub fn fire(&mut self) {
        let stamp = self.stamp;
        let due: Vec<(Stamp, Due)> = self.due.iter().take_while(|(at, _)| *at <= stamp).cloned().collect();
        for what in &due {
            self.due.remove(what);
        }
        for (at, what) in due {
            match what {
                Due::Start(market) => self.start(market),
                Due::Heartbeat(account) => {
                    if let Some(wallet) = self.wallets.get_mut(&account) {
                        wallet.heartbeat = None;
                    }
                    if self.format >= PRODUCTS {
                        self.expiries.insert(account, (stamp, None));
                    }
                    self.told.push(Told::HeartbeatExpired(account));
                    self.cancel_everywhere(account);
                }
                Due::Held(key) => {
                    self.end_held(&key, Refusal::InsufficientFunds);
                }
                Due::Settlement(market) => self.pay(market),
                Due::Delay(market) => self.end_delays(market, None),
                Due::Rest(market) => self.count_second(market, at),
                Due::Seal(market) => self.seal(market),
                Due::Ticket(ticket) => self.ticket_due(ticket),
                Due::Review => self.review_step(self.step),
                Due::Auction(market) => drop(self.live(market, Market::next_auction)),
            }
            self.report_paid_debts();
        }
    }

    // -- commands --

    /// The answer to a command. `busy`: the stream to the market's cell may be at its bound.
    pub fn command(&mut self, command: &Command, busy: bool) -> Verdict {
        let verdict = self.dispatch(command, busy).unwrap_or_else(Verdict::Refused);
        (self.rest_s, self.conflicts) = (None, None);
        verdict
    }

    pub(super) fn dispatch(&mut self, command: &Command, busy: bool) -> Result<Verdict, Refusal> {
        match command {
            Command::CreateAccount { account, name } => self.create_account(*account, name),
            Command::Deposit { account, reference, .. }
            | Command::Withdraw { account, reference, .. }
            | Command::SetCap { account, reference, .. }
            | Command::SetDiscount { account, reference, .. } => {
                if self.wallet_cell(*account) != self.id {
                    return Err(Refusal::UnknownAccount);
                }
                self.once(command, Some(*account), reference)
            }
            Command::PutEvent { .. } | Command::UpdateMarket { .. } if self.format < CATALOGUE => {
                Err(Refusal::WrongState)
            }
            Command::CreateFirmMarket { .. } | Command::SetDelayRules { .. } | Command::Step | Command::Correct(_)
                if self.format < SAFEGUARDS =>
            {
                Err(Refusal::WrongState)
            }
            Command::Resting { .. } | Command::Tested { .. } if self.format < MONEY_SAFEGUARDS => {
                Err(Refusal::WrongState)
            }
            Command::Correct(correction)
                if matches!(correction.fix, Fix::VoidSpan { .. }) && self.format < MONEY_SAFEGUARDS =>
            {
                Err(Refusal::WrongState)
            }
            Command::Resting { rest_s, command } => {
                self.rest_s = Some(*rest_s);
                self.dispatch(command, busy)
            }
            Command::Tested { .. } if busy => Err(Refusal::Busy),
            Command::Tested { test, command } => {
                self.conflicts = Some(test.conflicts.clone());
                self.dispatch(command, busy)
            }
            Command::Open { market } | Command::TurnInPlay { market, .. } | Command::Reconcile { market }
                if self.is_resting(*market) =>
            {
                Err(Refusal::ResultPending)
            }
            Command::Step => self.step_early(),
            Command::Correct(correction) => {
                self.once_by(command, None, &correction.reference, |cell| cell.correct(correction))
            }
            Command::SetDelayRules { market, rules } => {
                let market = self.market(*market)?;
                match market.status {
                    MarketStatus::Closed => return Err(Refusal::MarketClosed),
                    _ if market.in_play && market.rules.firm != rules.firm => return Err(Refusal::WrongState),
                    _ => market.rules = *rules,
                }
                Ok(Verdict::Done)
            }
            Command::CreateMarket { reference, .. }
            | Command::CreateFirmMarket { reference, .. }
            | Command::PutEvent { reference, .. }
            | Command::UpdateMarket { reference, .. }
            | Command::CreateMarketWith { reference, .. }
            | Command::RemoveRunner { reference, .. }
            | Command::Settle { reference, .. }
            | Command::Resettle { reference, .. } => self.once(command, None, reference),
            Command::Payment(command) => self.payment(command),
            Command::Fund(fund) => self.fund(fund, busy, None),
            Command::FundAll(funds) => self.fund_all(funds, busy),
            Command::Heartbeat { account, timeout_ms } => self.heartbeat(*account, *timeout_ms),
            Command::CancelEverywhere { account } => {
                self.wallet(*account)?;
                self.cancel_everywhere(*account);
                Ok(Verdict::Done)
            }
            Command::Open { market } => {
                self.may_open(*market).and_then(|()| self.live(*market, |m| m.open().map(|()| Moves::default())))
            }
            Command::Suspend { market } => self.live(*market, |m| m.suspend().map(|()| Moves::default())),
            Command::TurnInPlay { market, bet_delay_s } => {
                self.live(*market, |market| market.turn_in_play(*bet_delay_s))
            }
            Command::Execute { instruction, admission } => self.execute(instruction, admission),
            Command::Cancel { account, market, which, reduction, in_funding } => {
                self.cancel(*account, *market, which, reduction.map(|amount| amount.0), *in_funding)
            }
            Command::CancelAll { account, market } => self.cancel_all(*account, *market),
            Command::SetPersistence { account, market, order, persistence } => {
                self.set_persistence(*account, *market, *order, *persistence)
            }
            Command::Amend(_) | Command::RenewHeartbeat { .. } | Command::Reconcile { .. }
                if self.format < PRODUCTS =>
            {
                Err(Refusal::WrongState)
            }
            Command::Amend(call) => self.amend(call),
            Command::RenewHeartbeat { account, timeout_ms, nonce } => {
                self.heartbeat(*account, *timeout_ms)?;
                let expiry = self.expiries.get_mut(account);
                let expired_at = expiry.and_then(|(at, first)| (first.get_or_insert(*nonce) == nonce).then_some(*at));
                Ok(Verdict::Heartbeat { expired_at })
            }
            Command::Reconcile { market } => self.live(*market, |m| m.reconcile().map(|()| Moves::default())),
            Command::Finalise { market } => {
                let orders_stay = self.format >= ORDERS_STAY;
                self.live(*market, |market| market.finalise(orders_stay).map(|()| Moves::default()))?;
                for key in self.forgettable.extract_if(.., |key| key.market == *market) {
                    self.verdicts.swap_remove(&key);
                }
                self.sealed.remove(market);
                let entered = std::mem::take(&mut self.market(*market)?.entered);
                for account in entered {
                    self.tell_left(*market, account);
                }
                Ok(Verdict::Done)
            }
            Command::TrimJournal { .. } if self.has_log => Err(Refusal::WrongState),
            Command::Marker { .. } | Command::TrimJournal { .. } => Ok(Verdict::Done),
            Command::OpenLog { .. } if self.format < PRODUCTS || self.is_trimmed => Err(Refusal::WrongState),
            Command::OpenLog { .. } => {
                self.has_log = true;
                Ok(Verdict::Done)
            }
            Command::Sportsbook(command) => self.book_command(command, busy),
            Command::By(by)
                if let Command::Admin(admin) = &by.command
                    && let AdminCommand::DismissNews { market } = **admin =>
            {
                if market.cell() != Some(self.id.0) || self.format < KNOWN_OUTCOMES {
                    return Err(Refusal::WrongState);
                }
                self.market(market)?.news.clear();
                Ok(Verdict::Done)
            }
            Command::By(by)
                if let Command::Admin(admin) = &by.command
                    && let AdminCommand::ConfirmResult { market } = **admin =>
            {
                self.confirm(market)
            }
            Command::Login(_)
            | Command::By(_)
            | Command::Admin(_)
            | Command::Decide(_)
            | Command::Protect { .. }
            | Command::OpenCase { .. } => {
                unreachable!("logins, administration, protection and cases have their own models at the core level")
            }
            Command::Match { call, is_firm } => self.match_call(command, call, *is_firm),
            Command::Raise { format } => {
                self.raise(*format);
                Ok(Verdict::Done)
            }
        }
    }

    pub(super) fn raise(&mut self, format: u16) {
        let before = self.format;
        self.format = before.max(format);
        if before < SEALS {
            self.seal_paid_markets_later();
        }
        let whole = self.format >= STATEMENTS_STAY;
        self.wallets.values_mut().for_each(|wallet| wallet.is_whole |= whole);
        if before < SAFEGUARDS && format >= SAFEGUARDS {
            for market in self.markets.values_mut() {
                let runners = market.definition.runners.iter().map(|runner| runner.id);
                market.removals = runners.filter(|runner| !market.live.contains(runner)).collect();
            }
            self.date_ceilings();
        }
        if before < KNOWN_OUTCOMES && format >= KNOWN_OUTCOMES {
            for id in Vec::from_iter(self.markets.keys().copied()) {
                self.rule_out(id);
                let (now, market) = (self.stamp, self.markets.get_mut(&id).expect("it was listed"));
                let has_begun = market.definition.start.is_some_and(|start| start <= now);
                market.missed_start |= has_begun && market.status == MarketStatus::Suspended;
                market.format = format;
            }
            self.follow_scores_again();
        }
    }

    /// A call with a reference: one effect, one answer.
    pub(super) fn once(
        &mut self,
        command: &Command,
        account: Option<AccountId>,
        reference: &Reference,
    ) -> Result<Verdict, Refusal> {
        self.once_by(command, account, reference, |cell| cell.first(command))
    }

    /// As [`once`](Self::once), where `first` is the effect. A hold is not remembered.
    pub(super) fn once_by(
        &mut self,
        command: &Command,
        account: Option<AccountId>,
        reference: &Reference,
        first: impl FnOnce(&mut Self) -> Result<Verdict, Refusal>,
    ) -> Result<Verdict, Refusal> {
        let key = (account, reference.clone());
        if let Some((first, answer)) = self.calls.get(&key) {
            return if as_asked(first) == as_asked(command) {
                Ok(answer.clone())
            } else {
                Err(Refusal::ReferenceReused)
            };
        }
        let verdict = first(self).unwrap_or_else(Verdict::Refused);
        if verdict != Verdict::Refused(Refusal::WithdrawalHeld) {
            self.calls.insert(key, (command.clone(), verdict.clone()));
        }
        Ok(verdict)
    }

    pub(super) fn first(&mut self, command: &Command) -> Result<Verdict, Refusal> {
        let receipt = |account: AccountId, reference: &Reference, amount: Minor, available: i64| {
            Verdict::Wallet(WalletReceipt {
                account,
                reference: reference.clone(),
                amount,
                available: Minor(available),
            })
        };
        let checked = |amount: Minor| {
            let right = amount.is_positive() && amount <= Minor::MAX_AMOUNT;
            if right { Ok(amount.0) } else { Err(Refusal::InvalidAmount) }
        };
        let stamp = self.stamp;
        match command {
            Command::Deposit { account, amount, reference } => {
                let sum = checked(*amount)?;
                let wallet = self.wallet(*account)?;
                if wallet.available + sum > MAX_BALANCE {
                    return Err(Refusal::InvalidAmount);
                }
                wallet.credit(sum);
                wallet.note(stamp, "deposit", sum, None, Some(reference));
                Ok(receipt(*account, reference, *amount, wallet.available))
            }
            Command::Withdraw { account, amount, reference } => {
                let sum = checked(*amount)?;
                self.require_no_hold(*account)?;
                let wallet = self.wallet(*account)?;
                wallet.take(sum)?;
                wallet.note(stamp, "withdraw", sum, None, Some(reference));
                let available = wallet.available;
                self.money_left(*account);
                Ok(receipt(*account, reference, *amount, available))
            }
            Command::SetCap { account, cap, reference } => {
                if cap.is_some_and(|cap| cap.0 < 0 || cap.0 > MAX_BALANCE) {
                    return Err(Refusal::InvalidAmount);
                }
                let wallet = self.wallet(*account)?;
                wallet.cap = cap.map(|cap| cap.0);
                Ok(receipt(*account, reference, cap.unwrap_or_default(), wallet.available))
            }
            Command::SetDiscount { account, discount_bp, reference } => {
                if *discount_bp > 10_000 {
                    return Err(Refusal::InvalidAmount);
                }
                let wallet = self.wallet(*account)?;
                wallet.discount = *discount_bp;
                Ok(receipt(*account, reference, Minor::ZERO, wallet.available))
            }
            Command::CreateMarket { definition, .. } => {
                let non_runners = if definition.winners == 0 { NonRunners::None } else { NonRunners::Uncovered };
                self.create_market(definition, non_runners, Catalogue::default())
            }
            Command::CreateMarketWith { definition, options, default_non_runners, .. }
            | Command::CreateFirmMarket { definition, options, default_non_runners, .. } => {
                let default = if options.catalogue.flags.cross_matching || definition.winners == 0 {
                    NonRunners::None
                } else {
                    *default_non_runners
                };
                // Without a catalogue, the cell ignores a policy that a line market cannot have. Front ends refuse it.
                let is_read = definition.winners > 0 || *options.catalogue != Catalogue::default();
                let verdict = self.create_market(
                    definition,
                    options.non_runners.filter(|_| is_read).unwrap_or(default),
                    (*options.catalogue).clone(),
                )?;
                self.market(MarketId::new(self.id.0, self.created))?.rules.firm =
                    matches!(command, Command::CreateFirmMarket { .. });
                Ok(verdict)
            }
            Command::PutEvent { event, .. } => self.put_event(event),
            Command::UpdateMarket { market, update, .. } => self.update_market(*market, update),
            Command::RemoveRunner { market, runner, factor, .. } => {
                let format = self.format;
                let rest = self.market(*market)?.rest_without(*runner)?;
                self.live(*market, |market| market.remove(*runner, *factor, format))?;
                self.market(*market)?.rest = rest;
                self.spread_removal(*market, *runner);
                Ok(Verdict::Done)
            }
            Command::Settle { market, result, .. } | Command::Resettle { market, result, .. }
                if matches!(command, Command::Settle { .. }) || self.is_resting(*market) =>
            {
                self.require_places(*market, result)?;
                self.give(*market, result, false)?;
                self.spread_result(*market, result);
                Ok(Verdict::Done)
            }
            Command::Resettle { market, result, .. } => {
                self.require_places(*market, result)?;
                self.live(*market, |market| {
                    let rounding = market.resettle(result)?;
                    Ok(Moves { rounding: -rounding, ..Moves::default() })
                })?;
                self.due.insert((self.stamp, Due::Settlement(*market)));
                Ok(Verdict::Done)
            }
            _ => Ok(Verdict::Done),
        }
    }

    pub(super) fn create_account(&mut self, account: AccountId, name: &str) -> Result<Verdict, Refusal> {
        if self.wallet_cell(account) != self.id || account.0 == 0 || account.0 > MAX_ACCOUNT {
            return Err(Refusal::UnknownAccount);
        }
        let length = if self.format == 1 { name.len() } else { name.chars().count() };
        if length > MAX_NAME {
            return Err(Refusal::InvalidDefinition);
        }
        let is_whole = self.format >= STATEMENTS_STAY;
        let new = || Wallet { name: name.into(), is_whole, ..Wallet::default() };
        let wallet = self.wallets.entry(account).or_insert_with(new);
        if wallet.name == name { Ok(Verdict::Done) } else { Err(Refusal::AccountExists) }
    }

    pub(super) fn create_market(
        &mut self,
        definition: &MarketDefinition,
        non_runners: NonRunners,
        catalogue: Catalogue,
    ) -> Result<Verdict, Refusal> {
        let d = definition;
        let ids: BTreeSet<u64> = d.runners.iter().map(|runner| runner.id.0).collect();
        let may_cross =
            d.complete && d.winners == 1 && (2..=32).contains(&ids.len()) && non_runners == NonRunners::None;
        let right = self.cells.cell_of(kind::EVENT, d.event.0) == self.id
            && ids.len() == d.runners.len()
            && match d.winners {
                0 => self.format >= SAFEGUARDS && lines::is_valid(d) && non_runners == NonRunners::None,
                _ => ids.last().is_some_and(|last| *last <= RUNNER_ID_MAX),
            }
            && ids.len() <= RUNNERS_MAX
            && (may_cross || !catalogue.flags.cross_matching)
            && catalogue.validate(d).is_ok()
            && (catalogue == Catalogue::default() || self.format >= CATALOGUE)
            && (non_runners == NonRunners::Uncovered || self.format >= NON_RUNNER_RULES)
            && d.bet_delay_s <= BET_DELAY_MAX_S
            && d.min_stake.is_positive()
            && d.min_stake <= d.max_stake
            && d.max_stake <= Minor::MAX_AMOUNT
            && [d.market_cap, d.event_cap].into_iter().flatten().all(|cap| cap.0 >= 0)
            && d.commission_bp <= 10_000;
        if !right {
            return Err(Refusal::InvalidDefinition);
        }
        self.created += 1;
        let id = MarketId::new(self.id.0, self.created);
        let market_version = u64::from(self.format >= CATALOGUE);
        let is_scaled = self.format >= SAFEGUARDS && d.winners == 1;
        self.markets
            .insert(id, Market { non_runners, catalogue, market_version, is_scaled, ..Market::new(id, d.clone()) });
        self.events.entry(d.event).or_default().push(id);
        self.inherit_news(id);
        if let Some(start) = d.start.filter(|start| *start > self.stamp) {
            self.due.insert((start, Due::Start(id)));
        }
        Ok(Verdict::MarketCreated(id))
    }

    pub(super) fn start(&mut self, market: MarketId) {
        if self.markets.get(&market).is_some_and(|m| m.status == MarketStatus::Open && !m.in_play) {
            let _ = self.live(market, |market| market.suspend().map(|()| Moves::default()));
        } else if let Some(market) = self.markets.get_mut(&market) {
            market.missed_start = self.format >= SAFEGUARDS;
        }
        self.markets.entry(market).and_modify(|market| market.missed_start |= self.format >= KNOWN_OUTCOMES);
    }

    pub(super) fn heartbeat(&mut self, account: AccountId, timeout_ms: u64) -> Result<Verdict, Refusal> {
        if timeout_ms != 0 && !HEARTBEAT_MS.contains(&timeout_ms) {
            return Err(Refusal::InvalidAmount);
        }
        let next = (timeout_ms != 0).then(|| (timeout_ms, self.stamp.saturating_add(timeout_ms)));
        let before = std::mem::replace(&mut self.wallet(account)?.heartbeat, next);
        if let Some((_, due)) = before {
            self.due.remove(&(due, Due::Heartbeat(account)));
        }
        if let Some((_, due)) = next {
            self.due.insert((due, Due::Heartbeat(account)));
        }
        Ok(Verdict::Done)
    }

    // -- a market's life --

    /// Something in a market's life: its money moves, and what waited under another epoch is ended.
    pub(super) fn live(
        &mut self,
        id: MarketId,
        act: impl FnOnce(&mut Market) -> Result<Moves, Refusal>,
    ) -> Result<Verdict, Refusal> {
        let state = |m: &Market| (m.epoch, m.definition.bet_delay_s, m.version, m.finalised, m.auctions.stage);
        let before = state(self.market(id)?);
        let standing = self.standing(id);
        let moves = act(self.market(id)?)?;
        self.publish(id, standing);
        if state(self.market(id)?) != before {
            self.redefine(id);
        }
        if self.market(id)?.is_reconciling() && self.due.iter().all(|(_, due)| *due != Due::Auction(id)) {
            self.due.insert((self.stamp + 1, Due::Auction(id)));
        }
        self.moved(id, &moves, CreditKind::Release, CollectKind::NonRunner);
        let market = self.market(id)?;
        let refusal = match market.status {
            MarketStatus::Closed => Refusal::MarketClosed,
            _ => Refusal::MarketChanged,
        };
        let epoch = market.epoch;
        let outdated: Vec<OrderKey> =
            market.held.iter().filter(|(_, held)| held.admission.epoch != epoch).map(|(key, _)| key.clone()).collect();
        if epoch != before.0 {
            self.end_delays(id, Some(refusal));
        }
        for key in outdated {
            self.end_held(&key, refusal);
        }
        Ok(Verdict::Done)
    }

    pub(super) fn pay(&mut self, id: MarketId) {
        let step = self.step;
        let Ok(market) = self.market(id) else { return };
        let unstaked = market.release_unstaked(step);
        self.moved(id, &unstaked, CreditKind::Release, CollectKind::NonRunner);
        let Ok(market) = self.market(id) else { return };
        let (moves, finished) = market.pay(step);
        let version = market.version;
        let kind = if version <= 1 { CreditKind::Settlement } else { CreditKind::Correction };
        self.moved(id, &moves, kind, CollectKind::Correction);
        if finished {
            self.redefine(id);
            self.told.push(Told::Settled(id, version));
            self.seal_later(id);
            self.end_holds(id);
        } else {
            self.go_on_later(Due::Settlement(id));
        }
    }

    /// The longest time between two steps of a job.
    pub(super) fn step_pause(&self) -> u64 {
        if self.format >= SAFEGUARDS { 100 } else { u64::from(self.format >= ONE_STEP_AN_ENTRY) }
    }

    pub(super) fn go_on_later(&mut self, step: Due) {
        if self.format < SAFEGUARDS || self.due.iter().all(|(_, due)| *due != step) {
            self.due.insert((self.stamp + self.step_pause(), step));
        }
    }

    /// Filing takes steps too, but they change no answer.
    fn step_early(&mut self) -> Result<Verdict, Refusal> {
        let next = self.due.extract_if(.., |(_, due)| matches!(due, Due::Settlement(_) | Due::Review)).next();
        match next {
            Some((_, Due::Settlement(market))) => self.pay(market),
            Some(_) => self.review_step(self.step),
            None => {}
        }
        Ok(Verdict::Done)
    }

    // -- money --

    pub(super) fn moved(&mut self, market: MarketId, moves: &Moves, credit: CreditKind, collect: CollectKind) {
        self.commission += moves.commission;
        self.rounding += moves.rounding;
        self.cross += moves.cross;
        let collect = match collect {
            _ if !moves.is_awaited => collect,
            CollectKind::NonRunner => CollectKind::AwaitedMargin,
            _ => CollectKind::AwaitedLoss,
        };
        for (account, amount) in &moves.collects {
            let to = self.wallet_cell(*account);
            if to == self.id {
                self.charged(market, *account, *amount, collect);
            } else {
                self.sent.push((to, Sent::Collect(market, *account, Minor(*amount), collect)));
            }
        }
        for (account, amount, left) in &moves.credits {
            self.credit(market, *account, *amount, credit, *left);
        }
    }

    pub(super) fn credit(&mut self, market: MarketId, account: AccountId, amount: i64, kind: CreditKind, left: i64) {
        if let Some((of, released)) = &mut self.released
            && *of == (market, account)
            && kind == CreditKind::Release
            && left == amount
        {
            *released += amount;
            return;
        }
        let to = self.wallet_cell(account);
        if to == self.id {
            self.credited(market, account, amount, kind, left);
        } else {
            self.sent.push((to, Sent::Credit(market, account, Minor(amount), kind, Minor(left))));
        }
    }

    pub(super) fn credited(&mut self, market: MarketId, account: AccountId, amount: i64, kind: CreditKind, left: i64) {
        let stamp = self.stamp;
        if kind == CreditKind::Settlement {
            self.played(account, left, amount);
        }
        if matches!(kind, CreditKind::Settlement | CreditKind::Correction) {
            self.rest(account, amount);
        }
        let mut recovered = 0;
        if let Some(rest) = self.debts.written_off.get_mut(&(account, market)).filter(|_| kind != CreditKind::Return) {
            recovered = amount.min(*rest);
            *rest -= recovered;
            self.commission += recovered;
        }
        if let Ok(wallet) = self.wallet(account) {
            wallet.credit(amount);
            wallet.moved(market, -left);
            let noted = amount > 0 || kind == CreditKind::Settlement;
            let kind = match kind {
                CreditKind::Release => "release",
                CreditKind::Return => "return",
                CreditKind::Settlement => "settle",
                CreditKind::Correction => "correct",
            };
            if noted {
                wallet.note(stamp, kind, amount, Some(market), None);
            }
            if recovered > 0 {
                wallet.repaid -= (recovered - wallet.available).max(0);
                wallet.collect(recovered);
                wallet.note(stamp, "collect", recovered, Some(market), None);
            }
        }
    }

    pub(super) fn charged(&mut self, market: MarketId, account: AccountId, amount: i64, kind: CollectKind) {
        let stamp = self.stamp;
        if let Ok(wallet) = self.wallet(account) {
            let left = (amount - wallet.available).max(0);
            wallet.collect(amount);
            if matches!(kind, CollectKind::NonRunner | CollectKind::AwaitedMargin) {
                wallet.moved(market, amount);
            }
            wallet.note(stamp, "collect", amount, Some(market), None);
            if matches!(kind, CollectKind::AwaitedMargin | CollectKind::AwaitedLoss) {
                self.open_debt(market, account, amount, left);
            }
        }
    }

    pub(super) fn tell_left(&mut self, market: MarketId, account: AccountId) {
        let to = self.wallet_cell(account);
        if to != self.id {
            self.sent.push((to, Sent::Left(market, account)));
        } else if let Ok(wallet) = self.wallet(account) {
            wallet.left(market);
        }
    }

    /// Money that came for an instruction goes back; a market that is final lets the account go.
    pub(super) fn give_back(&mut self, market: MarketId, account: AccountId, amount: i64) {
        if amount <= 0 {
            return;
        }
        self.credit(market, account, amount, CreditKind::Return, amount);
        if self.markets.get(&market).is_none_or(|market| market.finalised) {
            if let Ok(market) = self.market(market) {
                market.entered.remove(&account);
            }
            self.tell_left(market, account);
        }
    }
}
