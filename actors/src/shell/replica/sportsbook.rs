//! The sportsbook's reads that need no archive. They also answer the operator's changes.

use super::CellReplica;
use crate::{
    api::sportsbook::{BookRequest, BookResponse},
    domain::types::Refusal,
    shell::failure::Failure,
};

impl CellReplica {
    /// The house's totals, and the markets of a list, are this cell's alone.
    pub fn book_view(&self, request: &BookRequest) -> Result<BookResponse, Failure> {
        let now = self.clock.now_ms();
        self.read(|cell| match *request {
            BookRequest::Odds { market } => {
                Ok(BookResponse::Odds(cell.odds(now, market).ok_or(Refusal::UnknownMarket)?))
            }
            BookRequest::Offer { market } => Ok(BookResponse::Offer(cell.offer(market).ok_or(Refusal::UnknownMarket)?)),
            BookRequest::AllOdds { after, limit } => Ok(BookResponse::AllOdds(cell.offered_odds(now, after, limit))),
            BookRequest::Withheld { market } => {
                cell.market(market).ok_or(Refusal::UnknownMarket)?;
                Ok(BookResponse::Withheld(cell.withheld(now, market)))
            }
            BookRequest::House => {
                Ok(BookResponse::House(cell.sportsbook().house_terms(), cell.sportsbook().house_totals()))
            }
            _ => Err(Failure::unsupported_request()),
        })
    }
}
