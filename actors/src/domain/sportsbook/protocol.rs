//! The sportsbook's commands, and its messages between cells. No message carries money.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use stakehold_raft::machine::Stamp;

use super::{EachWay, FeedOdds, HouseTerms, OddsSource, Offer, RunnerRisk, TicketRequest};
use crate::domain::{
    acts::Deed,
    ordering::batch::BatchRefusal,
    reads::{
        corrections::Impact,
        outcome::{Outcome, Race},
    },
    types::{AccountId, EventId, MarketId, Minor, Reference, Refusal, RunnerId, TicketId, decimals::Decimals},
};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum BookCommand {
    /// For the account's cell. The verdict names the ticket, which may still be waiting.
    Place(PricedTicket),
    /// For the [first cell](crate::domain::types::HOME), which tells the others.
    SetTerms(HouseTerms),
    /// This and the next are for the market's cell. `None` stops new legs.
    SetOffer {
        market: MarketId,
        offer: Option<Offer>,
    },
    SetOdds {
        market: MarketId,
        odds: FeedOdds,
    },
    /// As `Place`, before a bet delay: takes the stake and reserves nothing yet. The customer is then bound, and cannot
    /// let only those tickets through whose legs have improved during the delay.
    Hold(PricedTicket),
    /// Continues a held ticket with the prices after the delay. A ticket that is not held stays as it is.
    ///
    /// [From format 12 on](crate::domain::rules::Rules::book_safeguards), no new ticket is held: its cell serves the delay.
    Confirm(PricedTicket),
    /// For the event's cell, from format 13 on: `SetOdds` for several of its markets, all or none.
    SetMatchOdds {
        event: EventId,
        odds: Vec<(MarketId, FeedOdds)>,
    },
}

impl BookCommand {
    /// The feed's odds that it carries.
    pub(crate) fn odds(&self) -> impl Iterator<Item = (MarketId, &FeedOdds)> {
        let one = if let Self::SetOdds { market, odds } = self { Some((*market, odds)) } else { None };
        let several = if let Self::SetMatchOdds { odds, .. } = self { &odds[..] } else { &[] };
        one.into_iter().chain(several.iter().map(|(market, odds)| (*market, odds)))
    }
}

/// A request with the prices that the gateway has read.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PricedTicket {
    pub request: TicketRequest,
    /// One for each leg. A refusal is committed too, so that the reference has one verdict.
    pub legs: Result<Vec<PricedLeg>, BatchRefusal>,
    /// The ticket is refused unless all legs are reserved by then.
    pub good_until: Stamp,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PricedLeg {
    pub price: u32,
    pub epoch: u64,
    pub each_way: Option<EachWay>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum BookMessage {
    /// Ticket to market.
    Reserve(Reservation),
    /// Market to ticket. The market keeps only sums, so the ticket's cell must release `exposure`, even if the ticket no
    /// longer waits. `deducted` is [`Outcome::deducted`] at the reservation.
    Reserved { ticket: TicketId, leg: u8, exposure: Exposure, related: Vec<Reference>, deducted: u32 },
    /// Market to ticket.
    Declined { ticket: TicketId, leg: u8, refusal: Refusal },
    /// Tickets to markets.
    Release(Vec<Exposure>),
    /// Market to every cell that has reserved a leg in it.
    Outcome(MarketId, Outcome),
    /// The first cell to every other.
    Terms(HouseTerms),
    /// The successor of `Reserve`, for a ticket with a booking. A cell that gets this or a later variant takes up
    /// [their format](crate::domain::rules::Rules::book_safeguards), which every node supports once one cell has it.
    Ask { ticket: TicketId, leg: u8, risk: LegRisk, question: LegQuestion },
    /// The answer to [`LegQuestion::Reserve`]. The ticket's cell must release `risk`, as for `Reserved`.
    Booked { ticket: TicketId, leg: u8, risk: LegRisk, related: Vec<Reference>, terms: LegTerms },
    /// The answer to [`LegQuestion::Quote`].
    Quoted { ticket: TicketId, leg: u8, price: u32 },
    /// The answer to [`LegQuestion::Raise`], with risk to release as well.
    Raised { ticket: TicketId, leg: u8, risk: LegRisk },
    /// The successor of `Outcome`.
    OutcomeWith(MarketId, Outcome, Race),
}

/// What a ticket asks of a leg's market. Each can be answered by [`BookMessage::Declined`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum LegQuestion {
    Reserve {
        terms: PricedLeg,
        good_until: Stamp,
    },
    /// The price now, if the leg's terms stand and the market's bet delay is no longer than the one served.
    Quote {
        terms: PricedLeg,
        delay_ms: u64,
    },
    /// More risk for a leg that is reserved.
    Raise,
}

