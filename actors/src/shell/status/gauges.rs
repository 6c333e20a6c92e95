//! Figures for the metrics endpoint: commit latency, replica lag and work in flight.

use std::sync::atomic::Ordering;

use stakehold_raft::CellId;

use crate::{
    domain::cell::Cell,
    shell::{
        leader::cell::CellLeader,
        replica::{ExchangeHost, LocalCells, metrics::BOUNDS_US},
    },
};

/// A histogram whose buckets are not cumulative.
#[derive(Clone, Debug, Default)]
pub struct LatencyView {
    pub sum_seconds: f64,
    pub count: u64,
    /// (upper bound in seconds, observations).
    pub buckets: Vec<(f64, u64)>,
}

/// One cell as this node's replica sees it.
#[derive(Clone, Debug)]
pub struct CellGauge {
    pub cell: CellId,
    /// Whether this node leads and has a quorum. An alert fires when no node does.
    pub leads: bool,
    /// Entries committed and not yet applied here.
    pub apply_lag: u64,
    /// Unacknowledged messages to other cells, and the time since the last progress.
    pub outbox_depth: u64,
    pub outbox_age_ms: u64,
    /// Money sent minus money received, in minor units. The sum over all cells is the money in transit.
    pub in_flight: i64,
    /// The sum of the cell's ledger, transit included. Anything but zero is a bug.
    pub conservation: i64,
    /// The total debt of the cell's accounts, in minor units.
    pub owed: i64,
    pub halted: bool,
    /// See [`format`](mod@crate::domain::past::format).
    pub format: u16,
}

/// This node's work in flight, active actors and log counters.
#[derive(Clone, Copy, Debug, Default)]
pub struct Load {
    pub calls: usize,
    /// Orders in a bet delay, which `calls` does not count.
    pub delayed: usize,
    /// Those of them that count against their accounts' limits.
    pub delay_shares: usize,
    pub markets: usize,
    pub wallets: usize,
    pub fsyncs: u64,
    pub log_bytes: u64,
    /// Times that a log segment, snapshot or volume was found corrupt.
    pub disk_damage: u64,
}

pub fn commit_latency(replicas: &LocalCells) -> LatencyView {
    let mut view =
        LatencyView { buckets: BOUNDS_US.iter().map(|us| (*us as f64 / 1e6, 0)).collect(), ..LatencyView::default() };
    for replica in replicas.iter() {
        view.sum_seconds += replica.commit_latency.sum_us.load(Ordering::Relaxed) as f64 / 1e6;
        view.count += replica.commit_latency.count.load(Ordering::Relaxed);
        for (total, bucket) in view.buckets.iter_mut().zip(&replica.commit_latency.buckets) {
            total.1 += bucket.load(Ordering::Relaxed);
        }
    }
    view
}

pub fn cell_gauges(replicas: &LocalCells) -> Vec<CellGauge> {
    replicas
        .iter()
        .map(|replica| {
            let status = replica.group.status();
            let totals = replica.read(|cell| cell.totals());
            let clamp = |sum: i128| sum.clamp(i64::MIN.into(), i64::MAX.into()) as i64;
            let outbox_depth: usize = status.outbox.values().sum();
            CellGauge {
                cell: replica.id,
                leads: replica.group.can_commit(),
                apply_lag: status.committed.saturating_sub(status.applied),
                outbox_depth: outbox_depth as u64,
                outbox_age_ms: replica.outbox_age.age_ms(replica.clock.now_ms()),
                in_flight: clamp(totals.transit),
                conservation: clamp(totals.sum()),
                owed: clamp(-totals.owed),
                halted: status.halted.is_some(),
                format: replica.read(Cell::format),
            }
        })
        .collect()
}

pub fn load(host: &ExchangeHost, leaders: &LocalCells<CellLeader>) -> Load {
    let log = host.status().log;
    let mut load =
        Load { fsyncs: log.syncs, log_bytes: log.bytes, disk_damage: host.damage_found(), ..Load::default() };
    for leader in leaders.iter() {
        load.calls += leader.admission.in_flight();
        load.delayed += leader.admission.delayed();
        load.markets += leader.markets.active();
        load.wallets += leader.wallets.active();
    }
    load
}
