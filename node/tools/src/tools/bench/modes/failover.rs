//! Kills a leader under an open loop. It stays down, so the acknowledged bets must be found on the other nodes.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    time::Duration,
};

use serde::Serialize;
use stakehold_actors::api::ClusterStatus;
use stakehold_raft::ids::CellId;
use tokio::time::{Instant, sleep_until};

use super::Bench;
use crate::{
    client::ClientError,
    tools::bench::{
        counters::fetch_status,
        load::{OpenLoop, Pace},
        sample::{Phase, Sample, millis, split_at},
        verify::Checks,
        workload::Workload,
    },
};

#[derive(Debug, Serialize)]
#[serde(tag = "mode", rename = "failover")]
pub struct Report {
    rate: u32,
    killed_node: u16,
    /// The cells with markets that it led.
    cells_led: usize,
    /// From the kill until each of these has acknowledged a later bet.
    pause_ms: Option<f64>,
    before: Phase,
    during: Phase,
    after: Phase,
    #[serde(flatten)]
    checks: Checks,
}

/// `kill` ends the process of the node with the given id.
pub async fn run(bench: &Bench<'_>, open: OpenLoop, kill: impl FnOnce(u16)) -> Result<Report, ClientError> {
    bench.warm_up(Pace::Open(open)).await;
    let leader = busiest_leader(&fetch_status(&*bench.target.exchange).await?, bench.workload());
    let (node, cells) = leader.ok_or_else(|| ClientError::Setup("No market has a leader to kill.".into()))?;

    let failure = async {
        sleep_until(Instant::now() + bench.duration / 3).await;
        let killed = Instant::now();
        kill(node);
        killed
    };
    let (samples, killed) = tokio::join!(bench.load.run(Pace::Open(open), bench.duration), failure);

    let checks = bench.check(&samples).await?;
    let (earlier, later) = split_at(&samples, killed);
    let cell_of = |sample: &Sample| bench.workload().bet(sample.call.client, sample.call.n).market.cell();
    let affected =
        later.iter().filter_map(|sample| Some((cell_of(sample).filter(|cell| cells.contains(cell))?, sample)));
    let pause = pause(affected, killed);
    // Calls that were in flight at the kill are part of the failure.
    let is_over = |sample: &&Sample| sample.answered_after().is_some_and(|latency| sample.due + latency <= killed);
    let (before, rest) = samples.split_at(earlier.iter().take_while(is_over).count());
    let (during, after) = split_at(rest, killed + pause.unwrap_or(bench.duration));
    let [before, during, after] = [before, during, after].map(Phase::of);
    let (cells_led, pause_ms) = (cells.len(), pause.map(millis));
    Ok(Report { rate: open.rate, killed_node: node, cells_led, pause_ms, before, during, after, checks })
}

/// The node that leads the most cells with markets of the run, and those cells.
fn busiest_leader(status: &ClusterStatus, workload: &Workload) -> Option<(u16, BTreeSet<u16>)> {
    let leaders: BTreeMap<_, _> = status.cells.iter().filter_map(|cell| Some((&cell.cell, cell.leader?))).collect();
    let mut led = BTreeMap::<u16, BTreeSet<u16>>::new();
    for cell in workload.markets.iter().filter_map(|market| market.cell()) {
        if let Some(&leader) = leaders.get(&CellId(cell).to_string()) {
            led.entry(leader).or_default().insert(cell);
        }
    }
    led.into_iter().max_by_key(|(_, cells)| cells.len())
}

/// The time until the last cell's first acknowledgement. `None` if a cell acknowledged none of its calls.
fn pause<'a>(calls: impl Iterator<Item = (u16, &'a Sample)>, killed: Instant) -> Option<Duration> {
    let mut pauses = BTreeMap::new();
    for (cell, sample) in calls {
        let pause = pauses.entry(cell).or_insert(Duration::MAX);
        *pause = sample.acknowledged_at().map_or(*pause, |at| (at - killed).min(*pause));
    }
    pauses.into_values().max().filter(|pause| *pause < Duration::MAX)
}

impl Report {
    pub fn verdict(&self) -> Result<(), String> {
        self.checks.verdict()?;
        self.pause_ms
            .map(drop)
            .ok_or_else(|| "The pause did not end during the run; raise --duration or --rate.".into())
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { rate, killed_node, cells_led, pause_ms, before, during, after, checks } = self;
        writeln!(f, "killed n{killed_node}, the leader of {cells_led} cells, at {rate} bets/s")?;
        if let Some(ms) = pause_ms {
            writeln!(f, "its markets paused for {ms:.0} ms")?;
        }
        write!(f, "before: {before}\nduring: {during}\nafter: {after}\n{checks}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tools::bench::tests::{answered, ms};

    #[test]
    fn the_pause_lasts_until_every_cell_has_acknowledged_a_bet() {
        let killed = Instant::now();
        let calls = [(1, 0, 300, true), (2, 10, 1, false), (2, 20, 900, true), (2, 500, 5, true)]
            .map(|(cell, due, latency, is_taken)| (cell, answered(killed + ms(due), latency, is_taken)));
        let of_first = |count: usize| pause(calls[..count].iter().map(|(cell, sample)| (*cell, sample)), killed);
        assert_eq!([0, 1, 2, 4].map(of_first), [None, Some(ms(300)), None, Some(ms(505))]);
    }
}
