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
        ApiError, Principal, Response,
        sportsbook::{BookRequest, BookResponse},
    },
    domain::{
        command::{Command, Verdict},
        containers::paging::Paged,
        sportsbook::{BookCommand, OddsSource, TicketStatus},
        types::{Refusal, Role},
    },
    shell::{
        failure::{BUSY, Failure},
        prices,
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
            let is_held = *step == TicketStep::Hold && leader.replica.read(|cell| cell.sportsbook().is_in_delay(id));
            match leader
                .replica
                .read(|cell| cell.sportsbook().ticket(id).map(|state| state.cloned()))
                .ok_or(Failure::UNKNOWN)?
            {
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
    let sends_prices = match &request {
        BookRequest::SetOffer { offer: Some(offer), .. } => offer.source != OddsSource::Feed,
        request => matches!(request, BookRequest::SetOdds { .. } | BookRequest::SetMatchOdds { .. }),
    };
    let (command, view) = match request {
        BookRequest::SetTerms(terms) => (BookCommand::SetTerms(terms), Some(BookRequest::House)),
        BookRequest::SetOffer { market, offer } => {
            (BookCommand::SetOffer { market, offer }, Some(BookRequest::Offer { market }))
        }
        BookRequest::SetOdds { market, odds } => {
            (BookCommand::SetOdds { market, odds }, Some(BookRequest::Odds { market }))
        }
        BookRequest::SetMatchOdds { event, odds } => {
            formats::require(&leader.replica, |rules| rules.consistent_prices, "Pricing a whole match").await?;
            (BookCommand::SetMatchOdds { event, odds }, None)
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
    // A key's prices do not count towards its threshold, so a feed of scores must not be able to send any. Nor can it
    // set ceilings, because its threshold is usually high.
    if let Principal::Staff { staff, roles } = principal
        && sends_prices
        && staff.maker().is_some()
        && !roles.has(Role::Odds)
        && formats::allow(&leader.replica, |rules| rules.bounded_acts).await?
    {
        return Err(ApiError::Forbidden.into());
    }
    let priced = Vec::from_iter(command.odds().map(|(market, _)| market));
    let mut command = Command::Sportsbook(Box::new(command));
    if let Some(reason) = reason {
        command = admin::attribute(leaders, leader, principal.actor(), reason, command).await?;
    }
    verdicts::plain(propose_tested(leaders, leader, command).await?)?;
    if view == Some(BookRequest::House) {
        join_all(leaders.router.cells.all().map(|cell| leader.replica.flush_outbox(cell, BROADCAST_WAIT))).await;
    }
    let Some(view) = view else {
        let now = leaders.router.now_ms();
        let items = leader.replica.read(|cell| priced.iter().filter_map(|market| cell.odds(now, *market)).collect());
        return Ok(BookResponse::AllOdds(Paged { items, next: None }).into());
    };
    Ok(leader.replica.book_view(&view)?.into())
}

/// Proposes an operator's command, with a test of the prices that it gives a match, if any. The call's deadline ends the
/// retries.
pub async fn propose_tested(leaders: &Leaders, leader: &CellLeader, command: Command) -> Result<Verdict, Failure> {
    let market = match command.bare() {
        Command::Sportsbook(command) if let BookCommand::SetOffer { market, .. } = **command => Some(market),
        Command::Sportsbook(command) => command.odds().next().map(|(market, _)| market),
        _ => None,
    };
    let propose = async |command| match market {
        Some(market) => leader.market_command(market, command).await,
        None => leader.wallet_command(admin::COMMON_ACTOR, command).await,
    };
    while let Some(sheet) = leader.replica.read(|cell| cell.price_sheet(leaders.router.now_ms(), &command)) {
        let test = Box::new(prices::test(&sheet).await);
        match propose(Command::Tested { test, command: Box::new(command.clone()) }).await? {
            // Other prices of the match have come first.
            Verdict::Refused(Refusal::Busy) => {}
            verdict => return Ok(verdict),
        }
    }
    propose(command).await
}
