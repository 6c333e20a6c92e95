//! Days on which little goes through at once, so that what otherwise takes a great load happens under a small one.

use super::swarm;
use crate::{generate::Profile, plan::Pipes, rng::Rng};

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
