//! A cell's sportsbook state, and its encoding in a snapshot.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use serde::{Deserialize, Serialize, de::DeserializeOwned};
use stakehold_raft::plain::{self, ReadError};

use super::{HouseTerms, HouseTotals, LiveTicket, Ticket, listing::Listing, tickets::Tickets};
use crate::domain::{
    containers::buckets::{Buckets, Keyed},
    rules::Rules,
    types::{MarketId, Minor},
    wallet::Wallets,
};

#[derive(Clone, Debug, Default)]
pub struct Sportsbook {
    pub(crate) house: House,
    pub(crate) tickets: Tickets,
    /// Only this cell's markets.
    pub(crate) listings: Buckets<MarketId, Listing>,
    /// The part of [`HouseTotals::risk`] that is from multiples. Derived, and not stored.
    pub(crate) multiples_risk: i128,
    /// The stakes of all accepted tickets that depend on each market, until it is final.
    pub(crate) ticket_stakes: Arc<BTreeMap<MarketId, Minor>>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct House {
    pub terms: HouseTerms,
    pub totals: HouseTotals,
    /// By audit, the totals at its cut, unless they were all zero.
    pub at_cuts: BTreeMap<u64, HouseTotals>,
    /// The number of the last ticket.
    pub last_ticket: u64,
    /// The markets whose latest outcome some tickets have not seen.
    pub to_visit: BTreeSet<MarketId>,
}

impl Sportsbook {
    pub(crate) fn is_empty(&self) -> bool {
        self.house == House::default() && self.listings.count() == 0
    }

    /// The format's additions follow the maps, whose values have a fixed encoding.
    pub(crate) fn chunks(&self, rules: &Rules) -> impl Iterator<Item = Vec<u8>> + Send {
        let Tickets { live, holders, watches } = &self.tickets;
        let house = std::iter::once_with(|| plain::write(&self.house, Vec::new()));
        let additions = std::iter::once_with(|| {
            let bytes = write_parts(live, |live| &live.booking, Vec::new());
            let bytes = write_parts(live, |live| &live.void_legs, bytes);
            let bytes = write_parts(watches, |watch| &watch.race, bytes);
            write_parts(&self.listings, |listing| &listing.supplement, bytes)
        });
        let maps = live.chunks().chain(holders.chunks()).chain(watches.chunks()).chain(self.listings.chunks());
        house.chain(maps).chain(additions.take(usize::from(rules.book_safeguards)))
    }

    pub(crate) fn read(bytes: &mut &[u8], rules: &Rules) -> Result<Self, ReadError> {
        let house;
        (house, *bytes) = postcard::take_from_bytes(bytes)?;
        let mut tickets =
            Tickets { live: Buckets::read(bytes)?, holders: Buckets::read(bytes)?, watches: Buckets::read(bytes)? };
        let mut listings: Buckets<MarketId, Listing> = Buckets::read(bytes)?;
        if rules.book_safeguards {
            read_parts(bytes, &mut tickets.live, |live| &mut live.booking)?;
            read_parts(bytes, &mut tickets.live, |live| &mut live.void_legs)?;
            read_parts(bytes, &mut tickets.watches, |watch| &mut watch.race)?;
            read_parts(bytes, &mut listings, |listing| &mut listing.supplement)?;
        }
        let at_risk = tickets.live.iter().filter(|(_, live)| live.is_at_risk);
        let multiples_risk = at_risk.map(|(_, live)| i128::from(live.multiples_risk().0)).sum();
        Ok(Self { house, tickets, listings, multiples_risk, ticket_stakes: Arc::default() })
    }
}

/// Appends one part of each value, in the map's order.
fn write_parts<K: Keyed, V: Clone, P: Serialize>(
    map: &Buckets<K, V>,
    part: impl Fn(&V) -> &P,
    bytes: Vec<u8>,
) -> Vec<u8> {
    map.iter().fold(bytes, |bytes, (_, value)| plain::write(part(value), bytes))
}

fn read_parts<K: Keyed, V: Clone, P: DeserializeOwned>(
    bytes: &mut &[u8],
    map: &mut Buckets<K, V>,
    part: impl Fn(&mut V) -> &mut P,
) -> Result<(), ReadError> {
    for key in map.iter().map(|(key, _)| *key).collect::<Vec<_>>() {
        (*part(map.get_mut(&key).expect("it was listed")), *bytes) = postcard::take_from_bytes(bytes)?;
    }
    Ok(())
}

impl Sportsbook {
    /// Adds a ticket's stake and risk to the totals, or with -1 takes them off.
    pub(super) fn count(&mut self, live: &LiveTicket, sign: i128) {
        self.house.totals.stakes += sign * i128::from(live.ticket.stake.0);
        self.house.totals.risk += sign * i128::from(live.ticket.risk().0);
        self.multiples_risk += sign * i128::from(live.multiples_risk().0);
    }

    /// The tickets that hold their stake.
    pub(crate) fn at_risk(&self) -> impl Iterator<Item = &Ticket> {
        self.tickets.live.iter().filter(|(_, live)| live.is_at_risk).map(|(_, live)| &live.ticket)
    }

    /// Restores `Wallet::in_tickets`, which a snapshot does not store.
    pub(crate) fn count_stakes(&self, wallets: &mut Wallets) {
        for ticket in self.at_risk() {
            wallets.change(ticket.account, |wallet| wallet.in_tickets += ticket.stake);
        }
    }
}
