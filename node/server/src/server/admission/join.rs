//! A new node's side of a join.

use std::{
    net::{Ipv4Addr, Ipv6Addr, SocketAddr},
    sync::Arc,
    time::Duration,
};

use quinn::{ClientConfig, Endpoint, crypto::rustls::QuicClientConfig};
use rustls::RootCertStore;
use rustls_pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject as _};
use stakehold_raft::seam::Clock;
use tokio::time::{sleep, timeout};

use super::{Application, Request, Response, Welcome, ask};
use crate::{
    identity::{
        join_token::JoinTokenText,
        pki::{self, Issued},
    },
    server::mesh::ALPN_ADMISSION,
};

const ROUNDS: u32 = 4;
const ROUND_PAUSE: Duration = Duration::from_secs(1);
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
const SEEDS_MAX: usize = 32;
/// Every node's certificate has this name. The secret is sent only to a holder of one from the token's CA.
const SERVER_NAME: &str = "localhost";

/// Asks the token's seeds in turn. A repeated application gets the same answer, so every failure can be retried.
///
/// # Errors
/// A sentence for the operator.
pub async fn join(token: &JoinTokenText, application: &Application, clock: &dyn Clock) -> Result<Welcome, String> {
    let tls = client_config(&token.ca, None).map_err(|error| format!("The join token's CA is unusable: {error}."))?;
    let (mut seeds, mut answer, mut failure) = (token.seeds.clone(), None, String::new());
    for round in 0..ROUNDS {
        if round > 0 {
            sleep(ROUND_PAUSE).await;
        }
        for seed in seeds.clone() {
            let request = || Request::Join(Application { now_ms: clock.now_ms(), ..application.clone() });
            match ask_seed(&tls, &seed, request).await {
                Ok(Response::Joined(welcome)) => return Ok(welcome),
                Ok(Response::Refused(why)) => return Err(why),
                Ok(Response::TryAgain(why, others)) => {
                    // A pointer to a signer says less than the signer's own answer.
                    answer = if others.is_empty() { Some(why) } else { answer.or(Some(why)) };
                    let new: Vec<String> = others.into_iter().filter(|other| !seeds.contains(other)).collect();
                    seeds.extend(new);
                    seeds.truncate(SEEDS_MAX);
                }
                Ok(Response::Topology(_) | Response::TokenStored) => {
                    failure = format!("{seed}: its answer makes no sense")
                }
                Err(why) => failure = format!("{seed}: {why}"),
            }
        }
    }
    Err(answer.unwrap_or_else(|| {
        format!("No member answers over UDP at {} ({failure}); check the network.", seeds.join(", "))
    }))
}

/// The request is made once the connection is open.
pub(super) async fn ask_seed(
    tls: &ClientConfig,
    seed: &str,
    request: impl Fn() -> Request,
) -> Result<Response, String> {
    let mut failure = "its name has no address".to_owned();
    let resolved = timeout(CONNECT_TIMEOUT * 3, tokio::net::lookup_host(seed)).await;
    for address in resolved.map_err(|_| "its name is not resolved in time")?.map_err(|e| e.to_string())? {
        let local: SocketAddr =
            if address.is_ipv4() { (Ipv4Addr::UNSPECIFIED, 0).into() } else { (Ipv6Addr::UNSPECIFIED, 0).into() };
        let connect = async {
            let endpoint = Endpoint::client(local).map_err(|e| e.to_string())?;
            let connecting = endpoint.connect_with(tls.clone(), address, SERVER_NAME).map_err(|e| e.to_string())?;
            timeout(CONNECT_TIMEOUT, connecting).await.map_err(|_| "no answer")?.map_err(|e| e.to_string())
        };
        match connect.await {
            Ok(connection) => return ask(&connection, &request()).await,
            Err(why) => failure = why,
        }
    }
    Err(failure)
}

pub(super) fn client_config(ca: &[u8], own: Option<&Issued>) -> Result<ClientConfig, Box<dyn std::error::Error>> {
    let mut roots = RootCertStore::empty();
    roots.add(ca.into())?;
    let tls = rustls::ClientConfig::builder_with_provider(pki::provider())
        .with_protocol_versions(&[&rustls::version::TLS13])?
        .with_root_certificates(roots);
    let mut tls = match own {
        Some(own) => {
            let certificate = CertificateDer::from_pem_slice(own.cert_pem.as_bytes())?;
            tls.with_client_auth_cert(vec![certificate], PrivateKeyDer::from_pem_slice(own.key_pem.as_bytes())?)?
        }
        None => tls.with_no_client_auth(),
    };
    tls.alpn_protocols = vec![ALPN_ADMISSION.to_vec()];
    Ok(ClientConfig::new(Arc::new(QuicClientConfig::try_from(tls)?)))
}
