//! The writes of format 11: events, market updates, and orders with references or a market version.

use stakehold_actors::{
    api::Request,
    domain::{
        listing::{catalogue::MarketUpdate, events::Event},
        ordering::order_details::OrderRefs,
        types::{MarketId, Reference},
    },
};
use xxhash_rust::xxh3::xxh3_64;

use crate::{
    cluster::EPOCH_MS,
    generate::profile::Profile,
    plan::{self, Step, What},
    rng::Rng,
};

/// Rewrites a third of the orders, and adds an event record and an update for each market.
pub fn add_to(steps: &mut Vec<Step>, profile: &Profile, rng: &mut Rng) {
    let (mut id, mut added) = (plan::last_call(steps), Vec::new());
    for step in steps.iter_mut() {
        let What::Call(call) = &mut step.what else { continue };
        if let Some(request) = successor(&call.request) {
            call.request = request;
        }
        let Request::CreateMarket { definition, .. } = &call.request else { continue };
        let at_ms = step.at / 1_000 + rng.below(profile.market_ms);
        let [first, second] = [1, 2].map(|nth| Reference::new(&format!("cat{}", id + nth)).expect("short and visible"));
        let start = rng.percent(50).then_some(EPOCH_MS + at_ms + rng.below(profile.market_ms));
        let update = MarketUpdate { name: Some("renamed".into()), start: Some(start), ..MarketUpdate::default() };
        let requests = [
            Request::PutEvent { event: Box::new(Event::named(definition.event, first.as_str())), reference: first },
            Request::UpdateMarket { market: MarketId(call.id), update: Box::new(update), reference: second },
        ];
        for request in requests {
            id += 1;
            added.push(profile.operators_call(id, at_ms, request, rng));
        }
    }
    steps.extend(added);
}

/// Depends only on the request, so that a repeat stays a repeat.
fn successor(request: &Request) -> Option<Request> {
    let mut rng = Rng::new(xxh3_64(request.first_order()?.reference.as_str().as_bytes()));
    // A market that has just opened has version 2.
    let market_version = 2 + rng.below(2);
    match rng.percent(33).then(|| request.clone())? {
        Request::Place { account, market, reference, orders } => {
            let refs = OrderRefs { order_ref: None, strategy_ref: Some(Reference::new("strategy").expect("visible")) };
            let orders = orders.into_iter().map(|order| (order, refs.clone())).collect();
            Some(Request::place(account, market, reference, orders, rng.percent(50).then_some(market_version)))
        }
        Request::Replace { account, market, order, price, reference } => {
            Some(Request::ReplaceWith { account, market, order, price, reference, market_version })
        }
        _ => None,
    }
}
