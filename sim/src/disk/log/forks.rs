//! Forks an episode: after a few short process lifetimes, it applies different damage to many copies of the disk.
//!
//! Recovery is most fragile where there is little evidence of a batch: in a segment of one or two batches, next to a
//! torn write, or under an old durability mark. Long lifetimes bury such states under later writes, and a single fault
//! rarely hits them.

use std::time::Duration;

use stakehold_raft::{disk::Faults, wal::Wal};
use tokio::time;

use super::{Health, Lives, REST, SEALED_KEPT, Story, is_segment};
use crate::{
    disk::{damage, model::GROUPS},
    oracles::{Counts, Violation},
    rng::Rng,
};

/// How many futures there are at the first fork and at those that follow. As many end at once on a disk that is
/// ravaged, and for each segment there is one without it.
const FUTURES: [u32; 3] = [5, 2, 1];
/// So many futures of a hundred live on to the next fork; of the others it is only asked what is found.
const LIVES_ON_PERCENT: u64 = 25;

/// Timers go by this.
const TICK: Duration = Duration::from_millis(1);
/// So long a sync takes: whoever looks at every tick finds it under way.
pub(super) const SYNC: (Duration, Duration) = (Duration::from_millis(2), Duration::from_millis(3));
/// Ticks in which a segment is prepared, and a write that was put off is begun.
const WRITES_WITHIN: u32 = 12;

/// One log's futures.
///
/// # Errors
/// The first thing that must not be. `told` has the way there, and no other future.
pub fn live(seed: u64, counts: &mut Counts, told: &mut Vec<String>) -> Result<(), Violation> {
    let mut rng = Rng::new(seed);
    let config = super::config(&mut rng);
    let health = *rng.pick(&[Health::Dying, Health::Crumbling]);
    Story { health, lives: Lives::Brief, ..Story::new(rng, config, counts, told) }.fork(&FUTURES)
}

impl Story<'_> {
    fn fork(&mut self, futures: &[u32]) -> Result<(), Violation> {
        let [futures, later @ ..] = futures else { return self.last_word() };
        for _ in 0..self.rng.between(1, 5) {
            self.outlive_harm();
            if self.rng.percent(10) {
                self.config = super::config(&mut self.rng);
                self.tell(format!("its operator sets segments of {} bytes", self.config.segment_bytes));
                self.count("set otherwise");
            }
            self.one_life(true)?;
            if self.has_outrun_its_model() {
                return Ok(());
            }
        }
        for _ in 0..*futures {
            self.what_if(later, |story| story.ages(true))?;
            self.what_if(&[], |story| story.ravage())?;
        }
        for (segment, _) in damage::written(&self.disk, is_segment) {
            self.what_if(later, |story| story.lose(&segment))?;
        }
        Ok(())
    }

    /// One future. It begins with `harm`, which says whether there is any to tell.
    fn what_if(&mut self, futures: &[u32], harm: impl FnOnce(&mut Story<'_>) -> bool) -> Result<(), Violation> {
        let past = self.told.len();
        let mut future = self.future();
        if harm(&mut future) {
            let lives_on = future.rng.percent(LIVES_ON_PERCENT);
            future.fork(if lives_on { futures } else { &[] })?;
        }
        self.told.truncate(past);
        Ok(())
    }

    fn future(&mut self) -> Story<'_> {
        self.count("forked");
        Story {
            rng: Rng::new(self.rng.draw()),
            disk: self.disk.copy(),
            counts: self.counts,
            told: self.told,
            config: self.config.clone(),
            states: self.states.clone(),
            answers: Vec::new(),
            harmed_through: self.harmed_through.clone(),
            flipped: self.flipped.clone(),
            ..*self
        }
    }

    /// A few batches of one group each, so that whose a batch was matters, and often one more that is under way at the
    /// end. False when the log has failed.
    pub(super) async fn few_batches(&mut self, wal: &Wal, delays: &Faults) -> Result<bool, Violation> {
        for _ in 0..*self.rng.pick(&[0, 1, 1, 1, 2, 3]) {
            self.batch(wal);
            if !self.settle(wal, delays).await? {
                return Ok(false);
            }
            if self.rng.percent(25) {
                self.tell("rests");
                time::sleep(REST).await;
            }
        }
        if self.rng.percent(10) && !self.scrub(wal, delays).await? {
            return Ok(false);
        }
        if self.rng.percent(60) {
            self.batch(wal);
            self.until_it_writes().await;
        }
        Ok(true)
    }

    /// A segment is harmed while the log runs. It is read back, and some of those who need it have their entries
    /// written anew. False when the log has failed.
    async fn scrub(&mut self, wal: &Wal, delays: &Faults) -> Result<bool, Violation> {
        self.harm_in_use();
        wal.scrub().await;
        self.tell("has it read back");
        self.count("scrubbed");
        for group in wal.pinning(SEALED_KEPT) {
            if self.rng.percent(70) {
                self.carry_forward(wal, group);
            }
        }
        self.settle(wal, delays).await
    }

    /// Waits until a batch is on its way to the disk, unless the log has failed or has no room.
    pub(super) async fn until_it_writes(&mut self) {
        self.tell("waits until that is being written");
        let before = damage::written(&self.disk, is_segment);
        for _ in 0..WRITES_WITHIN {
            time::sleep(TICK).await;
            if damage::written(&self.disk, is_segment) != before {
                return;
            }
        }
    }

    /// Records of one group, up to one that is waited for.
    fn batch(&mut self, wal: &Wal) {
        let group = *self.rng.pick(&GROUPS);
        while self.answers.is_empty() {
            self.record(wal, group);
        }
    }
}
