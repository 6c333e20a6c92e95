//! Scenarios with network faults.

use super::{quiet_day, short_handed, swarm};
use crate::{
    generate::{Kind, Profile, Promise},
    plan::Net,
    rng::Rng,
};

pub(super) fn bad_network(rng: &mut Rng) -> Profile {
    Profile {
        nodes: *rng.pick(&[3, 5]),
        rate: 40,
        until_ms: 62_000,
        net: Net { lost: 50, ..Net::clean(2_000, 20_000) },
        faults: vec![Kind::Slow, Kind::Cut, Kind::CutOneWay, Kind::Clog, Kind::Flap, Kind::Reset, Kind::Clients],
        fault_rate: 60,
        seldom: 2,
        repeats: 15,
        patience_ms: 1_000,
        ..quiet_day(rng)
    }
}

pub(super) fn broken_link(rng: &mut Rng) -> Profile {
    Profile { broken_links: 100, until_ms: 30_000, ..short_handed(rng) }
}

pub(super) fn torn_network(rng: &mut Rng) -> Profile {
    let mut profile = Profile { nodes: *rng.pick(&[4, 5, 5, 7]), until_ms: 30_000, rate: 20, surge: 1, ..swarm(rng) };
    profile.no_surprises();
    profile.nothing_else_is_wrong();
    profile.tuning.replicas = (profile.nodes >= 5 && rng.percent(50)).then_some(5);
    Profile { promise: Some(Promise::TornNetwork), cells: profile.cells.min(4), ..profile }
}

pub(super) fn disorder(rng: &mut Rng) -> Profile {
    let mut profile = swarm(rng);
    (profile.net.duplicated, profile.net.reordered) = *rng.pick(&[(300, 0), (0, 100), (20, 20), (100, 100)]);
    profile
}
