//! Runs the [sportsbook](crate::domain::sportsbook) in a cell.
//!
//! - `placing`: a new ticket's checks and its bet delay.
//! - `reserving`: from there to its acceptance or refusal.
//! - `booking`: the same for a ticket with a booking, whose cell serves the bet delay.
//! - `settling`: outcomes, returns and corrections.
//! - `money`: stakes and payouts.
//! - `offers`, `legs`, `stakes`: the market's side.
//! - `matches`: prices across the markets of a match.
//! - `views`: reads.

mod amending;
mod booking;
mod legs;
mod matches;
mod money;
mod offers;
mod placing;
mod reserving;
mod settling;
mod stakes;
mod views;

use stakehold_raft::CellId;

use super::{Cell, apply_context::ApplyContext};
use crate::domain::{
    command::{Message, Verdict},
    past::format,
    reads::outcome::Race,
    sportsbook::{BookCommand, BookMessage},
    types::{HOME, Refusal},
};

impl Cell {
    pub(super) fn book_command(
        &mut self,
        ctx: &mut ApplyContext<'_>,
        command: BookCommand,
    ) -> Result<Verdict, Refusal> {
        if !self.rules.sportsbook {
            return Err(Refusal::WrongState);
        }
        let conflicts = self.conflicts_of(ctx, &command);
        match command {
            BookCommand::Place(priced) => return self.place_ticket(ctx, priced, false).map(Verdict::Ticket),
            BookCommand::Hold(priced) => return self.place_ticket(ctx, priced, true).map(Verdict::Ticket),
            BookCommand::Confirm(priced) => return self.confirm_ticket(ctx, priced).map(Verdict::Ticket),
            BookCommand::SetTerms(_) if self.head.id != HOME => return Err(Refusal::WrongState),
            BookCommand::SetTerms(terms) => {
                terms.validate().map_err(|_| Refusal::InvalidAmount)?;
                self.sportsbook.house.terms = terms;
                self.broadcast(ctx, &Message::Sportsbook(Box::new(BookMessage::Terms(terms))));
            }
            BookCommand::SetOffer { market, offer } => self.set_offer(market, offer)?,
            BookCommand::SetOdds { market, odds } => self.set_odds(market, odds)?,
            BookCommand::SetMatchOdds { event, odds } => self.set_match_odds(event, odds)?,
        }
        conflicts.into_iter().for_each(|id| self.end_conflict(ctx.stamp, id));
        Ok(Verdict::Done)
    }

    pub(super) fn book_message(&mut self, ctx: &mut ApplyContext<'_>, from: CellId, message: BookMessage) {
        if matches!(message, BookMessage::Ask { .. } | BookMessage::OutcomeWith(..)) {
            self.raise(ctx, format::BOOK_SAFEGUARDS);
        }
        match message {
            BookMessage::Reserve(reservation) => self.reserve_leg(ctx, from, reservation),
            BookMessage::Reserved { ticket, leg, exposure, related, deducted } => {
                self.leg_reserved(ctx, ticket, leg, exposure, related, deducted);
            }
            BookMessage::Declined { ticket, leg, refusal } => self.leg_failed(ctx, ticket, refusal, Some(leg)),
            BookMessage::Release(exposures) => self.release_risk(exposures),
            BookMessage::Outcome(market, outcome) => self.learn_outcome(ctx, market, outcome, Race::default()),
            BookMessage::OutcomeWith(market, outcome, race) => self.learn_outcome(ctx, market, outcome, race),
            BookMessage::Ask { ticket, leg, risk, question } => {
                let answer = self.answer_leg(ctx.stamp, from, ticket, leg, risk, question);
                self.send_to_book(
                    ctx,
                    from,
                    answer.unwrap_or_else(|refusal| BookMessage::Declined { ticket, leg, refusal }),
                );
            }
            BookMessage::Booked { ticket, leg, risk, related, terms } => {
                self.leg_booked(ctx, ticket, leg, risk, related, terms)
            }
            BookMessage::Quoted { ticket, leg, price } => self.leg_quoted(ctx, ticket, leg, price),
            BookMessage::Raised { ticket, leg, risk } => self.leg_raised(ctx, ticket, leg, risk),
            // An older snapshot format could not store them.
            BookMessage::Terms(_) if !self.rules.sportsbook => {}
            BookMessage::Terms(terms) => self.sportsbook.house.terms = terms,
        }
    }

    /// A message for this cell is applied at once.
    fn send_to_book(&mut self, ctx: &mut ApplyContext<'_>, to: CellId, message: BookMessage) {
        if to == self.head.id {
            self.book_message(ctx, to, message);
        } else {
            self.send(ctx, to, Message::Sportsbook(Box::new(message)));
        }
    }
}
