//! Queries on a market's fills.

use super::{Market, chunks::Chunks, orders::Fill};
use crate::domain::reads::fills::{self, FillKind};

/// Locates a fill: the runner's index, and the fill's index among that runner's.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct FillNo {
    pub(super) runner: u16,
    pub(super) position: u32,
}

impl Market {
    /// The customers' sides of a fill, the taker's first.
    pub(crate) fn sides_of(&self, FillNo { runner, position }: FillNo) -> impl Iterator<Item = fills::Fill> {
        let runner = &self.runners[usize::from(runner)];
        let fill = &runner.fills[position as usize];
        let kind = self.kind_of(fill);
        fill.orders().map(move |number| {
            let order = self.order_ref(number);
            fills::Fill {
                account: self.accounts[order.account as usize].id,
                market: self.id,
                runner: runner.id,
                position,
                order: order.id,
                side: order.side,
                price: self.original_price(fill),
                size: fill.stake,
                taker: number == fill.taker(),
                kind,
            }
        })
    }

    pub(super) fn kind_of(&self, fill: &Fill) -> FillKind {
        match self.auction_of(fill) {
            Some(_) => FillKind::StartingPrice,
            None if fill.is_cross() => FillKind::Cross,
            None => FillKind::Direct,
        }
    }

    /// A runner's fills in execution order, even if it was removed.
    pub(super) fn fills_on(&self, runner: u16) -> &Chunks<Fill> {
        self.void_fills.get(&runner).unwrap_or(&self.runners[usize::from(runner)].fills)
    }

    pub(super) fn fills_on_mut(&mut self, runner: u16) -> &mut Chunks<Fill> {
        self.void_fills.get_mut(&runner).unwrap_or(&mut self.runners[usize::from(runner)].fills)
    }

    pub(super) fn time_of(&self, fill: &Fill) -> u64 {
        self.auction_of(fill).map_or_else(|| self.order_ref(fill.taker()).placed, |auction| auction.at)
    }

    pub(super) fn original_price(&self, fill: &Fill) -> u32 {
        // A market with cross-matching has no reductions.
        if fill.is_cross() {
            return fill.price;
        }
        let starting_price = self.auction_of(fill).and_then(|auction| auction.view.actual);
        starting_price.unwrap_or_else(|| self.order_ref(fill.maker()).tick.price())
    }
}
