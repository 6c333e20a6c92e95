//! Reads and changes the cluster's members for the operator. Callers check the principal.

use std::{collections::BTreeMap, sync::Arc};

use futures::future::BoxFuture;
use stakehold_actors::domain::cell::Cell;
use stakehold_raft::{
    host::{Cluster, Overview},
    seam::Entropy,
    topology::{Change, JoinToken, NodeRole, Refusal, RefusalKind, Topology},
};

use crate::{
    identity::join_token::{JoinTokenText, secret_hash},
    sys::threads::hop,
};

/// Addresses in a join token.
const SEEDS_MAX: usize = 8;

pub(crate) struct Membership {
    pub cluster: Arc<dyn MemberSource>,
    pub entropy: Arc<dyn Entropy>,
    /// The CA's certificate in DER.
    pub ca: Vec<u8>,
    /// The settings that a new node takes over from this one.
    pub settings: BTreeMap<String, String>,
    /// Those that it also takes over while the cluster has none in force.
    pub votes: BTreeMap<String, String>,
}

impl Membership {
    pub async fn overview(&self) -> Overview {
        self.cluster.clone().overview().await
    }

    /// Returns the topology after the change.
    pub async fn change(&self, change: Change, is_dry_run: bool) -> Result<Topology, Refusal> {
        self.cluster.clone().change(change, is_dry_run).await
    }

    /// Records a new join token, and returns its text.
    pub async fn create_token(&self, token: JoinToken, has_settings: bool) -> Result<String, Refusal> {
        let mut secret = [0; 32];
        secret.chunks_mut(8).for_each(|part| part.copy_from_slice(&self.entropy.next_u64().to_le_bytes()));
        let (role, change) = (token.role, Change::AddToken(secret_hash(&secret), token));
        self.change(change.clone(), true).await?;
        let Overview { topology, reports } = self.overview().await;
        let can_sign = |id| reports.get(&id).is_some_and(|report| report.can_sign);
        if !topology.members().any(|(id, _)| can_sign(id)) {
            let message = "No node can certify a new one; restart one with `tls.ca_key` set to the cluster's ca.key.";
            return Err(Refusal { kind: RefusalKind::Conflict, message: message.into() });
        }
        let mut seeds: Vec<_> = topology.members().filter(|(id, _)| reports.contains_key(id)).collect();
        seeds.sort_by_key(|(id, node)| (!can_sign(*id), node.role != NodeRole::Storage));
        let seeds = seeds.iter().take(SEEDS_MAX).map(|(_, node)| node.quic.clone()).collect();
        self.change(change, false).await?;
        // The poll takes the new topology to the signers.
        self.overview().await;
        let mut settings = self.settings.clone();
        settings.extend(self.votes.clone().into_iter().filter(|_| !has_settings));
        Ok(JoinTokenText { secret, role, seeds, ca: self.ca.clone(), settings }.encode())
    }
}

/// The [`Cluster`], callable from any thread. Tests use a fake.
pub(crate) trait MemberSource: Send + Sync {
    fn overview(self: Arc<Self>) -> BoxFuture<'static, Overview>;

    fn change(self: Arc<Self>, change: Change, is_dry_run: bool) -> BoxFuture<'static, Result<Topology, Refusal>>;
}

impl MemberSource for Cluster<Cell> {
    fn overview(self: Arc<Self>) -> BoxFuture<'static, Overview> {
        hop::call(async move { Cluster::overview(&self).await })
    }

    fn change(self: Arc<Self>, change: Change, is_dry_run: bool) -> BoxFuture<'static, Result<Topology, Refusal>> {
        hop::call(
            async move { if is_dry_run { self.dry_run(change).await } else { Cluster::change(&self, change).await } },
        )
    }
}
