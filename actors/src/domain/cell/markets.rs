//! A cell's markets, in a vector. Ids are sequential and markets are never removed, so an id gives the index. Each bet
//! looks its market up many times.

use super::MarketSlot;
use crate::domain::types::MarketId;

#[derive(Clone, Debug, Default)]
pub(super) struct Markets(Vec<MarketSlot>);

impl Markets {
    /// The index that the id has in its own cell.
    fn index_of(id: MarketId) -> Option<usize> {
        id.number()?.checked_sub(1).and_then(|index| usize::try_from(index).ok())
    }

    /// The slot at the id's index, without checking that the id belongs to this cell.
    pub fn slot_at(&self, id: MarketId) -> Option<&MarketSlot> {
        self.0.get(Self::index_of(id)?)
    }

    pub fn get(&self, id: &MarketId) -> Option<&MarketSlot> {
        self.slot_at(*id).filter(|slot| slot.market.id() == *id)
    }

    pub fn get_mut(&mut self, id: &MarketId) -> Option<&mut MarketSlot> {
        self.0.get_mut(Self::index_of(*id)?).filter(|slot| slot.market.id() == *id)
    }

    /// Appends the market if it has the next id, and returns whether it did.
    #[must_use]
    pub fn push(&mut self, slot: MarketSlot) -> bool {
        let next = Self::index_of(slot.market.id()) == Some(self.0.len());
        if next {
            self.0.push(slot);
        }
        next
    }

    pub fn len(&self) -> usize {
        self.0.len()
    }

    /// Iterates by ascending id.
    pub fn iter(&self) -> impl ExactSizeIterator<Item = &MarketSlot> {
        self.0.iter()
    }

    pub fn iter_mut(&mut self) -> impl Iterator<Item = &mut MarketSlot> {
        self.0.iter_mut()
    }
}
