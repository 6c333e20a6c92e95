//! Each account's available money and age. Only an account whose opening is in the events has them.

use serde::{Deserialize, Serialize};

use super::{
    event::{Body, Event, LedgerKind, Posting},
    tables::{Table, Trim},
};

#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Wallets(Table<u64, Wallet>);

#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub struct Wallet {
    pub available: f64,
    /// The time of its first record.
    pub opened: u64,
    cell: u16,
}

impl Wallets {
    pub fn get(&self, account: u64) -> Option<Wallet> {
        self.0.get(account).copied()
    }

    pub fn apply(&mut self, &Event { leaf, at, ref body }: &Event) {
        let opened = |available| Wallet { available, opened: at, cell: leaf.cell };
        match body {
            Body::Open(open) => {
                for balance in open.balances.iter().filter(|balance| balance.of.kind == LedgerKind::Wallet) {
                    self.0.insert(balance.of.account, at, opened(balance.amount));
                }
            }
            Body::Account(new) if self.get(new.account).is_none() => {
                self.0.insert(new.account, at, opened(0.0));
            }
            Body::Post(post) => {
                for &Posting { debit, credit, amount } in &post.postings {
                    for (of, change) in [(credit, amount), (debit, -amount)] {
                        if of.kind == LedgerKind::Wallet {
                            self.change(of.account, at, change);
                        }
                    }
                }
            }
            _ => {}
        }
    }

    pub fn forget_cell(&mut self, cell: u16) {
        self.0.retain(|wallet| wallet.cell != cell);
    }

    pub fn trim(&mut self, trim: &mut Trim) {
        self.0.trim(u64::MAX, trim);
    }

    fn change(&mut self, account: u64, at: u64, change: f64) {
        match self.get(account) {
            // The `account` event was a change of settings, and the balance before it is unknown.
            Some(wallet) if wallet.available + change < 0.0 => drop(self.0.remove(account)),
            Some(_) => self.0.touch(account, at).available += change,
            None => {}
        }
    }
}
