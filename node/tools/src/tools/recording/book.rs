//! Reconstructs a market's recorded book after each message.
//!
//! A message applies atomically, so the order of its ladder changes is irrelevant. As on the exchange, a removed runner
//! and a closed market have no offers, regardless of whether or when the recording clears their ladders.
//!
//! If only best-offer tables were recorded, they form the book. Ranks with the same price are summed.

use std::collections::{BTreeMap, BTreeSet};

use stakehold_actors::domain::{
    trading::ladder::Tick,
    types::{Minor, RunnerId, Side},
};

use super::{
    decimal::Micros,
    message::{Definition, MarketChange, Offers, Ranked, RunnerChange, RunnerEntry, RunnerStatus, Status, Traded},
};

/// One price on one side of one runner. `side` is that of the resting orders: `Lay` is what
/// backers can take.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Level {
    pub runner: RunnerId,
    pub side: Side,
    /// In hundredths.
    pub price: u32,
}

/// The levels of a market that have offers, with their sizes.
pub type Ladders = BTreeMap<Level, Minor>;

/// The best level of a side: the highest lay, the lowest back.
pub fn best<V>(ladders: &BTreeMap<Level, V>, runner: RunnerId, side: Side) -> Option<(&Level, &V)> {
    let mut range = ladders.range(Level { runner, side, price: 0 }..=Level { runner, side, price: u32::MAX });
    match side {
        Side::Lay => range.next_back(),
        Side::Back => range.next(),
    }
}

/// The layer's liability in minor units. The exchange refuses an order if this rounds to zero.
pub fn liability(price: u32, size: Minor) -> i128 {
    i128::from(size.0) * (i128::from(price) - 100) / 100
}

/// Why no order can reproduce a recorded level.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Impossible {
    OffLadder,
    /// The size is not a whole number of minor units.
    TooFine,
    LiabilityRoundsToNothing,
    TooLarge,
}

impl Impossible {
    pub fn sentence(self) -> &'static str {
        match self {
            Impossible::OffLadder => "an offer at a price that is not on the ladder",
            Impossible::TooFine => "an offer whose size is finer than the unit of money",
            Impossible::LiabilityRoundsToNothing => "an offer whose liability rounds to nothing",
            Impossible::TooLarge => "an offer larger than the exchange takes",
        }
    }
}

/// Facts about a market's whole recording that are needed before replaying its first message.
///
/// A recording can reinstate a runner or reopen a closed market, but the exchange cannot. Only removals and closes that
/// last to the end are therefore replayed. Each is identified by the 1-based number of the definition that introduces
/// it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Outlook {
    /// The cluster's minor units per unit of the recording's currency.
    pub unit: i64,
    /// The runners that can have offers.
    pub runners: BTreeSet<RunnerId>,
    /// Which of the recorded lists form the book.
    pub offers: Offers,
    pub removals: BTreeMap<RunnerId, u64>,
    pub close: Option<u64>,
}

/// The recorded state of one market.
#[derive(Debug)]
pub struct RecordedMarket {
    outlook: Outlook,
    /// Number of definitions seen so far.
    definitions: u64,
    /// Runners that were not removed.
    live: BTreeSet<RunnerId>,
    status: Status,
    in_play: bool,
    ladders: Ladders,
    /// Price and size by rank, if the book comes from best-offer tables.
    tables: BTreeMap<(RunnerId, Side), BTreeMap<Micros, (Micros, Micros)>>,
    impossible: BTreeMap<(RunnerId, Side, Micros), Impossible>,
    traded: BTreeMap<(RunnerId, Micros), Micros>,
    crossed: BTreeSet<RunnerId>,
    /// For a market on a finer ladder: the recorded sizes by price, under the level that takes them.
    fine: Option<BTreeMap<Level, BTreeMap<Micros, Micros>>>,
}

/// What one message changed in a market.
#[derive(Debug, Default)]
pub struct Difference {
    /// Levels whose recorded size changed.
    pub levels: BTreeSet<Level>,
    /// How much the traded volume grew at a price.
    pub grown: BTreeMap<(RunnerId, u32), Minor>,
    /// Runners that were removed, with their reduction in thousandths of a percent.
    pub removed: Vec<(RunnerId, u32)>,
}

