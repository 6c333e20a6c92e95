//! The first pass over a recording. Finds its markets, their runners, whether they can be replayed, and the precision
//! that their amounts need.

use std::{
    collections::{BTreeMap, BTreeSet},
    hash::{DefaultHasher, Hash as _, Hasher as _},
    io,
};

use stakehold_actors::domain::{
    trading::{ladder::Tick, lines::Handicap},
    types::{EventId, MarketDefinition, Minor, RunnerId},
};

use super::{
    book::{Outlook, liability},
    decimal::Micros,
    json::{LineError, Object, ends_within_a_message, objects},
    message::{Definition, Message, Offers, RunnerChange, RunnerEntry, RunnerStatus, Status},
    reader::Lines,
    source::Source,
};

/// Candidates for the cluster's minor units per unit of the recording's currency, coarsest first.
///
/// Pennies are used unless they cannot express an offer. For example, 0.21 laid at 1.02 risks 0.42 of a penny, and the
/// exchange refuses a liability that rounds to zero.
pub const UNITS: [i64; 5] = [100, 1_000, 10_000, 100_000, 1_000_000];

/// A summary of one recording.
#[derive(Debug, Default)]
pub struct Survey {
    pub markets: BTreeMap<String, MarketSurvey>,
    messages_total: u64,
    /// The first few unparsable lines, as line number and reason.
    pub unreadable: Vec<(u64, String)>,
    pub unreadable_total: u64,
    /// The recording ends in the middle of this line.
    pub cut_off: Option<u64>,
    /// Lines of other operations than `mcm`, by operation. `None` gathers those beyond the limit.
    other_ops: BTreeMap<Option<String>, SkippedLines>,
    /// Reading failed, or an unreadable line looks like a market message.
    damaged: bool,
}

#[derive(Debug, Default)]
struct SkippedLines {
    total: usize,
    first: Vec<u64>,
}

/// A summary of one recorded market.
#[derive(Debug, Default)]
pub struct MarketSurvey {
    /// The 1-based number of the last message that changes this market.
    pub last_message: u64,
    /// The first and the last.
    definitions: Option<(Definition, Definition)>,
    definitions_total: u64,
    /// Runners that some definition lists as not removed, in order of appearance.
    named: Vec<RunnerEntry>,
    /// Runners that appear in any runner change.
    mentioned: BTreeSet<RunnerId>,
    /// As in [`Outlook`].
    removals: BTreeMap<RunnerId, u64>,
    close: Option<u64>,
    /// The forms in which offers were recorded, each with the entry of [`UNITS`] that it needs.
    offers: BTreeMap<Offers, i64>,
    handicaps: bool,
    off_lines: bool,
    off_ladder: bool,
    digest: DefaultHasher,
}

impl Survey {
    /// Maximum length of `unreadable`.
    const UNREADABLE_KEPT: usize = 20;
    /// Other operations that are named, and line numbers for each.
    const OPS_KEPT: usize = 20;
    const OP_LINES_KEPT: usize = 5;

    /// Reads a recording up to its end or its first read error, which is also where the replay will stop.
    ///
    /// # Errors
    /// If it cannot be opened. Unparsable lines are only counted.
    pub fn of(source: &Source) -> io::Result<Survey> {
        let mut survey = Survey::default();
        let mut lines = Lines::open(source)?;
        while let Ok(Some(line)) = lines.next_line().inspect_err(|_| survey.damaged = true) {
            let mut objects: Vec<_> = objects(line).collect();
            survey.damaged |= objects.iter().any(Result::is_err) && resembles_a_message(line);
            if objects.last().is_some_and(Result::is_err) && ends_within_a_message(line) {
                objects.pop();
                survey.cut_off = Some(lines.number());
            }
            objects.into_iter().for_each(|object| survey.take(lines.number(), object));
        }
        Ok(survey)
    }

    /// Whether the file is a recording, even a damaged one, and not a licence or a catalogue, say.
    pub(crate) fn is_recording(&self) -> bool {
        !self.markets.is_empty() || self.damaged
    }

