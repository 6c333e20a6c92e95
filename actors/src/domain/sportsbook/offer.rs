//! What the operator sets for the house and for each market, and the views of it.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use stakehold_raft::machine::Stamp;

use super::{PRICES, PricePolicy, PricedLeg};
use crate::domain::types::{
    MarketId, MarketStatus, Minor, RUNNERS_MAX, Reference, Refusal, RunnerId,
    validation::{self, InvalidField, entries, require, within},
};

/// Related keys of one market.
pub const RELATED_MAX: usize = 8;
/// Markets that one call prices.
const MATCH_ODDS_MAX: usize = 64;

/// The limits that every cell applies to its accounts' tickets.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HouseTerms {
    /// Each cell keeps its open risk within this plus its own result so far, and that of multiples within half of it.
    pub bankroll: Minor,
    /// The least total stake of a ticket.
    pub min_stake: Minor,
    /// The most that a ticket may be able to return.
    pub max_return: Minor,
}

impl Default for HouseTerms {
    /// Without a bankroll, a new cluster accepts no ticket.
    fn default() -> Self {
        Self { bankroll: Minor::ZERO, min_stake: Minor(100), max_return: Minor(10_000_000) }
    }
}

impl HouseTerms {
    /// # Errors
    /// The first field that breaks a limit.
    pub fn validate(&self) -> Result<(), InvalidField> {
        amount("bankroll", self.bankroll, 0)?;
        amount("min_stake", self.min_stake, 1)?;
        amount("max_return", self.max_return, self.min_stake.0)
    }
}

/// The house's position in one cell, or in all.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct HouseTotals {
    /// Tickets that have never been decided, and their stakes and risk.
    pub open_tickets: u64,
    pub stakes: i128,
    pub risk: i128,
    /// The ledger's `book`: the stakes of decided tickets less their returns.
    pub result: i128,
}

impl std::iter::Sum for HouseTotals {
    fn sum<I: Iterator<Item = Self>>(cells: I) -> Self {
        cells.fold(Self::default(), |a, b| Self {
            open_tickets: a.open_tickets + b.open_tickets,
            stakes: a.stakes + b.stakes,
            risk: a.risk + b.risk,
            result: a.result + b.result,
        })
    }
}

/// The terms on which the sportsbook takes legs in a market.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Offer {
    pub source: OddsSource,
    /// The most risk on one runner from lines with one leg.
    pub singles_limit: Minor,
    /// The same for all other lines. Each leg is charged the whole risk of its ticket's.
    pub multiples_limit: Minor,
    /// A ticket may not have two legs with a common key. The market also has the key `event-ID`, unless one of these
    /// begins with `event-ID-` and so names a part of the event.
    pub related: Vec<Reference>,
    pub each_way: Option<EachWay>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum OddsSource {
    /// The latest [`FeedOdds`].
    Feed,
    Derived(Derivation),
}

/// How a price follows from the exchange's book.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Derivation {
    /// The stake that each side of the book must offer. The price is the worst met in backing this much.
    pub depth: Minor,
    /// The share of the winnings that the house keeps, in basis points.
    pub margin_bp: u32,
    /// The most ticks between the two sides at that depth.
    pub max_spread: u16,
    /// Each runner's highest price, since a customer can stage a thin book. A runner without one has no price.
    /// They end with the market's epoch.
    pub ceilings: Vec<(RunnerId, u32)>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EachWay {
    /// The market of the same event that decides the place part. See also [`EachWay::STANDARD`].
    pub place_market: MarketId,
    /// The place part pays the winnings divided by this: 4 or 5, or 1 where standard terms are win only.
    pub divisor: u8,
}

impl Offer {
    pub(crate) fn raises_a_limit_of(&self, old: &Self) -> bool {
        self.singles_limit > old.singles_limit || self.multiples_limit > old.multiples_limit
    }

    /// Whether it differs from `old` by lower limits at most. Ceilings that are set again are new prices.
    pub(crate) fn only_lowers(&self, old: &Self) -> bool {
        let Self { singles_limit, multiples_limit, .. } = *self;
        self.source == OddsSource::Feed
            && !self.raises_a_limit_of(old)
            && *self == Self { singles_limit, multiples_limit, ..old.clone() }
    }

