//! What an account's cell keeps for the sportsbook: the tickets that are not final, and the outcomes that they follow.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use serde::{Deserialize, Serialize};
use stakehold_raft::machine::Stamp;

use super::{
    Exposure, LegResult, Outcome, Ticket, TicketId, TicketStatus, filed::FiledTickets, returns::DEDUCTION_MAX,
};
use crate::domain::{
    containers::{buckets::Buckets, paging::above},
    ordering::batch::BatchRefusal,
    types::{AccountId, MarketId, Reference},
};

#[derive(Clone, Debug, Default)]
pub(in crate::domain) struct Tickets {
    pub live: Buckets<TicketId, LiveTicket>,
    pub holders: Buckets<AccountId, Holder>,
    pub watches: Buckets<MarketId, Watch>,
}

/// A ticket, and what its cell needs to accept and settle it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(in crate::domain) struct LiveTicket {
    pub ticket: Ticket,
    /// The hash of the request.
    pub content: u64,
    pub good_until: Stamp,
    /// Whether the ticket waits for its bet delay.
    pub is_held: bool,
    /// By leg, the market's [`Outcome::deducted`] at the reservation. `None` until the leg is reserved.
    pub reserved: Vec<Option<u32>>,
    /// While the ticket waits: the related keys of the reserved legs.
    pub related: Vec<(Reference, u8)>,
    pub refusal: Option<BatchRefusal>,
    /// Whether the ticket still holds its stake and its risk. Its first decision ends both.
    pub is_at_risk: bool,
}

/// One account's tickets.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(in crate::domain) struct Holder {
    /// Includes the tickets that were refused lately.
    pub live: BTreeMap<Reference, TicketId>,
    pub filed: FiledTickets,
}

/// A market on which tickets of this cell depend.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(in crate::domain) struct Watch {
    pub outcome: Outcome,
    #[serde(with = "shared")]
    tickets: Arc<BTreeSet<TicketId>>,
    /// The last ticket that has seen this outcome.
    pub visited: Option<TicketId>,
}

impl Watch {
    pub fn unvisited(&self) -> impl Iterator<Item = TicketId> {
        self.tickets.range(above(self.visited)).copied()
    }
}

impl LiveTicket {
    pub fn exposure(&self, leg: usize) -> Exposure {
        let ticket = &self.ticket;
        let (market, runner) = (ticket.legs[leg].market, ticket.legs[leg].runner);
        Exposure { market, runner, is_single: ticket.legs.len() == 1, risk: ticket.risk() }
    }

    pub fn is_accepted(&self) -> bool {
        !matches!(self.ticket.status, TicketStatus::Waiting | TicketStatus::Refused)
    }
}

impl Tickets {
    pub fn by_reference(&self, account: AccountId, reference: &Reference) -> Option<&LiveTicket> {
        self.live.get(self.holders.get(&account)?.live.get(reference)?)
    }

    pub fn insert(&mut self, live: LiveTicket) {
        let Ticket { ticket: id, account, reference, legs, .. } = &live.ticket;
        self.holders.get_or_default(*account).live.insert(reference.clone(), *id);
        for market in legs.iter().flat_map(|leg| leg.markets()) {
            Arc::make_mut(&mut self.watches.get_or_default(market).tickets).insert(*id);
        }
        self.live.insert(*id, live);
    }

    /// Also forgets the ticket's reference, and the markets that no other ticket needs.
    pub fn remove(&mut self, id: TicketId) -> Option<Ticket> {
        let ticket = self.live.remove(&id)?.ticket;
        self.holders.get_or_default(ticket.account).live.remove(&ticket.reference);
        for market in ticket.legs.iter().flat_map(|leg| leg.markets()) {
            let Some(watch) = self.watches.get_mut(&market) else { continue };
            Arc::make_mut(&mut watch.tickets).remove(&id);
            if watch.tickets.is_empty() {
                self.watches.remove(&market);
            }
        }
        Some(ticket)
    }

    pub fn outcome(&self, market: MarketId) -> &Outcome {
        &self.watches.get(&market).expect("the markets of a live ticket are watched").outcome
    }

    /// Brings an accepted ticket's legs up to the latest outcomes.
    pub fn update_legs(&self, live: &mut LiveTicket) {
        for (leg, before) in live.ticket.legs.iter_mut().zip(live.reserved.iter().flatten()) {
            let outcome = self.outcome(leg.market);
            // This cell may not have been told of the removals before the reservation.
            leg.deduction = outcome.deducted.saturating_sub(*before).min(DEDUCTION_MAX.into()) as u8;
            leg.win = outcome.result_of(leg.runner);
            leg.place = leg.each_way.and_then(|terms| match leg.win {
                Some(LegResult::Void) => leg.win,
                _ => self.outcome(terms.place_market).result_of(leg.runner),
            });
        }
    }
}

mod shared {
    use std::sync::Arc;

    use serde::{Deserialize, Deserializer, Serialize, Serializer};

    pub fn serialize<T: Serialize, S: Serializer>(value: &Arc<T>, to: S) -> Result<S::Ok, S::Error> {
        T::serialize(value, to)
    }

    pub fn deserialize<'de, T: Deserialize<'de>, D: Deserializer<'de>>(from: D) -> Result<Arc<T>, D::Error> {
        T::deserialize(from).map(Arc::new)
    }
}
