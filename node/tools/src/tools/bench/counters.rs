//! Samples the cluster's counters. The difference between two samples gives the cost per bet.

use std::time::Duration;

use stakehold_actors::api::{CellView, ClusterStatus, NodeView, Request, Response};
use stakehold_raft::ids::CellId;

use super::{run::Target, setup::insist};
use crate::{
    client::{ClientError, cluster::Exchange},
    protocol::cell_name,
    tools::harness::Usage,
};

/// Attempts to get a status in which every node is reachable.
const ATTEMPTS: u32 = 5;
const PAUSE: Duration = Duration::from_millis(100);

pub(super) struct Counters {
    pub status: ClusterStatus,
    pub usage: Option<Vec<Usage>>,
    pub own: Usage,
}

impl Counters {
    pub async fn take(target: &Target) -> Result<Self, ClientError> {
        let (usage, own) = ((target.usage)(), Usage::of(std::process::id()).unwrap_or_default());
        let mut status = fetch_status(&*target.exchange).await?;
        for _ in 1..ATTEMPTS {
            if status.nodes.iter().all(|node| node.reachable) {
                break;
            }
            tokio::time::sleep(PAUSE).await;
            status = fetch_status(&*target.exchange).await?;
        }
        Ok(Self { status, usage, own })
    }

    /// A counter's increase since `before`, summed over the nodes present in both samples.
    pub fn increase(&self, before: &Self, counter: fn(&NodeView) -> u64) -> u64 {
        let nodes = before.status.nodes.iter().zip(&self.status.nodes);
        let known = nodes.filter(|(then, now)| then.reachable && now.reachable);
        known.map(|(then, now)| counter(now).saturating_sub(counter(then))).sum()
    }

    /// A note naming the nodes that are missing from either sample.
    pub fn missing(&self, before: &Self) -> Option<String> {
        let nodes = before.status.nodes.iter().zip(&self.status.nodes);
        let missing = nodes.filter(|(then, now)| !then.reachable || !now.reachable);
        let missing: Vec<String> = missing.map(|(_, now)| format!("n{}", now.node)).collect();
        let sentence = || format!("fsyncs and bytes of log are without those of {}: no answer", missing.join(", "));
        (!missing.is_empty()).then(sentence)
    }

    /// Log entries committed since `before`. The cells of a group report the same log, which must count once. If the
    /// number of `groups` is unknown, a log is recognised by its leader, its term and its index in both samples.
    pub fn commits(&self, before: &Self, groups: Option<u16>) -> u64 {
        let committed = |cell: &CellView| cell.replicas.iter().map(|replica| replica.committed).max();
        let names_a_group = |cell: &CellView| {
            cell_name::parse(&cell.cell)
                .zip(groups)
                .is_none_or(|(cell, groups)| cell == CellId::META || cell.0 < groups)
        };
        let cells = before.status.cells.iter().zip(&self.status.cells).filter(|(_, now)| names_a_group(now));
        let mut logs: Vec<_> =
            cells.filter_map(|(then, now)| Some((now.leader, now.term, committed(then)?, committed(now)?))).collect();
        if groups.is_none() {
            logs.sort_unstable();
            logs.dedup();
        }
        logs.into_iter().map(|(_, _, then, now)| now.saturating_sub(then)).sum()
    }

    pub fn cpu_us(&self) -> Option<u64> {
        Some(self.usage.as_ref()?.iter().map(|usage| usage.cpu_us).sum())
    }
}

pub(super) fn rss_mb_per_node(usage: &[Usage]) -> f64 {
    usage.iter().map(|node| node.rss_bytes).sum::<u64>() as f64 / usage.len().max(1) as f64 / 1e6
}

/// Number of cells, excluding the meta cell.
pub(super) fn cell_count(status: &ClusterStatus) -> u16 {
    let meta = CellId::META.to_string();
    status.cells.iter().filter(|cell| cell.cell != meta).count() as u16
}

pub(super) async fn fetch_status(exchange: &dyn Exchange) -> Result<ClusterStatus, ClientError> {
    match insist(exchange, Request::Status).await? {
        Response::Status(status) => Ok(*status),
        _ => Err(ClientError::Protocol("The cluster answered a question for its status with something else.".into())),
    }
}

#[cfg(test)]
mod tests {
    use stakehold_actors::api::ReplicaView;

    use super::*;

    fn counters(nodes: [(bool, u64); 2]) -> Counters {
        let node = |(node, (reachable, fsyncs))| NodeView {
            node,
            incarnation: 0,
            reachable,
            leads: 0,
            fsyncs,
            log_bytes: 0,
            version: String::new(),
            note: None,
        };
        let nodes = (1..).zip(nodes).map(node).collect();
        let status = ClusterStatus { cluster: String::new(), nodes, cells: Vec::new() };
        Counters { status, usage: None, own: Usage::default() }
    }

    #[test]
    fn a_shared_log_counts_once() {
        let [before, after] = [[0; 4], [10, 7, 10, 7]].map(|indexes| {
            let mut counters = counters([(true, 0); 2]);
            for (cell, committed) in (0..).map(|n| CellId(n).to_string()).zip(indexes) {
                let replicas =
                    vec![ReplicaView { node: 1, applied: 0, committed, digest: String::new(), halted: None }];
                counters.status.cells.push(CellView { cell, leader: Some(1), term: 1, replicas, outbox: Vec::new() });
            }
            counters
        });
        assert_eq!([Some(2), Some(4), None].map(|groups| after.commits(&before, groups)), [17, 34, 17]);
    }

    #[test]
    fn an_unreachable_node_is_left_out_of_the_increase() {
        let (before, after) = (counters([(true, 5), (true, 7)]), counters([(true, 9), (false, 0)]));
        assert_eq!((after.increase(&before, |node| node.fsyncs), before.missing(&before)), (4, None));
        assert!(after.missing(&before).is_some_and(|sentence| sentence.contains("n2")));
    }
}
