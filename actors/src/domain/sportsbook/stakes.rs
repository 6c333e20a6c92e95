//! Tells each market what tickets have staked on it, since a void or a wrong result would hand that back.

use std::{collections::BTreeMap, sync::Arc};

use super::{Host, Leg, Sportsbook, Ticket};
use crate::domain::types::{MarketId, Minor};

impl Sportsbook {
    pub(super) fn report_stake(&mut self, turn: &mut impl Host, ticket: &Ticket) {
        if turn.rules.bounded_acts {
            self.report_stakes(turn, stakes_of([ticket]));
        }
    }

    /// Migrates the tickets that an older format has accepted.
    pub(crate) fn report_open_stakes(&mut self, turn: &mut impl Host) {
        let open = self.tickets.live.iter().filter(|(_, live)| live.is_accepted() && live.is_at_risk);
        self.report_stakes(turn, stakes_of(open.map(|(_, live)| &live.ticket)));
    }

    fn report_stakes(&mut self, turn: &mut impl Host, stakes: BTreeMap<MarketId, Minor>) {
        for (market, stake) in stakes {
            let to = turn.market_cell(market).expect("the leg was reserved there");
            if to == turn.id { self.count_stake(market, stake) } else { turn.send_stake(to, market, stake) }
        }
    }

    pub(crate) fn count_stake(&mut self, market: MarketId, stake: Minor) {
        if self.listings.get(&market).is_some() {
            add(Arc::make_mut(&mut self.ticket_stakes).entry(market).or_default(), stake);
        }
    }
}

fn stakes_of<'a>(tickets: impl IntoIterator<Item = &'a Ticket>) -> BTreeMap<MarketId, Minor> {
    let mut stakes = BTreeMap::new();
    for ticket in tickets {
        for market in std::collections::BTreeSet::from_iter(ticket.legs.iter().flat_map(Leg::markets)) {
            add(stakes.entry(market).or_default(), ticket.stake);
        }
    }
    stakes
}

/// A sum stops above the highest threshold.
pub(crate) fn add(sum: &mut Minor, stake: Minor) {
    *sum = (*sum + stake).min(Minor::MAX_AMOUNT + Minor(1));
}
