//! Passes a cell's decisions on funded orders to the market actors that wait for them.

use super::{
    market::{MarketActor, MarketMessage, OrderDecision},
    order::Decision,
    supervisor::ActorPool,
};
use crate::domain::{command::Effect, types::MarketId};

/// Sends one message for each run of decisions in the same market.
pub fn notify(markets: &ActorPool<MarketId, MarketActor>, mut effects: &[Effect]) {
    while let Some(market) = effects.iter().find_map(market_of) {
        let count = effects.iter().take_while(|effect| market_of(effect).is_none_or(|other| other == market)).count();
        let (run, rest) = effects.split_at(count);
        markets.notify(&market, || MarketMessage::Decisions(run.iter().filter_map(decision_of).collect()));
        effects = rest;
    }
}

fn market_of(effect: &Effect) -> Option<MarketId> {
    match effect {
        Effect::OrderDecided { key, .. } | Effect::OrderPending { key, .. } | Effect::OrderDelayed { key, .. } => {
            Some(key.market)
        }
        _ => None,
    }
}

fn decision_of(effect: &Effect) -> Option<OrderDecision> {
    let (key, content, decision) = match effect {
        Effect::OrderDecided { key, content, outcome } => (key, content, Decision::Decided(outcome.clone())),
        Effect::OrderPending { key, content, short, attempt } => {
            (key, content, Decision::Pending { short: *short, attempt: *attempt })
        }
        Effect::OrderDelayed { key, content, due } => (key, content, Decision::Delayed(*due)),
        _ => return None,
    };
    Some(OrderDecision { key: key.clone(), content: *content, decision })
}
