//! The reference exchange: a naive implementation written from the exchange rules. It applies the committed entries and
//! must agree with the cells on every verdict, fill, message, balance, statement line, margin requirement and market
//! view.
//!
//! It shares the exchange's types (commands, views, refusals) but none of its code for matching, exposure, settlement
//! or money. The comparison covers what each entry touched, and everything periodically and at the end. Its violations
//! are named `Reference`.

mod auction;
mod batch;
mod cash_out;
mod catalogue;
mod cell;
mod corrections;
mod cross;
mod delay;
mod filing;
mod holds;
mod lifecycle;
mod lines;
mod market;
mod matches;
mod matching;
mod payments;
mod protocol;
mod related;
mod reserve;
mod rests;
mod rules;
mod slices;
mod sportsbook;
mod views;
mod wallet;

use std::{collections::BTreeMap, iter::repeat, mem::take};

use smallvec::SmallVec;
use stakehold_actors::{
    api::StatementLine,
    domain::{
        base::Needed,
        command::{Command, Effect, Message, Verdict},
        corrections::CorrectionMessage,
        ordering::instruction::{Funded, Instruction, OrderKey},
        sportsbook::BookCommand,
        types::{AccountId, MarketId, Minor, OrderId, Refusal},
        wallet::transfers::CreditKind,
    },
};
use stakehold_raft::{
    CellId, Cells, Machine as _,
    replica::{Item, Outcome},
};

use self::{
    cell::{Cell, Sent, Told},
    wallet::STATEMENT_LINES,
};
use super::{
    Violation, ensure,
    facts::{Facts, one_by_one},
};
use crate::books::{Books, CONGESTED_AT};

type Real = stakehold_actors::domain::cell::Cell;

/// Whether the entry found the stream to the cell that a funding or a ticket's leg goes to at its bound.
fn is_congested(command: &Command, books: &Books, facts: &Facts<'_>) -> bool {
    match command {
        Command::Fund(_) | Command::FundAll(_) => is_full(command.fundings()[0].instruction.market(), books, facts),
        Command::Sportsbook(command) => matches!(&**command, BookCommand::Place(priced) | BookCommand::Hold(priced)
            if priced.request.legs.iter().any(|leg| is_full(leg.market, books, facts))),
        _ => false,
    }
}

fn is_full(market: MarketId, books: &Books, facts: &Facts<'_>) -> bool {
    let Some(to) = market.cell().map(CellId) else { return false };
    let mut streams = books.replica(facts.entry.cell).outbox_depths();
    let waiting = streams.find(|(cell, ..)| *cell == to).map_or(0, |(_, waiting, _)| waiting);
    waiting - facts.sent.iter().filter(|(cell, _)| *cell == to).count() >= CONGESTED_AT
}

#[derive(Debug)]
pub struct Exchange {
    cells: Cells,
    naive: BTreeMap<CellId, Cell>,
    notes: sportsbook::compare::InFlight,
}

impl Exchange {
    pub fn new(cells: Cells) -> Self {
        Self { cells, naive: BTreeMap::new(), notes: BTreeMap::new() }
    }