    /// Notes that count and name the lines which are not replayed.
    pub(crate) fn skipped_lines(&self) -> Vec<String> {
        let mut notes: Vec<String> = self.unreadable.iter().map(|(line, why)| format!("line {line} {why}")).collect();
        if self.unreadable_total > notes.len() as u64 {
            notes.push(format!("{} lines cannot be read; the first {} are named", self.unreadable_total, notes.len()));
        }
        for (op, SkippedLines { total, first }) in &self.other_ops {
            let op = op.as_ref().map_or_else(|| "not `mcm`".into(), |op| format!("`{op}`"));
            let lines = if *total == 1 { "line" } else { "lines" };
            let numbers = first.iter().map(u64::to_string).collect::<Vec<_>>().join(", ");
            let more = if *total > first.len() { format!(" and {} more", total - first.len()) } else { String::new() };
            notes.push(format!("skipped {total} {lines} whose `op` is {op}: {lines} {numbers}{more}"));
        }
        notes
    }

    fn take(&mut self, line: u64, object: Result<Object, LineError>) {
        match object {
            Ok(Object::Message(message)) => self.message(&message),
            Ok(Object::Other(op)) => {
                let op = Some(format!("{op:.40}"));
                let named = self.other_ops.len() < Self::OPS_KEPT || self.other_ops.contains_key(&op);
                let skipped = self.other_ops.entry(op.filter(|_| named)).or_default();
                skipped.total += 1;
                if skipped.first.len() < Self::OP_LINES_KEPT {
                    skipped.first.push(line);
                }
            }
            Err(error) => {
                self.unreadable_total += 1;
                if self.unreadable.len() < Self::UNREADABLE_KEPT {
                    self.unreadable.push((line, error.to_string()));
                }
            }
        }
    }

    fn message(&mut self, message: &Message) {
        self.messages_total += 1;
        for change in &message.changes {
            let market = self.markets.entry(change.market.clone()).or_default();
            market.last_message = self.messages_total;
            (message.published, change).hash(&mut market.digest);
            if let Some(definition) = &change.definition {
                market.define(definition);
            }
            change.runners.iter().for_each(|runner| market.change(runner));
        }
    }
}

fn resembles_a_message(line: &[u8]) -> bool {
    let line = line.trim_ascii_start();
    let has = |word: &[u8]| line.windows(word.len()).any(|window| window.eq_ignore_ascii_case(word));
    line.starts_with(b"{") && (has(b"\"mcm\"") || has(b"\"mc\""))
}

impl MarketSurvey {
    /// A hash of the market's changes and their times, for comparisons within this process.
    pub(crate) fn digest(&self) -> u64 {
        self.digest.finish()
    }

    fn define(&mut self, definition: &Definition) {
        self.definitions_total += 1;
        let number = self.definitions_total;
        self.close = (definition.status == Status::Closed).then(|| self.close.unwrap_or(number));
        for entry in &definition.runners {
            self.handicaps |= entry.handicap.0 != 0;
            self.off_lines |= Handicap::from_millionths(entry.handicap.0).is_none();
            // On a line, that is a push.
            if entry.status == RunnerStatus::Removed && !definition.has_lines() {
                self.removals.entry(entry.runner).or_insert(number);
                continue;
            }
            self.removals.remove(&entry.runner);
            if !self.named.iter().any(|named| named.id() == entry.id()) {
                self.named.push(entry.clone());
            }
        }
        match &mut self.definitions {
            None => self.definitions = Some((definition.clone(), definition.clone())),
            Some((_, last)) => *last = definition.clone(),
        }
    }

    fn change(&mut self, change: &RunnerChange) {
        self.mentioned.insert(change.id());
        self.handicaps |= change.handicap.0 != 0;
        for (_, levels) in change.ladders.by_side() {
            levels.iter().for_each(|&(price, size)| self.offer(Offers::All, price, size));
        }
        for offers in [Offers::Best, Offers::Display] {
            for (_, ranks) in change.table(offers).into_iter().flat_map(|table| table.by_side()) {
                ranks.iter().for_each(|ranked| self.offer(offers, ranked.price, ranked.size));
            }
        }
    }

