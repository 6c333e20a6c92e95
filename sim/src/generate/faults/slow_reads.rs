//! Disk reads that take seconds, especially when a returning peer may need a snapshot. Simulated snapshots have only a
//! few kilobytes, so this makes them take as long as real ones on a healthy disk.

use crate::{
    generate::profile::Profile,
    plan::{Fault, Step, What},
    rng::Rng,
};

const READ_MS: [u64; 4] = [100, 500, 1_500, 3_000];

/// Slow reads on a day with these `steps`.
pub fn steps(profile: &Profile, steps: &[Step], rng: &mut Rng) -> Vec<Step> {
    let returns = steps.iter().filter(|step| matches!(&step.what, What::Fault(fault) if fault.starts_a_node()));
    let mut slow = Vec::new();
    for at in returns.map(|step| step.at).chain([rng.below(profile.until_ms * 1_000)]) {
        for node in 1..=profile.nodes {
            slow.push(Step { at, what: What::Fault(Fault::SlowReads { node, read_ms: *rng.pick(&READ_MS) }) });
        }
    }
    slow
}
