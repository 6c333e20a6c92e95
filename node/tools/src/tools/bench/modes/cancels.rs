//! Cancels resting orders during a surge as other users would: over HTTP, on new connections, with account tokens.

use std::{collections::BTreeMap, fmt, time::Duration};

use futures::{StreamExt as _, TryStreamExt as _, stream};
use serde::Serialize;
use stakehold_actors::{
    api::{CancelOrder, NewOrder, Request, Response, WhichOrder},
    domain::types::{Minor, OrderId, Side},
};
use tokio::time::{Instant, sleep_until, timeout_at};

use super::Bench;
use crate::{
    client::{ClientError, HttpClient},
    tools::bench::{
        http::Answer,
        sample::{BROKEN, Latency},
        setup::insist,
        tokens::Tokens,
        transport::{code_of, native_answer},
        verify::calls_at_once,
    },
};

const PER_SECOND: u32 = 20;
const COUNT_MAX: u64 = 2_000;
const WALLETS_MAX: u64 = 100;
/// Far above the prices at which the workload lays, so a back order rests.
const PRICE: u32 = 1_000;
const SIZE: Minor = Minor(200);
/// Longer than a request's deadline.
const TIMEOUT: Duration = Duration::from_secs(12);

pub(super) struct Cancels(Vec<(HttpClient, Request)>);

#[derive(Debug, Serialize)]
pub(super) struct Report {
    sent: usize,
    /// Cancels that removed their order at the first attempt.
    served: usize,
    refused: BTreeMap<String, u64>,
    #[serde(flatten)]
    latency: Latency,
}

impl Cancels {
    /// Places the orders to be cancelled.
    pub async fn prepare(bench: &Bench<'_>, tokens: &Tokens) -> Result<Self, ClientError> {
        let (workload, client, nodes) = (bench.workload(), bench.load.new_clients(1), &tokens.nodes()?);
        let wallets = workload.wallets.min(WALLETS_MAX);
        let tokens = &tokens.issue(workload, wallets, bench.progress).await?;
        let prepare = |n: u64| async move {
            let (bet, account) = (workload.bet(client, n), workload.account(1 + n % wallets));
            let (market, orders) = (bet.market, vec![NewOrder::plain(bet.runner, Side::Back, PRICE, SIZE)]);
            let place = Request::Place { account, market, reference: workload.reference(client, n), orders };
            let answer = native_answer(Ok(insist(&*bench.target.exchange, place).await?));
            let Some(Answer::Taken { first, .. }) = answer else {
                return Err(ClientError::Setup(format!("An order to cancel cannot be placed: {}.", code(answer))));
            };
            let orders = vec![CancelOrder { which: WhichOrder::Id(OrderId(first)), reduction: None }];
            let node = nodes[n as usize % nodes.len()].with_token(Some(&tokens[(n % wallets) as usize]));
            Ok((node, Request::Cancel { account, market, orders }))
        };
        let count = (bench.duration * PER_SECOND).as_secs().clamp(1, COUNT_MAX);
        stream::iter(0..count).map(prepare).buffered(calls_at_once(1)).try_collect().await.map(Self)
    }

    /// Sends each cancel once, evenly spaced from `start` to `end`.
    pub async fn send(self, start: Instant, end: Instant) -> Report {
        let sent = self.0.len();
        let cancels = (0..).zip(self.0).map(|(n, (node, request))| async move {
            let due = start + (end - start) * n / sent as u32;
            sleep_until(due).await;
            match timeout_at(due + TIMEOUT, node.call(request)).await {
                Ok(Ok(Response::Cancelled { reports, .. })) if reports.len() == 1 => {
                    reports[0].outcome.as_ref().map(|_| due.elapsed()).map_err(code_of)
                }
                other => Err(code(other.ok().and_then(native_answer))),
            }
        });
        let outcomes = futures::future::join_all(cancels).await;
        let latency = Latency::of(outcomes.iter().map(|outcome| outcome.as_ref().ok().copied()));
        let (served, mut refused) = (outcomes.iter().flatten().count(), BTreeMap::new());
        for code in outcomes.into_iter().filter_map(Result::err) {
            *refused.entry(code).or_default() += 1;
        }
        Report { sent, served, refused, latency }
    }
}

fn code(failure: Option<Answer>) -> String {
    if let Some(Answer::Refused(code)) = failure { code } else { BROKEN.into() }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} of {} served", self.served, self.sent)?;
        for (code, count) in &self.refused {
            write!(f, ", {count} {code}")?;
        }
        write!(f, "; {}", self.latency)
    }
}
