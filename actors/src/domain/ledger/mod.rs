//! The double-entry ledger. It keeps one running total per class of account, so an audit's cost does not depend on the
//! size of the cell, and a hash chain over all postings.
//!
//! Every posting debits and credits the same amount, so a cell's totals always sum to zero, including money in transit
//! (invariant I1). After every apply the cell compares the *posted* totals with those *measured* from its balances,
//! which detects a change without a posting at once. Postings are never edited, so each checkpoint extends the previous
//! one (I9).

pub mod audit;
pub mod log;

use std::fmt;

use serde::{Deserialize, Serialize};
use stakehold_raft::{CellId, plain};

use self::{
    audit::{Audits, CrossIncome},
    log::LedgerLog,
};
use crate::domain::types::{AccountId, MarketId, Minor, Provider, TicketId};

/// A cell's ledger. Its totals are tracked twice so that they can be compared: from postings, and from the balances.
#[derive(Clone, Debug, Default)]
pub struct Ledger {
    pub(crate) posted: Totals,
    /// Without what the wallets and the sportsbook measure.
    pub(crate) measured: Totals,
    pub(crate) journal: Journal,
    pub(crate) audits: Audits,
    pub(crate) cross: CrossIncome,
    pub(crate) log: LedgerLog,
    /// The postings of the present turn, which the cell books at its end.
    pub(crate) open: Vec<Posting>,
}

/// A ledger account. Balances are the exchange's liabilities: customers' money is positive, while debt and the external
/// account are negative.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Account {
    /// Withdrawals minus deposits.
    External,
    /// The available balance.
    Wallet(AccountId),
    /// Debt that could not be collected; never positive.
    Owed(AccountId),
    Margin(MarketId, AccountId),
    /// Funding for an undecided instruction, which is not margin yet.
    Held(MarketId, AccountId),
    /// Nets of a settlement pass through here; zero when it has finished.
    Clearing(MarketId),
    /// This cell's commission income. A resettlement can debit it.
    Commission,
    /// This cell's income from rounding.
    Rounding,
    /// Money sent by `from` and not yet received by `to`. The sender's ledger credits it and the receiver's debits it.
    Transit {
        from: CellId,
        to: CellId,
    },
    /// This cell's income from cross-matching.
    Cross,
    /// The stake of a ticket that has not been decided.
    Ticket(TicketId, AccountId),
    /// This cell's result from tickets. It can be negative.
    Book,
    /// Payouts minus net deposits through this provider. It is a part of [`Totals::external`].
    Provider(Provider),
    /// Withdrawals that the provider has not paid yet. They are a part of [`Totals::held`].
    Payout(AccountId),
}

/// One posting: `amount` (never negative) moves from `debit` to `credit`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Posting {
    pub debit: Account,
    pub credit: Account,
    pub amount: Minor,
}

impl Posting {
    /// Moves `amount`; a negative one moves the other way.
    pub fn new(debit: Account, credit: Account, amount: Minor) -> Self {
        if amount.is_negative() {
            Self { debit: credit, credit: debit, amount: -amount }
        } else {
            Self { debit, credit, amount }
        }
    }
}

/// Balances summed by class of account.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Totals {
    pub external: i128,
    pub wallet: i128,
    pub owed: i128,
    /// Includes [`Account::Ticket`].
    pub margin: i128,
    pub held: i128,
    pub clearing: i128,
    pub commission: i128,
    /// Includes [`Account::Cross`], the income from rounding virtual prices to the ladder, and [`Account::Book`].
    pub rounding: i128,
    pub transit: i128,
}

impl Totals {
    /// Zero, unless money was created or lost.
    pub fn sum(&self) -> i128 {
        self.external
            + self.wallet
            + self.owed
            + self.margin
            + self.held
            + self.clearing
            + self.commission
            + self.rounding
            + self.transit
    }

    /// The running total of an account's class.
    pub fn class(&mut self, account: Account) -> &mut i128 {
        match account {
            Account::External | Account::Provider(_) => &mut self.external,
            Account::Wallet(_) => &mut self.wallet,
            Account::Owed(_) => &mut self.owed,
            Account::Margin(..) | Account::Ticket(..) => &mut self.margin,
            Account::Held(..) | Account::Payout(_) => &mut self.held,
            Account::Clearing(_) => &mut self.clearing,
            Account::Commission => &mut self.commission,
            Account::Rounding | Account::Cross | Account::Book => &mut self.rounding,
            Account::Transit { .. } => &mut self.transit,
        }
    }

    pub fn post(&mut self, posting: &Posting) {
        *self.class(posting.debit) -= i128::from(posting.amount.0);
        *self.class(posting.credit) += i128::from(posting.amount.0);
    }
}

