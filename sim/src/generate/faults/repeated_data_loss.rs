//! A node that loses data repeatedly, with no time to rebuild, and crashes during clean-up (the `lemon` scenario).
//!
//! Other plans have one or two losses, each on an intact replica; here most hit the remains of the previous loss. A
//! majority of each cell keeps its data, so every cell must survive.

use super::QUIET_MS;
use crate::{
    generate::profile::Profile,
    plan::{Fault, Step, What},
    rng::Rng,
};

/// Between two losses it runs for up to one of these, in virtual milliseconds: it starts, is taken in, votes again.
const BETWEEN_MS: [u64; 5] = [60, 400, 1_500, 1_500, 3_000];
/// A start that finds a loss is over after about so many syncs.
const SYNCS_OF_A_START: u64 = 12;
/// No window of the driver is longer, in virtual microseconds.
const DOWN_US: u64 = 10_000;
/// It asks to be taken in once the second of its start is over, and that mostly takes no longer than this.
const TAKEN_IN_US: u64 = 400_000;
const SECOND_US: u64 = 1_000_000;
/// Of a hundred losses, so many come with more trouble of a kind: the same all day.
const HOW_OFTEN: [u64; 3] = [0, 15, 50];

struct Maker<'a> {
    profile: &'a Profile,
    rng: &'a mut Rng,
    steps: Vec<Step>,
}

/// The day of as many such nodes as a cell can spare.
pub fn steps(profile: &Profile, rng: &mut Rng) -> Vec<Step> {
    let replicas = profile.nodes.min(profile.tuning.replicas.unwrap_or(3) as u16);
    let mut maker = Maker { profile, rng, steps: Vec::new() };
    let first = maker.any_node();
    for nth in 0..(replicas - 1) / 2 {
        maker.day_of(1 + (first + nth) % profile.nodes);
    }
    maker.steps
}

impl Maker<'_> {
    fn day_of(&mut self, node: u16) {
        let [of_its_disk, of_a_peer] = [(); 2].map(|()| *self.rng.pick(&HOW_OFTEN));
        let tuning = self.profile.tuning;
        let mut at = tuning.stretched(QUIET_MS) * 1_000;
        while at < self.profile.until_ms * 1_000 {
            let runs_ms = tuning.stretched(*self.rng.pick(&BETWEEN_MS));
            at += self.rng.below(runs_ms * 1_000);
            self.restart(at, node);
            for _ in 0..=self.rng.below(2) {
                self.loss(at, node);
            }
            at += DOWN_US;
            if self.rng.percent(of_its_disk) {
                self.trouble_its_disk(at, node);
            }
            for _ in 0..self.rng.below(4) {
                at += 1_000 + self.rng.below(SYNCS_OF_A_START * self.profile.disk.sync_us.1);
                self.restart(at, node);
                at += DOWN_US;
            }
            if self.rng.percent(of_a_peer) {
                let taken_in = at.next_multiple_of(SECOND_US) + self.rng.below(TAKEN_IN_US);
                self.trouble_a_peer(taken_in);
            }
        }
    }

    fn restart(&mut self, at: u64, node: u16) {
        let death = if self.rng.percent(50) { Fault::Kill { node } } else { Fault::PowerLoss { node } };
        self.at(at, death);
        self.at(at + DOWN_US, Fault::Start { node });
    }

    fn loss(&mut self, at: u64, node: u16) {
        let place = self.rng.draw();
        let loss = match self.rng.below(10) {
            0..3 => Fault::Rot { node, snapshot: false, place },
            3..6 => Fault::Rot { node, snapshot: true, place },
            6..9 => Fault::LoseFiles { node, place },
            _ => Fault::Wipe { node },
        };
        self.at(at, loss);
    }

    /// While it clears up.
    fn trouble_its_disk(&mut self, at: u64, node: u16) {
        let after = 1 + self.rng.below(SYNCS_OF_A_START);
        let trouble = match self.rng.below(5) {
            0 => Fault::FailWrite { node, after },
            1 => Fault::FailSync { node, after },
            2 => Fault::FailRead { node, after },
            _ => Fault::FullDisk { node, room: *self.rng.pick(&[0, 1 << 12, 1 << 16]) },
        };
        let lasts = self.rng.below(2 * SECOND_US);
        self.at(at, trouble);
        self.at(at + lasts, Fault::HealDisk { node });
    }

    /// In the middle of a change of members.
    fn trouble_a_peer(&mut self, at: u64) {
        let node = self.any_node();
        if self.rng.percent(60) {
            return self.restart(at, node);
        }
        let lasts = self.rng.below(2_000 * self.profile.tuning.election_ms.1);
        self.at(at, Fault::Pause { node });
        self.at(at + lasts, Fault::Resume { node });
    }

    fn any_node(&mut self) -> u16 {
        1 + self.rng.below(u64::from(self.profile.nodes)) as u16
    }

    fn at(&mut self, at: u64, fault: Fault) {
        if at < self.profile.until_ms * 1_000 {
            self.steps.push(Step { at, what: What::Fault(fault) });
        }
    }
}
