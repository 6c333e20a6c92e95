//! The change that takes a client from one view of a market to another. An image is the change from nothing. Pure.

use std::{collections::BTreeMap, ops::Not, sync::Arc};

use serde::Serialize;
use stakehold_actors::domain::{listing::events::Event, types::Minor};

use super::{definition::Definition, snapshot::Snapshot};
use crate::frontend::exchange_api::{
    stream::request::{Field, Projection},
    wire::{Decimal, MarketRef, Money, Price, market::hc},
};

pub struct View {
    pub snapshot: Arc<Snapshot>,
    pub event: Arc<Event>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub struct MarketChange<'a> {
    id: MarketRef,
    #[serde(skip_serializing_if = "Not::not")]
    img: bool,
    /// Whether it spans several changes of the market.
    #[serde(skip_serializing_if = "Not::not")]
    pub con: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    market_definition: Option<Definition<'a>>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    rc: Vec<RunnerChange>,
    #[serde(skip_serializing_if = "Option::is_none")]
    tv: Option<Money>,
}

#[derive(Serialize)]
struct RunnerChange {
    id: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    hc: Option<Decimal>,
    #[serde(flatten)]
    members: BTreeMap<&'static str, Update>,
}

/// The value of one member of a runner.
#[derive(Clone, Copy, PartialEq)]
enum Datum<'a> {
    ByPrice(&'a Ladder),
    ByLevel(&'a Ladder),
    Price(Option<u32>),
    Volume(Minor),
}

#[derive(Serialize)]
#[serde(untagged)]
enum Update {
    ByPrice(Vec<(Price, Money)>),
    ByLevel(Vec<(usize, Price, Money)>),
    Price(Price),
    Volume(Money),
}

type Ladder = [(u32, Minor)];
/// Reads a member of the runner at an index.
type Getter = fn(&Snapshot, usize) -> Datum<'_>;

/// As with `atb`, `spb` is what backers can take: the layers' money.
const MEMBERS: [(&str, Field, Getter); 13] = [
    ("atb", Field::ExAllOffers, |market, at| Datum::ByPrice(&market.book.runners[at].to_back)),
    ("atl", Field::ExAllOffers, |market, at| Datum::ByPrice(&market.book.runners[at].to_lay)),
    ("batb", Field::ExBestOffers, |market, at| Datum::ByLevel(&market.book.runners[at].to_back)),
    ("batl", Field::ExBestOffers, |market, at| Datum::ByLevel(&market.book.runners[at].to_lay)),
    ("bdatb", Field::ExBestOffersDisp, |market, at| Datum::ByLevel(&market.displayed().runners[at].to_back)),
    ("bdatl", Field::ExBestOffersDisp, |market, at| Datum::ByLevel(&market.displayed().runners[at].to_lay)),
    ("trd", Field::ExTraded, |market, at| Datum::ByPrice(&market.traded[at])),
    ("tv", Field::ExTradedVol, |market, at| Datum::Volume(market.book.runners[at].matched)),
    ("ltp", Field::ExLtp, |market, at| Datum::Price(market.book.runners[at].last_price)),
    ("spb", Field::SpTraded, |market, at| Datum::ByPrice(market.starting_price(at).map_or(&[], |sp| &sp.lays))),
    ("spl", Field::SpTraded, |market, at| Datum::ByPrice(market.starting_price(at).map_or(&[], |sp| &sp.backs))),
    ("spn", Field::SpProjected, |market, at| Datum::Price(market.starting_price(at).and_then(|sp| sp.near))),
    ("spf", Field::SpProjected, |market, at| Datum::Price(market.starting_price(at).and_then(|sp| sp.far))),
];

/// `None` if the client would see no difference.
pub fn change<'a>(old: Option<&View>, new: &'a View, projection: &Projection) -> Option<MarketChange<'a>> {
    let (before, now) = (old.map(|old| &*old.snapshot), &*new.snapshot);
    let Some(rc) = runner_changes(before, now, projection) else { return change(None, new, projection) };
    let is_redefined = old.is_none_or(|old| old.snapshot.state.version != now.state.version || old.event != new.event);
    let has_traded = before.map(Snapshot::matched) != Some(now.matched());
    let change = MarketChange {
        id: MarketRef(now.book.market),
        img: old.is_none(),
        con: before.is_some_and(|before| now.book.sequence > before.book.sequence + 1),
        market_definition: (is_redefined && projection.has(Field::ExMarketDef))
            .then(|| Definition::new(&now.state, now.selections, &new.event)),
        rc,
        tv: (has_traded && projection.has(Field::ExTradedVol)).then(|| Money(now.matched())),
    };
    (change.img || change.market_definition.is_some() || !change.rc.is_empty()).then_some(change)
}

