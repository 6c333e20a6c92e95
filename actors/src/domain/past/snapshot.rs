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
//!   safeguards                                         format 12
//!   stakes of sliced matches, trail of the holds       format 13
//!   verdicts                                           format 3
//!   archive state                                      format 4
//!   non-runner policy, refusals, self-cancels          format 11
//!   details, detail tree, filing state                 format 11
//!   details of the copy that is being archived         format 11
//!   its safeguards, before that                        format 12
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
//! moved matches, last market with old selection ids    format 13
//! buckets of links, key recoveries, notices; unlinked  format 13
//! ```
//!
//! The parts are concatenated postcard values, except for verdicts. Before format 3 those are buckets. Since then they
//! are written in their in-memory layout, the cell's as two lists: calls, then unassigned. Chunk boundaries only bound
//! the size and have no meaning.

use std::{error::Error, iter, sync::Arc};

use serde::{Serialize, de::DeserializeOwned};
use stakehold_raft::{CellId, Cells, limit, machine::Chunks, plain::ReadError};

use super::format;
use crate::domain::{
    base::Base,
    containers::{
        buckets::Buckets,
        encoding::{encode, take},
    },
    customers::{
        logins::Logins,
        person::{Care, People},
        protection::Protections,
    },
    ledger::log::LedgerLog,
    lifecycle::Heartbeats,
    markets::MarketSlot,
    retries::references::References,
    sportsbook::Sportsbook,
    staff::Policy,
    state::{State, Subjects},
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

fn split_chunk(bytes: Vec<u8>) -> Vec<Vec<u8>> {
    let most = limit!(MAX_CHUNK, miniature = 1 << 10);
    if bytes.len() <= most { vec![bytes] } else { bytes.chunks(most).map(<[u8]>::to_vec).collect() }
}

/// One part after the other. Each is encoded only when its turn comes.
struct Parts<'a>(Vec<Chunks<'a>>);

impl<'a> Parts<'a> {
    fn chunks<I: Iterator<Item = Vec<u8>> + Send + 'a>(
        &mut self,
        is_stored: bool,
        chunks: impl FnOnce() -> I + Send + 'a,
    ) {
        if is_stored {
            self.0.push(Box::new(iter::once_with(chunks).flatten()));
        }
    }

    fn value(&mut self, is_stored: bool, value: impl Serialize + Send + 'a) {
        self.chunks(is_stored, move || iter::once(encode(&value)));
    }
}

