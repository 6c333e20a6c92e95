//! Reconciliation: one [auction](crate::domain::trading::auction) per runner, each in a step of its own, matches the
//! [waiting orders](super::sp_orders) with each other and with the book.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::{Changes, Market, fills::FillNo, matching::WithdrawReason, orders::Fill};
use crate::domain::{
    ordering::{
        order_details::LapseReason,
        starting_price::{Reconciliation, RunnerSp, SpTerms},
    },
    trading::{
        auction::lay_stake,
        book::{OrderNo, opposite},
        ladder::Tick,
    },
    types::{MarketStatus, Minor, Persistence, Refusal, RunnerId, Side},
};

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Phase {
    #[default]
    Pending,
    Running {
        /// The index from which runners still need their auction.
        next: u16,
        /// Present if the market turns in-play at the end.
        bet_delay_s: Option<u16>,
        /// Whether it opens again at the end.
        reopens: bool,
    },
    Done,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct AuctionResult {
    pub view: RunnerSp,
    pub at: u64,
    /// The step's feed sequence, which identifies its fills.
    pub sequence: u64,
    /// The previous [`last_fill`](super::notes::Note::last_fill) of each order that was partly matched before.
    pub earlier_fills: BTreeMap<OrderNo, u32>,
}

impl Market {
    /// Suspends the market and begins its reconciliation, unless that has happened.
    ///
    /// # Errors
    /// If the market is inactive or closed, or has no starting prices.
    pub fn reconcile(&mut self, out: &mut Changes) -> Result<(), Refusal> {
        self.begin(out);
        if self.status != MarketStatus::Suspended {
            self.accepts_orders()?;
        }
        if self.phase().ok_or(Refusal::StartingPriceNotAvailable)? == Phase::Pending {
            self.set_phase(Phase::Running { next: 0, bet_delay_s: None, reopens: false });
            self.enter_status(MarketStatus::Suspended, out);
        }
        Ok(())
    }

    /// Runs the next runner's auction. The last step also turns the market in-play, if that was asked for.
    pub fn reconciliation_step(&mut self, out: &mut Changes) {
        self.begin(out);
        let Some(Phase::Running { next, bet_delay_s, reopens }) = self.phase() else { return };
        let mut live = (next..self.runners.len() as u16).filter(|runner| self.runners[usize::from(*runner)].is_live());
        let (runner, next) = (live.next(), live.next());
        if let Some(runner) = runner {
            self.run_auction(runner, out);
        }
        self.set_phase(next.map_or(Phase::Done, |next| Phase::Running { next, bet_delay_s, reopens }));
        if let (None, Some(bet_delay_s)) = (next, bet_delay_s) {
            self.definition.bet_delay_s = bet_delay_s;
            self.status = if reopens { MarketStatus::Open } else { MarketStatus::Suspended };
            self.enter_play(out);
        }
        self.finish(out, next.is_none());
    }

    pub fn reconciliation(&self) -> Reconciliation {
        match self.phase() {
            None | Some(Phase::Pending) => Reconciliation::Pending,
            Some(Phase::Running { .. }) => Reconciliation::Running,
            Some(Phase::Done) => Reconciliation::Done,
        }
    }

    pub fn reconciling(&self) -> bool {
        self.reconciliation() == Reconciliation::Running
    }

    /// Returns whether turning in-play must wait for the reconciliation, which this begins if need be.
    pub(super) fn defer_in_play(&mut self, bet_delay_s: u16, out: &mut Changes) -> bool {
        let bet_delay_s = Some(bet_delay_s);
        match self.phase() {
            Some(Phase::Pending) => {
                self.set_phase(Phase::Running { next: 0, bet_delay_s, reopens: self.status == MarketStatus::Open });
                self.enter_status(MarketStatus::Suspended, out);
            }
            Some(Phase::Running { next, reopens, .. }) => self.set_phase(Phase::Running { next, bet_delay_s, reopens }),
            Some(Phase::Done) | None => {}
        }
        self.reconciling()
    }

    /// A suspension by the operator outlasts a running reconciliation.
    pub(super) fn stay_suspended(&mut self) {
        if let Some(Phase::Running { next, bet_delay_s, .. }) = self.phase() {
            self.set_phase(Phase::Running { next, bet_delay_s, reopens: false });
        }
    }

    /// For a market that closes.
    pub(super) fn abandon_starting_prices(&mut self, out: &mut Changes) {
        self.withdraw_sp_orders(out, |_| Some(WithdrawReason::Lapsed(LapseReason::MarketClosed)));
        if self.reconciling() {
            self.set_phase(Phase::Pending);
        }
    }

    pub(super) fn actual_prices(&self) -> BTreeMap<RunnerId, u32> {
        let results = self.sp.iter().filter(|sp| sp.phase == Phase::Done).flat_map(|sp| sp.results.values());
        results.filter_map(|result| Some((result.view.runner, result.view.actual?))).collect()
    }

    pub(super) fn auction_on(&self, runner: u16) -> Option<&AuctionResult> {
        self.sp.as_ref()?.results.get(&runner)
    }

    /// The auction that made this fill, if one did.
    pub(super) fn auction_of(&self, fill: &Fill) -> Option<&AuctionResult> {
        self.sp.as_ref()?;
        self.auction_on(self.order_ref(fill.maker()).runner).filter(|result| result.sequence == fill.sequence)
    }

    fn phase(&self) -> Option<Phase> {
        self.sp.as_ref().map(|sp| sp.phase)
    }

    fn set_phase(&mut self, phase: Phase) {
        self.sp.iter_mut().for_each(|sp| sp.phase = phase);
    }

    fn run_auction(&mut self, runner: u16, out: &mut Changes) {
        let price = self.auction(runner).price();
        let fills = price.map(|price| self.pair(runner, price)).unwrap_or_default();
        self.record_result(runner, price, &fills, out);
        // A waiting lay's stake can exceed its size, so all waiting orders lapse first, and their fills amend that.
        for number in self.waiting_on(runner).map(|(number, _)| number).collect::<Vec<_>>() {
            self.withdraw_rest(number, WithdrawReason::Lapsed(LapseReason::Reconciled), out);
        }
        for fill in fills {
            fill.orders().for_each(|order| self.fill_at_sp(order, fill.stake, fill.price, out));
            let fills = &mut self.runners[usize::from(runner)].fills;
            let number = FillNo { runner, position: fills.len() as u32 };
            fills.push(Fill { sequence: self.sequence + 1, ..fill });
            self.link_fill(number);
            out.fills.push(number);
        }
    }

    fn record_result(&mut self, runner: u16, price: Option<u32>, fills: &[Fill], out: &mut Changes) {
        let (projection, matched) = (self.projection(runner, price), fills.iter().map(|fill| fill.stake).sum());
        let links = fills.iter().flat_map(Fill::orders).map(|order| (order, self.note(order).last_fill));
        let result = AuctionResult {
            view: RunnerSp { actual: projection.near, matched, ..projection },
            at: out.now,
            // The sequence advances when the operation ends.
            sequence: self.sequence + 1,
            earlier_fills: links.filter(|(_, last_fill)| *last_fill != 0).collect(),
        };
        out.touched.starting_prices = true;
        if let Some(sp) = &mut self.sp {
            sp.matched += matched;
            sp.results.insert(runner, result);
        }
    }

    /// Matches the two sides' queues from the front, until one is empty.
    fn pair(&self, runner: u16, price: u32) -> Vec<Fill> {
        let [mut backs, mut lays] = [Side::Back, Side::Lay].map(|side| self.queue(runner, side, price).peekable());
        let mut fills = Vec::new();
        while let (Some((back, wanted)), Some((lay, offered))) = (backs.peek_mut(), lays.peek_mut()) {
            let stake = Minor::min(*wanted, *offered);
            fills.push(Fill::new(Side::Back, *back, *lay, stake, price));
            *wanted -= stake;
            *offered -= stake;
            for queue in [&mut backs, &mut lays] {
                queue.next_if(|(_, left)| *left == Minor::ZERO);
            }
        }
        fills
    }

    /// The orders of one side that accept the price, and their stakes: no limit first, then best limit, then oldest.
    fn queue(&self, runner: u16, side: Side, price: u32) -> impl Iterator<Item = (OrderNo, Minor)> {
        let rank = |limit: Option<u32>| limit.map(|limit| if side == Side::Back { limit } else { u32::MAX - limit });
        let accepts = |(limit, ..): &(Option<u32>, OrderNo, Minor)| *limit <= rank(Some(price));
        let waiting = self.waiting_on(runner).filter(|(_, order)| order.side == side).filter_map(|(number, order)| {
            let SpTerms { limit, liability } = order.bid()?;
            Some((rank(limit), number, if side == Side::Back { liability } else { lay_stake(liability, price) }))
        });
        let resting = self.runners[usize::from(runner)]
            .book
            .against(opposite(side), Tick::any_price(opposite(side)))
            .filter(|resting| self.order_ref(resting.order).persistence != Persistence::MarketOnClose)
            .map(|resting| (rank(Some(resting.tick.price())), resting.order, resting.size));
        let mut queue: Vec<_> = waiting.filter(accepts).chain(resting.take_while(accepts)).collect();
        queue.sort_unstable();
        queue.into_iter().map(|(_, order, stake)| (order, stake))
    }

    fn fill_at_sp(&mut self, number: OrderNo, stake: Minor, price: u32, out: &mut Changes) {
        let order = self.order_mut(number);
        if order.persistence != Persistence::MarketOnClose {
            self.leave_book(number, stake, out);
            return self.fill_side(number, stake, price, out);
        }
        order.add_match(stake, price);
        // An SP lay's size was a liability, and is a stake from now on.
        let is_sp_lay = order.is_sp() && order.side == Side::Lay;
        order.lapsed = if is_sp_lay { Minor::ZERO } else { (order.lapsed - stake).or_zero() };
        order.size = order.matched + order.cancelled + order.lapsed;
        if order.lapsed == Minor::ZERO {
            self.notes.at_mut(number.0 as usize).lapse_reason = None;
        }
        self.add_to_position(number, stake, price);
    }
}
