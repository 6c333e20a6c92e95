//! Clients that poll one node throughout the run, like dashboards, probes and reconciliation jobs. Without them,
//! requests that span all cells or nodes would rarely be in flight during a fault.

use super::herds::of_the_whole;
use crate::{
    generate::profile::Profile,
    plan::{self, PlannedCall, Step, What},
    rng::Rng,
};

/// So many in a plan.
const POLLERS: usize = 3;
/// One asks so often, in milliseconds, whether he has had his answer or not.
const EVERY_MS: [u64; 3] = [100, 250, 600];
/// He waits so long, in milliseconds: less than most faults last, or longer than any.
const PATIENCE_MS: [u64; 2] = [1_000, 10_000];

/// Their calls, from the first of the others to the last.
pub fn steps(profile: &Profile, planned: &[Step], rng: &mut Rng) -> Vec<Step> {
    let times = || plan::calls(planned).map(|(at, _)| at);
    let Some((first, last)) = times().min().zip(times().max()) else { return Vec::new() };
    let mut id = plan::last_call(planned);
    let mut steps = Vec::new();
    for _ in 0..POLLERS {
        let request = of_the_whole(profile, rng);
        let client = rng.below(u64::from(profile.clients)) as u16;
        let node = 1 + rng.below(u64::from(profile.nodes)) as u16;
        let patience_ms = profile.tuning.stretched(*rng.pick(&PATIENCE_MS));
        let every_us = profile.tuning.stretched(*rng.pick(&EVERY_MS)) * 1_000;
        for at in (first + rng.below(every_us)..last).step_by(every_us as usize) {
            id += 1;
            let call = PlannedCall { id, client, node, operator: true, patience_ms, request: request.clone() };
            steps.push(Step { at, what: What::Call(call) });
        }
    }
    steps
}
