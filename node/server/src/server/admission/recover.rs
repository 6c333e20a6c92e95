//! The side of `stakehold recover-token`: proves possession of the CA's key with a certificate that it signs itself.

use rustls_pki_types::{CertificateDer, pem::PemObject as _};

use super::{
    CA_HOLDER, Request, Response,
    join::{ask_seed, client_config},
};
use crate::identity::pki::{self, Authority, Credentials};

/// Has the node at `address` store an operator's token.
///
/// # Errors
/// A sentence for the operator.
pub async fn recover_token(
    ca_pem: &str,
    ca_key: &str,
    address: &str,
    token_hash: [u8; 32],
    now_ms: u64,
) -> Result<(), String> {
    const NOT_A_CA: &str = "ca.pem is not the certificate of a cluster's CA.";
    let ca = CertificateDer::from_pem_slice(ca_pem.as_bytes()).map_err(|_| NOT_A_CA)?;
    let cluster = pki::cluster_of(&ca).ok_or(NOT_A_CA)?;
    let issue = |authority: Authority| authority.issue(CA_HOLDER, &[], now_ms);
    let own = Authority::renew(cluster, ca_key, now_ms).and_then(issue).map_err(|error| error.to_string())?;
    Credentials::from_pem(ca_pem.as_bytes(), own.cert_pem.as_bytes(), own.key_pem.as_bytes())
        .and_then(|credentials| credentials.check(CA_HOLDER, cluster, now_ms))
        .map_err(|_| "ca.key is not the key of ca.pem.")?;
    let tls = client_config(&ca, Some(&own)).map_err(|error| format!("The CA is unusable: {error}."))?;
    match ask_seed(&tls, address, || Request::RecoverToken(token_hash)).await {
        Ok(Response::TokenStored) => Ok(()),
        Ok(Response::Refused(why) | Response::TryAgain(why, _)) => Err(why),
        Ok(Response::Joined(_) | Response::Topology(_)) => {
            Err(format!("{address} gave an answer that makes no sense."))
        }
        Err(why) => Err(format!("No node of cluster {cluster} answers over UDP at {address} ({why}).")),
    }
}
