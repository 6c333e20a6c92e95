//! How many decimal places separate a currency's unit from its minor unit.

use std::{
    fmt,
    sync::atomic::{AtomicU8, Ordering::Relaxed},
};

use serde::{Deserialize, Serialize};

/// See [`Decimals::show`].
static SHOWN: AtomicU8 = AtomicU8::new(Decimals::TWO.0);

/// The currencies of ISO 4217 that have two decimals.
const WITH_TWO: &str = "AED AFN ALL AMD ANG AOA ARS AUD AWG AZN BAM BBD BDT BGN BMD BND BOB BOV BRL BSD BTN BWP BYN BZD CAD \
    CDF CHE CHF CHW CNY COP COU CRC CUP CVE CZK DKK DOP DZD EGP ERN ETB EUR FJD FKP GBP GEL GHS GIP GMD GTQ GYD HKD HNL HTG \
    HUF IDR ILS INR IRR JMD KES KGS KHR KPW KYD KZT LAK LBP LKR LRD LSL MAD MDL MGA MKD MMK MNT MOP MRU MUR MVR MWK MXN MXV \
    MYR MZN NAD NGN NIO NOK NPR NZD PAB PEN PGK PHP PKR PLN QAR RON RSD RUB SAR SBD SCR SDG SEK SGD SHP SLE SOS SRD SSP STN \
    SVC SYP SZL THB TJS TMT TOP TRY TTD TWD TZS UAH USD USN UYU UZS VED VES WST XAD XCD XCG YER ZAR ZMW ZWG";

/// The currencies of ISO 4217 that do not have two decimals.
const EXCEPTIONS: [(u8, &str); 3] = [
    (0, "BIF CLP DJF GNF ISK JPY KMF KRW PYG RWF UGX UYI VND VUV XAF XOF XPF"),
    (3, "BHD IQD JOD KWD LYD OMR TND"),
    (4, "CLF UYW"),
];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Decimals(u8);

impl Decimals {
    pub const TWO: Self = Self(2);
    pub const MAX: Self = Self(4);

    pub fn new(places: u8) -> Option<Self> {
        (places <= Self::MAX.0).then_some(Self(places))
    }

    /// `None` unless ISO 4217 has the currency.
    pub fn standard(currency: Currency) -> Option<Self> {
        let mut all = EXCEPTIONS.into_iter().chain([(2, WITH_TWO)]);
        all.find(|(_, codes)| codes.contains(&currency.to_string())).map(|(places, _)| Self(places))
    }

    /// As ISO 4217 has them, and two for an unknown code.
    pub fn of(currency: Currency) -> Self {
        Self::standard(currency).unwrap_or(Self::TWO)
    }

    pub fn places(self) -> u8 {
        self.0
    }

    /// Minor units to the unit.
    pub fn unit(self) -> i64 {
        10_i64.pow(self.0.into())
    }

    /// Such as `-12.34`.
    pub fn format(self, minor: impl Into<i128>) -> String {
        let (minor, unit) = (minor.into(), u128::from(self.unit().unsigned_abs()));
        let (sign, size) = (if minor < 0 { "-" } else { "" }, minor.unsigned_abs());
        match usize::from(self.0) {
            0 => format!("{sign}{size}"),
            width => format!("{sign}{}.{:0width$}", size / unit, size % unit),
        }
    }

    /// Makes this process display every [`Minor`](super::Minor) with these decimals. It is for a command
    /// that talks to one cluster. A node never calls it, so text that a cell stores is equal on all replicas.
    pub fn show(self) {
        SHOWN.store(self.0, Relaxed);
    }

    /// Two, unless [`show`](Self::show) was called.
    pub fn shown() -> Self {
        Self(SHOWN.load(Relaxed))
    }
}

/// An ISO 4217 code.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Currency([u8; 3]);

impl Currency {
    /// `None` unless the text is three letters, in either case.
    pub fn new(text: &str) -> Option<Self> {
        let letters: [u8; 3] = text.as_bytes().try_into().ok()?;
        letters.iter().all(u8::is_ascii_alphabetic).then(|| Self(letters.map(|letter| letter.to_ascii_uppercase())))
    }
}

impl fmt::Display for Currency {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.escape_ascii().fmt(f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_amount_has_the_decimals_of_its_currency() {
        for (code, text) in
            [("jpy", "-5005"), ("GBP", "-50.05"), ("ZZZ", "-50.05"), ("KWD", "-5.005"), ("CLF", "-0.5005")]
        {
            assert_eq!(Decimals::of(Currency::new(code).unwrap()).format(-5005), text);
        }
    }
}
