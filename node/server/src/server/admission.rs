//! The protocol for nodes that the mesh does not connect yet: a new node joins, or two members that know different
//! topologies introduce themselves. It also takes a new operator's token from the holder of the CA's key.
//!
//! It has its own ALPN on the mesh's port. A connection carries one postcard [`Request`] and one [`Response`]: append
//! variants only.

mod answer;
mod introduce;
mod join;
mod recover;

use std::time::Duration;

use quinn::{Connection, VarInt};
use serde::{Deserialize, Serialize};
use stakehold_raft::{NodeId, plain, topology::NodeRole};

pub(crate) use self::{answer::Admission, introduce::keep_peers};
pub use self::{join::join, recover::recover_token};

/// No node has this id, and no member hands out a certificate for it. One therefore proves possession of the CA's key.
const CA_HOLDER: NodeId = NodeId(0);
/// A topology of the largest cluster takes about 250 kB.
const MESSAGE_BYTES_MAX: usize = 1 << 19;
/// A join may wait through an election of the meta cell.
const EXCHANGE_TIMEOUT: Duration = Duration::from_secs(20);

#[derive(Serialize, Deserialize)]
enum Request {
    Join(Application),
    /// From a node with a certificate: its encoded topology.
    Introduce(Vec<u8>),
    /// From [`CA_HOLDER`]: the hash of a new operator's token.
    RecoverToken([u8; 32]),
}

#[derive(Clone, Serialize, Deserialize)]
pub struct Application {
    pub secret: [u8; 32],
    /// A P-256 point.
    pub public_key: Vec<u8>,
    /// Derived from the private key, so that only its holder can repeat the join.
    pub proof: [u8; 32],
    pub name: Option<String>,
    pub role: NodeRole,
    pub quic: String,
    pub http: String,
    pub zone: String,
    /// The names and addresses for its certificate.
    pub hosts: Vec<String>,
    /// Its clock as it sent this.
    pub now_ms: u64,
}

#[derive(Serialize, Deserialize)]
enum Response {
    Joined(Welcome),
    /// No other member would answer differently.
    Refused(String),
    /// Another attempt may succeed, perhaps at one of these further addresses.
    TryAgain(String, Vec<String>),
    /// The encoded topology of the node that was introduced to.
    Topology(Vec<u8>),
    TokenStored,
}

#[derive(Serialize, Deserialize)]
pub struct Welcome {
    pub node: NodeId,
    pub cert_pem: String,
    /// The new node's `founding.json`.
    pub founding: String,
}

async fn ask(connection: &Connection, request: &Request) -> Result<Response, String> {
    let exchange = async {
        let (mut send, mut receive) = connection.open_bi().await.map_err(|e| e.to_string())?;
        send.write_all(&plain::write(request, Vec::new())).await.map_err(|e| e.to_string())?;
        send.finish().map_err(|e| e.to_string())?;
        plain::read(&receive.read_to_end(MESSAGE_BYTES_MAX).await.map_err(|e| e.to_string())?)
    };
    let response = tokio::time::timeout(EXCHANGE_TIMEOUT, exchange).await;
    connection.close(VarInt::from_u32(0), b"");
    response.unwrap_or_else(|_| Err("it did not answer in time".into()))
}
