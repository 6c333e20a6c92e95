//! Checks committed commands against the clients' requests.
//!
//! A command must have been requested, and be committed in the right cell, within its deadline and no more often than
//! it was sent. A second funding may carry only the shortfall. Unauthorised requests must be refused, and a reference
//! used for only one request must never be reported as taken.
//!
//! This module deliberately has its own translation of requests into commands, written from the API's definition.

use std::collections::{BTreeMap, BTreeSet};

use smallvec::SmallVec;
use stakehold_actors::{
    api::{ApiError, CancelOrder, NewOrder, Principal, Request, Response},
    domain::{
        command::{Command, Effect, Verdict},
        matches::MatchAction,
        ordering::{
            batch::Amendment,
            instruction::{Fund, IndexedReplacement, Instruction, OrderKey, Replacement},
            order_details::OrderRefs,
        },
        past::format,
        types::{AccountId, MarketId, Minor, OrderRequest, Refusal},
    },
    shell::Limits,
};
use stakehold_raft::{
    CellId, Cells, NodeId,
    ids::kind,
    machine::Stamp,
    replica::{Item, Outcome},
};

use super::{
    bet_delays::Delays,
    cancels::{self, Funding},
    capacity::is_order,
    i6_calls::Calls,
    sportsbook,
};
use crate::{
    books::{Books, Entry},
    cluster::{provider::is_payer, seam::EPOCH_MS},
    oracles::{Violation, facts::as_asked},
    table::Table,
};

/// Two moments may seem nearer by so much: windows are a few milliseconds long, and timers count in
/// milliseconds.
pub(super) const GRAIN_MS: u64 = 20;

/// So long after its settlement nodes make a market final, in milliseconds.
pub const FINAL_AFTER_MS: u64 = 8_000;

/// So long may what a node says itself wait for its entry, in milliseconds: it does not know what comes before.
const SAID_BEFORE_MS: u64 = 3_000;

const UNASKED: &str = "nobody asked for it";

/// The node that proposed an entry, if its log has found no room since some moment, in virtual microseconds.
pub type Full = Option<(NodeId, u64)>;

/// A command as bytes: what is compared.
type Words = Vec<u8>;

#[derive(Debug, Default)]
pub struct Asked {
    said: Table<Words, Said>,
    orders: Table<OrderKey, Order>,
    /// When a market was settled, at first and after each correction, by its cell's time.
    settled: BTreeMap<MarketId, BTreeSet<Stamp>>,
    /// Results that were the last, and old enough, at a moment when a node asked for some to be final.
    ripe: BTreeMap<MarketId, Stamp>,
    /// Since when cells know when their markets were settled, by their own time.
    noting: BTreeMap<CellId, Stamp>,
    /// When a market last became final or a journal was trimmed, in virtual microseconds.
    pub last_upkeep_us: u64,
    pub journal_keep_ms: Option<u64>,
    pub delays: Delays,
    pub calls: Calls,
    cancels: cancels::ByLogs,
    tickets: sportsbook::FirstAsked,
}

#[derive(Debug, Default)]
struct Said {
    /// How often, without those times of which the client was told that nothing was done.
    asked: u64,
    committed: u64,
    /// It took effect, once at least.
    done: bool,
}

/// What was asked for under one reference.
#[derive(Debug, Default)]
struct Order {
    /// Mostly one thing.
    wishes: SmallVec<Wish, 1>,
    /// Until when it may be taken, by every try of a call that places it.
    deadlines: SmallVec<u64, 2>,
    /// When a node was first asked for it, in virtual microseconds.
    first_us: u64,
    /// It was once not funded because too much waited for its market's cell.
    congested: bool,
    /// A try had more time than a real gateway with a right clock gives: no new leader expects it for so long.
    outlasts_leaders: bool,
}

#[derive(Debug)]
struct Wish {
    instruction: Instruction,
    /// The hash by which effects name it.
    content: u64,
    said: Said,
    /// After which funding the market's cell has said how much to be short.
    short: Vec<(u8, Minor)>,
}

