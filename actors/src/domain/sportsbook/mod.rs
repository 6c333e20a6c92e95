//! The sportsbook: fixed-odds tickets against the house (`docs/sportsbook.md`).
//!
//! A [`Ticket`] lives in its account's cell, and its money never leaves that cell. Only [reservations and
//! results](BookMessage) travel between cells.
//!
//! - `ticket`: the request, and the ticket with its legs.
//! - `returns`: stakes, returns and Rule 4.
//! - `offer`: what the operator sets for the house and for a market.
//! - `board`: what an offer quotes, by `sure_profit` and `each_way`.
//! - `match_prices`: what the prices of a match's markets pay by each score.
//! - `protocol`: commands and messages.
//! - `tickets`, `booking`, `filed`: the state of an account's cell. `listing`: that of a market's cell.

pub(super) mod board;
pub(super) mod booking;
mod each_way;
mod filed;
mod line_prices;
pub(super) mod listing;
pub(super) mod match_prices;
mod offer;
mod protocol;
mod returns;
pub(super) mod state;
mod sure_profit;
mod ticket;
pub(super) mod tickets;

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
