//! An account's results in settled markets.

use std::{fmt, str::FromStr};

use serde::{Deserialize, Serialize};

use crate::domain::types::{EventId, MarketId, Minor};

/// The account gains `net - commission`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClearedAmounts {
    pub net: Minor,
    pub commission: Minor,
}

/// An account's result in a market where it placed an order, matched or not.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClearedMarket {
    pub key: ClearedKey,
    pub event: EventId,
    pub event_name: String,
    pub name: String,
    /// 1 for the first result, and one more for each correction.
    pub settlement: u32,
    /// The whole result, not a correction's difference.
    pub amounts: ClearedAmounts,
}

/// Orders an account's results over all cells. Its text form serves as a cursor.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ClearedKey {
    /// When the market paid this account.
    pub settled_at: u64,
    /// Counts the account's results in the market's cell.
    pub number: u64,
    pub market: MarketId,
}

impl fmt::Display for ClearedKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}-{}", self.settled_at, self.number, self.market)
    }
}

impl FromStr for ClearedKey {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        match text.trim().splitn(3, '-').map(str::parse).collect::<Vec<_>>()[..] {
            [Ok(settled_at), Ok(number), Ok(market)] => Ok(Self { settled_at, number, market: MarketId(market) }),
            _ => Err("expected the `next` of an earlier page"),
        }
    }
}
