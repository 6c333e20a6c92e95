//! The current peers of the mesh, with their lanes and diallers.

use std::{
    collections::BTreeMap,
    sync::{Arc, PoisonError, Weak},
};

use quinn::Connection;
use stakehold_raft::{NodeId, seam::Inbound};
use tokio::task::AbortHandle;

use super::{
    ALPN_ADMISSION, ALPN_BULK, ALPN_MESH, Mesh, MeshError,
    dial::{Dialler, connect_any},
    lane::{Lane, LaneKind},
    resolve::Resolver,
    tls,
};
use crate::identity::pki::{Credentials, node_name};

pub(super) struct Peer {
    address: String,
    main: Arc<Lane>,
    bulk: Arc<Lane>,
    diallers: Vec<AbortHandle>,
}

impl Peer {
    pub fn lane(&self, kind: LaneKind) -> &Arc<Lane> {
        match kind {
            LaneKind::Main => &self.main,
            LaneKind::Bulk => &self.bulk,
        }
    }
}

/// What a started mesh needs to add a peer.
pub(super) struct Started {
    /// Weak, because the host owns the mesh. The task that accepts connections keeps it alive.
    inbound: Weak<dyn Inbound>,
    groups: Option<u16>,
    main: quinn::ClientConfig,
    bulk: quinn::ClientConfig,
    admission: quinn::ClientConfig,
}

impl Started {
    pub fn new(credentials: &Credentials, groups: Option<u16>, inbound: &Arc<dyn Inbound>) -> Result<Self, MeshError> {
        let [main, bulk, admission] =
            [ALPN_MESH, ALPN_BULK, ALPN_ADMISSION].map(|alpn| tls::dialler(credentials, alpn));
        Ok(Self { inbound: Arc::downgrade(inbound), groups, main: main?, bulk: bulk?, admission: admission? })
    }
}

impl Mesh {
    /// Connects to exactly these nodes from now on. A peer with a new address is disconnected first.
    pub(crate) fn set_peers(&self, addresses: &BTreeMap<NodeId, String>) {
        let Some(started) = self.started.get() else { return };
        let Some(inbound) = started.inbound.upgrade() else { return };
        let gone: Vec<Peer> = {
            let mut peers = self.peers.write().unwrap_or_else(PoisonError::into_inner);
            let gone = peers.extract_if(.., |id, peer| addresses.get(id) != Some(&peer.address));
            let gone = gone.map(|(_, peer)| peer).collect();
            for (id, address) in addresses {
                peers.entry(*id).or_insert_with(|| self.add_peer(started, &inbound, *id, address));
            }
            gone
        };
        // Outside the lock, because the host may send when it hears of a disconnect.
        for peer in gone {
            peer.diallers.iter().for_each(AbortHandle::abort);
            [peer.main, peer.bulk].iter().for_each(|lane| lane.shut(&inbound));
        }
    }

    fn add_peer(&self, started: &Started, inbound: &Arc<dyn Inbound>, id: NodeId, address: &str) -> Peer {
        let lane = |kind| Arc::new(Lane::new(id, kind, started.groups, &self.config.limits));
        let (main, bulk) = (lane(LaneKind::Main), lane(LaneKind::Bulk));
        let dial = |(lane, tls): (&Arc<Lane>, &quinn::ClientConfig)| {
            let dialler = Dialler {
                endpoint: self.endpoint.clone(),
                tls: tls.clone(),
                name: node_name(id, self.config.cluster),
                address: address.to_owned(),
                life: self.config.life,
                lane: lane.clone(),
                inbound: inbound.clone(),
            };
            tokio::spawn(dialler.run()).abort_handle()
        };
        let dialled = [(&main, &started.main), (&bulk, &started.bulk)].into_iter().filter(|_| id > self.config.node);
        let diallers = dialled.map(dial).collect();
        Peer { address: address.to_owned(), main, bulk, diallers }
    }

    /// Makes one attempt to reach a node with the admission protocol, whichever of the two has the lower id.
    pub(crate) async fn connect_for_admission(&self, peer: NodeId, address: &str) -> Option<Connection> {
        let (tls, name) = (&self.started.get()?.admission, node_name(peer, self.config.cluster));
        connect_any(&self.endpoint, tls, &name, &Resolver::resolve_once(address).await?).await.ok()
    }
}
