//! The messages by which nodes share the topology and report to each other. They are postcard: append variants only.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use futures::{StreamExt, future::join_all, stream::FuturesUnordered};
use serde::{Deserialize, Serialize};
use tokio::{sync::mpsc, time::Instant};

use super::Cluster;
use crate::{
    ids::{CellId, NodeId},
    machine::Machine,
    mesh::{Incoming, Kind},
    plain, seldom, timer,
    topology::{Change, NodeReport, NodeState, Refusal, Topology},
};

/// Election timeouts to wait for a report. A request to the meta leader may include a poll, and gets four times as long.
const POLL_ELECTIONS: u32 = 2;
/// A node that the meta leader has not polled for this long asks its peers for the topology.
const FETCH_AFTER: Duration = Duration::from_secs(2);

#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Request {
    /// Asks for a report. Brings the sender's topology, unless the receiver is known to have it.
    Poll(Option<Topology>),
    /// Asks for the receiver's topology, if it is newer.
    Fetch { known: u64 },
    /// The same for the meta leader, which reads linearizably.
    Read { known: u64 },
    /// For the meta leader.
    Change { change: Change, is_dry_run: bool },
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Response {
    Report(NodeReport),
    Topology(Option<Topology>),
    Refused(Refusal),
    /// The receiver does not lead the meta cell, or lost its quorum.
    Unavailable,
}

impl<M: Machine> Cluster<M> {
    pub(super) async fn serve(self: Arc<Self>, mut requests: mpsc::UnboundedReceiver<Incoming>) {
        let mut in_flight = FuturesUnordered::new();
        loop {
            tokio::select! {
                biased;
                Some(()) = in_flight.next() => {}
                Some(incoming) = requests.recv() => in_flight.push(self.reply(incoming)),
                else => return,
            }
        }
    }

    async fn reply(&self, incoming: Incoming) {
        let is_removed = self.host.topology().state_of(incoming.from) == Some(NodeState::Removed);
        let response = match plain::read::<Request>(&incoming.body) {
            Ok(request) if !is_removed || matches!(request, Request::Fetch { .. }) => {
                if matches!(request, Request::Poll(_)) && self.host.leader_of(CellId::META) == Some(incoming.from) {
                    self.state().polled_at = Some(Instant::now());
                }
                timer::timeout(self.leader_timeout(), self.respond(&request)).await.unwrap_or(Response::Unavailable)
            }
            _ => Response::Unavailable,
        };
        self.host.mesh.reply(incoming.reply, |to| *to = plain::write(&response, std::mem::take(to)));
    }

    async fn respond(&self, request: &Request) -> Response {
        let newer = |known: u64| {
            let topology = self.host.topology();
            Response::Topology((topology.version > known).then(|| (*topology).clone()))
        };
        match request {
            Request::Poll(topology) => {
                topology.iter().for_each(|topology| self.hear_of(topology.clone()));
                Response::Report(self.report())
            }
            Request::Fetch { known } => newer(*known),
            Request::Read { known } => match self.read_as_leader().await {
                Some(stored) if stored.version >= *known => newer(*known),
                _ => Response::Unavailable,
            },
            Request::Change { change, is_dry_run } => match self.change_as_leader(change, *is_dry_run).await {
                Some(Ok(topology)) => Response::Topology(Some(topology)),
                Some(Err(refusal)) => Response::Refused(refusal),
                None => Response::Unavailable,
            },
        }
    }

    fn poll_timeout(&self) -> Duration {
        self.host.config.election.1 * POLL_ELECTIONS
    }

    pub(super) fn leader_timeout(&self) -> Duration {
        self.poll_timeout() * 4
    }

    async fn ask_peer(&self, node: NodeId, request: &Request, timeout: Duration) -> Option<Response> {
        // An older version would drop the whole frame. A topology is stored only when none is left.
        if self.host.topology().version == 0 {
            return None;
        }
        self.ask_any_peer(node, request, timeout).await
    }

    async fn ask_any_peer(&self, node: NodeId, request: &Request, timeout: Duration) -> Option<Response> {
        let body = plain::write(request, Vec::new());
        let call = self.host.mesh.call(node, Kind::Cluster, CellId::META.0, |to| to.extend_from_slice(&body));
        plain::read(&timer::timeout(timeout, call).await.ok()?.ok()?).ok()
    }

