//! The money that a market pays to a wallet, or collects from it.

use serde::{Deserialize, Serialize};
use stakehold_raft::limit;

use crate::domain::types::{AccountId, Minor};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CreditLine {
    pub account: AccountId,
    pub amount: Minor,
    pub kind: CreditKind,
    /// The decrease of the account's money in the market: the amount of a release, or the whole margin at settlement,
    /// regardless of the payout.
    pub left_market: Minor,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum CreditKind {
    /// Margin that is no longer needed.
    Release,
    /// Funding that was not needed, or whose instruction was refused.
    Return,
    Settlement,
    /// A resettlement's difference.
    Correction,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CollectLine {
    pub account: AccountId,
    pub amount: Minor,
    pub kind: CollectKind,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum CollectKind {
    /// A removal raised the exposure; the money is in the market's margin.
    NonRunner,
    /// A resettlement's difference.
    Correction,
    /// As the two above, while the market holds gains until the wallet reports the amount as paid.
    AwaitedMargin,
    AwaitedLoss,
}

impl CollectKind {
    pub(crate) fn is_margin(self) -> bool {
        matches!(self, Self::NonRunner | Self::AwaitedMargin)
    }
}

/// A payment that an account's limits and its deposits must follow.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Payout {
    Credit(CreditLine),
    /// Winnings that a correction has collected.
    TakenBack(AccountId, Minor),
}

/// Maximum number of lines per message.
pub(crate) fn max_lines() -> usize {
    limit!(1_024, miniature = 2)
}
