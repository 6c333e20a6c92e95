//! `ctl cluster stats`.

use stakehold_actors::domain::types::Minor;

use super::{Output, Session, show};
use crate::{
    client::{ClientError, rest},
    protocol::{endpoints, json::stats::Stats},
};

pub(super) async fn run(session: &Session<'_>, seconds: u64) -> Result<Output, ClientError> {
    let body = session.client.fetch(endpoints::cluster::STATS.query("seconds", seconds)).await?;
    let Stats { total, missing_nodes, .. } = rest::read(&body)?;
    let rate = |count: u64| format!("{count} ({:.1}/s)", count as f64 / seconds as f64);
    let latency = |us: Option<u64>| show::maybe(us.map(|us| format!("{:.1} ms", us as f64 / 1e3)));
    let mut facts = vec![
        ("Period", format!("{seconds} s")),
        ("Calls", rate(total.calls)),
        ("Errors", rate(total.errors)),
        ("Bets", rate(total.bets)),
        ("Refusals", rate(total.refusals)),
        ("Matched", Minor(total.matched.try_into().unwrap_or(i64::MAX)).to_string()),
        ("Bet p50", latency(total.p50_us)),
        ("Bet p99", latency(total.p99_us)),
    ];
    facts.extend(missing_nodes.iter().map(|node| ("Not counted", format!("node {node}, which did not report"))));
    Ok(Output { text: show::facts(&facts), json: String::from_utf8_lossy(&body).into_owned(), failed: false })
}
