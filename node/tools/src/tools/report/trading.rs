//! The reports on wagers, results and voids.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    io,
};

use stakehold_actors::domain::{
    reads::fills::FillKind,
    trading::position,
    types::{MarketId, OrderId, RunnerId},
};

use super::{Entry, Field, ReportError, Sheet, Table};
use crate::protocol::json::{
    events::FillEvent,
    markets::{Market, ResultView},
    orders::Order,
};

#[derive(Default)]
pub(super) struct Wagers {
    /// Fills that wait for the reference in their order's record, which follows them. Oldest first.
    waiting: VecDeque<Wager>,
}

struct Wager {
    at: u64,
    order: OrderId,
    fields: Vec<Field>,
    reference: Option<String>,
}

impl Wager {
    fn write(mut self, sheet: &mut Sheet<'_>) -> io::Result<()> {
        self.fields.push(Field::maybe(self.reference, Field::Text));
        sheet.item(self.at, &self.fields)
    }
}

impl Table for Wagers {
    fn columns(&self) -> &'static str {
        "cell sequence account market runner order side kind price stake liability reference"
    }

    fn types(&self) -> &'static [&'static str] {
        &["fill", "order"]
    }

    fn take(&mut self, entry: &Entry<'_>, sheet: &mut Sheet<'_>) -> Result<(), ReportError> {
        if entry.kind == "fill" {
            let FillEvent { account, market, runner, order, side, price, size, kind, .. } = entry.data()?;
            let mut fields = entry.place();
            fields.extend([account.0, market.0, runner.0, order.0].map(Field::number));
            fields.extend([Field::word(side), Field::word(kind), Field::price(price)]);
            fields.extend([size, position::cost(side, size, price)].map(|amount| Field::Sum(amount.0.into())));
            self.waiting.push_back(Wager { at: entry.at, order, fields, reference: None });
        } else if !self.waiting.is_empty() {
            let Order { order, reference, .. } = entry.data()?;
            for wager in self.waiting.iter_mut().filter(|wager| wager.order == order) {
                wager.reference = Some(reference.as_str().into());
            }
        }
        while let Some(wager) = self.waiting.pop_front_if(|wager| wager.reference.is_some() || wager.at != entry.at) {
            wager.write(sheet)?;
        }
        Ok(())
    }

    fn finish(&mut self, sheet: &mut Sheet<'_>) -> io::Result<()> {
        self.waiting.drain(..).try_for_each(|wager| wager.write(sheet))
    }
}

/// Finds what has changed between the records of a market.
pub(super) struct Results {
    /// Lists non-runners, and leaves out first results that are not void.
    only_voids: bool,
    /// The cell and time of the latest `open` record. The markets that follow it at that time have not changed.
    opening: Option<(u16, u64)>,
    settlements: BTreeMap<MarketId, u32>,
    removed: BTreeSet<(MarketId, RunnerId)>,
    /// The stakes matched at the starting price in unsettled markets. A market's own `matched` leaves them out.
    auctioned: BTreeMap<MarketId, i128>,
}

impl Results {
    pub fn new(only_voids: bool) -> Self {
        Self {
            only_voids,
            opening: None,
            settlements: BTreeMap::new(),
            removed: BTreeSet::new(),
            auctioned: BTreeMap::new(),
        }
    }
}

impl Table for Results {
    fn columns(&self) -> &'static str {
        "cell sequence market event_name name change settlement outcome matched"
    }

    fn types(&self) -> &'static [&'static str] {
        &["open", "market", "fill"]
    }

    fn take(&mut self, entry: &Entry<'_>, sheet: &mut Sheet<'_>) -> Result<(), ReportError> {
        if entry.kind == "open" {
            self.opening = Some((entry.cell, entry.at));
            return Ok(());
        }
        if entry.kind == "fill" {
            if let FillEvent { market, size, kind: FillKind::StartingPrice, taker: true, .. } = entry.data()? {
                *self.auctioned.entry(market).or_default() += i128::from(size.0);
            }
            return Ok(());
        }
        let market: Market = entry.data()?;
        let mut row = |change: &str, outcome: String, matched: Field| {
            let mut fields = entry.place();
            fields.push(Field::number(market.market));
            fields.extend([&market.event_name, &market.name].map(|name| Field::Text(name.clone())));
            fields.extend([Field::word(change), Field::number(market.settlement), Field::Text(outcome), matched]);
            sheet.item(entry.at, &fields)
        };
        for runner in market.runners.iter().filter(|runner| self.only_voids && runner.removed_at == Some(entry.at)) {
            if let Some(factor) = runner.removed.filter(|_| self.removed.insert((market.market, runner.runner))) {
                let (name, id) = (&runner.name, runner.runner);
                let outcome = format!("{name} ({id}), factor {}.{:03} %", factor / 1_000, factor % 1_000);
                row("NON_RUNNER", outcome, Field::Empty)?;
            }
        }
        let Some(result) = &market.result else { return Ok(()) };
        let is_old = market.finalised || self.opening == Some((entry.cell, entry.at));
        if self.settlements.insert(market.market, market.settlement) == Some(market.settlement) || is_old {
            return Ok(());
        }
        // Only a first settlement counts the matched amount, so that the total has each market once.
        let stakes = i128::from(market.matched.0) + self.auctioned.remove(&market.market).unwrap_or(0);
        let (change, matched) = match (market.settlement, result.void) {
            (2.., _) => ("RESETTLED", Field::Empty),
            (_, true) => ("VOID", Field::Sum(stakes)),
            (_, false) if self.only_voids => return Ok(()),
            (_, false) => ("SETTLED", Field::Sum(stakes)),
        };
        Ok(row(change, winners(&market, result), matched)?)
    }
}

fn winners(market: &Market, result: &ResultView) -> String {
    let winners = result.fractions.iter().filter(|share| share.numerator > 0).map(|share| {
        let runner = market.runners.iter().find(|runner| runner.runner == share.runner);
        let name = format!("{} ({})", runner.map_or("", |runner| &runner.name), share.runner);
        if share.numerator == share.denominator {
            name
        } else if market.winners == 0 {
            format!("{name} half")
        } else {
            format!("{name} {}/{}", share.numerator, share.denominator)
        }
    });
    if result.void { "void".into() } else { winners.collect::<Vec<_>>().join(", ") }
}
