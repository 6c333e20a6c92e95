//! Runs in which one node or cell is unavailable and nothing else fails, so everything else must be served normally.
//!
//! The node may have missed the founding or be unreachable from only some peers. It may also leave while the others are
//! still electing and rebalancing leaders after a power loss.

use super::{QUIET_MS, halts};
use crate::{
    generate::profile::Profile,
    plan::{Fault, Step, What},
    rng::Rng,
};

/// So long before the end whoever comes back does, in milliseconds.
const BACK_MS: u64 = 2_000;

/// Of a hundred such days, those on which all have just been started again.
const AFTER_A_POWER_LOSS: u64 = 25;

/// How a node is missing.
#[derive(Clone, Copy, Debug)]
enum Absence {
    /// It is not started when the others are.
    FromTheStart,
    /// It dies in the first elections.
    WhileFounding,
    Killed,
    WithoutPower,
    Paused,
    CutOff,
    /// It is there, and its clock is wrong.
    OutOfTime(i64),
    /// It is there, and a sync takes its disk from a heartbeat to so many.
    SlowDisk(u64),
}

const ABSENCES: [Absence; 12] = [
    Absence::WhileFounding,
    Absence::FromTheStart,
    Absence::FromTheStart,
    Absence::Killed,
    Absence::WithoutPower,
    Absence::Paused,
    Absence::CutOff,
    Absence::CutOff,
    Absence::OutOfTime(-10_000),
    Absence::OutOfTime(5_000),
    Absence::SlowDisk(4),
    Absence::SlowDisk(40),
];

/// The steps of such a day.
pub fn steps(profile: &Profile, rng: &mut Rng) -> Vec<Step> {
    let node = 1 + rng.below(u64::from(profile.nodes)) as u16;
    let others = (1..=profile.nodes).filter(|other| *other != node);
    let cuts = others.flat_map(|other| [(node, other), (other, node)]);
    let absence = *rng.pick(&ABSENCES);
    let (gone, back): (Vec<Fault>, Vec<Fault>) = match absence {
        Absence::FromTheStart | Absence::WhileFounding | Absence::Killed => {
            (vec![Fault::Kill { node }], vec![Fault::Start { node }])
        }
        Absence::WithoutPower => (vec![Fault::PowerLoss { node }], vec![Fault::Start { node }]),
        Absence::Paused => (vec![Fault::Pause { node }], vec![Fault::Resume { node }]),
        Absence::CutOff => cuts.map(|(from, to)| (Fault::Cut { from, to }, Fault::Heal { from, to })).unzip(),
        Absence::SlowDisk(beats) => {
            let sync_ms = profile.tuning.heartbeat_ms + rng.below((beats - 1) * profile.tuning.heartbeat_ms);
            (vec![Fault::SlowDisk { node, sync_ms }], vec![Fault::HealDisk { node }])
        }
        Absence::OutOfTime(ahead_ms) => {
            (vec![Fault::Clock { node, ahead_ms }], vec![Fault::Clock { node, ahead_ms: 0 }])
        }
    };
    let from = match absence {
        Absence::FromTheStart => 0,
        Absence::WhileFounding => 10 + rng.below(4 * (profile.net.most_us + profile.disk.sync_us.1)) / 1_000,
        _ => profile.tuning.stretched(QUIET_MS) + rng.below(2_000),
    };
    day(profile, from, (gone, back), rng)
}

