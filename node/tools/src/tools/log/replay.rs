//! Replays one cell's postings, and holds them against the ledger checkpoints that the cell recorded at its audits.

use std::collections::BTreeMap;

use stakehold_actors::domain::{
    ledger::{Account, Journal},
    records::Record,
};

pub(super) struct Ledger {
    cells: usize,
    /// Without the transit accounts, of which the journal's first record gives only the sum.
    pub balances: BTreeMap<Account, i128>,
    pub transit: i128,
    /// The audit, if the last record was its cut.
    pub cut: Option<u64>,
    /// The postings from before the journal. The hash chain can be computed only if there are none.
    earlier_postings: u64,
    chain: Journal,
}

impl Ledger {
    pub fn new(cells: usize) -> Self {
        Self { cells, balances: BTreeMap::new(), transit: 0, cut: None, earlier_postings: 0, chain: Journal::default() }
    }

    /// The error is a predicate for the leaf.
    pub fn apply(&mut self, index: u64, record: Record) -> Result<(), &'static str> {
        self.cut = None;
        if matches!(record, Record::Open { .. }) != (index == 0) {
            return Err("is out of place: a journal opens once, with its first record");
        }
        match record {
            Record::Open { checkpoint, transit } => {
                self.earlier_postings = checkpoint.postings;
                self.transit = bounded(transit)?;
            }
            Record::Balances(_) if self.chain.postings() > 0 => return Err("sets balances after the first posting"),
            Record::Balances(balances) => {
                balances.into_iter().try_for_each(|(account, balance)| self.add(account, bounded(balance)?))?;
            }
            Record::Post(postings) => {
                for posting in &postings {
                    self.chain.note(posting);
                    self.add(posting.debit, -i128::from(posting.amount.0))?;
                    self.add(posting.credit, posting.amount.0.into())?;
                }
            }
            Record::Account { account, .. } => self.add(Account::Wallet(account), 0)?,
            Record::Cut { audit, checkpoint } => {
                let is_counted = checkpoint.postings.checked_sub(self.earlier_postings) == Some(self.chain.postings());
                if !is_counted || (self.earlier_postings == 0 && self.chain.checkpoint() != checkpoint) {
                    return Err("is an audit's cut whose ledger differs from the postings before it");
                }
                if self.balances.values().sum::<i128>() + self.transit != 0 {
                    return Err("is an audit's cut at which the balances do not sum to zero");
                }
                self.balances.retain(|account, balance| *balance != 0 || matches!(account, Account::Wallet(_)));
                self.cut = Some(audit);
            }
            // No other record moves money.
            _ => {}
        }
        Ok(())
    }

    fn add(&mut self, account: Account, amount: i128) -> Result<(), &'static str> {
        match account {
            Account::Transit { from, to } if usize::from(from.0.max(to.0)) >= self.cells => {
                return Err("exchanges money with a cell that the export lacks");
            }
            Account::Transit { .. } => self.transit += amount,
            _ => *self.balances.entry(account).or_default() += amount,
        }
        Ok(())
    }
}

/// Keeps every sum far from overflow, whatever the log's key has signed.
fn bounded(amount: i128) -> Result<i128, &'static str> {
    Some(amount).filter(|amount| amount.unsigned_abs() < 1 << 80).ok_or("has an impossible balance")
}
