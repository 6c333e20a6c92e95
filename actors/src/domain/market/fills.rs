//! Queries on a market's fills.

use super::Market;
use crate::domain::records;

/// Locates a fill: the runner's index, and the fill's index among that runner's.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct FillNo {
    pub(super) runner: u16,
    pub(super) position: u32,
}

impl Market {
    /// Both sides of a fill, the taker's first.
    pub(crate) fn sides_of(&self, FillNo { runner, position }: FillNo) -> [records::Fill; 2] {
        let runner = &self.runners[usize::from(runner)];
        let fill = &runner.fills[position as usize];
        // The maker was in the book already, so it is the earlier order.
        let (taker, maker) = (fill.back.max(fill.lay), fill.back.min(fill.lay));
        [taker, maker].map(|number| {
            let order = self.order_ref(number);
            records::Fill {
                account: self.accounts[order.account as usize].id,
                market: self.id,
                runner: runner.id,
                position,
                order: order.id,
                side: order.side,
                price: self.order_ref(maker).tick.price(),
                size: fill.stake,
                taker: number == taker,
            }
        })
    }
}