    /// # Errors
    /// The first field that breaks a limit.
    pub fn validate(&self) -> Result<(), InvalidField> {
        amount("singles_limit", self.singles_limit, 0)?;
        amount("multiples_limit", self.multiples_limit, 0)?;
        entries("related", self.related.len(), RELATED_MAX)?;
        self.each_way.iter().try_for_each(|terms| within("each_way.divisor", terms.divisor, 4..=5))?;
        let OddsSource::Derived(derivation) = &self.source else { return Ok(()) };
        amount("derived.depth", derivation.depth, 1)?;
        within("derived.margin_bp", derivation.margin_bp, 0..=9_999)?;
        within("derived.max_spread", derivation.max_spread, 1..=350)?;
        prices("derived.ceilings", &derivation.ceilings)
    }
}

/// A market's prices from a feed. They replace all earlier ones.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FeedOdds {
    /// The market's epoch, with which the prices end.
    pub epoch: u64,
    /// Odds whose sequence is not above the latest of their epoch are ignored.
    pub sequence: u64,
    pub prices: Vec<(RunnerId, u32)>,
    pub valid_until: Stamp,
}

impl FeedOdds {
    /// # Errors
    /// The first field that breaks a limit.
    pub fn validate(&self) -> Result<(), InvalidField> {
        within("sequence", self.sequence, 1..=validation::ID_MAX)?;
        validation::time("valid_until", Some(self.valid_until))?;
        prices("prices", &self.prices)
    }

    /// # Errors
    /// The first field of a call on a whole match that breaks a limit.
    pub fn validate_all(odds: &[(MarketId, Self)]) -> Result<(), InvalidField> {
        require(
            (1..=MATCH_ODDS_MAX).contains(&odds.len()),
            "markets",
            format_args!("must have 1 to {MATCH_ODDS_MAX} entries"),
        )?;
        odds.iter().enumerate().try_for_each(|(at, (market, own))| {
            let checked = own.validate().and(require(
                odds[..at].iter().all(|(other, _)| other != market),
                "market",
                "is named twice",
            ));
            checked.map_err(|invalid| InvalidField { field: format!("markets[{at}].{}", invalid.field), ..invalid })
        })
    }
}

/// A market's fixed odds as customers see them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OddsView {
    pub market: MarketId,
    pub status: MarketStatus,
    pub epoch: u64,
    /// That of the feed's latest odds in this epoch, or 0.
    pub sequence: u64,
    pub bet_delay_ms: u64,
    pub each_way: Option<EachWay>,
    /// The runners that have not been removed. A price of `None` is not on offer.
    pub quotes: Vec<(RunnerId, Option<u32>)>,
    pub removed: Vec<RunnerId>,
}

impl OddsView {
    /// Fixes a leg's price and terms.
    ///
    /// # Errors
    /// Why the house does not take this leg.
    pub fn price(
        &self,
        runner: RunnerId,
        asked: u32,
        policy: PricePolicy,
        each_way: bool,
    ) -> Result<PricedLeg, Refusal> {
        self.status.require_open()?;
        let missing = if self.removed.contains(&runner) { Refusal::RunnerRemoved } else { Refusal::InvalidRunner };
        let (_, quote) = self.quotes.iter().find(|(id, _)| *id == runner).ok_or(missing)?;
        let price = quote.ok_or(Refusal::NotOffered)?;
        if !policy.accepts(asked, price) {
            return Err(Refusal::PriceChanged);
        }
        let each_way = if each_way { Some(self.each_way.ok_or(Refusal::EachWayNotOffered)?) } else { None };
        Ok(PricedLeg { price, epoch: self.epoch, each_way })
    }
}

/// A market's offer and risk as the operator sees them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OfferView {
    pub market: MarketId,
    pub offer: Option<Offer>,
    /// The runners with any risk. A result ends all risk.
    pub risks: Vec<(RunnerId, RunnerRisk)>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunnerRisk {
    pub singles: Minor,
    pub multiples: Minor,
}

impl RunnerRisk {
    /// How much more than `other` it is against each limit.
    pub(crate) fn beyond(self, other: Self) -> Self {
        Self {
            singles: (self.singles - other.singles).or_zero(),
            multiples: (self.multiples - other.multiples).or_zero(),
        }
    }
}

fn amount(field: &str, value: Minor, min: i64) -> Result<(), InvalidField> {
    within(field, value.0, min..=Minor::MAX_AMOUNT.0)
}

fn prices(field: &str, prices: &[(RunnerId, u32)]) -> Result<(), InvalidField> {
    entries(field, prices.len(), RUNNERS_MAX)?;
    let mut seen = BTreeSet::new();
    prices.iter().enumerate().try_for_each(|(index, (runner, price))| {
        require(seen.insert(runner), &format!("{field}[{index}].runner"), "is named twice")?;
        within(&format!("{field}[{index}].price"), *price, PRICES)
    })
}
