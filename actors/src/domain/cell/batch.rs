//! The verdicts of a [`Batch`], and [`Amendments`].
//!
//! A batch is one instruction with index 0. Once it is accepted, each order has a verdict under its own index, as in
//! any call, so that a cancel by reference finds it.

use super::{Cell, apply_context::ApplyContext};
use crate::domain::{
    command::Verdict,
    ordering::{
        batch::{Amendment, Amendments, Batch, BatchOutcome, BatchRefusal, CHANGES_MAX, check_count},
        instruction::{Action, Instruction},
    },
    retries::references::{Key, Known, Stored},
    types::{AccountId, MarketId, Minor, OrderId, OrderRequest, OrderView, Reference, Refusal, content::content},
};

impl Cell {
    /// The stored verdict of a batch. `None` if it has none, or its reference belongs to other content.
    pub fn batch_outcome(&self, instruction: &Instruction) -> Option<BatchOutcome> {
        let Action::Batch(batch) = instruction.action() else { return None };
        let (verdicts, key) = (&self.markets.get(&batch.market)?.verdicts, Key::order(instruction));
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
        let is_delayed = |key| self.market(market).is_some_and(|market| market.delayed(key).is_some());
        for index in 1..orders as u16 {
            let key = Key::of_order(account, market, reference, index);
            match self.stored_verdict(market, key)? {
                None if self.pending(market, key).is_none() && !is_delayed(key) => {}
                Some(Stored::Refused(Refusal::Cancelled)) => return Err(Refusal::Cancelled),
                _ => return Err(Refusal::ReferenceReused),
            }
        }
        Ok(())
    }

    /// Stores the verdicts of a batch that was just placed.
    pub(super) fn remember_batch(&mut self, batch: &Batch, content: u64, first: &OrderView) {
        for order in batch.requests() {
            let id = OrderId(first.order.0 + u64::from(order.index));
            let later =
                if order.index > 0 { self.market(batch.market).and_then(|market| market.order(id)) } else { None };
            let verdict = Stored::placed(&order, later.as_ref().unwrap_or(first));
            self.remember(batch.market, Key::of_request(&order), content, &verdict);
        }
    }

    /// Notes which order caused a batch's refusal. The market is unchanged, so checking it again finds that order.
    pub(super) fn remember_culprit(&mut self, instruction: &Instruction, key: Key, refusal: Refusal) {
        if let Action::Batch(batch) = instruction.action()
            && !matches!(refusal, Refusal::InsufficientFunds | Refusal::Expired | Refusal::MarketChanged)
            && batch.validate().is_ok()
            && let Some(Err(found)) = self.market(batch.market).map(|market| market.exposure_with_batch(batch))
            && found.refusal == refusal
            && let Some(verdicts) = self.bounded_verdicts(Some(batch.market))
        {
            verdicts.refusals.set_culprit(key, found.index);
        }
    }

    pub(super) fn amend(&mut self, ctx: &mut ApplyContext<'_>, call: &Amendments) -> Result<Verdict, Refusal> {
        self.require_catalogue()?;
        check_count(call.changes.len(), CHANGES_MAX).map_err(|_| Refusal::InvalidDefinition)?;
        let slot = self.markets.get(&call.market).ok_or(Refusal::UnknownMarket)?;
        let claim = call.reference.as_ref().map(|reference| (Key::amendments(call.account, reference), content(call)));
        match claim.map(|(key, content)| slot.verdicts.known(key, content)) {
            Some(_) if slot.market.finalised() || slot.is_sealed() => return Err(Refusal::MarketFinal),
            Some(Known::Same(Stored::Amended { outcomes, released })) => {
                return Ok(Verdict::Amended { outcomes, released });
            }
            Some(Known::Same(_) | Known::Reused) => return Err(Refusal::ReferenceReused),
            Some(Known::New) | None => {}
        }
        let (outcomes, released) = self.apply_amendments(ctx, call);
        // Storing failures would let an account without orders fill the memory.
        if let Some((key, content)) = claim.filter(|_| outcomes.iter().any(Result::is_ok)) {
            self.remember(call.market, key, content, &Stored::Amended { outcomes: outcomes.clone(), released });
        }
        Ok(Verdict::Amended { outcomes, released })
    }

    fn apply_amendments(
        &mut self,
        ctx: &mut ApplyContext<'_>,
        call: &Amendments,
    ) -> (Vec<Result<Minor, Refusal>>, Minor) {
        let (&Amendments { account, market, .. }, mut total) = (call, Minor::ZERO);
        let outcomes = call.changes.iter().map(|&(order, change)| {
            let verdict = match change {
                Amendment::Cancel { reduction } => self.cancel_order(ctx, account, market, order, reduction),
                Amendment::SetPersistence(to) => self.set_persistence(ctx, account, market, order, to),
            };
            let Verdict::Cancelled { cancelled, released, .. } = verdict? else { return Ok(Minor::ZERO) };
            total += released;
            Ok(cancelled)
        });
        (outcomes.collect(), total)
    }
}
