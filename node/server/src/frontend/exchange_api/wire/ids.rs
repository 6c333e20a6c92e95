//! Ids in their published spellings. They are written as strings, and read from strings or numbers.

use std::fmt;

use serde::{Deserialize, Deserializer, Serialize, Serializer, de::Error as _};
use serde_json::value::RawValue;
use stakehold_actors::domain::types::MarketId;

use super::lenient::{bare, mismatch};
use crate::protocol::decimal;

/// The id of a bet, event, event type or competition: `"7"`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Id(pub u64);

/// A market's id: `"1.100001024"`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct MarketRef(pub MarketId);

impl fmt::Display for MarketRef {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "1.{}", self.0)
    }
}

impl Serialize for Id {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(&self.0)
    }
}

impl Serialize for MarketRef {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for Id {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let raw = <&RawValue>::deserialize(deserializer)?;
        let id = decimal::whole(raw.get()).and_then(|id| id.try_into().ok());
        id.map(Self).ok_or_else(|| D::Error::custom(mismatch("an id of decimal digits", raw)))
    }
}

impl<'de> Deserialize<'de> for MarketRef {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let raw = <&RawValue>::deserialize(deserializer)?;
        let id = match raw.get().strip_prefix("1.") {
            // As a JSON number, the id has lost its trailing zeros.
            Some(digits) => format!("{digits:0<9}").parse(),
            None => bare(raw).strip_prefix("1.").unwrap_or(bare(raw)).parse(),
        };
        id.map(|id| Self(MarketId(id))).map_err(|_| D::Error::custom(mismatch("an id such as \"1.100001024\"", raw)))
    }
}
