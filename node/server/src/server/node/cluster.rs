//! The parts of a node's start that let the cluster's members change.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use rustls_pki_types::{CertificateDer, pem::PemObject as _};
use stakehold_actors::{domain::cell::Cell, shell::settings::Ballot};
use stakehold_raft::{
    Host, HostConfig, NodeId,
    host::{Cluster, ClusterConfig},
    meta::WithMeta,
    topology::NodeState,
};

use super::{StartError, read};
use crate::{
    config::{Config, encryption::KEY_FILE, keys::Key, payments::Endpoint},
    frontend::service::membership::Membership,
    identity::{
        founding::FoundingRecord,
        pki::{Authority, Credentials},
    },
    sys::{text, world::SystemEntropy},
};

/// Time for a removed node to save the topology that says so.
const FAREWELL: Duration = Duration::from_millis(500);

pub(super) fn cluster_config(founding: &FoundingRecord, host: &HostConfig, can_sign: bool) -> ClusterConfig {
    let topology = founding.joined.as_ref().map(|joined| joined.topology.clone()).unwrap_or_else(|| {
        let mut topology = host.topology();
        for (node, member) in founding.members.iter().map(|member| (member.id, member)) {
            topology.nodes.entry(node).and_modify(|node| {
                (node.quic, node.http, node.zone) = (member.quic.clone(), member.http.clone(), member.zone.clone());
            });
        }
        topology
    });
    let mut config = ClusterConfig::new(topology);
    config.can_sign = can_sign;
    config
}

/// The CA, if `tls.ca_key` is set.
pub(super) fn authority(
    config: &Config,
    founding: &FoundingRecord,
    now_ms: u64,
) -> Result<Option<Authority>, StartError> {
    let Some(path) = &config.ca_key else { return Ok(None) };
    let authority = Authority::renew(founding.cluster, &text::decode(&read(path)?), now_ms)?;
    let trial = authority.issue(NodeId(0), &[], now_ms)?;
    Credentials::from_pem(&read(&config.tls.ca)?, trial.cert_pem.as_bytes(), trial.key_pem.as_bytes())?
        .check(NodeId(0), founding.cluster, now_ms)
        .map_err(|_| StartError::WrongCaKey { path: path.display().to_string() })?;
    Ok(Some(authority))
}

pub(super) fn membership(config: &Config, cluster: &Arc<Cluster<Cell>>) -> Result<Membership, StartError> {
    let ca = CertificateDer::from_pem_slice(&read(&config.tls.ca)?).map_err(|e| StartError::Tls(e.to_string()))?;
    let (cluster, entropy) = (cluster.clone(), Arc::new(SystemEntropy));
    Ok(Membership { cluster, entropy, ca: ca.to_vec(), settings: local_settings(config), votes: votes(config) })
}

/// Only a node that has joined can have inherited settings.
pub(super) fn ballot(config: &Config, founding: &FoundingRecord) -> Ballot {
    let mut ballot = config.ballot.clone();
    ballot.inherited.retain(|_| founding.joined.is_some());
    ballot
}

/// The cluster's settings that this node names.
fn votes(config: &Config) -> BTreeMap<String, String> {
    let named = config.ballot.names.iter().filter(|name| Key::find(name).is_some_and(Key::is_of_cluster));
    named.map(|name| (name.clone(), config.ballot.uses.text(name).to_owned())).collect()
}

/// The settings that a node which joins takes over, where they differ from the defaults.
fn local_settings(config: &Config) -> BTreeMap<String, String> {
    let settings = [
        ("limits.account_work_ms", config.limits.account_work_ms.to_string()),
        ("limits.resting_orders", config.limits.resting_orders.to_string()),
        ("trusted_proxies", Vec::from_iter(config.access.trusted_proxies.iter().map(ToString::to_string)).join(",")),
        // Not the keys, but a name: a node that joins must not store its data in the clear by oversight.
        ("encryption.key_file", if config.encryption.is_on() { KEY_FILE } else { "" }.to_owned()),
        ("log.witnesses", config.ledger_log.witnesses.clone()),
        ("log.witness_quorum", config.ledger_log.witness_quorum.to_string()),
        ("payments.stripe_url", config.payments.stripe.url.clone().unwrap_or_default()),
        ("payments.stripe_checkout", config.payments.stripe_checkout.to_string()),
        ("payments.generic_url", config.payments.generic.url.clone().unwrap_or_default()),
        ("payments.stripe_secrets_file", secrets_path(&config.payments.stripe, "stripe.secrets")),
        ("payments.generic_secrets_file", secrets_path(&config.payments.generic, "generic.secrets")),
        ("payments.timeout_ms", config.payments.timeout.as_millis().to_string()),
        ("mesh.frame_bytes", config.mesh.frame_bytes.to_string()),
        ("mesh.raft_queue_bytes", config.mesh.raft_queue_bytes.to_string()),
        ("mesh.request_queue_bytes", config.mesh.request_queue_bytes.to_string()),
        ("mesh.bulk_queue_bytes", config.mesh.bulk_queue_bytes.to_string()),
        ("raft.heartbeat_ms", config.raft.heartbeat_ms.to_string()),
        ("raft.election_min_ms", config.raft.election_min_ms.to_string()),
        ("raft.election_max_ms", config.raft.election_max_ms.to_string()),
    ];
    let differs = |(path, value): &(&str, String)| Key::find(path).is_some_and(|key| key.default != Some(value));
    let tls = config.named.contains("tls.http").then(|| ("tls.http", config.tls_http.to_string()));
    let all = settings.into_iter().chain(config.public.settings()).filter(differs).chain(tls);
    all.map(|(path, value)| (path.to_owned(), value)).collect()
}

/// The full path of a provider's secrets, which a node that joins must have too. `default` if the provider is off.
fn secrets_path(endpoint: &Endpoint, default: &str) -> String {
    let path = endpoint.url.as_ref().and_then(|_| std::path::absolute(&endpoint.secrets_file).ok());
    path.map_or(default.into(), |path| path.display().to_string())
}

/// Resolves shortly after this node has learnt that it was removed.
pub(super) async fn removed(host: &Host<WithMeta<Cell>>) {
    let mut changes = host.changes();
    while host.state() != NodeState::Removed && changes.changed().await.is_ok() {}
    tracing::info!(node = %host.node(), "removed from the cluster: this node stops, and its directory can be deleted");
    tokio::time::sleep(FAREWELL).await;
}
