//! Market makers that send batches of up to the maximum size, which fill several entries and a stream. In flight or
//! soon after, a batch is retried through another node or cancelled.

use stakehold_actors::{
    api::{CancelOrder, NewOrder, Request, WhichOrder},
    domain::types::{AccountId, MarketId, Minor, Reference},
};
use stakehold_common::protocol::bounds::ORDERS_MAX;

use crate::{
    generate::profile::Profile,
    plan::{self, PlannedCall, Step, What},
    rng::Rng,
};

const RUNGS: [usize; 3] = [20, 60, ORDERS_MAX];
/// A ladder's sequel comes within so many microseconds: with it, while it is funded, or in or after a bet delay.
const WITHIN_US: [u64; 3] = [2_000, 100_000, 3_000_000];

/// The day's ladders, each beside a bet that is planned.
pub fn steps(profile: &Profile, planned: &[Step], rng: &mut Rng) -> Vec<Step> {
    let bets: Vec<Bet<'_>> = plan::calls(planned).filter_map(Bet::of).collect();
    let (mut id, mut steps) = (plan::last_call(planned), Vec::new());
    for nth in 0..profile.ladders.min(bets.len()) {
        let &Bet { at, call, account, market, orders } = rng.pick(&bets);
        // What everybody bets there, so that rungs hedge and cross each other; or much of the same.
        let all: Vec<NewOrder> =
            bets.iter().filter(|bet| bet.market == market).flat_map(|bet| bet.orders).cloned().collect();
        let models = if rng.percent(60) { &all } else { orders };
        let rungs = *rng.pick(&RUNGS);
        let orders = (0..rungs).map(|_| rng.pick(models).clone()).collect();
        let reference = Reference::new(&format!("ladder-{nth}")).expect("short and visible");
        let ladder = Request::Place { account, market, reference: reference.clone(), orders };
        let sequel = match rng.below(4) {
            0 => ladder.clone(),
            1 => Request::CancelAll { account, market: rng.percent(50).then_some(market) },
            _ => {
                let reduction = rng.percent(30).then_some(Minor(100));
                let cancel = |rung| CancelOrder { which: WhichOrder::Reference(reference.clone(), rung), reduction };
                Request::Cancel { account, market, orders: (0..rungs as u16).map(cancel).collect() }
            }
        };
        let within = *rng.pick(&WITHIN_US);
        for (at, request) in [(at, ladder), (at + rng.below(within), sequel)] {
            id += 1;
            let node = 1 + rng.below(u64::from(profile.nodes)) as u16;
            steps.push(Step { at, what: What::Call(PlannedCall { id, node, request, ..*call }) });
        }
    }
    steps.retain(|step| step.at < profile.until_ms * 1_000);
    steps
}

/// A planned call that places orders.
struct Bet<'a> {
    at: u64,
    call: &'a PlannedCall,
    account: AccountId,
    market: MarketId,
    orders: &'a [NewOrder],
}

impl<'a> Bet<'a> {
    fn of((at, call): (u64, &'a PlannedCall)) -> Option<Self> {
        let Request::Place { account, market, ref orders, .. } = call.request else { return None };
        (!orders.is_empty()).then_some(Self { at, call, account, market, orders })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::generate::{self, Scenario, Wish};

    #[test]
    fn the_widest_calls_that_a_node_takes_are_placed_and_cancelled() {
        let (mut placed, mut cancelled) = (0, 0);
        for seed in 1..=5 {
            let plan = generate::plan(Scenario::named("ladders").expect("it is one"), seed, &Wish::default());
            for (_, call) in plan.calls() {
                match &call.request {
                    Request::Place { orders, .. } => placed = placed.max(orders.len()),
                    Request::Cancel { orders, .. } => cancelled = cancelled.max(orders.len()),
                    _ => {}
                }
            }
        }
        assert_eq!((placed, cancelled), (ORDERS_MAX, ORDERS_MAX));
    }
}
