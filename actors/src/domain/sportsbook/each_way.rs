//! Each-way terms that follow the size of the field.
//!
//! [`EachWay`] has no field for them. An offer names no place market instead, and a quote or a leg names its own market
//! with the divisor for the runners that remain.

use super::EachWay;
use crate::domain::types::MarketId;

/// No market has this id.
const NO_MARKET: MarketId = MarketId(0);
/// The divisor under which the place stake goes on the win.
pub(super) const WIN_ONLY: u8 = 1;

impl EachWay {
    /// An offer's terms that follow the runners at the off. The market's own finishing order decides the places.
    pub const STANDARD: Self = Self { place_market: NO_MARKET, divisor: 5 };
    /// The same for a handicap.
    pub const HANDICAP: Self = Self { place_market: NO_MARKET, divisor: 4 };

    /// For an offer's terms.
    pub(crate) fn is_standard(self) -> bool {
        self.place_market == NO_MARKET
    }
}

/// The number of places and the divisor for this many runners.
pub fn standard_terms(runners: usize, is_handicap: bool) -> (usize, u8) {
    match runners {
        0..5 => (1, WIN_ONLY),
        5..8 => (2, 4),
        12..16 if is_handicap => (3, 4),
        16.. if is_handicap => (4, 4),
        _ => (3, 5),
    }
}

/// The smallest field in which bookmakers pay this many places.
pub(super) fn least_runners(places: usize) -> usize {
    match places {
        0..=2 => 5,
        3 => 8,
        _ => 4 * places,
    }
}
