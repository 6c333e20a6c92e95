//! Parses decimal numbers without floating point.

use std::fmt;

/// An exact price or size, in millionths.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Micros(pub i64);

/// Why a number could not be parsed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DecimalError {
    #[error("`{0}` is not a decimal number")]
    NotANumber(String),
    #[error("`{0}` is too large")]
    TooLarge(String),
}

impl Micros {
    pub const ONE: i64 = 1_000_000;
    const DIGITS: i32 = 6;
    /// Numbers with more digits than this are refused, so that nothing below can overflow.
    const DIGITS_MAX: usize = 30;
    const LARGEST: i128 = 1_000_000_000_000 * Self::ONE as i128;

    /// Parses a JSON number, quoted or not. Rounds to the nearest millionth, half away from zero.
    ///
    /// # Errors
    /// If the text is not a number, or its magnitude is 10^12 or more.
    pub fn parse(text: &str) -> Result<Micros, DecimalError> {
        let not_a_number = || DecimalError::NotANumber(text.chars().take(40).collect());
        let bare = text.strip_prefix('"').and_then(|rest| rest.strip_suffix('"')).unwrap_or(text).trim();
        let (negative, bare) = match bare.strip_prefix('-') {
            Some(rest) => (true, rest),
            None => (false, bare),
        };
        let (mantissa, exponent) = match bare.split_once(['e', 'E']) {
            Some((mantissa, exponent)) => (mantissa, exponent.parse::<i32>().map_err(|_| not_a_number())?),
            None => (bare, 0),
        };
        let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
        if whole.is_empty() || !whole.bytes().chain(fraction.bytes()).all(|b| b.is_ascii_digit()) {
            return Err(not_a_number());
        }
        let too_large = || DecimalError::TooLarge(text.chars().take(40).collect());
        if exponent.unsigned_abs() > Self::DIGITS_MAX as u32 {
            return Err(too_large());
        }
        // Some recorders print a float's full expansion. Drop everything after the digit that decides the rounding.
        let deciding = usize::try_from(Self::DIGITS + exponent + 1).unwrap_or(0);
        let fraction = &fraction[..fraction.len().min(deciding)];
        if whole.len() + fraction.len() > Self::DIGITS_MAX {
            return Err(too_large());
        }
        let digits = whole.bytes().chain(fraction.bytes());
        let all = digits.fold(0_i128, |sum, b| sum * 10 + i128::from(b - b'0'));
        // The value is `all × 10^shift` millionths.
        let shift = Self::DIGITS + exponent - fraction.len() as i32;
        let micros = if all == 0 {
            0
        } else if shift >= 0 {
            all.checked_mul(10_i128.checked_pow(shift as u32).unwrap_or(i128::MAX)).unwrap_or(i128::MAX)
        } else {
            match 10_i128.checked_pow(shift.unsigned_abs()) {
                Some(divisor) => (all + divisor / 2) / divisor,
                None => 0,
            }
        };
        if micros >= Self::LARGEST {
            return Err(too_large());
        }
        let micros = micros as i64;
        Ok(Micros(if negative { -micros } else { micros }))
    }

    /// The value in units of `1/unit`, or `None` if that is inexact.
    pub fn in_units(self, unit: i64) -> Option<i64> {
        let scaled = i128::from(self.0) * i128::from(unit);
        let one = i128::from(Self::ONE);
        (scaled % one == 0).then(|| i64::try_from(scaled / one).ok()).flatten()
    }

    /// The value in hundredths, the unit of prices, or `None` if that is inexact.
    pub fn hundredths(self) -> Option<u32> {
        u32::try_from(self.in_units(100)?).ok()
    }
}

/// The value of a JSON number, or of the same in quotes, if it is exactly an integer.
pub fn whole(text: &str) -> Option<i128> {
    if let Ok(number) = text.parse::<i64>() {
        return Some(number.into());
    }
    let bare = text.trim_matches('"').trim();
    let (mantissa, exponent) = bare.split_once(['e', 'E']).unwrap_or((bare, "0"));
    let (integer, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
    let fraction = fraction.trim_end_matches('0');
    let digits: i128 = format!("{integer}{fraction}").parse().ok()?;
    let shift = exponent.parse::<i32>().ok()?.checked_sub(i32::try_from(fraction.len()).ok()?)?;
    let scale = 10_i128.checked_pow(shift.unsigned_abs())?;
    if shift >= 0 { digits.checked_mul(scale) } else { (digits % scale == 0).then(|| digits / scale) }
}

impl fmt::Display for Micros {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let sign = if self.0 < 0 { "-" } else { "" };
        let (whole, rest) = (self.0.unsigned_abs() / Self::ONE as u64, self.0.unsigned_abs() % Self::ONE as u64);
        let text = format!("{sign}{whole}.{rest:06}");
        f.pad(text.trim_end_matches('0').trim_end_matches('.'))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn decimals_are_read_exactly() {
        for (text, micros) in [
            ("0", 0),
            ("3", 3_000_000),
            ("1.01", 1_010_000),
            ("0.29", 290_000),
            ("-0.5", -500_000),
            ("1E+1", 10_000_000),
            ("1.5e2", 150_000_000),
            ("25e-1", 2_500_000),
            ("\"1.02\"", 1_020_000),
            ("0.0000014", 1),
            ("0.0000015", 2),
            ("999999999999.99", 999_999_999_999_990_000),
            ("0e29", 0),
            ("1e-30", 0),
            ("2.020000000000000017763568394002504646778106689453125", 2_020_000),
            ("0.00000149999999999999999999999999999999999", 1),
            ("0.00000000000000000000000001e26", 1_000_000),
            ("123456.7890123456789012345678901234e-3", 123_456_789),
        ] {
            assert_eq!(Micros::parse(text), Ok(Micros(micros)), "{text}");
        }
    }

    #[test]
    fn invalid_numbers_are_refused() {
        for text in ["", "-", "abc", "1.2.3", "1,5", "0x10", "--1", "1e", "1ee2", ".5", "NaN", "null", "[1]", "\"\""] {
            assert!(matches!(Micros::parse(text), Err(DecimalError::NotANumber(_))), "{text}");
        }
        for text in ["1e12", "1000000000000", "1e31", "1e-2147483648", "1234567890123456789012345678901"] {
            assert!(matches!(Micros::parse(text), Err(DecimalError::TooLarge(_))), "{text}");
        }
    }

    #[test]
    fn a_whole_number_may_have_a_point_or_an_exponent() {
        for text in ["1700", "1700.00", "1.7e3", "1.7E+3", "17000e-1", "\"1700\""] {
            assert_eq!(whole(text), Some(1700), "{text}");
        }
        for text in ["1.5", "17e-1", "1e99", "1.1e-2147483648", "true", "\"\"", "[1]"] {
            assert_eq!(whole(text), None, "{text}");
        }
    }

    #[test]
    fn units_are_exact_or_nothing() {
        let micros = |text| Micros::parse(text).unwrap();
        assert_eq!(micros("1.02").hundredths(), Some(102));
        assert_eq!(micros("1.025").hundredths(), None);
        assert_eq!(micros("-1").hundredths(), None);
        assert_eq!(micros("0.21").in_units(10_000), Some(2100));
        assert_eq!(micros("0.21").in_units(10), None);
        assert_eq!(micros("8.18").to_string(), "8.18");
        assert_eq!(micros("10").to_string(), "10");
    }
}
