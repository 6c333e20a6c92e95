//! The invariant checks, one file per invariant. An oracle reads the committed state ([`crate::books`]) and the
//! clients' observations. It never trusts a node's own reports and never influences the run.
//!
//! [`Oracles`] combines those that check committed entries. They check what each entry touched, periodically the whole
//! cell, and everything once the cluster has quiesced.

mod bets;
pub mod facts;
mod i1_money;
mod i2_cover;
mod i2_means;
mod i3_streams;
mod i4_references;
mod i5_book;
mod i5_fills;
mod i6_suspension;
mod i9_ledger;
mod journal;
mod reference;
mod tickets;

use std::{
    any::Any,
    collections::{BTreeMap, BTreeSet},
};

use stakehold_actors::{
    api::AuditView,
    domain::{
        command::{Command, Effect, Verdict},
        ordering::instruction::OrderKey,
        reads::fills::FillKind,
        types::ApprovalId,
    },
};
use stakehold_raft::{
    CellId, Cells,
    replica::{Item, Outcome},
};

use self::{
    facts::Facts, i1_money::Money, i2_means::Purses, i3_streams::Streams, i4_references::Answers, i5_book::Pitches,
    i6_suspension::Times, i9_ledger::Ledgers, reference::Exchange,
};
use crate::{
    books::{Books, Entry},
    table::Table,
};

/// Everybody who sees violations: the invariants, rest, and those that are named for what they watch.
#[rustfmt::skip]
pub(crate) const ORACLES: [&str; 25] = [
    "I1", "I2", "I3", "I4", "I5", "I6", "I7", "I8", "I9", "L1",
    "Disk", "Raft", "Reference", "Gateway", "Linearizability", "Feed", "Journal", "Backup", "Format", "Crash",
    "Payments", "Balances", "Bars", "FourEyes", "Shares",
];

/// Something that must never be, and was.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{oracle}: {message}")]
pub struct Violation {
    /// The oracle that saw it: one of [`ORACLES`].
    pub oracle: &'static str,
    pub message: String,
}

impl Violation {
    pub fn new(oracle: &'static str, message: impl Into<String>) -> Self {
        Self { oracle, message: message.into() }
    }

    /// What a panic of the machine says: its own assertions begin with the name of the invariant.
    pub(crate) fn of_panic(payload: &(dyn Any + Send)) -> Self {
        let text = payload
            .downcast_ref::<String>()
            .map(String::as_str)
            .or_else(|| payload.downcast_ref::<&str>().copied())
            .unwrap_or("a panic without words");
        // `assert_eq!` puts its own words first.
        let said = text.split_once("` failed: ").map_or(text, |(_, rest)| rest);
        let named = ["I1", "I2", "I3", "I4", "I5", "I6", "I7", "I8", "I9"]
            .into_iter()
            .find(|name| said.strip_prefix(name).is_some_and(|rest| rest.starts_with(':')));
        Self::new(named.unwrap_or("Crash"), text)
    }
}

/// Returns a [`Violation`] of the named oracle unless the condition holds.
macro_rules! ensure {
    ($condition:expr, $oracle:literal, $($message:tt)+) => {
        if !$condition {
            return Err($crate::oracles::Violation::new($oracle, format!($($message)+)));
        }
    };
}
pub(crate) use ensure;

/// How often what happened.
pub type Counts = BTreeMap<&'static str, u64>;
/// The same while it is counted, several times for each entry.
type Tally = Table<&'static str, u64>;

/// Entries of a cell after which all of it is looked at, at the earliest.
const DEEP_EVERY: u64 = 512;
/// And as many more as the cell has orders, through this: what that costs an entry is bounded.
const ORDERS_AN_ENTRY: u64 = 4;

/// The oracles over committed entries: I1 to I6, I9, the journals and the reference exchange.
#[derive(Debug)]
pub struct Oracles {
    streams: Streams,
    answers: Answers,
    money: Money,
    pitches: Pitches,
    purses: Purses,
    times: Option<Times>,
    ledgers: Ledgers,
    journals: BTreeMap<CellId, journal::Reader>,
    exchange: Option<Exchange>,
    /// Whether I2 and I5 run. Their model of the bets knows no corrections.
    models_bets: bool,
    tickets: tickets::Census,
    /// Entries of each cell until all of it is looked at.
    until_deep: BTreeMap<CellId, u64>,
    delayed: BTreeMap<(OrderKey, u64), facts::Delayed>,
    decided: BTreeSet<ApprovalId>,
    counts: Tally,
}

impl Oracles {
    pub fn new(cells: Cells) -> Self {
        Self {
            streams: Streams::default(),
            answers: Answers::new(cells),
            money: Money::new(cells),
            pitches: Pitches::default(),
            purses: Purses::default(),
            times: Some(Times::default()),
            ledgers: Ledgers::new(cells),
            journals: BTreeMap::new(),
            exchange: Some(Exchange::new(cells)),
            models_bets: true,
            tickets: tickets::Census::default(),
            until_deep: BTreeMap::new(),
            delayed: BTreeMap::new(),
            decided: BTreeSet::new(),
            counts: Tally::default(),
        }
    }

    /// Without the reference exchange, which sees nearly every mistake first: to learn which invariant
    /// a mistake breaks.
    pub(crate) fn invariants(cells: Cells) -> Self {
        Self { exchange: None, ..Self::new(cells) }
    }

