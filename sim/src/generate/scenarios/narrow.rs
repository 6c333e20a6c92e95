//! Scenarios with small limits, in which a light load reaches code that normally needs a heavy one.

use std::num::NonZeroU32;

use super::swarm;
use crate::{
    generate::{Profile, Promise},
    plan::Pipes,
    rng::Rng,
};

pub(super) fn narrow_pipes(rng: &mut Rng) -> Profile {
    let mut profile = Profile { short_handed: 0, ..swarm(rng) };
    let pipes = Pipes {
        max_in_flight: *rng.pick(&[4, 16]),
        gather: *rng.pick(&[1, 2]),
        max_round: *rng.pick(&[4, 16]),
        max_run: *rng.pick(&[2, 8]),
        max_runs: *rng.pick(&[1, 4]),
        max_pending: *rng.pick(&[32, 128]),
        effects_kept: *rng.pick(&[1, 4, 64]),
    };
    // Two round trips long, as a real node's. A queue that takes longer than clients wait is kept full by their
    // retries.
    profile.tuning.max_queue = 2 * pipes.max_in_flight * pipes.max_round;
    profile.tuning.pipes = Some(pipes);
    profile
}

pub(super) fn miniature(rng: &mut Rng) -> Profile {
    let mut profile = Profile { short_handed: 0, ..swarm(rng) };
    profile.tuning.miniature = true;
    profile
}

pub(super) fn thin_links(rng: &mut Rng) -> Profile {
    let mut profile = Profile { nodes: *rng.pick(&[3, 3, 5]), until_ms: 40_000, rate: 100, surge: 1, ..swarm(rng) };
    (profile.cells, profile.herding, profile.polling) = (profile.cells.min(8), 0, 0);
    profile.no_surprises();
    if rng.percent(50) {
        profile.nothing_else_is_wrong();
    }
    profile.faults.retain(|kind| !kind.destroys());
    // He is sent snapshots, or all that he has missed.
    (profile.tuning.snapshot_every, profile.tuning.keep_log) = (200, *rng.pick(&[100, 10_000]));
    (profile.tuning.segment_bytes, profile.tuning.snapshot_chunk) =
        (4 << 20, *rng.pick(&[2 << 10, 16 << 10, 64 << 10]));
    profile.net.kb_per_s = NonZeroU32::new(*rng.pick(&[25, 40, 100]));
    Profile { promise: Some(Promise::Latecomer), ..profile }
}
