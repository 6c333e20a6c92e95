//! A cell's snapshot encoding, which is also the input to its state hash.
//!
//! ```text
//! part                                                 since
//! version u8
//! format u16                                           version 4
//! head
//! buckets of wallets
//! buckets of cancels, of statement roots; history      format 4
//! verdicts
//! number of markets, then for each:
//!   id, market, funding
//!   supplement                                         format 12
//!   stakes of sliced matches, trail of the holds       format 13
//!   verdicts                                           format 3
//!   archive state                                      format 4
//!   non-runner policy, refusals, self-cancels          format 11
//!   extension, detail tree, filing state               format 11
//!   extension of the copy that is being archived       format 11
//!   its supplement, before that                        format 12
//! interruptions                                        format 10
//! wallets' refusals; journal                           format 11
//! buckets of events, of results; order locator         format 11
//! buckets of heartbeat expiries; cross income          format 11
//! flags of the following parts u8                      format 11
//! logins                                               if bit 0
//! administration                                       if bit 1
//!   staff's totals, requesters of withdrawals          format 12
//!   feeds' heartbeats, buckets of feeders, people      format 12
//!   corrections and their debts                        format 12
//! ledger log                                           if bit 2
//! protection                                           if bit 3
//! cases                                                if bit 4
//! sportsbook                                           if bit 5
//! payments                                             if bit 6
//!   marks, unplayed deposits                           format 12
//! buckets of matches                                   if bit 7
//! whether there are unpaid withdrawals                 format 13
//! safeguards, tallies, feeds' timeouts                 format 13
//! lost withdrawals, markets' news                      format 13
//! pending results, revealed markets, tickets' stakes   format 13
//! buckets of links, key recoveries, notices; unlinked  format 13
//! ```
//!
//! The parts are concatenated postcard values, except for verdicts. Before format 3 those are buckets. Since then they
//! are written in their in-memory layout, the cell's as two lists: calls, then unassigned. Chunk boundaries only bound
//! the size and have no meaning.

use std::{iter, sync::Arc};

use serde::{Serialize, de::DeserializeOwned};
use stakehold_raft::{
    history::History,
    limit,
    machine::Chunks,
    plain::{self, ReadError},
};

use super::{
    Cell, Head, MarketSlot, archive::ArchiveState, dedup::Verdicts, filing::FilingState, journal::Recorder,
    markets::Markets,
};
use crate::domain::{
    archive::filed_details::DetailTree,
    containers::buckets::Buckets,
    customers::{logins::Logins, person::Care, protection::Protections},
    ledger::log::LedgerLog,
    market::{Changes, Market},
    markets::funding::Funding,
    oversight::AdminState,
    past::format,
    payments::Payments,
    retries::references::References,
    rules::Rules,
    sportsbook::state::Sportsbook,
    types::MarketId,
    wallet::Wallets,
};

/// Version byte of a cell in the first format, which the oldest release can read.
const VERSION_PLAIN: u8 = 3;
/// Version byte that is followed by the format.
const VERSION_WITH_FORMAT: u8 = 4;
const HAS_LOGINS: u8 = 1;
const HAS_ADMIN: u8 = 2;
const HAS_LOG: u8 = 4;
const HAS_PROTECTION: u8 = 8;
const HAS_CASES: u8 = 16;
const HAS_SPORTSBOOK: u8 = 32;
const HAS_PAYMENTS: u8 = 64;
const HAS_MATCHES: u8 = 128;
/// Maximum chunk size in bytes.
const MAX_CHUNK: usize = 256 * 1024;

fn bytes<T: Serialize>(value: &T) -> Vec<u8> {
    plain::write(value, Vec::new())
}

fn split_chunk(bytes: Vec<u8>) -> Vec<Vec<u8>> {
    let most = limit!(MAX_CHUNK, miniature = 1 << 10);
    if bytes.len() <= most { vec![bytes] } else { bytes.chunks(most).map(<[u8]>::to_vec).collect() }
}

