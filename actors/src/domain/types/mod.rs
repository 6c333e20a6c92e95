//! The exchange's basic types: money, ids, references, order requests, refusals and results.

mod actors;
pub mod content;
pub mod decimals;
mod ids;
mod markets;
mod refusal;
pub mod validation;

use std::{fmt, iter::Sum, ops};

use serde::{
    Deserialize, Deserializer, Serialize, Serializer,
    de::{self, Visitor},
};
use smol_str::SmolStr;

use self::decimals::Decimals;
pub use self::{
    actors::{Actor, HOME, Role, Roles, SERVICE_KEYS_MAX, StaffId},
    ids::{ApprovalId, Flow, Provider, TicketId},
    markets::{
        MarketDefinition, MarketResult, MarketStatus, RUNNER_ID_MAX, RUNNERS_MAX, RunnerDefinition, Score, WinFraction,
    },
    refusal::Refusal,
};

/// Money: an integer count of the currency's minor unit (pence, cents). Overflow is a bug, because
/// every amount that comes in is bounded by [`Minor::MAX_AMOUNT`]: every build profile checks for it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Minor(pub i64);

impl Minor {
    pub const ZERO: Minor = Minor(0);
    /// The largest size of an order, deposit or withdrawal: ten thousand million units of currency.
    /// Multiplied by the longest odds in hundredths, it still fits in 64 bits.
    pub const MAX_AMOUNT: Minor = Minor(1_000_000_000_000);

    pub fn is_positive(self) -> bool {
        self.0 > 0
    }

    pub fn is_negative(self) -> bool {
        self.0 < 0
    }

    /// Stake × price in hundredths. Panics on overflow.
    pub(crate) fn times(self, price: u32) -> i64 {
        self.0.checked_mul(i64::from(price)).expect("money overflows")
    }

    /// `self` if positive, else zero.
    pub fn or_zero(self) -> Minor {
        Minor(self.0.max(0))
    }
}

macro_rules! arithmetic {
    ($($trait:ident $method:ident $checked:ident),*) => {$(
        impl ops::$trait for Minor {
            type Output = Minor;
            fn $method(self, other: Minor) -> Minor {
                Minor(self.0.$checked(other.0).expect("money overflows"))
            }
        }
    )*};
}
arithmetic!(Add add checked_add, Sub sub checked_sub);

impl ops::AddAssign for Minor {
    fn add_assign(&mut self, other: Minor) {
        *self = *self + other;
    }
}

impl ops::SubAssign for Minor {
    fn sub_assign(&mut self, other: Minor) {
        *self = *self - other;
    }
}

impl ops::Neg for Minor {
    type Output = Minor;
    fn neg(self) -> Minor {
        Minor::ZERO - self
    }
}

impl Sum for Minor {
    fn sum<I: Iterator<Item = Minor>>(amounts: I) -> Minor {
        amounts.fold(Minor::ZERO, |a, b| a + b)
    }
}

impl fmt::Display for Minor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&Decimals::shown().format(self.0))
    }
}

macro_rules! ids {
    ($($(#[$doc:meta])* $name:ident)*) => {$(
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
        #[serde(transparent)]
        pub struct $name(pub u64);

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                self.0.fmt(f)
            }
        }
    )*};
}
ids! {
    /// A customer's account, which has one wallet. 1 to 2^53 - 1, so that every client can hold it.
    AccountId
    /// A market. `100_000_000 + n * 1024 + cell`: nine digits, and any node can tell its cell.
    MarketId
    /// A race or match. The placement key of its markets.
    EventId
    /// A selection in a market, numbered by the operator. Below 2^31, unless it includes a handicap.
    RunnerId
    /// An order, unique in the cluster: `(cell + 1) << 40 | n`.
    OrderId
}

impl AccountId {
    pub const MAX: Self = Self((1 << 53) - 1);

    /// Whether the id is in the valid range.
    pub fn is_allowed(self) -> bool {
        (1..=Self::MAX.0).contains(&self.0)
    }
}

impl MarketId {
    const BASE: u64 = 100_000_000;
    const STRIDE: u64 = 1024;

    /// The `n`-th market of a cell.
    pub fn new(cell: u16, n: u64) -> Self {
        Self(Self::BASE + n * Self::STRIDE + u64::from(cell))
    }

    /// The market's sequence number in its cell, from 1. `None` if the id is below the valid range.
    pub fn number(self) -> Option<u64> {
        self.0.checked_sub(Self::BASE).map(|rest| rest / Self::STRIDE)
    }

    /// The cell that holds the market. `None` if the id is below the valid range.
    pub fn cell(self) -> Option<u16> {
        self.0.checked_sub(Self::BASE).map(|rest| (rest % Self::STRIDE) as u16)
    }
}

