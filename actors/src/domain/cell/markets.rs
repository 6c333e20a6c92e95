//! A cell's markets, in a vector. Ids are sequential and markets are never removed, so an id gives the index. Each bet
//! looks its market up many times.

use super::Slot;
use crate::domain::types::MarketId;

#[derive(Clone, Debug, Default)]
pub(super) struct Markets(Vec<Slot>);

impl Markets {
    /// The index that the id has in its own cell.
    fn place(id: MarketId) -> Option<usize> {
        id.number()?.checked_sub(1).and_then(|place| usize::try_from(place).ok())
    }

    /// The slot at the id's index, without checking that the id belongs to this cell.
    pub fn in_the_place_of(&self, id: MarketId) -> Option<&Slot> {
        self.0.get(Self::place(id)?)
    }

    pub fn get(&self, id: &MarketId) -> Option<&Slot> {
        self.in_the_place_of(*id).filter(|slot| slot.market.id() == *id)
    }

    pub fn get_mut(&mut self, id: &MarketId) -> Option<&mut Slot> {
        self.0.get_mut(Self::place(*id)?).filter(|slot| slot.market.id() == *id)
    }

    /// Appends the market if it has the next id, and returns whether it did.
    #[must_use]
    pub fn push(&mut self, slot: Slot) -> bool {
        let next = Self::place(slot.market.id()) == Some(self.0.len());
        if next {
            self.0.push(slot);
        }
        next
    }

    pub fn len(&self) -> usize {
        self.0.len()
    }

    /// Iterates by ascending id.
    pub fn iter(&self) -> impl ExactSizeIterator<Item = &Slot> {
        self.0.iter()
    }

    pub fn iter_mut(&mut self) -> impl Iterator<Item = &mut Slot> {
        self.0.iter_mut()
    }
}
