//! The encryption of a new cluster: its keys, and how its nodes get them.

use std::{io, path::Path};

use stakehold_raft::{seal::Keyring, seam::Entropy};

use crate::{
    config::encryption::KEY_FILE,
    identity::key_file::{KeyFile, generate_key},
    sys::files,
};

/// The default is a cluster without encryption.
#[derive(Clone, Default)]
pub(crate) struct ClusterKeys {
    pub keys: Keyring,
    /// The command that printed the keys. The nodes then run it too, and no key file is written.
    pub command: Option<String>,
}

impl ClusterKeys {
    pub fn generate(entropy: &dyn Entropy) -> Self {
        Self { keys: [generate_key(entropy)].into_iter().collect(), command: None }
    }

    pub fn has_file(&self) -> bool {
        self.keys.current().is_some() && self.command.is_none()
    }

    /// The setting for `node.toml`.
    pub(super) fn setting(&self) -> Option<(&'static str, String)> {
        let command = self.command.clone().map(|command| ("encryption.key_command", command));
        command.or_else(|| self.has_file().then(|| ("encryption.key_file", KEY_FILE.into())))
    }

    /// Writes the key file into `dir`, if there is to be one.
    pub(super) fn write(&self, dir: &Path) -> io::Result<()> {
        if !self.has_file() {
            return Ok(());
        }
        let mut file = KeyFile::empty();
        self.keys.keys().iter().try_for_each(|key| file.add(key.clone())).map_err(io::Error::other)?;
        files::create(&dir.join(KEY_FILE), file.text().as_bytes(), files::SECRET)
    }

    /// A line for the operator, or nothing.
    pub fn advice(&self, dir: &Path) -> String {
        match self.keys.current() {
            Some(key) if self.has_file() => format!(
                "Data is encrypted with key {}. Keep a copy of {} apart from the data and its backups: nothing can be \
                 read without it.\n",
                key.id(),
                dir.join(KEY_FILE).display()
            ),
            Some(key) => format!("Data is encrypted with key {}. Each node runs the key command.\n", key.id()),
            None => String::new(),
        }
    }
}

/// The command may hold a secret.
impl std::fmt::Debug for ClusterKeys {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ClusterKeys").field("keys", &self.keys).finish_non_exhaustive()
    }
}