    pub fn entry(&mut self, books: &Books, facts: &Facts<'_>) -> Result<(), Violation> {
        let (entry, cells) = (facts.entry, self.cells);
        let real = books.cell(entry.cell);
        let make = || Cell::new(entry.cell, cells, real.accounts_per_step());
        let naive = self.naive.entry(entry.cell).or_insert_with(make);
        naive.stamp = entry.stamp;
        naive.told.clear();
        naive.sent.clear();
        for (number, (item, outcome)) in entry.items.iter().zip(entry.outcomes).enumerate() {
            naive.fire();
            if let (Item::Command(command), Outcome::Verdict(verdict)) = (item, outcome) {
                // Only the exchange knows its hash of the tested prices.
                let is_outdated =
                    matches!((command, verdict), (Command::Tested { .. }, Verdict::Refused(Refusal::Busy)));
                let must = naive.command(command, is_congested(command, books, facts) || is_outdated);
                ensure!(must == *verdict, "Reference", "{command:?} is answered {verdict:?} and must be {must:?}");
                naive.report_paid_debts();
            }
            for taken in facts.taken_by(number) {
                match (&taken.message, taken.later) {
                    (Message::Funded(funded), Some(later)) => naive.arrive_with_others(funded, later),
                    (message, _) => naive.message(message),
                }
                if let (Item::Deliver(delivery), Message::Sportsbook(_)) = (item, &taken.message) {
                    let note = self.notes.entry((delivery.from, entry.cell)).or_default().pop_front();
                    naive.take_note(delivery.from, note.expect("it was compared when it was sent"));
                }
                naive.report_paid_debts();
            }
        }
        naive.is_trimmed = real.journal().is_some_and(|journal| journal.start().sequence > 0);
        told(&mut naive.told, entry.effects)?;
        sent(&naive.sent, &facts.sent)?;
        sportsbook::compare::entry(naive, real, facts, &mut self.notes)?;
        touched(naive, real, facts)?;
        house(naive, real)?;
        self.needed(books, facts)
    }

    /// What market actors are told that an instruction needs, of every instruction in the entry.
    fn needed(&self, books: &Books, facts: &Facts<'_>) -> Result<(), Violation> {
        for instruction in facts.all_instructions() {
            let cell = instruction.market().cell().map(CellId).filter(|cell| cell.0 < self.cells.count());
            let Some((cell, naive)) = cell.and_then(|cell| Some((cell, self.naive.get(&cell)?))) else { continue };
            let (is, must) = (books.cell(cell).needed(instruction), naive.needed(instruction));
            ensure!(is == must, "Reference", "{instruction:?} is said to need {is:?}, and needs {must:?}");
            filing::instruction(naive, books.cell(cell), instruction)?;
            if matches!(instruction, Instruction::CashOut(_)) {
                let is_accepted = matches!(must, Needed::Verdict(Ok(_)));
                let (is, must) = (
                    books.cell(cell).cashed_out(instruction),
                    is_accepted.then(|| &naive.cash_outs[&instruction.key()]),
                );
                ensure!(is.as_ref() == must, "Reference", "{instruction:?} gave {is:?} and must give {must:?}");
            }
            if let Some(must) = naive.batch_outcome(instruction) {
                // Where a refusal is not stored with a market, the leader answers with the verdict alone.
                let bare = || Some(Err(must.as_ref().err()?.refusal.into()));
                let is = books.cell(cell).batch_outcome(instruction).or_else(bare);
                ensure!(is.as_ref() == Some(&must), "Reference", "{instruction:?} gave {is:?} and must give {must:?}");
            }
        }
        Ok(())
    }

