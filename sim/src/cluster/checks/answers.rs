//! Checks responses to writes against the log. A response must carry a verdict committed while the request was in
//! flight, and show the state that resulted from it.
//!
//! `i8_reads` checks reads. `i8_verdicts` also checks orders and receipts by reference.

use std::collections::{BTreeMap, BTreeSet};

use stakehold_actors::{
    api::{ApiError, CancelReport, Request, Response, sportsbook::BookResponse},
    domain::{
        command::{Command, Verdict},
        ordering::instruction::{Action, Instruction},
        types::{AccountId, MarketId, Minor, OrderView, Refusal},
    },
    shell::Limits,
};
use stakehold_raft::{
    CellId,
    ids::kind,
    replica::{Item, Outcome},
};

use super::{
    capacity::is_order,
    requests::{commands_of, instructions_of, owner, there, words},
    sealed::{FiledVerdicts, is_final_too_soon},
    sportsbook,
};
use crate::{
    books::{Books, Entry},
    oracles::Violation,
    table::Table,
};

/// Of the time that a node waits for money to be back, what timers may be off.
const TIMERS_MS: u64 = 10;

#[derive(Debug, Default)]
pub struct Answers {
    under_way: BTreeMap<u64, Wanted>,
    /// Who waits for the verdict on a command.
    waiting: Table<Vec<u8>, BTreeSet<u64>>,
    filed: FiledVerdicts,
}

/// A call that is to do something.
#[derive(Debug)]
struct Wanted {
    request: Request,
    commands: Vec<Vec<u8>>,
    /// For each command, what was committed.
    verdicts: Vec<Vec<Committed>>,
    /// What the call changes, as it was after its first verdict and since.
    shown: Vec<Response>,
    /// Whether the account had something in a market, at those moments.
    entered: BTreeSet<bool>,
}

#[derive(Clone, Debug)]
struct Committed {
    verdict: Verdict,
    cell: CellId,
    /// The last message to the wallet's cell, with what was released.
    sent: u64,
}

impl Answers {
    /// A client asks.
    pub fn begin(&mut self, call: u64, request: &Request) {
        let commands: Vec<Vec<u8>> = commands_of(request).iter().map(words).collect();
        if commands.is_empty() {
            return;
        }
        for command in &commands {
            self.waiting.entry(command.clone()).or_default().insert(call);
        }
        let verdicts = vec![Vec::new(); commands.len()];
        let (shown, entered) = Default::default();
        self.under_way.insert(call, Wanted { request: request.clone(), commands, verdicts, shown, entered });
    }

    /// What an entry decided.
    pub fn hear(&mut self, entry: &Entry<'_>, books: &Books) {
        for (item, outcome) in entry.items.iter().zip(entry.outcomes) {
            let (Item::Command(command), Outcome::Verdict(verdict)) = (item, outcome) else { continue };
            if matches!(command, Command::Execute { .. } | Command::Fund(_) | Command::FundAll(_)) {
                continue;
            }
            let filed = self.filed.hear(command, verdict, books.cell(entry.cell));
            let command = words(command);
            for call in self.waiting.get(&command).into_iter().flatten() {
                let Some(wanted) = self.under_way.get_mut(call) else { continue };
                for verdict in filed.iter().chain([verdict]) {
                    wanted.decided(&command, verdict, entry.cell, books);
                }
            }
        }
        for wanted in self.under_way.values_mut() {
            wanted.look(entry.cell, books);
        }
    }

    /// The client has its answer.
    ///
    /// # Errors
    /// When nothing that was committed meanwhile says so.
    pub fn end(&mut self, call: u64, answer: &Result<Response, ApiError>, books: &Books) -> Result<(), Violation> {
        let Some(wanted) = self.under_way.remove(&call) else { return Ok(()) };
        for command in &wanted.commands {
            if let Some(calls) = self.waiting.get_mut(command) {
                calls.remove(&call);
            }
        }
        wanted.explains(answer, books).map_err(|why| {
            let Wanted { request, verdicts, .. } = &wanted;
            let verdicts: Vec<Vec<&Verdict>> =
                verdicts.iter().map(|all| all.iter().map(|committed| &committed.verdict).collect()).collect();
            let message = format!("{request:?} was answered with {answer:?}: {why}; committed was {verdicts:?}");
            Violation::new("I8", message)
        })
    }
}

impl Wanted {
    fn decided(&mut self, command: &[u8], verdict: &Verdict, cell: CellId, books: &Books) {
        let first = self.verdicts.iter().all(Vec::is_empty);
        let wallet = owner(&self.request).map(|account| books.cells.cell_of(kind::ACCOUNT, account.0));
        let sent =
            wallet.and_then(|wallet| books.replica(cell).streams().get(&wallet).map(|(_, last, _)| *last)).unwrap_or(0);
        for (known, verdicts) in self.commands.iter().zip(&mut self.verdicts) {
            if known == command {
                verdicts.push(Committed { verdict: verdict.clone(), cell, sent });
            }
        }
        if first {
            self.shown.extend(self.shows(books));
        }
    }

