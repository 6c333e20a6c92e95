//! The settings of the ledger log. They share the table `log` with those of the node's own log.

use std::path::{Path, PathBuf};

use serde::Deserialize;

use super::Log;

/// The default of `log.key`, which `init` writes beside a node's configuration.
pub const LOG_KEY_FILE: &str = "log.key";

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LedgerLog {
    /// The file of the signing key.
    pub key: Option<PathBuf>,
    /// Whether a missing key file is an error. The default one may be missing.
    pub requires_key: bool,
    /// Each witness as its verifier key and its URL, separated by commas. The node checks them when it starts.
    pub witnesses: String,
    pub witness_quorum: usize,
}

#[derive(Deserialize)]
pub(super) struct RawLog {
    #[serde(flatten)]
    pub output: Log,
    key: String,
    witnesses: String,
    witness_quorum: usize,
}

impl RawLog {
    pub fn ledger_log(&self, base: &Path) -> LedgerLog {
        LedgerLog {
            key: (!self.key.is_empty()).then(|| base.join(&self.key)),
            requires_key: self.key != LOG_KEY_FILE,
            witnesses: self.witnesses.clone(),
            witness_quorum: self.witness_quorum,
        }
    }
}