    /// All of a cell.
    pub fn cell(&self, books: &Books, id: CellId) -> Result<(), Violation> {
        let (real, Some(naive)) = (books.cell(id), self.naive.get(&id)) else { return Ok(()) };
        for account in each_once(naive.wallets.keys().copied().chain(real.accounts())) {
            wallet(naive, real, account)?;
            statements(naive, real, account)?;
        }
        for id in each_once(naive.markets.keys().copied().chain(real.market_ids())) {
            market(naive, real, id)?;
            filing::market(naive, real, id)?;
            let (Some(other), Some(market)) = (real.market(id), naive.markets.get(&id)) else { continue };
            for account in each_once(other.accounts().chain(market.stakes.iter().map(|stake| stake.account))) {
                stake(naive, real, id, account)?;
            }
            for id in market.orders.iter().map(|order| order.id) {
                order(naive, real, market.id, id)?;
            }
            let mut lists: BTreeMap<AccountId, Vec<OrderId>> = BTreeMap::new();
            for order in &market.orders {
                lists.entry(order.account).or_default().push(order.id);
            }
            for account in other.accounts() {
                let is: Vec<OrderId> = real.orders_of(account, Some(id)).iter().map(|order| order.order).collect();
                let must = lists.remove(&account).unwrap_or_default();
                ensure!(is == must, "Reference", "the orders of {account} in {id} are {is:?} and must be {must:?}");
            }
            ensure!(lists.is_empty(), "Reference", "{id} must have orders of {:?}", lists.keys());
            for runner in &market.definition.runners {
                let is = other.traded(runner.id);
                let must = market.traded.get(&runner.id).into_iter().flatten();
                let must: Vec<(u32, Minor)> = must.map(|(price, stake)| (*price, Minor(*stake))).collect();
                ensure!(is == must, "Reference", "{id} shows {is:?} traded on {} and must show {must:?}", runner.id);
            }
            let sums = market.stakes.iter().flat_map(|stake| {
                stake.positions.iter().map(move |(runner, position)| ((stake.account, *runner), *position))
            });
            views::market(naive, real, id)?;
            let state = other.state();
            let (is, must) = ((state.version, &state.catalogue), (market.market_version, &market.catalogue));
            ensure!(is == must, "Reference", "{id} has (version, catalogue) {is:?} and must have {must:?}");
            let (is, must) =
                ((state.reconciliation, state.starting_prices), (market.auctions.stage, market.auctions.published()));
            ensure!(is == must, "Reference", "{id} has the starting prices {is:?} and must have {must:?}");
            let sums: BTreeMap<_, _> = sums.filter(|(_, position)| *position != (0, 0)).collect();
            let mut fills = market.positions();
            fills.retain(|_, position| *position != (0, 0));
            ensure!(sums == fills, "Reference", "the reference's own sums in {id} are {sums:?}, its fills {fills:?}");
        }
        for (id, must) in &naive.event_records {
            let is = real.markets().event(*id);
            ensure!(is.as_ref() == Some(must), "Reference", "an event is {is:?} and must be {must:?}");
        }
        payments::compare(naive, real)?;
        views::orders(naive, real)?;
        sportsbook::compare::cell(naive, real)?;
        house(naive, real)
    }

    /// What costs too much to look at before everything is at rest.
    pub fn at_rest(&self, books: &Books) -> Result<(), Violation> {
        sportsbook::compare::at_rest(&self.naive, books)?;
        self.naive.iter().try_for_each(|(id, naive)| views::pages(naive, books.cell(*id)))
    }
}

/// In their order. What either exchange names is compared, and mostly both name the same.
fn each_once<T: Ord>(named: impl IntoIterator<Item = T>) -> SmallVec<T, 8> {
    let mut named: SmallVec<T, 8> = named.into_iter().collect();
    named.sort_unstable();
    named.dedup();
    named
}

/// Compares what an entry has changed, and what it should have changed, whether it did or not.
fn touched(naive: &mut Cell, real: &Real, facts: &Facts<'_>) -> Result<(), Violation> {
    let mut due = Vec::new();
    for id in take(&mut naive.markets_touched) {
        let Some(market) = naive.markets.get_mut(&id) else { continue };
        let orders = take(&mut market.touched).into_iter().filter_map(|at| market.orders.get(at));
        due.extend(orders.map(|order| (id, order.id, order.account)));
    }
    for account in each_once(facts.accounts.iter().copied().chain(take(&mut naive.wallets_touched))) {
        wallet(naive, real, account)?;
        views::account(naive, real, account)?;
        noted(naive, real, account)?;
    }
    let stakes = due.iter().map(|(market, _, account)| (*market, *account));
    for (market, account) in each_once(facts.stakes.iter().copied().chain(stakes)) {
        stake(naive, real, market, account)?;
    }
    for id in &facts.markets {
        market(naive, real, *id)?;
        views::market(naive, real, *id)?;
    }
    let shown = facts.entry.effects.iter().filter_map(|effect| match effect {
        Effect::Order { order, .. } => Some((order.market, order.order)),
        _ => None,
    });
    for (market, id) in each_once(shown.chain(due.iter().map(|(market, id, _)| (*market, *id)))) {
        order(naive, real, market, id)?;
    }
    Ok(())
}

