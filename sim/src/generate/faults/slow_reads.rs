//! Disks that take seconds for a read, most of all when a peer comes back and may need a snapshot. A plan's snapshots
//! are a few kilobytes: so they take as long as real ones do on a disk that is well.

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
