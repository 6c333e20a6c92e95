//! Schedules disk corruption on all running nodes throughout the run, especially when a returning peer may need a
//! snapshot.

use crate::{
    generate::profile::Profile,
    plan::{Fault, Step, What},
    rng::Rng,
};

/// Nodes read their disks back after one of these: damage is found at once, or met by whoever needs the file.
pub const SCRUB_MS: [u64; 3] = [500, 2_000, 8_000];
/// Something rots so often, on average.
const EVERY_MS: u64 = 2_000;

/// Decay on a day with these `steps`.
pub fn steps(profile: &Profile, steps: &[Step], rng: &mut Rng) -> Vec<Step> {
    let until = profile.until_ms * 1_000;
    let mut hits = Vec::new();
    for _ in 0..profile.until_ms / EVERY_MS {
        hits.push((rng.below(until), 1 + rng.below(u64::from(profile.nodes)) as u16, rng.percent(30)));
    }
    let comes_back = |step: &&Step| matches!(&step.what, What::Fault(fault) if fault.starts_a_node());
    for node in 1..=profile.nodes {
        hits.extend(steps.iter().filter(comes_back).map(|step| (step.at, node, true)));
        // Earlier damage may go by itself, with a file that is replaced anyway.
        hits.push((until.saturating_sub(20_000), node, rng.percent(30)));
    }
    let destroys_nothing = !steps.iter().any(|step| matches!(&step.what, What::Fault(fault) if fault.destroys()));
    let step = |(at, node, snapshots)| {
        let place = rng.draw();
        let cached = (place >> 33).is_multiple_of(4);
        Step { at, what: What::Fault(Fault::Decay { node, snapshots, place, cached }) }
    };
    let mut steps: Vec<Step> = hits.iter().copied().map(step).collect();
    let histories = |(at, node, _)| Step { at, what: What::Fault(Fault::DecayHistories { node, place: rng.draw() }) };
    steps.extend(hits.into_iter().map(histories));
    if destroys_nothing && rng.percent(50) {
        // Late, when there are many.
        let (at, node) = (until - rng.below(until / 4 + 1), 1 + rng.below(u64::from(profile.nodes)) as u16);
        steps.push(Step { at, what: What::Fault(Fault::DecayOtherHistories { node, place: rng.draw() }) });
    }
    steps
}
