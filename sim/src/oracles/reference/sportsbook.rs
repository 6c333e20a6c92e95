//! The reference sportsbook (`docs/sportsbook.md`).
//!
//! Its cells exchange their own [`Note`]s, which name single tickets and removed runners where the real messages carry
//! only sums. Each real message must be the summary of its note.
//!
//! - `offers`: the market's side.
//! - `board`: which prices and terms are withheld.
//! - `tickets`: the account's side. `booking`: a ticket whose cell serves the bet delay.
//! - `returns`: a ticket's return, line by line.
//! - `compare`: the comparison with the real cells.

mod board;
mod booking;
pub(super) mod compare;
mod offers;
mod returns;
mod tickets;

use std::collections::{BTreeMap, BTreeSet};

use stakehold_actors::domain::{
    command::Verdict,
    reads::outcome::{Outcome, Race},
    sportsbook::{
        BookCommand, BookMessage, Exposure, FeedOdds, HouseTerms, LegQuestion, LegRisk, LegTerms, Reservation, Ticket,
    },
    types::{MarketId, MarketResult, Minor, Reference, Refusal, RunnerId, TicketId},
};
use stakehold_raft::CellId;

use self::{offers::Listing, tickets::Slip};
use super::{
    cell::{Cell, SAFEGUARDS},
    market::Market,
};

/// The first format with a sportsbook.
const SPORTSBOOK: u16 = 11;
const FIRST_CELL: CellId = CellId(0);

/// One cell's part of the sportsbook.
#[derive(Debug, Default)]
pub struct Book {
    terms: HouseTerms,
    listings: BTreeMap<MarketId, Listing>,
    /// The tickets that are not final, with those that were refused lately.
    slips: BTreeMap<TicketId, Slip>,
    /// The final tickets, oldest first.
    filed: Vec<Ticket>,
    /// Their legs that a correction has voided.
    void_legs: Vec<(TicketId, usize)>,
    count: u64,
    /// The latest that this cell was told of each market.
    known: BTreeMap<MarketId, Standing>,
    /// The markets with news, and the last ticket that was reviewed since.
    to_review: BTreeMap<MarketId, Option<TicketId>>,
    /// The ledger's `book`.
    pub result: i64,
    /// What the current entry has sent and changed.
    sent: Vec<(CellId, Note)>,
    tickets_touched: BTreeSet<TicketId>,
    listings_touched: BTreeSet<MarketId>,
}

/// A market's removed runners with their reduction factors, and its result.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Standing {
    /// In the order of the market's definition.
    removed: Vec<(RunnerId, u32)>,
    /// The same runners in the order of their removal.
    removals: Vec<(RunnerId, u32)>,
    result: Option<MarketResult>,
    order: Vec<Vec<RunnerId>>,
    is_final: bool,
}

impl Standing {
    fn of(market: &Market) -> Self {
        let removed = market.definition.runners.iter().filter_map(|r| Some((r.id, *market.factors.get(&r.id)?)));
        let removals = market.removals.iter().map(|runner| (*runner, market.factors[runner])).collect();
        let is_pushed = |runner: &&RunnerId| match &market.result {
            Some(MarketResult::Fractions(listed)) => listed.iter().all(|(id, _)| id != *runner),
            _ => false,
        };
        Self {
            removed: removed.chain(market.live.iter().filter(is_pushed).map(|runner| (*runner, 0))).collect(),
            removals,
            result: market.result.clone(),
            order: market.finishing_order.clone(),
            is_final: market.finalised,
        }
    }
}

#[derive(Clone, Debug)]
pub enum Note {
    Reserve(Reservation),
    Reserved {
        reservation: Reservation,
        related: Vec<Reference>,
        removed: Vec<(RunnerId, u32)>,
    },
    Declined(TicketId, u8, Refusal),
    Release(Vec<(TicketId, Exposure)>),
    /// With the sender's format.
    Outcome(MarketId, Standing, u16),
    Terms(HouseTerms),
    Ask(TicketId, u8, LegRisk, LegQuestion),
    Booked {
        ticket: TicketId,
        leg: u8,
        risk: LegRisk,
        related: Vec<Reference>,
        terms: LegTerms,
        removed: Vec<(RunnerId, u32)>,
    },
    Quoted(TicketId, u8, u32),
    Raised(TicketId, u8, LegRisk),
}