impl Wish {
    /// Nothing is held for an order of which everybody was told that nothing of it was done.
    fn not_begun(&self) -> Result<(), Violation> {
        if self.said.asked > 0 || self.short.is_empty() {
            return Ok(());
        }
        let (key, short) = (self.instruction.key(), &self.short);
        let message = format!("whoever asked for {key:?} was told that it was not done, and {short:?} was short");
        Err(Violation::new("Gateway", message))
    }
}

/// The cell that an order or a command belongs in; None if there is no such cell.
pub fn cell_of(cells: Cells, command: &Command) -> Option<CellId> {
    match command {
        Command::CreateAccount { account, .. }
        | Command::Deposit { account, .. }
        | Command::Withdraw { account, .. }
        | Command::SetCap { account, .. }
        | Command::SetDiscount { account, .. }
        | Command::Heartbeat { account, .. }
        | Command::RenewHeartbeat { account, .. }
        | Command::Protect { account, .. }
        | Command::CancelEverywhere { account } => Some(cells.cell_of(kind::ACCOUNT, account.0)),
        Command::Fund(_) | Command::FundAll(_) => {
            Some(cells.cell_of(kind::ACCOUNT, command.fundings()[0].instruction.account().0))
        }
        Command::CreateMarket { definition, .. }
        | Command::CreateMarketWith { definition, .. }
        | Command::CreateFirmMarket { definition, .. } => Some(cells.cell_of(kind::EVENT, definition.event.0)),
        Command::Open { market }
        | Command::Suspend { market }
        | Command::TurnInPlay { market, .. }
        | Command::Cancel { market, .. }
        | Command::CancelAll { market, .. }
        | Command::SetPersistence { market, .. }
        | Command::RemoveRunner { market, .. }
        | Command::UpdateMarket { market, .. }
        | Command::Settle { market, .. }
        | Command::Resettle { market, .. }
        | Command::Reconcile { market }
        | Command::SetDelayRules { market, .. }
        | Command::Finalise { market } => there(cells, *market),
        Command::Amend(call) => there(cells, call.market),
        Command::Payment(command) => Some(cells.cell_of(kind::ACCOUNT, command.account().0)),
        Command::Execute { instruction, .. } => there(cells, instruction.market()),
        Command::PutEvent { event, .. } => Some(cells.cell_of(kind::EVENT, event.event.0)),
        Command::Match { call, .. } => Some(cells.cell_of(kind::EVENT, call.event.0)),
        Command::Sportsbook(command) => sportsbook::cell_of(cells, command),
        Command::Correct(correction) => correction.fix.cell(cells),
        Command::Resting { command, .. } | Command::Tested { command, .. } => cell_of(cells, command),
        Command::Marker { .. }
        | Command::Raise { .. }
        | Command::TrimJournal { .. }
        | Command::Step
        | Command::OpenLog { .. }
        | Command::Login(_)
        | Command::By(_)
        | Command::Admin(_)
        | Command::OpenCase { .. }
        | Command::Decide(_) => None,
    }
}

/// The market's cell, if the cluster has it.
pub fn there(cells: Cells, market: MarketId) -> Option<CellId> {
    market.cell().map(CellId).filter(|cell| cell.0 < cells.count())
}

