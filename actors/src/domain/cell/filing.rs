//! Moves a settled market's orders, trades and answers to the cell's history, so that memory follows the open markets.
//!
//! 1. Shortly after its payout the market is *sealed*: it stores and evicts no more verdicts. `apply` cannot read the
//!    history, so from then on it returns any funding and answers the market's references with `MARKET_FINAL`. The
//!    caller must replace that with the result of [`Cell::search_answers`].
//! 2. Each step files a bounded part of one sealed market.
//! 3. The last step frees the memory. Positions and a packed list of the matches stay until the market is final, because
//!    corrections need them.
//!
//! Nothing that is filed here depends on the result. A read applies the latest one.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use stakehold_raft::{history::Place, limit, machine::Stamp, reached};

use super::{Cell, MarketSlot, apply_context::ApplyContext};
use crate::domain::{
    archive::{
        filed_details::DetailTree,
        filed_orders::{Filer, Sheet},
        filed_trades::{Moment, TradeFiler},
    },
    containers::filed_tree::{Child, Levels, Writer},
    deadlines::Deadline,
    retries::sorter::{SortKey, Sorter},
    types::{MarketId, OrderId},
};

/// Time from payout to sealing. The calls in flight at settlement, and the reads that follow it, are served from memory.
const SEAL_AFTER_MS: u64 = 20_000;

/// How far the filing of a market has come.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) enum FilingState {
    /// Not sealed yet, or final.
    #[default]
    None,
    Filing(Box<Progress>),
    Filed(Box<Roots>),
}

/// The partial trees. That of the details is in the [`MarketSlot`].
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Progress {
    pub last_order: Option<OrderId>,
    pub orders: Filer,
    trades: TradeFiler,
    keys: Sorter,
    answers: Levels<SortKey>,
}

/// The finished trees. An empty tree has no root.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Roots {
    pub orders: Option<Place>,
    pub trades: Vec<Child<Moment>>,
    pub answers: Option<Child<SortKey>>,
}

impl Cell {
    pub(super) fn schedule_sealing(&mut self, id: MarketId, now: Stamp) {
        self.head.deadlines.set(now.saturating_add(limit!(SEAL_AFTER_MS, miniature = 200)), Deadline::Seal(id));
    }

    /// Schedules the markets that an older format has paid out.
    pub(super) fn backfill_sealing(&mut self, now: Stamp) {
        for id in self.settled_since(Stamp::MAX).collect::<Vec<_>>() {
            self.schedule_sealing(id, now);
        }
    }

    pub(super) fn seal(&mut self, ctx: &ApplyContext<'_>, id: MarketId) {
        let Some(slot) = self.markets.get_mut(&id).filter(|slot| !slot.is_sealed() && !slot.market.finalised()) else {
            return;
        };
        slot.details = DetailTree::begin(&slot.market);
        slot.filing = FilingState::Filing(Box::default());
        self.markets.to_file.insert(id);
        self.schedule_filing_step(ctx);
    }

    /// Works on one market, so that an entry's cost does not depend on how many were settled together.
    pub(super) fn filing_step(&mut self, ctx: &ApplyContext<'_>) {
        // A correction that has begun to report its orders needs them until it ends.
        let is_ready = |id: &MarketId| self.market(*id).is_some_and(|market| !market.settling());
        let (count, keeps_matches) = (self.head.accounts_per_step, self.rules.corrections);
        if let Some(id) = self.markets.to_file.iter().copied().find(is_ready)
            && let Some(slot) = self.markets.get_mut(&id)
            && slot.file(count, keeps_matches, &mut Writer { history: &mut self.history, filing: self.filing })
        {
            reached!("filing.finished");
            self.markets.to_file.remove(&id);
        }
        self.schedule_filing_step(ctx);
    }

    fn schedule_filing_step(&mut self, ctx: &ApplyContext<'_>) {
        if !self.markets.to_file.is_empty() {
            self.schedule_step(ctx, Deadline::FilingStep);
        }
    }
}

impl MarketSlot {
    pub(super) fn is_sealed(&self) -> bool {
        !matches!(self.filing, FilingState::None)
    }

    pub(super) fn roots(&self) -> Option<&Roots> {
        if let FilingState::Filed(roots) = &self.filing { Some(roots) } else { None }
    }

    /// Adds up to `count` entries to each tree. Returns whether the market is filed.
    fn file(&mut self, count: u32, keeps_matches: bool, writer: &mut Writer<'_>) -> bool {
        let FilingState::Filing(mut progress) = std::mem::take(&mut self.filing) else {
            unreachable!("market {} is queued for filing", self.market.id())
        };
        let done = [
            self.file_orders(&mut progress, count, writer),
            progress.trades.step(&self.market, count as usize, writer),
            self.file_answers(&mut progress, count as usize, writer),
        ];
        if keeps_matches {
            let count = if done.contains(&false) { count as usize } else { usize::MAX };
            Arc::make_mut(&mut self.market).pack_matches(count);
        }
        if done.contains(&false) {
            self.filing = FilingState::Filing(progress);
            return false;
        }
        let Progress { orders, trades, answers, .. } = *progress;
        let orders = orders.finish(writer.filing.lines, &mut |sheet| writer.put(sheet));
        self.filing =
            FilingState::Filed(Box::new(Roots { orders, trades: trades.roots, answers: writer.finish(answers) }));
        Arc::make_mut(&mut self.market).drop_filed_bets();
        (self.verdicts, self.self_cancelled) = Default::default();
        true
    }

    /// Both trees of orders advance by the same number, so they end together.
    fn file_orders(&mut self, progress: &mut Progress, count: u32, writer: &mut Writer<'_>) -> bool {
        let width = writer.filing.lines;
        let mut put = |sheet: &Sheet| writer.put(sheet);
        self.details.step(&self.market, count, width, &mut put);
        for (account, order) in self.market.unsettled_orders_below(progress.last_order).take(count as usize) {
            progress.last_order = Some(order.order);
            progress.orders.file(account, order, width, &mut put);
        }
        matches!(self.details, DetailTree::Filed(_))
    }

    fn file_answers(&self, progress: &mut Progress, count: usize, writer: &mut Writer<'_>) -> bool {
        let Some(keys) = progress.keys.step(&self.verdicts, count) else { return false };
        let answer =
            |key: SortKey| self.answer(&self.verdicts, key.into()).expect("I4: a sealed market keeps its verdicts");
        writer.append(&mut progress.answers, keys.iter().map(|&key| (key, answer(key))));
        keys.len() < count
    }
}
