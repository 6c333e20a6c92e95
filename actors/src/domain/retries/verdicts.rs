//! The stored verdicts that belong to no market.

use super::references::{Key, Known, References, Stored};

/// The stored verdicts that belong to no market.
#[derive(Clone, Debug, Default)]
pub(crate) struct Verdicts {
    /// Verdicts of wallet and operator calls.
    pub calls: References,
    /// Verdicts of instructions for unknown markets, and all verdicts from before [`answers_by_market`](crate::domain::rules::Rules::answers_by_market),
    /// because a key does not reveal its market.
    pub unassigned: References,
}

impl Verdicts {
    // Wallet and operator calls.

    pub(crate) fn lookup_call(&self, key: Key, content: u64) -> Known {
        match self.calls.known(key, content) {
            Known::New => self.unassigned.known(key, content),
            known => known,
        }
    }

    pub(crate) fn has_receipt(&self, key: Key, content: u64) -> bool {
        matches!(self.lookup_call(key, content), Known::Same(Stored::Wallet { .. }))
    }
}
