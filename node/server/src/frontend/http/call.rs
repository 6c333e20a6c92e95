//! Makes a call through the service and renders its outcome as a JSON response or a [`Problem`].

use hyper::StatusCode;
use stakehold_actors::{
    api::{
        self, ApiError, RoutingKey,
        sportsbook::{BookRequest, BookResponse},
    },
    domain::types::{ApprovalId, MarketId, MarketStatus, Reference, Refusal},
};

use super::reply::Reply;
use crate::{
    frontend::service::{CallError, RequestContext},
    protocol::{
        diagnosis,
        endpoints::Answer,
        json::{
            self,
            sportsbook::{MarketOffer, Odds, WithheldReason},
        },
        problem::Problem,
    },
};

/// Makes the call. With `single`, a refusal of its one order becomes an HTTP error instead of a report.
pub(super) async fn reply(
    context: &mut RequestContext<'_>,
    answer: Answer,
    request: api::Request,
    single: bool,
    request_id: &str,
) -> Result<Reply, Problem> {
    let status = if let Answer::Json(status, _) = answer { status } else { 200 };
    let reference = request.spec().reference.cloned();
    let (follow_up, price) = (follow_up_read(&request), price_of(&request));
    let fail = |error| match error {
        CallError::Api(error) => Problem::from(error).with_price(price).with_reference(reference.clone()),
        rejected => rejected.into(),
    };
    let operation = diagnosis::operated_market(&request).map(|_| Box::new(request.clone()));
    let is_feed =
        matches!(&request, api::Request::Sportsbook(request) if matches!(**request, BookRequest::SetOdds { .. }));
    let (mut response, mut details) = match (context.call(request).await, operation) {
        (Err(CallError::Api(ApiError::Refused(refusal))), Some(operation)) => {
            let problem = Box::pin(diagnose(context, &operation, refusal)).await;
            return Err(problem.with_reference(reference));
        }
        (Err(CallError::Api(ApiError::ApprovalRequired { approval })), _) => {
            return Ok(approval_required(approval, reference, request_id));
        }
        (outcome, _) => outcome.map_err(fail)?,
    };
    if let (api::Response::Done, Some(read)) = (&response, follow_up) {
        (response, details) = context.call(read).await.map_err(fail)?;
    }
    if let Some((problem, index)) = whole_refusal(&response) {
        let problem = problem.with_price(price).with_reference(reference);
        return match index {
            None => Err(problem),
            index => Ok(Reply::json(problem.status.as_u16(), &problem.body_at(index, request_id))),
        };
    }
    if single && let Some(refusal) = refusal_of_one(&response) {
        return Err(Problem::refused(refusal).with_price(price).with_reference(reference));
    }
    if let api::Response::Sportsbook(response) = &response {
        match &**response {
            BookResponse::Offer(view) if view.offer.is_some() => {
                let withheld = Box::pin(withheld(context, view.market)).await;
                return Ok(Reply::json(status, &MarketOffer { withheld, ..view.clone().into() }));
            }
            BookResponse::Odds(view) if is_feed && view.quotes.iter().any(|(_, price)| price.is_none()) => {
                let withheld = Box::pin(withheld(context, view.market)).await;
                return Ok(Reply::json(status, &Odds { withheld, ..view.clone().into() }));
            }
            _ => {}
        }
    }
    let summary = match &response {
        api::Response::Market(view) => Some(&view.summary),
        api::Response::MarketState(state) => Some(&state.view.summary),
        _ => None,
    };
    let suspended = summary.filter(|summary| summary.status == MarketStatus::Suspended).map(|summary| summary.market);
    let body = json::encode_detailed(response, details);
    if let Some(market) = suspended
        && let Some(pending) = Box::pin(context.pending_result(market)).await
        && let Ok(shown) = serde_json::from_slice::<json::markets::Market>(&body)
    {
        return Ok(Reply::json(status, &json::markets::Market { pending_result: Some(pending.into()), ..shown }));
    }
    Ok(Reply::encoded(status, body))
}

/// The call that this explains has succeeded, so a failure here is not reported.
async fn withheld(context: &mut RequestContext<'_>, market: MarketId) -> Option<WithheldReason> {
    let (api::Response::Sportsbook(response), _) = context.call(BookRequest::Withheld { market }.into()).await.ok()?
    else {
        return None;
    };
    if let BookResponse::Withheld(reason) = *response { reason.map(Into::into) } else { None }
}

