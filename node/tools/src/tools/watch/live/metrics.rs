//! Turns the counters in the nodes' `/metrics` into the cluster's rates.

use std::time::Duration;

use futures::future::join_all;
use tokio::time::{Instant, timeout};

use crate::{client::HttpClient, protocol::endpoints, tools::watch::Rates};

const ANSWER_TIMEOUT: Duration = Duration::from_secs(3);

/// Requests, refusals and failed logins.
type Counters = [f64; 3];

pub struct Sampler<'a> {
    nodes: &'a [HttpClient],
    /// Each node's last answer.
    last: Vec<Option<(Instant, Counters)>>,
}

impl<'a> Sampler<'a> {
    pub fn new(nodes: &'a [HttpClient]) -> Self {
        Self { nodes, last: vec![None; nodes.len()] }
    }

    /// The sum of the rates since each node's last answer. A node that is silent or has restarted adds nothing.
    pub async fn sample(&mut self) -> Option<Rates> {
        let mut sum: Option<Rates> = None;
        for (last, answer) in self.last.iter_mut().zip(join_all(self.nodes.iter().map(read)).await) {
            let Some((now, counters)) = answer else { continue };
            if let Some((then, before)) = last.replace((now, counters))
                && counters[0] >= before[0]
            {
                let rate = |index: usize| (counters[index] - before[index]).max(0.0) / (now - then).as_secs_f64();
                let sum = sum.get_or_insert_default();
                sum.requests += rate(0);
                sum.refusals += rate(1);
                sum.failed_logins += rate(2);
            }
        }
        sum
    }
}

async fn read(node: &HttpClient) -> Option<(Instant, Counters)> {
    let body = timeout(ANSWER_TIMEOUT, node.fetch(endpoints::node::METRICS)).await.ok()?.ok()?;
    Some((Instant::now(), counters(str::from_utf8(&body).ok()?)))
}

fn counters(text: &str) -> Counters {
    let [mut requests, mut refusals, mut failed_logins] = [0.0; 3];
    for (series, value) in text.lines().filter_map(|line| line.strip_prefix("stakehold_")?.rsplit_once(' ')) {
        let Ok(value) = value.parse::<f64>() else { continue };
        let (name, labels) = series.split_once('{').unwrap_or((series, ""));
        match name {
            "http_requests_total" | "native_calls_total" => {
                requests += value;
                if labels.contains(r#"status="4xx""#) || labels.contains(r#"outcome="refused""#) {
                    refusals += value;
                }
            }
            "logins_denied_total" => failed_logins += value,
            _ => {}
        }
    }
    [requests, refusals, failed_logins]
}

#[cfg(test)]
mod tests {
    #[test]
    fn requests_of_both_transports_are_summed() {
        let text = r#"# HELP stakehold_http_requests Requests answered 7
stakehold_http_requests_total{route="place",status="2xx"} 100
stakehold_http_requests_total{route="place",status="4xx"} 20
stakehold_http_request_seconds_count{route="place"} 120
stakehold_native_calls_total{outcome="refused"} 3
stakehold_native_calls_total{outcome="done"} 1000
stakehold_logins_denied_total 5
"#;
        assert_eq!(super::counters(text), [1123.0, 23.0, 5.0]);
    }
}