/// What is asked of cells, order by order; nothing when it only looks, or places orders.
pub fn commands_of(request: &Request) -> Vec<Command> {
    // Most calls are, and need not be copied for that.
    if is_order(request) {
        return Vec::new();
    }
    let one = match request.clone() {
        Request::CreateAccount { account, name } => Command::CreateAccount { account, name },
        Request::Deposit { account, amount, reference } => Command::Deposit { account, amount, reference },
        Request::Withdraw { account, amount, reference } => Command::Withdraw { account, amount, reference },
        Request::SetAccountCap { account, cap, reference } => Command::SetCap { account, cap, reference },
        Request::SetAccountDiscount { account, discount_bp, reference } => {
            Command::SetDiscount { account, discount_bp, reference }
        }
        Request::Heartbeat { account, timeout_ms } => Command::Heartbeat { account, timeout_ms },
        Request::CreateMarket { definition, reference } => Command::CreateMarket { definition, reference },
        Request::CreateMarketWith { definition, options, reference } => {
            Command::CreateMarketWith { definition, options, default_non_runners: Default::default(), reference }
        }
        Request::PutEvent { event, reference } => Command::PutEvent { event, reference },
        Request::UpdateMarket { market, update, reference } => Command::UpdateMarket { market, update, reference },
        Request::OpenMarket { market } => Command::Open { market },
        Request::SuspendMarket { market } => Command::Suspend { market },
        Request::TurnInPlay { market, bet_delay_s } => Command::TurnInPlay { market, bet_delay_s },
        Request::Settle { market, result, reference } => Command::Settle { market, result, reference },
        Request::Resettle { market, result, reference } => Command::Resettle { market, result, reference },
        Request::Finalise { market } => Command::Finalise { market },
        Request::RemoveRunner { market, runner, factor, reference } => {
            Command::RemoveRunner { market, runner, factor, reference }
        }
        Request::Cancel { account, market, orders } => {
            let cancel = |CancelOrder { which, reduction }| Command::Cancel {
                account,
                market,
                which,
                reduction,
                in_funding: false,
            };
            return orders.into_iter().map(cancel).collect();
        }
        Request::CancelAll { account, market: Some(market) } => Command::CancelAll { account, market },
        Request::CancelAll { account, market: None } => Command::CancelEverywhere { account },
        Request::SetPersistence { account, market, order, persistence } => {
            Command::SetPersistence { account, market, order, persistence }
        }
        Request::Amend(call) => Command::Amend(call),
        Request::Reconcile { market } => Command::Reconcile { market },
        Request::SetDelayRules { market, rules } => Command::SetDelayRules { market, rules },
        Request::Match(call) | Request::ConfirmedMatch(call) => Command::Match { call, is_firm: false },
        Request::Protect { account, change } => Command::Protect { account, change },
        Request::RenewHeartbeat { account, timeout_ms, nonce } => {
            Command::RenewHeartbeat { account, timeout_ms, nonce }
        }
        Request::Sportsbook(request) => return Vec::from_iter(sportsbook::command_of(*request)),
        Request::Place { .. }
        | Request::PlaceBatch(_)
        | Request::CashOut(_)
        | Request::QuoteCashOut { .. }
        | Request::ReplaceAll { .. }
        | Request::PlaceWith { .. }
        | Request::Replace { .. }
        | Request::ReplaceWith { .. }
        | Request::GetAccount { .. }
        | Request::Statement { .. }
        | Request::Payment(_)
        | Request::ListMarkets
        | Request::GetMarket { .. }
        | Request::Book { .. }
        | Request::ListOrders { .. }
        | Request::PageOrders { .. }
        | Request::GetEvent { .. }
        | Request::ListEvents { .. }
        | Request::GetMarketState { .. }
        | Request::FindMarkets { .. }
        | Request::Browse(_)
        | Request::GetOrder { .. }
        | Request::MarketOrders { .. }
        | Request::ClearedMarkets { .. }
        | Request::GetCleared { .. }
        | Request::Position { .. }
        | Request::Depth { .. }
        | Request::PriceHistory { .. }
        | Request::Trades { .. }
        | Request::GetFunds { .. }
        | Request::AwaitCredits { .. }
        | Request::StartingPrices { .. }
        | Request::GetDelayRules { .. }
        | Request::GetMatch { .. }
        | Request::GetProtection { .. }
        | Request::Status
        | Request::Audit
        | Request::ListAccounts { .. } => return Vec::new(),
    };
    vec![one]
}

/// Whether nothing is asked for but to be told something.
pub fn only_looks(request: &Request) -> bool {
    !is_order(request) && !matches!(request, Request::Cancel { .. }) && commands_of(request).is_empty()
}

