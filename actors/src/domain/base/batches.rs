//! The verdicts of a [`Batch`] and of a cash-out.
//!
//! Each is one instruction with index 0. Once it is accepted, each of its orders has a verdict under its own index, as in
//! any call, so that a cancel by reference finds it.

use super::{Base, DedupLookup};
use crate::domain::{
    ordering::{
        batch::{Batch, BatchOutcome, BatchRefusal},
        cash_out::CashedOut,
        instruction::{Action, Instruction},
    },
    retries::references::{Key, Known, Stored},
    types::{AccountId, MarketId, OrderId, OrderRequest, OrderView, Reference, Refusal},
};

impl Base {
    pub(crate) fn batch_outcome(&self, instruction: &Instruction) -> Option<BatchOutcome> {
        let Action::Batch(batch) = instruction.action() else { return None };
        let (verdicts, key) = (&self.markets.slot(batch.market)?.verdicts, Key::order(instruction));
        let view = |order: OrderRequest| verdicts.verdict(Key::of_request(&order))?.outcome_of(Some(&order)).ok();
        match verdicts.known(key, instruction.content()) {
            Known::Same(Stored::Refused(refusal)) => {
                Some(Err(BatchRefusal { refusal, index: verdicts.refusals.culprit(key) }))
            }
            Known::Same(_) => batch.requests().map(view).collect::<Option<_>>().map(Ok),
            Known::New | Known::Reused => None,
        }
    }

    /// Checks that neither a cancel nor another call has taken the key of one of the later orders.
    pub(super) fn check_later_keys(
        &self,
        account: AccountId,
        market: MarketId,
        reference: &Reference,
        orders: usize,
    ) -> Result<(), Refusal> {
        let is_delayed = |key| self.markets.get(market).is_some_and(|market| market.delayed(key).is_some());
        for index in 1..orders as u16 {
            let key = Key::of_order(account, market, reference, index);
            match self.stored_verdict(market, key)? {
                None if self.markets.pending(market, key).is_none() && !is_delayed(key) => {}
                Some(Stored::Refused(Refusal::Cancelled)) => return Err(Refusal::Cancelled),
                _ => return Err(Refusal::ReferenceReused),
            }
        }
        Ok(())
    }

    /// Stores the verdicts of a batch that was just placed.
    pub(crate) fn remember_batch(&mut self, batch: &Batch, content: u64, first: &OrderView) {
        for order in batch.requests() {
            let id = OrderId(first.order.0 + u64::from(order.index));
            let later =
                if order.index > 0 { self.markets.get(batch.market).and_then(|market| market.order(id)) } else { None };
            let verdict = Stored::placed(&order, later.as_ref().unwrap_or(first));
            self.remember(batch.market, Key::of_request(&order), content, &verdict);
        }
    }

    /// Notes which order caused a batch's refusal. The market is unchanged, so checking it again finds that order.
    pub(crate) fn remember_culprit(&mut self, instruction: &Instruction, key: Key, refusal: Refusal) {
        if let Action::Batch(batch) = instruction.action()
            && !matches!(refusal, Refusal::InsufficientFunds | Refusal::Expired | Refusal::MarketChanged)
            && batch.validate().is_ok()
            && let Some(Err(found)) = self.markets.get(batch.market).map(|market| market.exposure_with_batch(batch))
            && found.refusal == refusal
            && let Some(verdicts) = self.bounded_verdicts(Some(batch.market))
        {
            verdicts.refusals.set_culprit(key, found.index);
        }
    }

    pub(crate) fn cashed_out(&self, instruction: &Instruction) -> Option<CashedOut> {
        match self.lookup_instruction(instruction.market(), Key::order(instruction), instruction.content()) {
            DedupLookup::Duplicate(Stored::CashedOut(result)) => Some(*result),
            DedupLookup::Duplicate(_) | DedupLookup::New | DedupLookup::Refused(_) => None,
        }
    }
}