/// `None` if a price has ceased to exist, which only an image can say.
fn runner_changes(before: Option<&Snapshot>, now: &Snapshot, projection: &Projection) -> Option<Vec<RunnerChange>> {
    let selected: Vec<_> = MEMBERS.iter().filter(|(_, field, _)| projection.has(*field)).collect();
    let mut changes = Vec::new();
    for (at, runner) in now.book.runners.iter().enumerate() {
        let mut members = BTreeMap::new();
        for (name, _, get) in &selected {
            let new = get(now, at).cut(projection.levels);
            let old = before.map_or(new.blank(), |before| get(before, at).cut(projection.levels));
            if old != new {
                members.insert(*name, new.update_from(old.ladder())?);
            }
        }
        changes.extend((!members.is_empty()).then_some(RunnerChange {
            id: now.selections.id(runner.runner),
            hc: hc(runner.runner),
            members,
        }));
    }
    Some(changes)
}

impl<'a> Datum<'a> {
    fn cut(self, levels: usize) -> Self {
        if let Self::ByLevel(ladder) = self { Self::ByLevel(&ladder[..levels.min(ladder.len())]) } else { self }
    }

    /// What a client assumes if an image omits the member.
    fn blank(self) -> Self {
        match self {
            Self::ByPrice(_) => Self::ByPrice(&[]),
            Self::ByLevel(_) => Self::ByLevel(&[]),
            Self::Price(_) => Self::Price(None),
            Self::Volume(_) => Self::Volume(Minor::ZERO),
        }
    }

    fn ladder(self) -> &'a Ladder {
        if let Self::ByPrice(ladder) | Self::ByLevel(ladder) = self { ladder } else { &[] }
    }

    fn update_from(self, old: &Ladder) -> Option<Update> {
        Some(match self {
            Self::ByPrice(new) => Update::ByPrice(by_price(old, new)),
            Self::ByLevel(new) => Update::ByLevel(by_level(old, new)),
            Self::Price(price) => Update::Price(Price(price?)),
            Self::Volume(volume) => Update::Volume(Money(volume)),
        })
    }
}

/// A size of zero removes the price.
fn by_price(mut old: &Ladder, mut new: &Ladder) -> Vec<(Price, Money)> {
    // Most changes touch one price, so skipping the equal ends leaves little to compare.
    while !old.is_empty() && old.first() == new.first() {
        (old, new) = (&old[1..], &new[1..]);
    }
    while !old.is_empty() && old.last() == new.last() {
        (old, new) = (&old[..old.len() - 1], &new[..new.len() - 1]);
    }
    let mut gone: BTreeMap<_, _> = old.iter().copied().collect();
    let changed = new.iter().filter(|(price, size)| gone.remove(price) != Some(*size));
    let mut updates: Vec<_> = changed.map(|&(price, size)| (Price(price), Money(size))).collect();
    updates.extend(gone.into_keys().map(|price| (Price(price), Money::default())));
    updates
}

/// A price and size of zero remove the level.
fn by_level(old: &Ladder, new: &Ladder) -> Vec<(usize, Price, Money)> {
    let changed = (0..old.len().max(new.len())).filter(|level| old.get(*level) != new.get(*level));
    let update = |level: usize| {
        let (price, size) = new.get(level).copied().unwrap_or_default();
        (level, Price(price), Money(size))
    };
    changed.map(update).collect()
}
