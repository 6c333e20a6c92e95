//! Bookmakers that quote a whole field at once, with just enough money for the worst case, or less. Only one runner
//! wins, so the orders need far less margin together than the sum of their separate fundings.

use stakehold_actors::{
    api::{NewOrder, Request},
    domain::types::{AccountId, EventId, MarketDefinition, MarketId, Minor, Reference, RunnerId, Side},
};
use stakehold_common::protocol::bounds::ORDERS_MAX;

use crate::{
    generate::profile::Profile,
    plan::{self, Step},
    rng::Rng,
};

/// Far from those of the day's other accounts.
const FIRST_ACCOUNT: u64 = 6_000_000;
/// They quote between these two moments, in milliseconds.
const QUOTES_MS: (u64, u64) = (4_000, 10_000);
const ORDERS: [usize; 6] = [3, 5, 8, 20, 60, ORDERS_MAX];

/// A market of their own, their accounts, and their orders.
pub fn steps(profile: &Profile, planned: &[Step], rng: &mut Rng) -> Vec<Step> {
    if profile.bookmakers == 0 {
        return Vec::new();
    }
    let (mut id, mut steps) = (plan::last_call(planned), Vec::new());
    let mut call = |ms: u64, request, rng: &mut Rng| {
        id += 1;
        steps.push(profile.operators_call(id, ms, request, rng));
        id
    };
    let runners = *rng.pick(&[2, 3, 8, 40]);
    let definition = MarketDefinition::win(EventId(98), "derby", (1..=runners).map(|n| (n, format!("horse {n}"))));
    let created = Request::CreateMarket { definition: Box::new(definition), reference: reference("derby") };
    let market = MarketId(call(700, created, rng));
    call(900, Request::OpenMarket { market }, rng);

    for account in (FIRST_ACCOUNT..FIRST_ACCOUNT + profile.bookmakers).map(AccountId) {
        let orders = quotes(runners, rng);
        let enough = worst_case(runners, &orders);
        let means = Minor(*rng.pick(&[enough, enough, enough + enough / 10, enough - 1, enough / 2]));
        call(700, Request::CreateAccount { account, name: "bookmaker".into() }, rng);
        let is_capped = rng.percent(25);
        if is_capped {
            call(2_000, Request::SetAccountCap { account, cap: Some(means), reference: reference("cap") }, rng);
        }
        let amount = if is_capped { means + means } else { means };
        call(2_000, Request::Deposit { account, amount, reference: reference("all") }, rng);

        let (begins, within_ms) = (QUOTES_MS.0 + rng.below(QUOTES_MS.1 - QUOTES_MS.0), *rng.pick(&[1, 30, 300]));
        for (nth, orders) in orders.chunks(orders.len().div_ceil(*rng.pick(&[1, 1, 3, 8]))).enumerate() {
            let (reference, orders) = (reference(&format!("quote-{nth}")), orders.to_vec());
            call(begins + rng.below(within_ms), Request::Place { account, market, reference, orders }, rng);
        }
    }
    steps.retain(|step| step.at < profile.until_ms * 1_000);
    steps
}

fn reference(text: &str) -> Reference {
    Reference::new(text).expect("short and visible")
}

/// Lays at evens, which risk their size, and backs above that: none matches another.
fn quotes(runners: u64, rng: &mut Rng) -> Vec<NewOrder> {
    let (count, lays) = (*rng.pick(&ORDERS), *rng.pick(&[100, 100, 70, 0]));
    let quote = |_| {
        let (side, price) = if rng.percent(lays) { (Side::Lay, 200) } else { (Side::Back, 300) };
        NewOrder::plain(RunnerId(1 + rng.below(runners)), side, price, Minor(rng.between(100, 5_000)))
    };
    let mut orders: Vec<NewOrder> = (0..count).map(quote).collect();
    // As from the favourite to the outsider: each needs a little more than the one before.
    if rng.percent(40) {
        orders.sort_by_key(|order| order.size);
    }
    orders
}

fn worst_case(runners: u64, orders: &[NewOrder]) -> i64 {
    let loss = |winner| {
        let lost = orders.iter().filter(|order| (order.runner == RunnerId(winner)) == (order.side == Side::Lay));
        lost.map(|order| order.size.0).sum::<i64>()
    };
    (1..=runners).map(loss).max().expect("a market has runners")
}
