//! Deduplication: where a cell stores and looks up verdicts by reference.
//!
//! An instruction's verdict is stored with its market; those of wallet and operator calls are stored with the cell. A
//! final market accepts no instructions, so it can drop its verdicts without risking a second effect. The same holds
//! for a sealed market, which the lookups here treat as final.

use std::sync::Arc;

use stakehold_raft::reached;

use super::Base;
use crate::domain::{
    retries::references::{Key, Known, References, Stored},
    types::{MarketId, Refusal},
};

/// The result of looking up an instruction's reference.
pub(crate) enum DedupLookup {
    New,
    /// A retry, with the original verdict.
    Duplicate(Stored),
    /// The reference was used for other content, or the market is sealed or final. This refusal is not stored.
    Refused(Refusal),
}

impl Base {
    /// Number of stored verdicts.
    pub(crate) fn verdict_count(&self) -> u64 {
        let markets: u64 = self.markets.iter().map(|slot| slot.verdicts.count()).sum();
        self.verdicts.calls.count() + self.verdicts.unassigned.count() + markets
    }

    pub(crate) fn remember_call(&mut self, key: Key, content: u64, verdict: &Stored) {
        let verdicts =
            if self.rules.answers_by_market { &mut self.verdicts.calls } else { &mut self.verdicts.unassigned };
        verdicts.remember(key, content, verdict);
    }

    // Order instructions.

    /// Whether the market has dropped its verdicts, or has handed them over for filing.
    fn has_dropped_verdicts(&self, market: MarketId) -> bool {
        let finalised = self.markets.slot(market).is_some_and(|slot| slot.market.finalised() || slot.is_sealed());
        self.rules.answers_by_market && finalised
    }

    fn verdicts_of(&self, market: MarketId) -> Option<&References> {
        self.markets.slot(market).filter(|slot| !slot.is_sealed()).map(|slot| &*slot.verdicts)
    }

    /// Looks up an instruction without changing anything.
    pub(super) fn lookup_instruction(&self, market: MarketId, key: Key, content: u64) -> DedupLookup {
        let of_market = self.verdicts_of(market).map(|verdicts| verdicts.known(key, content));
        let known = match of_market {
            Some(Known::New) | None => self.verdicts.unassigned.known(key, content),
            Some(known) => known,
        };
        match known {
            Known::New if self.has_dropped_verdicts(market) => DedupLookup::Refused(Refusal::MarketFinal),
            Known::New => DedupLookup::New,
            Known::Same(verdict) => DedupLookup::Duplicate(verdict),
            Known::Reused => DedupLookup::Refused(Refusal::ReferenceReused),
        }
    }

    /// Looks up an instruction that is being applied, and binds any tombstone to its content.
    pub(crate) fn claim(&mut self, market: MarketId, key: Key, content: u64) -> DedupLookup {
        let lookup = self.lookup_instruction(market, key, content);
        reached!("final.asked_again", matches!(lookup, DedupLookup::Refused(Refusal::MarketFinal)));
        if matches!(lookup, DedupLookup::Duplicate(_)) {
            match self.markets.slot_mut(market).filter(|slot| slot.verdicts.is_in_advance(key)) {
                Some(slot) => Arc::make_mut(&mut slot.verdicts).bind(key, content),
                None => self.verdicts.unassigned.bind(key, content),
            }
        }
        lookup
    }

    /// The verdict under `key`, whatever its content. A cancel by reference knows only the key.
    ///
    /// # Errors
    /// `MARKET_FINAL` if the market has dropped its verdicts.
    pub(crate) fn stored_verdict(&self, market: MarketId, key: Key) -> Result<Option<Stored>, Refusal> {
        let of_market = self.verdicts_of(market).and_then(|verdicts| verdicts.verdict(key));
        match of_market.or_else(|| self.verdicts.unassigned.verdict(key)) {
            None if self.has_dropped_verdicts(market) => Err(Refusal::MarketFinal),
            verdict => Ok(verdict),
        }
    }

    /// # Panics
    /// If the key already has a verdict; see [`References::remember`].
    pub(crate) fn remember(&mut self, market: MarketId, key: Key, content: u64, verdict: &Stored) {
        let by_market = self.rules.answers_by_market;
        match self.markets.slot_mut(market).filter(|_| by_market) {
            Some(slot) => Arc::make_mut(&mut slot.verdicts).remember(key, content, verdict),
            None => self.verdicts.unassigned.remember(key, content, verdict),
        }
    }

    /// Drops the verdicts of a market that has become final.
    pub(crate) fn drop_verdicts(&mut self, market: MarketId) {
        if self.rules.answers_by_market
            && let Some(slot) = self.markets.slot_mut(market)
        {
            reached!("final.forgotten", slot.verdicts.count() > 0);
            slot.verdicts = Arc::default();
            slot.self_cancelled = Arc::default();
        }
    }
}
