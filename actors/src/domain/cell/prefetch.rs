//! Prefetches the state that upcoming bets will touch; see [`prefetch`](crate::domain::containers::prefetch).

use std::borrow::Cow;

use smallvec::SmallVec;
use stakehold_raft::machine::{Coming, LOOK_AHEAD};

use super::{Cell, MarketSlot};
use crate::domain::{
    command::{Command, Message},
    containers::prefetch,
    market,
    ordering::instruction::{Action, Instruction},
    retries::references::Key,
    types::{AccountId, OrderRequest},
};

/// A cell with fewer wallets and orders than this fits in the CPU caches.
const SMALL_CELL_MAX: u64 = 2_048;

/// An order for a market of this cell.
struct Bet<'a> {
    slot: &'a MarketSlot,
    order: Cow<'a, OrderRequest>,
    key: Key,
}

impl Bet<'_> {
    fn prefetch(&self, cell: &Cell, depth: u8) {
        let MarketSlot { market, funding, verdicts, .. } = self.slot;
        cell.verdicts.unassigned.prefetch(&self.key, depth);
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

impl Cell {
    /// Prefetches what [`Cell::needed`] reads, so that its cache misses overlap.
    pub(super) fn prefetch_needed(&self, instruction: &Instruction) {
        // Reaches the verdict and account indexes, but not the books.
        const DEPTH: u8 = 2;
        if let Some(bet) = self.bet(instruction).filter(|_| !self.is_small()) {
            (0..=DEPTH).for_each(|depth| bet.prefetch(self, depth));
        }
    }

    pub(super) fn prefetch<'a>(&self, coming: impl Iterator<Item = Coming<'a, Command, Message>>) {
        if self.is_small() {
            return;
        }
        let mut wallets: SmallVec<AccountId, LOOK_AHEAD> = SmallVec::new();
        let mut bets: SmallVec<Bet<'_>, LOOK_AHEAD> = SmallVec::new();
        for next in coming {
            let (wallet, instruction) = match next {
                Coming::Command(Command::Fund(fund)) => (Some(fund.instruction.account()), Some(&fund.instruction)),
                Coming::Command(Command::Execute { instruction, .. }) => (None, Some(instruction)),
                Coming::Message(Message::Funded(funded)) => (None, Some(&funded.instruction)),
                Coming::Message(Message::Credits { lines, .. }) => (lines.first().map(|line| line.account), None),
                _ => (None, None),
            };
            wallets.extend(wallet);
            bets.extend(instruction.and_then(|instruction| self.bet(instruction)));
        }
        for depth in 0..=market::PREFETCH_DEPTH {
            wallets.iter().for_each(|account| self.wallets.prefetch(*account, depth));
            bets.iter().for_each(|bet| bet.prefetch(self, depth));
        }
    }

    /// Always false with debug assertions, so that tests exercise prefetching.
    fn is_small(&self) -> bool {
        self.wallets.count() + self.head.orders < SMALL_CELL_MAX && !cfg!(debug_assertions)
    }

    fn bet<'a>(&'a self, instruction: &'a Instruction) -> Option<Bet<'a>> {
        let order = match instruction.action() {
            Action::Place(order) => Cow::Borrowed(order),
            Action::Batch(batch) => Cow::Owned(batch.request(0)?),
            Action::Replace(_) | Action::CashOut(_) => return None,
        };
        let is_here = self.market_cell(order.market) == Some(self.head.id);
        let slot = self.markets.slot_at(order.market).filter(|_| is_here)?;
        prefetch::value(slot);
        Some(Bet { slot, order, key: Key::order(instruction) })
    }
}
