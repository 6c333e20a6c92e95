//! The limits of a market, each with its reason.

use crate::domain::types::Minor;

/// The longest bet delay in seconds. It is several times what any sport needs, and keeps a typo from stalling every bet
/// in a market.
pub const BET_DELAY_MAX_S: u16 = 30;

/// Maximum matched plus resting stake per market. The profit on it at odds of 1000, summed over all runners, fits in 64
/// bits, so no sequence of orders can overflow a position, level or exposure.
pub const VOLUME_MAX: Minor = Minor(9_000_000_000_000_000);

/// A stake below the market's minimum is accepted if `size × price in hundredths` reaches this, a return of 10.00.
pub const SMALL_STAKE_RETURN_MIN: i64 = 100_000;

/// Rounding must remove less than a lay's liability divided by this.
pub const ROUNDING_LOSS_DIVISOR: i128 = 5;

/// 100 % in basis points.
pub const BASIS_POINTS: u32 = 10_000;

/// Minimum funding of an account's first order in a market.
pub(super) const FIRST_FUNDING_MIN: Minor = Minor(1);

/// An order's answer names at most this many of the orders that self-trade prevention cancelled for it.
pub const SELF_CANCELS_MAX: usize = 200;
