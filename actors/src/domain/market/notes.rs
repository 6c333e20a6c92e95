//! A side table with one [`Note`] per order, and the links from an order to its fills.
//!
//! An order's fills as taker are consecutive in its runner's list. Its later fills, as maker, each link to its previous
//! one. The links are derived from the fills, and are rebuilt on restore. An order's fills at the starting
//! price are consecutive too, and the auction's result links to those before.

use std::iter::successors;

use serde::{Deserialize, Serialize};

use super::{Market, fills::FillNo, matching::WithdrawReason, orders::Fill};
use crate::domain::{ordering::order_details::LapseReason, trading::book::OrderNo};

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Note {
    /// The position of the order's latest fill plus one, or 0 if it has none.
    #[serde(skip)]
    pub last_fill: u32,
    /// Hundredths of a minor unit that rounding took off the fills' liabilities. With it, a profit needs no scan.
    #[serde(skip)]
    pub rounded_off: u32,
    #[serde(skip)]
    pub price_reduced: bool,
    pub cancelled_at: ShortTime,
    pub lapse_reason: Option<LapseReason>,
}

/// Unix milliseconds in 48 bits, which last beyond the year 10000. Zero means never.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "u64", into = "u64")]
pub(super) struct ShortTime([u8; 6]);

impl From<u64> for ShortTime {
    fn from(at: u64) -> Self {
        let [low @ .., _, _] = at.to_le_bytes();
        Self(low)
    }
}

impl From<ShortTime> for u64 {
    fn from(time: ShortTime) -> Self {
        time.0.iter().rev().fold(0, |at, byte| at << 8 | u64::from(*byte))
    }
}

impl Market {
    pub(super) fn note(&self, order: OrderNo) -> Note {
        if self.has_details() { self.notes[order.0 as usize] } else { Note::default() }
    }

    pub(super) fn note_order(&mut self) {
        if self.has_details() {
            self.notes.push(Note::default());
        }
    }

    pub(super) fn note_withdrawal(&mut self, order: OrderNo, how: WithdrawReason, now: u64) {
        if self.has_details() {
            let note = self.notes.at_mut(order.0 as usize);
            match how {
                WithdrawReason::Cancelled => note.cancelled_at = now.into(),
                WithdrawReason::Lapsed(reason) => note.lapse_reason = Some(reason),
            }
        }
    }

    pub(super) fn note_fill(&mut self, fill: FillNo, now: u64) {
        if self.has_details() {
            self.last_match_at = Some(now);
            // The sequence advances when the operation ends.
            self.link_fill(fill).sequence = self.sequence + 1;
        }
    }

    /// Derives the notes' skipped fields again, after a restore or a change of the fills' prices.
    pub(super) fn relink_fills(&mut self) {
        if !self.has_details() {
            return;
        }
        for note in self.notes.iter_mut() {
            *note = Note { last_fill: 0, rounded_off: 0, price_reduced: false, ..*note };
        }
        for runner in 0..self.runners.len() as u16 {
            for position in 0..self.fills_on(runner).len() as u32 {
                self.link_fill(FillNo { runner, position });
            }
        }
    }

    pub(super) fn link_fill(&mut self, FillNo { runner, position }: FillNo) -> &mut Fill {
        let fill = self.fills_on(runner)[position as usize];
        let (earlier, is_reduced) = (self.note(fill.maker()).last_fill, fill.price != self.original_price(&fill));
        let is_void = self.restatements.is_void((runner, position));
        let stake = self.restatements.stake_of((runner, position), fill.stake);
        for order in fill.orders() {
            let note = self.notes.at_mut(order.0 as usize);
            note.last_fill = position + 1;
            if !is_void {
                note.rounded_off = note.rounded_off.saturating_add((stake.times(fill.price) % 100) as u32);
                note.price_reduced |= is_reduced;
            }
        }
        let fill = self.fills_on_mut(runner).at_mut(position as usize);
        fill.earlier = earlier;
        fill
    }

    /// An order's fills and their positions, latest first.
    pub(super) fn fills_of(&self, order: OrderNo) -> impl Iterator<Item = (u32, &Fill)> {
        let fills = self.fills_on(self.order_ref(order).runner);
        let before = |end: u32| end.checked_sub(1).map(|position| (position, &fills[position as usize]));
        successors(before(self.note(order).last_fill), move |&(position, fill)| {
            let adjacent = || before(position).filter(|(_, fill)| fill.back == order || fill.lay == order);
            if let Some(auction) = self.auction_of(fill) {
                adjacent().or_else(|| before(*auction.earlier_fills.get(&order)?))
            } else if fill.maker() == order {
                before(fill.earlier)
            } else {
                adjacent()
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::domain::types::{Minor, validation::TIME_MAX};

    /// Every fill completes an order, so there is at most one per order.
    #[test]
    fn an_order_without_references_costs_at_most_24_more_bytes() {
        let plain_fill = size_of::<(Minor, OrderNo, OrderNo, u32)>();
        assert!(size_of::<Note>() + size_of::<Fill>() - plain_fill <= 24);
    }

    #[test]
    fn a_short_time_holds_every_valid_time() {
        for at in [0, 1, 1_700_000_000_123, TIME_MAX] {
            assert_eq!(u64::from(ShortTime::from(at)), at);
        }
    }
}