/// The orders of a call, and the new prices.
pub fn instructions_of(request: &Request) -> Vec<Instruction> {
    match request.clone() {
        Request::Place { account, market, reference, orders } => {
            let orders = orders.into_iter().map(|order| (order, OrderRefs::default())).collect();
            instructions_of(&Request::PlaceWith { account, market, reference, orders, market_version: None })
        }
        Request::PlaceWith { account, market, reference, orders, market_version } => {
            let place = |(index, (order, refs)): (usize, (NewOrder, OrderRefs))| {
                let order = OrderRequest {
                    account,
                    market,
                    runner: order.runner,
                    side: order.side,
                    price: order.price,
                    size: order.size,
                    persistence: order.persistence,
                    fill_or_kill: order.fill_or_kill,
                    min_fill: order.min_fill,
                    post_only: order.post_only,
                    reference: reference.clone(),
                    index: index as u16,
                };
                Instruction::place(order, refs, market_version)
            };
            orders.into_iter().enumerate().map(place).collect()
        }
        Request::Replace { account, market, order, price, reference } => {
            vec![Instruction::Replace(Replacement { account, market, order, price, reference })]
        }
        Request::ReplaceWith { account, market, order, price, reference, market_version } => {
            let replacement = Replacement { account, market, order, price, reference };
            vec![Instruction::ReplaceWith { replacement, market_version }]
        }
        Request::PlaceBatch(batch) => vec![Instruction::Batch(batch)],
        Request::CashOut(call) => vec![Instruction::CashOut(call)],
        Request::ReplaceAll { account, market, reference, nonce, orders, market_version } => {
            let replace = |(index, (order, price))| {
                let replacement = Replacement { account, market, order, price, reference: reference.clone() };
                Instruction::ReplaceAt(Box::new(IndexedReplacement { replacement, index, nonce, market_version }))
            };
            (0..).zip(orders).map(replace).collect()
        }
        _ => Vec::new(),
    }
}

/// What a command says, without what the node that proposes it adds to it.
pub fn words(command: &Command) -> Words {
    let mut command =
        sportsbook::priced(command).map_or_else(|| as_asked(command), |it| sportsbook::unpriced(&it.request));
    if let Command::Cancel { in_funding, .. } = &mut command {
        *in_funding = false;
    }
    postcard::to_vec(&command).expect("plain data")
}

/// Whether to say it twice is more than to say it once.
fn counts(command: &Command) -> bool {
    if sportsbook::overwrites(command) {
        return true;
    }
    if let Command::Match { call, .. } = command.bare() {
        return matches!(call.action, MatchAction::Open | MatchAction::Suspend | MatchAction::TurnInPlay { .. });
    }
    if let Command::Amend(call) = command {
        return call.reference.is_none()
            && call.changes.iter().any(|(_, change)| *change != Amendment::Cancel { reduction: None });
    }
    matches!(
        command,
        Command::Open { .. }
            | Command::Suspend { .. }
            | Command::TurnInPlay { .. }
            | Command::SetPersistence { .. }
            | Command::Cancel { reduction: Some(_), .. }
    )
}

/// Whether the request must not be said again by anybody but whoever said it.
pub fn once(request: &Request) -> bool {
    commands_of(request).iter().any(counts)
}

/// Somebody whose token does not do for this; None if everybody's does.
pub fn stranger(request: &Request) -> Option<Principal> {
    let other = |account: AccountId| Principal::Account(AccountId(if account.0 <= 1 { 2 } else { account.0 - 1 }));
    match request {
        Request::ListMarkets | Request::GetMarket { .. } | Request::Book { .. } => None,
        request => Some(owner(request).map_or(Principal::Account(AccountId(1)), other)),
    }
}

/// The account whose own token does.
pub fn owner(request: &Request) -> Option<AccountId> {
    match request {
        Request::GetAccount { account }
        | Request::Withdraw { account, .. }
        | Request::Statement { account, .. }
        | Request::Heartbeat { account, .. }
        | Request::Place { account, .. }
        | Request::PlaceWith { account, .. }
        | Request::Cancel { account, .. }
        | Request::CancelAll { account, .. }
        | Request::Replace { account, .. }
        | Request::ReplaceWith { account, .. }
        | Request::SetPersistence { account, .. }
        | Request::ListOrders { account, .. }
        | Request::ReplaceAll { account, .. }
        | Request::RenewHeartbeat { account, .. }
        | Request::PageOrders { account, .. } => Some(*account),
        Request::PlaceBatch(batch) => Some(batch.account),
        Request::CashOut(call) => Some(call.account),
        Request::Amend(call) => Some(call.account),
        Request::Sportsbook(request) => sportsbook::owner(request),
        _ => None,
    }
}

