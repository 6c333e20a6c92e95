//! Measures throughput, latency and the cost of a bet under a steady load.

use std::fmt;

use serde::Serialize;
use stakehold_raft::ids::{Cells, kind};
use tokio::time::Instant;

use super::Bench;
use crate::{
    client::ClientError,
    tools::bench::{
        cost::{Cost, Meters},
        counters::{Counters, cell_count, rss_mb_per_node},
        load::Pace,
        report::Report,
        sample::{Latency, Phase, Sample},
        verify::Checks,
        workload::Workload,
    },
};

#[derive(Debug, Serialize)]
pub struct Measurement {
    #[serde(flatten)]
    pub report: Report,
    #[serde(flatten)]
    offered: Option<Offered>,
    #[serde(flatten)]
    cost: Option<Cost>,
}

/// The schedule of an open loop.
#[derive(Debug, Serialize)]
struct Offered {
    rate: u32,
    calls: u64,
    unsent: u64,
}

impl fmt::Display for Measurement {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(Offered { rate, calls, unsent }) = self.offered {
            writeln!(f, "open loop at {rate} bets/s: {calls} calls were due, {unsent} of them not sent")?;
        }
        self.report.fmt(f)?;
        self.cost.iter().try_for_each(|cost| write!(f, "\n{cost}"))
    }
}

pub async fn run(bench: &Bench<'_>, pace: Pace) -> Result<Measurement, ClientError> {
    bench.warm_up(pace).await;
    let before = Counters::take(bench.target).await?;
    let (meters, started) = (Meters::read(&bench.pids), Instant::now());
    let samples = bench.load.run(pace, bench.duration).await;
    let meters_after = Meters::read(&bench.pids);
    let after = Counters::take(bench.target).await?;
    let Checks { acknowledged, found, unasked, audit_sum, conserved, mut notes } = bench.check(&samples).await?;

    let Phase { calls, refused, unsent, latency, .. } = Phase::of(&samples);
    let taken = || samples.iter().filter(|sample| sample.acknowledged_at().is_some());
    let (clients, Latency { p50_ms, p90_ms, p99_ms, p999_ms }, elapsed, offered) = match pace {
        Pace::Closed { clients } => (clients, Latency::of(taken().map(Sample::answered_after)), bench.duration, None),
        Pace::Open(open) => {
            // Late bets count, so the time that they took must count too.
            let end = taken().filter_map(Sample::acknowledged_at).fold(started + bench.duration, Instant::max);
            (open.in_flight, latency, end - started, Some(Offered { rate: open.rate, calls, unsent }))
        }
    };
    notes.extend(after.missing(&before));
    if refused.contains_key("TOO_MANY_REQUESTS") {
        notes.push("wallets reached limits.account_rate: use more --wallets".into());
    }
    let (seconds, cells) = (elapsed.as_secs_f64(), cell_count(&after.status));
    let per_bet = |amount: u64| amount as f64 / acknowledged.max(1) as f64;
    let report = Report {
        mode: bench.load.transport.protocol().into(),
        clients,
        batch: bench.load.batch,
        wallets: bench.workload().wallets,
        markets: bench.workload().markets.len() as u32,
        seconds,
        bets_per_second: if seconds > 0.0 { found as f64 / seconds } else { 0.0 },
        p50_ms,
        p90_ms,
        p99_ms,
        p999_ms,
        acknowledged,
        found,
        unasked,
        refused,
        cpu_us_per_bet: after.cpu_us().zip(before.cpu_us()).map(|(now, then)| per_bet(now.saturating_sub(then))),
        client_cpu_us_per_bet: per_bet(after.own.cpu_us.saturating_sub(before.own.cpu_us)),
        fsyncs_per_bet: per_bet(after.increase(&before, |node| node.fsyncs)),
        log_bytes_per_bet: per_bet(after.increase(&before, |node| node.log_bytes)),
        commits_per_bet: per_bet(after.commits(&before, bench.groups)),
        rss_mb_per_node: after.usage.as_deref().map(rss_mb_per_node),
        cells,
        leaders: after.status.nodes.iter().map(|node| node.leads).collect(),
        funded_across_cells: across_cells(bench.workload(), taken(), cells),
        audit_sum,
        conserved,
        notes,
    };
    Ok(Measurement { report, offered, cost: Cost::between(meters, meters_after, acknowledged) })
}

/// The fraction of bets funded from outside their market's cell. Computed locally, since ids map to fixed cells.
fn across_cells<'a>(workload: &Workload, samples: impl Iterator<Item = &'a Sample>, cells: u16) -> Option<f64> {
    let cells = Cells::new(cells).ok()?;
    let (mut all, mut across) = (0_u64, 0_u64);
    for bet in samples.map(|sample| workload.bet(sample.call.client, sample.call.n)) {
        all += 1;
        across += u64::from(bet.market.cell() != Some(cells.cell_of(kind::ACCOUNT, bet.account.0).0));
    }
    (all > 0).then(|| across as f64 / all as f64)
}
