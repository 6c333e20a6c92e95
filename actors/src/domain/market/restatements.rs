//! What a market remembers for and from [corrections](super::correct), and how that changes a read of filed orders.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use serde::{Deserialize, Serialize};

use super::{Market, matched::Packed};
use crate::domain::{
    reads::bet_result::UnsettledBet,
    trading::settlement::{SMALL_FACTOR, reduced_place_price, reduced_price},
    types::{Minor, OrderId, OrderView},
};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Restatements {
    /// The removals in their order, except those of older formats.
    pub removals: Vec<Removal>,
    /// The void matches, by runner index and position.
    pub void: BTreeSet<(u16, u32)>,
    /// The void part of the `matched` of an order in memory.
    pub void_stakes: BTreeMap<OrderId, Minor>,
    /// The orders that were corrected after the result. What is filed of them may be older.
    pub orders: BTreeMap<OrderId, Amounts>,
    pub packed: Packed,
    /// What stands of the matches of which a slice is void. A snapshot stores it after the holds.
    #[serde(skip)]
    pub sliced: BTreeMap<(u16, u32), Minor>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Removal {
    pub runner: u16,
    /// Each runner's number of fills before it. Empty after the result, when it reduces all.
    pub fills: Vec<u32>,
}

/// Sums over an order's matches that stand.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Amounts {
    pub matched: Minor,
    pub value: i64,
    pub rounded_off: u32,
}

impl Restatements {
    pub fn is_void(&self, id: (u16, u32)) -> bool {
        self.void.contains(&id)
    }

    /// What stands of a match that is not void, and was made over `stake`.
    pub fn stake_of(&self, id: (u16, u32), stake: Minor) -> Minor {
        self.sliced.get(&id).copied().unwrap_or(stake)
    }
}

impl Market {
    pub(super) fn restatements_mut(&mut self) -> &mut Restatements {
        Arc::make_mut(&mut self.restatements)
    }

    /// Whether it is known which fills each removal has reduced.
    pub(super) fn knows_removals(&self) -> bool {
        self.restatements.removals.len() + usize::from(self.live) == self.runners.len()
    }

    /// A match's price after all removals. `corrected` is a removed runner's index with another factor.
    pub(super) fn reduced(&self, (runner, position): (u16, u32), price: u32, corrected: Option<(u16, u32)>) -> u32 {
        let removals = self.restatements.removals.iter();
        let later = removals.filter(|removal| removal.fills.get(usize::from(runner)).is_none_or(|end| position < *end));
        later.fold(price, |price, removal| {
            let corrected = corrected.filter(|(runner, _)| *runner == removal.runner).map(|(_, factor)| factor);
            self.reduced_by(price, corrected.or(self.runners[usize::from(removal.runner)].removed).unwrap_or(0))
        })
    }

    pub(super) fn reduced_by(&self, price: u32, factor: u32) -> u32 {
        match self.definition.winners {
            2.. => reduced_place_price(price, factor),
            _ if factor >= SMALL_FACTOR => reduced_price(price, factor),
            _ => price,
        }
    }

    /// Whether filed orders must be [restated](Self::restate).
    pub(crate) fn has_restated(&self) -> bool {
        !self.restatements.orders.is_empty()
    }

    pub(crate) fn restate(&self, order: &mut OrderView) {
        if let Some(amounts) = self.restatements.orders.get(&order.order) {
            order.voided += order.matched - amounts.matched;
            (order.matched, order.matched_value) = (amounts.matched, amounts.value.into());
        }
    }

    pub(crate) fn restate_bet(&self, UnsettledBet { detail, rounded_off }: &mut UnsettledBet) {
        let restatements = &self.restatements;
        let known = restatements.orders.get(&detail.order.order).zip(self.runner_number(detail.order.runner));
        let Some((amounts, runner)) = known else { return };
        self.restate(&mut detail.order);
        *rounded_off = amounts.rounded_off;
        detail.fills.retain(|fill| !restatements.is_void((runner, fill.position)));
        detail.fills.iter_mut().for_each(|fill| fill.size = restatements.stake_of((runner, fill.position), fill.size));
        detail.earlier_fills.clear();
        if self.knows_removals() && self.runners[usize::from(runner)].is_live() {
            for fill in &mut detail.fills {
                fill.price = self.reduced((runner, fill.position), fill.original_price, None);
            }
            detail.facts.price_reduced = detail.fills.iter().any(|fill| fill.price != fill.original_price);
        }
    }
}
