//! The benchmark's results, as the `--json` object and as text.

use std::{collections::BTreeMap, fmt};

use serde::Serialize;

use super::{sample::Latency, verify::Checks};

#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub struct Report {
    pub mode: String,
    pub clients: u32,
    pub batch: u32,
    pub wallets: u64,
    pub markets: u32,
    pub seconds: f64,
    /// Counts only bets that were acknowledged during the measurement and verified afterwards.
    pub bets_per_second: f64,
    /// Request latency, from sending to the complete response. An open loop measures from the intended time.
    pub p50_ms: f64,
    pub p90_ms: f64,
    pub p99_ms: f64,
    pub p999_ms: f64,
    /// Bets acknowledged during the measurement.
    pub acknowledged: u64,
    /// Acknowledged bets that returned the same order when their reference was resent through another node.
    pub found: u64,
    /// Acknowledged bets that could not be verified, because no other node answered.
    pub unasked: u64,
    /// Failed requests, by code. The outcome of a `BROKEN_CONNECTION` is unknown.
    pub refused: BTreeMap<String, u64>,
    /// CPU time of the node processes. Known only for an embedded cluster.
    pub cpu_us_per_bet: Option<f64>,
    /// CPU time of this process, which runs the clients.
    pub client_cpu_us_per_bet: f64,
    pub fsyncs_per_bet: f64,
    pub log_bytes_per_bet: f64,
    /// Log entries committed in all Raft groups.
    pub commits_per_bet: f64,
    pub rss_mb_per_node: Option<f64>,
    pub cells: u16,
    /// How many cells each node led at the end.
    pub leaders: Vec<u32>,
    /// Fraction of bets whose wallet and market are in different cells.
    pub funded_across_cells: Option<f64>,
    pub audit_sum: i128,
    pub conserved: bool,
    pub notes: Vec<String>,
}

impl Report {
    pub fn checks(&self) -> Checks {
        let Self { acknowledged, found, unasked, audit_sum, conserved, .. } = *self;
        Checks { acknowledged, found, unasked, audit_sum, conserved, notes: self.notes.clone() }
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(
            f,
            "{:.0} bets/s over {} with {} clients, {} a call, for {:.1} s",
            self.bets_per_second, self.mode, self.clients, self.batch, self.seconds
        )?;
        let Self { p50_ms, p90_ms, p99_ms, p999_ms, .. } = *self;
        writeln!(f, "{}", Latency { p50_ms, p90_ms, p99_ms, p999_ms })?;
        for (code, count) in &self.refused {
            writeln!(f, "{count} refused: {code}")?;
        }
        if let Some(cpu) = self.cpu_us_per_bet {
            writeln!(f, "{cpu:.1} us CPU a bet in the nodes, {:.1} in the clients", self.client_cpu_us_per_bet)?;
        } else {
            writeln!(f, "{:.1} us CPU a bet in the clients", self.client_cpu_us_per_bet)?;
        }
        writeln!(
            f,
            "{:.3} fsyncs, {:.0} bytes of log and {:.2} entries a bet; {} cells, led {:?}",
            self.fsyncs_per_bet, self.log_bytes_per_bet, self.commits_per_bet, self.cells, self.leaders
        )?;
        if let Some(share) = self.funded_across_cells {
            writeln!(f, "{:.1} % of the bets were funded from another cell", share * 100.0)?;
        }
        if let Some(rss) = self.rss_mb_per_node {
            writeln!(f, "{rss:.0} MB a node")?;
        }
        self.checks().fmt(f)
    }
}
