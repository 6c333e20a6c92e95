//! Concurrent requests under one reference, with equal or different content, as from a double click or a bot with two
//! connections. There must be one effect, and one answer per content, whichever arrives first. References that differ
//! only in case are distinct and have two effects.

use stakehold_actors::{
    api::Request,
    domain::types::{Minor, Reference},
};

use crate::{
    generate::profile::Profile,
    plan::{self, PlannedCall, Step, What},
    rng::Rng,
};

/// About so many calls at most, in a plan.
const MOST: u64 = 24;
/// Of a thousand calls that may have an echo, those that have one, if that is not too many.
const SHARE: u64 = 80;
/// It comes within so many microseconds.
const SOON_US: u64 = 4_000;
/// In a miniature run, this time after a settlement spans its sealing and filing.
const FILING_US: u64 = 800_000;

/// The echoes of what is to be asked.
pub fn steps(profile: &Profile, planned: &[Step], rng: &mut Rng) -> Vec<Step> {
    let mut id = plan::last_call(planned);
    let echoing = |call: &PlannedCall| {
        matches!(call.request, Request::Place { .. } | Request::Deposit { .. } | Request::Withdraw { .. })
    };
    let calls = plan::calls(planned).filter(|(_, call)| echoing(call));
    // All over the day: most of what goes wrong does so later.
    let share = SHARE.min(MOST * 1_000 / calls.clone().count().max(1) as u64);
    let mut steps = Vec::new();
    for (at, call) in calls {
        if rng.below(1_000) >= share {
            continue;
        }
        let Some(mut request) = echo(&call.request, rng) else { continue };
        id += 1;
        if id.is_multiple_of(4) {
            shout(&mut request);
        }
        let node = if rng.percent(50) { call.node } else { 1 + rng.below(u64::from(profile.nodes)) as u16 };
        let call = PlannedCall { id, node, request, ..call.clone() };
        steps.push(Step { at: at + rng.below(SOON_US), what: What::Call(call) });
    }
    steps
}

/// Repeats bets before, while and after their market is filed.
pub fn around_filing(profile: &Profile, planned: &[Step], rng: &mut Rng) -> Vec<Step> {
    let mut steps = Vec::new();
    let mut id = plan::last_call(planned);
    for (settled, call) in plan::calls(planned) {
        let Request::Settle { market, .. } = call.request else { continue };
        let bets =
            plan::calls(planned).filter(|(at, bet)| *at < settled && bet.request.spec().delayed_in() == Some(market));
        for (_, bet) in bets.step_by(3).take(MOST as usize) {
            let at = settled + rng.below(FILING_US);
            let Some(request) = echo(&bet.request, rng).filter(|_| at < profile.until_ms * 1_000) else { continue };
            id += 1;
            steps.push(Step { at, what: What::Call(PlannedCall { id, request, ..bet.clone() }) });
        }
    }
    steps
}

/// The same again, or something else under the same reference.
fn echo(request: &Request, rng: &mut Rng) -> Option<Request> {
    let mut request = request.clone();
    if rng.percent(60) {
        match &mut request {
            Request::Place { orders, .. } => {
                let first = orders.first_mut()?;
                first.size = more(first.size)?;
            }
            Request::Deposit { amount, .. } | Request::Withdraw { amount, .. } => *amount = more(*amount)?,
            _ => {}
        }
    }
    Some(request)
}

/// The same reference in capitals.
fn shout(request: &mut Request) {
    if let Request::Place { reference, .. } | Request::Deposit { reference, .. } | Request::Withdraw { reference, .. } =
        request
        && let Ok(loud) = Reference::new(&reference.as_str().to_ascii_uppercase())
    {
        *reference = loud;
    }
}

fn more(amount: Minor) -> Option<Minor> {
    amount.0.checked_add(1).map(Minor)
}
