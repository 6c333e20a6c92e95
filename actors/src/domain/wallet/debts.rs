//! The debts that corrections leave, each until it is paid or written off.

use std::{cmp::Reverse, collections::BTreeMap, sync::Arc};

use serde::{Deserialize, Serialize};
use stakehold_raft::machine::Stamp;

use crate::domain::{
    reads::corrections::LISTED_MAX,
    types::{AccountId, MarketId, Minor},
};

/// The debts of a cell's wallets.
#[derive(Clone, Debug, Default)]
pub struct Debts {
    /// An account's debts here add up to no more than its wallet owes.
    pub(crate) open: Arc<BTreeMap<(AccountId, MarketId), Debt>>,
    /// What the house has written off and not recovered, until the market is final.
    pub(crate) written_off: Arc<BTreeMap<(AccountId, MarketId), Minor>>,
    /// What has been paid, and what the markets have still to be told of. Empty between turns.
    pub(crate) paid: Vec<Debt>,
}

impl Debts {
    /// Counts a repayment towards the account's debts here before any other. Returns what their markets are to be told
    /// of: the debts that are now paid, and `with_parts` also what is paid of the others.
    pub(crate) fn repay(&mut self, account: AccountId, mut amount: Minor, with_parts: bool) -> Vec<Debt> {
        let (own, mut paid) = ((account, MarketId(0))..=(account, MarketId(u64::MAX)), Vec::new());
        let ended = Arc::make_mut(&mut self.open).extract_if(own, |_, debt| {
            let part = amount.min(debt.left);
            amount -= part;
            debt.left -= part;
            if debt.left == Minor::ZERO || with_parts && part.is_positive() {
                paid.push(debt.take_paid());
            }
            debt.left == Minor::ZERO
        });
        ended.for_each(drop);
        assert!(!amount.is_negative(), "I2: account {account} repays no more than it has paid");
        paid
    }

    pub(crate) fn forget_write_off(&mut self, account: AccountId, market: MarketId) {
        if self.written_off.contains_key(&(account, market)) {
            Arc::make_mut(&mut self.written_off).remove(&(account, market));
        }
    }

    /// The largest first.
    pub fn largest(&self) -> Vec<Debt> {
        let mut debts = Vec::from_iter(self.open.values().copied());
        debts.sort_by_key(|debt| Reverse(debt.left));
        debts.truncate(LISTED_MAX);
        debts
    }
}

/// Money that a market has collected for a correction, and that the wallet has not paid in full.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Debt {
    pub account: AccountId,
    pub market: MarketId,
    pub since: Stamp,
    /// What the market still counts as unpaid.
    pub collected: Minor,
    pub left: Minor,
}

impl Debt {
    /// Splits off the part that is paid.
    pub(crate) fn take_paid(&mut self) -> Self {
        Self { collected: std::mem::replace(&mut self.collected, self.left) - self.left, left: Minor::ZERO, ..*self }
    }
}
