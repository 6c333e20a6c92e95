//! Settlement in bounded steps. Each step is a deadline, so the cell serves other commands in between.

use stakehold_raft::{machine::Stamp, reached};

use super::{
    Cell,
    apply_context::{ApplyContext, TransferKinds},
    lifecycle::Call,
};
use crate::domain::{
    command::{CollectKind, CreditKind, Effect, Verdict},
    format,
    market::{Changes, Market},
    ordering::deadlines::Deadline,
    retries::{content::content, references::Stored},
    types::{MarketId, MarketResult, Reference, Refusal},
};

/// Accounts paid per step, about a millisecond of work.
pub(super) const ACCOUNTS_PER_STEP: u32 = 500;

impl Cell {
    pub(super) fn settle(
        &mut self,
        ctx: &mut ApplyContext<'_>,
        market: MarketId,
        result: MarketResult,
        reference: &Reference,
    ) -> Result<Verdict, Refusal> {
        self.operator_call(reference, content(&Call::Settle(market, &result)), |cell| {
            cell.check_finishing_order(market, &result)?;
            let news = cell.news_of_result(market, &result);
            cell.begin_payout(ctx, market, |market, changes| market.begin_settlement(result, changes))?;
            cell.spread_news(ctx, news);
            Ok(Stored::Done)
        })
    }

    pub(super) fn resettle(
        &mut self,
        ctx: &mut ApplyContext<'_>,
        market: MarketId,
        result: MarketResult,
        reference: &Reference,
    ) -> Result<Verdict, Refusal> {
        self.operator_call(reference, content(&Call::Resettle(market, &result)), |cell| {
            cell.check_finishing_order(market, &result)?;
            cell.begin_payout(ctx, market, |market, changes| market.resettle(result, changes))?;
            Ok(Stored::Done)
        })
    }

    /// Gives the market a result, and schedules the first step.
    pub(super) fn begin_payout(
        &mut self,
        ctx: &mut ApplyContext<'_>,
        id: MarketId,
        act: impl FnOnce(&mut Market, &mut Changes) -> Result<(), Refusal>,
    ) -> Result<(), Refusal> {
        self.transition(ctx, id, act)?;
        self.review_news(id);
        self.derive_guards(id);
        self.head.deadlines.set(ctx.stamp, Deadline::Settlement(id));
        Ok(())
    }

    /// The earliest time for the next step of a long job. A deadline at the current stamp would fire before each of an
    /// entry's hundreds of items, so the whole job would run in one apply and stall the node.
    pub(super) fn next_step(&self, ctx: &ApplyContext<'_>) -> Stamp {
        let later = self.format >= format::ONE_STEP_AN_ENTRY;
        ctx.stamp.saturating_add(Stamp::from(later))
    }

    pub(super) fn settlement_step(&mut self, ctx: &mut ApplyContext<'_>, id: MarketId) {
        let Some(slot) = self.markets.get(&id) else { return };
        let paid = slot.market.accounts_paid();
        let kinds = match slot.market.settlement() {
            0 | 1 => TransferKinds { credit: CreditKind::Settlement, collect: CollectKind::Correction },
            _ => TransferKinds { credit: CreditKind::Correction, collect: CollectKind::Correction },
        };
        let step = self.head.accounts_per_step as usize;
        let finished = self.on_market(ctx, id, kinds, |market, changes| market.settlement_step(step, changes));
        self.record_results(ctx.stamp, id, paid, step);
        if finished == Some(false) {
            reached!("settle.in_steps");
            return self.schedule_step(ctx, Deadline::Settlement(id));
        }
        let Some(slot) = self.markets.get(&id) else { return };
        assert_eq!(slot.market.clearing().0, 0, "I5: what market {id} cleared does not add up to zero");
        let version = slot.market.settlement();
        reached!("settle.paid");
        reached!("settle.corrected", version > 1);
        self.record_settled(id, ctx.stamp);
        ctx.emit(Effect::Settled { market: id, version });
        self.release_holds(ctx, id, &[]);
    }
}
