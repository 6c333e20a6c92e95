//! Amounts, prices and percentages as JSON numbers. Digits are read and written exactly, never through a float.

use std::sync::atomic::{AtomicU8, Ordering::Relaxed};

use serde::{Deserialize, Deserializer, Serialize, Serializer, de, ser};
use serde_json::value::RawValue;
use stakehold_actors::domain::types::Minor;

use crate::{frontend::service::Api, protocol::decimal::Micros};

/// The currency's decimals. Serde passes no context to a value, and a process runs one node.
static MONEY_PLACES: AtomicU8 = AtomicU8::new(2);

/// An amount, written in units of the currency: `12.5`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Money(pub Minor);

/// Odds in hundredths, written as decimal odds: `2.54`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Price(pub u32);

/// Any other number, in millionths. Reading rounds to that unit, which removes the noise of a client's floating-point
/// arithmetic: `2.3000000000000003` is 2.3.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Decimal(pub i64);

impl Money {
    /// Call this once a client has authenticated. The node then knows the cluster's settings.
    pub fn use_decimals(api: &Api) {
        MONEY_PLACES.store(api.settings(|settings| settings.decimals().places()), Relaxed);
    }

    fn places() -> u32 {
        MONEY_PLACES.load(Relaxed).into()
    }

    /// Millionths to the minor unit.
    fn step() -> i64 {
        Micros::ONE / 10_i64.pow(Self::places())
    }
}

impl Decimal {
    pub const ZERO: Self = Self(0);
    const HUNDREDTH: i64 = Micros::ONE / 100;

    /// Also converts basis points to percent.
    pub fn from_hundredths(hundredths: impl Into<i64>) -> Self {
        Self(hundredths.into().saturating_mul(Self::HUNDREDTH))
    }

    pub fn from_money(amount: Minor) -> Self {
        Self(amount.0.saturating_mul(Money::step()))
    }

    /// Converts a reduction factor to percent.
    pub fn from_thousandths(thousandths: u32) -> Self {
        Self(i64::from(thousandths) * (Micros::ONE / 1_000))
    }

    /// The average price of fills whose sizes sum to `size`, and whose sizes × prices sum to `value`. Zero without any.
    pub fn average_price(value: i128, size: Minor) -> Self {
        let size = i128::from(size.0);
        let rounded = (value * i128::from(Self::HUNDREDTH) + size / 2).checked_div(size);
        Self(rounded.and_then(|price| price.try_into().ok()).unwrap_or(0))
    }

    /// `None` if it has a fraction of the minor unit.
    pub fn money(self) -> Option<Minor> {
        self.in_steps(Money::step()).map(Minor)
    }

    /// The odds in hundredths, if that is exact.
    pub fn price(self) -> Option<u32> {
        self.in_steps(Self::HUNDREDTH)?.try_into().ok()
    }

    fn in_steps(self, step: i64) -> Option<i64> {
        (self.0 % step == 0).then_some(self.0 / step)
    }
}

impl Serialize for Money {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match Self::places() {
            0 => write_scaled(self.0.0.saturating_mul(10), 1, serializer),
            places => write_scaled(self.0.0, places, serializer),
        }
    }
}

impl Serialize for Price {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        write_scaled(self.0.into(), 2, serializer)
    }
}

impl Serialize for Decimal {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        write_scaled(self.0, 6, serializer)
    }
}

impl<'de> Deserialize<'de> for Decimal {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = <&RawValue>::deserialize(deserializer)?.get();
        Micros::parse(text).map(|micros| Self(micros.0)).map_err(de::Error::custom)
    }
}

/// Writes `value / 10^places` with as few decimal places as it needs, but at least one.
fn write_scaled<S: Serializer>(value: i64, mut places: u32, serializer: S) -> Result<S::Ok, S::Error> {
    let mut digits = value.unsigned_abs();
    while places > 1 && digits.is_multiple_of(10) {
        (digits, places) = (digits / 10, places - 1);
    }
    let (whole, start) = (digits / 10_u64.pow(places), usize::from(value < 0));
    let point = start + 1 + whole.checked_ilog10().unwrap_or(0) as usize;
    let mut text = [b'-'; 24];
    let written = &mut text[..=point + places as usize];
    fill_digits(&mut written[start..point], whole);
    written[point] = b'.';
    fill_digits(&mut written[point + 1..], digits);
    serde_json::from_slice::<&RawValue>(written).map_err(ser::Error::custom)?.serialize(serializer)
}

/// Fills `field` with the last decimal digits of `value`, padded with zeros.
pub(super) fn fill_digits(field: &mut [u8], mut value: u64) {
    for digit in field.iter_mut().rev() {
        (*digit, value) = (b'0' + (value % 10) as u8, value / 10);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_number_has_the_decimal_places_that_it_needs() {
        let numbers = [0, 1, -50_000, 2_540_000, 10_000_000, i64::MIN].map(Decimal);
        assert_eq!(serde_json::to_string(&numbers).unwrap(), "[0.0,0.000001,-0.05,2.54,10.0,-9223372036854.775808]");
    }
}
