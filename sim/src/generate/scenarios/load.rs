//! Scenarios with high load.

use stakehold_actors::shell::Limits;

use super::swarm;
use crate::{
    generate::{Profile, Rush, Upgrade},
    rng::Rng,
};

pub(super) fn overload(rng: &mut Rng) -> Profile {
    let mut profile = Profile { rate: 100, surge: 20, until_ms: 10_000, ..swarm(rng) };
    profile.no_surprises();
    profile.nothing_else_is_wrong();
    profile.upgrade = Some(Upgrade::Over);
    profile.make_room_for(*rng.pick(&[32, 64, 128, 256]));
    profile
}

pub(super) fn in_play_rush(rng: &mut Rng) -> Profile {
    let mut profile = Profile { rush: Some(Rush::Flood), rate: 30, surge: 1, until_ms: 15_000, ..overload(rng) };
    profile.make_room_for(*rng.pick(&[32, 64]));
    profile
}

pub(super) fn in_play_burst(rng: &mut Rng) -> Profile {
    let mut profile = if rng.percent(70) { overload(rng) } else { Profile { short_handed: 0, ..swarm(rng) } };
    (profile.tuning.calls_per_cell, profile.tuning.max_queue) = (4_096, *rng.pick(&[64, 8_192]));
    Profile { rush: Some(Rush::Burst), rate: 30, surge: 1, until_ms: 15_000, ..profile }
}

pub(super) fn little_room(rng: &mut Rng) -> Profile {
    let mut profile = Profile { rate: 50, surge: 20, until_ms: 12_000, short_handed: 0, ..swarm(rng) };
    profile.make_room_for(*rng.pick(&[32, 64]));
    if rng.percent(50) { Profile { rush: Some(Rush::Flood), surge: 1, ..profile } } else { profile }
}

pub(super) fn ladders(rng: &mut Rng) -> Profile {
    let mut profile = if rng.percent(40) { overload(rng) } else { swarm(rng) };
    // As on a real node, there is room for several of them.
    profile.make_room_for(Limits::default().calls_per_cell);
    // In older formats a ladder may take a commit or two for each order.
    profile.upgrade = Some(Upgrade::Over);
    Profile { ladders: 8, rate: 20, surge: 1, until_ms: 12_000, ..profile }
}

pub(super) fn all_in(rng: &mut Rng) -> Profile {
    Profile { ladders: 0, bookmakers: 12, ..ladders(rng) }
}

pub(super) fn second_thoughts(rng: &mut Rng) -> Profile {
    let profile = if rng.percent(25) { overload(rng) } else { swarm(rng) };
    // Some things are forgotten only where a cell has had the same leader for long.
    let fault_rate = profile.fault_rate / *rng.pick(&[1, 5]);
    Profile { waverers: 400, hanging_up: 60, fault_rate, rate: 10, surge: 1, until_ms: 40_000, ..profile }
}