    /// Whether the account whose orders are all to be cancelled has entered any market.
    fn has_entered(&self, books: &Books) -> Option<bool> {
        let Request::CancelAll { account, market: None } = &self.request else { return None };
        let wallet = books.cell(books.cells.cell_of(kind::ACCOUNT, account.0)).account_view(*account);
        Some(wallet.is_some_and(|wallet| !wallet.markets.is_empty()))
    }

    /// The market, event or account that the answer shows.
    fn shows(&self, books: &Books) -> Option<Response> {
        match &self.request {
            Request::CreateAccount { account, .. }
            | Request::SetAccountCap { account, .. }
            | Request::SetAccountDiscount { account, .. } => {
                let cell = books.cells.cell_of(kind::ACCOUNT, account.0);
                books.cell(cell).account_view(*account).map(Response::Account)
            }
            Request::PutEvent { event, .. } => {
                let cell = books.cells.cell_of(kind::EVENT, event.event.0);
                books.cell(cell).markets().event(event.event).map(|event| Response::Event(Box::new(event)))
            }
            Request::Sportsbook(request) => sportsbook::shows(request, &self.verdicts[0].last()?.verdict, books),
            _ => {
                let market = self.market()?;
                let view = books.cell(there(books.cells, market)?).market_view(market)?;
                Some(Response::Market(Box::new(view)))
            }
        }
    }

    fn market(&self) -> Option<MarketId> {
        match &self.request {
            Request::CreateMarket { .. } | Request::CreateMarketWith { .. } => {
                self.verdicts[0].iter().find_map(|committed| match committed.verdict {
                    Verdict::MarketCreated(market) => Some(market),
                    _ => None,
                })
            }
            Request::OpenMarket { market }
            | Request::SuspendMarket { market }
            | Request::TurnInPlay { market, .. }
            | Request::UpdateMarket { market, .. }
            | Request::Settle { market, .. }
            | Request::Resettle { market, .. }
            | Request::Finalise { market }
            | Request::Reconcile { market }
            | Request::RemoveRunner { market, .. } => Some(*market),
            _ => None,
        }
    }

    /// The books of a cell have changed.
    fn look(&mut self, cell: CellId, books: &Books) {
        if self.verdicts[0].first().is_some_and(|committed| committed.cell == cell) {
            let now = self.shows(books).filter(|now| self.shown.last() != Some(now));
            self.shown.extend(now);
            self.entered.extend(self.has_entered(books));
        }
    }