impl Cell {
    pub(super) fn chunks(&self) -> Chunks<'_> {
        let (format, rules) = (self.format, self.rules);
        let head = iter::once_with(move || {
            if format == format::FIRST {
                bytes(&(VERSION_PLAIN, &self.head))
            } else {
                bytes(&(VERSION_WITH_FORMAT, format, &self.head))
            }
        });
        let count = iter::once_with(move || bytes(&(self.markets.len() as u64)));
        let (by_market, is_filed) = (rules.answers_by_market, rules.orders_are_filed);
        let markets = self.markets.iter().flat_map(move |slot| {
            let market = bytes(&(slot.market.id(), &*slot.market, &*slot.funding));
            let supplement = (rules.market_safeguards).then(|| slot.market.write_safeguards(rules, Vec::new()));
            let verdicts = by_market.then(|| slot.verdicts.chunks()).into_iter().flatten();
            let archive = is_filed.then(|| bytes(&slot.archive));
            let extension = (rules.market_options)
                .then(|| bytes(&(slot.market.non_runners(), &slot.verdicts.refusals, &*slot.self_cancelled)));
            iter::once(market)
                .chain(supplement)
                .chain(verdicts)
                .chain(archive)
                .chain(extension)
                .chain(self.has_catalogue().then(|| details_bytes(slot, rules)))
        });
        let everywhere = rules.cancels_everywhere;
        let cancels = everywhere.then(|| self.cancels.chunks()).into_iter().flatten();
        let filed = (rules.statements_are_filed)
            .then(|| self.filed.chunks().chain(iter::once_with(move || bytes(&self.history))));
        let wallets = self.wallets.chunks().chain(cancels).chain(filed.into_iter().flatten());
        let parts = head.chain(wallets).chain(self.verdict_chunks(by_market)).chain(count).chain(markets);
        let interruptions = (rules.dates_interruptions).then_some(&*self.interruptions);
        let refusals = (rules.bounded_refusals).then_some(&self.verdicts.calls.refusals);
        let tail = interruptions.into_iter().map(bytes).chain(refusals.into_iter().map(bytes));
        let tail = tail.chain(self.has_journal().then_some(&self.recorder.journal).into_iter().map(bytes));
        let catalogue = self.has_catalogue().then(|| {
            self.events.chunks().chain(self.results.chunks()).chain(iter::once_with(|| bytes(&*self.locator)))
        });
        let tail = tail.chain(catalogue.into_iter().flatten());
        let products =
            (rules.betting_products).then(|| self.expiries.chunks().chain(iter::once_with(|| bytes(&self.cross))));
        let tail = tail.chain(products.into_iter().flatten());
        let tail = tail.chain((rules.logins).then(|| self.optional_chunks()).into_iter().flatten());
        let tail = tail.chain(self.has_unpaid_withdrawals().map(|has_any| bytes(&has_any)));
        let tail = tail.chain((rules.staff_safeguards).then(|| self.safeguard_chunks()).into_iter().flatten());
        Box::new(parts.chain(tail).flat_map(split_chunk))
    }

    fn optional_chunks(&self) -> impl Iterator<Item = Vec<u8>> + Send {
        let logins = (!self.logins.is_empty()).then(|| self.logins.chunks());
        let admin = (!self.admin.is_empty()).then(|| self.admin.chunks(self.rules));
        let log = (self.ledger_log != LedgerLog::default()).then(|| bytes(&self.ledger_log));
        let protections = (!self.protections.is_empty()).then(|| self.protections.chunks());
        let cases = (!self.cases.is_empty()).then_some(&*self.cases);
        let payments = (!self.payments.is_empty()).then(|| self.payments.chunks(self.rules));
        let sportsbook = (!self.sportsbook.is_empty()).then(|| self.sportsbook.chunks(self.rules));
        let matches = (self.matches.count() > 0).then(|| self.matches.chunks());
        let flags = logins.as_ref().map_or(0, |_| HAS_LOGINS)
            | admin.as_ref().map_or(0, |_| HAS_ADMIN)
            | payments.as_ref().map_or(0, |_| HAS_PAYMENTS)
            | log.as_ref().map_or(0, |_| HAS_LOG)
            | protections.as_ref().map_or(0, |_| HAS_PROTECTION)
            | matches.as_ref().map_or(0, |_| HAS_MATCHES)
            | cases.map_or(0, |_| HAS_CASES)
            | sportsbook.as_ref().map_or(0, |_| HAS_SPORTSBOOK);
        iter::once(vec![flags])
            .chain(logins.into_iter().flatten())
            .chain(admin.into_iter().flatten())
            .chain(log)
            .chain(protections.into_iter().flatten())
            .chain(cases.into_iter().map(bytes))
            .chain(sportsbook.into_iter().flatten())
            .chain(payments.into_iter().flatten())
            .chain(matches.into_iter().flatten())
    }

    fn safeguard_chunks(&self) -> impl Iterator<Item = Vec<u8>> + Send {
        let admin = &self.admin;
        let small = (admin.safeguards, &*admin.tallies, &admin.feed_timeouts, &*self.lost_withdrawals, &*self.news);
        let results = (&*self.pending, &*self.revealed, &*self.ticket_stakes);
        iter::once_with(move || bytes(&(small, results, (&*self.moves, self.last_old_market))))
            .chain(admin.people.care.chunks())
    }

    fn read_safeguards(&mut self, bytes: &mut &[u8]) -> Result<(), String> {
        let (admin, (safeguards, tallies, feed_timeouts, lost, news)) = (&mut self.admin, take(bytes, "safeguards")?);
        (admin.safeguards, admin.tallies, admin.feed_timeouts) = (safeguards, Arc::new(tallies), feed_timeouts);
        let (pending, revealed, ticket_stakes) = take(bytes, "pending results")?;
        (self.pending, self.revealed, self.ticket_stakes) =
            (Arc::new(pending), Arc::new(revealed), Arc::new(ticket_stakes));
        let (moves, last_old_market) = take(bytes, "moved matches")?;
        (self.moves, self.last_old_market) = (Arc::new(moves), last_old_market);
        admin.people.care = Care::read(bytes).map_err(|e| format!("the snapshot's links are unreadable: {e}"))?;
        (self.lost_withdrawals, self.news) = (Arc::new(lost), Arc::new(news));
        Vec::from_iter(self.market_ids()).into_iter().for_each(|id| self.derive_guards(id));
        Ok(())
    }

    fn verdict_chunks(&self, by_market: bool) -> Chunks<'_> {
        let Verdicts { calls, unassigned } = &self.verdicts;
        match by_market {
            true => Box::new(calls.chunks().chain(unassigned.chunks())),
            false => Box::new(iter::once_with(|| unassigned.old_chunks()).flatten()),
        }
    }

    pub(super) fn read(&self, bytes: &[u8]) -> Result<Cell, String> {
        let (version, mut rest) = bytes.split_first().ok_or("the snapshot is empty")?;
        let rest = &mut rest;
        let format = match *version {
            VERSION_PLAIN => format::FIRST,
            VERSION_WITH_FORMAT => take(rest, "format")?,
            other => {
                return Err(format!(
                    "the snapshot has version {other}, this program reads {VERSION_PLAIN} and \
                     {VERSION_WITH_FORMAT}: run the program that wrote it"
                ));
            }
        };
        if format > self.max_format {
            return Err(too_new(format, self.max_format));
        }
        let rules = format::rules(format);
        let head: Head = take(rest, "head")?;
        if (head.id, head.cells) != (self.head.id, self.head.cells) {
            return Err(format!(
                "the snapshot is of cell {} of {}, not {} of {}",
                head.id,
                head.cells.count(),
                self.head.id,
                self.head.cells.count()
            ));
        }
        let mut wallets = Wallets::read(rest).map_err(|e| format!("the snapshot's wallets are unreadable: {e}"))?;
        let cancels = if rules.cancels_everywhere {
            Buckets::read(rest).map_err(|e| format!("the snapshot's cancels are unreadable: {e}"))?
        } else {
            Buckets::default()
        };
        let (filed, history) = if rules.statements_are_filed {
            let filed =
                Buckets::read(rest).map_err(|e| format!("where the snapshot's statements are is unreadable: {e}"))?;
            let mut history: History = take(rest, "history")?;
            history.take_over(&self.history);
            (filed, history)
        } else {
            (Buckets::default(), History::default())
        };
        let by_market = rules.answers_by_market;
        let mut verdicts = if by_market {
            let calls = verdicts_or_error(References::read(rest))?;
            Verdicts { calls, unassigned: verdicts_or_error(References::read(rest))? }
        } else {
            Verdicts { calls: References::default(), unassigned: verdicts_or_error(References::read_old(rest))? }
        };
        let count: u64 = take(rest, "number of markets")?;
        let mut markets = Markets::default();
        for _ in 0..count {
            let (id, mut market, funding): (MarketId, Market, Funding) = take(rest, "markets")?;
            if rules.market_safeguards {
                take_supplement(rest, rules, &mut market)?;
            }
            let mut verdicts =
                if by_market { verdicts_or_error(References::read(rest))? } else { References::default() };
            let mut archive = if rules.orders_are_filed { take(rest, "past")? } else { ArchiveState::None };
            let mut self_cancelled = Arc::default();
            if rules.market_options {
                market.set_non_runners(take(rest, "non-runner policy")?);
                verdicts.refusals = take(rest, "refusals")?;
                self_cancelled = Arc::new(take(rest, "self-cancels")?);
            }
            let (details, filing) = if rules.catalogue {
                take_details(rest, rules, &mut market, &mut archive)?
            } else {
                Default::default()
            };
            let (market, funding, verdicts) = (Arc::new(market), Arc::new(funding), Arc::new(verdicts));
            if market.id() != id
                || !markets.push(MarketSlot { market, funding, verdicts, self_cancelled, archive, details, filing })
            {
                return Err(format!("the snapshot's market {id} is out of its place"));
            }
        }
        let is_dated = rules.dates_interruptions;
        let interruptions = if is_dated { Arc::new(take(rest, "interruptions")?) } else { Arc::default() };
        if rules.bounded_refusals {
            verdicts.calls.refusals = take(rest, "refusals")?;
        }
        let mut recorder = Recorder { volume_bytes: self.recorder.volume_bytes, ..Recorder::default() };
        if rules.journal {
            recorder.journal = take(rest, "journal")?;
            recorder.journal.take_over(&self.recorder.journal);
        }
        let (mut events, mut results, mut locator) = Default::default();
        if rules.catalogue {
            events = Buckets::read(rest).map_err(|e| format!("the snapshot's events are unreadable: {e}"))?;
            results = Buckets::read(rest).map_err(|e| format!("the snapshot's results are unreadable: {e}"))?;
            locator = Arc::new(take(rest, "order locator")?);
        }
        let (mut expiries, mut cross) = Default::default();
        if rules.betting_products {
            expiries = Buckets::read(rest).map_err(|e| format!("the snapshot's heartbeats are unreadable: {e}"))?;
            cross = take(rest, "income from cross-matching")?;
        }
        let flags: u8 = if rules.logins { take(rest, "flags")? } else { 0 };
        let logins = if flags & HAS_LOGINS > 0 { Logins::read(rest) } else { Ok(Logins::default()) };
        let logins = logins.map_err(|e| format!("the snapshot's logins are unreadable: {e}"))?;
        let admin = if flags & HAS_ADMIN > 0 { AdminState::read(rest, rules) } else { Ok(AdminState::default()) };
        let admin = admin.map_err(|e| format!("the snapshot's administration is unreadable: {e}"))?;
        let ledger_log = if flags & HAS_LOG > 0 { take(rest, "ledger log")? } else { LedgerLog::default() };
        let protections = if flags & HAS_PROTECTION > 0 { Protections::read(rest) } else { Ok(Protections::default()) };
        let protections = protections.map_err(|e| format!("the snapshot's limits are unreadable: {e}"))?;
        let cases = if flags & HAS_CASES > 0 { Arc::new(take(rest, "cases")?) } else { Arc::default() };
        let sportsbook =
            if flags & HAS_SPORTSBOOK > 0 { Sportsbook::read(rest, rules) } else { Ok(Sportsbook::default()) };
        let sportsbook = sportsbook.map_err(|e| format!("the snapshot's sportsbook is unreadable: {e}"))?;
        sportsbook.count_stakes(&mut wallets);
        let payments = if flags & HAS_PAYMENTS > 0 { Payments::read(rest, rules) } else { Ok(Payments::default()) };
        let payments = payments.map_err(|e| format!("the snapshot's payments are unreadable: {e}"))?;
        let matches = if flags & HAS_MATCHES > 0 { Buckets::read(rest) } else { Ok(Buckets::default()) };
        let matches = matches.map_err(|e| format!("the snapshot's matches are unreadable: {e}"))?;
        let has_unpaid_withdrawals = rules.unpaid_withdrawals && take(rest, "unpaid withdrawals")?;
        let (max_format, quiet, filing) = (self.max_format, self.quiet, self.filing);
        let mut cell = Cell {
            format,
            rules,
            max_format,
            quiet,
            head,
            wallets,
            cancels,
            interruptions,
            history,
            filed,
            filing,
            recorder,
            ledger_log,
            events,
            results,
            logins,
            payments,
            has_unpaid_withdrawals,
            lost_withdrawals: Arc::default(),
            news: Arc::default(),
            pending: Arc::default(),
            revealed: Arc::default(),
            moves: Arc::default(),
            last_old_market: None,
            ticket_stakes: Arc::default(),
            admin,
            protections,
            cases,
            sportsbook,
            locator,
            matches,
            expiries,
            cross,
            verdicts,
            markets,
            changes: Changes::default(),
            postings: Vec::new(),
        };
        if rules.staff_safeguards {
            cell.read_safeguards(rest)?;
        }
        if rest.is_empty() { Ok(cell) } else { Err(format!("the snapshot has {} bytes too many", rest.len())) }
    }
}

