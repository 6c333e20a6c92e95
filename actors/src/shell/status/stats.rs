//! Counts this node's calls by the second, and merges the counts of all nodes.

use std::{
    collections::BTreeMap,
    ops::Range,
    sync::{Arc, Mutex, MutexGuard},
};

use futures::future::join_all;
use stakehold_raft::NodeId;

use super::REPORT_TIMEOUT_MS;
use crate::{
    api::{
        ApiError, Kind, Request, Response,
        stats::{ClusterStats, Counts, SECONDS_MAX},
    },
    domain::types::OrderView,
    shell::router::{
        Router,
        rpc::{PeerRequest, PeerResponse},
    },
};

pub struct Stats {
    router: Arc<Router>,
    /// By Unix second.
    seconds: Mutex<BTreeMap<u64, Counts>>,
}

/// A call in flight. Holds the monotonic start time if the call is a bet.
#[derive(Clone, Copy)]
pub struct Begun(Option<u64>);

impl Stats {
    pub fn new(router: Arc<Router>) -> Self {
        Self { router, seconds: Mutex::default() }
    }

    pub fn begin(&self, request: &Request) -> Begun {
        Begun((request.spec().kind == Kind::Bet).then(|| self.router.world.clock.monotonic_ns()))
    }

    pub fn finish(&self, Begun(bet): Begun, bet_delay_ms: u64, outcome: Result<&Response, &ApiError>) {
        let (now, mut seconds) = (self.router.now_ms() / 1_000, self.seconds());
        if !seconds.contains_key(&now) {
            seconds.retain(|second, _| second.abs_diff(now) <= SECONDS_MAX);
        }
        let counts = seconds.entry(now).or_default();
        counts.calls += 1;
        counts.errors += u64::from(outcome.is_err_and(is_failure));
        let Some(begun_ns) = bet else { return };
        let took_us = self.router.world.clock.monotonic_ns().saturating_sub(begun_ns) / 1_000;
        counts.latency.record(took_us.saturating_sub(bet_delay_ms * 1_000));
        let mut count = |accepted: Option<&OrderView>| match accepted {
            Some(order) => {
                counts.bets += 1;
                counts.matched = counts.matched.saturating_add_signed(order.matched.0);
            }
            None => counts.refusals += 1,
        };
        match outcome {
            Ok(Response::Placed { reports, .. }) => {
                reports.iter().for_each(|report| count(report.outcome.as_ref().ok()))
            }
            Ok(Response::Order(order)) => count(Some(order)),
            Ok(Response::Batch(Ok(orders))) => orders.iter().map(Some).for_each(count),
            Ok(Response::CashedOut(result)) => result.orders.iter().map(Some).for_each(count),
            Ok(Response::Batch(Err(_))) | Err(ApiError::Refused(_)) => count(None),
            _ => {}
        }
    }

    pub fn local(&self, range: Range<u64>) -> Vec<(u64, Counts)> {
        let seconds = self.seconds();
        seconds
            .iter()
            .filter(|(second, _)| range.contains(second))
            .map(|(second, counts)| (*second, counts.clone()))
            .collect()
    }

    pub async fn cluster(&self, seconds: u64) -> ClusterStats {
        let to = self.router.now_ms() / 1_000;
        let from = to.saturating_sub(seconds.min(SECONDS_MAX));
        let members: Vec<NodeId> = self.router.host.topology().members().map(|(id, _)| id).collect();
        let reports = join_all(members.iter().map(|member| self.report(*member, from, to))).await;
        let mut stats = ClusterStats {
            seconds: (from..to).map(|second| (second, Counts::default())).collect(),
            missing: Vec::new(),
        };
        for (member, report) in members.iter().zip(reports) {
            match report {
                Some(report) => {
                    report.iter().for_each(|(second, counts)| stats.seconds.entry(*second).or_default().add(counts))
                }
                None => stats.missing.push(member.0),
            }
        }
        stats
    }

    async fn report(&self, node: NodeId, from: u64, to: u64) -> Option<Vec<(u64, Counts)>> {
        if node == self.router.world.node {
            return Some(self.local(from..to));
        }
        match self
            .router
            .request(node, &PeerRequest::Stats { from, to }, self.router.now_ms() + REPORT_TIMEOUT_MS)
            .await
        {
            Ok(PeerResponse::Stats(seconds)) => Some(seconds),
            _ => None,
        }
    }

    fn seconds(&self) -> MutexGuard<'_, BTreeMap<u64, Counts>> {
        self.seconds.lock().expect("the statistics lock is not poisoned")
    }
}

/// Whether the cluster is at fault, and not the request.
fn is_failure(error: &ApiError) -> bool {
    match error {
        ApiError::Busy { .. }
        | ApiError::Unavailable
        | ApiError::Unknown
        | ApiError::DiskFull { .. }
        | ApiError::Held => true,
        ApiError::Refused(_)
        | ApiError::Invalid(_)
        | ApiError::Forbidden
        | ApiError::ApprovalRequired { .. }
        | ApiError::FreshLoginRequired => false,
    }
}
