//! A member's side: admits new nodes, answers introductions, and stores a recovered token.

use std::{sync::Arc, time::Duration};

use quinn::Connection;
use rustls_pki_types::CertificateDer;
use stakehold_actors::{
    api::Principal,
    domain::{acts::Deed, cell::Cell, types::Actor},
    shell::Exchange,
};
use stakehold_raft::{
    NodeId,
    host::Cluster,
    plain,
    seam::Clock,
    topology::{Applicant, Change, NodeState, RefusalKind, Topology},
};
use tokio::{
    sync::{Semaphore, mpsc},
    time::timeout,
};

use super::{Application, CA_HOLDER, EXCHANGE_TIMEOUT, MESSAGE_BYTES_MAX, Request, Response, Welcome};
use crate::{
    config::is_host_port,
    frontend::service::Api,
    identity::{
        founding::FoundingRecord,
        join_token::secret_hash,
        pki::{self, Authority},
    },
};

/// Connections served at once, for members and for others each.
const CONNECTIONS_MAX: usize = 32;
const REQUEST_TIMEOUT: Duration = Duration::from_secs(3);
const HOSTS_MAX: usize = 16;
/// Beyond this, the voters would take each other's clocks for wrong.
const SKEW_MS_MAX: u64 = 500;

pub(crate) struct Admission {
    pub cluster: Arc<Cluster<Cell>>,
    pub founding: FoundingRecord,
    /// Set if this node has the CA's key.
    pub authority: Option<Authority>,
    pub clock: Arc<dyn Clock>,
    pub exchange: Arc<Exchange>,
    pub api: Arc<Api>,
}

impl Admission {
    pub async fn serve(self: Arc<Self>, mut connections: mpsc::Receiver<Connection>) {
        let [others, members] = [(); 2].map(|()| Arc::new(Semaphore::new(CONNECTIONS_MAX)));
        while let Some(connection) = connections.recv().await {
            let peer = self.identify(&connection);
            let slots = if peer.is_some() { &members } else { &others };
            let Ok(permit) = slots.clone().try_acquire_owned() else { continue };
            let admission = self.clone();
            tokio::spawn(async move {
                let _ = timeout(EXCHANGE_TIMEOUT, admission.answer(&connection, peer)).await;
                drop(permit);
            });
        }
    }

    fn identify(&self, connection: &Connection) -> Option<NodeId> {
        let chain = connection.peer_identity()?.downcast::<Vec<CertificateDer<'static>>>().ok()?;
        pki::certified_node(chain.first()?, self.founding.cluster)
    }

    async fn answer(&self, connection: &Connection, peer: Option<NodeId>) -> Option<()> {
        let receive = async {
            let (send, mut receive) = connection.accept_bi().await.ok()?;
            Some((send, receive.read_to_end(MESSAGE_BYTES_MAX).await.ok()?))
        };
        let (mut send, request) = timeout(REQUEST_TIMEOUT, receive).await.ok()??;
        let response = match plain::read(&request).ok()? {
            Request::Join(application) => {
                self.admit(application).await.map_or_else(|refusal| refusal, Response::Joined)
            }
            Request::Introduce(topology) => self.compare(peer?, &topology),
            Request::RecoverToken(hash) if peer == Some(CA_HOLDER) => self.store_token(hash).await,
            Request::RecoverToken(_) => Response::Refused("Only the holder of the CA's key can do that.".into()),
        };
        send.write_all(&plain::write(&response, Vec::new())).await.ok()?;
        send.finish().ok()?;
        // Closing first could discard the response.
        timeout(REQUEST_TIMEOUT, connection.closed()).await.ok().map(drop)
    }

    async fn store_token(&self, hash: [u8; 32]) -> Response {
        tracing::warn!("the holder of the CA's key asks for an operator's token");
        self.api.note_or_log(Actor::Operator, "", Deed::new("recover_operator_token")).await;
        match self.exchange.create_token(Principal::Operator, hash).await {
            Ok(()) => Response::TokenStored,
            Err(_) => Response::TryAgain("The meta cell has no quorum; try again when it has.".into(), Vec::new()),
        }
    }

    fn compare(&self, peer: NodeId, theirs: &[u8]) -> Response {
        let host = self.cluster.host();
        if host.topology().state_of(peer) != Some(NodeState::Removed)
            && let Ok(theirs) = Topology::decode(theirs)
        {
            self.cluster.adopt(theirs);
        }
        Response::Topology(host.topology().encode())
    }

    /// Checks everything that can fail before the token is spent.
    async fn admit(&self, application: Application) -> Result<Welcome, Response> {
        let Application { secret, public_key, proof, name, role, quic, http, zone, hosts, now_ms } = application;
        let again = |why: String| Response::TryAgain(why, Vec::new());
        let (token, own_ms) = (secret_hash(&secret), self.clock.now_ms());
        // From the local topology, so that a caller without a token costs the meta cell nothing.
        if !self.cluster.host().topology().tokens.contains_key(&token) {
            return Err(again("The join token is unknown, revoked or expired; create another.".into()));
        }
        let Some(authority) = &self.authority else {
            let overview = self.cluster.overview().await;
            let signers = overview.reports.iter().filter(|(_, report)| report.can_sign);
            let addresses = signers.filter_map(|(id, _)| Some(overview.topology.nodes.get(id)?.quic.clone()));
            let why = "No member that answers has `tls.ca_key`; start one with it.";
            return Err(Response::TryAgain(why.into(), addresses.collect()));
        };
        if now_ms.abs_diff(own_ms) > SKEW_MS_MAX {
            let (ms, side) = (now_ms.abs_diff(own_ms), if now_ms > own_ms { "ahead of" } else { "behind" });
            return Err(again(format!("This machine's clock is {ms} ms {side} the cluster's; set it by NTP.")));
        }
        if hosts.len() > HOSTS_MAX || !is_host_port(&quic) {
            return Err(Response::Refused(format!("A node has a host and port, and at most {HOSTS_MAX} names.")));
        }
        let sign =
            |node| authority.certify(node, &public_key, &hosts, own_ms).map_err(|e| Response::Refused(e.to_string()));
        // Only a trial. This certificate must never leave the node.
        sign(CA_HOLDER)?;
        let key = blake3::keyed_hash(&proof, &public_key).into();
        let joined = self.cluster.change(Change::Join(Applicant { token, key, name, role, quic, http, zone })).await;
        let topology = joined.map_err(|refusal| match refusal.kind {
            RefusalKind::Unavailable => again(refusal.message),
            RefusalKind::Invalid | RefusalKind::UnknownNode | RefusalKind::Conflict | RefusalKind::BadToken => {
                Response::Refused(refusal.message)
            }
        })?;
        let node = topology.joined_with(&key).ok_or_else(|| again("The join was not recorded.".into()))?;
        tracing::info!(%node, name = topology.nodes[&node].name, "admitted a node");
        let founding = serde_json::to_string_pretty(&self.founding.for_joiner(node, &topology));
        Ok(Welcome { node, cert_pem: sign(node)?, founding: founding.map_err(|e| again(e.to_string()))? })
    }
}
