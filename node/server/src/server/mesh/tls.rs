//! QUIC and TLS settings of the mesh: authentication, failure detection, flow control and packet size.
//!
//! quinn's defaults suit internet clients. With them, peers would take half a minute to notice a node's restart.

use std::{sync::Arc, time::Duration};

use quinn::{
    AckFrequencyConfig, EndpointConfig, IdleTimeout, MtuDiscoveryConfig, TransportConfig, VarInt,
    congestion::CubicConfig,
    crypto::{
        CryptoError, HmacKey,
        rustls::{QuicClientConfig, QuicServerConfig},
    },
};
use rustls::server::WebPkiClientVerifier;

use super::MeshError;
use crate::identity::pki::{self, Credentials};

/// Raft, messages between cells, forwarded requests.
pub const ALPN_MESH: &[u8] = b"stakehold-mesh/1";
/// Catch-up traffic. It has its own connection because streams of one connection share congestion control.
pub const ALPN_BULK: &[u8] = b"stakehold-bulk/1";
/// Joins and introductions.
pub(crate) const ALPN_ADMISSION: &[u8] = b"stakehold-admission/1";
/// Clients of the exchange.
pub const ALPN_CLIENT: &[u8] = b"stakehold-client/1";
/// Clients of the HTTP API.
pub const ALPN_HTTP3: &[u8] = b"h3";

/// Idle timeout after which a peer is considered down.
const PEER_IDLE: Duration = Duration::from_millis(1_500);
/// The dialler's keep-alive interval. The response also reveals a restart of the peer.
const PEER_KEEP_ALIVE: Duration = Duration::from_millis(200);
/// The acceptor's idle timeout. QUIC uses the lower of both sides' values, so this affects only clients.
const CLIENT_IDLE: Duration = Duration::from_secs(30);
const CLIENT_KEEP_ALIVE: Duration = Duration::from_secs(5);
/// RTT estimate before the first sample. It determines when a lost initial packet is retransmitted.
const INITIAL_RTT: Duration = Duration::from_millis(20);
/// Flow control windows in bytes, per stream and per peer connection. A stream sustains 100 MB/s at an RTT of 80 ms.
const STREAM_WINDOW: u32 = 8 << 20;
pub(super) const PEER_WINDOW: u32 = 32 << 20;
const PEER_SEND_WINDOW: u64 = 32 << 20;
/// Clients get smaller windows, because there are many and their in-flight data uses this node's memory.
const CLIENT_WINDOW: u32 = 1 << 20;
pub(super) const CLIENT_SEND_WINDOW: u64 = 4 << 20;
/// A native client uses one bidirectional stream. Data on further streams would be buffered but never read. The HTTP/3
/// front end raises the limit for its connections.
const CLIENT_STREAMS: u32 = 1;
/// Upper bound for MTU discovery in bytes, reached on loopback or with jumbo frames. A GSO batch of ten packets stays
/// under the operating system's 64 KiB limit.
const MTU_MAX: u16 = 6_500;
/// Only for the side that dials a peer. The accepting side must choose its congestion controller before the handshake
/// tells a peer from a client on an unknown path, so it keeps quinn's default.
const PEER_INITIAL_WINDOW: u64 = 512 << 10;
const CONNECTION_ID_BYTES: usize = 8;
/// Packets per acknowledgement, and its maximum delay. On a busy stream, acknowledging every second packet takes a
/// large share of the CPU time.
const ACK_EVERY: u32 = 12;
const ACK_DELAY: Duration = Duration::from_millis(5);

fn transport(
    idle: Duration,
    keep_alive: Duration,
    receive: u32,
    send: u64,
    cubic: CubicConfig,
) -> Arc<TransportConfig> {
    let mut mtu = MtuDiscoveryConfig::default();
    mtu.upper_bound(MTU_MAX);
    let mut acks = AckFrequencyConfig::default();
    acks.ack_eliciting_threshold(VarInt::from_u32(ACK_EVERY)).max_ack_delay(Some(ACK_DELAY));
    let mut config = TransportConfig::default();
    config
        .max_idle_timeout(Some(IdleTimeout::try_from(idle).expect("seconds fit")))
        .keep_alive_interval(Some(keep_alive))
        .initial_rtt(INITIAL_RTT)
        .stream_receive_window(VarInt::from_u32(STREAM_WINDOW))
        .receive_window(VarInt::from_u32(receive))
        .send_window(send)
        .send_fairness(false)
        .max_concurrent_bidi_streams(VarInt::from_u32(CLIENT_STREAMS))
        .max_concurrent_uni_streams(VarInt::from_u32(16))
        .datagram_receive_buffer_size(None)
        .congestion_controller_factory(Arc::new(cubic))
        .mtu_discovery_config(Some(mtu))
        .ack_frequency_config(Some(acks));
    Arc::new(config)
}

/// Accepts a certificate from this cluster's CA, or none. The ALPN distinguishes peers from clients, and
/// [`super::accept`] refuses peers without a certificate.
pub(super) fn server(credentials: &Credentials) -> Result<quinn::ServerConfig, MeshError> {
    let credentials = credentials.clone();
    let verifier = WebPkiClientVerifier::builder_with_provider(credentials.roots, pki::provider())
        .allow_unauthenticated()
        .build()
        .map_err(|e| MeshError::Tls(e.to_string()))?;
    let mut tls = rustls::ServerConfig::builder_with_provider(pki::provider())
        .with_protocol_versions(&[&rustls::version::TLS13])
        .and_then(|b| b.with_client_cert_verifier(verifier).with_single_cert(credentials.chain, credentials.key))
        .map_err(|e| MeshError::Tls(e.to_string()))?;
    tls.alpn_protocols = [ALPN_MESH, ALPN_BULK, ALPN_CLIENT, ALPN_HTTP3, ALPN_ADMISSION].map(<[u8]>::to_vec).into();
    // No session resumption: every connection authenticates in full, and connections are long-lived.
    tls.send_tls13_tickets = 0;
    let tls = QuicServerConfig::try_from(tls).map_err(|e| MeshError::Tls(e.to_string()))?;
    let mut config = quinn::ServerConfig::with_crypto(Arc::new(tls));
    let cubic = CubicConfig::default();
    config.transport_config(transport(CLIENT_IDLE, CLIENT_KEEP_ALIVE, CLIENT_WINDOW, PEER_SEND_WINDOW, cubic));
    Ok(config)
}

