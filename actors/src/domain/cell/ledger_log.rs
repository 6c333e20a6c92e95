//! Opens and reopens the cell's [ledger log](LedgerLog), and keeps the journal whole for it.

use stakehold_raft::machine::Stamp;

use super::Cell;
use crate::domain::{
    command::Verdict,
    ledger::log::{LedgerLog, SaltSecret},
    types::Refusal,
};

impl Cell {
    pub fn ledger_log(&self) -> LedgerLog {
        self.ledger_log
    }

    /// Whether the cell has a journal from its first record on.
    pub fn has_whole_journal(&self) -> bool {
        self.has_journal() && self.recorder.journal.start().sequence == 0
    }

    pub(super) fn open_log(&mut self, secret: SaltSecret) -> Result<Verdict, Refusal> {
        if !self.has_whole_journal() {
            return Err(Refusal::WrongState);
        }
        self.ledger_log.secret.get_or_insert(secret);
        Ok(Verdict::Done)
    }

    /// A new replica rebuilds the tree from the records, so an open log needs them all.
    pub(super) fn trim_journal(&mut self, before: Stamp) -> Result<Verdict, Refusal> {
        if self.ledger_log.secret.is_some() {
            return Err(Refusal::WrongState);
        }
        self.recorder.journal.trim(before);
        Ok(Verdict::Done)
    }

    pub(super) fn reopen_log(&mut self, epoch: u32) -> Result<(), Refusal> {
        if epoch <= self.ledger_log.epoch {
            return Err(Refusal::WrongState);
        }
        self.ledger_log = LedgerLog { epoch, is_restored: false, ..self.ledger_log };
        Ok(())
    }

    /// Also marks a log that is not open, because it may have been opened after the backup's last entry.
    pub(super) fn recover_log(&mut self, latest: Option<&Cell>) {
        let epoch = latest.map_or(0, |cell| cell.ledger_log.epoch).max(self.ledger_log.epoch);
        self.ledger_log = LedgerLog { epoch, is_restored: true, ..self.ledger_log };
    }
}
