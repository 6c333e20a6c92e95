//! Runs closed-loop clients with the operator's token, and then verifies the acknowledged bets.

use std::{sync::Arc, time::Duration};

use super::{
    load::{Load, Pace},
    modes::{Bench, throughput},
    report::Report,
    setup::set_up_with_progress,
    transport::{Transport, Wire},
};
use crate::{
    client::{ClientError, cluster::Exchange},
    tools::harness::Usage,
};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    /// HTTP/1.1, one call in flight on each connection.
    Http,
    /// The native protocol. All clients share its connections.
    Quic,
}

#[derive(Clone, Debug)]
pub struct Options {
    pub mode: Mode,
    /// Bets in one call.
    pub batch: u32,
    pub wallets: u64,
    pub markets: u32,
    pub clients: u32,
    pub duration: Duration,
    /// Duration of the unmeasured load that populates the books first.
    pub warm_up: Duration,
    pub seed: u64,
    /// Namespace of the accounts, events and references that this run creates.
    pub run: u64,
}

/// The cluster that is measured.
pub struct Target {
    /// Each node's HTTP address, as `host:port`.
    pub nodes: Vec<String>,
    /// The operator's token.
    pub token: String,
    pub exchange: Arc<dyn Exchange>,
    /// Samples each node's resource usage, if the nodes are local child processes.
    pub usage: Box<dyn Fn() -> Option<Vec<Usage>>>,
}

impl std::fmt::Debug for Target {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Target").field("nodes", &self.nodes).finish_non_exhaustive()
    }
}

/// Receives the current phase and its progress in thousandths.
pub type Progress<'a> = dyn Fn(&str, u64) + Sync + 'a;

/// Runs the benchmark.
///
/// # Errors
/// When the cluster cannot be set up, asked for its counters, or audited.
pub async fn run(target: &Target, options: &Options, progress: &Progress<'_>) -> Result<Report, ClientError> {
    let Options { mode, batch, wallets, markets, clients, duration, warm_up, seed, run } = *options;
    let workload = set_up_with_progress(&*target.exchange, run, seed, wallets, markets, progress).await?;
    let wire = match mode {
        Mode::Http => Wire::http(target, Vec::new()),
        Mode::Quic => Wire::shared(target),
    };
    let load = Load::new(Transport::new(wire, None, workload), batch);
    let bench = Bench { target, groups: None, pids: Vec::new(), load, duration, warm_up, progress };
    Ok(throughput::run(&bench, Pace::Closed { clients }).await?.report)
}
