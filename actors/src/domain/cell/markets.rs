//! A cell's markets. They are numbered one after the other and none is ever taken out, so a market's place is in its
//! number: one bet asks for its market many times.

use super::Slot;
use crate::domain::types::MarketId;

#[derive(Clone, Debug, Default)]
pub(super) struct Markets(Vec<Slot>);

impl Markets {
    /// Where a market with this number is, if it is of this cell.
    fn place(id: MarketId) -> Option<usize> {
        id.number()?.checked_sub(1).and_then(|place| usize::try_from(place).ok())
    }

    /// The market that would be this one if it were of this cell.
    pub fn in_the_place_of(&self, id: MarketId) -> Option<&Slot> {
        self.0.get(Self::place(id)?)
    }

    pub fn get(&self, id: &MarketId) -> Option<&Slot> {
        self.in_the_place_of(*id).filter(|slot| slot.market.id() == *id)
    }

    pub fn get_mut(&mut self, id: &MarketId) -> Option<&mut Slot> {
        self.0.get_mut(Self::place(*id)?).filter(|slot| slot.market.id() == *id)
    }

    /// Whether it has the next number: else it is not taken.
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

    /// In the order of their numbers.
    pub fn iter(&self) -> impl ExactSizeIterator<Item = &Slot> {
        self.0.iter()
    }

    pub fn iter_mut(&mut self) -> impl Iterator<Item = &mut Slot> {
        self.0.iter_mut()
    }
}
