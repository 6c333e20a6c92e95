//! Executes the sportsbook's writes on a cell's leader.

use std::time::Duration;

use futures::future::join_all;
use stakehold_raft::{CellId, Cells, ids::kind, timer};

use super::{
    Leaders, admin,
    cell::CellLeader,
    direct::{Direct, Repeat},
    formats, verdicts,
};
use crate::{
    api::{
        Principal, Response,
        sportsbook::{BookRequest, BookResponse},
    },
    domain::{
        command::{Command, Verdict},
        format::SPORTSBOOK,
        sportsbook::{BookCommand, TicketStatus},
        types::Refusal,
    },
    shell::{
        failure::{BUSY, Failure},
        router::{
            POLL_PAUSE,
            rpc::{PeerRequest, PeerResponse, TicketCommand, TicketStep},
        },
    },
};

/// How long a change of the terms waits for the other cells to have it.
const BROADCAST_WAIT: Duration = Duration::from_secs(2);

impl Direct for TicketCommand {
    type Outcome = Response;
    const NEEDS_DISK_SPACE: bool = true;

    fn target(&self, cells: Cells) -> Result<CellId, Failure> {
        Ok(cells.cell_of(kind::ACCOUNT, self.1.request.account.0))
    }

    fn repeat(&self) -> Repeat {
        Repeat::Idempotent
    }

    fn to_peer(&self) -> PeerRequest {
        PeerRequest::Ticket(Box::new(self.clone()))
    }

    fn outcome(response: PeerResponse) -> Option<Response> {
        if let PeerResponse::Response(response) = response { Some(response) } else { None }
    }

    async fn execute(&self, _: &Leaders, leader: &CellLeader) -> Result<Response, Failure> {
        formats::require(&leader.replica, SPORTSBOOK, "A ticket").await?;
        let Self(step, priced) = self;
        let command = match step {
            TicketStep::Place => BookCommand::Place(priced.clone()),
            TicketStep::Hold => BookCommand::Hold(priced.clone()),
            TicketStep::Confirm => BookCommand::Confirm(priced.clone()),
        };
        let id = match leader.wallet_command(priced.request.account, Command::Sportsbook(Box::new(command))).await? {
            Verdict::Ticket(id) => id,
            Verdict::Refused(Refusal::Busy) => return Err(BUSY.into()),
            verdict => return verdicts::plain(verdict),
        };
        // The ticket's deadline ends the wait, or the request's if this replica falls behind.
        loop {
            let is_held = *step == TicketStep::Hold && leader.replica.read(|cell| cell.is_in_delay(id));
            match leader.replica.read(|cell| cell.ticket(id).map(|state| state.cloned())).ok_or(Failure::UNKNOWN)? {
                Ok(ticket) if ticket.status == TicketStatus::Waiting && !is_held => timer::sleep(POLL_PAUSE).await,
                Ok(ticket) => return Ok(BookResponse::Ticket(ticket).into()),
                Err(refusal) => return Ok(BookResponse::Refused(refusal).into()),
            }
        }
    }
}

/// Serves the operator's changes, and shows what was changed.
pub async fn serve(
    leaders: &Leaders,
    leader: &CellLeader,
    request: BookRequest,
    principal: Principal,
    reason: Option<&str>,
) -> Result<Response, Failure> {
    let (market, command, view) = match request {
        BookRequest::SetTerms(terms) => (None, BookCommand::SetTerms(terms), BookRequest::House),
        BookRequest::SetOffer { market, offer } => {
            (Some(market), BookCommand::SetOffer { market, offer }, BookRequest::Offer { market })
        }
        BookRequest::SetOdds { market, odds } => {
            (Some(market), BookCommand::SetOdds { market, odds }, BookRequest::Odds { market })
        }
        BookRequest::Place(_)
        | BookRequest::Ticket { .. }
        | BookRequest::Tickets { .. }
        | BookRequest::Odds { .. }
        | BookRequest::Offer { .. }
        | BookRequest::AllOdds { .. }
        | BookRequest::Withheld { .. }
        | BookRequest::House => return Err(Failure::unsupported_request()),
    };
    formats::require(&leader.replica, SPORTSBOOK, "The sportsbook").await?;
    let mut command = Command::Sportsbook(Box::new(command));
    if let Some(reason) = reason {
        command = admin::attribute(leaders, leader, principal.actor(), reason, command).await?;
    }
    if let Some(market) = market {
        verdicts::plain(leader.market_command(market, command).await?)?;
    } else {
        verdicts::plain(leader.wallet_command(admin::COMMON_ACTOR, command).await?)?;
        join_all(leaders.router.cells.all().map(|cell| leader.replica.flush_outbox(cell, BROADCAST_WAIT))).await;
    }
    Ok(leader.replica.book_view(&view)?.into())
}
