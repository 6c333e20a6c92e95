//! Writes a restored cut into a new node's data directory.

use std::sync::Arc;

use bytes::Bytes;
use stakehold_actors::domain::cell::Cell;
use stakehold_raft::{
    NodeId,
    backup::{Catalog, Cut},
    host::{SeedError, seed_node},
    meta::WithMeta,
    seal::Keyring,
    seam::{Class, Transport, World},
};

use super::node::host_config;
use crate::{
    config::Config,
    identity::{DataDir, founding::FoundingRecord},
    sys::world::{NodeFate, SystemClock, SystemEntropy},
};

struct NoPeers;

impl Transport for NoPeers {
    fn send(&self, _: NodeId, _: Class, _: Bytes) -> bool {
        false
    }

    fn connected(&self, _: NodeId) -> bool {
        false
    }
}

/// Returns the directory, still locked. A node refuses it until it is marked as [settled](DataDir::settled).
pub async fn write_data(
    config: &Config,
    founding: &FoundingRecord,
    keys: &Keyring,
    cut: &Cut<WithMeta<Cell>>,
    catalog: &Catalog,
) -> Result<DataDir, SeedError> {
    let mut data =
        DataDir::open_for(&config.data, founding, config.node).map_err(|e| SeedError::Disk(e.to_string()))?;
    data.note_key(keys);
    let world = World {
        node: config.node,
        clock: Arc::new(SystemClock::default()),
        entropy: Arc::new(SystemEntropy),
        disk: Arc::new(data.disk()),
        net: Arc::new(NoPeers),
        fate: Arc::new(NodeFate::new().0),
    };
    seed_node(&world, &host_config(config, founding, keys.clone(), false), cut, catalog).await?;
    Ok(data)
}
