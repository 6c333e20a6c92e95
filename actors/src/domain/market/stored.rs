//! A market's parts of a snapshot. The encoding of each is fixed, and a cell writes those that its rules have.
//!
//! A field outside those parts must keep its default, because a replica that is restored from a snapshot would not know it.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use stakehold_raft::plain::{self, ReadError};

use super::{Market, notes::Note, trail::Trail};
use crate::domain::{containers::encoding::take, rules::Rules, types::Minor};

impl Serialize for Market {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let state = (self.status, self.in_play, self.epoch, self.sequence);
        let runners = (&self.runners, &self.by_runner_id, self.live);
        let bets = (&self.accounts, &self.orders, self.margins, self.matched, self.resting, &self.settlement);
        (self.id, &self.definition, state, runners, bets).serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Market {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let (id, definition, state, runners, bets) = Deserialize::deserialize(deserializer)?;
        let mut market = Self::empty(id, definition);
        (market.status, market.in_play, market.epoch, market.sequence) = state;
        (market.runners, market.by_runner_id, market.live) = runners;
        (market.accounts, market.orders, market.margins, market.matched, market.resting, market.settlement) = bets;
        market.rebuild_lookups();
        Ok(market)
    }
}

impl Market {
    /// The part of [`Rules::catalogue`]. It ends with the feed sequences of each runner's fills.
    pub(crate) fn write_details(&self, bytes: Vec<u8>) -> Vec<u8> {
        let state = (self.has_details, self.is_filed, self.version, self.last_match_at, self.sequenced_after);
        let parts = (&self.notes, &self.void_fills, &self.refs, &self.listing, &self.house, &self.sp);
        let sequences = |runner| Vec::from_iter(self.fills_on(runner).iter().map(|fill| fill.sequence));
        plain::write(&(state, parts, Vec::from_iter((0..self.runners.len() as u16).map(sequences))), bytes)
    }

    pub(crate) fn read_details(&mut self, bytes: &mut &[u8]) -> Result<(), ReadError> {
        (self.has_details, self.is_filed, self.version, self.last_match_at, self.sequenced_after) = take(bytes)?;
        (self.notes, self.void_fills, self.refs, self.listing, self.house, self.sp) = take(bytes)?;
        for (runner, sequences) in (0..self.runners.len() as u16).zip(take::<Vec<Vec<u64>>>(bytes)?) {
            self.fills_on_mut(runner).iter_mut().zip(sequences).for_each(|(fill, sequence)| fill.sequence = sequence);
        }
        self.relink_fills();
        Ok(())
    }

    /// For a market from before that part. If it has a result, that dates from `at`.
    pub(crate) fn backfill_details(&mut self, at: u64) {
        let last_fills = self.runners.iter().filter_map(|runner| runner.fills.last());
        self.last_match_at = last_fills.map(|fill| self.time_of(fill)).max();
        self.sequenced_after = if self.matched == Minor::ZERO { 0 } else { self.sequence };
        self.notes = self.orders.iter().map(|_| Note::default()).collect();
        self.has_details = true;
        self.relink_fills();
        if !self.finalised() {
            self.note_times(at);
        }
    }

    /// The part of [`Rules::market_safeguards`].
    pub(crate) fn write_safeguards(&self, rules: &Rules, bytes: Vec<u8>) -> Vec<u8> {
        let state =
            (self.scales_reserve, self.has_missed_start, &self.factors, &self.finishing_order, self.delay_rules);
        let bytes = plain::write(&(state, &*self.delays, &*self.restatements, &*self.holds), bytes);
        if !rules.exact_corrections {
            return bytes;
        }
        plain::write(&(&self.restatements.sliced, self.trail.as_deref()), bytes)
    }

    /// Call this before [`set_non_runners`](Self::set_non_runners), which derives the reserves.
    pub(crate) fn read_safeguards(&mut self, rules: &Rules, bytes: &mut &[u8]) -> Result<(), ReadError> {
        (self.scales_reserve, self.has_missed_start, self.factors, self.finishing_order, self.delay_rules) =
            take(bytes)?;
        (self.delays, self.restatements, self.holds) =
            (Arc::new(take(bytes)?), Arc::new(take(bytes)?), Arc::new(take(bytes)?));
        if rules.exact_corrections {
            self.restatements_mut().sliced = take(bytes)?;
            self.trail = take::<Option<Trail>>(bytes)?.map(Arc::new);
        }
        Ok(())
    }

    /// For a market from before that part. No ticket depends on the order of its removals so far.
    pub(crate) fn backfill_factors(&mut self) {
        self.factors = self.runners.iter().filter_map(|runner| runner.removed).collect();
    }
}
