//! The disk level: one node's [`log`] and [`snapshots`], restarted repeatedly on a faulty disk.
//!
//! A cluster run sees an occasional torn write or bit flip; this level tests hundreds per second. It has no Raft and no
//! timers.

pub(crate) mod damage;
mod keys;
mod log;
mod model;
mod snapshots;

use std::{
    panic::{AssertUnwindSafe, catch_unwind},
    sync::{Arc, atomic::AtomicU64},
};

use stakehold_raft::{
    HostConfig, NodeId,
    disk::{Faults, MemDisk},
    seam::World,
    snapshots::SnapshotStore,
    wal::{Wal, WalConfig},
};
use tokio::{
    runtime::{Builder, RngSeed, Runtime},
    time::Instant,
};

use crate::{
    cluster::{EVEN_PACE, Plug, SimClock, SimEntropy, SimFate},
    hooks,
    oracles::{Counts, Violation},
    rng::{self, Rng},
    sealing,
};

/// Names the dice of the log's two stories, of the snapshots', and of what happens seldom.
const LOG: u64 = 0xD15C_0106;
const FORKS: u64 = 0xD15C_F04C;
const SNAPSHOTS: u64 = 0xD15C_54A9;
const SELDOM: u64 = 0xD15C_5E1D;
/// One thing in ten that happens seldom happens.
const SELDOM_PERCENT: u64 = 10;

/// What an episode came to: how often what happened.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Episode {
    pub counts: Counts,
}

/// An episode in which something was that must never be.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("disk episode of seed {seed}: {violation}")]
pub struct Failure {
    pub seed: u64,
    pub violation: Violation,
    /// What was done to the log before, a line each.
    pub told: Vec<String>,
}

/// One disk's story: a log that is opened, written and stopped, again and again, and then snapshots in the
/// same way, and then a young log with many futures. The same seed is the same story, as long as the log writes the
/// same to the same places.
///
/// # Errors
/// The first violation.
pub fn episode(seed: u64) -> Result<Episode, Failure> {
    told(seed, None)
}

/// The same episode with a known mistake in the code (see [`crate::museum`]).
///
/// # Errors
/// The first violation: there should be one, in some episode.
///
/// # Panics
/// Unless this is the [overlay build](crate::overlay).
pub fn mistaken(seed: u64, mistake: &'static str) -> Result<Episode, Failure> {
    told(seed, Some(mistake))
}

/// Runs [`episode`] or [`mistaken`] with encryption, under keys that change between starts.
pub fn sealed<R>(episode: impl FnOnce() -> R) -> R {
    keys::sealed(episode)
}

fn told(seed: u64, mistake: Option<&'static str>) -> Result<Episode, Failure> {
    let dice = Rng::new(rng::of(seed, &[SELDOM]));
    let (mut counts, mut told) = (Counts::new(), Vec::new());
    let story = || {
        log::live(rng::of(seed, &[LOG]), &mut counts, &mut told)?;
        told.clear();
        snapshots::live(rng::of(seed, &[SNAPSHOTS]), &mut counts)?;
        log::forks::live(rng::of(seed, &[FORKS]), &mut counts, &mut told)
    };
    let result = hooks::with(seed, mistake, SELDOM_PERCENT, dice, || catch_unwind(AssertUnwindSafe(story)));
    let violation = match result {
        Ok(Ok(())) => return Ok(Episode { counts }),
        Ok(Err(violation)) => violation,
        Err(panic) => Violation::of_panic(&*panic),
    };
    Err(Failure { seed, violation, told })
}

/// What a node would find damaged, in its log or a snapshot, if it started on a copy of this disk.
pub(crate) fn damage_on(disk: &MemDisk, node: NodeId, config: &HostConfig) -> Option<String> {
    let copy = disk.copy();
    copy.set_faults(Faults::default());
    let start = async {
        let world = World { node, ..world(&copy, Arc::default()) };
        let log = WalConfig { keys: sealing::keyring(sealing::KEYS_MAX), ..WalConfig::new(config.identity) };
        let (_, found) = Wal::open(&world, log).await.map_err(|e| e.to_string())?;
        let snapshots = SnapshotStore::open_sealed(world.disk, "snapshots", sealing::opener(), config.identity)
            .await
            .map_err(|e| e.to_string())?;
        for group in found.groups.keys() {
            snapshots.verify(*group).await.map_err(|e| e.to_string())?;
        }
        found.damaged.into_values().next().map_or(Ok(()), Err)
    };
    // On a thread of its own no hooks are attached: none of this is in a trace, and no mistake is made.
    let found = std::thread::scope(|scope| scope.spawn(|| runtime(0).block_on(start)).join());
    found.unwrap_or_else(|_| Err("to read it ends in a panic".into())).err()
}

/// A life of the node: it ends with its runtime, and every task of it ends then.
fn runtime(seed: u64) -> Runtime {
    Builder::new_current_thread()
        .enable_time()
        .start_paused(true)
        .rng_seed(RngSeed::from_bytes(&seed.to_le_bytes()))
        .build()
        .expect("a runtime without I/O can always be made")
}

/// Nobody else is there.
fn world(disk: &MemDisk, fate: Arc<SimFate>) -> World {
    World {
        node: NodeId(1),
        clock: Arc::new(SimClock::new(0, Instant::now(), Arc::default(), EVEN_PACE)),
        entropy: Arc::new(SimEntropy { seed: 0, drawn: AtomicU64::new(0) }),
        disk: Arc::new(disk.boot()),
        net: Arc::new(Plug::default()),
        fate,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_same_seed_is_the_same_episode() {
        assert_eq!(episode(7), episode(7));
        assert_ne!(episode(7), episode(8));
    }

    /// Three batches are missing, and each of three marks says whose one of them was.
    #[test]
    fn a_third_mark_that_tells_is_kept_too() {
        episode(65_798).unwrap_or_else(|failure| panic!("{failure}"));
    }

    /// What is left of a stopped write has the number of that batch, and names another group.
    #[test]
    fn a_lost_segment_of_one_batch_may_be_anybodys() {
        episode(427_583).unwrap_or_else(|failure| panic!("{failure}"));
    }

    /// A second harm undoes the first, for which it was cut; a third hits the batch that has taken its number.
    #[test]
    fn a_stopped_write_that_reads_back_after_all_stands_in_for_nobody() {
        episode(71_950_603_130_411).unwrap_or_else(|failure| panic!("{failure}"));
    }

    #[test]
    fn everything_happens_and_nothing_is_lost() {
        let mut counts = Counts::new();
        for seed in 1..=100 {
            let episode = episode(seed).unwrap_or_else(|failure| panic!("{failure}"));
            for (what, times) in episode.counts {
                *counts.entry(what).or_default() += times;
            }
        }
        // What never happened was not tested.
        for what in log::HAPPENS.into_iter().chain(snapshots::HAPPENS) {
            assert!(counts.get(what).is_some_and(|times| *times >= 10), "{what:?} hardly happened: {counts:?}");
        }
    }
}