    /// Refines the unit until it can express this offer, if any unit can.
    fn offer(&mut self, offers: Offers, price: Micros, size: Micros) {
        let unit = self.offers.entry(offers).or_insert(UNITS[0]);
        if size.0 == 0 {
            return;
        }
        let Some(price) = price.hundredths().filter(|&price| Tick::of_price(price).is_some()) else {
            self.off_ladder = true;
            return;
        };
        let fits = |unit: i64| (liability(price, Minor(size.in_units(unit)?)) > 0).then_some(unit);
        if let Some(finer) = UNITS.into_iter().filter(|finer| finer >= unit).find_map(fits) {
            *unit = finer;
        }
    }

    /// The first definition and the last.
    pub fn definitions(&self) -> (Definition, Definition) {
        self.definitions.clone().unwrap_or_default()
    }

    /// The runners that can have offers, with their names if known. Excludes runners removed from the start, and
    /// includes those that have changes but appear in no definition.
    pub fn runners(&self) -> Vec<(RunnerId, Option<String>)> {
        let named: BTreeSet<RunnerId> = self.named.iter().map(RunnerEntry::id).collect();
        let unnamed = self.mentioned.difference(&named).filter(|runner| !self.removals.contains_key(runner));
        let unnamed = unnamed.map(|runner| (*runner, None));
        self.named.iter().map(|entry| (entry.id(), entry.name.clone())).chain(unnamed).collect()
    }

    pub fn outlook(&self) -> Outlook {
        let (&offers, &unit) = self.offers.first_key_value().unwrap_or((&Offers::All, &UNITS[0]));
        let runners: BTreeSet<RunnerId> = self.runners().into_iter().map(|(runner, _)| runner).collect();
        let removals = self.removals.iter().filter(|(runner, _)| runners.contains(runner));
        Outlook {
            unit,
            offers,
            removals: removals.map(|(runner, at)| (*runner, *at)).collect(),
            close: self.close,
            runners,
        }
    }

    /// Whether any offer was recorded. The free files of the historical data service have none.
    pub fn has_offers(&self) -> bool {
        !self.offers.is_empty()
    }

    /// Why the exchange cannot replay this kind of market, if so.
    pub fn unsupported(&self) -> Option<String> {
        let (first, _) = self.definitions();
        if first.betting_type != "ODDS" && !first.has_lines() {
            return Some(format!(
                "its betting type is {}, only ODDS and ASIAN_HANDICAP_DOUBLE_LINE are supported",
                first.betting_type
            ));
        }
        if let Some(ladder) =
            first.price_ladder.as_deref().filter(|&ladder| ladder != "CLASSIC" && !first.has_fine_lines())
        {
            return Some(format!("its prices are on the {ladder} ladder, only CLASSIC is supported"));
        }
        if self.definitions.is_none() && self.off_ladder {
            return Some(
                "its prices are not on the CLASSIC ladder, and the recording holds no definition of it".into(),
            );
        }
        if self.handicaps && !first.has_lines() {
            return Some("its runners have handicaps, and no definition pairs them".into());
        }
        let lines = MarketDefinition {
            winners: 0,
            ..MarketDefinition::win(
                EventId(0),
                "",
                self.runners().into_iter().map(|(id, name)| (id.0, name.unwrap_or_default())),
            )
        };
        if first.has_lines() && (self.off_lines || lines.check_lines().is_err()) {
            return Some(
                "it is ASIAN_HANDICAP_DOUBLE_LINE, but its runners are not pairs on lines in steps of 0.25".into(),
            );
        }
        if first.market_type == "EACH_WAY" {
            return Some("it is an each-way market".into());
        }
        self.runners().is_empty().then(|| "it has no runners".into())
    }
}
