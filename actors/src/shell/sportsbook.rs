//! The gateway's part of the sportsbook. It fixes a ticket's prices, which no client may do itself, and hands the ticket
//! to the account's cell.
//!
//! For a bet delay it does both again afterwards. A cell that [serves the delay](crate::domain::past::format::BOOK_SAFEGUARDS)
//! itself ignores those prices, and the second step only fetches its verdict.

use std::time::Duration;

use futures::future::{join_all, try_join_all};
use stakehold_raft::{CellId, timer};

use super::{
    failure::Failure,
    leader::{Leaders, direct},
    router::{
        Router,
        call::{LocalHandler, route, route_because},
        rpc::{TicketCommand, TicketStep},
    },
};
use crate::{
    api::{
        ApiError, Call, Principal, Response,
        sportsbook::{BookRequest, BookResponse},
    },
    domain::{
        containers::paging::Paged,
        ordering::batch::BatchRefusal,
        sportsbook::{LegRequest, OddsView, PricedLeg, PricedTicket, TicketRequest, TicketStatus},
        types::{HOME, MarketId, Refusal},
    },
};

/// How long a ticket waits for its legs' cells. Half of a call's default timeout, so that the caller learns of a refusal.
const RESERVATION_MS_MAX: u64 = 5_000;

pub struct BookGateway<'a, H> {
    pub router: &'a Router,
    pub leaders: &'a Leaders,
    pub local: &'a H,
    pub call: &'a Call,
}

