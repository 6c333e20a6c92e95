//! Runs the [sportsbook](crate::domain::sportsbook) in a cell.
//!
//! - `placing`: a new ticket's checks and its bet delay.
//! - `reserving`: from there to its acceptance or refusal.
//! - `settling`: outcomes, returns and corrections.
//! - `money`: stakes and payouts.
//! - `offers`: the market's side.
//! - `views`: reads.

mod money;
mod offers;
mod placing;
mod reserving;
mod settling;
mod views;

use stakehold_raft::CellId;

use super::{Cell, apply_context::ApplyContext};
use crate::domain::{
    command::{Message, Verdict},
    format,
    oversight::admin::HOME,
    sportsbook::{BookCommand, BookMessage},
    types::Refusal,
};

impl Cell {
    pub(super) fn book_command(
        &mut self,
        ctx: &mut ApplyContext<'_>,
        command: BookCommand,
    ) -> Result<Verdict, Refusal> {
        if self.format < format::SPORTSBOOK {
            return Err(Refusal::WrongState);
        }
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
        }
        Ok(Verdict::Done)
    }

    pub(super) fn book_message(&mut self, ctx: &mut ApplyContext<'_>, from: CellId, message: BookMessage) {
        match message {
            BookMessage::Reserve(reservation) => self.reserve_leg(ctx, from, reservation),
            BookMessage::Reserved { ticket, leg, exposure, related, deducted } => {
                self.leg_reserved(ctx, ticket, leg, exposure, related, deducted);
            }
            BookMessage::Declined { ticket, leg, refusal } => self.refuse_ticket(ctx, ticket, refusal, Some(leg)),
            BookMessage::Release(exposures) => self.release_risk(exposures),
            BookMessage::Outcome(market, outcome) => self.learn_outcome(ctx, market, outcome),
            // An older snapshot format could not store them.
            BookMessage::Terms(_) if self.format < format::SPORTSBOOK => {}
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