pub(crate) fn chunks(State { format, base, recorder, approvals, subjects }: &State) -> Chunks<'_> {
    let Base { rules, ledger, wallets, debts, markets, matches, verdicts, .. } = base;
    let Subjects { customers, admin, payments, book, lifecycle, corrections } = subjects;
    let mut parts = Parts(Vec::new());
    let ids = (base.id, base.cells, base.accounts_per_step, markets.last_market, markets.last_order);
    let head =
        (ids, &markets.by_event, &base.deadlines, &ledger.audits, ledger.posted, ledger.measured, &ledger.journal);
    parts.value(*format == format::FIRST, (VERSION_PLAIN, head));
    parts.value(*format != format::FIRST, (VERSION_WITH_FORMAT, format, head));
    parts.chunks(true, || wallets.chunks());
    parts.chunks(rules.cancels_everywhere, || markets.cancels.chunks());
    parts.chunks(rules.statements_are_filed, || wallets.filed.chunks());
    parts.value(rules.statements_are_filed, &base.history);
    parts.chunks(rules.answers_by_market, || verdicts.calls.chunks().chain(verdicts.unassigned.chunks()));
    parts.chunks(!rules.answers_by_market, || verdicts.unassigned.old_chunks().into_iter());
    parts.value(true, markets.len() as u64);
    parts.chunks(true, || markets.iter().flat_map(|slot| slot.chunks(rules)));
    parts.value(rules.dates_interruptions, &*markets.interruptions);
    parts.value(rules.bounded_refusals, &verdicts.calls.refusals);
    parts.value(rules.journal, &recorder.journal);
    parts.chunks(rules.catalogue, || markets.events.chunks().chain(markets.results.chunks()));
    parts.value(rules.catalogue, &*markets.locator);
    parts.chunks(rules.betting_products, || customers.expiries.chunks());
    parts.value(rules.betting_products, &ledger.cross);

    // Staff, their totals, requesters and feeders come only with acts.
    let has_admin = base.acts.count() + approvals.count() + customers.restrictions.count() > 0
        || admin.policy != Policy::default()
        || *lifecycle.heartbeats != Heartbeats::default()
        || !customers.people.is_empty()
        || corrections.made.len() + debts.open.len() + debts.written_off.len() > 0;
    let flags = [
        (HAS_LOGINS, !customers.logins.is_empty()),
        (HAS_ADMIN, has_admin),
        (HAS_LOG, ledger.log != LedgerLog::default()),
        (HAS_PROTECTION, !customers.protections.is_empty()),
        (HAS_CASES, !customers.cases.is_empty()),
        (HAS_SPORTSBOOK, !book.is_empty()),
        (HAS_PAYMENTS, !payments.is_empty()),
        (HAS_MATCHES, matches.known.count() > 0),
    ];
    let flags: u8 = flags.into_iter().filter_map(|(flag, is_set)| is_set.then_some(flag)).sum();
    let has = |flag| rules.logins && flags & flag > 0;
    parts.value(rules.logins, flags);
    parts.chunks(has(HAS_LOGINS), || customers.logins.chunks());
    parts.value(has(HAS_ADMIN), (admin.policy, &*admin.staff, &**approvals, &*base.acts));
    parts.chunks(has(HAS_ADMIN), || customers.restrictions.chunks());
    let has_safeguards = has(HAS_ADMIN) && rules.oversight_safeguards;
    parts.value(has_safeguards, (&*admin.solo, &*payments.requesters, &*lifecycle.heartbeats));
    parts.chunks(has_safeguards, || lifecycle.feeders.chunks().chain(customers.people.chunks()));
    parts.value(has_safeguards, (&*corrections.made, &*debts.open, &*debts.written_off));
    parts.value(has(HAS_LOG), ledger.log);
    parts.chunks(has(HAS_PROTECTION), || customers.protections.chunks());
    parts.value(has(HAS_CASES), &*customers.cases);
    parts.chunks(has(HAS_SPORTSBOOK), || book.chunks(rules));
    parts.chunks(has(HAS_PAYMENTS), || payments.chunks(rules));
    parts.chunks(has(HAS_MATCHES), || matches.known.chunks());

    parts.value(rules.unpaid_withdrawals, payments.has_unpaid_withdrawals);
    let safeguards = (admin.safeguards, &*admin.tallies, &lifecycle.feed_timeouts, &*payments.lost_withdrawals);
    let results = (&*lifecycle.news, &*lifecycle.pending, &*lifecycle.revealed, &*book.ticket_stakes);
    parts.value(rules.staff_safeguards, (safeguards, results, &*lifecycle.moves, matches.last_old_market));
    parts.chunks(rules.staff_safeguards, || customers.people.care.chunks());
    Box::new(parts.0.into_iter().flatten().flat_map(split_chunk))
}

/// `own` is the replica's present state. It gives what a snapshot does not store.
pub(crate) fn read(bytes: &[u8], own: &State, max_format: u16) -> Result<State, String> {
    let unreadable = |error: ReadError| format!("the snapshot cannot be read: {error}");
    let (version, mut rest) = bytes.split_first().ok_or("the snapshot is empty")?;
    let format = match *version {
        VERSION_PLAIN => format::FIRST,
        VERSION_WITH_FORMAT => take(&mut rest).map_err(unreadable)?,
        other => {
            return Err(format!(
                "the snapshot has version {other}, this program reads {VERSION_PLAIN} and \
                 {VERSION_WITH_FORMAT}: run the program that wrote it"
            ));
        }
    };
    if format > max_format {
        return Err(format::too_new(format, max_format));
    }
    let (id, cells, accounts_per_step): (CellId, Cells, _) = take(&mut rest).map_err(unreadable)?;
    if (id, cells) != (own.base.id, own.base.cells) {
        return Err(format!(
            "the snapshot is of cell {id} of {}, not {} of {}",
            cells.count(),
            own.base.id,
            own.base.cells.count()
        ));
    }
    let base =
        Base { rules: format::rules(format), filing: own.base.filing, ..Base::new(id, cells, accounts_per_step) };
    let mut state = State::new(format, base);
    let read = read_base(&mut rest, &mut state).and_then(|()| read_subjects(&mut rest, &mut state));
    read.map_err(|error| format!("the snapshot cannot be read at byte {}: {error}", bytes.len() - rest.len()))?;
    if !rest.is_empty() {
        return Err(format!("the snapshot has {} bytes too many", rest.len()));
    }
    let State { base, recorder, subjects, .. } = &mut state;
    if base.rules.statements_are_filed {
        base.history.take_over(&own.base.history);
    }
    if base.rules.journal {
        recorder.journal.take_over(&own.recorder.journal);
    }
    recorder.volume_bytes = own.recorder.volume_bytes;
    subjects.book.count_stakes(&mut base.wallets);
    Vec::from_iter(base.markets.ids_after(None)).into_iter().for_each(|id| base.derive_guards(id));
    Ok(state)
}