/// A leg's risk against both of its runner's limits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LegRisk {
    pub market: MarketId,
    pub runner: RunnerId,
    pub risk: RunnerRisk,
}

impl LegRisk {
    pub(crate) fn exposures(self) -> impl Iterator<Item = Exposure> {
        let Self { market, runner, risk } = self;
        let parts = [(true, risk.singles), (false, risk.multiples)].into_iter().filter(|(_, risk)| risk.is_positive());
        parts.map(move |(is_single, risk)| Exposure { market, runner, is_single, risk })
    }
}

/// A leg's market at the reservation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LegTerms {
    /// The numbers of removed and of remaining runners.
    pub removals: u16,
    pub runners: u16,
    /// Whether a runner can be removed.
    pub may_shrink: bool,
    pub is_handicap: bool,
    pub is_fed: bool,
    pub delay_ms: u64,
    pub is_firm: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reservation {
    pub ticket: TicketId,
    pub leg: u8,
    pub exposure: Exposure,
    pub terms: PricedLeg,
    pub good_until: Stamp,
}

/// Risk that counts against one of a runner's two limits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Exposure {
    pub market: MarketId,
    pub runner: RunnerId,
    pub is_single: bool,
    pub risk: Minor,
}

/// The legs in these markets of the tickets that were placed in a span.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SpanLegs {
    pub markets: BTreeSet<MarketId>,
    pub account: Option<AccountId>,
    pub span: (Stamp, Stamp),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VoidedTicket {
    pub ticket: TicketId,
    pub stake: Minor,
    pub impact: Impact,
}

impl BookCommand {
    pub(crate) fn deed(&self, money: fn(&Minor) -> String, is_detailed: bool) -> Option<Deed> {
        let on = |action, market: &MarketId| Deed { market: Some(*market), ..Deed::new(action) };
        Some(match self {
            Self::Place(_) | Self::Hold(_) | Self::Confirm(_) => return None,
            Self::SetTerms(HouseTerms { bankroll, min_stake, max_return }) => {
                let [bankroll, min_stake, max_return] = [bankroll, min_stake, max_return].map(money);
                Deed::new("set_sportsbook")
                    .with(format!("bankroll {bankroll}, minimum stake {min_stake}, maximum return {max_return}"))
            }
            Self::SetOffer { market, offer: None } => on("end_offer", market),
            Self::SetOffer { market, offer: Some(offer) } => {
                let source = match &offer.source {
                    OddsSource::Feed => "a feed".into(),
                    OddsSource::Derived(derived) if is_detailed => {
                        format!("the book, up to {}", describe_prices(&derived.ceilings))
                    }
                    OddsSource::Derived(_) => "the book".into(),
                };
                let (singles, multiples) = (money(&offer.singles_limit), money(&offer.multiples_limit));
                on("set_offer", market).with(format!("odds from {source}, limits {singles} and {multiples}"))
            }
            Self::SetOdds { market, odds } => on("set_odds", market).with(describe_prices(&odds.prices)),
            Self::SetMatchOdds { event, odds } => {
                let markets =
                    odds.iter().map(|(market, odds)| format!("; market {market}, {}", describe_prices(&odds.prices)));
                Deed::new("set_match_odds").with(format!("event {event}{}", String::from_iter(markets)))
            }
        })
    }
}

fn describe_prices(prices: &[(RunnerId, u32)]) -> String {
    Vec::from_iter(prices.iter().map(|(runner, price)| format!("{runner}: {}", Decimals::TWO.format(*price))))
        .join(", ")
}
