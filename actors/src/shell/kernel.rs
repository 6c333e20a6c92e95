//! A node without its front ends: its cells and exchange, running on a [`World`].
//!
//! The simulator runs this same code, so it must not use sockets, files or processes directly.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use stakehold_raft::{
    CellId, Cells, Host, HostConfig, NodeId,
    host::{Cluster, ClusterConfig, HostError},
    meta::{self, Meta, MetaCommand, WithMeta},
    seam::{Inbound, World},
    timer,
};

use super::{exchange::Exchange, limits::Limits};
use crate::{api::Principal, domain::cell::Cell};

/// Leadership moves while the nodes of a new cluster come up, which can fail an attempt to record the founding.
const FOUNDING_FAILURES_EXPECTED: u32 = 3;

/// Replication and exchange of one node; clones share it.
#[derive(Clone, Debug)]
pub struct Kernel {
    pub host: Arc<Host<WithMeta<Cell>>>,
    pub exchange: Arc<Exchange>,
}

/// Founding data for the meta cell that is not in the [`HostConfig`].
#[derive(Clone, Debug)]
pub struct Record {
    /// BLAKE3 of the operator's token, in hexadecimal.
    pub operator_token_hash: String,
    pub cluster: String,
    /// The zone of each member.
    pub members: BTreeMap<NodeId, String>,
}

impl Kernel {
    /// Opens the log and starts the local replicas. `cell` creates an empty cell and must be identical on all nodes.
    /// The transport must deliver frames to the returned [`Inbound`], on the same runtime.
    ///
    /// # Errors
    /// See [`Host::start`].
    pub async fn start(
        world: World,
        config: HostConfig,
        limits: Limits,
        cell: impl Fn(CellId, Cells) -> Cell,
    ) -> Result<(Self, Arc<dyn Inbound>), HostError> {
        let (cells, format) = (config.cells, config.format);
        let (host, inbound) = Host::start(world.clone(), config, machines(cells, format, cell)).await?;
        let exchange = Exchange::start(world, host.clone(), cells, limits);
        Ok((Self { host, exchange }, inbound))
    }

    /// As [`start`](Self::start), for a cluster whose members can change.
    ///
    /// # Errors
    /// See [`Cluster::start`].
    pub async fn start_elastic(
        world: World,
        (config, cluster_config): (HostConfig, ClusterConfig),
        limits: Limits,
        cell: impl Fn(CellId, Cells) -> Cell + Send + Sync + 'static,
    ) -> Result<(Self, Arc<Cluster<Cell>>, Arc<dyn Inbound>), HostError> {
        let (cells, make) = (config.cells, machines(config.cells, config.format, cell));
        let (cluster, inbound) = Cluster::start(world.clone(), config, cluster_config, make).await?;
        let host = cluster.host().clone();
        let exchange = Exchange::start(world, host.clone(), cells, limits);
        Ok((Self { host, exchange }, cluster, inbound))
    }

    /// Waits until the founding is recorded and every local replica has durable state. From then on, an empty data
    /// directory means data loss.
    pub async fn settle(&self, record: &Record) {
        let pause = || timer::sleep(Duration::from_millis(50));
        let mut failures = 0_u32;
        while !self.is_founded() {
            if self.host.cell(CellId::META).is_some_and(|meta| meta.is_leader())
                && let Err(error) = self.record_founding(record).await
            {
                failures += 1;
                if failures > FOUNDING_FAILURES_EXPECTED {
                    tracing::warn!(%error, "the founding is not recorded yet");
                } else {
                    tracing::info!(%error, "the founding is not recorded yet");
                }
            }
            pause().await;
        }
        while !self.host.replicas().all(|group| group.status().applied > 0) || !self.exchange.is_served() {
            pause().await;
        }
    }

    fn is_founded(&self) -> bool {
        let meta = self.host.cell(CellId::META);
        meta.is_some_and(|meta| meta.read(|replica| replica.machine().meta().founding().is_some()))
    }

    async fn record_founding(&self, record: &Record) -> Result<(), String> {
        let hash = blake3::Hash::from_hex(&record.operator_token_hash)
            .map_err(|error| format!("the operator's token hash in the founding record is not one: {error}"))?;
        self.exchange.voting.found().await.map_err(|error| error.to_string())?;
        let token = self.exchange.create_token(Principal::Operator, *hash.as_bytes());
        token.await.map_err(|error| error.to_string())?;
        let member = |zone: &String| meta::Member { incarnation: 0, zone: zone.clone(), weight: 100 };
        let founding = meta::Founding {
            cluster: record.cluster.clone(),
            cells: self.host.config().cells,
            members: record.members.iter().map(|(node, zone)| (*node, member(zone))).collect(),
            placement: self.host.placement().clone(),
        };
        self.exchange.change_meta(MetaCommand::Found(founding)).await.map(|_| ()).map_err(|error| error.to_string())
    }
}

/// Creates the empty machine of any cell, the meta cell included.
pub fn machines(cells: Cells, format: u16, cell: impl Fn(CellId, Cells) -> Cell) -> impl Fn(CellId) -> WithMeta<Cell> {
    move |id| match id {
        CellId::META => WithMeta::Meta(Meta::default()),
        id => WithMeta::Cell(cell(id, cells).knowing(format)),
    }
}