/// Whom it concerns: what is told to one must come in its order; of others it does not matter.
fn about(told: &Told) -> (u8, Option<&OrderKey>, u64) {
    match told {
        Told::Decided(key, _) | Told::Pending(key, ..) | Told::Delayed(key, _) => (0, Some(key), 0),
        Told::Trade(market, _) => (1, None, market.0),
        Told::Settled(market, _) => (2, None, market.0),
        Told::HeartbeatExpired(account) => (3, None, account.0),
        Told::Redefined(market, _) => (4, None, market.0),
    }
}

fn told(must: &mut Vec<Told>, effects: &[Effect]) -> Result<(), Violation> {
    let mut told: Vec<Told> = vec![];
    for effect in effects {
        match effect {
            Effect::OrderDecided { key, outcome, .. } => told.push(Told::Decided(key.clone(), outcome.clone())),
            Effect::OrderPending { key, short, attempt, .. } => told.push(Told::Pending(key.clone(), *short, *attempt)),
            Effect::OrderDelayed { key, due, .. } => told.push(Told::Delayed(key.clone(), *due)),
            Effect::Market(delta) => told.extend(delta.trades.iter().map(|trade| Told::Trade(delta.market, *trade))),
            Effect::Redefined(state) => told.push(Told::Redefined(state.view.summary.market, state.version)),
            Effect::Settled { market, version } => told.push(Told::Settled(*market, *version)),
            Effect::HeartbeatExpired { account } => told.push(Told::HeartbeatExpired(*account)),
            _ => {}
        }
    }
    if told == *must {
        return Ok(());
    }
    told.sort_by(|a, b| about(a).cmp(&about(b)));
    must.sort_by(|a, b| about(a).cmp(&about(b)));
    let at = told.iter().zip(must.iter()).position(|(told, must)| told != must).unwrap_or(told.len().min(must.len()));
    ensure!(told == *must, "Reference", "told was {:?}, and it must be {:?}", told.get(at), must.get(at));
    Ok(())
}

/// A line of a message: to whom, of which kind, about what.
type Line = (CellId, u8, MarketId, AccountId, i64, u8, i64);
/// An instruction from a wallet: to whom, and the account's means if they are told.
type Funding<'a> = (CellId, &'a Funded, Option<i64>);