impl Asked {
    /// A call has reached a node at `now_us`, which may carry it out until `good_until`.
    pub fn hear(&mut self, call: u64, request: &Request, good_until: u64, now_us: u64) {
        self.calls.hear(call, request, now_us);
        self.tickets.hear(request, now_us);
        for instruction in instructions_of(request) {
            self.delays.hear(&instruction);
            let first = || Order { first_us: now_us, ..Order::default() };
            let order = self.orders.entry(instruction.key()).or_insert_with(first);
            order.deadlines.push(good_until);
            order.outlasts_leaders |= good_until > EPOCH_MS + now_us / 1_000 + Limits::default().deadline_ms;
            match order.wishes.iter_mut().find(|wish| wish.instruction == instruction) {
                Some(wish) => wish.said.asked += 1,
                None => {
                    let (content, said) = (instruction.content(), Said { asked: 1, ..Said::default() });
                    order.wishes.push(Wish { instruction, content, said, short: Vec::new() });
                }
            }
        }
        for command in commands_of(request) {
            self.said.entry(words(&command)).or_default().asked += 1;
            self.cancels.hear(&command, now_us);
        }
    }

    /// The longest bet delay that a call may have to wait for, if it is made at `at_us`.
    pub fn delay_ms(&self, request: &Request, at_us: u64) -> u64 {
        if let Some(ticket) = sportsbook::ticket_of(request) {
            return ticket
                .legs
                .iter()
                .map(|leg| self.delays.longest_delay(leg.market, at_us, at_us))
                .max()
                .unwrap_or(0);
        }
        let Some(key) = request.first_order() else { return 0 };
        let first_us = self.orders.get(&key).map_or(at_us, |order| order.first_us.min(at_us));
        self.delays.longest_delay(key.market, first_us, at_us)
    }

    /// The client was told that nothing of its call was done, and will be: it may go away, or say it anew
    /// under another reference.
    ///
    /// # Errors
    /// When some of it was.
    pub fn not_done(&mut self, request: &Request, answer: &ApiError) -> Result<(), Violation> {
        let take_back = |nth: usize, said: &mut Said, counts: bool| {
            said.asked = said.asked.saturating_sub(1);
            if (counts && said.committed > said.asked) || (said.done && said.asked == 0) {
                let message =
                    format!("{request:?} was answered with {answer:?}, and part {} of it was carried out", nth + 1);
                return Err(Violation::new("Gateway", message));
            }
            Ok(())
        };
        for (nth, command) in commands_of(request).iter().enumerate() {
            take_back(nth, self.said.entry(words(command)).or_default(), counts(command))?;
        }
        for (nth, order) in instructions_of(request).iter().enumerate() {
            let Some(wish) = self.wish(&order.key(), |wish| wish.instruction == *order) else { continue };
            take_back(nth, &mut wish.said, false)?;
            wish.not_begun()?;
        }
        Ok(())
    }

    /// One of the things that were asked for under a reference.
    fn wish(&mut self, key: &OrderKey, is_it: impl Fn(&Wish) -> bool) -> Option<&mut Wish> {
        self.orders.get_mut(key)?.wishes.iter_mut().rfind(|wish| is_it(wish))
    }

    /// That a reference is another order's is told only where another order was asked for under it: whoever asks again
    /// for the same one has the same answer, also while that is still to come. A batch's later orders may be refused with
    /// the first that differs.
    ///
    /// # Errors
    /// I4 when nobody else has used the reference.
    pub fn is_taken(&self, request: &Request, answer: &Result<Response, ApiError>) -> Result<(), Violation> {
        let taken = Err(Refusal::ReferenceReused);
        let told = |nth: usize| match answer {
            Ok(Response::Placed { reports, .. }) => reports.get(nth).is_some_and(|report| report.outcome == taken),
            Err(ApiError::Refused(refusal)) => Err(*refusal) == taken,
            _ => false,
        };
        if let Some((_, order)) = instructions_of(request).iter().enumerate().find(|(nth, _)| told(*nth)) {
            let (key, content) = (order.key(), order.content());
            let mut asked = self.orders.get(&key).into_iter().flat_map(|order| &order.wishes);
            if asked.all(|wish| wish.content == content) {
                let message = format!("{key:?} is said to be another order's, and nobody has asked for another");
                return Err(Violation::new("I4", message));
            }
        }
        Ok(())
    }

