//! What the search needs of a situation: one event on a real cell, and the honest operator who runs it.

use std::fmt::Display;

use stakehold_actors::domain::types::{MarketId, Minor, RunnerId};

use super::{
    exchange::Exchange,
    league::League,
    moves::{self, Act, Move},
};
use crate::rng::Rng;

/// The bet delay of every market.
pub const DELAY_S: u16 = 3;
pub const AFTER_DELAY_MS: u64 = 1_000 * DELAY_S as u64 + 100;
/// Each of an offer's two limits.
pub const LIMIT: Minor = Minor(10_000_000);

pub trait House: Clone + Display {
    /// What can happen after the league's first moves.
    type Future: Clone + Display;

    fn exchange(&self) -> &Exchange;

    fn exchange_mut(&mut self) -> &mut Exchange;

    fn markets(&self) -> Vec<MarketId>;

    fn futures(&self) -> Vec<Self::Future>;

    fn is_void(_future: &Self::Future) -> bool {
        false
    }

    /// What the operator does between the league's early moves and its next ones.
    fn begin(&mut self) {}

    /// Takes the event to its result, with the league's remaining moves.
    fn play(league: &mut League<'_, Self>, future: &Self::Future);

    /// Every bet that others than the league offer, with a small stake.
    fn bets(&self) -> Vec<Act>;

    /// The prices of those bets, or 0.
    fn board(&self) -> Vec<u32> {
        self.markets().into_iter().flat_map(|market| self.exchange().prices(market)).collect()
    }

    fn draw(&self, rng: &mut Rng) -> Move {
        moves::draw(self, rng)
    }

    /// The runners that those who watch the event know to have won.
    fn known_winners(&self, _market: MarketId) -> Vec<RunnerId> {
        Vec::new()
    }

    /// What the league may gain without it being a robbery.
    fn allowance(&self) -> Minor {
        Minor::ZERO
    }
}
