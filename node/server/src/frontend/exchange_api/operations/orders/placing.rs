//! `placeOrders`: all instructions are accepted, or none.

use std::{sync::Arc, time::Duration};

use crate::frontend::exchange_api::wire::Selections;
use stakehold_actors::{
    api::{Details, Request, Response},
    domain::{
        ordering::batch::{BATCH_MAX, Batch, BatchOrder, BatchRefusal},
        types::{MarketId, MarketStatus, OrderView, RunnerId},
    },
};

use super::{
    check_instructions, customer_ref,
    instruction::{Instruction, PlaceReport},
    reference,
    report::{Cause, Failure, Flaw, Outcomes, Report, all_failed},
};
use crate::frontend::{
    exchange_api::{
        answers::Concern,
        call::Call,
        fault::Fault,
        operations::common::{MarketVersion, check_handicap},
        wire::MarketRef,
    },
    service::{CallError, RequestContext},
};

/// How long an asynchronous request waits for a refusal, of which the order stream would tell nothing. It is below the
/// shortest bet delay.
const REFUSAL_WAIT: Duration = Duration::from_millis(250);

params! {
    Params { market_id: MarketRef, instructions: Vec<Instruction> } optional {
        customer_ref: Option<String>,
        customer_strategy_ref: Option<String>,
        market_version: Option<MarketVersion>,
        r#async: Option<bool>,
    }
}

type Placed = Outcomes<Option<OrderView>>;

impl Params {
    /// The orders, or the index and failure of the first instruction that is not one.
    pub fn orders(&self, selections: Selections) -> Result<Vec<BatchOrder>, (usize, Failure)> {
        let orders = self
            .instructions
            .iter()
            .map(|instruction| instruction.order(selections, self.customer_strategy_ref.as_deref()));
        orders.enumerate().map(|(index, order)| order.map_err(|flaw| (index, flaw.into()))).collect()
    }
}

pub async fn place(call: &mut Call<'_>, params: Params) -> Result<Report<PlaceReport>, Fault> {
    let count = params.instructions.len();
    check_instructions(count, BATCH_MAX)?;
    params.instructions.iter().try_for_each(|instruction| check_handicap(instruction.handicap))?;
    let customer_ref = customer_ref(params.customer_ref.as_deref())?;
    let outcomes = match Selections::of(&call.state.api, params.market_id.0).await.map(|ids| params.orders(ids)) {
        Err(error) => all_failed(Failure::of(CallError::Api(error))?, count),
        Ok(Err((index, failure))) => one_failed(failure, index, count),
        Ok(Ok(orders)) => {
            let runners = Vec::from_iter(orders.iter().map(|order| order.order.runner));
            let (account, market, nonce) = (call.account, params.market_id.0, call.state.api.new_id());
            let reference = reference(customer_ref.as_ref(), nonce);
            let market_version = params.market_version.and_then(|market| market.version);
            call.hold_updates(Concern::Placed(reference.clone()));
            let batch = Batch { account, market, reference, nonce, market_version, orders };
            let is_async = params.r#async == Some(true) && Box::pin(looks_acceptable(call, &batch)).await?;
            let request = Request::PlaceBatch(Box::new(batch));
            let mut placed = if is_async {
                in_background(call, request, count).await?
            } else {
                outcomes(call.context.call(request).await, count)?
            };
            if placed.first().and_then(|first| first.as_ref().err()) == Some(&Cause::MarketSuspended.into()) {
                Box::pin(name_removed(call, market, &runners, &mut placed)).await;
            }
            placed
        }
    };
    Ok(Report::new(Some(params.market_id), customer_ref, params.instructions, outcomes, PlaceReport::new))
}

/// A removal suspends the market. A bot that hears only that would send the bet again.
async fn name_removed(call: &Call<'_>, market: MarketId, runners: &[RunnerId], placed: &mut Placed) {
    let Ok(Some(state)) = call.market(market).await else { return };
    for (outcome, _) in placed.iter_mut().zip(runners).filter(|(_, runner)| state.removed_at.contains_key(runner)) {
        *outcome = Err(Failure::Refused(Cause::MarketSuspended, Flaw::RunnerRemoved));
    }
}

/// In play, a market refuses orders only after the bet delay. A request that it would probably refuse therefore waits
/// for its verdict, even if it is asynchronous.
async fn looks_acceptable(call: &Call<'_>, batch: &Batch) -> Result<bool, Fault> {
    let Some(state) = call.market(batch.market).await? else { return Ok(false) };
    let view = &state.view;
    let fits = |BatchOrder { order, .. }: &BatchOrder| {
        (view.definition.min_stake..=view.definition.max_stake).contains(&order.size)
            && view.runners.iter().any(|runner| runner.runner == order.runner && runner.removed.is_none())
    };
    Ok(view.summary.status == MarketStatus::Open
        && batch.market_version.is_none_or(|version| version == state.version)
        && batch.orders.iter().all(fits))
}

/// The task takes an in-flight slot of its own, which bounds the number of such tasks.
async fn in_background(call: &Call<'_>, request: Request, count: usize) -> Result<Placed, Fault> {
    let (api, caller, id) = (Arc::clone(&call.state.api), call.context.caller(), call.request_id);
    let task = call.state.tasks.spawn(async move { RequestContext::resume(&api, caller, id)?.call(request).await });
    let Ok(finished) = tokio::time::timeout(REFUSAL_WAIT, task).await else { return Ok(vec![Ok(None); count]) };
    let outcomes = outcomes(finished.map_err(|_| Fault::unexpected())?, count)?;
    Ok(outcomes.into_iter().map(|outcome| outcome.map(|_| None)).collect())
}

fn outcomes(answer: Result<(Response, Details), CallError>, count: usize) -> Result<Placed, Fault> {
    Ok(match answer.map(|(response, _)| response) {
        Ok(Response::Batch(Ok(orders))) => orders.into_iter().map(|order| Ok(Some(order))).collect(),
        Ok(Response::Batch(Err(BatchRefusal { refusal, index }))) => match index {
            Some(index) => one_failed(refusal.into(), index.into(), count),
            None => all_failed(refusal, count),
        },
        Ok(_) => return Err(Fault::unexpected()),
        Err(error) => all_failed(Failure::of(error)?, count),
    })
}

fn one_failed(failure: Failure, index: usize, count: usize) -> Placed {
    (0..count).map(|at| Err(if at == index { failure } else { Flaw::RelatedActionFailed.into() })).collect()
}