    /// Holds what was committed against what was asked.
    ///
    /// # Errors
    /// What nobody asked for, not so often, not here, not any more, or not of a node with a full disk.
    pub fn committed(&mut self, entry: &Entry<'_>, books: &Books, now_us: u64, full: Full) -> Result<(), Violation> {
        for (item, outcome) in entry.items.iter().zip(entry.outcomes) {
            let (Item::Command(command), Outcome::Verdict(verdict)) = (item, outcome) else { continue };
            if let (Command::Finalise { .. } | Command::TrimJournal { .. }, Verdict::Done) = (command, verdict) {
                self.last_upkeep_us = now_us;
            }
            // What nodes say themselves.
            let themselves = match command {
                Command::Marker { .. } | Command::Raise { .. } | Command::Step => true,
                // These come from acts, payers and providers, which have oracles of their own.
                Command::Payment(_)
                | Command::Admin(_)
                | Command::Login(_)
                | Command::Decide(_)
                | Command::Correct(_) => true,
                Command::CreateAccount { account, .. } if is_payer(*account) => true,
                Command::TrimJournal { before } => {
                    let now = entry.stamp.max(EPOCH_MS + now_us / 1_000);
                    self.journal_keep_ms.is_some_and(|keep_ms| before + keep_ms <= now)
                }
                Command::Finalise { market } => {
                    let mut settled = self.settled.get(market).into_iter().flatten();
                    let seen = settled.rfind(|settled| **settled + SAID_BEFORE_MS <= entry.stamp);
                    // The node's clock may have been set back since it asked, and the result is no younger for that.
                    let now = entry.stamp.max(EPOCH_MS + now_us / 1_000);
                    seen.is_some_and(|settled| entry.stamp >= settled + FINAL_AFTER_MS)
                        || self.ripe.get(market).is_some_and(|settled| now >= settled + FINAL_AFTER_MS)
                }
                _ => false,
            };
            if themselves {
                continue;
            }
            let parts: Vec<Command> = command.fundings().iter().cloned().map(Command::Fund).collect();
            for command in if parts.is_empty() { std::slice::from_ref(command) } else { &parts } {
                self.one(command, verdict, entry, books.cells, now_us)?;
                self.no_room(command, full)?;
            }
        }
        let noting = |item: &Item<Command>| match item {
            Item::Command(Command::Raise { format }) => *format >= format::ORDERS_ARE_FILED,
            _ => false,
        };
        if entry.items.iter().any(noting) {
            self.noting.entry(entry.cell).or_insert(entry.stamp);
        }
        for effect in entry.effects {
            match effect {
                Effect::OrderDecided { key, content, outcome } => {
                    self.cancels.decided(key);
                    if outcome.is_ok() {
                        self.accepted(key, *content)?;
                    }
                }
                Effect::OrderPending { key, content, short, attempt } => {
                    // That nobody asked for it was found when it was committed.
                    let Some(wish) = self.wish(key, |wish| wish.content == *content) else { continue };
                    wish.short.push((*attempt, *short));
                    wish.not_begun()?;
                }
                Effect::Settled { market, .. } => drop(self.settled.entry(*market).or_default().insert(entry.stamp)),
                _ => {}
            }
        }
        self.delays.note_epochs(entry, books, now_us);
        Ok(())
    }

    /// A node whose clock says `now` asks for a result to be final. It knows of no correction that is not committed,
    /// however long its cell takes over both.
    pub fn finalising(&mut self, now: Stamp) {
        let last = self.settled.iter().filter_map(|(market, settled)| Some((*market, *settled.last()?)));
        self.ripe.extend(last.filter(|(_, settled)| settled + FINAL_AFTER_MS <= now));
    }

    /// A market that was settled before `stamp`, and not again since, and can still be corrected.
    pub fn not_final(&self, books: &Books, stamp: Stamp) -> Option<MarketId> {
        let left = |market: &MarketId, settled: &BTreeSet<Stamp>| {
            let cell = there(books.cells, *market)?;
            let since = settled.last().max(Some(self.noting.get(&cell)?))?;
            let market = books.cell(cell).market(*market)?;
            let holds_gains = || {
                books.cells.all().flat_map(|id| books.cell(id).debts().largest()).any(|debt| debt.market == market.id())
            };
            Some(*since <= stamp && !market.settling() && !market.finalised() && !holds_gains())
        };
        self.settled.iter().find(|(market, settled)| left(market, settled) == Some(true)).map(|(market, _)| *market)
    }

