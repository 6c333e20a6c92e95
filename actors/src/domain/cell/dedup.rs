//! Deduplication: where a cell stores and looks up verdicts by reference.
//!
//! An instruction's verdict is stored with its market; those of wallet and operator calls are stored with the cell. A
//! final market accepts no instructions, so it can drop its verdicts without risking a second effect. Memory for order
//! verdicts thus grows with the live markets, not with all bets ever placed.

use std::sync::Arc;

use stakehold_raft::{mistake, reached};

use super::Cell;
use crate::domain::{
    format,
    references::{Key, Known, References, Stored},
    types::{MarketId, Refusal},
};

/// The stored verdicts that belong to no market.
#[derive(Clone, Debug, Default)]
pub(super) struct Answers {
    /// Verdicts of wallet and operator calls.
    pub calls: References,
    /// Verdicts of instructions for unknown markets, and all verdicts from before [`format::ANSWERS_BY_MARKET`],
    /// because a key does not reveal its market.
    pub unfiled: References,
}

/// The result of looking up an instruction's reference.
pub(super) enum Told {
    New,
    Before(Stored),
    /// The reference was used for other content, or the market is final. This refusal is not stored.
    Not(Refusal),
}

impl Cell {
    fn by_market(&self) -> bool {
        self.format >= format::ANSWERS_BY_MARKET
    }

    /// Number of stored verdicts.
    pub(super) fn answers_count(&self) -> u64 {
        let markets: u64 = self.markets.iter().map(|slot| slot.answers.count()).sum();
        self.answers.calls.count() + self.answers.unfiled.count() + markets
    }

    // Wallet and operator calls.

    pub(super) fn called(&self, key: Key, content: u64) -> Known {
        match self.answers.calls.known(key, content) {
            Known::New => self.answers.unfiled.known(key, content),
            known => known,
        }
    }

    pub(super) fn remember_call(&mut self, key: Key, content: u64, verdict: &Stored) {
        let answers = if self.by_market() { &mut self.answers.calls } else { &mut self.answers.unfiled };
        answers.remember(key, content, verdict);
    }

    // Order instructions.

    /// Whether the market has dropped its verdicts.
    fn forgotten(&self, market: MarketId) -> bool {
        let finalised = self.markets.get(&market).is_some_and(|slot| slot.market.finalised());
        self.by_market() && finalised && !mistake!("final.decides_anew")
    }

    /// Looks up an instruction without changing anything.
    pub(super) fn told(&self, market: MarketId, key: Key, content: u64) -> Told {
        let of_market = self.markets.get(&market).map(|slot| slot.answers.known(key, content));
        let known = match of_market {
            Some(Known::New) | None => self.answers.unfiled.known(key, content),
            Some(known) => known,
        };
        match known {
            Known::New if self.forgotten(market) => Told::Not(Refusal::MarketFinal),
            Known::New => Told::New,
            Known::Same(verdict) => Told::Before(verdict),
            Known::Reused => Told::Not(Refusal::ReferenceReused),
        }
    }

    /// Looks up an instruction that is being applied, and binds any tombstone to its content.
    pub(super) fn claim(&mut self, market: MarketId, key: Key, content: u64) -> Told {
        let told = self.told(market, key, content);
        reached!("final.asked_again", matches!(told, Told::Not(Refusal::MarketFinal)));
        if matches!(told, Told::Before(_)) {
            match self.markets.get_mut(&market).filter(|slot| slot.answers.is_in_advance(key)) {
                Some(slot) => Arc::make_mut(&mut slot.answers).bind(key, content),
                None => self.answers.unfiled.bind(key, content),
            }
        }
        told
    }

    /// The verdict under `key`, whatever its content. A cancel by reference knows only the key.
    ///
    /// # Errors
    /// `MARKET_FINAL` if the market has dropped its verdicts.
    pub(super) fn answered(&self, market: MarketId, key: Key) -> Result<Option<Stored>, Refusal> {
        let of_market = self.markets.get(&market).and_then(|slot| slot.answers.verdict(key));
        match of_market.or_else(|| self.answers.unfiled.verdict(key)) {
            None if self.forgotten(market) => Err(Refusal::MarketFinal),
            verdict => Ok(verdict),
        }
    }

    /// # Panics
    /// If the key already has a verdict; see [`References::remember`].
    pub(super) fn remember(&mut self, market: MarketId, key: Key, content: u64, verdict: &Stored) {
        let by_market = self.by_market();
        match self.markets.get_mut(&market).filter(|_| by_market) {
            Some(slot) => Arc::make_mut(&mut slot.answers).remember(key, content, verdict),
            None => self.answers.unfiled.remember(key, content, verdict),
        }
    }

    /// Drops the verdicts of a market that has become final.
    pub(super) fn forget(&mut self, market: MarketId) {
        if self.by_market()
            && let Some(slot) = self.markets.get_mut(&market)
        {
            reached!("final.forgotten", slot.answers.count() > 0);
            slot.answers = Arc::default();
            slot.self_cancelled = Arc::default();
        }
    }

    /// Migrates to [`format::ANSWERS_BY_MARKET`], whose snapshots list verdicts in insertion order. A replica restored
    /// from an older snapshot does not know that order, so every replica sorts the existing verdicts by key.
    pub(super) fn put_answers_in_order(&mut self) {
        if self.format > format::FIRST && mistake!("raise.in_two_steps") {
            return;
        }
        self.answers.unfiled =
            if mistake!("raise.answers_forgotten") { References::default() } else { self.answers.unfiled.in_order() };
    }
}
