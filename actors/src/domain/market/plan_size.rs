//! The work of [cross-matching plans](super::route), counted in the resting orders that they copy, and the rules that
//! bound it.

use std::cell::OnceCell;

use super::{
    Market,
    route::{MAKERS_MAX, Offers},
};
use crate::domain::{
    ordering::{
        batch::NewOrder,
        cash_out::HEDGES_MAX,
        instruction::{Action, Instruction},
        starting_price::OrderType,
    },
    rules::Rules,
    trading::{book::opposite, ladder::Tick},
    types::{Minor, OrderRequest, RunnerId, Side},
};

/// Once the plans of a batch have this size together, its later orders see only direct offers.
pub(super) const BATCH_MAKERS_MAX: usize = 32_768;

/// The book that an estimate assumes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Assumed {
    Present,
    /// The present depth, with a virtual price in reach. One order or cancel can bring that about.
    Crossing,
    Deepest,
}

impl Market {
    /// The resting orders of one side that plans can see, on all runners except `but`.
    fn makers(&self, side: Side, but: Option<u16>) -> usize {
        let others = self.runners.iter().zip(0..).filter(|(_, runner)| Some(*runner) != but);
        let house = opposite(side);
        others.map(|(other, _)| other.book.against(house, Tick::any_price(house)).take(MAKERS_MAX).count()).sum()
    }

    /// The size of the plan for an order, which is 0 if it needs none.
    pub(super) fn plan_size(&self, runner: u16, side: Side, limit: Tick) -> usize {
        if self.reaches_virtual_price(runner, side, limit) { self.makers(side, Some(runner)) } else { 0 }
    }

    /// An estimate of each instruction's plans. Empty without cross-matching.
    pub(crate) fn plan_sizes(&self, instructions: &[Instruction], book: Assumed) -> Vec<usize> {
        if self.house.is_none() {
            return Vec::new();
        }
        let (counts, runners) = ([OnceCell::new(), OnceCell::new()], self.runners.len());
        let most = MAKERS_MAX * (runners - 1);
        let count = |side| if book == Assumed::Deepest { most } else { self.makers(side, None).min(most) };
        let makers = |side| *counts[usize::from(side == Side::Lay)].get_or_init(|| count(side));
        let of = |runner: Option<u16>, side, price| match runner.zip(Tick::of_price(price)) {
            Some((runner, limit)) if book != Assumed::Present || self.reaches_virtual_price(runner, side, limit) => {
                makers(side)
            }
            _ => 0,
        };
        let of_new = |runner: RunnerId, side, price| of(self.runner_number(runner), side, price);
        let size = |instruction: &Instruction| match instruction.action() {
            Action::Place(order) => of_new(order.runner, order.side, order.price),
            Action::Replace(replacement) => self.order_number(replacement.order).map_or(0, |number| {
                let old = self.order_ref(number);
                of(Some(old.runner), old.side, replacement.price)
            }),
            Action::Batch(batch) => {
                let orders = batch.orders.iter().filter(|given| given.order_type == OrderType::Limit);
                let size = |order: &NewOrder| of_new(order.runner, order.side, order.price);
                orders.map(|given| size(&given.order)).sum::<usize>().min(BATCH_MAKERS_MAX)
            }
            Action::CashOut(call) => self.hedges(call).take(HEDGES_MAX).map(makers).sum(),
        };
        instructions.iter().map(size).collect()
    }

    /// Whether the order must be funded before its offers are looked at.
    pub(crate) fn is_funded_first(&self, order: &OrderRequest, rules: &Rules) -> bool {
        order.fill_or_kill && self.house.is_some() && rules.bounded_work
    }

    /// What such an order lacks beyond `funded`, if it is otherwise valid.
    pub(crate) fn shortfall_before_plan(
        &self,
        instruction: &Instruction,
        funded: Minor,
        rules: &Rules,
    ) -> Option<Minor> {
        let Action::Place(order) = instruction.action() else { return None };
        if !self.is_funded_first(order, rules) {
            return None;
        }
        let checked = self.accepts_orders().and_then(|()| self.check_limit_order(order, Offers::Direct)).ok()?;
        let account = self.account_number(order.account);
        let after = self.margin_for(order.account, self.exposure_if_open(account, checked, order.side, order.size));
        Some(after - self.margin_of(account) - funded).filter(|short| short.is_positive())
    }
}
