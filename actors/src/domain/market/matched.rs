//! A market's matches as a correction needs them. They come from the fills, or once those are filed, from a packed list
//! that stays in memory until the market is final.

use serde::{Deserialize, Serialize};
use stakehold_raft::plain;

use super::{Market, orders::HOUSE};
use crate::domain::{
    reads::fills::{self, FillKind},
    trading::book::OrderNo,
    types::{Minor, OrderId, Side},
};

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(super) struct Matched {
    pub runner: u16,
    pub position: u32,
    pub at: u64,
    pub stake: Minor,
    pub original_price: u32,
    pub price: u32,
    /// The backer's and the layer's account index and order. The house has none.
    pub parties: [Option<(u32, OrderId)>; 2],
    /// The incoming order, which all legs of a cross-match share.
    pub taker: OrderId,
    pub kind: FillKind,
}

impl Matched {
    pub fn id(&self) -> (u16, u32) {
        (self.runner, self.position)
    }

    pub fn sides(&self) -> impl Iterator<Item = (Side, Option<(u32, OrderId)>)> + use<> {
        [Side::Back, Side::Lay].into_iter().zip(self.parties)
    }

    pub fn customers(&self) -> impl Iterator<Item = (u32, OrderId)> + use<> {
        self.parties.into_iter().flatten()
    }

    /// Clears or restores the high bits that the ids and times of a market share, so that they pack into few bytes.
    fn masked(self, (order, at): (u64, u64)) -> Self {
        let mask = |id: OrderId| OrderId(id.0 ^ order);
        let parties = self.parties.map(|party| party.map(|(account, id)| (account, mask(id))));
        Self { at: self.at ^ at, parties, taker: mask(self.taker), ..self }
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Packed {
    bytes: Vec<u8>,
    /// The id and time of the market's first order.
    mask: (u64, u64),
    /// The runner and position of the next fill to pack.
    next: (u16, u32),
}

impl Market {
    /// Packs the next `count` fills of a closed market.
    pub(crate) fn pack_matches(&mut self, count: usize) {
        let mut packed = std::mem::take(&mut self.restatements_mut().packed);
        packed.mask = self.orders.iter().next().map_or((0, 0), |first| (first.id.0, first.placed));
        let mut left = self.matches_from(packed.next);
        for matched in left.by_ref().take(count) {
            packed.bytes = plain::write(&matched.masked(packed.mask), packed.bytes);
        }
        packed.next = left.next().map_or((u16::MAX, 0), |matched| matched.id());
        drop(left);
        if packed.next.0 == u16::MAX {
            packed.bytes.shrink_to_fit();
        }
        self.restatements_mut().packed = packed;
    }

    /// False for a market that an older format has filed.
    pub(super) fn knows_matches(&self) -> bool {
        !self.is_filed() || self.restatements.packed.next.0 == u16::MAX
    }

    /// The matches that are not void, at their present prices.
    pub(super) fn standing_matches(&self) -> impl Iterator<Item = Matched> {
        let Packed { bytes, mask, .. } = &self.restatements.packed;
        let mut rest = if self.is_filed() { &bytes[..] } else { &[] };
        let unpacked = std::iter::from_fn(move || {
            let matched: Matched;
            (matched, rest) = postcard::take_from_bytes(rest).ok()?;
            Some(matched.masked(*mask))
        });
        let repriced = unpacked.map(|matched| match self.knows_removals() {
            true => Matched { price: self.reduced(matched.id(), matched.original_price, None), ..matched },
            false => matched,
        });
        let restatements = &self.restatements;
        repriced
            .chain(self.matches_from((0, 0)))
            .filter(|matched| {
                self.runners[usize::from(matched.runner)].is_live() && !restatements.is_void(matched.id())
            })
            .map(|matched| Matched { stake: restatements.stake_of(matched.id(), matched.stake), ..matched })
    }

    fn matches_from(&self, first: (u16, u32)) -> impl Iterator<Item = Matched> {
        (first.0..self.runners.len() as u16).flat_map(move |runner| {
            let fills = &self.runners[usize::from(runner)].fills;
            (if runner == first.0 { first.1 } else { 0 }..fills.len() as u32).map(move |position| {
                let fill = &fills[position as usize];
                let party = |number: OrderNo| {
                    (number.0 & HOUSE == 0).then(|| (self.order_ref(number).account, self.order_ref(number).id))
                };
                Matched {
                    runner,
                    position,
                    at: self.time_of(fill),
                    stake: fill.stake,
                    original_price: self.original_price(fill),
                    price: fill.price,
                    parties: [fill.back, fill.lay].map(party),
                    taker: self.order_ref(fill.taker()).id,
                    kind: self.kind_of(fill),
                }
            })
        })
    }

    /// The customers' sides of a match, as the journal recorded them.
    pub(super) fn records_of(&self, matched: Matched) -> impl Iterator<Item = fills::Fill> {
        matched.sides().filter_map(move |(side, party)| {
            let (account, order) = party?;
            Some(fills::Fill {
                account: self.accounts[account as usize].id,
                market: self.id,
                runner: self.runners[usize::from(matched.runner)].id,
                position: matched.position,
                order,
                side,
                price: matched.original_price,
                size: matched.stake,
                taker: order == matched.taker,
                kind: matched.kind,
            })
        })
    }
}
