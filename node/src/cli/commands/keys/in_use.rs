//! The check of `keys drop`: whether a node or a backup still needs a key.

use clap::Args;
use stakehold_raft::seal::{KeyId, Keyring};

use crate::{
    cli::commands::backup::StoreArgs,
    client::{
        Target,
        members::MemberClient,
        target::{Sources, data_dir},
    },
    protocol::{endpoints, json::cluster::Status},
    tools::backup::store::Location,
};

// Not a doc comment, which clap would show instead of the command's.
#[derive(Debug, Args)]
pub(crate) struct Users {
    /// URL of a node; repeat it for failover. Defaults to STAKEHOLD_URL.
    #[arg(long, visible_alias = "url", value_name = "URL")]
    target: Vec<String>,
    /// A backup that must verify without the key; may be repeated. Required if the cluster reports a backup.
    #[arg(long = "backup", value_name = "URL", value_parser = Location::parse)]
    backups: Vec<Location>,
    /// Without S3 keys in the environment, get them from the cloud: the role of this machine or pod.
    #[arg(long, requires = "backups")]
    cloud_identity: bool,
}

impl Users {
    /// `remaining` are the file's other keys. The error is a sentence.
    pub(super) async fn check_unused(&self, id: KeyId, remaining: &Keyring) -> Result<(), String> {
        let status = self.status().await?;
        check_nodes(&status, id, remaining)?;
        if status.backup.is_some() && self.backups.is_empty() {
            return Err("The cluster has a backup, which may need it; name that with --backup.".into());
        }
        for location in &self.backups {
            let store = StoreArgs::without_keys(location.clone(), self.cloud_identity);
            store.verify(&store.catalog_with(remaining.clone()).await?).await?;
        }
        Ok(())
    }

    async fn status(&self) -> Result<Status, String> {
        let urls = (!self.target.is_empty()).then(|| self.target.join(","));
        let targets = Target::all_from_sources(&Sources::of_process(urls.as_deref(), None));
        let targets = targets.map_err(|error| error.to_string())?;
        let status = async { MemberClient::new(&targets)?.send(endpoints::cluster::CLUSTER).await };
        status.await.map_err(|error| targets[0].explain(error, &data_dir()).to_string())
    }
}

fn check_nodes(status: &Status, id: KeyId, remaining: &Keyring) -> Result<(), String> {
    let mut uses_this_file = false;
    for node in &status.nodes {
        let name = format!("n{}", node.node);
        let Some(encryption) = &node.encryption else {
            return Err(format!("Node {name} does not report its keys; start it, or remove it from the cluster."));
        };
        if encryption.key == Some(id) {
            return Err(format!("Node {name} still encrypts with it; restart it with the newer key file."));
        }
        if encryption.files.iter().any(|files| files.key == Some(id)) {
            return Err(format!("Node {name} still has files that need it; `ctl cluster status` counts them."));
        }
        uses_this_file |= encryption.key.is_some_and(|key| remaining.find(key).is_some());
    }
    if uses_this_file { Ok(()) } else { Err(format!("No node of cluster {} uses this key file.", status.cluster)) }
}