/// Number of postings per block of the hash chain.
pub const BLOCK: u64 = 64;

/// The number of postings in a cell's ledger and a hash chain over them (I9).
///
/// The empty ledger's hash is 32 zero bytes. Postings are postcard-encoded and concatenated in blocks of [`BLOCK`]. The
/// hash after a block, including a partial last one, is BLAKE3 of the previous hash followed by the block's bytes.
/// Given the postings, an auditor can compute the hash of any prefix, and so verify that a later ledger extends a
/// checkpoint.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Checkpoint {
    pub postings: u64,
    pub hash: [u8; 32],
}

impl Checkpoint {
    /// The hash in hexadecimal.
    pub fn hex(&self) -> String {
        blake3::Hash::from(self.hash).to_hex().to_string()
    }
}

impl fmt::Display for Checkpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} postings of hash {}", self.postings, self.hex())
    }
}

/// The state needed to extend the hash chain. Postings of completed blocks are not retained.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Journal {
    postings: u64,
    /// The hash after the last full block.
    sealed: [u8; 32],
    /// The encoded postings of the current block.
    open: Vec<u8>,
}

impl Journal {
    pub fn note(&mut self, posting: &Posting) {
        self.note_encoded(&plain::write(posting, Vec::new()));
    }

    pub(crate) fn note_encoded(&mut self, posting: &[u8]) {
        self.open.extend_from_slice(posting);
        self.postings += 1;
        if self.postings.is_multiple_of(BLOCK) {
            self.sealed = self.hash();
            self.open.clear();
        }
    }

    pub fn postings(&self) -> u64 {
        self.postings
    }

    pub fn checkpoint(&self) -> Checkpoint {
        let hash = if self.open.is_empty() { self.sealed } else { self.hash() };
        Checkpoint { postings: self.postings, hash }
    }

    fn hash(&self) -> [u8; 32] {
        let mut hasher = blake3::Hasher::new();
        hasher.update(&self.sealed).update(&self.open);
        hasher.finalize().into()
    }
}

impl Ledger {
    pub(crate) fn post(&mut self, debit: Account, credit: Account, amount: Minor) {
        if amount != Minor::ZERO {
            self.open.push(Posting::new(debit, credit, amount));
        }
    }

    pub(crate) fn checkpoint(&self) -> Checkpoint {
        self.journal.checkpoint()
    }

    pub(crate) fn postings(&self) -> u64 {
        self.journal.postings()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_checkpoint_commits_to_all_postings_and_their_order() {
        let posting = |n: u64| Posting::new(Account::External, Account::Wallet(AccountId(n)), Minor(n as i64));
        let of = |numbers: &[u64]| {
            let mut journal = Journal::default();
            numbers.iter().for_each(|n| journal.note(&posting(*n)));
            journal.checkpoint()
        };
        assert_eq!(of(&[]), Checkpoint::default());
        let numbers: Vec<u64> = (1..=3 * BLOCK).collect();
        let mut seen = std::collections::BTreeSet::new();
        for many in 0..=numbers.len() {
            let checkpoint = of(&numbers[..many]);
            assert_eq!(checkpoint.postings, many as u64);
            assert!(seen.insert(checkpoint.hash), "{many} postings have the hash of fewer");
        }
        for place in [0, 1, 63, 64, 127, 190] {
            let mut others = numbers.clone();
            others.swap(place, place + 1);
            assert_ne!(of(&others).hash, of(&numbers).hash, "{place} and the next are exchanged");
        }
        let mut bytes = vec![0; 32];
        bytes.extend((1..=3).flat_map(|n| postcard::to_vec(&posting(n)).unwrap()));
        assert_eq!(of(&[1, 2, 3]).hash, *blake3::hash(&bytes).as_bytes(), "as it is described");
    }

    #[test]
    fn every_posting_leaves_the_sum_at_zero() {
        let (u, m) = (AccountId(1), MarketId(2));
        let accounts = [
            Account::External,
            Account::Wallet(u),
            Account::Owed(u),
            Account::Margin(m, u),
            Account::Held(m, u),
            Account::Clearing(m),
            Account::Commission,
            Account::Rounding,
            Account::Transit { from: CellId(0), to: CellId(1) },
        ];
        let mut totals = Totals::default();
        for (n, debit) in accounts.into_iter().enumerate() {
            for credit in accounts {
                totals.post(&Posting::new(debit, credit, Minor(n as i64 - 4)));
                assert_eq!(totals.sum(), 0);
            }
        }
        assert_eq!(totals.external, 36, "debited −4 nine times, credited −4 to 4");
    }
}
