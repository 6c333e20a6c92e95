//! Crashes during start-up: while a node founds its cells, replays its log or rejoins after data loss. Start-up takes
//! tens of milliseconds, so randomly timed faults rarely hit it.

use crate::{
    generate::profile::Profile,
    plan::{Fault, Step, What},
    rng::Rng,
};

/// A node lives for up to one of these, in virtual microseconds: it reads its disk, meets its peers, catches up.
const LIVES_US: [u64; 3] = [20_000, 100_000, 600_000];
/// It is down for up to so long.
const DOWN_US: u64 = 50_000;
const IN_A_ROW: u64 = 4;

/// Deaths after each start that is among `steps`, and after the very first.
pub fn steps(profile: &Profile, steps: &[Step], rng: &mut Rng) -> Vec<Step> {
    let any = |rng: &mut Rng| 1 + rng.below(u64::from(profile.nodes)) as u16;
    let starts = steps.iter().filter_map(|step| match step.what {
        What::Fault(Fault::Start { node } | Fault::Wipe { node } | Fault::NewDisk { node }) => Some((step.at, node)),
        _ => None,
    });
    // A cluster survives the loss of a disk only once it stands.
    let first = profile.faults.iter().all(|kind| !kind.destroys()).then(|| (0, any(rng)));
    let mut deaths = Vec::new();
    for (mut at, started) in first.into_iter().chain(starts) {
        for _ in 0..=rng.below(IN_A_ROW) {
            // Or the one that it learns from.
            let node = if rng.percent(60) { started } else { any(rng) };
            let death = if rng.percent(50) { Fault::Kill { node } } else { Fault::PowerLoss { node } };
            for (within_us, fault) in [(*rng.pick(&LIVES_US), death), (DOWN_US, Fault::Start { node })] {
                at += 1_000 + rng.below(within_us);
                deaths.push(Step { at, what: What::Fault(fault) });
            }
        }
    }
    deaths
}