/// The steps of a day on which a node does not reach one of the others, or is not heard by it, or reaches only one,
/// or all of them too slowly. What is broken may have been so ever since it was started.
pub fn links(profile: &Profile, rng: &mut Rng) -> Vec<Step> {
    let node = 1 + rng.below(u64::from(profile.nodes)) as u16;
    let others: Vec<u16> = (1..=profile.nodes).filter(|other| *other != node).collect();
    if others.is_empty() {
        return Vec::new();
    }
    let one = *rng.pick(&others);
    let both_ways = |other: u16| [(node, other), (other, node)];
    let cut = |(from, to): (u16, u16)| (Fault::Cut { from, to }, Fault::Heal { from, to });
    let slow = |ms| {
        let more_ms = profile.tuning.stretched(ms);
        move |b| (Fault::Slow { a: node, b, more_ms }, Fault::Slow { a: node, b, more_ms: 0 })
    };
    let faults = match rng.below(5) {
        0 => both_ways(one).into_iter().map(cut).unzip(),
        1 => [(node, one)].into_iter().map(cut).unzip(),
        2 => others.into_iter().filter(|other| *other != one).flat_map(both_ways).map(cut).unzip(),
        // There and back takes longer than a heartbeat, or than a leader's lease.
        3 => others.into_iter().map(slow(100 + rng.below(150))).unzip(),
        _ => others.into_iter().map(slow(250 + rng.below(350))).unzip(),
    };
    let from = if rng.percent(20) { 0 } else { profile.tuning.stretched(QUIET_MS) + rng.below(2_000) };
    day(profile, from, faults, rng)
}

/// The steps of a day on which a node runs and is reached by all, and is of little use.
pub fn ailment(profile: &Profile, rng: &mut Rng) -> Vec<Step> {
    let node = 1 + rng.below(u64::from(profile.nodes)) as u16;
    let healed = |fault| (vec![fault], vec![Fault::HealDisk { node }]);
    let faults = match rng.below(8) {
        0..3 => healed(Fault::FullDisk { node, room: *rng.pick(&[0, 1 << 12, 1 << 16, 1 << 18]) }),
        // It hangs.
        3 | 4 => healed(Fault::SlowDisk { node, sync_ms: profile.tuning.stretched(2_000 + rng.below(10_000)) }),
        5 | 6 => (halts(profile, node, rng), vec![Fault::Drain { node }]),
        _ => {
            (vec![Fault::Throttle { node, percent: *rng.pick(&[5, 20]) }], vec![Fault::Throttle { node, percent: 100 }])
        }
    };
    day(profile, profile.tuning.stretched(QUIET_MS) + rng.below(2_000), faults, rng)
}

/// The steps of a day on which some cells have no quorum: as many nodes are gone as leave a majority, or an entry halts
/// every replica that applies it.
pub fn outage(profile: &Profile, rng: &mut Rng) -> Vec<Step> {
    let (mut nodes, minority): (Vec<u16>, _) = ((1..=profile.nodes).collect(), (profile.nodes - 1) / 2);
    let faults = if minority < 2 || rng.percent(30) {
        let cell = rng.below(u64::from(profile.cells)) as u16;
        nodes.into_iter().map(|node| (Fault::Halt { node, cell }, Fault::Drain { node })).unzip()
    } else {
        let goes = |_| {
            let node = nodes.swap_remove(rng.below(nodes.len() as u64) as usize);
            match rng.below(5) {
                0 => (Fault::Pause { node }, Fault::Resume { node }),
                1 | 2 => (Fault::PowerLoss { node }, Fault::Start { node }),
                _ => (Fault::Kill { node }, Fault::Start { node }),
            }
        };
        (0..minority).map(goes).unzip()
    };
    day(profile, profile.tuning.stretched(QUIET_MS) + rng.below(2_000), faults, rng)
}

/// Something goes wrong at `from`, in milliseconds, or soon after. On every other day it is mended before that ends.
fn day(profile: &Profile, mut from: u64, (gone, back): (Vec<Fault>, Vec<Fault>), rng: &mut Rng) -> Vec<Step> {
    let step = |at_ms: u64| move |fault| Step { at: at_ms * 1_000, what: What::Fault(fault) };
    let is_mended = rng.percent(50);
    let mut steps = Vec::new();
    if rng.percent(AFTER_A_POWER_LOSS) {
        steps.push(step(from)(Fault::PowerLossOfAll));
        steps.extend((1..=profile.nodes).map(|node| Fault::Start { node }).map(step(from + 50)));
        from += 50 + rng.below(3 * profile.tuning.election_ms.1);
    }
    steps.extend(gone.into_iter().map(step(from)));
    if is_mended {
        steps.extend(back.into_iter().map(step(profile.until_ms.saturating_sub(BACK_MS).max(from))));
    }
    steps
}
