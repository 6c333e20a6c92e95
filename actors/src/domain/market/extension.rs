//! The state that a market has from [`CATALOGUE`](crate::domain::format::CATALOGUE) on. The market's own encoding is
//! fixed, so a snapshot stores this beside it.
//!
//! In older formats it must stay at its default: a replica restored from a snapshot would not know it.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::{
    Market, chunks::Chunks, house::House, listing::Listing, notes::Note, orders::Fill, refs::RefTable,
    sp_orders::SpBook,
};
use crate::domain::{listing::catalogue::Catalogue, types::Minor};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Extension {
    is_active: bool,
    pub(super) is_filed: bool,
    pub(super) version: u64,
    pub(super) last_match_at: Option<u64>,
    /// The trades of all later feed sequences have their sequence recorded.
    pub(super) sequenced_after: u64,
    /// One for each order.
    pub(super) notes: Chunks<Note>,
    /// The fills of removed runners, by runner index.
    pub(super) void_fills: BTreeMap<u16, Chunks<Fill>>,
    /// `None` until an order has a reference.
    pub(super) refs: Option<Box<RefTable>>,
    pub(super) listing: Box<Listing>,
    /// Present if the market has cross-matching.
    pub(super) house: Option<Box<House>>,
    /// Present if the market has starting prices.
    pub(super) sp: Option<Box<SpBook>>,
}

impl Extension {
    /// Drops what grows with the orders.
    pub(super) fn drop_bets(&mut self) {
        (self.notes, self.void_fills, self.refs) = Default::default();
        self.sp.iter_mut().for_each(|sp| sp.drop_bets());
    }
}

impl Market {
    pub(crate) fn is_extended(&self) -> bool {
        self.extension.is_active
    }

    pub(crate) fn extend_new(&mut self, catalogue: Catalogue) {
        self.extension.is_active = true;
        self.extension.version = 1;
        self.extension.house = catalogue.flags.cross_matching.then(Box::default);
        self.extension.sp = catalogue.flags.starting_price.then(|| Box::new(SpBook::new(self.runners.len())));
        self.extension.listing.catalogue = catalogue;
    }

    /// Migrates a market of an older format. If it has a result, that dates from `at`.
    pub(crate) fn extend_old(&mut self, at: u64) {
        let last_fills = self.runners.iter().filter_map(|runner| runner.fills.last());
        self.extension = Extension {
            is_active: true,
            last_match_at: last_fills.map(|fill| self.time_of(fill)).max(),
            sequenced_after: if self.matched == Minor::ZERO { 0 } else { self.sequence },
            notes: self.orders.iter().map(|_| Note::default()).collect(),
            ..Extension::default()
        };
        self.relink_fills();
        if !self.finalised() {
            self.note_times(at);
        }
    }

    /// What a snapshot stores: the extension, and each runner's fills' feed sequences.
    pub(crate) fn saved_extension(&self) -> (&Extension, Vec<Vec<u64>>) {
        let sequences = |runner| self.fills_on(runner).iter().map(|fill| fill.sequence).collect();
        (&self.extension, (0..self.runners.len() as u16).map(sequences).collect())
    }

    pub(crate) fn restore_extension(&mut self, (extension, sequences): (Extension, Vec<Vec<u64>>)) {
        self.extension = extension;
        for (runner, sequences) in (0..self.runners.len() as u16).zip(sequences) {
            self.fills_on_mut(runner).iter_mut().zip(sequences).for_each(|(fill, sequence)| fill.sequence = sequence);
        }
        self.relink_fills();
    }
}
