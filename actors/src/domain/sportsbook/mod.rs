//! The sportsbook: fixed-odds tickets against the house (`docs/sportsbook.md`).
//!
//! A [`Ticket`] lives in its account's cell, and its money never leaves that cell. Only [reservations and
//! results](BookMessage) travel between cells. `commands` hands each of them to its rule.
//!
//! | Subject | Types and arithmetic | Rules |
//! |---|---|---|
//! | A new ticket | `ticket`, `booking` | `placing`, `reserving`, `stages` |
//! | An accepted ticket | `tickets`, `returns`, `filed` | `settling`, `amending`, `money` |
//! | A market's offer | `offer`, `listing`, `board`, `each_way`, `sure_profit` | `offering`, `legs`, `stakes` |
//! | The prices of a match | `match_prices`, `line_prices` | `conflicts` |

mod amending;
mod board;
mod booking;
mod commands;
mod conflicts;
mod each_way;
mod filed;
mod legs;
mod line_prices;
mod listing;
mod match_prices;
mod money;
mod offer;
mod offering;
mod placing;
mod protocol;
mod reserving;
mod returns;
mod settling;
mod stages;
mod stakes;
mod state;
mod sure_profit;
mod ticket;
mod tickets;
mod views;

use stakehold_raft::CellId;

pub use self::{
    board::Withheld,
    each_way::standard_terms,
    filed::{TicketSearch, TicketSheet},
    match_prices::{PriceSheet, PriceTest},
    offer::{
        Derivation, EachWay, FeedOdds, HouseTerms, HouseTotals, OddsSource, OddsView, Offer, OfferView, RELATED_MAX,
        RunnerRisk,
    },
    protocol::{
        BookCommand, BookMessage, Exposure, LegQuestion, LegRisk, LegTerms, PricedLeg, PricedTicket, Reservation,
        SpanLegs, VoidedTicket,
    },
    returns::line_count,
    ticket::{
        LEGS_MAX, Leg, LegRequest, LegResult, PRICES, PricePolicy, TICKETS_MAX, Ticket, TicketRequest, TicketStatus,
    },
};
pub(crate) use self::{state::Sportsbook, tickets::LiveTicket};
use crate::domain::{
    base::Turn,
    types::{MarketId, Minor, TicketId},
};

/// What the sportsbook needs from its cell.
pub(crate) trait Host: Turn {
    /// Whether the stream to that cell is full.
    fn congested(&self, to: CellId) -> bool;

    /// Such a ticket must not become final, although its markets in other cells can.
    fn awaits_amendment(&self, id: TicketId) -> bool;

    fn record_ticket(&mut self, ticket: Ticket);

    fn send_to_book(&mut self, to: CellId, message: BookMessage);

    /// Tells a market's cell that accepted tickets with this total stake depend on it.
    fn send_stake(&mut self, to: CellId, market: MarketId, stake: Minor);
}
