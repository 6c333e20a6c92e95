//! Injects disk faults, both while the log is open and between restarts.

use stakehold_raft::disk::Faults;

use super::{BLOCK, LABEL, MARKS, Story, is_segment};
use crate::disk::damage;

/// How soon one harm follows the other.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Health {
    /// When nothing is left of the last.
    Sound,
    /// As soon as the last is made good, while what is left of it still lies about.
    Dying,
    /// Several come together, and more before those are made good.
    Crumbling,
}

/// What is to go wrong in a life.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Trouble {
    Nothing,
    FailWrite(u64),
    FailSync(u64),
    WriteElsewhere(u64),
    /// There is room for so many bytes more.
    Full(u64),
}

impl Story<'_> {
    /// Chooses what is to go wrong while the log runs, and has the disk do it.
    pub fn trouble(&mut self, harms: bool, delays: &Faults) -> Trouble {
        let latest = *self.rng.pick(&[3, 30]);
        let number = 1 + self.rng.below(latest);
        let trouble = match self.rng.below(12) {
            0 => Trouble::FailWrite(number),
            1 | 6 => Trouble::FailSync(number),
            2 | 3 if harms && (!self.was_harmed || self.health != Health::Sound) => Trouble::WriteElsewhere(number),
            4 | 5 => Trouble::Full(self.rng.below(4 * self.config.segment_bytes)),
            _ => Trouble::Nothing,
        };
        self.tell(format!("{trouble:?}"));
        let mut faults = delays.clone();
        match trouble {
            Trouble::Nothing => {}
            Trouble::FailWrite(number) => faults.fail_write = Some(number),
            Trouble::FailSync(number) => faults.fail_sync = Some(number),
            Trouble::WriteElsewhere(number) => {
                faults.misdirect = Some(number);
                (self.harmed, self.was_harmed, self.mark_harmed) = (true, true, true);
                self.count("written elsewhere");
            }
            Trouble::Full(room) => faults.capacity = Some(self.disk.used() + room),
        }
        self.disk.set_faults(faults);
        trouble
    }

    /// What becomes of the disk while nobody runs on it.
    pub fn between_lives(&mut self, rots: bool) {
        if self.health == Health::Crumbling {
            return self.crumble();
        }
        let dying = self.health == Health::Dying;
        // Damage that a power loss may yet change: who has judged it must make it last.
        let unsure = std::mem::take(&mut self.unsynced) && !self.was_harmed && self.rng.percent(50);
        if !rots || !(unsure || dying || self.rng.percent(35)) {
            return;
        }
        let (kind, label_harmed) = (self.rng.below(12), self.label_harmed);
        // Who lost two things at once may not be able to tell.
        let again = dying && self.was_harmed && !self.harmed;
        let may_harm = !self.was_harmed || again;
        let rotted = match kind {
            _ if unsure => {
                self.harmed = true;
                damage::rot_last(&self.disk, &mut self.rng, is_segment).map(|flip| self.flipped(flip))
            }
            // Of its two copies the label needs one.
            0 => {
                self.label_harmed = true;
                self.rot(true, |name| !label_harmed && name == LABEL)
            }
            // The mark proves something while it is there, and may be all that says what is missing.
            1 if may_harm => {
                self.harmed |= again;
                (self.proven, self.rested, self.mark_harmed) = (false, false, true);
                self.rot(true, |name| name == MARKS)
            }
            2 | 3 if may_harm && (self.proven || self.rested) => {
                (self.harmed, self.relies_on_rest) = (true, !self.proven);
                damage::cut(&self.disk, &mut self.rng, is_segment)
            }
            4 | 5 if may_harm => {
                self.harmed = true;
                damage::spoil(&self.disk, &mut self.rng, is_segment)
            }
            10 | 11 if may_harm && !self.mark_harmed => {
                self.harmed = true;
                damage::lose(&self.disk, &mut self.rng, is_segment)
            }
            _ if may_harm => {
                self.harmed = true;
                // A bit that has flipped tells of itself, and older programs leave no mark of a busy log.
                if !again && self.rng.percent(50) {
                    (self.proven, self.rested, self.mark_harmed) = (false, false, true);
                    self.disk.take(|name| name == MARKS);
                    self.tell("the mark is gone");
                }
                // Without the mark nobody can tell a sector of zeros from one that a stopped write left out.
                self.rot(self.proven, is_segment)
            }
            _ => None,
        };
        if again && self.harmed {
            self.count("harmed again");
        }
        self.has_rotted(rotted);
    }

    /// Harms to segments, of any kind and side by side. But the end of the log does not go together with the mark that
    /// tells of it: the disk would be as it was earlier.
    fn crumble(&mut self) {
        // What went astray may be all that tells of itself. Harmed too, it leaves zeros in the place of the last batch.
        if self.mark_harmed && !self.proven {
            return;
        }
        let may_zero = self.proven && !self.mark_harmed;
        for _ in 0..self.rng.below(5) {
            let rotted = match self.rng.below(9) {
                0 | 1 => damage::spoil(&self.disk, &mut self.rng, is_segment),
                2 if !self.mark_harmed => damage::lose(&self.disk, &mut self.rng, is_segment),
                3 if may_zero => damage::cut(&self.disk, &mut self.rng, is_segment),
                4 | 5 if may_zero => damage::blank(&self.disk, &mut self.rng, is_segment),
                6 if may_zero => damage::cross_link(&self.disk, &mut self.rng, is_segment),
                _ => self.rot(may_zero, is_segment),
            };
            if rotted.is_some() && std::mem::replace(&mut self.harmed, true) {
                self.count("harmed twice at once");
            }
            self.has_rotted(rotted);
        }
    }

    /// This segment is gone, or its end is. False if nothing would be left that tells of it, and nothing is done.
    pub fn lose(&mut self, segment: &str) -> bool {
        if self.mark_harmed {
            return false;
        }
        self.harmed = true;
        let lost = damage::lose_file(&self.disk, &mut self.rng, segment);
        self.has_rotted(Some(lost));
        true
    }

    /// All segments have their luck tried, and all their blocks: far more is gone than is left to tell of it. False if
    /// the mark may not be there to tell of the end, and nothing is done.
    pub fn ravage(&mut self) -> bool {
        if self.mark_harmed {
            return false;
        }
        for (segment, data) in damage::written(&self.disk, is_segment) {
            let Some(share) = *self.rng.pick(&[None, Some(0), Some(0), Some(40), Some(100)]) else {
                self.lose(&segment);
                continue;
            };
            for at in (0..data.len()).step_by(BLOCK as usize) {
                if self.rng.percent(share) {
                    self.harmed = true;
                    let rotted = damage::block(&self.disk, &mut self.rng, self.proven, (&segment, at), is_segment);
                    self.has_rotted(rotted);
                }
            }
        }
        true
    }

    /// What can happen to a segment while the log runs.
    pub fn harm_in_use(&mut self) {
        if self.mark_harmed {
            return;
        }
        self.harmed = true;
        let rotted = match self.rng.percent(50) {
            true => damage::spoil(&self.disk, &mut self.rng, is_segment),
            false => self.rot(false, is_segment),
        };
        self.has_rotted(rotted);
    }

    /// See [`damage::rot`].
    fn rot(&mut self, may_zero: bool, which: impl Fn(&str) -> bool) -> Option<String> {
        damage::rot(&self.disk, &mut self.rng, may_zero, which).map(|flip| self.flipped(flip))
    }

    /// Takes it down, and says where it is.
    fn flipped(&mut self, flip: damage::Flip) -> String {
        let place = flip.to_string();
        self.flipped_back |= !self.flipped.insert(flip);
        place
    }

    fn has_rotted(&mut self, place: Option<String>) {
        self.was_harmed |= self.harmed;
        if let Some(place) = place {
            self.verdict = 0;
            self.tell(format!("{place} rots"));
            self.count("byte rotted");
        }
    }

    /// Once no segment is left of those that there were, nothing is left of what was done to them.
    pub fn outlive_harm(&mut self) {
        let names = self.disk.names();
        let mut segments = names.into_iter().filter(|name| is_segment(name));
        if self.harmed {
            self.harmed_through = segments.max();
        } else if self.was_harmed && segments.all(|name| Some(name) > self.harmed_through) {
            self.was_harmed = false;
            self.count("harm outlived");
        }
    }
}
