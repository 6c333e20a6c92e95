//! The flags that name a backup and its keys.

use std::{path::PathBuf, sync::Arc};

use clap::Args;
use stakehold_actors::shell::recovery;
use stakehold_raft::{
    backup::{self, BackupError, Catalog, Store, Verified},
    seal::{Keyring, SealError, Sealer},
};

use crate::{
    cli::commands::ctl::show,
    config::encryption::Encryption,
    identity::key_source,
    sys::world::SystemEntropy,
    tools::backup::{
        machines_of,
        store::{Access, Location},
    },
};

#[derive(Args)]
pub(crate) struct StoreArgs {
    /// The backup's directory, or s3://BUCKET/PREFIX. S3 takes AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, AWS_REGION and
    /// AWS_ENDPOINT_URL from the environment.
    #[arg(value_name = "URL", value_parser = Location::parse)]
    location: Location,
    /// Without keys in the environment, get them from the cloud: the role of this machine or pod.
    #[arg(long)]
    cloud_identity: bool,
    /// File of the keys that encrypt the backup.
    #[arg(long, value_name = "FILE", env = "STAKEHOLD_ENCRYPTION_KEY_FILE", hide_env_values = true)]
    key_file: Option<String>,
    /// Shell command that prints those keys; used instead of --key-file.
    #[arg(long, value_name = "COMMAND", env = "STAKEHOLD_ENCRYPTION_KEY_COMMAND", hide_env_values = true)]
    key_command: Option<String>,
}

impl StoreArgs {
    pub fn without_keys(location: Location, cloud_identity: bool) -> Self {
        Self { location, cloud_identity, key_file: None, key_command: None }
    }

    pub fn open(&self, creates: bool) -> Result<Arc<dyn Store>, String> {
        self.location.open(Access { creates, uses_cloud_identity: self.cloud_identity })
    }

    pub fn is_remote(&self) -> bool {
        matches!(self.location, Location::S3 { .. })
    }

    /// An empty value counts as absent, as in a node's settings.
    pub fn key_source(&self) -> Encryption {
        let given = |value: &Option<String>| value.clone().filter(|value| !value.is_empty());
        Encryption { key_file: given(&self.key_file).map(PathBuf::from), key_command: given(&self.key_command) }
    }

    pub async fn keys(&self) -> Result<Keyring, String> {
        key_source::load(&self.key_source()).await
    }

    pub async fn catalog(&self) -> Result<Catalog, String> {
        self.catalog_with(self.keys().await?).await
    }

    pub async fn catalog_with(&self, keys: Keyring) -> Result<Catalog, String> {
        let sealer = Sealer::new(keys, Arc::new(SystemEntropy));
        Catalog::open_sealed(self.open(false)?, sealer).await.map_err(|error| self.explain(&error))
    }

    pub async fn salvage(&self, keys: Keyring) -> Result<Catalog, String> {
        let sealer = Sealer::new(keys, Arc::new(SystemEntropy));
        Catalog::salvage(self.open(false)?, sealer).await.map_err(|error| self.explain(&error))
    }

    pub async fn verify(&self, catalog: &Catalog) -> Result<Verified, String> {
        let verified = backup::verify(catalog, machines_of(catalog), |mut cut| recovery::audit(&mut cut)).await;
        verified.map_err(|error| self.explain(&error))
    }

    /// The error as one sentence, with advice where there is some.
    pub fn explain(&self, error: &BackupError) -> String {
        let advice = match error {
            BackupError::OtherCluster | BackupError::WentBackwards { .. } => {
                "; restore the exchange from it if its data was lost, or else give the cluster a place of its own"
            }
            BackupError::OtherWriter { .. } => "; run one `backup run` for each place",
            BackupError::Newer { .. } => "; use the program that wrote it",
            BackupError::NoBase => "; let `backup run` finish it",
            BackupError::Sealed { error: SealError::UnknownKey(_), .. } => "; give a --key-file that has it",
            _ => "",
        };
        // A store's answer can have several lines.
        let cause = error.to_string().split_whitespace().collect::<Vec<_>>().join(" ");
        format!("Backup {}: {}{advice}.", self.location, show::name(&cause))
    }
}

/// The key command may hold a secret.
impl std::fmt::Debug for StoreArgs {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("StoreArgs").field("location", &self.location).finish_non_exhaustive()
    }
}
