//! Detects CPU starvation by measuring how late timers fire.
//!
//! A node that is throttled by its container or shares an overloaded machine still sends heartbeats in time. Its cells
//! are slow, but no election replaces it. A starved node therefore transfers and declines leadership. If all nodes are
//! starved, all decline and no cell moves.

use std::{
    sync::{Weak, atomic::Ordering},
    time::Duration,
};

use tokio::time::Instant;

use crate::{host::Host, machine::Machine, timer};

const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// Number of consecutive short sleeps in one sample.
const SLEEPS: u32 = 5;
const SLEEP: Duration = Duration::from_millis(10);
/// Timers this many times slower than requested indicate CPU starvation. A merely busy node lags less.
const STARVATION_FACTOR: u32 = 4;
/// Consecutive contrary samples needed to change state, enough to outlast a pause or a burst of work.
const DEBOUNCE_SAMPLES: u32 = 5;

/// The debounced starvation state.
#[derive(Debug, Default)]
struct Detector {
    starved: bool,
    contrary: u32,
}

impl Detector {
    /// Adds a sample. Returns whether the state changed.
    fn add(&mut self, took: Duration) -> bool {
        let late = took > SLEEP * SLEEPS * STARVATION_FACTOR;
        self.contrary = if late == self.starved { 0 } else { self.contrary + 1 };
        if self.contrary < DEBOUNCE_SAMPLES {
            return false;
        }
        *self = Self { starved: late, contrary: 0 };
        true
    }
}

/// Samples timer lag until the host stops.
pub(in crate::host) async fn watch<M: Machine>(host: Weak<Host<M>>) {
    let mut detector = Detector::default();
    loop {
        timer::sleep(CHECK_INTERVAL).await;
        let began = Instant::now();
        for _ in 0..SLEEPS {
            timer::sleep(SLEEP).await;
        }
        let took = began.elapsed();
        let Some(host) = host.upgrade() else { return };
        if !detector.add(took) {
            continue;
        }
        host.starved.store(detector.starved, Ordering::Relaxed);
        if detector.starved {
            tracing::warn!(
                ?took,
                should_take = ?SLEEP * SLEEPS,
                "this node gets too little processor time, and hands over what it leads: raise its container's limit, or give its machine less to do"
            );
        } else {
            tracing::info!("this node gets the processor time that it needs again");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn starvation_needs_consecutive_late_samples() {
        let (well, busy, late) = (Duration::from_millis(55), Duration::from_millis(150), Duration::from_millis(500));
        let mut detector = Detector::default();
        let mut changes = |took: &[Duration]| took.iter().filter(|took| detector.add(**took)).count();
        assert_eq!(changes(&[late, late, late, late, busy]), 0, "it was a burst");
        assert_eq!(changes(&[late, late, late, late]), 0);
        assert_eq!(changes(&[late]), 1, "now it is starved");
        assert_eq!(changes(&[late, well, well, well, well, late, well, well, well, well]), 0, "and stays so");
        assert_eq!(changes(&[well]), 1, "until it has been well for as long");
        assert!(!detector.starved);
    }
}