/// The configuration for dialling peers with the given ALPN.
pub(super) fn dialler(credentials: &Credentials, alpn: &[u8]) -> Result<quinn::ClientConfig, MeshError> {
    let credentials = credentials.clone();
    let mut tls = rustls::ClientConfig::builder_with_provider(pki::provider())
        .with_protocol_versions(&[&rustls::version::TLS13])
        .and_then(|b| {
            b.with_root_certificates(credentials.roots).with_client_auth_cert(credentials.chain, credentials.key)
        })
        .map_err(|e| MeshError::Tls(e.to_string()))?;
    tls.alpn_protocols = vec![alpn.to_vec()];
    tls.resumption = rustls::client::Resumption::disabled();
    let tls = QuicClientConfig::try_from(tls).map_err(|e| MeshError::Tls(e.to_string()))?;
    let mut config = quinn::ClientConfig::new(Arc::new(tls));
    let mut cubic = CubicConfig::default();
    cubic.initial_window(PEER_INITIAL_WINDOW);
    config.transport_config(transport(PEER_IDLE, PEER_KEEP_ALIVE, PEER_WINDOW, PEER_SEND_WINDOW, cubic));
    Ok(config)
}

/// Derives the endpoint's secrets from the node's key, so that a restarted process can send valid stateless resets for
/// its predecessor's connections.
pub(super) fn endpoint(credentials: &Credentials, life: u64) -> EndpointConfig {
    let key = credentials.key.secret_der();
    let mut config = EndpointConfig::new(Arc::new(ResetKey(blake3::derive_key("stakehold mesh reset key 1", key))));
    let mut lives = blake3::Hasher::new_derive_key("stakehold mesh connection id key 1");
    lives.update(key).update(&life.to_le_bytes());
    let secret = *lives.finalize().as_bytes();
    config.cid_generator(move || Box::new(ConnectionIds { secret, issued: 0 }));
    config.max_udp_payload_size(MTU_MAX).expect("above the minimum");
    config
}

/// Generates connection ids that are unique across restarts. Unlike quinn's default, it does not validate incoming ids
/// with a per-process key: an id from an earlier process must get a stateless reset and not be ignored.
struct ConnectionIds {
    secret: [u8; 32],
    issued: u64,
}

impl quinn::ConnectionIdGenerator for ConnectionIds {
    fn generate_cid(&mut self) -> quinn::ConnectionId {
        self.issued += 1;
        quinn::ConnectionId::new(
            &blake3::keyed_hash(&self.secret, &self.issued.to_le_bytes()).as_bytes()[..CONNECTION_ID_BYTES],
        )
    }

    fn cid_len(&self) -> usize {
        CONNECTION_ID_BYTES
    }

    fn cid_lifetime(&self) -> Option<Duration> {
        None
    }
}

struct ResetKey([u8; 32]);

impl HmacKey for ResetKey {
    fn sign(&self, data: &[u8], signature_out: &mut [u8]) {
        signature_out.copy_from_slice(&blake3::keyed_hash(&self.0, data).as_bytes()[..signature_out.len()]);
    }

    fn signature_len(&self) -> usize {
        blake3::OUT_LEN
    }

    fn verify(&self, data: &[u8], signature: &[u8]) -> Result<(), CryptoError> {
        let mut own = vec![0; signature.len().min(blake3::OUT_LEN)];
        self.sign(data, &mut own);
        if subtle::ConstantTimeEq::ct_eq(own.as_slice(), signature).into() { Ok(()) } else { Err(CryptoError) }
    }
}

#[cfg(test)]
mod tests {
    use stakehold_raft::NodeId;

    use super::*;
    use crate::identity::{ClusterId, pki::Authority};

    #[tokio::test]
    async fn only_a_dialling_node_starts_with_a_large_congestion_window() {
        let now_ms = 1_790_000_000_000;
        let ca = Authority::create(ClusterId(1), now_ms).unwrap();
        let node = ca.issue(NodeId(1), &[], now_ms).unwrap();
        let own =
            Credentials::from_pem(ca.cert_pem.as_bytes(), node.cert_pem.as_bytes(), node.key_pem.as_bytes()).unwrap();
        let endpoint = quinn::Endpoint::server(server(&own).unwrap(), "127.0.0.1:0".parse().unwrap()).unwrap();
        let windows = async |config| {
            let dialling = endpoint.connect_with(config, endpoint.local_addr().unwrap(), "localhost").unwrap();
            let (dialled, accepted) = tokio::join!(dialling, async { endpoint.accept().await.unwrap().await });
            [dialled, accepted].map(|side| side.unwrap().congestion_state().initial_window())
        };
        let mut client = dialler(&own, ALPN_CLIENT).unwrap();
        client.transport_config(Arc::default());
        let [default, towards_client] = windows(client).await;
        assert_eq!(towards_client, default);
        assert_eq!(windows(dialler(&own, ALPN_MESH).unwrap()).await, [PEER_INITIAL_WINDOW, default]);
    }
}
