//! Hands each command and message of the sportsbook to its rule.

use stakehold_raft::CellId;

use super::{BookCommand, BookMessage, Host, Sportsbook};
use crate::domain::{
    customers::Customers,
    reads::outcome::Race,
    types::{HOME, Refusal, TicketId},
};

impl Sportsbook {
    pub(crate) fn apply(
        &mut self,
        turn: &mut impl Host,
        customers: &Customers,
        command: BookCommand,
    ) -> Result<Option<TicketId>, Refusal> {
        if !turn.rules.sportsbook {
            return Err(Refusal::WrongState);
        }
        let conflicts = self.conflicts_of(turn, &command);
        match command {
            BookCommand::Place(priced) => return self.place_ticket(turn, customers, priced, false).map(Some),
            BookCommand::Hold(priced) => return self.place_ticket(turn, customers, priced, true).map(Some),
            BookCommand::Confirm(priced) => return self.confirm_ticket(turn, customers, priced).map(Some),
            BookCommand::SetTerms(_) if turn.id != HOME => return Err(Refusal::WrongState),
            BookCommand::SetTerms(terms) => {
                terms.validate().map_err(|_| Refusal::InvalidAmount)?;
                self.house.terms = terms;
                for to in turn.other_cells() {
                    turn.send_to_book(to, BookMessage::Terms(terms));
                }
            }
            BookCommand::SetOffer { market, offer } => self.set_offer(turn, market, offer)?,
            BookCommand::SetOdds { market, odds } => self.set_odds(turn, market, odds)?,
            BookCommand::SetMatchOdds { event, odds } => self.set_match_odds(turn, event, odds)?,
        }
        conflicts.into_iter().for_each(|id| self.end_conflict(turn, turn.now(), id));
        Ok(None)
    }

    pub(crate) fn receive(&mut self, turn: &mut impl Host, from: CellId, message: BookMessage) {
        match message {
            BookMessage::Reserve(reservation) => self.reserve_leg(turn, from, reservation),
            BookMessage::Reserved { ticket, leg, exposure, related, deducted } => {
                self.leg_reserved(turn, ticket, leg, exposure, related, deducted);
            }
            BookMessage::Declined { ticket, leg, refusal } => self.leg_failed(turn, ticket, refusal, Some(leg)),
            BookMessage::Release(exposures) => self.release_risk(exposures),
            BookMessage::Outcome(market, outcome) => self.learn_outcome(turn, market, outcome, Race::default()),
            BookMessage::OutcomeWith(market, outcome, race) => self.learn_outcome(turn, market, outcome, race),
            BookMessage::Ask { ticket, leg, risk, question } => {
                let answer = self.answer_leg(turn, from, ticket, leg, risk, question);
                self.send_to_book(
                    turn,
                    from,
                    answer.unwrap_or_else(|refusal| BookMessage::Declined { ticket, leg, refusal }),
                );
            }
            BookMessage::Booked { ticket, leg, risk, related, terms } => {
                self.leg_booked(turn, ticket, leg, risk, related, terms)
            }
            BookMessage::Quoted { ticket, leg, price } => self.leg_quoted(turn, ticket, leg, price),
            BookMessage::Raised { ticket, leg, risk } => self.leg_raised(turn, ticket, leg, risk),
            // An older snapshot format could not store them.
            BookMessage::Terms(_) if !turn.rules.sportsbook => {}
            BookMessage::Terms(terms) => self.house.terms = terms,
        }
    }

    /// A message for this cell is applied at once.
    pub(super) fn send_to_book(&mut self, turn: &mut impl Host, to: CellId, message: BookMessage) {
        if to == turn.id {
            self.receive(turn, to, message);
        } else {
            turn.send_to_book(to, message);
        }
    }
}