    fn has(&self, fits: impl Fn(&Verdict) -> bool) -> Result<(), &'static str> {
        match self.verdicts[0].iter().any(|committed| fits(&committed.verdict)) {
            true => Ok(()),
            false => Err("that was not decided while it was asked"),
        }
    }

    fn shown(&self, told: &Response) -> Result<(), &'static str> {
        if self.shown.contains(told) { Ok(()) } else { Err("it was not so at any moment since that was done") }
    }

    fn explains(&self, answer: &Result<Response, ApiError>, books: &Books) -> Result<(), &'static str> {
        if is_final_too_soon(&self.request, answer, books) {
            return Err("the market is sealed, not final");
        }
        let response = match answer {
            Ok(response) => response,
            Err(ApiError::Refused(Refusal::UnknownMarket)) if self.is_nowhere(books) => return Ok(()),
            Err(ApiError::Refused(refusal)) => return self.has(|verdict| *verdict == Verdict::Refused(*refusal)),
            // Who asks again, or may not ask: held elsewhere.
            Err(_) => return Ok(()),
        };
        match (&self.request, response) {
            (Request::CreateAccount { .. }, Response::Account(_))
            | (Request::PutEvent { .. }, Response::Event(_))
            | (
                Request::OpenMarket { .. }
                | Request::SuspendMarket { .. }
                | Request::TurnInPlay { .. }
                | Request::UpdateMarket { .. }
                | Request::Settle { .. }
                | Request::Resettle { .. }
                | Request::Finalise { .. }
                | Request::Reconcile { .. }
                | Request::RemoveRunner { .. },
                Response::Market(_),
            ) => {
                self.has(|verdict| *verdict == Verdict::Done)?;
                self.shown(response)
            }
            (Request::CreateMarket { .. } | Request::CreateMarketWith { .. }, Response::Market(view)) => {
                self.has(|verdict| *verdict == Verdict::MarketCreated(view.summary.market))?;
                self.shown(response)
            }
            (Request::SetAccountCap { .. } | Request::SetAccountDiscount { .. }, Response::Account(_)) => {
                self.has(|verdict| matches!(verdict, Verdict::Wallet(_)))?;
                self.shown(response)
            }
            (Request::Deposit { .. } | Request::Withdraw { .. }, Response::Wallet(receipt)) => {
                self.has(|verdict| matches!(verdict, Verdict::Wallet(committed) if committed == receipt))
            }
            (Request::Heartbeat { .. }, Response::Done) | (Request::Match(_), Response::Match(_)) => {
                self.has(|verdict| *verdict == Verdict::Done)
            }
            (Request::CancelAll { market: None, .. }, Response::Cancelled { reports, funds_pending })
                if reports.is_empty() =>
            {
                self.has(|verdict| *verdict == Verdict::Done)?;
                // There is something to cancel where the account had entered a market. The leader looks when the other
                // cells have heard: by then one market may be final, and the next bet not there yet.
                match self.entered.contains(funds_pending) {
                    true => Ok(()),
                    false => Err("that it has something to cancel is wrong"),
                }
            }
            (Request::CancelAll { account, .. }, Response::Cancelled { reports, funds_pending }) => {
                let told = self.verdicts[0].iter().filter(|committed| {
                    matches!(&committed.verdict, Verdict::CancelledAll { orders, .. }
                        if reports.iter().map(Some).eq(orders.iter().map(report).collect::<Vec<_>>().iter().map(Some)))
                });
                money_is_back(*account, *funds_pending, told, books)
            }
            (Request::Cancel { account, orders, .. }, Response::Cancelled { reports, funds_pending }) => {
                if reports.len() != orders.len() {
                    return Err("there must be a report for each order");
                }
                for (report, verdicts) in reports.iter().zip(&self.verdicts) {
                    let told = verdicts.iter().filter(|committed| tells(&committed.verdict, report));
                    money_is_back(*account, *funds_pending, told, books)?;
                }
                Ok(())
            }
            (Request::RenewHeartbeat { .. }, &Response::Heartbeat { expired_at }) => {
                self.has(|verdict| *verdict == Verdict::Heartbeat { expired_at })
            }
            (Request::Amend(call), Response::Cancelled { reports, funds_pending }) => {
                let told = self.verdicts[0].iter().filter(|committed| {
                    let Verdict::Amended { outcomes, .. } = &committed.verdict else { return false };
                    let must = call.changes.iter().zip(outcomes).map(|((order, _), outcome)| (Some(*order), *outcome));
                    must.eq(reports.iter().map(|report| (report.order, report.outcome)))
                });
                money_is_back(call.account, *funds_pending, told, books)
            }
            (Request::SetPersistence { .. }, Response::Order(view)) => {
                self.has(|verdict| matches!(verdict, Verdict::Order(committed) if committed == view))
            }
            (Request::Sportsbook(_), Response::Sportsbook(told)) => {
                self.has(|verdict| matches!(verdict, Verdict::Done | Verdict::Ticket(_)))?;
                // Odds depend on the node's clock, and the house's totals are not of one moment.
                if matches!(**told, BookResponse::Odds(_) | BookResponse::House(..)) {
                    Ok(())
                } else {
                    self.shown(response)
                }
            }
            _ => Err("that is not an answer to it"),
        }
    }

    /// Its market is in no cell of this cluster.
    fn is_nowhere(&self, books: &Books) -> bool {
        match &self.request {
            Request::Cancel { market, .. }
            | Request::CancelAll { market: Some(market), .. }
            | Request::SetPersistence { market, .. } => there(books.cells, *market).is_none(),
            Request::Amend(call) => there(books.cells, call.market).is_none(),
            _ => self.market().is_some_and(|market| there(books.cells, market).is_none()),
        }
    }
}

/// That released money is still on its way is said only by whoever has waited for it. `took_us`: where nothing
/// else happened, and nobody led anew.
///
/// # Errors
/// When it was said too soon.
pub fn money_awaited(request: &Request, answer: &Result<Response, ApiError>, took_us: u64) -> Result<(), Violation> {
    let least_us = (Limits::default().cancel_wait_ms - TIMERS_MS) * 1_000;
    let waits =
        matches!(request, Request::Cancel { .. } | Request::Amend(_) | Request::CancelAll { market: Some(_), .. });
    match answer {
        Ok(Response::Cancelled { funds_pending: true, .. }) if waits && took_us < least_us => {
            let message = format!("{request:?} was told after {took_us} us that its money is on its way");
            Err(Violation::new("Gateway", message))
        }
        _ => Ok(()),
    }
}

fn report((order, cancelled): &(stakehold_actors::domain::types::OrderId, Minor)) -> CancelReport {
    CancelReport { order: Some(*order), outcome: Ok(*cancelled) }
}

