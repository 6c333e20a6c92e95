//! Reads of tickets, odds, offers and the house's position.

use super::Queries;
use crate::{
    api::sportsbook::{BookRequest, BookResponse},
    domain::{
        containers::paging::Paged,
        sportsbook::{Ticket, TicketSearch},
        types::Refusal,
    },
    shell::{failure::Failure, replica::CellReplica},
};

impl Queries {
    pub(super) async fn sportsbook(
        &self,
        replica: &CellReplica,
        request: &BookRequest,
    ) -> Result<BookResponse, Failure> {
        match *request {
            BookRequest::Ticket { account, ticket } => {
                // One look at the cell, which could file the ticket between two.
                let (live, search) = replica.read(|cell| {
                    let live =
                        cell.sportsbook().ticket(ticket).and_then(Result::ok).filter(|live| live.account == account);
                    (live.cloned(), cell.sportsbook().final_ticket(account, ticket))
                });
                let found = match live {
                    Some(live) => Some(live),
                    None => self.final_tickets(replica, search).await?.items.pop(),
                };
                Ok(BookResponse::Ticket(found.ok_or(Refusal::UnknownTicket)?))
            }
            BookRequest::Tickets { account, finalised, before, limit } => {
                replica.read(|cell| cell.wallet(account).map(drop)).ok_or(Refusal::UnknownAccount)?;
                Ok(BookResponse::Tickets(if finalised {
                    self.final_tickets(
                        replica,
                        replica.read(|cell| cell.sportsbook().final_tickets(account, before, limit)),
                    )
                    .await?
                } else {
                    replica.read(|cell| cell.sportsbook().tickets(account, before, limit))
                }))
            }
            _ => replica.book_view(request),
        }
    }

    async fn final_tickets(
        &self,
        replica: &CellReplica,
        search: Option<TicketSearch>,
    ) -> Result<Paged<Ticket, u64>, Failure> {
        let Some(mut search) = search else { return Ok(Paged { items: Vec::new(), next: None }) };
        self.gather(replica, &mut search).await?;
        Ok(search.finish())
    }
}
