//! The scenarios in which the members change.

use super::{journal, long_histories, short_logs, swarm};
use crate::{
    generate::{Kind, Profile, Upgrade},
    rng::Rng,
};

pub(super) fn elastic(rng: &mut Rng) -> Profile {
    let mut profile = rng.pick(&[swarm, short_logs, long_histories, journal])(rng);
    profile.faults.extend([Kind::Kill, Kind::PowerLoss, Kind::Cut]);
    if rng.percent(40) {
        profile.faults.retain(|kind| !kind.destroys());
        profile.faults.push(Kind::Wipe);
    }
    let founders = *rng.pick(&[1, 1, 3, 3, 3, 4]);
    let cells: u16 = *rng.pick(&[2, 4, 4, 8]);
    // Without `groups`, each cell has its own, and the members cannot change until the cells' format is raised.
    let groups = (cells == 8 || rng.percent(85)).then(|| *rng.pick(&[1, 1, 2, founders]));
    Profile {
        nodes: founders.max(3) + 3 + rng.below(3) as u16,
        founders: Some(founders),
        cells,
        groups,
        accounts: profile.accounts.min(12),
        rate: profile.rate.min(40),
        surge: profile.surge.min(5),
        until_ms: 24_000,
        // Some faults fall on nodes that are not members at the time.
        fault_rate: profile.fault_rate * 2,
        promise: None,
        short_handed: 0,
        upgrade: Some(Upgrade::Over),
        ..profile
    }
}

pub(super) fn backup(rng: &mut Rng) -> Profile {
    let profile = elastic(rng);
    Profile { backup: true, until_ms: 14_000, ..profile }
}

/// Only the operator destroys data, so that the manual's gates alone must keep every quorum.
pub(super) fn recovery(rng: &mut Rng) -> Profile {
    let mut profile = elastic(rng);
    profile.faults.retain(|kind| !kind.destroys());
    (profile.decaying, profile.fault_rate, profile.rate) = (0, profile.fault_rate / 4, profile.rate.min(20));
    (profile.features.lost_majorities, profile.seldom) = (true, profile.seldom.max(2));
    Profile { backup: true, recovery: true, groups: profile.groups.or(Some(1)), ..profile }
}