/// A [`Problem`] has no field for the approval, so that error gets a reply of its own.
pub(super) fn approval_required(approval: ApprovalId, reference: Option<Reference>, request_id: &str) -> Reply {
    let problem = Problem::from(ApiError::ApprovalRequired { approval }).with_reference(reference);
    let mut body = problem.body(request_id);
    body.error.approval = Some(approval.0);
    Reply::json(problem.status.as_u16(), &body)
}

impl From<CallError> for Problem {
    fn from(error: CallError) -> Self {
        match error {
            CallError::InvalidToken | CallError::InvalidTicket | CallError::RevokedToken | CallError::LoginDenied => {
                Self::new(StatusCode::UNAUTHORIZED, "UNAUTHORIZED", error.to_string())
            }
            CallError::RateLimited { retry_after_ms } => Self::too_often(retry_after_ms),
            CallError::TooManyFeeds { retry_after_ms, .. } => {
                Self { message: error.to_string().into(), ..Self::too_often(retry_after_ms) }
            }
            CallError::TooManyFailures => Self { message: error.to_string().into(), ..Self::too_often(6_000) },
            CallError::Api(error) => error.into(),
        }
    }
}

/// The read that fetches the new state when an operator's write returns only `Done`.
fn follow_up_read(request: &api::Request) -> Option<api::Request> {
    let spec = request.spec();
    match spec.key {
        _ if spec.access != api::Access::Operator || spec.kind == api::Kind::Read => None,
        RoutingKey::Account(account) => Some(api::Request::GetAccount { account }),
        RoutingKey::Market(market) => Some(api::Request::GetMarket { market }),
        RoutingKey::Event(_) | RoutingKey::Cluster => None,
    }
}

/// The price of a single-order request, for error messages.
fn price_of(request: &api::Request) -> Option<u32> {
    match request {
        api::Request::Place { orders, .. } if orders.len() == 1 => Some(orders[0].price),
        api::Request::PlaceWith { orders, .. } if orders.len() == 1 => Some(orders[0].0.price),
        api::Request::PlaceBatch(batch) if batch.orders.len() == 1 => Some(batch.orders[0].order.price),
        api::Request::Replace { price, .. } | api::Request::ReplaceWith { price, .. } => Some(*price),
        _ => None,
    }
}

/// The refusal of a batch or a ticket, and the position of the order or leg that caused it.
fn whole_refusal(response: &api::Response) -> Option<(Problem, Option<u16>)> {
    match response {
        api::Response::Batch(Err(refused)) => Some(((*refused).into(), refused.index)),
        api::Response::Sportsbook(response) => match **response {
            BookResponse::Refused(refused) => Some((Problem::of_ticket(refused), refused.index)),
            _ => None,
        },
        _ => None,
    }
}

fn refusal_of_one(response: &api::Response) -> Option<Refusal> {
    match response {
        api::Response::Placed { reports, .. } => reports.first()?.outcome.as_ref().err().copied(),
        api::Response::Cancelled { reports, .. } => reports.first()?.outcome.as_ref().err().copied(),
        _ => None,
    }
}

pub(super) async fn read_market(
    context: &mut RequestContext<'_>,
    market: MarketId,
) -> Result<api::MarketView, Problem> {
    match context.call(api::Request::GetMarket { market }).await?.0 {
        api::Response::Market(view) => Ok(*view),
        other => Err(unexpected(&other)),
    }
}

/// The refusal of a market operation, with the most specific message available.
async fn diagnose(context: &mut RequestContext<'_>, request: &api::Request, refusal: Refusal) -> Problem {
    let mut problem = Problem::refused(refusal);
    if let Some(market) = diagnosis::market_to_read(request, refusal)
        && let Ok(view) = read_market(context, market).await
        && let Some(message) = diagnosis::message(request, refusal, &view)
    {
        problem.message = message.into();
    }
    problem
}

pub(super) fn unexpected(response: &api::Response) -> Problem {
    tracing::error!(?response, "the backend answered another question");
    Problem::new(
        StatusCode::INTERNAL_SERVER_ERROR,
        "INTERNAL",
        "The node gave itself an unexpected answer; report this.",
    )
}