impl Note {
    /// What a real cell must send for it.
    fn message(&self) -> BookMessage {
        let deducted = |removed: &[(RunnerId, u32)]| removed.iter().map(|(_, factor)| returns::rule_4(*factor)).sum();
        match self.clone() {
            Self::Reserve(reservation) => BookMessage::Reserve(reservation),
            Self::Reserved { reservation: Reservation { ticket, leg, exposure, .. }, related, removed } => {
                BookMessage::Reserved { ticket, leg, exposure, related, deducted: deducted(&removed) }
            }
            Self::Declined(ticket, leg, refusal) => BookMessage::Declined { ticket, leg, refusal },
            Self::Release(legs) => {
                let mut sums: BTreeMap<_, Minor> = BTreeMap::new();
                for (_, leg) in legs {
                    *sums.entry((leg.market, leg.runner, leg.is_single)).or_default() += leg.risk;
                }
                let exposure = |((market, runner, is_single), risk)| Exposure { market, runner, is_single, risk };
                BookMessage::Release(sums.into_iter().map(exposure).collect())
            }
            Self::Outcome(market, Standing { removed, removals, result, order, is_final }, format) => {
                let (deducted, removed) = (deducted(&removed), removed.iter().map(|(runner, _)| *runner).collect());
                let outcome = Outcome { removed, deducted, result, is_final };
                let race = Race { factors: removals.iter().map(|(_, factor)| *factor).collect(), order };
                if format >= SAFEGUARDS {
                    BookMessage::OutcomeWith(market, outcome, race)
                } else {
                    BookMessage::Outcome(market, outcome)
                }
            }
            Self::Ask(ticket, leg, risk, question) => BookMessage::Ask { ticket, leg, risk, question },
            Self::Booked { ticket, leg, risk, related, terms, .. } => {
                BookMessage::Booked { ticket, leg, risk, related, terms }
            }
            Self::Quoted(ticket, leg, price) => BookMessage::Quoted { ticket, leg, price },
            Self::Raised(ticket, leg, risk) => BookMessage::Raised { ticket, leg, risk },
            Self::Terms(terms) => BookMessage::Terms(terms),
        }
    }
}

impl Cell {
    /// `busy`: the stream to a leg's cell is at its bound.
    pub(super) fn book_command(&mut self, command: &BookCommand, busy: bool) -> Result<Verdict, Refusal> {
        if self.format < SPORTSBOOK {
            return Err(Refusal::WrongState);
        }
        match command {
            BookCommand::Place(priced) => return self.place_ticket(priced, false, busy).map(Verdict::Ticket),
            BookCommand::Hold(priced) => return self.place_ticket(priced, true, busy).map(Verdict::Ticket),
            BookCommand::Confirm(priced) => return self.confirm_ticket(priced).map(Verdict::Ticket),
            BookCommand::SetTerms(_) if self.id != FIRST_CELL => return Err(Refusal::WrongState),
            BookCommand::SetTerms(terms) => {
                terms.validate().map_err(|_| Refusal::InvalidAmount)?;
                for cell in self.cells.all() {
                    self.send_note(cell, Note::Terms(*terms));
                }
            }
            BookCommand::SetOffer { market, offer } => self.set_offer(*market, offer.as_ref())?,
            BookCommand::SetOdds { market, odds } => self.set_odds(None, &[(*market, odds.clone())])?,
            BookCommand::SetMatchOdds { .. } if self.format < super::cell::MONEY_SAFEGUARDS => {
                return Err(Refusal::WrongState);
            }
            BookCommand::SetMatchOdds { odds, .. } if FeedOdds::validate_all(odds).is_err() => {
                return Err(Refusal::InvalidOdds);
            }
            BookCommand::SetMatchOdds { event, odds } => self.set_odds(Some(*event), odds)?,
        }
        Ok(Verdict::Done)
    }

    pub(super) fn take_note(&mut self, from: CellId, note: Note) {
        match note {
            Note::Reserve(reservation) => {
                let answer = self.reserve_leg(from, reservation);
                self.send_note(
                    from,
                    answer.unwrap_or_else(|refusal| Note::Declined(reservation.ticket, reservation.leg, refusal)),
                );
            }
            Note::Reserved { reservation, related, removed } => self.leg_reserved(reservation, related, removed),
            Note::Declined(ticket, leg, refusal) => self.give_up(ticket, refusal, Some(leg.into())),
            Note::Ask(ticket, leg, risk, question) => {
                self.raise(SAFEGUARDS);
                let answer = self.answer(from, ticket, leg, risk, question);
                self.send_note(from, answer.unwrap_or_else(|refusal| Note::Declined(ticket, leg, refusal)));
            }
            Note::Booked { ticket, leg, risk, related, terms, removed } => {
                if self.charge(ticket, leg.into(), risk) {
                    self.leg_booked(ticket, leg.into(), related, terms, removed);
                }
            }
            Note::Quoted(ticket, leg, price) => self.leg_quoted(ticket, leg.into(), price),
            Note::Raised(ticket, leg, risk) => {
                if self.charge(ticket, leg.into(), risk) && self.missing_risk(ticket).is_empty() {
                    self.accept(ticket);
                }
            }
            Note::Release(legs) => self.release_risk(&legs),
            Note::Outcome(market, standing, format) => {
                if format >= SAFEGUARDS {
                    self.raise(SAFEGUARDS);
                }
                self.learn(market, standing);
            }
            Note::Terms(terms) if self.format >= SPORTSBOOK => self.book.terms = terms,
            Note::Terms(_) => {}
        }
    }

    fn send_note(&mut self, to: CellId, note: Note) {
        if to == self.id { self.take_note(to, note) } else { self.book.sent.push((to, note)) }
    }

    fn market_cell(&self, market: MarketId) -> Option<CellId> {
        market.cell().filter(|cell| *cell < self.cells.count()).map(CellId)
    }
}
