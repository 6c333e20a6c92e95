//! Loads the log's key, and checks the settings of its witnesses.

use std::path::PathBuf;

use stakehold_actors::api::ledger_log::LogReplica;

use super::witnesses::Witness;
use crate::{
    config::Config,
    frontend::service::ledger_log::LogError,
    identity::TREES,
    protocol::log::keys::{KeyKind, SigningKey},
};

const WITNESSES_MAX: usize = 16;

pub(in crate::server) struct Settings {
    pub key: Option<SigningKey>,
    pub(super) witnesses: Vec<Witness>,
    pub(super) quorum: usize,
    /// Holds the tree files.
    pub(super) directory: PathBuf,
}

impl Settings {
    pub fn load(config: &Config) -> Result<Self, String> {
        let log = &config.ledger_log;
        let is_absent = |path: &PathBuf| path.symlink_metadata().is_err() && !log.requires_key;
        let key = log.key.as_ref().filter(|path| !is_absent(path)).map(|path| SigningKey::read(path, KeyKind::Log));
        let entries: Vec<&str> = log.witnesses.split([',', '\n']).filter(|entry| !entry.trim().is_empty()).collect();
        if entries.len() > WITNESSES_MAX {
            return Err(format!("`log.witnesses` names {} witnesses; the limit is {WITNESSES_MAX}.", entries.len()));
        }
        let mut witnesses: Vec<Witness> = Vec::new();
        for (number, entry) in (1..).zip(entries) {
            let wrong = |why: &str| format!("Entry {number} of `log.witnesses` {why}.");
            let witness = Witness::parse(entry).map_err(|why| wrong(&why))?;
            if witnesses.iter().any(|other| other.key == witness.key) {
                return Err(wrong("repeats a key"));
            }
            witnesses.push(witness);
        }
        let quorum = log.witness_quorum;
        if quorum > witnesses.len() {
            return Err(format!("`log.witness_quorum` is {quorum}, and `log.witnesses` names {}.", witnesses.len()));
        }
        Ok(Self { key: key.transpose()?, witnesses, quorum, directory: config.data.join(TREES) })
    }

    /// Checks that this node would open the log of a cell that it leads.
    pub(super) fn may_open(&self, replica: &LogReplica) -> Result<(), LogError> {
        let off = |why: &str| Err(LogError::Off(why.into()));
        match replica {
            _ if self.key.is_none() => Err(LogError::without_key()),
            LogReplica { end: None, .. } => off("the cell has no journal before format 11"),
            LogReplica { has_whole_journal: false, .. } => off("the cell's journal was trimmed"),
            LogReplica { trims_journal: Some(true), .. } => off("`journal_keep_days` is set"),
            _ => Ok(()),
        }
    }
}
