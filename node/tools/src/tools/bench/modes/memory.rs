//! Measures the nodes' resident memory after each round of filling, settling and filing markets.

use std::{fmt, time::Duration};

use serde::Serialize;
use tokio::time::{Instant, sleep};

use super::Bench;
use crate::{
    client::{ClientError, HttpClient},
    protocol::endpoints,
    tools::bench::{
        counters::rss_mb_per_node,
        fill::{FilledMarket, payees},
        setup::retry,
        verify::Checks,
    },
};

const GAUGE: &str = "stakehold_orders_in_memory";
const FILING_TIMEOUT: Duration = Duration::from_secs(300);
const POLL: Duration = Duration::from_millis(250);

#[derive(Clone, Copy, Debug)]
pub struct Options {
    pub rounds: u32,
    /// Per round.
    pub markets: u32,
    /// Per market.
    pub bets: u64,
}

#[derive(Debug, Serialize)]
#[serde(tag = "mode", rename = "memory")]
pub struct Report {
    wallets: u64,
    empty_rss_mb_per_node: f64,
    rounds: Vec<Round>,
    /// The memory after the last round over that after the first.
    growth: f64,
    #[serde(flatten)]
    pub checks: Checks,
}

#[derive(Debug, Serialize)]
struct Round {
    /// Including those of earlier rounds.
    bets: u64,
    /// From the last payout until no node had an order in memory.
    filing_seconds: f64,
    rss_mb_per_node: f64,
}

pub async fn run(bench: &Bench<'_>, nodes: &[HttpClient], options: Options) -> Result<Report, ClientError> {
    let unknown = || ClientError::Setup("The memory of the nodes' processes cannot be read.".into());
    let rss = || (bench.target.usage)().as_deref().map(rss_mb_per_node).ok_or_else(unknown);
    let (payees, empty_rss_mb_per_node) = (payees(bench).await?, rss()?);
    let (mut markets, mut rounds, total) = (Vec::new(), Vec::new(), u64::from(options.rounds * options.markets));
    for _ in 0..options.rounds {
        for _ in 0..options.markets {
            (bench.progress)("filling and settling", markets.len() as u64 * 1000 / total);
            let market = FilledMarket::new(bench, markets.len() as u64, options.bets, &|_, _| {}).await?;
            market.settle(&payees).await?;
            markets.push(market);
        }
        (bench.progress)("waiting for filing", markets.len() as u64 * 1000 / total);
        let filing_seconds = await_filing(nodes).await?.as_secs_f64();
        rounds.push(Round { bets: markets.len() as u64 * options.bets, filing_seconds, rss_mb_per_node: rss()? });
    }
    let mut checks = Checks::default();
    for (done, market) in (0..).zip(&markets) {
        (bench.progress)("finding bets again", done * 1000 / total);
        market.find_again(&mut checks).await?;
    }
    checks.audit(&*bench.target.exchange).await?;
    let growth = rounds[rounds.len() - 1].rss_mb_per_node / rounds[0].rss_mb_per_node;
    Ok(Report { wallets: bench.workload().wallets, empty_rss_mb_per_node, rounds, growth, checks })
}

async fn await_filing(nodes: &[HttpClient]) -> Result<Duration, ClientError> {
    let started = Instant::now();
    for node in nodes {
        loop {
            let metrics = retry(|| node.fetch(endpoints::node::METRICS)).await?;
            match orders_in_memory(&String::from_utf8_lossy(&metrics)) {
                None => return Err(ClientError::Protocol(format!("A node does not report {GAUGE}."))),
                Some(0) => break,
                Some(_) if started.elapsed() < FILING_TIMEOUT => sleep(POLL).await,
                Some(orders) => {
                    let seconds = FILING_TIMEOUT.as_secs();
                    return Err(ClientError::Setup(format!("{orders} settled orders were not filed in {seconds} s.")));
                }
            }
        }
    }
    Ok(started.elapsed())
}

/// The sum over a node's cells.
fn orders_in_memory(metrics: &str) -> Option<u64> {
    let value = |line: &str| line.strip_prefix(GAUGE)?.rsplit_once(' ')?.1.parse::<f64>().ok();
    metrics.lines().filter_map(value).reduce(|a, b| a + b).map(|sum| sum as u64)
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{:.0} MB a node with {} wallets and no bets", self.empty_rss_mb_per_node, self.wallets)?;
        for Round { bets, filing_seconds, rss_mb_per_node } in &self.rounds {
            writeln!(
                f,
                "{rss_mb_per_node:.0} MB after {bets} bets, filed {filing_seconds:.1} s after the last payout"
            )?;
        }
        write!(f, "{:.2} times the memory after {} times the bets\n{}", self.growth, self.rounds.len(), self.checks)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_gauge_is_summed_and_its_absence_is_not_zero() {
        let metrics = format!("# TYPE {GAUGE} gauge\n{GAUGE}{{cell=\"c0\"}} 7\n{GAUGE}{{cell=\"c1\"}} 2\nother 1\n");
        assert_eq!((orders_in_memory(&metrics), orders_in_memory("other 0")), (Some(9), None));
    }
}
