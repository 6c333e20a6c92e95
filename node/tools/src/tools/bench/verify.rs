//! Finds the acknowledged bets again, and audits the books.
//!
//! A bet is found if resending its reference through another node returns the same order. This doubles the number of
//! requests but trusts no server-side counter: a lost bet would be placed again under a new order id.

use std::{cell::Cell, fmt, time::Duration};

use futures::{StreamExt as _, stream};
use serde::Serialize;
use stakehold_actors::api::{Request, Response};
use tokio::time::{Instant, sleep};

use super::{
    http::Answer,
    load::Load,
    run::Progress,
    sample::{Call, Outcome, Sample},
    setup::insist,
    transport::Transport,
};
use crate::client::{ClientError, cluster::Exchange, unexpected};

/// How long a call is retried. Covers a leader election, or timeouts at two frozen nodes.
const RETRY_TIMEOUT: Duration = Duration::from_secs(60);
const TRANSIENT: [&str; 7] =
    ["BUSY", "UNAVAILABLE", "DISK_FULL", "OUTCOME_UNKNOWN", "TOO_MANY_REQUESTS", "HTTP_503", "HTTP_429"];
const EXAMPLES_MAX: usize = 10;

/// The checks that end every run. The counts are bets.
#[derive(Debug, Default, Serialize)]
pub struct Checks {
    pub acknowledged: u64,
    pub found: u64,
    /// Acknowledged bets that could not be verified, because no other node answered.
    pub unasked: u64,
    pub audit_sum: i128,
    pub conserved: bool,
    pub notes: Vec<String>,
}

/// Calls of `batch` orders to keep in flight outside a measurement: at most half of what one cell admits.
pub(super) fn calls_at_once(batch: u32) -> usize {
    (1_024 / batch as usize).clamp(1, 128)
}

impl Checks {
    pub(super) async fn find_again(&mut self, load: &Load, samples: &[Sample], progress: &Progress<'_>) {
        // After one call has run out of retries, each further one would wait just as long.
        let gave_up = &Cell::new(false);
        let repeats = samples.iter().enumerate().filter_map(|(index, sample)| {
            let Outcome::Answered { node, answer: Answer::Taken { first, last }, .. } = sample.outcome else {
                return None;
            };
            Some(async move {
                let repeat = resend(&load.transport, node.into(), sample.call, [first, last]);
                (index, Answer::Taken { first, last }, if gave_up.get() { None } else { repeat.await })
            })
        });
        let mut repeats = stream::iter(repeats).buffer_unordered(calls_at_once(load.batch));
        while let Some((index, expected, answer)) = repeats.next().await {
            gave_up.set(gave_up.get() || answer.is_none());
            let Call { client, n, batch } = samples[index].call;
            self.count(load.transport.workload.reference(client, n), batch, &expected, answer);
            if index.is_multiple_of(1_000) {
                progress("finding bets again", (index * 1000 / samples.len()) as u64);
            }
        }
    }

    /// Counts an acknowledged call of `batch` bets by the answer to its repeat.
    pub(super) fn count(&mut self, name: impl fmt::Display, batch: u32, expected: &Answer, answer: Option<Answer>) {
        self.acknowledged += u64::from(batch);
        match answer {
            Some(answer) if answer == *expected => self.found += u64::from(batch),
            Some(answer) if self.notes.len() < EXAMPLES_MAX => {
                self.notes.push(format!("{name} was {expected:?} and is {answer:?}"));
            }
            Some(_) => {}
            None => self.unasked += u64::from(batch),
        }
    }

    pub(super) async fn audit(&mut self, exchange: &dyn Exchange) -> Result<(), ClientError> {
        let audit = match insist(exchange, Request::Audit).await? {
            Response::Audit(audit) => audit,
            other => return Err(unexpected(&other)),
        };
        (self.audit_sum, self.conserved) = (audit.sum, audit.conserved && audit.sum == 0);
        self.notes.extend(audit.problems.iter().map(|problem| format!("audit: {problem}")));
        Ok(())
    }

    pub fn verdict(&self) -> Result<(), String> {
        let lost = self.acknowledged - self.found - self.unasked;
        match (self.conserved, lost, self.unasked) {
            (false, ..) => Err("Money is not conserved; see the audit.".into()),
            (true, 1.., _) => Err("Some acknowledged bets were not found again; see the notes.".into()),
            (true, 0, 1..) => {
                Err("Some acknowledged bets could not be asked for again; start the other nodes and run it again."
                    .into())
            }
            (true, 0, 0) => Ok(()),
        }
    }
}

impl fmt::Display for Checks {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{} acknowledged, {} of them found again", self.acknowledged, self.found)?;
        if self.unasked > 0 {
            writeln!(f, "{} could not be asked for again", self.unasked)?;
        }
        for note in &self.notes {
            writeln!(f, "{note}")?;
        }
        let verdict = if self.conserved { "money is conserved" } else { "MONEY IS NOT CONSERVED" };
        write!(f, "audit: all accounts add up to {}, {verdict}", self.audit_sum)
    }
}

/// Resends a call that node `origin` acknowledged, retrying on overload and broken connections. `None` on timeout.
async fn resend(transport: &Transport, origin: usize, call: Call, ids: [u64; 2]) -> Option<Answer> {
    let (started, mut node) = (Instant::now(), origin);
    while started.elapsed() < RETRY_TIMEOUT {
        node = transport.node_from(node + 1, Some(origin));
        match transport.repeat(node, call, ids).await {
            Some(Answer::Refused(code)) if TRANSIENT.contains(&code.as_str()) => {}
            None => {}
            answer => return answer,
        }
        sleep(Duration::from_millis(20)).await;
    }
    None
}