/// From the numbers in the head to the flags.
fn read_base(bytes: &mut &[u8], State { base, recorder, subjects, .. }: &mut State) -> Result<(), Box<dyn Error>> {
    let Base { rules, ledger, wallets, markets, verdicts, .. } = base;
    (markets.last_market, markets.last_order, markets.by_event, base.deadlines) = take(bytes)?;
    (ledger.audits, ledger.posted, ledger.measured, ledger.journal) = take(bytes)?;
    *wallets = Wallets::read(bytes)?;
    if rules.cancels_everywhere {
        markets.cancels = Buckets::read(bytes)?;
    }
    if rules.statements_are_filed {
        (wallets.filed, base.history) = (Buckets::read(bytes)?, take(bytes)?);
    }
    if rules.answers_by_market {
        (verdicts.calls, verdicts.unassigned) = (References::read(bytes)?, References::read(bytes)?);
    } else {
        verdicts.unassigned = References::read_old(bytes)?;
    }
    for _ in 0..take::<u64>(bytes)? {
        let (id, slot) = (take::<MarketId>(bytes)?, MarketSlot::read(bytes, rules)?);
        if slot.market.id() != id || !markets.push(slot) {
            return Err(format!("market {id} is out of its place").into());
        }
    }
    if rules.dates_interruptions {
        markets.interruptions = Arc::new(take(bytes)?);
    }
    if rules.bounded_refusals {
        verdicts.calls.refusals = take(bytes)?;
    }
    if rules.journal {
        recorder.journal = take(bytes)?;
    }
    if rules.catalogue {
        (markets.events, markets.results) = (Buckets::read(bytes)?, Buckets::read(bytes)?);
        markets.locator = Arc::new(take(bytes)?);
    }
    if rules.betting_products {
        (subjects.customers.expiries, ledger.cross) = (Buckets::read(bytes)?, take(bytes)?);
    }
    Ok(())
}

/// From the flags to the end.
fn read_subjects(bytes: &mut &[u8], State { base, approvals, subjects, .. }: &mut State) -> Result<(), Box<dyn Error>> {
    let Subjects { customers, admin, payments, book, lifecycle, corrections } = subjects;
    let flags: u8 = if base.rules.logins { take(bytes)? } else { 0 };
    let has = |flag| flags & flag > 0;
    if has(HAS_LOGINS) {
        customers.logins = Logins::read(bytes)?;
    }
    if has(HAS_ADMIN) {
        (admin.policy, admin.staff, *approvals, base.acts) =
            (take(bytes)?, shared(bytes)?, shared(bytes)?, shared(bytes)?);
        customers.restrictions = Buckets::read(bytes)?;
    }
    if has(HAS_ADMIN) && base.rules.oversight_safeguards {
        (admin.solo, payments.requesters, lifecycle.heartbeats) = (shared(bytes)?, shared(bytes)?, shared(bytes)?);
        (lifecycle.feeders, customers.people) = (Buckets::read(bytes)?, People::read(bytes)?);
        (corrections.made, base.debts.open, base.debts.written_off) = (shared(bytes)?, shared(bytes)?, shared(bytes)?);
    }
    if has(HAS_LOG) {
        base.ledger.log = take(bytes)?;
    }
    if has(HAS_PROTECTION) {
        customers.protections = Protections::read(bytes)?;
    }
    if has(HAS_CASES) {
        customers.cases = shared(bytes)?;
    }
    if has(HAS_SPORTSBOOK) {
        *book = Sportsbook::read(bytes, base.rules)?;
    }
    if has(HAS_PAYMENTS) {
        payments.read(bytes, base.rules)?;
    }
    if has(HAS_MATCHES) {
        base.matches.known = Buckets::read(bytes)?;
    }
    if base.rules.unpaid_withdrawals {
        payments.has_unpaid_withdrawals = take(bytes)?;
    }
    if base.rules.staff_safeguards {
        (admin.safeguards, admin.tallies, lifecycle.feed_timeouts) = (take(bytes)?, shared(bytes)?, take(bytes)?);
        (payments.lost_withdrawals, lifecycle.news, lifecycle.pending) =
            (shared(bytes)?, shared(bytes)?, shared(bytes)?);
        (lifecycle.revealed, book.ticket_stakes, lifecycle.moves) = (shared(bytes)?, shared(bytes)?, shared(bytes)?);
        (base.matches.last_old_market, customers.people.care) = (take(bytes)?, Care::read(bytes)?);
    }
    Ok(())
}

fn shared<T: DeserializeOwned>(bytes: &mut &[u8]) -> Result<Arc<T>, ReadError> {
    take(bytes).map(Arc::new)
}
