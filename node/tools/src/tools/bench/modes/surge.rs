//! Raises the load from a tenth of the cluster's maximum to twice it, and lowers it again.

use std::{fmt, time::Duration};

use serde::Serialize;
use tokio::time::Instant;

use super::{
    Bench,
    cancels::{self, Cancels},
    check_length,
};
use crate::{
    client::ClientError,
    tools::bench::{
        load::{OpenLoop, Pace},
        sample::{Phase, Sample, millis, split_at},
        tokens::Tokens,
        verify::Checks,
    },
};

/// Length of the search for the maximum, and of the calm before the surge.
const LEAD_IN_MAX: Duration = Duration::from_secs(10);
const IN_TIME: Duration = Duration::from_secs(1);
/// Latency is normal once 99 % of the calls of one window are acknowledged within twice the earlier p99.
const WINDOW: Duration = Duration::from_secs(1);
const WINDOW_STEP: Duration = Duration::from_millis(100);

#[derive(Clone, Copy, Debug)]
pub struct Options {
    /// Bets per second. If absent, a closed loop of `clients` measures it.
    pub max_rate: Option<u32>,
    pub clients: u32,
    pub in_flight: u32,
}

#[derive(Debug, Serialize)]
#[serde(tag = "mode", rename = "surge")]
pub struct Report {
    max_rate: u32,
    seconds: f64,
    /// Bets per second of the surge that were acknowledged within a second.
    in_time_per_second: f64,
    share_of_max: f64,
    recovery_ms: Option<f64>,
    cancels: cancels::Report,
    before: Phase,
    during: Phase,
    after: Phase,
    #[serde(flatten)]
    pub checks: Checks,
}

/// The rates of the three phases together, for [`check_length`].
pub fn total_rate(max_rate: u32) -> u32 {
    2 * (max_rate + max_rate.div_ceil(10))
}

pub async fn run(bench: &Bench<'_>, tokens: &Tokens, options: Options) -> Result<Report, ClientError> {
    let (Bench { load, duration, .. }, in_flight) = (bench, options.in_flight);
    let lead_in = LEAD_IN_MAX.min(*duration);
    let max_rate = match options.max_rate {
        Some(rate) => rate,
        None => find_maximum(bench, Pace::Closed { clients: options.clients }, lead_in).await?,
    };
    check_length(total_rate(max_rate), load.batch, bench.warm_up.max(*duration)).map_err(ClientError::Setup)?;
    let (calm, cancels) = (max_rate.div_ceil(10), Cancels::prepare(bench, tokens).await?);
    bench.warm_up(Pace::Open(OpenLoop { rate: calm, in_flight })).await;

    let start = Instant::now();
    let [rise, fall, end] = [0, 1, 2].map(|n| start + lead_in + *duration * n);
    let steps = [(calm, start, rise), (2 * max_rate, rise, fall), (calm, fall, end)];
    let schedule = steps.into_iter().flat_map(|(rate, from, to)| load.schedule(rate, from, to));
    let (samples, cancels) = tokio::join!(load.open_loop(schedule, in_flight), cancels.send(rise, fall));

    let mut checks = bench.check(&samples).await?;
    let (before, rest) = split_at(&samples, rise);
    let (during, after) = split_at(rest, fall);
    let in_time = during.iter().filter(|sample| sample.is_acknowledged_within(IN_TIME)).count();
    let in_time_per_second = in_time as f64 * f64::from(load.batch) / duration.as_secs_f64();
    let (before, during) = (Phase::of(before), Phase::of(during));
    if during.unsent > 0 {
        checks.notes.push("the cluster did not get the whole surge: raise --in-flight".into());
    }
    let normal = Duration::try_from_secs_f64(2.0 * before.latency.p99_ms / 1000.0).ok();
    Ok(Report {
        max_rate,
        seconds: duration.as_secs_f64(),
        in_time_per_second,
        share_of_max: in_time_per_second / f64::from(max_rate),
        recovery_ms: normal.and_then(|normal| recovery(after, fall, end, normal)).map(millis),
        cancels,
        before,
        during,
        after: Phase::of(after),
        checks,
    })
}

async fn find_maximum(bench: &Bench<'_>, pace: Pace, duration: Duration) -> Result<u32, ClientError> {
    bench.warm_up(pace).await;
    (bench.progress)("finding the maximum", 0);
    match Phase::of(&bench.load.run(pace, duration).await).acknowledged {
        0 => Err(ClientError::Setup("No bet was acknowledged in time; raise --duration or give --max-rate.".into())),
        calls => Ok((calls as f64 * f64::from(bench.load.batch) / duration.as_secs_f64()).ceil() as u32),
    }
}

/// The time from `fall` to the start of the first window with normal latency.
fn recovery(samples: &[Sample], fall: Instant, end: Instant, normal: Duration) -> Option<Duration> {
    let window = WINDOW.min(end - fall);
    (0..).map(|n| WINDOW_STEP * n).take_while(|&delay| fall + delay + window <= end).find(|&delay| {
        let (calls, _) = split_at(split_at(samples, fall + delay).1, fall + delay + window);
        let slow = calls.iter().filter(|sample| !sample.is_acknowledged_within(normal)).count();
        !calls.is_empty() && slow * 100 <= calls.len()
    })
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { max_rate, seconds, in_time_per_second, cancels, before, during, after, checks, .. } = self;
        writeln!(f, "surge to twice the maximum of {max_rate} bets/s for {seconds:.1} s")?;
        let percent = self.share_of_max * 100.0;
        writeln!(f, "{in_time_per_second:.0} bets/s acknowledged within 1 s: {percent:.0} % of the maximum")?;
        match self.recovery_ms {
            Some(ms) => writeln!(f, "latency was normal {:.1} s after the surge", ms / 1000.0)?,
            None => writeln!(f, "latency did not return to normal")?,
        }
        write!(f, "cancels: {cancels}\nbefore: {before}\nduring: {during}\nafter: {after}\n{checks}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tools::bench::tests::{answered, ms};

    #[test]
    fn neither_slow_answers_nor_quick_refusals_are_a_recovery() {
        let fall = Instant::now();
        let sample = |n: u64| answered(fall + ms(10 * n), if n < 50 { 900 } else { 5 }, !(50..120).contains(&n));
        let samples: Vec<Sample> = (0..300).map(sample).collect();
        assert_eq!(recovery(&samples, fall, fall + ms(3_000), ms(10)), Some(ms(1_200)));
        assert_eq!(recovery(&samples, fall, fall + ms(3_000), ms(4)), None);
    }
}
