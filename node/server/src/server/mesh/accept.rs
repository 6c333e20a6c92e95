//! Accepts QUIC connections, authenticates peers and hands clients to the front end.

use std::{
    collections::VecDeque,
    sync::{Arc, PoisonError},
    time::Duration,
};

use quinn::{Connection, Incoming, VarInt, crypto::rustls::HandshakeData};
use rustls_pki_types::CertificateDer;
use stakehold_raft::{NodeId, seam::Inbound};
use tokio::sync::{mpsc::error::TrySendError, oneshot};
use tracing::{debug, warn};

use super::{
    ALPN_ADMISSION, ALPN_BULK, ALPN_CLIENT, ALPN_HTTP3, ALPN_MESH, Mesh,
    lane::{CloseCode, LaneKind, close, greet},
    tls,
};
use crate::identity::pki;

/// Maximum concurrent handshakes. Beyond it the oldest is aborted, so that stalled handshakes cannot lock peers out.
const HANDSHAKES_MAX: usize = 256;
/// Above this many handshakes, new ones must validate their address with a QUIC Retry, because spoofing is cheap.
const RETRY_THRESHOLD: usize = 64;
/// Ample for two round trips and a signature. A slower handshake would tie up a slot.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);

pub(super) async fn run(mesh: Arc<Mesh>, inbound: Arc<dyn Inbound>) {
    // Oldest first. Dropping a sender aborts its handshake; a finished handshake closes the channel.
    let mut in_progress: VecDeque<oneshot::Sender<!>> = VecDeque::new();
    while let Some(incoming) = mesh.endpoint.accept().await {
        in_progress.retain(|slot| !slot.is_closed());
        if in_progress.len() > RETRY_THRESHOLD && !incoming.remote_address_validated() {
            // Fails only if the address is already validated.
            let _ = incoming.retry();
            continue;
        }
        if in_progress.len() >= HANDSHAKES_MAX {
            in_progress.pop_front();
        }
        let (slot, evicted) = oneshot::channel();
        in_progress.push_back(slot);
        let (mesh, inbound) = (mesh.clone(), inbound.clone());
        tokio::spawn(async move {
            let handshake = tokio::select! {
                done = complete_handshake(incoming) => done,
                _ = evicted => None,
            };
            if let Some((connection, alpn)) = handshake {
                match alpn.as_slice() {
                    ALPN_MESH => peer(&mesh, connection, LaneKind::Main, &inbound).await,
                    ALPN_BULK => peer(&mesh, connection, LaneKind::Bulk, &inbound).await,
                    ALPN_CLIENT => client(&mesh, ALPN_CLIENT, connection),
                    ALPN_ADMISSION => client(&mesh, ALPN_ADMISSION, connection),
                    ALPN_HTTP3 => hand_over(&mesh, ALPN_HTTP3, connection),
                    _ => close(&connection, CloseCode::Protocol, "unknown protocol"),
                }
            }
        });
    }
}

async fn complete_handshake(incoming: Incoming) -> Option<(Connection, Vec<u8>)> {
    let address = incoming.remote_address();
    let connection = match tokio::time::timeout(HANDSHAKE_TIMEOUT, incoming.into_future()).await {
        Ok(Ok(connection)) => connection,
        Ok(Err(error)) => {
            // Includes certificates from another CA.
            debug!(%address, %error, "a handshake failed");
            return None;
        }
        Err(_) => {
            debug!(%address, "a handshake took too long");
            return None;
        }
    };
    let data = connection.handshake_data()?.downcast::<HandshakeData>().ok()?;
    Some((connection, data.protocol?))
}

/// The known peer that the connection's certificate identifies.
fn identify(mesh: &Mesh, connection: &Connection) -> Option<NodeId> {
    let chain = connection.peer_identity()?.downcast::<Vec<CertificateDer<'static>>>().ok()?;
    pki::certified_node(chain.first()?, mesh.config.cluster).filter(|peer| mesh.lane(*peer, LaneKind::Main).is_some())
}

async fn peer(mesh: &Mesh, connection: Connection, kind: LaneKind, inbound: &Arc<dyn Inbound>) {
    let address = connection.remote_address();
    let Some(peer) = identify(mesh, &connection) else {
        if connection.peer_identity().is_some() {
            warn!(%address, "refused a connection: its certificate does not name a member of this cluster");
        }
        return close(&connection, CloseCode::NotAMember, "no certificate of a member of this cluster");
    };
    if peer > mesh.config.node {
        warn!(%address, %peer, "refused a connection: the node with the lower id dials");
        return close(&connection, CloseCode::WrongDirection, "the node with the lower id dials");
    }
    let Some(lane) = mesh.lane(peer, kind) else { return };
    connection.set_receive_window(VarInt::from_u32(tls::PEER_WINDOW));
    match greet(connection.clone(), kind, mesh.config.life, lane.groups).await {
        Ok(greeted) => lane.run(greeted, inbound).await,
        Err(error) if error.is_shutdown() => debug!(%address, %peer, %error, "a connection closed during its greeting"),
        Err(error) => {
            warn!(%address, %peer, %error, "a peer's connection came to nothing");
            close(&connection, CloseCode::Protocol, &error.to_string());
        }
    }
}

fn client(mesh: &Mesh, alpn: &[u8], connection: Connection) {
    connection.set_send_window(tls::CLIENT_SEND_WINDOW);
    connection.set_max_concurrent_uni_streams(VarInt::from_u32(0));
    hand_over(mesh, alpn, connection);
}

fn hand_over(mesh: &Mesh, alpn: &[u8], connection: Connection) {
    let clients = mesh.clients.lock().unwrap_or_else(PoisonError::into_inner);
    let Some(sender) = clients.get(alpn) else {
        return close(&connection, CloseCode::Busy, "this node does not serve clients now");
    };
    if let Err(TrySendError::Full(connection) | TrySendError::Closed(connection)) = sender.try_send(connection) {
        close(&connection, CloseCode::Busy, "too many clients are connecting; try again");
    }
}
