//! The measurements. Each has a `run` function that returns a report, which prints as text and serialises as JSON.

mod cancels;
pub mod failover;
pub mod memory;
pub mod mix;
pub mod neighbour;
pub mod settle;
pub mod surge;
pub mod throughput;

use std::time::Duration;

use super::{
    load::{CALLS_MAX, Load, Pace},
    run::{Progress, Target},
    sample::Sample,
    verify::Checks,
    workload::Workload,
};
use crate::client::ClientError;

/// A cluster whose wallets and markets are set up, and the load for it.
pub struct Bench<'a> {
    pub target: &'a Target,
    /// The number of Raft groups, if known.
    pub groups: Option<u16>,
    /// The processes of an embedded cluster.
    pub pids: Vec<u32>,
    pub load: Load,
    pub duration: Duration,
    pub warm_up: Duration,
    pub progress: &'a Progress<'a>,
}

impl Bench<'_> {
    pub(super) fn workload(&self) -> &Workload {
        &self.load.transport.workload
    }

    async fn warm_up(&self, pace: Pace) {
        (self.progress)("warming up", 0);
        self.load.run(pace, self.warm_up).await;
        (self.progress)("measuring", 0);
    }

    async fn check(&self, samples: &[Sample]) -> Result<Checks, ClientError> {
        let mut checks = Checks::default();
        checks.find_again(&self.load, samples, self.progress).await;
        checks.audit(&*self.target.exchange).await?;
        Ok(checks)
    }
}

/// Refuses an open loop whose samples would take too much memory.
pub fn check_length(rate: u32, batch: u32, duration: Duration) -> Result<(), String> {
    match (duration * rate / batch).as_secs() {
        0..=CALLS_MAX => Ok(()),
        calls => Err(format!(
            "This load has up to {calls} calls and the limit is {CALLS_MAX}; lower the rate or --duration."
        )),
    }
}