fn sent(must: &[(CellId, Sent)], messages: &[(CellId, Message)]) -> Result<(), Violation> {
    let messages: Vec<(CellId, Message)> =
        messages.iter().flat_map(|(to, message)| repeat(*to).zip(one_by_one(message.clone()))).collect();
    let (mut fundings, mut lines): (Vec<Funding<'_>>, Vec<Line>) = (vec![], vec![]);
    for (to, message) in &messages {
        match message {
            Message::FundedAll { .. } => unreachable!("it is compared one by one"),
            Message::Funded(funded) => fundings.push((*to, funded, None)),
            Message::Unpaid { funded, means } => fundings.push((*to, funded, Some(means.0))),
            Message::Credits { market, lines: credits } => lines.extend(
                credits.iter().map(|l| (*to, 0, *market, l.account, l.amount.0, l.kind as u8, l.left_market.0)),
            ),
            Message::Collect { market, lines: collects } => {
                lines.extend(collects.iter().map(|l| (*to, 1, *market, l.account, l.amount.0, l.kind as u8, 0)));
            }
            Message::CancelAll { account, market } => lines.push((*to, 2, *market, *account, 0, 0, 0)),
            Message::Left { market, accounts } => {
                lines.extend(accounts.iter().map(|account| (*to, 3, *market, *account, 0, 0, 0)));
            }
            Message::CancelTakenIn { account } => lines.push((*to, 4, MarketId(0), *account, 0, 0, 0)),
            Message::Correction(message) => match &**message {
                CorrectionMessage::Notice { market, correction, accounts } => {
                    lines.extend(accounts.iter().map(|account| (*to, 5, *market, *account, correction.0 as i64, 0, 0)));
                }
                CorrectionMessage::VoidLegs { correction, legs } => {
                    lines.extend(
                        legs.markets.iter().map(|market| (*to, 7, *market, AccountId(0), correction.0 as i64, 0, 0)),
                    );
                }
                CorrectionMessage::Paid { market, lines: paid } => {
                    lines.extend(paid.iter().map(|(account, amount)| (*to, 6, *market, *account, amount.0, 0, 0)));
                }
            },
            Message::Marker { .. }
            | Message::Policy(_)
            | Message::Standing { .. }
            | Message::Barred { .. }
            | Message::Forget { .. }
            | Message::Unverified { .. }
            | Message::Oversight(_)
            | Message::Sportsbook(_) => {}
        }
    }
    let (mut right_fundings, mut right): (Vec<Funding<'_>>, Vec<Line>) = (vec![], vec![]);
    for (to, line) in must {
        match line {
            Sent::Funded(funded, means) => right_fundings.push((*to, funded, *means)),
            Sent::Credit(market, account, amount, kind, left) => {
                right.push((*to, 0, *market, *account, amount.0, *kind as u8, left.0));
            }
            Sent::Collect(market, account, amount, kind) => {
                right.push((*to, 1, *market, *account, amount.0, *kind as u8, 0));
            }
            Sent::CancelAll(account, market) => right.push((*to, 2, *market, *account, 0, 0, 0)),
            Sent::Left(market, account) => right.push((*to, 3, *market, *account, 0, 0, 0)),
            Sent::Notice(market, account, id) => right.push((*to, 5, *market, *account, *id as i64, 0, 0)),
            Sent::VoidLegs(market, id) => right.push((*to, 7, *market, AccountId(0), *id as i64, 0, 0)),
            Sent::Paid(market, account, amount) => right.push((*to, 6, *market, *account, *amount, 0, 0)),
            Sent::CancelTakenIn(account) => right.push((*to, 4, MarketId(0), *account, 0, 0, 0)),
        }
    }
    for lines in [&mut lines, &mut right] {
        lines.sort_unstable();
        // A repayment, and what it frees, can come in any parts.
        lines.dedup_by(|part, sum| {
            let is_freed = |line: &Line| (line.1, line.5, line.6) == (0, CreditKind::Correction as u8, line.4);
            let is_part = (part.0, part.1, part.2, part.3) == (sum.0, sum.1, sum.2, sum.3)
                && (part.1 == 6 || is_freed(part) && is_freed(sum));
            if is_part {
                (sum.4, sum.6) = (sum.4 + part.4, sum.6 + part.6);
            }
            is_part
        });
    }
    // Each stream has its order; between them there is none.
    fundings.sort_by_key(|(to, ..)| *to);
    right_fundings.sort_by_key(|(to, ..)| *to);
    ensure!(lines == right, "Reference", "sent was {lines:?}, and it must be {right:?}");
    ensure!(fundings == right_fundings, "Reference", "sent was {fundings:?}, and it must be {right_fundings:?}");
    Ok(())
}

fn wallet(naive: &Cell, real: &Real, account: AccountId) -> Result<(), Violation> {
    let must = naive.wallets.get(&account).map(|wallet| {
        let markets: Vec<MarketId> = wallet.markets.keys().copied().collect();
        let heartbeat = wallet.heartbeat.map_or(0, |(timeout_ms, _)| timeout_ms);
        (wallet.available, wallet.owed, wallet.in_markets(), wallet.cap, wallet.discount, heartbeat, markets)
    });
    let is = real.wallet(account).map(|wallet| {
        let heartbeat = wallet.heartbeat.map_or(0, |heartbeat| heartbeat.timeout_ms);
        let cap = wallet.cap.map(|cap| cap.0);
        let (available, owed, in_markets) = (wallet.available().0, wallet.owed().0, wallet.in_markets().0);
        (available, owed, in_markets, cap, wallet.discount_bp, heartbeat, wallet.markets().collect())
    });
    ensure!(
        is == must,
        "Reference",
        "the wallet of {account} (available, owed, in markets, cap, discount, heartbeat, markets) is {is:?} and must be {must:?}"
    );
    Ok(())
}

/// Lines of a page of a statement.
const LINES: usize = 4;

/// What the entry has noted in the account's statement. What goes back at once for several instructions
/// has no order of its own: that of the statement is taken over, if it adds up.
fn noted(naive: &mut Cell, real: &Real, account: AccountId) -> Result<(), Violation> {
    let Some(must) = naive.wallets.get_mut(&account) else { return Ok(()) };
    let new = must.take_new();
    let Some(told) = real.statement(account, None, new) else { return Ok(()) };
    must.take_order(&told, new);
    lines(account, told, must.statement(None, new))
}

/// All that is kept of the account's statement, in one piece and in pages; and its name.
fn statements(naive: &Cell, real: &Real, account: AccountId) -> Result<(), Violation> {
    let (Some(must), Some(is)) = (naive.wallets.get(&account), real.wallet(account)) else { return Ok(()) };
    ensure!(*is.name == *must.name, "Reference", "{account} is called {:?} and must be {:?}", is.name, must.name);
    for (before, limit) in [(None, STATEMENT_LINES + 1), (Some(must.noted), LINES), (Some(must.noted / 2), LINES)] {
        let told = real.statement(account, before, limit).unwrap_or_default();
        lines(account, told, must.statement(before, limit))?;
    }
    Ok(())
}

fn lines(account: AccountId, is: Vec<StatementLine>, must: Vec<StatementLine>) -> Result<(), Violation> {
    let at = is.iter().zip(&must).position(|(is, must)| is != must).unwrap_or(is.len().min(must.len()));
    ensure!(
        is == must,
        "Reference",
        "the statement of {account} says {:?} where it must say {:?}",
        is.get(at),
        must.get(at)
    );
    Ok(())
}

fn stake(naive: &Cell, real: &Real, id: MarketId, account: AccountId) -> Result<(), Violation> {
    let must = naive.markets.get(&id).map(|market| (market.margin(account), market.held_of(account)));
    let is = real.market(id).map(|market| (market.margin(account).0, real.markets().held(account, id).0));
    ensure!(is == must, "Reference", "{account} has (margin, held) {is:?} in {id} and must have {must:?}");
    let must = naive.markets.get(&id).map(|market| (market.epoch, naive.cancels(market, account)));
    let is = real.admission(account, id, 0).map(|admission| (admission.epoch, admission.cancel_epoch));
    ensure!(
        is == must,
        "Reference",
        "an order of {account} is let into {id} in (epoch, cancels) {is:?}; it is {must:?}"
    );
    Ok(())
}

fn market(naive: &Cell, real: &Real, id: MarketId) -> Result<(), Violation> {
    let must = naive
        .markets
        .get(&id)
        .map(|m| (m.status, m.in_play, m.epoch, m.version, m.reached.is_some(), m.clearing, m.finalised));
    let is = real
        .market(id)
        .map(|m| (m.status(), m.in_play(), m.epoch(), m.settlement(), m.settling(), m.clearing().0, m.finalised()));
    ensure!(
        is == must,
        "Reference",
        "{id} is (state, in play, epoch, settlement, under way, clearing, final) {is:?} and must be {must:?}"
    );
    let is = real.pending_result(id).and_then(|pending| pending.seconds_left);
    let must = naive.markets.get(&id).and_then(|market| Some(market.rest.as_ref()?.seconds));
    ensure!(is == must, "Reference", "the result of {id} rests for {is:?} s more, and must for {must:?}");
    Ok(())
}

fn order(naive: &Cell, real: &Real, market: MarketId, id: OrderId) -> Result<(), Violation> {
    let must = naive.markets.get(&market).and_then(|market| {
        let order = &market.orders[market.place_of(id)?];
        Some((order.account, market.view(order)))
    });
    let is = real.order(market, id);
    ensure!(is == must, "Reference", "order {id} is {is:?} and must be {must:?}");
    Ok(())
}

fn house(naive: &Cell, real: &Real) -> Result<(), Violation> {
    let totals = real.totals();
    let rounding = naive.rounding + naive.cross + naive.book.result;
    let must = (i128::from(naive.commission), i128::from(rounding), i128::from(naive.cross));
    let is = (totals.commission, totals.rounding, real.ledger().cross_income());
    ensure!(
        is == must,
        "Reference",
        "the house of {} has (commission, rounding, cross) {is:?} and must have {must:?}",
        real.id()
    );
    Ok(())
}