impl RecordedMarket {
    /// A market before its first message. Until a definition says otherwise, it is open.
    pub fn new(outlook: Outlook) -> Self {
        Self {
            definitions: 0,
            live: outlook.runners.clone(),
            outlook,
            status: Status::Open,
            in_play: false,
            ladders: Ladders::new(),
            tables: BTreeMap::new(),
            impossible: BTreeMap::new(),
            traded: BTreeMap::new(),
            crossed: BTreeSet::new(),
            fine: None,
        }
    }

    pub fn status(&self) -> Status {
        self.status
    }

    pub fn in_play(&self) -> bool {
        self.in_play
    }

    pub(crate) fn ladders(&self) -> &Ladders {
        &self.ladders
    }

    /// Whether some runner's best lay is at or above its best back. An exchange would match them.
    pub fn crossed(&self) -> bool {
        !self.crossed.is_empty()
    }

    /// Why the recorded book cannot be reproduced, if so.
    pub fn impossible(&self) -> Option<Impossible> {
        self.impossible.values().next().copied()
    }

    /// Applies all of one message's changes to this market.
    pub fn apply<'a>(&mut self, changes: impl IntoIterator<Item = &'a MarketChange>) -> Difference {
        let mut before: BTreeMap<Level, Minor> = BTreeMap::new();
        let mut difference = Difference::default();
        // An image repeats all traded volume, so growth is measured against the volume before it.
        let mut traded_before = BTreeMap::new();
        for change in changes {
            if change.image {
                for (level, size) in std::mem::take(&mut self.ladders) {
                    before.entry(level).or_insert(size);
                }
                self.tables.clear();
                self.fine.iter_mut().for_each(BTreeMap::clear);
                self.impossible.clear();
                traded_before.append(&mut self.traded);
            }
            if let Some(definition) = &change.definition {
                self.define(definition, &mut before, &mut difference);
            }
            for entry in &change.runners {
                let runner = entry.id();
                for (side, price, size) in self.totals(entry) {
                    self.set(runner, side, price, size, &mut before);
                }
                self.trade(runner, &entry.traded, &traded_before, &mut difference);
            }
        }
        if self.status == Status::Closed {
            for (level, size) in std::mem::take(&mut self.ladders) {
                before.entry(level).or_insert(size);
            }
            self.impossible.clear();
        }
        difference
            .levels
            .extend(before.iter().filter(|(level, size)| self.size(level) != **size).map(|(level, _)| *level));
        let touched: BTreeSet<RunnerId> = before.keys().map(|level| level.runner).collect();
        for runner in touched {
            let lay = best(&self.ladders, runner, Side::Lay);
            let back = best(&self.ladders, runner, Side::Back);
            match (lay, back) {
                (Some((lay, _)), Some((back, _))) if lay.price >= back.price => self.crossed.insert(runner),
                _ => self.crossed.remove(&runner),
            };
        }
        difference
    }

    pub fn size(&self, level: &Level) -> Minor {
        self.ladders.get(level).copied().unwrap_or_default()
    }

    fn define(&mut self, definition: &Definition, before: &mut BTreeMap<Level, Minor>, difference: &mut Difference) {
        self.definitions += 1;
        let lasts = |since: Option<u64>| since.is_some_and(|since| since <= self.definitions);
        self.status = match definition.status {
            Status::Closed if !lasts(self.outlook.close) => Status::Suspended,
            status => status,
        };
        self.in_play |= definition.in_play;
        if definition.has_fine_lines() {
            self.fine.get_or_insert_default();
        }
        for &RunnerEntry { runner, status, reduction, .. } in &definition.runners {
            let removed = status == RunnerStatus::Removed && lasts(self.outlook.removals.get(&runner).copied());
            if !removed || !self.live.remove(&runner) {
                continue;
            }
            difference.removed.push((runner, reduction));
            let gone: Vec<Level> = self.ladders.keys().filter(|level| level.runner == runner).copied().collect();
            for level in gone {
                if let Some(size) = self.ladders.remove(&level) {
                    before.entry(level).or_insert(size);
                }
            }
            self.impossible.retain(|(of, _, _), _| *of != runner);
        }
    }

    /// The prices that a change affects, with their new total sizes.
    fn totals(&mut self, change: &RunnerChange) -> Vec<(Side, Micros, Micros)> {
        let Some(table) = change.table(self.outlook.offers) else {
            let side = |(side, levels): (Side, &[(Micros, Micros)])| {
                levels.iter().map(move |&(price, size)| (side, price, size)).collect::<Vec<_>>()
            };
            return change.ladders.by_side().into_iter().flat_map(side).collect();
        };
        let mut totals = BTreeMap::new();
        for (side, ranks) in table.by_side() {
            let known = self.tables.entry((change.id(), side)).or_default();
            // Start each known price at zero, so that it is removed unless a rank still names it.
            totals.extend(known.values().map(|(price, _)| ((side, *price), Micros(0))));
            for &Ranked { rank, price, size } in ranks {
                if size.0 == 0 {
                    known.remove(&rank)
                } else {
                    known.insert(rank, (price, size))
                };
            }
            for (price, size) in known.values() {
                totals.entry((side, *price)).or_default().0 += size.0;
            }
        }
        totals.into_iter().map(|((side, price), size)| (side, price, size)).collect()
    }

    fn set(&mut self, runner: RunnerId, side: Side, price: Micros, size: Micros, before: &mut BTreeMap<Level, Minor>) {
        if !self.live.contains(&runner) {
            return;
        }
        let (price, size) = self.coarsen(runner, side, price, size).unwrap_or((price, size));
        let key = (runner, side, price);
        self.impossible.remove(&key);
        let level = price.hundredths().filter(|&price| Tick::of_price(price).is_some());
        if let Some(price) = level {
            let level = Level { runner, side, price };
            let old = self.ladders.remove(&level);
            before.entry(level).or_insert(old.unwrap_or_default());
        }
        if size.0 == 0 {
            return;
        }
        match self.possible(level, size) {
            Ok((price, size)) => {
                self.ladders.insert(Level { runner, side, price }, size);
            }
            Err(why) => {
                self.impossible.insert(key, why);
            }
        }
    }

    /// Moves an offer of a finer ladder to the nearest tick that asks no less, so that no book becomes crossed. Returns
    /// that price, and the sum of the offers there.
    fn coarsen(&mut self, runner: RunnerId, side: Side, price: Micros, size: Micros) -> Option<(Micros, Micros)> {
        let (fine, hundredths) = (self.fine.as_mut()?, price.hundredths()?);
        let mut ticks = Tick::all().map(Tick::price);
        let tick = match side {
            Side::Back => ticks.find(|tick| *tick >= hundredths)?,
            Side::Lay => ticks.rfind(|tick| *tick <= hundredths)?,
        };
        let sizes = fine.entry(Level { runner, side, price: tick }).or_default();
        sizes.insert(price, size);
        let sum = sizes.values().fold(0_i64, |sum, size| sum.saturating_add(size.0));
        Some((Micros(i64::from(tick) * (Micros::ONE / 100)), Micros(sum)))
    }

    fn possible(&self, price: Option<u32>, size: Micros) -> Result<(u32, Minor), Impossible> {
        let price = price.ok_or(Impossible::OffLadder)?;
        let size = Minor(size.in_units(self.outlook.unit).ok_or(Impossible::TooFine)?);
        if size > Minor::MAX_AMOUNT {
            return Err(Impossible::TooLarge);
        }
        if liability(price, size) == 0 {
            return Err(Impossible::LiabilityRoundsToNothing);
        }
        Ok((price, size))
    }

    /// Records traded volume. Traded prices may lie between the ladder's ticks.
    fn trade(
        &mut self,
        runner: RunnerId,
        traded: &Traded,
        earlier: &BTreeMap<(RunnerId, Micros), Micros>,
        difference: &mut Difference,
    ) {
        match traded {
            Traded::Unchanged => {}
            Traded::Cleared => self.traded.retain(|(of, _), _| *of != runner),
            Traded::Levels(levels) => {
                for &(price, size) in levels {
                    let key = (runner, price);
                    let before = self.traded.insert(key, size).or(earlier.get(&key).copied()).unwrap_or_default();
                    let grown = Micros((size.0 - before.0).max(0)).in_units(self.outlook.unit);
                    if let (Some(price), Some(grown @ 1..)) = (price.hundredths(), grown) {
                        let sum = difference.grown.entry((runner, price)).or_default();
                        *sum += Minor(grown);
                    }
                }
            }
        }
    }
}
