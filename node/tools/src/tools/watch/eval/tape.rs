//! Reads recorded markets into memory, as changes of price levels and the trades among them.

use std::{collections::BTreeMap, io, path::PathBuf};

use stakehold_actors::domain::types::{MarketStatus, RunnerId, Side};

use crate::tools::{
    recording::{
        book::{Difference, Level, RecordedMarket, best},
        find::{Entry, find},
        json::{Object, objects},
        message::{MarketChange, RunnerStatus, Status},
        reader::Lines,
        source::Source,
        survey::{MarketSurvey, Survey},
    },
    watch::{DAY_MS, HOUR_MS},
};

/// Every market is moved to begin within a few hours of this time, so that the same accounts bet in all.
pub const START_MS: u64 = 20_000 * DAY_MS;
/// Level changes and messages of all recordings together.
const CHANGES_MAX: usize = 10_000_000;
const LENGTH_MS_MAX: u64 = 365 * DAY_MS;

/// One recorded market. Amounts are minor units.
#[derive(Debug, Default)]
pub struct Tape {
    /// From 1.
    pub market: u64,
    pub runners: Vec<u64>,
    pub winners: Vec<u64>,
    pub moments: Vec<Moment>,
    pub trades: Vec<Trade>,
}

/// What one message changed.
#[derive(Debug)]
pub struct Moment {
    pub at: u64,
    pub status: MarketStatus,
    pub in_play: bool,
    pub removed: Vec<u64>,
    /// Indices into the tape's trades.
    pub trades: std::ops::Range<usize>,
    /// The new sizes.
    pub levels: Vec<(Level, f64)>,
}

#[derive(Clone, Copy, Debug)]
pub struct Trade {
    pub at: u64,
    pub in_play: bool,
    /// With the maker's side.
    pub level: Level,
    pub size: f64,
    /// The best resting lay and back before it.
    pub best: (Option<u32>, Option<u32>),
}

pub fn read(paths: &[PathBuf]) -> Result<Vec<Tape>, String> {
    let (mut tapes, mut changes) = (Vec::new(), 0);
    for input in find(paths) {
        let before = tapes.len();
        for entry in input.entries {
            match entry {
                Entry::File(source) => read_source(&source, &mut tapes, &mut changes)
                    .map_err(|error| format!("{source} cannot be used: {error}."))?,
                Entry::Failed { name, error } => return Err(format!("{name} cannot be read: {error}.")),
                Entry::Skipped { .. } => {}
            }
        }
        if tapes.len() == before {
            return Err(format!("{} holds no recorded market with both offers and trades.", input.name));
        }
    }
    Ok(tapes)
}

fn read_source(source: &Source, tapes: &mut Vec<Tape>, changes: &mut usize) -> io::Result<()> {
    let survey = Survey::of(source)?;
    if !survey.is_recording() {
        return Ok(());
    }
    // Figures from a part of a recording would pass for those of the whole.
    if let Some(line) = survey.cut_off {
        return Err(io::Error::other(format!("line {line} is cut off")));
    }
    if let Some((line, why)) = survey.unreadable.first() {
        return Err(io::Error::other(format!("line {line} {why}")));
    }
    let usable = survey.markets.iter().filter(|(_, market)| market.has_offers() && market.unsupported().is_none());
    let mut readers: BTreeMap<&str, Reader> = usable.map(|(name, market)| (&**name, Reader::new(market))).collect();
    let mut lines = Lines::open(source)?;
    while let Some(line) = lines.next_line()? {
        for object in objects(line) {
            let Ok(Object::Message(message)) = object else { continue };
            for change in &message.changes {
                if let Some(reader) = readers.get_mut(&*change.market) {
                    *changes += 1 + reader.take(message.published, change);
                }
            }
        }
        if *changes > CHANGES_MAX {
            return Err(io::Error::other(format!("an evaluation takes at most {CHANGES_MAX} changes of books")));
        }
    }
    for Reader { mut tape, .. } in readers.into_values().filter(|reader| !reader.tape.trades.is_empty()) {
        tape.market = tapes.len() as u64 + 1;
        let start = START_MS + tape.market % 12 * HOUR_MS;
        tape.moments.iter_mut().for_each(|moment| moment.at += start);
        tape.trades.iter_mut().for_each(|trade| trade.at += start);
        tapes.push(tape);
    }
    Ok(())
}

