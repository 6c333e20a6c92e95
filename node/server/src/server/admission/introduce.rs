//! Keeps the mesh's peers equal to the members, and shares the topology with members that the mesh does not connect.
//!
//! The node with the lower id dials. After an absence it may know none of the current members, so they call it. This
//! is also how a removed node learns of its removal.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use futures::future::join_all;
use stakehold_actors::domain::cell::Cell;
use stakehold_raft::{NodeId, host::Cluster, seam::Transport, topology::Topology};

use super::{Request, Response, ask};
use crate::server::mesh::Mesh;

const INTERVAL: Duration = Duration::from_secs(2);
/// An absent member is called in one of this many rounds.
const ABSENT_ROUNDS: u64 = 15;

/// Runs until it is dropped. `overrides` replace the addresses in the topology.
pub(crate) async fn keep_peers(cluster: Arc<Cluster<Cell>>, mesh: Arc<Mesh>, overrides: BTreeMap<NodeId, String>) {
    let host = cluster.host();
    let peers = |topology: &Topology| -> BTreeMap<NodeId, String> {
        let others = topology.members().filter(|(id, _)| *id != host.node());
        others.map(|(id, node)| (id, overrides.get(&id).unwrap_or(&node.quic).clone())).collect()
    };
    let follow = async {
        let mut changes = host.changes();
        loop {
            mesh.set_peers(&peers(&host.topology()));
            if changes.changed().await.is_err() {
                return;
            }
        }
    };
    let call = async {
        for round in (0..ABSENT_ROUNDS).cycle() {
            tokio::time::sleep(INTERVAL).await;
            let topology = host.topology();
            let is_due = |id: &NodeId| !mesh.connected(*id) && (round == 0 || !topology.nodes[id].is_absent);
            let due = peers(&topology).into_iter().filter(|(id, _)| is_due(id));
            join_all(due.map(|(id, address)| introduce(&cluster, &mesh, id, address))).await;
        }
    };
    tokio::join!(follow, call);
}

async fn introduce(cluster: &Cluster<Cell>, mesh: &Mesh, peer: NodeId, address: String) -> Option<()> {
    let connection = mesh.connect_for_admission(peer, &address).await?;
    let request = Request::Introduce(cluster.host().topology().encode());
    let Response::Topology(theirs) = ask(&connection, &request).await.ok()? else { return None };
    cluster.adopt(Topology::decode(&theirs).ok()?);
    Some(())
}