fn details_bytes(slot: &MarketSlot, rules: &Rules) -> Vec<u8> {
    let written = plain::write(&(&slot.details, &slot.filing), slot.market.write_details(Vec::new()));
    match &slot.archive {
        ArchiveState::Filing(market, ..) if rules.corrections => {
            market.write_details(market.write_safeguards(rules, written))
        }
        ArchiveState::Filing(market, ..) => market.write_details(written),
        _ => written,
    }
}

fn take_supplement(bytes: &mut &[u8], rules: &Rules, market: &mut Market) -> Result<(), String> {
    market.read_safeguards(rules, bytes).map_err(|e| format!("the snapshot's market supplement cannot be read: {e}"))
}

fn take_details(
    bytes: &mut &[u8],
    rules: &Rules,
    market: &mut Market,
    archive: &mut ArchiveState,
) -> Result<(DetailTree, FilingState), String> {
    market.read_details(bytes).map_err(|e| e.to_string())?;
    let details = take(bytes, "detail tree")?;
    let filing = take(bytes, "filing state")?;
    if let ArchiveState::Filing(market, ..) = archive {
        if rules.corrections {
            take_supplement(bytes, rules, Arc::make_mut(market))?;
        }
        Arc::make_mut(market).read_details(bytes).map_err(|e| e.to_string())?;
    }
    Ok((details, filing))
}

/// The error message for a format that this node does not support.
pub(super) fn too_new(format: u16, max_format: u16) -> String {
    format!(
        "this cell has format {format}, and this node knows formats up to {max_format}: run the newer program here, \
         or take `format` out of its configuration"
    )
}

fn verdicts_or_error(read: Result<References, ReadError>) -> Result<References, String> {
    read.map_err(|e| format!("the snapshot's answers are unreadable: {e}"))
}

fn take<T: DeserializeOwned>(bytes: &mut &[u8], what: &str) -> Result<T, String> {
    let (value, rest) =
        postcard::take_from_bytes(bytes).map_err(|e| format!("the snapshot's {what} cannot be read: {e}"))?;
    *bytes = rest;
    Ok(value)
}
