//! Prefetches the state that one bet will touch; see [`prefetch`](crate::domain::containers::prefetch).

use std::borrow::Cow;

use super::Base;
use crate::domain::{
    containers::prefetch,
    markets::MarketSlot,
    ordering::instruction::{Action, Instruction},
    retries::references::Key,
    types::OrderRequest,
};

/// A cell with fewer wallets and orders than this fits in the CPU caches.
const SMALL_CELL_MAX: u64 = 2_048;

/// An order for a market of this cell.
pub(crate) struct Bet<'a> {
    slot: &'a MarketSlot,
    order: Cow<'a, OrderRequest>,
    key: Key,
}

impl Bet<'_> {
    pub(crate) fn prefetch(&self, base: &Base, depth: u8) {
        let MarketSlot { market, funding, verdicts, .. } = self.slot;
        base.verdicts.unassigned.prefetch(&self.key, depth);
        let Some(depth) = depth.checked_sub(1) else {
            prefetch::shared(market);
            prefetch::shared(funding);
            return prefetch::shared(verdicts);
        };
        market.prefetch(&self.order, depth);
        verdicts.prefetch(&self.key, depth);
        if depth == 0 {
            funding.prefetch();
        }
    }
}

impl Base {
    /// Prefetches what `Cell::needed` reads, so that its cache misses overlap.
    pub(super) fn prefetch_needed(&self, instruction: &Instruction) {
        // Reaches the verdict and account indexes, but not the books.
        const DEPTH: u8 = 2;
        if let Some(bet) = self.bet(instruction).filter(|_| !self.is_small()) {
            (0..=DEPTH).for_each(|depth| bet.prefetch(self, depth));
        }
    }

    /// Always false with debug assertions, so that tests exercise prefetching.
    pub(crate) fn is_small(&self) -> bool {
        self.wallets.count() + self.markets.last_order < SMALL_CELL_MAX && !cfg!(debug_assertions)
    }

    pub(crate) fn bet<'a>(&'a self, instruction: &'a Instruction) -> Option<Bet<'a>> {
        let order = match instruction.action() {
            Action::Place(order) => Cow::Borrowed(order),
            Action::Batch(batch) => Cow::Owned(batch.request(0)?),
            Action::Replace(_) | Action::CashOut(_) => return None,
        };
        let is_here = self.market_cell(order.market) == Some(self.id);
        let slot = self.markets.slot_at(order.market).filter(|_| is_here)?;
        prefetch::value(slot);
        Some(Bet { slot, order, key: Key::order(instruction) })
    }
}
