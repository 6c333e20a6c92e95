//! Works on the data directory of a node that does not run: writes a restored cut, or reads what has survived.

use std::sync::Arc;

use bytes::Bytes;
use stakehold_actors::domain::cell::Cell;
use stakehold_raft::{
    HostConfig, NodeId,
    backup::Cut,
    host::{SeedError, Survivors, Volumes, seed_node_from},
    meta::WithMeta,
    seal::Keyring,
    seam::{Class, Transport, World},
};

use super::node::{encryption_keys, host_config};
use crate::{
    config::Config,
    identity::{DataDir, founding::FoundingRecord},
    sys::world::{NodeFate, SystemClock, SystemEntropy},
};

pub(crate) struct NoPeers;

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
    volumes: &impl Volumes,
) -> Result<DataDir, SeedError> {
    let mut data =
        DataDir::open_for(&config.data, founding, config.node).map_err(|e| SeedError::Disk(e.to_string()))?;
    data.note_key(keys);
    seed_node_from(&offline(config, &data), &host_config(config, founding, keys.clone(), false), cut, volumes).await?;
    Ok(data)
}

/// Reads a stopped node's data into `survivors`. Also returns its directory, which stays locked, and its settings.
pub async fn read_survivor(
    config: &Config,
    founding: &FoundingRecord,
    survivors: &mut Survivors,
) -> Result<(DataDir, HostConfig), String> {
    if !config.data.is_dir() {
        return Err(format!("The data directory {} does not exist.", config.data.display()));
    }
    let keys = encryption_keys(config).await.map_err(|error| error.to_string())?;
    let data = DataDir::open_for(&config.data, founding, config.node).map_err(|error| error.to_string())?;
    let host = host_config(config, founding, keys, false);
    let read = survivors.add(&offline(config, &data), &host).await;
    read.map_err(|why| format!("{} cannot be read: {why}.", config.data.display()))?;
    Ok((data, host))
}

fn offline(config: &Config, data: &DataDir) -> World {
    World {
        node: config.node,
        clock: Arc::new(SystemClock::default()),
        entropy: Arc::new(SystemEntropy),
        disk: Arc::new(data.disk()),
        net: Arc::new(NoPeers),
        fate: Arc::new(NodeFate::new().0),
    }
}