fn tells(verdict: &Verdict, report: &CancelReport) -> bool {
    match verdict {
        Verdict::Cancelled { order, cancelled, .. } => report.order == *order && report.outcome == Ok(*cancelled),
        Verdict::Refused(refusal) => report.order.is_none() && report.outcome == Err(*refusal),
        _ => false,
    }
}

/// Whether one of these verdicts was committed, with its money back in the wallet if that was said.
fn money_is_back<'a>(
    account: AccountId,
    funds_pending: bool,
    told: impl Iterator<Item = &'a Committed>,
    books: &Books,
) -> Result<(), &'static str> {
    let wallet = books.cells.cell_of(kind::ACCOUNT, account.0);
    let mut why = Err("that was not decided while it was asked");
    for committed in told {
        let released = match committed.verdict {
            Verdict::Cancelled { released, .. }
            | Verdict::CancelledAll { released, .. }
            | Verdict::Amended { released, .. } => released,
            _ => Minor::ZERO,
        };
        let back = released == Minor::ZERO
            || committed.cell == wallet
            || books.replica(wallet).acknowledgement(committed.cell).through >= committed.sent;
        if funds_pending || back {
            return Ok(());
        }
        why = Err("the money that was released is not back in the wallet");
    }
    why
}

/// Whether an order's view is of what was asked.
fn is_of(view: &OrderView, instruction: &Instruction) -> bool {
    match instruction.action() {
        Action::Place(order) => {
            (view.market, view.runner, view.side, view.price, view.size, view.persistence, &view.reference, view.index)
                == (
                    order.market,
                    order.runner,
                    order.side,
                    order.price,
                    order.size,
                    order.persistence,
                    &order.reference,
                    order.index,
                )
        }
        Action::Batch(batch) => batch.request(view.index).is_some_and(|order| is_of(view, &Instruction::Place(order))),
        Action::CashOut(call) => {
            (view.market, &view.reference, view.remaining) == (call.market, &call.reference, Minor::ZERO)
        }
        Action::Replace(replacement) => {
            (view.market, view.price, &view.reference)
                == (replacement.market, replacement.price, &replacement.reference)
        }
    }
}

/// The index and outcome of each order in the answer to several. A refused batch has one, under index 0.
pub fn reports(answer: &Result<Response, ApiError>) -> Vec<(u16, Result<&OrderView, Refusal>)> {
    match answer {
        Ok(Response::Placed { reports, .. }) => {
            reports.iter().map(|report| (report.index, report.outcome.as_ref().map_err(|refusal| *refusal))).collect()
        }
        Ok(Response::Batch(Ok(views))) => views.iter().map(|view| (view.index, Ok(view))).collect(),
        Ok(Response::CashedOut(done)) => done.orders.iter().map(|view| (view.index, Ok(view))).collect(),
        Ok(Response::Batch(Err(refused))) => vec![(0, Err(refused.refusal))],
        _ => vec![],
    }
}

/// The answer to orders is an answer to each of them, in their order and of what was asked.
///
/// # Errors
/// When it is not.
pub fn of_orders(request: &Request, answer: &Result<Response, ApiError>) -> Result<(), Violation> {
    let asked = instructions_of(request);
    let right = match (request, answer) {
        (
            Request::Place { market, reference, .. }
            | Request::PlaceWith { market, reference, .. }
            | Request::ReplaceAll { market, reference, .. },
            Ok(Response::Placed { market: of, reference: under, reports }),
        ) => {
            let each = |(at, (report, asked)): (usize, (&stakehold_actors::api::PlaceReport, &Instruction))| {
                usize::from(report.index) == at && report.outcome.as_ref().is_ok_and(|view| is_of(view, asked))
                    || usize::from(report.index) == at && report.outcome.is_err()
            };
            (market, reference, asked.len()) == (of, under, reports.len())
                && reports.iter().zip(&asked).enumerate().all(each)
        }
        (Request::Replace { .. } | Request::ReplaceWith { .. }, Ok(Response::Order(view))) => is_of(view, &asked[0]),
        (Request::PlaceBatch(batch), Ok(Response::Batch(Ok(views)))) => {
            views.iter().map(|view| usize::from(view.index)).eq(0..batch.orders.len())
                && views.iter().all(|view| is_of(view, &asked[0]))
        }
        (Request::PlaceBatch(_), Ok(Response::Batch(Err(_)))) => true,
        (Request::CashOut(call), Ok(Response::CashedOut(done))) => {
            Some(done.value) >= call.min_value
                && done.orders.iter().zip(0..).all(|(view, index)| view.index == index && is_of(view, &asked[0]))
        }
        (_, Ok(_)) => !is_order(request),
        _ => true,
    };
    if right {
        return Ok(());
    }
    Err(Violation::new("I8", format!("{request:?} was answered with {answer:?}, which is not an answer to that")))
}
