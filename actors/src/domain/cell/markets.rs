//! A cell's markets, in a vector. Ids are sequential and markets are never removed, so an id gives the index. Each bet
//! looks its market up many times. A restore leaves a gap in the ids.

use std::collections::BTreeSet;

use super::{MarketSlot, filing::FilingState};
use crate::domain::{containers::paging::above, types::MarketId};

#[derive(Clone, Debug, Default)]
pub(super) struct Markets {
    slots: Vec<MarketSlot>,
    /// The number and the index of each market that follows a gap, ascending.
    runs: Vec<(u64, usize)>,
    /// The markets that are not final, so that searches do not slow down with history.
    live: BTreeSet<MarketId>,
    /// The markets in [`FilingState::Filing`].
    pub to_file: BTreeSet<MarketId>,
}

impl Markets {
    /// The index that the id has in its own cell. An id in a gap gives that of another market.
    fn index_of(&self, id: MarketId) -> Option<usize> {
        let number = id.number()?;
        let (first, index) = self.runs.iter().rfind(|(first, _)| *first <= number).copied().unwrap_or((1, 0));
        index.checked_add(usize::try_from(number.checked_sub(first)?).ok()?)
    }

    /// The slot at the id's index, without checking that the id belongs to this cell.
    pub fn slot_at(&self, id: MarketId) -> Option<&MarketSlot> {
        self.slots.get(self.index_of(id)?)
    }

    pub fn get(&self, id: &MarketId) -> Option<&MarketSlot> {
        self.slot_at(*id).filter(|slot| slot.market.id() == *id)
    }

    pub fn get_mut(&mut self, id: &MarketId) -> Option<&mut MarketSlot> {
        let index = self.index_of(*id)?;
        self.slots.get_mut(index).filter(|slot| slot.market.id() == *id)
    }

    /// Appends the market if it has a higher number than all others, and returns whether it did.
    #[must_use]
    pub fn push(&mut self, slot: MarketSlot) -> bool {
        let (number, last) = (slot.market.id().number().unwrap_or(0), self.last_number());
        let next = number > last;
        if next {
            self.runs.extend((number > last + 1).then_some((number, self.slots.len())));
            self.live.extend((!slot.market.finalised()).then(|| slot.market.id()));
            self.to_file.extend(matches!(slot.filing, FilingState::Filing(_)).then(|| slot.market.id()));
            self.slots.push(slot);
        }
        next
    }

    /// 0 if there is no market.
    pub fn last_number(&self) -> u64 {
        self.slots.last().and_then(|slot| slot.market.id().number()).unwrap_or(0)
    }

    pub fn len(&self) -> usize {
        self.slots.len()
    }

    /// Iterates by ascending id.
    pub fn iter(&self) -> impl ExactSizeIterator<Item = &MarketSlot> {
        self.slots.iter()
    }

    pub fn iter_mut(&mut self) -> impl Iterator<Item = &mut MarketSlot> {
        self.slots.iter_mut()
    }

    /// Notes that the market has become final.
    pub fn retire(&mut self, id: MarketId) {
        self.live.remove(&id);
        self.to_file.remove(&id);
    }

    /// The ids above `after`, ascending.
    pub fn ids_after(&self, after: Option<MarketId>) -> impl Iterator<Item = MarketId> {
        let first = self.slots.partition_point(|slot| Some(slot.market.id()) <= after);
        self.slots[first..].iter().map(|slot| slot.market.id())
    }

    /// As [`Self::ids_after`], without final markets.
    pub fn live_after(&self, after: Option<MarketId>) -> impl Iterator<Item = MarketId> {
        self.live.range(above(after)).copied()
    }
}
