//! The `encryption.*` settings.

use std::{
    fmt,
    path::{Path, PathBuf},
};

use serde::Deserialize;

/// The key file that `init` writes beside a node's configuration.
pub const KEY_FILE: &str = "encryption.keys";

/// Where the keys for encryption at rest come from. With neither source, data is stored in the clear.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Encryption {
    pub key_file: Option<PathBuf>,
    /// A shell command that prints a key file. It takes precedence.
    pub key_command: Option<String>,
}

impl Encryption {
    pub fn is_on(&self) -> bool {
        self.key_file.is_some() || self.key_command.is_some()
    }
}

/// The command may hold a secret.
impl fmt::Debug for Encryption {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Encryption").field("key_file", &self.key_file).finish_non_exhaustive()
    }
}

#[derive(Deserialize)]
pub(super) struct RawEncryption {
    key_file: String,
    key_command: String,
}

impl RawEncryption {
    pub fn resolve(self, base: &Path) -> Encryption {
        Encryption {
            key_file: (!self.key_file.is_empty()).then(|| base.join(self.key_file)),
            key_command: (!self.key_command.is_empty()).then_some(self.key_command),
        }
    }
}
