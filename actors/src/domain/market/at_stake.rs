//! The money that a market's result decides, before and after it is paid.

use super::Market;
use crate::domain::types::{AccountId, Minor};

impl Market {
    /// The backers' stakes and the layers' liabilities of all matches, at their prices before any reduction. It never
    /// falls, and is capped above the highest threshold.
    pub(crate) fn at_stake(&self) -> Minor {
        let traded = self.runners.iter().flat_map(|runner| &runner.traded).map(|(tick, stake)| (tick.price(), *stake));
        let auctions = self.sp.iter().flat_map(|sp| sp.results.values());
        let auctioned = auctions.filter_map(|result| Some((result.view.actual?, result.view.matched)));
        let sum: i128 = traded.chain(auctioned).map(|(price, stake)| i128::from(stake.0) * i128::from(price)).sum();
        Minor((sum / 100).min(i128::from(Minor::MAX_AMOUNT.0) + 1) as i64)
    }

    /// All the money that accounts have put up, for matched and unmatched orders, with the same cap.
    pub(crate) fn put_up(&self) -> Minor {
        Minor(self.margins.min(i128::from(Minor::MAX_AMOUNT.0) + 1) as i64)
    }

    /// The most runners that one result can pay.
    pub(crate) fn most_winners(&self) -> i64 {
        if self.definition.has_lines() { self.runners.len() as i64 / 2 } else { self.definition.winners.into() }
    }

    /// The number of accounts that have been paid out, and can still be corrected. They have the first indexes.
    pub(crate) fn accounts_correctable(&self) -> u32 {
        (if self.settlement.version > 1 { self.accounts.len() } else { self.accounts_paid() }) as u32
    }

    /// The most that a correction could collect from the account at this index: its gain, and its loss in the worst
    /// result.
    pub(crate) fn revocable_payout(&self, number: u32) -> Option<(AccountId, Minor)> {
        let account = (number < self.accounts_correctable()).then(|| &self.accounts[number as usize])?;
        let worst_loss = (-self.least_profit(&account.positions)).or_zero();
        Some((account.id, account.settled.net - account.settled.commission + worst_loss))
    }
}
