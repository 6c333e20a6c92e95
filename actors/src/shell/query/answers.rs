//! Completes the response to a write. If its market is [sealed](Cell::is_sealed), the cell could not look up its
//! references, and the response comes from the filed answers instead.
//!
//! This runs after the write, so it also covers a market that was sealed while the request or its funding was in
//! flight. A sealed market's answers never change, so it needs no read barrier.

use stakehold_raft::reached;

use super::{Queries, details};
use crate::{
    api::{ApiError, CancelOrder, Details, Kind, PlaceReport, Request, Response, RoutingKey, WhichOrder},
    domain::{
        archive::filed_answers::{AnswerSearch, Answers},
        cell::Cell,
        command::Verdict,
        ordering::{
            batch::{Amendments, BatchRefusal},
            instruction::Instruction,
        },
        retries::references::Key,
        types::{AccountId, MarketId, Refusal},
    },
    shell::{
        failure::Failure,
        leader::{Leaders, cancel, cell::CellLeader, instructions},
    },
};

type Served = Result<Response, Failure>;

impl Queries {
    pub async fn complete_write(
        &self,
        leaders: &Leaders,
        leader: &CellLeader,
        request: &Request,
        served: Served,
    ) -> Result<(Response, Details), Failure> {
        // One look at the cell, which could file the market between two.
        let (search, details) = leader.replica.read(|cell| match &served {
            Ok(response) => (search(cell, request), details::details(cell, request, response)),
            Err(Failure::Api(ApiError::Refused(_))) => (search(cell, request), Details::default()),
            Err(_) => (None, Details::default()),
        });
        let Some(mut search) = search else { return Ok((served?, details)) };
        // Boxed: this rare branch would enlarge the future of every order.
        Box::pin(async move {
            // Any other error would promise that the request has had no effect.
            self.gather(&leader.replica, &mut search).await.map_err(|_| Failure::UNKNOWN)?;
            let answers = search.answers().ok_or(Failure::UNKNOWN)?;
            reached!("filing.answer_read");
            let response = if let Request::Amend(call) = request
                && let Some(key) = amendments_key(call)
                && served == Err(Refusal::MarketFinal.into())
            {
                let verdict = answers.amended(key, call).map_or_else(Verdict::Refused, Verdict::from);
                cancel::amended(leaders, leader, call, verdict).await?
            } else {
                respond(request, served, &answers)?
            };
            let details = details::of_orders(request, &response, |order| answers.extras(order.order));
            Ok((response, details))
        })
        .await
    }
}

/// `None` unless the request names references in a sealed market.
fn search(cell: &Cell, request: &Request) -> Option<AnswerSearch> {
    let spec = request.spec();
    let market = match spec.key {
        RoutingKey::Market(market) if cell.markets().is_sealed(market) => market,
        _ => return None,
    };
    let keys: Vec<Key> = match request {
        Request::Cancel { account, orders, .. } => {
            orders.iter().filter_map(|order| cancel_key(*account, market, order)).collect()
        }
        Request::Amend(call) => vec![amendments_key(call)?],
        _ if spec.kind == Kind::Bet => instructions::of(request).iter().flat_map(Key::orders).collect(),
        _ => return None,
    };
    cell.search_answers(market, &keys)
}

fn respond(request: &Request, mut served: Served, answers: &Answers) -> Served {
    match *request {
        Request::Place { market, ref reference, .. }
        | Request::PlaceWith { market, ref reference, .. }
        | Request::ReplaceAll { market, ref reference, .. } => {
            let report = |(order, index): (&Instruction, u16)| PlaceReport { index, outcome: answers.outcome(order) };
            let reports: Vec<_> = instructions::of(request).iter().zip(0..).map(report).collect();
            let is_reused = reports.first().is_some_and(|first| first.outcome == Err(Refusal::ReferenceReused));
            if is_reused && matches!(request, Request::ReplaceAll { .. }) {
                return Err(Refusal::ReferenceReused.into());
            }
            Ok(Response::Placed { market, reference: reference.clone(), reports })
        }
        Request::Replace { .. } | Request::ReplaceWith { .. } => {
            Ok(Response::Order(answers.outcome(&instructions::of(request)[0])?))
        }
        Request::PlaceBatch(ref batch) => match answers.batch_outcome(batch) {
            Err(BatchRefusal { refusal: refusal @ Refusal::ReferenceReused, .. }) => Err(refusal.into()),
            outcome => Ok(Response::Batch(outcome)),
        },
        Request::CashOut(_) => Ok(Response::CashedOut(answers.cashed_out(&instructions::of(request)[0])?)),
        Request::Cancel { account, market, ref orders } => {
            let Ok(Response::Cancelled { reports, .. }) = &mut served else { return served };
            for (report, order) in reports.iter_mut().zip(orders) {
                if report.outcome == Err(Refusal::MarketFinal)
                    && let Some(key) = cancel_key(account, market, order)
                {
                    report.outcome = Err(answers.cancel_refusal(key, order.reduction));
                }
            }
            served
        }
        _ => served,
    }
}

fn cancel_key(account: AccountId, market: MarketId, order: &CancelOrder) -> Option<Key> {
    let WhichOrder::Reference(reference, index) = &order.which else { return None };
    Some(Key::of_order(account, market, reference, *index))
}

fn amendments_key(call: &Amendments) -> Option<Key> {
    Some(Key::amendments(call.account, call.reference.as_ref()?))
}
