//! An operator keeps changing a market's bet delay, up to the maximum, while clients retry, reprice or cancel orders at
//! any stage (the `second-thoughts` scenario). Some runs add brief suspensions.

use stakehold_actors::{
    api::{CancelOrder, Request, WhichOrder},
    domain::{
        market::BET_DELAY_MAX_S,
        types::{AccountId, MarketId, OrderId, Reference, Side},
    },
};

use super::rushes::{definition, order};
use crate::{
    generate::profile::Profile,
    plan::{self, Fault, PlannedCall, Step, What},
    rng::Rng,
};

const BEGINS_MS: u64 = 2_000;
const CROWD_MS: u64 = 100;
const DELAYS_S: [u16; 7] = [0, 0, 1, 1, 3, 15, BET_DELAY_MAX_S];
/// A bet delay stays for up to so many milliseconds.
const STAYS_MS: u64 = 10_000;
/// So often in a day the market is suspended, or somebody has all cancelled.
const INTERRUPTIONS: u32 = 30;
const SUSPENDED_MS: u64 = 300;
/// Between a cancel-all and the next bet.
const ANEW_MS: u64 = 200;
/// A second thought comes within so many milliseconds.
const WITHIN_MS: [u64; 4] = [100, 1_000, 5_000, 30_000];

/// A market of its own, and all that is asked of it.
pub fn steps(profile: &Profile, planned: &[Step], rng: &mut Rng) -> Vec<Step> {
    if profile.waverers == 0 || profile.until_ms <= BEGINS_MS {
        return Vec::new();
    }
    let mut script = Script { profile, last_call: plan::last_call(planned), steps: Vec::new() };
    let created = Request::CreateMarket { definition: Box::new(definition()), reference: reference("market", 0) };
    let market = MarketId(script.call(700, true, created, rng).id);
    script.call(900, true, Request::OpenMarket { market }, rng);
    // Not every day: in play a new leader leaves a tombstone for any cancel, for as long as such a day lasts.
    let mut at = if rng.percent(70) { BEGINS_MS } else { profile.until_ms };
    while at < profile.until_ms {
        script.call(at, true, Request::TurnInPlay { market, bet_delay_s: *rng.pick(&DELAYS_S) }, rng);
        at += 1 + rng.below(STAYS_MS);
    }
    let soon = |rng: &mut Rng| {
        let within = *rng.pick(&WITHIN_MS);
        rng.below(within)
    };
    let day_ms = profile.until_ms - BEGINS_MS;
    // All day, or from one wallet and all at once: then what is funded waits in a full outbox.
    let crowd = (BEGINS_MS + rng.below(day_ms), CROWD_MS, 1);
    let (from_ms, within_ms, bettors) = if rng.percent(35) { crowd } else { (BEGINS_MS, day_ms, profile.accounts) };
    for nth in 0..profile.waverers {
        let (mut at, account) = (from_ms + rng.below(within_ms), AccountId(1 + rng.below(bettors)));
        let (side, rungs) = (*rng.pick(&[Side::Back, Side::Lay]), *rng.pick(&[1, 1, 3]));
        let (mut name, orders) = (reference("bet", nth), (0..rungs).map(|rung| order(side, rung)).collect());
        let mut wish = Request::Place { account, market, reference: name.clone(), orders };
        let placed = OrderId(script.call(at, false, wish.clone(), rng).id);
        if rng.percent(20) {
            (at, name) = (at + soon(rng), reference("price", nth));
            wish = Request::Replace { account, market, order: placed, price: 300, reference: name.clone() };
            script.call(at, false, wish.clone(), rng);
        }
        if rng.percent(40) {
            script.call(at + soon(rng), false, wish, rng);
        }
        if rng.percent(70) {
            let cancel = |rung| CancelOrder { which: WhichOrder::Reference(name.clone(), rung), reduction: None };
            let orders = (0..rungs).map(cancel).collect();
            script.call(at + soon(rng), false, Request::Cancel { account, market, orders }, rng);
        }
    }
    script.interrupt(market, bettors, rng);
    script.bet_at_sleepers(planned, market, bettors, rng);
    script.steps.retain(|step| step.at < profile.until_ms * 1_000);
    script.steps
}

/// The calls so far.
struct Script<'a> {
    profile: &'a Profile,
    last_call: u64,
    steps: Vec<Step>,
}

impl Script<'_> {
    fn call(&mut self, ms: u64, operator: bool, request: Request, rng: &mut Rng) -> &mut PlannedCall {
        self.last_call += 1;
        let step = self.steps.push_mut(self.profile.operators_call(self.last_call, ms, request, rng));
        let What::Call(call) = &mut step.what else { unreachable!("it was made as a call") };
        // Only bettors go away for good.
        call.operator = operator;
        call
    }

    /// Suspends the market and has all cancelled. Not every day: hardly an order gets to the end of a long delay then.
    fn interrupt(&mut self, market: MarketId, bettors: u64, rng: &mut Rng) {
        for _ in 0..*rng.pick(&[0, INTERRUPTIONS]) {
            let at = BEGINS_MS + rng.below(self.profile.until_ms - BEGINS_MS);
            let account = AccountId(1 + rng.below(bettors));
            if rng.percent(20) {
                self.call(at, true, Request::SuspendMarket { market }, rng);
                self.call(at + SUSPENDED_MS, true, Request::OpenMarket { market }, rng);
            } else {
                self.call(at, false, Request::CancelAll { account, market: rng.percent(50).then_some(market) }, rng);
            }
        }
    }

    /// Has all cancelled while a node is paused, and bets anew at that one: it may wake and think that it still leads.
    fn bet_at_sleepers(&mut self, planned: &[Step], market: MarketId, bettors: u64, rng: &mut Rng) {
        for step in planned.iter().filter(|step| step.at > BEGINS_MS * 1_000) {
            let What::Fault(Fault::Resume { node }) = step.what else { continue };
            let (at, account) = (step.at / 1_000, AccountId(1 + rng.below(bettors)));
            let nth = self.call(at - ANEW_MS, false, Request::CancelAll { account, market: Some(market) }, rng).id;
            let (reference, orders) = (reference("anew", nth), vec![order(Side::Back, 0)]);
            self.call(at - 1, false, Request::Place { account, market, reference, orders }, rng).node = node;
        }
    }
}

fn reference(what: &str, nth: u64) -> Reference {
    Reference::new(&format!("wavering-{what}-{nth}")).expect("short and visible")
}
