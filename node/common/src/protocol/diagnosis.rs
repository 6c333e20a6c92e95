//! Specific messages for refused market operations. A stored refusal is only a code, and one code covers several
//! cases; the market's state tells them apart. The HTTP API and `ctl` share these messages.

use stakehold_actors::{
    api::{Access, Kind, MarketView, Request, RoutingKey},
    domain::types::{MarketId, MarketResult, MarketStatus, Refusal},
};

/// The market whose state may explain this refusal.
pub fn market_to_read(request: &Request, refusal: Refusal) -> Option<MarketId> {
    operated_market(request)
        .filter(|_| matches!(refusal, Refusal::WrongState | Refusal::MarketClosed | Refusal::InvalidResult))
}

/// The market whose state the request changes, if it is an operator-only write.
pub fn operated_market(request: &Request) -> Option<MarketId> {
    let spec = request.spec();
    let RoutingKey::Market(market) = spec.key else { return None };
    (spec.access == Access::Operator && spec.kind != Kind::Read).then_some(market)
}

/// A better message than the refusal's own, if the market's state gives one.
pub fn message(request: &Request, refusal: Refusal, market: &MarketView) -> Option<String> {
    let message = match (refusal, request) {
        (Refusal::InvalidResult, Request::Settle { result, .. } | Request::Resettle { result, .. }) => {
            if market.definition.has_lines() {
                return Some("A handicap or goal-line market is settled with a score, such as 2-1, or with whole lines as a score gives them.".into());
            }
            if matches!(result, MarketResult::Score(_)) {
                return Some("Only a handicap or goal-line market takes a score; name this market's winners.".into());
            }
            let about_order = "An order names runners of the market, each once, and at least its winners. Only its \
                               last position may be empty.";
            let is_order = matches!(result, MarketResult::FinishingOrder(_));
            return removed_runner(result, market).or(is_order.then(|| about_order.into()));
        }
        _ if market.finalised => "The market is final; its state and its result can no longer change.",
        (Refusal::WrongState, Request::Settle { .. }) if market.summary.status == MarketStatus::Inactive => {
            "The market has never been open; open it first, or void it."
        }
        (Refusal::WrongState, Request::Settle { .. }) if market.result.is_some() => {
            "The market is already settled; resettle it to change or void its result."
        }
        (Refusal::WrongState, Request::Resettle { .. } | Request::Finalise { .. }) if market.result.is_none() => {
            "The market has no result yet; settle it first."
        }
        (Refusal::WrongState, Request::OpenMarket { .. }) => {
            "The market's start passed while it was not open. Move its start or, if it is suspended, turn it in-play."
        }
        (Refusal::WrongState, Request::SetDelayRules { .. }) => {
            "The market is in play, so `firm` can no longer change."
        }
        _ => return None,
    };
    Some(message.into())
}

fn removed_runner(result: &MarketResult, market: &MarketView) -> Option<String> {
    let ids = match result {
        MarketResult::Fractions(fractions) => fractions.iter().map(|(id, _)| *id).collect(),
        MarketResult::FinishingOrder(order) => order.concat(),
        MarketResult::Void | MarketResult::Score(_) => return None,
    };
    let mut removed = market.runners.iter().filter(|runner| runner.removed.is_some());
    let named = removed.find(|runner| ids.contains(&runner.runner))?;
    Some(format!("Runner {} ({}) was removed from the market; leave it out of the result.", named.runner, named.name))
}
