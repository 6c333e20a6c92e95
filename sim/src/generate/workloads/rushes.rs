//! A surge of orders on an in-play market, as after a goal. In some runs the orders are placed and reduced in batches.

use stakehold_actors::{
    api::{CancelOrder, NewOrder, Request, WhichOrder},
    domain::types::{
        AccountId, EventId, MarketDefinition, MarketId, Minor, Persistence, Reference, RunnerDefinition, RunnerId, Side,
    },
};

use crate::{
    books::CONGESTED_AT,
    generate::profile::Profile,
    plan::{self, Step},
    rng::Rng,
};

/// By then everybody has to be served.
const BEGINS_MS: u64 = 4_000;
/// Orders in a flood, for each call that a cell has room for: half as many again as may be in a bet delay.
const ORDERS_PER_PLACE: u64 = 12;
/// Orders in a burst: several times what an outbox takes, and no more than one stream carries while clients wait.
const BURST_ORDERS: u64 = 4 * CONGESTED_AT as u64;
const BURST_MS: u64 = 100;
const STAKE: Minor = Minor(100);

/// Where a rush finds too little room.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rush {
    /// At the door: within one bet delay come more orders than may wait it out. Only for cells with little room.
    Flood,
    /// Half way: all are taken in, and set out at the same moment.
    Burst,
}

/// A market of its own, which nobody suspends, and the rush on it.
pub fn steps(rush: Rush, profile: &Profile, planned: &[Step], rng: &mut Rng) -> Vec<Step> {
    let (mut id, mut steps) = (plan::last_call(planned), Vec::new());
    let mut call = |ms: u64, request, rng: &mut Rng| {
        id += 1;
        steps.push(profile.operators_call(id, ms, request, rng));
        id
    };
    let created = Request::CreateMarket { definition: Box::new(definition()), reference: reference(0) };
    let market = MarketId(call(700, created, rng));
    let bet_delay_s = *rng.pick(&[1, 3, 5]);
    call(900, Request::OpenMarket { market }, rng);
    call(2_000, Request::TurnInPlay { market, bet_delay_s }, rng);

    let delay_ms = u64::from(bet_delay_s) * 1_000;
    let rungs = *rng.pick(&[1, 3, 8]);
    let (orders, within_ms) = match rush {
        Rush::Flood => (ORDERS_PER_PLACE * profile.tuning.calls_per_cell as u64, *rng.pick(&[delay_ms / 10, delay_ms])),
        Rush::Burst => (BURST_ORDERS, BURST_MS),
    };
    let bettors = *rng.pick(&[1, profile.accounts]);
    for nth in 1..=orders / u64::from(rungs) {
        let (at, account) = (BEGINS_MS + rng.below(within_ms), AccountId(1 + rng.below(bettors)));
        let side = *rng.pick(&[Side::Back, Side::Lay]);
        let orders = (0..rungs).map(|rung| order(side, rung)).collect();
        call(at, Request::Place { account, market, reference: reference(nth), orders }, rng);
        if rng.percent(25) {
            let less =
                |rung| CancelOrder { which: WhichOrder::Reference(reference(nth), rung), reduction: Some(STAKE) };
            let orders = (0..rungs).map(less).collect();
            call(at + delay_ms + 300, Request::Cancel { account, market, orders }, rng);
        }
    }
    steps.retain(|step| step.at < profile.until_ms * 1_000);
    steps
}

fn reference(nth: u64) -> Reference {
    Reference::new(&format!("rush-{nth}")).expect("short and visible")
}

pub(super) fn definition() -> MarketDefinition {
    MarketDefinition {
        event: EventId(99),
        event_name: "final".into(),
        name: "next goal".into(),
        market_type: "WIN".into(),
        runners: (1..=2).map(|n| RunnerDefinition { id: RunnerId(n), name: format!("team {n}") }).collect(),
        winners: 1,
        complete: true,
        bet_delay_s: 0,
        min_stake: STAKE,
        max_stake: Minor::MAX_AMOUNT,
        commission_bp: 500,
        start: None,
        market_cap: None,
        event_cap: None,
    }
}

pub(super) fn order(side: Side, rung: u16) -> NewOrder {
    NewOrder {
        runner: RunnerId(1),
        side,
        price: 190 + u32::from(rung),
        size: STAKE + STAKE,
        persistence: Persistence::Lapse,
        fill_or_kill: false,
        min_fill: None,
        post_only: false,
    }
}
