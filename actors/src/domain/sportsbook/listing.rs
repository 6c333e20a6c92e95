//! What a market's cell keeps for the sportsbook: the offer, the feed's odds, the reserved risk and who is told results.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use stakehold_raft::{CellId, machine::Stamp};

use super::{Derivation, Exposure, FeedOdds, LegRisk, OddsSource, Offer, PRICES, RunnerRisk};
use crate::domain::{
    market::Market,
    reads::outcome::Outcome,
    types::{MarketStatus, Minor, Reference, Refusal, RunnerId, Side},
};

/// A place market has a listing without an offer, for its subscribers.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Listing {
    pub offer: Option<Offer>,
    pub feed: Option<FeedOdds>,
    pub risks: BTreeMap<RunnerId, RunnerRisk>,
    /// The highest risk that has depended on this market's result, for the four-eyes threshold.
    pub risk_peak: Minor,
    pub subscribers: BTreeSet<CellId>,
    /// The market's outcome after its latest change.
    pub outcome: Outcome,
    #[serde(skip)]
    pub supplement: ListingSupplement,
}

/// A listing's state from [`book_safeguards`](crate::domain::rules::Rules::book_safeguards) on.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct ListingSupplement {
    /// The [trading epoch](Market::trading_epoch) in which the offer was set.
    pub ceilings_epoch: u64,
    /// Once a leg has had standard each-way terms: whether any had those of a handicap.
    pub standard_terms: Option<bool>,
    /// The finishing order that subscribers were told.
    pub order: Vec<Vec<RunnerId>>,
}

impl Listing {
    /// The feed's odds, unless the market's epoch has ended them.
    pub fn current_feed(&self, market: &Market) -> Option<&FeedOdds> {
        self.feed.as_ref().filter(|feed| feed.epoch == market.epoch())
    }

    pub fn quote(&self, now: Stamp, market: &Market, runner: RunnerId) -> Option<u32> {
        let offer = self.offer.as_ref().filter(|_| market.status() == MarketStatus::Open)?;
        match &offer.source {
            OddsSource::Feed => {
                price_of(&self.current_feed(market).filter(|feed| now < feed.valid_until)?.prices, runner)
            }
            OddsSource::Derived(derivation) => derive(derivation, market, runner),
        }
    }

    pub fn related(&self, market: &Market) -> Vec<Reference> {
        let named = self.offer.as_ref().map(|offer| offer.related.clone()).filter(|keys| !keys.is_empty());
        named.unwrap_or_else(|| Vec::from_iter(Reference::new(&format!("event-{}", market.definition().event))))
    }

    /// As [`related`](Self::related), where a named key replaces the event's only if it names a part of the event.
    pub fn related_with_event(&self, market: &Market) -> Vec<Reference> {
        let (mut keys, event) = (self.related(market), format!("event-{}", market.definition().event));
        let is_own = |key: &Reference| {
            key.as_str().strip_prefix(&event).is_some_and(|rest| rest.is_empty() || rest.starts_with('-'))
        };
        if !keys.iter().any(is_own) {
            keys.extend(Reference::new(&event));
        }
        keys
    }

    /// Reserves against both limits, or neither.
    pub fn reserve_both(&mut self, leg: LegRisk) -> Result<(), Refusal> {
        let offer = self.offer.as_ref().ok_or(Refusal::NotOffered)?;
        let limits = RunnerRisk { singles: offer.singles_limit, multiples: offer.multiples_limit };
        let room = limits.beyond(self.risks.get(&leg.runner).copied().unwrap_or_default());
        if leg.risk.beyond(room) != RunnerRisk::default() {
            return Err(Refusal::LiabilityLimit);
        }
        leg.exposures().try_for_each(|exposure| self.reserve(exposure))
    }

    pub fn reserve(&mut self, exposure: Exposure) -> Result<(), Refusal> {
        let offer = self.offer.as_ref().ok_or(Refusal::NotOffered)?;
        let limit = if exposure.is_single { offer.singles_limit } else { offer.multiples_limit };
        let mut risks = self.risks.get(&exposure.runner).copied().unwrap_or_default();
        let risk = share_of(&mut risks, exposure);
        *risk += exposure.risk;
        if *risk > limit {
            return Err(Refusal::LiabilityLimit);
        }
        self.risks.insert(exposure.runner, risks);
        self.risk_peak = self.risk_peak.max(self.risks.values().map(|risk| risk.singles + risk.multiples).sum());
        Ok(())
    }

    /// Does nothing once a result has ended all risk.
    pub fn release(&mut self, exposure: Exposure) {
        let Some(risks) = self.risks.get_mut(&exposure.runner) else { return };
        let risk = share_of(risks, exposure);
        *risk -= exposure.risk;
        assert!(!risk.is_negative(), "market {} releases more risk than it has reserved", exposure.market);
        if *risks == RunnerRisk::default() {
            self.risks.remove(&exposure.runner);
        }
    }
}

fn share_of(risks: &mut RunnerRisk, exposure: Exposure) -> &mut Minor {
    if exposure.is_single { &mut risks.singles } else { &mut risks.multiples }
}

fn price_of(prices: &[(RunnerId, u32)], runner: RunnerId) -> Option<u32> {
    prices.iter().find(|(id, _)| *id == runner).map(|(_, price)| *price)
}

fn derive(derivation: &Derivation, market: &Market, runner: RunnerId) -> Option<u32> {
    let ceiling = price_of(&derivation.ceilings, runner)?;
    let back = market.worst_tick(runner, Side::Back, derivation.depth)?;
    let lay = market.worst_tick(runner, Side::Lay, derivation.depth)?;
    if lay.index().abs_diff(back.index()) > usize::from(derivation.max_spread) {
        return None;
    }
    let quote = 100 + (back.price() - 100) * (10_000 - derivation.margin_bp) / 10_000;
    Some(quote.min(ceiling)).filter(|quote| PRICES.contains(quote))
}
