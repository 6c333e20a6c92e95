//! A market's catalogue entry, its version and the times of its transitions.

use std::{collections::BTreeMap, ops::RangeInclusive};

use serde::{Deserialize, Serialize};

use super::{Changes, Market, chunks::Chunks, orders::Fill};
use crate::domain::{
    listing::{
        catalogue::{Catalogue, MarketFlags, MarketRow, MarketState, MarketUpdate},
        events::Event,
    },
    ordering::order_details::LapseReason,
    types::{AccountId, MarketStatus, Persistence, Refusal, RunnerId},
};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Listing {
    pub catalogue: Catalogue,
    removed_at: BTreeMap<RunnerId, u64>,
    in_play_at: Option<u64>,
    closed_at: Option<u64>,
    /// When the first payout finished, and that of the present result.
    first_settled_at: Option<u64>,
    pub settled_at: Option<u64>,
}

impl Market {
    /// See [`MarketState::version`].
    pub fn version(&self) -> u64 {
        self.version
    }

    pub fn flags(&self) -> MarketFlags {
        self.listing.catalogue.flags
    }

    pub fn state(&self) -> MarketState {
        let listing = &self.listing;
        MarketState {
            view: self.view(),
            catalogue: listing.catalogue.clone(),
            non_runners: self.non_runners,
            version: self.version(),
            sequence: self.sequence,
            removed_at: listing.removed_at.clone(),
            settled_at: listing.settled_at,
            last_match_at: self.last_match_at,
            reconciliation: self.reconciliation(),
            starting_prices: self.actual_prices(),
        }
    }

    pub(crate) fn market_time(&self) -> Option<u64> {
        self.listing.catalogue.market_time.or(self.definition.start)
    }

    pub(crate) fn row(&self, event: Event) -> MarketRow {
        let Listing { catalogue, settled_at, .. } = &*self.listing;
        MarketRow {
            summary: self.summary(),
            event,
            market_time: self.market_time(),
            start: self.definition.start,
            betting_type: catalogue.betting_type,
            ladder_type: catalogue.ladder_type,
            race_type: catalogue.race_type.clone(),
            flags: catalogue.flags,
            version: self.version(),
            settled_at: *settled_at,
            finalised: self.finalised(),
            winners: self.definition.winners,
        }
    }

    /// A period that includes the first or the latest payout, if the market has recorded one.
    pub(crate) fn payout_period(&self, first: bool) -> Option<RangeInclusive<u64>> {
        let listing = &self.listing;
        let end = if first { listing.first_settled_at } else { listing.settled_at };
        Some(listing.closed_at?..=end.unwrap_or(u64::MAX))
    }

    /// Whether the update changes the market's own name or that of a runner.
    pub(crate) fn is_renamed_by(&self, update: &MarketUpdate) -> bool {
        let runners = self.definition.runners.iter().map(|runner| (&runner.name, update.runner_names.get(&runner.id)));
        runners
            .chain([(&self.definition.name, update.name.as_ref())])
            .any(|(old, new)| new.is_some_and(|new| new != old))
    }

    /// Changes names and times. The caller moves the start deadline.
    pub(crate) fn update(&mut self, update: MarketUpdate, out: &mut Changes) -> Result<(), Refusal> {
        self.begin(out);
        self.allows_changes()?;
        let mut definition = self.definition.clone();
        for (runner, name) in update.runner_names {
            let number = self.runner_number(runner).ok_or(Refusal::InvalidRunner)?;
            definition.runners[usize::from(number)].name = name;
        }
        definition.name = update.name.unwrap_or(definition.name);
        definition.event_name = update.event_name.unwrap_or(definition.event_name);
        definition.start = update.start.unwrap_or(definition.start);
        let catalogue = &mut self.listing.catalogue;
        let market_time = update.market_time.unwrap_or(catalogue.market_time);
        let is_changed = definition != self.definition || market_time != catalogue.market_time;
        (self.definition, catalogue.market_time) = (definition, market_time);
        self.report(out, is_changed);
        Ok(())
    }

    /// Whether no order has come, or can be in its bet delay.
    pub(crate) fn is_unused(&self) -> bool {
        self.status != MarketStatus::Closed && !self.in_play && self.orders.len() == 0
    }

    pub(crate) fn set_commission(&mut self, commission_bp: u32, out: &mut Changes) -> Result<(), Refusal> {
        self.begin(out);
        let old = std::mem::replace(&mut self.definition.commission_bp, commission_bp);
        self.report(out, old != commission_bp);
        Ok(())
    }

    pub(super) fn check_persistence(
        &self,
        account: AccountId,
        runner: u16,
        persistence: Persistence,
    ) -> Result<(), Refusal> {
        match persistence {
            Persistence::Persist if !self.flags().persistence => Err(Refusal::PersistenceNotAllowed),
            Persistence::Lapse | Persistence::Persist => Ok(()),
            Persistence::MarketOnClose => self.accepts_sp(account, runner),
        }
    }

    /// Each reason arises once for a runner, so orders need not store the time.
    pub(super) fn lapsed_at(&self, reason: LapseReason, runner: RunnerId) -> Option<u64> {
        let listing = &self.listing;
        match reason {
            LapseReason::TurnedInPlay => listing.in_play_at,
            LapseReason::RunnerRemoved => listing.removed_at.get(&runner).copied(),
            LapseReason::MarketClosed => listing.closed_at,
            LapseReason::Reconciled => Some(self.auction_on(self.runner_number(runner)?)?.at),
        }
    }

    pub(super) fn raise_version(&mut self, now: u64) {
        if self.has_details() {
            self.version += 1;
            self.note_times(now);
        }
    }

    /// Dates the states that the market has newly reached.
    pub(super) fn note_times(&mut self, now: u64) {
        let is_closed = self.status == MarketStatus::Closed;
        let is_paid = is_closed && !self.settling();
        let listing = &mut self.listing;
        listing.in_play_at = listing.in_play_at.or(self.in_play.then_some(now));
        listing.closed_at = listing.closed_at.or(is_closed.then_some(now));
        listing.settled_at = is_paid.then_some(now);
        listing.first_settled_at = listing.first_settled_at.or(listing.settled_at);
    }

    pub(super) fn note_removal(&mut self, runner: u16, fills: Chunks<Fill>, now: u64) {
        if self.has_details() {
            self.listing.removed_at.insert(self.runners[usize::from(runner)].id, now);
            self.void_fills.insert(runner, fills);
        }
    }
}