    /// Whether the order was once not funded because too much waited for its market's cell.
    pub fn was_congested(&self, order: &OrderKey) -> bool {
        self.orders.get(order).is_some_and(|order| order.congested)
    }

    fn one(
        &mut self,
        command: &Command,
        verdict: &Verdict,
        &Entry { cell, stamp, .. }: &Entry<'_>,
        cells: Cells,
        now_us: u64,
    ) -> Result<(), Violation> {
        let wrong = |why: &str| Err(Violation::new("Gateway", format!("{command:?} was committed in {cell}: {why}")));
        if cell_of(cells, command) != Some(cell) {
            return wrong("it belongs in another cell");
        }
        if self.tickets.is_early(command, &self.delays, now_us) {
            return wrong("the bet delay of a leg is not over");
        }
        let (Command::Execute { instruction, admission } | Command::Fund(Fund { instruction, admission, .. })) =
            command
        else {
            self.cancels.committed(command, verdict, stamp)?;
            return self.command(command, verdict).or_else(wrong);
        };
        let Some(order) = self.orders.get_mut(&instruction.key()) else { return wrong(UNASKED) };
        let Some(wish) = order.wishes.iter().find(|wish| wish.instruction == *instruction) else {
            return wrong(UNASKED);
        };
        if let Command::Fund(fund) = command {
            order.congested |= *verdict == Verdict::Busy;
            if fund.attempt > 1 && !wish.short.contains(&(fund.attempt - 1, fund.amount)) {
                return wrong(&format!(
                    "it is to bring what was short, and that was (funding, short) {:?}",
                    wish.short
                ));
            }
        }
        match self.delays.admitted(instruction, admission, &order.deadlines, now_us) {
            Ok(taken_in_us) if *verdict == Verdict::Funding && !order.outlasts_leaders => {
                self.cancels.funded(&instruction.key(), Funding { taken_in_us, good_until: admission.good_until })
            }
            Ok(_) => Ok(()),
            Err(why) => wrong(&why),
        }
    }

    /// Something was committed that is no order.
    fn command(&mut self, command: &Command, verdict: &Verdict) -> Result<(), &'static str> {
        let said = self.said.get_mut(&words(command)).ok_or(UNASKED)?;
        // The leader proposes prices again if others have changed during their test.
        said.committed +=
            u64::from(!matches!((command, verdict), (Command::Tested { .. }, Verdict::Refused(Refusal::Busy))));
        if counts(command) && said.committed > said.asked {
            return Err("it was done more often than it was asked for");
        }
        if !matches!(verdict, Verdict::Busy | Verdict::Refused(Refusal::Busy)) {
            said.done = true;
            if said.asked == 0 {
                return Err("whoever asked for it was told that it was not done");
            }
        }
        Ok(())
    }

    /// What is left of a full disk is not for new orders.
    fn no_room(&self, command: &Command, full: Full) -> Result<(), Violation> {
        let key = match command {
            Command::Execute { instruction, .. } => instruction.key(),
            Command::Fund(fund) if fund.attempt == 1 => fund.instruction.key(),
            _ => return Ok(()),
        };
        match (full, self.orders.get(&key)) {
            (Some((node, since_us)), Some(Order { first_us, .. })) if *first_us > since_us + GRAIN_MS * 1_000 => {
                let message = format!(
                    "{node}, whose disk is full since {since_us} us, took {key:?}, which was first asked for at {first_us} us"
                );
                Err(Violation::new("Gateway", message))
            }
            _ => Ok(()),
        }
    }

    /// An order has taken effect.
    fn accepted(&mut self, key: &OrderKey, content: u64) -> Result<(), Violation> {
        // That nobody asked for it was found when it was committed.
        let Some(Wish { said, .. }) = self.wish(key, |wish| wish.content == content) else { return Ok(()) };
        said.done = true;
        if said.asked == 0 {
            let message = format!("{key:?} was accepted, and whoever asked for it was told that it was not done");
            return Err(Violation::new("Gateway", message));
        }
        Ok(())
    }
}
