//! Moves a settled market's orders, trades and answers to the cell's history, so that memory follows the open markets.
//!
//! 1. Shortly after its payout the market is *sealed*: it stores and evicts no more verdicts. `apply` cannot read the
//!    history, so from then on it returns any funding and answers the market's references with `MARKET_FINAL`. The
//!    caller must replace that with the result of `Cell::search_answers`.
//! 2. Each step files a bounded part of one sealed market.
//! 3. The last step frees the memory. Positions and a packed list of the matches stay until the market is final, because
//!    corrections need them.
//!
//! Nothing that is filed here depends on the result. A read applies the latest one.

use std::sync::Arc;

use stakehold_raft::{limit, machine::Stamp, reached};

use super::Base;
use crate::domain::{
    archive::{filed_details::DetailTree, filed_results::Results},
    containers::filed_tree::Writer,
    deadlines::Deadline,
    markets::{ArchiveState, FilingState},
    types::{MarketId, OrderId},
};

/// Time from payout to sealing. The calls in flight at settlement, and the reads that follow it, are served from memory.
const SEAL_AFTER_MS: u64 = 20_000;

impl Base {
    /// Records when a settlement finished.
    pub(crate) fn record_settled(&mut self, id: MarketId, stamp: Stamp) {
        if self.rules.orders_are_filed
            && let Some(slot) = self.markets.slot_mut(id)
        {
            slot.archive = ArchiveState::Settled(stamp);
        }
        if self.rules.filed_when_settled && !self.markets.is_sealed(id) {
            self.schedule_sealing(id, stamp);
        }
    }

    /// Archives the next `accounts_per_step` orders.
    pub(crate) fn archive_orders(&mut self, now: Stamp, id: MarketId) {
        let Some(slot) = self.markets.slot_mut(id) else { return };
        let ArchiveState::Filing(market, last, filer) = &mut slot.archive else { return };
        let (width, most) = (self.filing.lines, self.accounts_per_step as usize);
        let mut put = |sheet: &_| self.history.put(sheet, self.filing.volume_bytes);
        slot.details.step(market, self.accounts_per_step, width, &mut put);
        let mut filed = 0;
        for (account, order) in market.orders_below(*last).take(most) {
            *last = Some(order.order);
            filer.file(account, order, width, &mut put);
            filed += 1;
        }
        if filed == most {
            reached!("final.filed_in_steps");
            return self.schedule_step(now, Deadline::Filing(id));
        }
        reached!("final.filed");
        slot.archive = ArchiveState::Filed(std::mem::take(filer).finish(width, &mut put));
    }

    pub(crate) fn schedule_sealing(&mut self, id: MarketId, now: Stamp) {
        self.deadlines.set(now.saturating_add(limit!(SEAL_AFTER_MS, miniature = 200)), Deadline::Seal(id));
    }

    pub(crate) fn seal(&mut self, now: Stamp, id: MarketId) {
        let Some(slot) = self.markets.slot_mut(id).filter(|slot| !slot.is_sealed() && !slot.market.finalised()) else {
            return;
        };
        slot.details = DetailTree::begin(&slot.market);
        slot.filing = FilingState::Filing(Box::default());
        self.markets.to_file.insert(id);
        self.schedule_filing_step(now);
    }

    /// Works on one market, so that an entry's cost does not depend on how many were settled together.
    pub(crate) fn filing_step(&mut self, now: Stamp) {
        // A correction that has begun to report its orders needs them until it ends.
        let is_ready = |id: &MarketId| self.markets.get(*id).is_some_and(|market| !market.settling());
        let (count, keeps_matches) = (self.accounts_per_step, self.rules.corrections);
        if let Some(id) = self.markets.to_file.iter().copied().find(is_ready)
            && let Some(slot) = self.markets.slot_mut(id)
            && slot.file(count, keeps_matches, &mut Writer { history: &mut self.history, filing: self.filing })
        {
            reached!("filing.finished");
            self.markets.to_file.remove(&id);
        }
        self.schedule_filing_step(now);
    }

    fn schedule_filing_step(&mut self, now: Stamp) {
        if !self.markets.to_file.is_empty() {
            self.schedule_step(now, Deadline::FilingStep);
        }
    }

    /// Records the results of up to `count` of a market's accounts, from index `first` on.
    pub(crate) fn record_results(&mut self, at: Stamp, id: MarketId, first: usize, count: usize) {
        let Some(market) = self.markets.slot(id).map(|slot| slot.market.clone()).filter(|market| market.has_details())
        else {
            return;
        };
        for (account, amounts) in market.results_from(first).take(count) {
            let settlement = market.settlement_of(account);
            if settlement > 0 {
                let mut results: Results =
                    self.markets.results.get_mut(&account).map(std::mem::take).unwrap_or_default();
                results.push(at, id, settlement, amounts);
                results.file(account, &mut self.history, self.filing);
                self.markets.results.insert(account, results);
            }
        }
    }

    pub(crate) fn index_order(&mut self, order: OrderId, market: MarketId) {
        Arc::make_mut(&mut self.markets.locator).add(order, market, &mut self.history, self.filing.volume_bytes);
    }
}
