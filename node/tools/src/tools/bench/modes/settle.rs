//! Settles one large market while an open loop trades in the others.

use std::{cell::Cell, fmt, time::Duration};

use serde::Serialize;
use tokio::time::{Instant, sleep_until};

use super::Bench;
use crate::{
    client::ClientError,
    tools::bench::{
        fill::{FilledMarket, SETTLEMENT_TIMEOUT, payees},
        load::{OpenLoop, Pace},
        sample::{Phase, millis, split_at},
        verify::Checks,
    },
};

#[derive(Debug, Serialize)]
#[serde(tag = "mode", rename = "settle")]
pub struct Report {
    bets: u64,
    wallets: u64,
    rate: u32,
    /// From the request until the payouts have reached the wallets.
    settlement_ms: f64,
    /// The p99 during the settlement over the p99 before it.
    p99_ratio: Option<f64>,
    before: Phase,
    during: Phase,
    after: Phase,
    #[serde(flatten)]
    pub checks: Checks,
}

/// The longest time for which the other markets trade.
pub fn length_max(duration: Duration) -> Duration {
    2 * duration + SETTLEMENT_TIMEOUT
}

pub async fn run(bench: &Bench<'_>, open: OpenLoop, bets: u64) -> Result<Report, ClientError> {
    let market = FilledMarket::new(bench, bench.workload().markets.len() as u64, bets, bench.progress).await?;
    let payees = payees(bench).await?;
    bench.warm_up(Pace::Open(open)).await;

    let start = Instant::now();
    let (requested, end) = (start + bench.duration, Cell::new(start + length_max(bench.duration)));
    let schedule = bench.load.schedule(open.rate, start, end.get()).take_while(|due| *due < end.get());
    let trading = async { Ok(bench.load.open_loop(schedule, open.in_flight).await) };
    let settlement = async {
        sleep_until(requested).await;
        market.settle(&payees).await?;
        let paid = Instant::now();
        end.set(paid + bench.duration);
        Ok::<_, ClientError>(paid)
    };
    let (samples, paid) = tokio::try_join!(trading, settlement)?;

    let mut checks = bench.check(&samples).await?;
    market.find_again(&mut checks).await?;
    let (before, rest) = split_at(&samples, requested);
    let (during, after) = split_at(rest, paid);
    let [before, during, after] = [before, during, after].map(Phase::of);
    let is_comparable = during.calls > 0 && before.latency.p99_ms.is_finite();
    Ok(Report {
        bets,
        wallets: bench.workload().wallets,
        rate: open.rate,
        settlement_ms: millis(paid - requested),
        p99_ratio: is_comparable.then(|| during.latency.p99_ms / before.latency.p99_ms),
        before,
        during,
        after,
        checks,
    })
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { bets, wallets, rate, settlement_ms, p99_ratio, before, during, after, checks } = self;
        writeln!(f, "settled {bets} bets of {wallets} wallets in {settlement_ms:.0} ms")?;
        if let Some(ratio) = p99_ratio {
            writeln!(f, "other markets, at {rate} bets/s, had {ratio:.2} times their normal p99")?;
        }
        write!(f, "before: {before}\nduring: {during}\nafter: {after}\n{checks}")
    }
}