    /// An oracle ends at the first command that it has no model of.
    fn end_where_lost(&mut self, entry: &Entry<'_>) {
        for (item, outcome) in entry.items.iter().zip(entry.outcomes) {
            let (Item::Command(command), Outcome::Verdict(verdict)) = (item, outcome) else { continue };
            self.models_bets &= !matches!(command, Command::Correct(_));
            let is_oversight = matches!(verdict, Verdict::ApprovalRequired(_))
                || matches!(
                    command,
                    Command::Login(_) | Command::Admin(_) | Command::Protect { .. } | Command::OpenCase { .. }
                );
            self.exchange.take_if(|_| is_oversight);
            let is_amid_others = matches!(command, Command::Match { .. }) && entry.items.len() > 1;
            self.times.take_if(|_| {
                is_oversight || is_amid_others || matches!(command, Command::Resting { .. } | Command::Correct(_))
            });
        }
    }

    /// Call it right after `books` applied the entry.
    ///
    /// # Errors
    /// The first thing that must not be.
    pub fn entry<'a>(&mut self, books: &Books, entry: &'a Entry<'a>) -> Result<Facts<'a>, Violation> {
        self.end_where_lost(entry);
        let traffic = self.streams.entry(books, entry)?;
        let mut facts = Facts::new(entry, traffic, &mut self.decided);
        facts.follow_delays(&mut self.delayed);
        self.journals.entry(entry.cell).or_default().entry(books.cell(entry.cell), &mut facts)?;
        self.answers.entry(books, &mut facts, &mut self.counts)?;
        self.money.entry(books, &facts)?;
        if let Some(times) = &mut self.times {
            times.entry(books, &facts)?;
        }
        if self.models_bets {
            self.pitches.entry(books, &facts)?;
            i2_cover::entry(books, &facts, &self.pitches)?;
            self.purses.entry(books, &facts, &self.pitches)?;
        }
        self.ledgers.entry(books, &facts)?;
        if let Some(exchange) = &mut self.exchange {
            exchange.entry(books, &facts)?;
        }
        self.note(books, &facts);
        let until = self.until_deep.entry(entry.cell).or_insert(DEEP_EVERY);
        *until -= 1;
        if *until == 0 {
            *until = DEEP_EVERY + self.pitches.orders(entry.cell) / ORDERS_AN_ENTRY;
            self.cell(books, entry.cell)?;
        }
        Ok(facts)
    }

    /// Looks at all of a cell.
    ///
    /// # Errors
    /// The first thing that must not be.
    pub fn cell(&mut self, books: &Books, cell: CellId) -> Result<(), Violation> {
        self.streams.cell(books, cell)?;
        self.money.cell(books, cell)?;
        self.ledgers.cell(books, cell)?;
        if self.models_bets {
            self.pitches.cell(books, cell)?;
            i2_cover::cell(books, cell, &self.pitches)?;
        }
        self.exchange.as_ref().map_or(Ok(()), |exchange| exchange.cell(books, cell))?;
        self.journals.entry(cell).or_default().cell(books.cell(cell))
    }

    /// An audit has told a client this.
    ///
    /// # Errors
    /// When a ledger was never so.
    pub fn audited(&self, audit: &AuditView) -> Result<(), Violation> {
        self.ledgers.told(audit)
    }

    /// Final checks: call it when every message has been taken in and no fault is on.
    ///
    /// # Errors
    /// The first thing that must not be.
    pub fn at_rest(&mut self, books: &Books) -> Result<(), Violation> {
        for cell in books.cells.all() {
            self.cell(books, cell)?;
        }
        if let Some(exchange) = &self.exchange {
            exchange.at_rest(books)?;
        }
        self.streams.at_rest()?;
        self.money.at_rest(books)?;
        self.answers.at_rest(books)
    }

    /// How often what happened, so that a run that tests nothing is noticed.
    pub fn counts(&self) -> Counts {
        self.counts.clone().into_iter().collect()
    }

    fn note(&mut self, books: &Books, facts: &Facts<'_>) {
        let mut count = |what, more: u64| *self.counts.entry(what).or_default() += more;
        count("entry", 1);
        count("item", facts.entry.items.len() as u64);
        count("message", facts.taken.len() as u64);
        for effect in facts.entry.effects {
            match effect {
                Effect::HeartbeatExpired { .. } => count("heartbeat expired", 1),
                Effect::Settled { version: 1, .. } => count("settled", 1),
                Effect::Settled { .. } => count("resettled", 1),
                _ => {}
            }
        }
        for fill in facts.fills.iter().filter(|fill| fill.taker) {
            match fill.kind {
                FillKind::Direct => {}
                FillKind::Cross => count("cross-matched", 1),
                FillKind::StartingPrice => count("auctioned", 1),
            }
        }
        self.tickets.count(books, facts, &mut count);
        count("audit", self.money.take_audits());
        let cell = books.cell(facts.entry.cell);
        for account in &facts.accounts {
            count("in debt", u64::from(cell.wallet(*account).is_some_and(|wallet| wallet.owed().is_positive())));
        }
        for taken in &facts.taken {
            count(
                "collect",
                u64::from(matches!(taken.message, stakehold_actors::domain::command::Message::Collect { .. })),
            );
        }
    }
}

#[cfg(test)]
mod tests;