impl OrderId {
    /// The `n`-th order of a cell.
    pub fn new(cell: u16, n: u64) -> Self {
        Self((u64::from(cell) + 1) << 40 | n)
    }

    /// The cell that holds the order. `None` if the id is outside the valid range.
    pub fn cell(self) -> Option<u16> {
        u16::try_from(self.0 >> 40).ok()?.checked_sub(1)
    }
}

/// A client-chosen idempotency key of 1 to 64 visible ASCII characters. Repeating it returns the stored verdict.
///
/// It is copied wherever an order goes, so cloning never allocates: up to 23 characters are inline, and longer ones are
/// shared.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Reference(SmolStr);

impl Reference {
    pub const MAX_LEN: usize = 64;

    /// # Errors
    /// If the text is empty, too long or not visible ASCII.
    pub fn new(text: &str) -> Result<Self, String> {
        if text.is_empty() || text.len() > Self::MAX_LEN {
            return Err(format!("a reference has 1 to {} characters, this one has {}", Self::MAX_LEN, text.len()));
        }
        if !text.bytes().all(|b| b.is_ascii_graphic()) {
            return Err("a reference consists of visible ASCII characters without spaces".into());
        }
        Ok(Self(text.into()))
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl Serialize for Reference {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&self.0)
    }
}

impl<'de> Deserialize<'de> for Reference {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct Text;

        impl Visitor<'_> for Text {
            type Value = Reference;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a string")
            }

            fn visit_str<E: de::Error>(self, text: &str) -> Result<Reference, E> {
                Reference::new(text).map_err(E::custom)
            }
        }

        deserializer.deserialize_str(Text)
    }
}

impl fmt::Display for Reference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
pub enum Side {
    /// Bets that the runner wins.
    Back,
    /// Bets that it does not.
    Lay,
}

/// What happens to an order's unmatched part when the market turns in-play.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum Persistence {
    #[default]
    Lapse,
    Persist,
    /// Becomes a bet at the [starting price](super::ordering::starting_price), without a limit.
    MarketOnClose,
}

/// A client's order before validation (`docs/exchange-rules.md`, section 2).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OrderRequest {
    pub account: AccountId,
    pub market: MarketId,
    pub runner: RunnerId,
    pub side: Side,
    /// Decimal odds in hundredths (350 is 3.50); refused if off the ladder.
    pub price: u32,
    /// The backer's stake.
    pub size: Minor,
    pub persistence: Persistence,
    pub fill_or_kill: bool,
    /// Only with `fill_or_kill`: the least that must match; `None` means the size.
    pub min_fill: Option<Minor>,
    pub post_only: bool,
    pub reference: Reference,
    /// Position in a call that carries several orders under one reference.
    pub index: u16,
}

/// The current state of an order.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OrderView {
    pub order: OrderId,
    pub market: MarketId,
    pub runner: RunnerId,
    pub side: Side,
    /// Decimal odds in hundredths.
    pub price: u32,
    pub size: Minor,
    pub persistence: Persistence,
    pub matched: Minor,
    /// Σ of (fill size × price in hundredths), so that the average price is exact; reductions by a
    /// non-runner included.
    pub matched_value: i128,
    pub remaining: Minor,
    pub cancelled: Minor,
    pub lapsed: Minor,
    pub voided: Minor,
    pub placed: u64,
    pub reference: Reference,
    pub index: u16,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn money_prints_as_units() {
        for (minor, text) in [(0, "0.00"), (5, "0.05"), (-5, "-0.05"), (123_456, "1234.56"), (-100, "-1.00")] {
            assert_eq!(Minor(minor).to_string(), text);
        }
    }

    #[test]
    #[should_panic(expected = "money overflows")]
    fn money_never_wraps() {
        let _ = Minor(i64::MAX) + Minor(1);
    }

    #[test]
    #[should_panic(expected = "money overflows")]
    fn negation_is_checked_without_the_profile() {
        let _ = -Minor(i64::MIN);
    }

    #[test]
    #[should_panic(expected = "money overflows")]
    fn multiplication_is_checked_without_the_profile() {
        let _ = Minor(i64::MAX / 100).times(101);
    }

    #[test]
    fn references_are_checked() {
        assert!(Reference::new("a-1").is_ok());
        for bad in ["", "with space", "é", &"x".repeat(65)] {
            assert!(Reference::new(bad).is_err(), "{bad:?}");
        }
    }

    #[test]
    fn a_market_number_tells_its_cell() {
        let id = MarketId::new(37, 5);
        assert_eq!((id.cell(), id.0), (Some(37), 100_005_157));
        assert_eq!(MarketId(7).cell(), None);
    }
}
