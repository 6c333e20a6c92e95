//! Whether this node gets the processor's time that it needs.
//!
//! At the limit of its container, or on a machine with too many others, a node still says soon enough that it
//! lives, and is followed; but whatever it leads is as slow as it is, and no election ends that. So a node looks how
//! late its own timers are. While they are far behind it hands over what it leads, and is handed nothing. Where the
//! others are as late, they take nothing either, and everything stays where it is.

use std::{
    sync::{Weak, atomic::Ordering},
    time::Duration,
};

use tokio::time::Instant;

use crate::{host::Host, machine::Machine, timer};

const LOOK_EVERY: Duration = Duration::from_secs(1);
/// A look is a few short sleeps in a row.
const SLEEPS: u32 = 5;
const SLEEP: Duration = Duration::from_millis(10);
/// Where they take so many times longer than they should, the node is late. One that is busy is a little late, too.
const LATE: u32 = 4;
/// So many looks in a row have to differ from what held until then: a pause, or a burst of work, is over before.
const SURE: u32 = 5;

/// What looks have said so far.
#[derive(Debug, Default)]
struct Looks {
    starved: bool,
    otherwise: u32,
}

impl Looks {
    /// One more look. True if it changes what holds.
    fn add(&mut self, took: Duration) -> bool {
        let late = took > SLEEP * SLEEPS * LATE;
        self.otherwise = if late == self.starved { 0 } else { self.otherwise + 1 };
        if self.otherwise < SURE {
            return false;
        }
        *self = Self { starved: late, otherwise: 0 };
        true
    }
}

/// Looks for as long as the host lives.
pub(in crate::host) async fn watch<M: Machine>(host: Weak<Host<M>>) {
    let mut looks = Looks::default();
    loop {
        timer::sleep(LOOK_EVERY).await;
        let began = Instant::now();
        for _ in 0..SLEEPS {
            timer::sleep(SLEEP).await;
        }
        let took = began.elapsed();
        let Some(host) = host.upgrade() else { return };
        if !looks.add(took) {
            continue;
        }
        host.starved.store(looks.starved, Ordering::Relaxed);
        if looks.starved {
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
    fn a_node_is_starved_when_it_is_late_again_and_again() {
        let (well, busy, late) = (Duration::from_millis(55), Duration::from_millis(150), Duration::from_millis(500));
        let mut looks = Looks::default();
        let mut changes = |took: &[Duration]| took.iter().filter(|took| looks.add(**took)).count();
        assert_eq!(changes(&[late, late, late, late, busy]), 0, "it was a burst");
        assert_eq!(changes(&[late, late, late, late]), 0);
        assert_eq!(changes(&[late]), 1, "now it is starved");
        assert_eq!(changes(&[late, well, well, well, well, late, well, well, well, well]), 0, "and stays so");
        assert_eq!(changes(&[well]), 1, "until it has been well for as long");
        assert!(!looks.starved);
    }
}
