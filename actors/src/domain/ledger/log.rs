//! What a cell stores for its ledger log, a Merkle tree over its journal. Nodes build and sign the tree outside `apply`.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::Ledger;
use crate::domain::types::Refusal;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LedgerLog {
    /// Set once the log is open.
    pub secret: Option<SaltSecret>,
    /// Tells apart the histories before and after a restore.
    pub epoch: u32,
    /// The cell was restored in this epoch, so its journal may contradict a signed checkpoint. Nothing may be signed.
    pub is_restored: bool,
}

/// The key from which the leaves' salts are derived.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct SaltSecret(pub [u8; 32]);

impl fmt::Debug for SaltSecret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SaltSecret(..)")
    }
}

impl Ledger {
    pub fn log(&self) -> LedgerLog {
        self.log
    }

    pub(crate) fn reopen_log(&mut self, epoch: u32) -> Result<(), Refusal> {
        if epoch <= self.log.epoch {
            return Err(Refusal::WrongState);
        }
        self.log = LedgerLog { epoch, is_restored: false, ..self.log };
        Ok(())
    }

    /// Also marks a log that is not open, because it may have been opened after the backup's last entry.
    pub(crate) fn recover_log(&mut self, latest: Option<&Self>) {
        let epoch = latest.map_or(0, |ledger| ledger.log.epoch).max(self.log.epoch);
        self.log = LedgerLog { epoch, is_restored: true, ..self.log };
    }
}
