//! `cancelOrders` and `updateOrders`. Each instruction has its own outcome.

use crate::protocol::order_pages::Orders;
use stakehold_actors::{
    api::{Request, Response},
    domain::{
        ordering::batch::{Amendment, Amendments, CHANGES_MAX},
        types::{MarketId, Minor, OrderId, Persistence, Reference},
    },
};

use super::{
    check_instructions, customer_ref, has_duplicates, reference,
    report::{Cause, Failure, Flaw, Outcomes, Report, Status, all_failed, verdict},
};
use crate::frontend::exchange_api::{
    answers::Concern,
    call::Call,
    fault::Fault,
    wire::{Decimal, Id, MarketRef, Money, Time},
};

params! {
    /// Closed, because a request cancels more for every field that it lacks. Some clients send `locale` everywhere.
    #[serde(rename = "Closed")]
    CancelParams {} optional {
        market_id: Option<MarketRef>,
        instructions: Vec<Cancel>,
        customer_ref: Option<String>,
        locale: Option<String>,
    }
}

echoed! { #[serde(rename = "Closed")] Cancel { bet_id: Id } optional { size_reduction: Decimal } }

object! {
    CancelReport { status: Status, instruction: Cancel, size_cancelled: Money }
    optional { error_code: Flaw, cancelled_date: Time }
}

impl CancelReport {
    pub fn new(instruction: Cancel, outcome: Result<Minor, Failure>, now: Time) -> Self {
        let ((status, error_code), size_cancelled) = (verdict(&outcome), Money(outcome.unwrap_or_default()));
        Self { status, instruction, size_cancelled, error_code, cancelled_date: outcome.ok().map(|_| now) }
    }
}

pub async fn cancel(call: &mut Call<'_>, params: CancelParams) -> Result<Report<CancelReport>, Fault> {
    let CancelParams { market_id, instructions, .. } = params;
    let (customer_ref, count) = (customer_ref(params.customer_ref.as_deref())?, instructions.len());
    let (instructions, outcomes) = if count == 0 {
        cancel_all(call, market_id.map(|id| id.0)).await?
    } else {
        check_instructions(count, CHANGES_MAX)?;
        // The market refuses a reduction of zero, and so one with a fraction of the minor unit.
        let change = |cancel: &Cancel| {
            let reduction = cancel.size_reduction.map(|size| size.money().unwrap_or_default());
            (OrderId(cancel.bet_id.0), Amendment::Cancel { reduction })
        };
        let changes = instructions.iter().map(change).collect();
        match market_id {
            Some(market) => (instructions, amend(call, market.0, customer_ref.as_ref(), changes).await?),
            None => (instructions, all_failed(Cause::InvalidMarketId, count)),
        }
    };
    let now = Time(call.state.api.clock.now_ms());
    Ok(Report::new(market_id, customer_ref, instructions, outcomes, |cancel, outcome| {
        CancelReport::new(cancel, outcome, now)
    }))
}

/// In one market, each cancelled order gets a report. A failure has an outcome but no instruction.
async fn cancel_all(call: &mut Call<'_>, market: Option<MarketId>) -> Result<(Vec<Cancel>, Outcomes<Minor>), Fault> {
    call.hold_updates(Concern::CancelAll(market));
    let reports = match call.context.call(Request::CancelAll { account: call.account, market }).await {
        Ok((Response::Cancelled { reports, .. }, _)) => reports,
        Ok(_) => return Err(Fault::unexpected()),
        Err(error) => return Ok((Vec::new(), all_failed(Failure::of(error)?, 1))),
    };
    let cancelled = reports.into_iter().filter_map(|report| {
        Some((Cancel { bet_id: Id(report.order?.0), size_reduction: None }, report.outcome.map_err(Failure::from)))
    });
    Ok(cancelled.unzip())
}

params! { UpdateParams { market_id: MarketRef, instructions: Vec<Update> } optional { customer_ref: Option<String> } }
echoed! { Update { bet_id: Id, new_persistence_type: Persistence } }
object! { UpdateReport { status: Status, instruction: Update } optional { error_code: Flaw } }

pub async fn update(call: &mut Call<'_>, params: UpdateParams) -> Result<Report<UpdateReport>, Fault> {
    check_instructions(params.instructions.len(), CHANGES_MAX)?;
    let customer_ref = customer_ref(params.customer_ref.as_deref())?;
    let change = |update: &Update| (OrderId(update.bet_id.0), Amendment::SetPersistence(update.new_persistence_type));
    let changes = params.instructions.iter().map(change).collect();
    // This only words the report. The market decides, so that a repeated `customerRef` is found first.
    let open = match call.context.list_orders(Orders::of(call.account, Some(params.market_id.0), true)).await {
        Ok((Response::Orders(open), _)) => open,
        _ => Vec::new(),
    };
    let mut outcomes = amend(call, params.market_id.0, customer_ref.as_ref(), changes).await?;
    for (outcome, Update { bet_id, new_persistence_type }) in outcomes.iter_mut().zip(&params.instructions) {
        if outcome.is_ok() && open.iter().any(|old| (old.order.0, old.persistence) == (bet_id.0, *new_persistence_type))
        {
            *outcome = Err(Failure::Refused(Cause::NoActionRequired, Flaw::NoActionRequired));
        }
    }
    let report =
        Report::new(Some(params.market_id), customer_ref, params.instructions, outcomes, |instruction, outcome| {
            let (status, error_code) = verdict(&outcome);
            UpdateReport { status, instruction, error_code }
        });
    Ok(report.with_nulls())
}

async fn amend(
    call: &mut Call<'_>,
    market: MarketId,
    customer_ref: Option<&Reference>,
    changes: Vec<(OrderId, Amendment)>,
) -> Result<Outcomes<Minor>, Fault> {
    let (count, nonce) = (changes.len(), call.state.api.new_id());
    let ids: Vec<_> = changes.iter().map(|(order, _)| *order).collect();
    if has_duplicates(&ids) {
        return Ok(all_failed(Cause::DuplicateBetids, count));
    }
    call.hold_updates(Concern::Orders(ids));
    let reference = Some(reference(customer_ref, nonce));
    let request = Request::Amend(Box::new(Amendments { account: call.account, market, reference, nonce, changes }));
    match call.context.call(request).await {
        Ok((Response::Cancelled { reports, .. }, _)) => {
            Ok(reports.into_iter().map(|report| report.outcome.map_err(Failure::from)).collect())
        }
        Ok(_) => Err(Fault::unexpected()),
        Err(error) => Ok(all_failed(Failure::of(error)?, count)),
    }
}
