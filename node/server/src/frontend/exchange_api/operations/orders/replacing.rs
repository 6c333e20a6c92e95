//! `replaceOrders`. The two halves of an instruction succeed or fail together.
//!
//! The old order stays in the book through the bet delay, so even with `async` the answer waits for the outcome.

use std::time::Duration;

use crate::frontend::exchange_api::wire::Selections;
use crate::frontend::service::CallError;
use futures::future::join_all;
use stakehold_actors::{
    api::{Details, Request, Response},
    domain::{
        ordering::{batch::CHANGES_MAX, starting_price::OrderType},
        types::{OrderId, OrderView, Reference, Refusal, Side},
    },
};

use super::{
    amending::{Cancel, CancelReport},
    check_instructions, customer_ref, has_duplicates,
    instruction::{Instruction, LimitOrder, PlaceReport},
    reference,
    report::{Cause, Failure, Flaw, Outcomes, Report, Status, all_failed, verdict},
};
use crate::frontend::exchange_api::{
    answers::Concern,
    call::Call,
    fault::Fault,
    operations::common::MarketVersion,
    wire::{Decimal, Id, MarketRef, Time, market},
};

/// How long the report of a failure waits to learn the old order's runner and side.
const LOOKUP_WAIT: Duration = Duration::from_secs(1);

params! {
    Params { market_id: MarketRef, instructions: Vec<Replace> }
    optional { customer_ref: Option<String>, market_version: Option<MarketVersion>, r#async: Option<bool> }
}

params! { Replace { bet_id: Id, new_price: Decimal } }

object! {
    ReplaceReport { status: Status, cancel_instruction_report: CancelReport, place_instruction_report: PlaceReport }
    optional { error_code: Flaw }
}

pub async fn replace(call: &mut Call<'_>, params: Params) -> Result<Report<ReplaceReport>, Fault> {
    check_instructions(params.instructions.len(), CHANGES_MAX)?;
    let customer_ref = customer_ref(params.customer_ref.as_deref())?;
    let selections = Selections::of(&call.state.api, params.market_id.0).await;
    let (outcomes, details) = match selections.clone() {
        Ok(_) => execute(call, &params, customer_ref.as_ref()).await?,
        Err(error) => (all_failed(Failure::of(CallError::Api(error))?, params.instructions.len()), Details::default()),
    };
    let selections = selections.ok();
    let (call, pairs) = (&*call, params.instructions.iter().zip(&outcomes));
    let halves =
        join_all(pairs.map(|(replace, outcome)| halves(call, selections, replace, outcome.as_ref().ok(), &details)))
            .await;
    let now = Time(call.state.api.clock.now_ms());
    Ok(Report::new(Some(params.market_id), customer_ref, halves, outcomes, |(cancel, place), outcome| {
        let (status, error_code) = verdict(&outcome);
        let cancel_instruction_report = CancelReport::new(cancel, outcome.clone().map(|order| order.size), now);
        let place_instruction_report = PlaceReport::new(place, outcome.map(Some));
        ReplaceReport { status, error_code, cancel_instruction_report, place_instruction_report }
    }))
}

async fn execute(
    call: &mut Call<'_>,
    params: &Params,
    customer_ref: Option<&Reference>,
) -> Result<(Outcomes<OrderView>, Details), Fault> {
    let failed = |failure: Failure| Ok((all_failed(failure, params.instructions.len()), Details::default()));
    let ids: Vec<_> = params.instructions.iter().map(|replace| OrderId(replace.bet_id.0)).collect();
    if has_duplicates(&ids) {
        return failed(Cause::DuplicateBetids.into());
    }
    // The market refuses a price of zero, and so one that is not in hundredths.
    let orders = ids
        .iter()
        .zip(&params.instructions)
        .map(|(id, replace)| (*id, replace.new_price.price().unwrap_or(0)))
        .collect();
    let (account, market, nonce) = (call.account, params.market_id.0, call.state.api.new_id());
    let reference = reference(customer_ref, nonce);
    let market_version = params.market_version.as_ref().and_then(|market| market.version);
    call.hold_updates(Concern::Replaced(ids));
    call.hold_updates(Concern::Placed(reference.clone()));
    match call.context.call(Request::ReplaceAll { account, market, reference, nonce, orders, market_version }).await {
        Ok((Response::Placed { reports, .. }, details)) => {
            Ok((reports.into_iter().map(|report| report.outcome.map_err(failure)).collect(), details))
        }
        Ok(_) => Err(Fault::unexpected()),
        Err(error) => failed(Failure::of(error)?),
    }
}

/// After a change of the market the old order may still rest, so it must not be reported as taken or lapsed.
fn failure(refusal: Refusal) -> Failure {
    if refusal == Refusal::MarketChanged { Cause::InvalidMarketVersion.into() } else { refusal.into() }
}

/// The instructions that the report repeats. Clients require the second even for an unknown bet, which gets zeros.
async fn halves(
    call: &Call<'_>,
    selections: Option<Selections>,
    replace: &Replace,
    new: Option<&OrderView>,
    details: &Details,
) -> (Cancel, Instruction) {
    let (order, refs) = match new {
        Some(order) => (Some(order.clone()), details.orders.get(&order.order).map(|facts| facts.refs.clone())),
        None => match tokio::time::timeout(LOOKUP_WAIT, call.order(OrderId(replace.bet_id.0))).await {
            Ok(Ok(Some(old))) => (Some(OrderView { size: old.order.remaining, ..old.order }), Some(old.facts.refs)),
            _ => (None, None),
        },
    };
    let order = order.as_ref();
    let place = Instruction {
        order_type: OrderType::Limit,
        selection_id: order.zip(selections).map_or(0, |(order, selections)| selections.id(order.runner)),
        side: order.map_or(Side::Back, |order| order.side),
        handicap: Some(order.map_or(Decimal::ZERO, |order| market::handicap(order.runner))),
        limit_order: Some(LimitOrder {
            price: replace.new_price,
            size: order.map(|order| Decimal::from_money(order.size)),
            persistence_type: order.map(|order| order.persistence),
            ..LimitOrder::default()
        }),
        limit_on_close_order: None,
        market_on_close_order: None,
        misplaced: None,
        customer_order_ref: refs.and_then(|refs| Some(refs.order_ref?.to_string())),
    };
    (Cancel { bet_id: replace.bet_id, size_reduction: None }, place)
}
