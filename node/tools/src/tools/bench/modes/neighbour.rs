//! Runs an open loop while one account sends each customer operation in turn, as fast as it is allowed.
//!
//! [`fixtures`] builds the large markets and the account, [`forms`] gives each operation its dearest form, and [`flood`]
//! sends it. A rest before each operation lets the account's debts end, and measures the normal latency.

mod fixtures;
mod flood;
mod forms;

use std::{cell::Cell, collections::BTreeMap, fmt};

use serde::Serialize;
use stakehold_actors::api::ClusterStatus;
use tokio::time::{Instant, sleep};

use self::fixtures::Fixtures;
use super::{Bench, check_length};
use crate::{
    client::{ClientError, HttpClient, Target, rest},
    protocol::endpoints,
    tools::bench::{
        counters::fetch_status,
        load::{OpenLoop, Pace},
        sample::{Phase, Sample, split_at},
        verify::Checks,
    },
};

#[derive(Clone, Copy, Debug)]
pub struct Options<'a> {
    pub open: OpenLoop,
    /// Bets in the largest market. The other fixtures grow with it, up to their limits.
    pub bets: u64,
    /// Names from the OpenAPI document. Empty for all.
    pub operations: &'a [String],
}

#[derive(Debug, Serialize)]
#[serde(tag = "mode", rename = "neighbour")]
pub struct Report {
    rate: u32,
    /// The second half of each rest.
    normal: Phase,
    /// The most harmful first.
    operations: Vec<Harm>,
    #[serde(flatten)]
    pub checks: Checks,
}

#[derive(Debug, Serialize)]
struct Harm {
    operation: String,
    /// The others' p99 over their normal p99.
    p99_ratio: f64,
    /// The most terms by which a cell advanced.
    elections: u64,
    /// The neighbour's responses by HTTP status, which is 0 for a broken connection.
    statuses: BTreeMap<u16, u64>,
    others: Phase,
}

pub async fn run(bench: &Bench<'_>, target: &Target, options: Options<'_>) -> Result<Report, ClientError> {
    let (operator, OpenLoop { rate, in_flight }) = (HttpClient::new(target)?, options.open);
    let document = rest::read(&operator.fetch(endpoints::node::OPENAPI).await?)?;
    let routes = forms::routes(&document, options.operations)?;
    let length = bench.duration * 2 * routes.len() as u32;
    check_length(rate, bench.load.batch, length.max(bench.warm_up)).map_err(ClientError::Setup)?;
    let fixtures = Fixtures::build(bench, &operator, options.bets).await?;
    let forms: Vec<_> = routes.iter().map(|route| forms::dearest(route, &fixtures)).collect::<Result<_, _>>()?;
    let neighbour = Target { token: Some(fixtures.token.clone()), ..target.clone() };
    bench.warm_up(Pace::Open(options.open)).await;

    let (start, is_over) = (Instant::now(), Cell::new(false));
    // Each operation also waits for its last answers.
    let schedule = bench.load.schedule(rate, start, start + 2 * length + flood::ANSWER_TIMEOUT * routes.len() as u32);
    let trading = async { Ok(bench.load.open_loop(schedule.take_while(|_| !is_over.get()), in_flight).await) };
    let flooding = async {
        let (mut turns, mut status) = (Vec::new(), fetch_status(&*bench.target.exchange).await?);
        for (route, form) in routes.iter().zip(forms) {
            (bench.progress)(&route.name, (turns.len() * 1000 / routes.len()) as u64);
            sleep(bench.duration).await;
            let began = Instant::now();
            let statuses = flood::send(&neighbour, form, bench.duration).await?;
            let ended = Instant::now();
            let before = std::mem::replace(&mut status, fetch_status(&*bench.target.exchange).await?);
            turns.push((route.name.clone(), began, ended, elections(&before, &status), statuses));
        }
        is_over.set(true);
        Ok::<_, ClientError>(turns)
    };
    let (samples, turns) = tokio::try_join!(trading, flooding)?;

    let checks = bench.check(&samples).await?;
    let between = |from, to| split_at(split_at(&samples, from).1, to).0;
    let rests = turns.iter().flat_map(|(_, began, ..)| between(*began - bench.duration / 2, *began));
    let normal = Phase::of(&rests.cloned().collect::<Vec<Sample>>());
    let harm = |(operation, began, ended, elections, statuses)| {
        let others = Phase::of(between(began, ended));
        Harm { operation, p99_ratio: others.latency.p99_ms / normal.latency.p99_ms, elections, statuses, others }
    };
    let mut operations: Vec<Harm> = turns.into_iter().map(harm).collect();
    operations.sort_by(|a, b| b.elections.cmp(&a.elections).then(b.p99_ratio.total_cmp(&a.p99_ratio)));
    Ok(Report { rate, normal, operations, checks })
}

fn elections(before: &ClusterStatus, after: &ClusterStatus) -> u64 {
    before.cells.iter().zip(&after.cells).map(|(then, now)| now.term.saturating_sub(then.term)).max().unwrap_or(0)
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "others, at {} bets/s, normally: {}", self.rate, self.normal)?;
        writeln!(f, "{:<22} p99 ratio   p50 ms   p99 ms  failed  elections  neighbour's statuses", "operation")?;
        for Harm { operation, p99_ratio, elections, statuses, others } in &self.operations {
            let (p50, p99, failed) = (others.latency.p50_ms, others.latency.p99_ms, others.calls - others.acknowledged);
            let statuses: Vec<_> = statuses.iter().map(|(status, count)| format!("{status}: {count}")).collect();
            let statuses = statuses.join(", ");
            writeln!(
                f,
                "{operation:<22} {p99_ratio:>9.1} {p50:>8.1} {p99:>8.1} {failed:>7} {elections:>10}  {statuses}"
            )?;
        }
        write!(f, "{}", self.checks)
    }
}