struct Reader {
    recorded: RecordedMarket,
    /// Minor units per recorded unit of size.
    unit: f64,
    first_published: Option<u64>,
    /// The levels before the present message.
    sizes: BTreeMap<Level, f64>,
    tape: Tape,
}

impl Reader {
    fn new(survey: &MarketSurvey) -> Self {
        let (outlook, (_, last)) = (survey.outlook(), survey.definitions());
        let has_won = |status| matches!(status, RunnerStatus::Winner | RunnerStatus::Placed);
        let winners = last.runners.iter().filter(|entry| has_won(entry.status)).map(|entry| entry.runner.0).collect();
        let tape = Tape { runners: outlook.runners.iter().map(|id| id.0).collect(), winners, ..Tape::default() };
        let unit = 100.0 / outlook.unit as f64;
        Self { recorded: RecordedMarket::new(outlook), unit, first_published: None, sizes: BTreeMap::new(), tape }
    }

    /// Returns the number of changed levels.
    fn take(&mut self, published: u64, change: &MarketChange) -> usize {
        let since = published.saturating_sub(*self.first_published.get_or_insert(published)).min(LENGTH_MS_MAX);
        let at = self.tape.moments.last().map_or(since, |last| since.max(last.at));
        let Difference { levels, grown, removed } = self.recorded.apply([change]);
        let (first_trade, in_play) = (self.tape.trades.len(), self.recorded.in_play());
        for ((runner, price), volume) in grown.into_iter().filter(|_| !self.sizes.is_empty() && !change.image) {
            let best_price = |side| best(&self.sizes, runner, side).map(|(level, _)| level.price);
            let best = (best_price(Side::Lay), best_price(Side::Back));
            // Recorded volume counts both sides of a match.
            let size = (volume.0 as f64 * self.unit / 2.0).round();
            if let Some(side) = self.makers_side(runner, price, best).filter(|_| size > 0.0) {
                self.tape.trades.push(Trade { at, in_play, level: Level { runner, side, price }, size, best });
            }
        }
        let levels: Vec<_> = levels.into_iter().map(|level| (level, self.size_now(&level))).collect();
        for &(level, size) in &levels {
            if size > 0.0 {
                self.sizes.insert(level, size)
            } else {
                self.sizes.remove(&level)
            };
        }
        let status = if self.recorded.status() == Status::Open { MarketStatus::Open } else { MarketStatus::Suspended };
        let (removed, changed) = (removed.into_iter().map(|(runner, _)| runner.0).collect(), levels.len());
        let trades = first_trade..self.tape.trades.len();
        self.tape.moments.push(Moment { at, status, in_play, removed, trades, levels });
        changed
    }

    /// `None` if nothing can have traded at the price: a new exchange rate also changes recorded volumes.
    fn makers_side(&self, runner: RunnerId, price: u32, (lay, back): (Option<u32>, Option<u32>)) -> Option<Side> {
        let has_shrunk = |&side: &Side| {
            let level = Level { runner, side, price };
            self.sizes.get(&level).is_some_and(|before| self.size_now(&level) < *before)
        };
        let (lay, back) = (lay.unwrap_or(0), back.unwrap_or(u32::MAX));
        let nearer = || if price - lay <= back - price { Side::Lay } else { Side::Back };
        [Side::Lay, Side::Back].into_iter().find(has_shrunk).or_else(|| (lay..=back).contains(&price).then(nearer))
    }

    fn size_now(&self, level: &Level) -> f64 {
        (self.recorded.size(level).0 as f64 * self.unit).ceil()
    }
}
