//! `stakehold init --renew`: new keys and certificates for the nodes of an existing cluster.
//!
//! The CA keeps its name and key, which form the trust anchor. Nodes with old and new certificates therefore accept
//! each other, which allows a rolling restart. The CA's certificate is reissued too: clients check its expiry, though
//! nodes do not.

use std::path::{Path, PathBuf};

use stakehold_raft::NodeId;

use super::node_dir;
use crate::{
    identity::{
        founding::Founding,
        pki::{Authority, Credentials, Issued},
    },
    sys::{files, text},
};

/// Renews the CA and every node that has a directory in `dir`. Returns instructions for the operator.
///
/// # Errors
/// If a file is missing, invalid or not writable. Every node still has a key that matches its certificate.
pub fn renew(dir: &Path, now_ms: u64) -> Result<String, String> {
    let nodes: Vec<(NodeId, PathBuf)> =
        (1..=u16::MAX).map(|n| (NodeId(n), node_dir(dir, n))).filter(|(_, node)| node.is_dir()).collect();
    let Some((first, node)) = nodes.first() else {
        return Err(format!("{} holds no node's directory; choose the --dir of `stakehold init`.", dir.display()));
    };
    let founding = Founding::load(&node.join("founding.json"), *first).map_err(|e| e.to_string())?;
    let (ca_pem, ca_key) = (read(&dir.join("ca.pem"))?, read(&dir.join("ca.key"))?);
    let authority = Authority::renew(founding.cluster, &ca_key, now_ms).map_err(|e| e.to_string())?;
    let issue = |(id, node): &(NodeId, PathBuf)| -> Result<(String, Issued), String> {
        let (cert, key) = (read(&node.join("node.pem"))?, read(&node.join("node.key"))?);
        let issued = authority.reissue(*id, &cert, now_ms).map_err(|e| format!("{}: {e}", node.display()))?;
        // Verify against the old CA certificate, which the running peers trust.
        Credentials::from_pem(ca_pem.as_bytes(), issued.cert_pem.as_bytes(), issued.key_pem.as_bytes())
            .and_then(|credentials| credentials.check(*id, founding.cluster, now_ms))
            .map_err(|_| format!("{0}/ca.key is not the key of {0}/ca.pem; put that there.", dir.display()))?;
        Ok((key, issued))
    };
    let renewed: Vec<(String, Issued)> = nodes.iter().map(issue).collect::<Result<_, _>>()?;
    // Validation is complete; nothing was written before this point.
    for ((_, node), (old_key, issued)) in nodes.iter().zip(&renewed) {
        let key = node.join("node.key");
        // Two files cannot be replaced atomically, so the key file holds both keys until the certificate is replaced. A
        // node uses the key that matches its certificate.
        write(&key, &format!("{old_key}\n{}", issued.key_pem))?;
        write(&node.join("node.pem"), &issued.cert_pem)?;
        write(&key, &issued.key_pem)?;
        write(&node.join("ca.pem"), &authority.cert_pem)?;
    }
    write(&dir.join("ca.pem"), &authority.cert_pem)?;
    let names: Vec<String> = nodes.iter().map(|(id, _)| id.to_string()).collect();
    Ok(format!(
        "New keys and certificates are in {} for {}. Copy ca.pem, node.pem and node.key of each to its machine and \
         restart one node after the other: old and new ones work together.",
        dir.display(),
        names.join(", ")
    ))
}

fn read(path: &Path) -> Result<String, String> {
    match files::read(path) {
        Ok(Some(bytes)) => Ok(text::decode(&bytes)),
        Ok(None) => Err(format!(
            "{} is not there, and nothing can be renewed without it; put it back for as long as this takes.",
            path.display()
        )),
        Err(error) => Err(format!("{} cannot be read: {error}.", path.display())),
    }
}

fn write(path: &Path, text: &str) -> Result<(), String> {
    files::rewrite(path, text.as_bytes())
        .map_err(|error| format!("{} cannot be written ({error}); run this again when it can.", path.display()))
}