    pub(super) async fn ask_meta_leader(&self, request: &Request) -> Option<Response> {
        match self.host.leader_of(CellId::META)? {
            own if own == self.host.world.node => {
                timer::timeout(self.leader_timeout(), self.respond(request)).await.ok()
            }
            leader => self.ask_peer(leader, request, self.leader_timeout()).await,
        }
    }

    /// A topology that includes every change committed before this call.
    pub(super) async fn read_linearizably(&self) -> Option<Arc<Topology>> {
        let request = Request::Read { known: self.host.topology().version };
        let Response::Topology(newer) = self.ask_meta_leader(&request).await? else { return None };
        newer.into_iter().for_each(|topology| self.host.adopt(topology));
        Some(self.host.topology())
    }

    /// Asks one node for its report, even before a topology is stored. A peer that predates topologies then drops a
    /// frame, so this is for a cluster that is believed to be empty.
    pub async fn report_of(&self, node: NodeId) -> Option<NodeReport> {
        if node == self.host.world.node {
            return Some(self.report());
        }
        match self.ask_any_peer(node, &Request::Poll(None), self.poll_timeout()).await? {
            Response::Report(report) => Some(report),
            _ => None,
        }
    }

    /// The reports of those nodes that answer in time.
    pub(super) async fn poll(&self, nodes: &[NodeId]) -> BTreeMap<NodeId, NodeReport> {
        let replies = join_all(nodes.iter().map(|node| self.poll_node(*node))).await;
        nodes.iter().zip(replies).filter_map(|(node, report)| Some((*node, report?))).collect()
    }

    async fn poll_node(&self, node: NodeId) -> Option<NodeReport> {
        if node == self.host.world.node {
            return Some(self.report());
        }
        let topology = self.host.topology();
        if !self.host.mesh.connected(node) {
            return None;
        }
        let is_behind = self.state().versions.get(&node).is_none_or(|version| *version < topology.version);
        let request = Request::Poll(is_behind.then(|| (*topology).clone()));
        let Response::Report(report) = self.ask_peer(node, &request, self.poll_timeout()).await? else { return None };
        self.state().versions.insert(node, report.version);
        Some(report)
    }

    /// Asks the peers in turn. This is how a node learns that it was removed.
    pub(super) async fn fetch_when_unpolled(self: Arc<Self>) {
        for turn in 0..=usize::MAX {
            timer::sleep(FETCH_AFTER).await;
            let is_polled = self.state().polled_at.is_some_and(|at| at.elapsed() < FETCH_AFTER);
            if is_polled || self.meta().is_leader() {
                continue;
            }
            let view = self.host.view();
            let peers: Vec<NodeId> = view.storage.iter().copied().filter(|id| self.host.mesh.connected(*id)).collect();
            let Some(at) = turn.checked_rem(peers.len()) else { continue };
            let request = Request::Fetch { known: view.topology.version };
            if let Some(Response::Topology(Some(topology))) =
                self.ask_peer(peers[at], &request, self.poll_timeout()).await
            {
                self.hear_of(topology);
            }
        }
    }

    /// Nothing may depend on how soon a node hears of a topology in this way.
    fn hear_of(&self, topology: Topology) {
        if !seldom!("topology.missed") {
            self.host.adopt(topology);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        lines::{check, variants},
        topology::{RefusalKind, tests::sample},
    };

    #[test]
    fn the_encoding_is_stable() {
        check("cluster.txt", include_str!("../../../tests/golden/cluster.txt"), |lines| {
            let (topology, report, changes) = sample();
            lines.value("stored topology", &topology.encode());
            for (number, change) in changes.iter().enumerate() {
                lines.value(&format!("change {number}"), change);
            }
            variants!(lines, Request {
                "poll": Request::Poll(_) => Request::Poll(None),
                "fetch": Request::Fetch { .. } => Request::Fetch { known: 300 },
                "read": Request::Read { .. } => Request::Read { known: 300 },
                "change": Request::Change { .. } => Request::Change { change: Change::RevokeTokens, is_dry_run: true },
            });
            variants!(lines, Response {
                "report": Response::Report(_) => Response::Report(report.clone()),
                "topology": Response::Topology(_) => Response::Topology(None),
                "refused": Response::Refused(_) => Response::Refused(RefusalKind::BadToken.because("Spent.")),
                "unavailable": Response::Unavailable => Response::Unavailable,
            });
        });
    }
}
