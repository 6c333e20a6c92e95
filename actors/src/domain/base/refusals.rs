//! Remembers an account's refusals and schedules their eviction. An account that is over its bound in a market, or in
//! its wallet (`market` is `None`), has exactly one [`Deadline::Refusals`] for it.

use std::sync::Arc;

use stakehold_raft::machine::Stamp;

use super::Base;
use crate::domain::{
    deadlines::Deadline,
    retries::{
        references::{References, Stored},
        refusals::Refused,
    },
    types::{AccountId, MarketId},
};

/// Minimum lifetime of a refusal. A gateway retries a call until its deadline, 10 s after arrival.
const RETRY_WINDOW_MS: u64 = 10_000;
/// Evictions are due on multiples of this, so that a flood of refusals adds few ticks to the log.
const EVICTION_INTERVAL_MS: u64 = 250;
/// Bounds the work that one account's evictions add to a log entry.
const EVICTIONS_PER_STEP: usize = 4_096;

impl Base {
    pub(crate) fn remember_refusal(&mut self, now: Stamp, market: Option<MarketId>, refused: Refused) {
        let Some(verdicts) = self.bounded_verdicts(market) else {
            let verdict = Stored::Refused(refused.refusal);
            return match market {
                Some(market) => self.remember(market, refused.key, refused.content, &verdict),
                None => self.remember_call(refused.key, refused.content, &verdict),
            };
        };
        let account = refused.key.account();
        let is_scheduled = verdicts.refusals.next_eviction(account).is_some();
        let keep_until = refused.keep_until.max(now.saturating_add(RETRY_WINDOW_MS));
        verdicts.remember_refusal(Refused { keep_until, ..refused });
        if !is_scheduled {
            self.schedule_eviction(now, market, account);
        }
    }

    pub(crate) fn evict_refusals(&mut self, now: Stamp, market: Option<MarketId>, account: AccountId) {
        if let Some(verdicts) = self.bounded_verdicts(market) {
            verdicts.evict_refusals(account, now, EVICTIONS_PER_STEP);
        }
        self.schedule_eviction(now, market, account);
    }

    fn schedule_eviction(&mut self, now: Stamp, market: Option<MarketId>, account: AccountId) {
        if let Some(due) = self.bounded_verdicts(market).and_then(|verdicts| verdicts.refusals.next_eviction(account)) {
            let due = due.checked_next_multiple_of(EVICTION_INTERVAL_MS).unwrap_or(due);
            self.deadlines.set(due.max(now.saturating_add(1)), Deadline::Refusals(market, account));
        }
    }

    /// The verdicts of a market or of the wallets, if the cell's format bounds their refusals. Those of a sealed market
    /// must not change.
    pub(crate) fn bounded_verdicts(&mut self, market: Option<MarketId>) -> Option<&mut References> {
        match market {
            _ if !self.rules.bounded_refusals => None,
            Some(market) => self
                .markets
                .slot_mut(market)
                .filter(|slot| !slot.is_sealed())
                .map(|slot| Arc::make_mut(&mut slot.verdicts)),
            None => Some(&mut self.verdicts.calls),
        }
    }
}