impl<H: LocalHandler> BookGateway<'_, H> {
    pub async fn serve(self, request: &BookRequest, reason: Option<&str>) -> Result<Response, ApiError> {
        // A feed would flood the record of acts, but prices that staff set belong in it.
        let is_feed = matches!(
            (request, self.call.principal),
            (BookRequest::SetOdds { .. } | BookRequest::SetMatchOdds { .. }, Principal::Operator)
        );
        let reason = reason.filter(|_| self.call.request.is_administrative() && !is_feed);
        match request {
            BookRequest::Place(ticket) => self.place(ticket).await,
            BookRequest::House => self.house().await,
            &BookRequest::AllOdds { limit, .. } => self.all_odds(request, limit).await,
            BookRequest::SetTerms(_) => {
                route_because(self.router, self.local, HOME, self.call, reason).await?;
                // The terms have changed, so no error may claim otherwise.
                self.house().await.map_err(|_| ApiError::Unknown)
            }
            _ => {
                let cell = self.router.cell_of(self.call.request.spec().key)?;
                Ok(route_because(self.router, self.local, cell, self.call, reason).await?.0)
            }
        }
    }

    async fn place(&self, request: &TicketRequest) -> Result<Response, ApiError> {
        let first = self.odds_of(&request.legs, self.call.good_until).await?;
        let delay_ms = first.iter().flatten().map(|odds| odds.bet_delay_ms).max().unwrap_or(0);
        let good_until = self.call.good_until.saturating_add(delay_ms);
        if delay_ms == 0 {
            return self.commit(TicketStep::Place, request, &first, self.reservation_deadline(good_until)).await;
        }
        let held = self.commit(TicketStep::Hold, request, &first, good_until).await?;
        let is_waiting = |answer: &BookResponse| matches!(answer, BookResponse::Ticket(ticket) if ticket.status == TicketStatus::Waiting);
        if !matches!(&held, Response::Sportsbook(answer) if is_waiting(answer)) {
            return Ok(held);
        }
        timer::sleep(Duration::from_millis(delay_ms)).await;
        super::bet_delay::note(delay_ms);
        let confirm = async {
            let mut second = self.odds_of(&request.legs, good_until).await?;
            for (now, before) in second.iter_mut().zip(&first) {
                let is_same = |now: &OddsView| {
                    before.as_ref().is_ok_and(|before| before.epoch == now.epoch) && now.bet_delay_ms <= delay_ms
                };
                if now.as_ref().is_ok_and(|now| !is_same(now)) {
                    *now = Err(Refusal::MarketChanged);
                }
            }
            self.commit(TicketStep::Confirm, request, &second, self.reservation_deadline(good_until)).await
        };
        // The stake is taken, so no error may claim that nothing has happened.
        confirm.await.map_err(|_| ApiError::Unknown)
    }

    fn reservation_deadline(&self, good_until: u64) -> u64 {
        good_until.min(self.router.now_ms() + RESERVATION_MS_MAX)
    }

    async fn commit(
        &self,
        step: TicketStep,
        request: &TicketRequest,
        odds: &[Result<OddsView, Refusal>],
        good_until: u64,
    ) -> Result<Response, ApiError> {
        let priced = PricedTicket { request: request.clone(), legs: price(request, odds), good_until };
        direct::request(self.leaders, &TicketCommand(step, priced)).await.map_err(Failure::into_api)
    }

    /// Fails if a leg's cell does not answer. The inner error is the cell's refusal.
    async fn odds_of(&self, legs: &[LegRequest], good_until: u64) -> Result<Vec<Result<OddsView, Refusal>>, ApiError> {
        let answers = join_all(legs.iter().map(|leg| self.odds(leg.market, good_until))).await;
        let split = |answer| match answer {
            Ok(odds) => Ok(Ok(odds)),
            Err(ApiError::Refused(refusal)) => Ok(Err(refusal)),
            // Only the read has an unknown outcome.
            Err(ApiError::Unknown) => Err(ApiError::Unavailable),
            Err(error) => Err(error),
        };
        answers.into_iter().map(split).collect()
    }

    async fn odds(&self, market: MarketId, good_until: u64) -> Result<OddsView, ApiError> {
        match self.read(self.router.market_cell(market)?, BookRequest::Odds { market }, good_until).await? {
            BookResponse::Odds(odds) => Ok(odds),
            _ => Err(ApiError::Unavailable),
        }
    }

    async fn house(&self) -> Result<Response, ApiError> {
        let reads = self.router.cells.all().map(|cell| async move {
            match self.read(cell, BookRequest::House, self.call.good_until).await? {
                BookResponse::House(terms, totals) => Ok((terms, totals)),
                _ => Err(ApiError::Unavailable),
            }
        });
        let cells = try_join_all(reads).await?;
        let (terms, _) = cells[usize::from(HOME.0)];
        Ok(BookResponse::House(terms, cells.into_iter().map(|(_, totals)| totals).sum()).into())
    }

    async fn all_odds(&self, request: &BookRequest, limit: u32) -> Result<Response, ApiError> {
        let reads = self.router.cells.all().map(|cell| async move {
            match self.read(cell, request.clone(), self.call.good_until).await? {
                BookResponse::AllOdds(page) => Ok(page),
                _ => Err(ApiError::Unavailable),
            }
        });
        Ok(BookResponse::AllOdds(Paged::merge(try_join_all(reads).await?, limit, |odds| odds.market, |id| id)).into())
    }

    async fn read(&self, cell: CellId, request: BookRequest, good_until: u64) -> Result<BookResponse, ApiError> {
        let call = Call { request: request.into(), good_until, ..*self.call };
        match route(self.router, self.local, cell, &call).await? {
            (Response::Sportsbook(response), _) => Ok(*response),
            _ => Err(ApiError::Unavailable),
        }
    }
}

fn price(request: &TicketRequest, odds: &[Result<OddsView, Refusal>]) -> Result<Vec<PricedLeg>, BatchRefusal> {
    let legs = request.legs.iter().zip(odds).zip(0..).map(|((leg, odds), index)| {
        let odds = odds.as_ref().map_err(|refusal| *refusal);
        let priced = odds.and_then(|odds| odds.price(leg.runner, leg.price, request.price_changes, request.each_way));
        priced.map_err(|refusal| BatchRefusal { refusal, index: Some(index) })
    });
    legs.collect()
}
