//! A cell's sportsbook state, and its encoding in a snapshot.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use stakehold_raft::plain;

use super::{HouseTerms, HouseTotals, listing::Listing, tickets::Tickets};
use crate::domain::{
    containers::buckets::{Buckets, Keyed},
    types::MarketId,
};

#[derive(Clone, Debug, Default)]
pub(in crate::domain) struct Sportsbook {
    pub house: House,
    pub tickets: Tickets,
    /// Only this cell's markets.
    pub listings: Buckets<MarketId, Listing>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::domain) struct House {
    pub terms: HouseTerms,
    pub totals: HouseTotals,
    /// By audit, the totals at its cut, unless they were all zero.
    pub at_cuts: BTreeMap<u64, HouseTotals>,
    /// The number of the last ticket.
    pub last_ticket: u64,
    /// The markets whose latest outcome some tickets have not seen.
    pub to_visit: BTreeSet<MarketId>,
}

impl Keyed for MarketId {
    fn bucket(&self) -> usize {
        // The markets of one cell are 1,024 apart.
        (self.0 ^ (self.0 >> 10)) as usize
    }
}

impl Sportsbook {
    pub fn is_empty(&self) -> bool {
        self.house == House::default() && self.listings.count() == 0
    }

    pub fn chunks(&self) -> impl Iterator<Item = Vec<u8>> + Send {
        let Tickets { live, holders, watches } = &self.tickets;
        let house = std::iter::once_with(|| plain::write(&self.house, Vec::new()));
        house.chain(live.chunks()).chain(holders.chunks()).chain(watches.chunks()).chain(self.listings.chunks())
    }

    pub fn read(bytes: &mut &[u8]) -> Result<Self, postcard::Error> {
        let house;
        (house, *bytes) = postcard::take_from_bytes(bytes)?;
        let tickets =
            Tickets { live: Buckets::read(bytes)?, holders: Buckets::read(bytes)?, watches: Buckets::read(bytes)? };
        Ok(Self { house, tickets, listings: Buckets::read(bytes)? })
    }
}
