//! Connects the [backup](stakehold_raft::backup) to real clusters and stores.
//!
//! - [`store`]: a directory or an S3 bucket.
//! - `source`: the nodes' HTTP ports.
//! - [`ship`]: runs the shipper, and reports its progress to the cluster.

mod source;
pub mod store;

use std::{sync::Arc, time::Duration};

use stakehold_actors::{
    domain::{cell::Cell, past::format},
    shell::kernel::machines,
};
use stakehold_raft::{
    CellId,
    backup::{BackupError, Catalog, Progress, Shipper, ShipperConfig, Store},
    meta::WithMeta,
};
use tokio::sync::watch;

use self::source::HttpSource;
use crate::{
    client::{ClientError, Target, members::MemberClient},
    identity::ClusterId,
    protocol::{endpoints, json::cluster::Status},
    sys::world::SystemEntropy,
};

/// Time between checks for members that have joined or left.
const MEMBERS_EVERY: Duration = Duration::from_secs(2);

#[derive(Debug, thiserror::Error)]
pub enum ShipError {
    #[error(transparent)]
    Cluster(#[from] ClientError),
    #[error(transparent)]
    Backup(#[from] BackupError),
    #[error("The cluster encrypts its data, and this backup would not; give --key-file, or --unencrypted.")]
    NoKey,
}

#[derive(Debug)]
pub struct ShipOptions {
    pub config: ShipperConfig,
    /// Whether to tell the cluster the last restorable point.
    pub reports: bool,
    /// Whether to end once the present is restorable.
    pub is_once: bool,
    /// Whether a backup without a key may copy a cluster that encrypts its data.
    pub allows_plain: bool,
}

/// Runs until it is dropped. With [`is_once`](ShipOptions::is_once), returns the restorable point.
///
/// # Errors
/// If start-up fails, the token is revoked, or another process writes to the store.
pub async fn ship(targets: &[Target], store: Arc<dyn Store>, options: ShipOptions) -> Result<u64, ShipError> {
    let members = MemberClient::new(targets)?;
    let source = Arc::new(HttpSource::default());
    source.follow(&members).await?;
    if options.config.keys.current().is_none() && !options.allows_plain && is_encrypted(&members).await? {
        return Err(ShipError::NoKey);
    }
    let shipper = Shipper::open(source.clone(), store, Arc::new(SystemEntropy), options.config.clone()).await?;
    let progress = shipper.progress();
    let follow = async {
        loop {
            tokio::time::sleep(MEMBERS_EVERY).await;
            if let Err(error @ ClientError::Unauthorized(_)) = source.follow(&members).await {
                return error;
            }
        }
    };
    tokio::select! {
        Err(error) = shipper.run() => Err(error.into()),
        error = follow => Err(error.into()),
        at = report(&members, progress, &options) => Ok(at),
    }
}

async fn is_encrypted(members: &MemberClient) -> Result<bool, ClientError> {
    let status: Status = members.send(endpoints::cluster::CLUSTER).await?;
    Ok(status.nodes.iter().flat_map(|node| &node.encryption).any(|encryption| encryption.key.is_some()))
}

async fn report(members: &MemberClient, mut progress: watch::Receiver<Progress>, options: &ShipOptions) -> u64 {
    let mut was_current = false;
    loop {
        let Progress { restorable_at, is_current, .. } = *progress.borrow_and_update();
        if let Some(at) = restorable_at {
            if options.reports
                && let Err(error) = members.report_backup(at).await
            {
                tracing::debug!(%error, "the restorable point was not reported");
            }
            if is_current && options.is_once {
                return at;
            }
            if is_current && !std::mem::replace(&mut was_current, true) {
                tracing::info!("the backup is current");
            }
        }
        if progress.changed().await.is_err() {
            // The shipper has ended, and its error ends the caller.
            return std::future::pending().await;
        }
    }
}

/// The id of the cluster that was backed up.
pub fn cluster_of(catalog: &Catalog) -> ClusterId {
    ClusterId::from_bytes(catalog.identity())
}

/// Creates the empty machines of the backup's cells, as a node does.
pub fn machines_of(catalog: &Catalog) -> impl Fn(CellId) -> WithMeta<Cell> {
    machines(catalog.cells(), format::NEWEST, |id, cells| Cell::new(id, cells).for_clients())
}
