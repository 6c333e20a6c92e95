//! What the cluster's oracles know of the sportsbook's requests: their commands, answers and bet delays.

use stakehold_actors::{
    api::{
        Request, Response,
        sportsbook::{BookRequest, BookResponse},
    },
    domain::{
        cell::Cell,
        command::{Command, Verdict},
        sportsbook::{BookCommand, PricedTicket, TicketRequest, TicketStatus},
        types::{AccountId, Reference},
    },
};
use stakehold_raft::{CellId, Cells, ids::kind};

use super::{bet_delays::Delays, requests::there};
use crate::{
    books::{Books, final_tickets},
    table::Table,
};

/// The ticket that a request places.
pub fn ticket_of(request: &Request) -> Option<&TicketRequest> {
    let Request::Sportsbook(request) = request else { return None };
    if let BookRequest::Place(ticket) = &**request { Some(ticket) } else { None }
}

/// The ticket that a command places, holds or confirms.
pub fn priced(command: &Command) -> Option<&PricedTicket> {
    let Command::Sportsbook(command) = command else { return None };
    match &**command {
        BookCommand::Place(priced) | BookCommand::Hold(priced) | BookCommand::Confirm(priced) => Some(priced),
        BookCommand::SetTerms(_)
        | BookCommand::SetOffer { .. }
        | BookCommand::SetOdds { .. }
        | BookCommand::SetMatchOdds { .. } => None,
    }
}

/// A ticket's command without the gateway's step, prices and deadline.
pub fn unpriced(request: &TicketRequest) -> Command {
    let priced = PricedTicket { request: request.clone(), legs: Ok(Vec::new()), good_until: 0 };
    Command::Sportsbook(Box::new(BookCommand::Place(priced)))
}

/// `None` for a read.
pub fn command_of(request: BookRequest) -> Option<Command> {
    Some(Command::Sportsbook(Box::new(match request {
        BookRequest::Place(ticket) => return Some(unpriced(&ticket)),
        BookRequest::SetTerms(terms) => BookCommand::SetTerms(terms),
        BookRequest::SetOffer { market, offer } => BookCommand::SetOffer { market, offer },
        BookRequest::SetMatchOdds { event, odds } => BookCommand::SetMatchOdds { event, odds },
        BookRequest::SetOdds { market, odds } => BookCommand::SetOdds { market, odds },
        BookRequest::Ticket { .. }
        | BookRequest::Tickets { .. }
        | BookRequest::Odds { .. }
        | BookRequest::Offer { .. }
        | BookRequest::Withheld { .. }
        | BookRequest::House
        | BookRequest::AllOdds { .. } => return None,
    })))
}

pub fn cell_of(cells: Cells, command: &BookCommand) -> Option<CellId> {
    match command {
        BookCommand::Place(priced) | BookCommand::Hold(priced) | BookCommand::Confirm(priced) => {
            Some(cells.cell_of(kind::ACCOUNT, priced.request.account.0))
        }
        BookCommand::SetTerms(_) => Some(CellId(0)),
        BookCommand::SetMatchOdds { event, .. } => Some(cells.cell_of(kind::EVENT, event.0)),
        BookCommand::SetOffer { market, .. } | BookCommand::SetOdds { market, .. } => there(cells, *market),
    }
}

/// Whether a late repeat could undo a newer command.
pub fn overwrites(command: &Command) -> bool {
    matches!(command, Command::Sportsbook(command)
        if matches!(**command, BookCommand::SetTerms(_) | BookCommand::SetOffer { .. }))
}

pub fn owner(request: &BookRequest) -> Option<AccountId> {
    match *request {
        BookRequest::Place(TicketRequest { account, .. }) | BookRequest::Tickets { account, .. } => Some(account),
        _ => None,
    }
}

/// The cell that answers one of the simulated reads.
pub fn read_in(cells: Cells, request: &BookRequest) -> Option<CellId> {
    match *request {
        BookRequest::Tickets { account, .. } => Some(cells.cell_of(kind::ACCOUNT, account.0)),
        BookRequest::Offer { market } => there(cells, market),
        _ => None,
    }
}

/// Its answer at this moment.
pub fn read(cell: &Cell, request: &BookRequest) -> Option<Response> {
    let response = match *request {
        BookRequest::Tickets { account, finalised, before, limit } => {
            cell.wallet(account)?;
            BookResponse::Tickets(match finalised {
                true => final_tickets(cell, account, before, limit),
                false => cell.sportsbook().tickets(account, before, limit),
            })
        }
        BookRequest::Offer { market } => BookResponse::Offer(cell.offer(market)?),
        _ => return None,
    };
    Some(response.into())
}

/// What the answer to a write shows at this moment, after its latest verdict. A waiting ticket has no answer.
pub fn shows(request: &BookRequest, verdict: &Verdict, books: &Books) -> Option<Response> {
    let response = match (request, verdict) {
        (BookRequest::Place(ticket), Verdict::Ticket(id)) => {
            match books.cell(books.cells.cell_of(kind::ACCOUNT, ticket.account.0)).sportsbook().ticket(*id)? {
                Ok(ticket) if ticket.status == TicketStatus::Waiting => return None,
                Ok(ticket) => BookResponse::Ticket(ticket.clone()),
                Err(refusal) => BookResponse::Refused(refusal),
            }
        }
        (BookRequest::SetOffer { market, .. }, _) => {
            BookResponse::Offer(books.cell(there(books.cells, *market)?).offer(*market)?)
        }
        _ => return None,
    };
    Some(response.into())
}

/// When a node was first asked for each ticket, in virtual microseconds.
#[derive(Debug, Default)]
pub struct FirstAsked(Table<(AccountId, Reference), u64>);

impl FirstAsked {
    pub fn hear(&mut self, request: &Request, now_us: u64) {
        if let Some(ticket) = ticket_of(request) {
            self.0.entry((ticket.account, ticket.reference.clone())).or_insert(now_us);
        }
    }

    /// Whether the command fixes a ticket's prices before the bet delay of one of its legs is over.
    pub fn is_early(&self, command: &Command, delays: &Delays, now_us: u64) -> bool {
        let Command::Sportsbook(command) = command else { return false };
        let (BookCommand::Place(priced) | BookCommand::Confirm(priced)) = &**command else { return false };
        let PricedTicket { request, legs: Ok(_), .. } = priced else { return false };
        let first_us = self.0.get(&(request.account, request.reference.clone()));
        first_us.is_some_and(|first_us| request.legs.iter().any(|leg| now_us < delays.earliest(leg.market, *first_us)))
    }
}
