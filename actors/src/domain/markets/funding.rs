//! A market's side of the funding protocol: its participants, the money held for underfunded instructions, and the
//! cancel epochs.
//!
//! Held money is not margin: other orders cannot use it, and it is not released as excess. Every pending instruction
//! ends through its next funding, a cancel, a market change or its deadline.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use stakehold_raft::machine::Stamp;

use crate::domain::{
    containers::participants::Participants,
    ordering::instruction::{Admission, Instruction},
    retries::references::Key,
    rules::Rules,
    types::{AccountId, Minor},
};

/// The longest that money is held for an instruction, whatever its deadline.
pub const MAX_PENDING_MS: u64 = 10_000;

/// From this attempt on, a wallet's refusal is final whatever the account's means.
pub const LAST_UNPAID: u8 = 5;
/// With this many other instructions pending in the market, a wallet's refusal is final from the second attempt. Many
/// orders competing for one small wallet would congest the shared stream and miss their deadlines.
pub const CROWD: usize = 32;

/// Number of short fundings after which the verdict is `INSUFFICIENT_FUNDS`. Retries converge: each paid funding adds
/// to the held money, and no order needs more than its own worst case.
pub fn max_attempts(rules: &Rules) -> u8 {
    if rules.funded_until_it_fits { u8::MAX } else { 3 }
}

/// An instruction that waits for more money.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pending {
    pub instruction: Instruction,
    pub admission: Admission,
    /// Number of the latest funding.
    pub attempt: u8,
    pub held: Minor,
    /// The shortfall after that funding.
    pub short: Minor,
    pub expires: Stamp,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Funding {
    pending: BTreeMap<Key, Pending>,
    /// Advanced by cancel-all and heartbeat expiry; 0 if absent.
    cancel_epochs: BTreeMap<AccountId, u64>,
    /// Accounts that have sent money. Their wallets are notified when the market becomes final.
    participants: Participants,
    held: i128,
}

impl Funding {
    pub fn pending(&self, key: Key) -> Option<&Pending> {
        self.pending.get(&key)
    }

    /// Whether the retry limits allow another funding after the wallet could not pay `attempt`.
    pub(crate) fn has_patience(&self, attempt: u8) -> bool {
        attempt < LAST_UNPAID && self.pending.len() < CROWD
    }

    pub fn hold(&mut self, key: Key, pending: Pending) {
        self.held += i128::from(pending.held.0);
        let before = self.pending.insert(key, pending);
        assert!(before.is_none(), "I4: an instruction is held twice");
    }

    /// Removes a pending instruction. The caller must use or refund its held money.
    pub fn release(&mut self, key: Key) -> Option<Pending> {
        let pending = self.pending.remove(&key)?;
        self.held -= i128::from(pending.held.0);
        Some(pending)
    }

    /// Pending instructions that `which` selects, in key order.
    pub fn select(&self, which: impl Fn(&Pending) -> bool) -> Vec<Key> {
        self.pending.iter().filter(|(_, pending)| which(pending)).map(|(key, _)| *key).collect()
    }

    /// Total held money.
    pub fn held(&self) -> i128 {
        self.held
    }

    /// The account and held money of each pending instruction.
    pub fn holdings(&self) -> impl Iterator<Item = (AccountId, Minor)> {
        self.pending.values().map(|pending| (pending.instruction.account(), pending.held))
    }

    pub(crate) fn held_by(&self, account: AccountId) -> Minor {
        self.pending.values().filter(|pending| pending.instruction.account() == account).map(|p| p.held).sum()
    }

    pub fn cancel_epoch(&self, account: AccountId) -> u64 {
        self.cancel_epochs.get(&account).copied().unwrap_or(0)
    }

    /// Invalidates the account's orders that are admitted but undecided.
    pub(crate) fn raise_cancel_epoch(&mut self, account: AccountId) {
        *self.cancel_epochs.entry(account).or_default() += 1;
    }

    pub fn enter(&mut self, account: AccountId) {
        self.participants.insert(account);
    }

    /// Prefetches what [`enter`](Self::enter) writes.
    pub(crate) fn prefetch(&self) {
        self.participants.prefetch();
    }

    pub fn forget(&mut self, account: AccountId) {
        self.participants.remove(account);
    }

    /// Removes and returns all participants.
    pub fn leave(&mut self) -> BTreeSet<AccountId> {
        std::mem::take(&mut self.participants).into_set()
    }
}
