//! Tells each market what tickets have staked on it, since a void or a wrong result would hand that back.

use std::{collections::BTreeMap, sync::Arc};

use crate::domain::{
    cell::{Cell, apply_context::ApplyContext},
    command::Oversight,
    sportsbook::{Leg, Ticket},
    types::{MarketId, Minor},
};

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
fn add(sum: &mut Minor, stake: Minor) {
    *sum = (*sum + stake).min(Minor::MAX_AMOUNT + Minor(1));
}

impl Cell {
    pub(super) fn report_stake(&mut self, ctx: &mut ApplyContext<'_>, ticket: &Ticket) {
        if self.rules.bounded_acts {
            self.report_stakes(ctx, stakes_of([ticket]));
        }
    }

    /// Migrates the tickets that an older format has accepted.
    pub(in crate::domain::cell) fn report_open_stakes(&mut self, ctx: &mut ApplyContext<'_>) {
        let open = self.sportsbook.tickets.live.iter().filter(|(_, live)| live.is_accepted() && live.is_at_risk);
        self.report_stakes(ctx, stakes_of(open.map(|(_, live)| &live.ticket)));
    }

    fn report_stakes(&mut self, ctx: &mut ApplyContext<'_>, stakes: BTreeMap<MarketId, Minor>) {
        for (market, stake) in stakes {
            self.inform(
                ctx,
                self.market_cell(market).expect("the leg was reserved there"),
                Oversight::Staked(market, stake),
            );
        }
    }

    pub(in crate::domain::cell) fn count_stake(&mut self, market: MarketId, stake: Minor) {
        if self.sportsbook.listings.get(&market).is_some() {
            add(Arc::make_mut(&mut self.ticket_stakes).entry(market).or_default(), stake);
        }
    }
}
