//! Settlement in bounded steps. Each step is a deadline, so the cell serves other commands in between.

use std::{cmp::Reverse, sync::Arc};

use stakehold_raft::{machine::Stamp, reached};

use super::{
    Cell,
    apply_context::{ApplyContext, TRADING, TransferKinds},
    lifecycle::Call,
};
use crate::domain::{
    command::{Effect, Verdict},
    deadlines::Deadline,
    market::{Changes, Market},
    retries::references::{Key, Known, Stored},
    types::{MarketId, MarketResult, Reference, Refusal, WinFraction, content::content},
    wallet::transfers::{CollectKind, CreditKind},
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
        let content =
            self.content_of_result(market, &result, reference, |result| content(&Call::Settle(market, result)));
        self.operator_call(reference, content, |cell| cell.settle_by_hand(ctx, market, result))
    }

    fn settle_by_hand(
        &mut self,
        ctx: &mut ApplyContext<'_>,
        market: MarketId,
        result: MarketResult,
    ) -> Result<Stored, Refusal> {
        self.check_finishing_order(market, &result)?;
        let news = self.news_of_result(market, &result);
        self.give_result(ctx, market, result, false)?;
        self.spread_news(ctx, news);
        Ok(Stored::Done)
    }

    pub(super) fn resettle(
        &mut self,
        ctx: &mut ApplyContext<'_>,
        market: MarketId,
        result: MarketResult,
        reference: &Reference,
    ) -> Result<Verdict, Refusal> {
        let content =
            self.content_of_result(market, &result, reference, |result| content(&Call::Resettle(market, result)));
        self.operator_call(reference, content, |cell| {
            if cell.pending.contains_key(&market) {
                return cell.settle_by_hand(ctx, market, result);
            }
            cell.check_finishing_order(market, &result)?;
            cell.begin_payout(ctx, market, false, |market, changes| market.resettle(result, changes))?;
            Ok(Stored::Done)
        })
    }

    /// A caller that names only the winners gets the losers filled in from the runners of that moment. So its retry lacks
    /// those that have been removed since, and is still the same call.
    fn content_of_result(
        &self,
        id: MarketId,
        result: &MarketResult,
        reference: &Reference,
        content: impl Fn(&MarketResult) -> u64,
    ) -> u64 {
        let is_reused = |content: &u64| self.lookup_call(Key::operator(reference), *content) == Known::Reused;
        let own = content(result);
        let market = self.market(id).filter(|_| self.rules.results_rest && is_reused(&own));
        let (Some(market), MarketResult::Fractions(mut fractions)) = (market, result.clone()) else { return own };
        let mut removed = Vec::from_iter(market.state().removed_at);
        removed.sort_by_key(|(_, at)| Reverse(*at));
        let mut earlier = removed.into_iter().map(|(runner, _)| {
            fractions.push((runner, WinFraction { numerator: 0, denominator: 1 }));
            fractions
                .sort_by_cached_key(|(id, _)| market.definition().runners.iter().position(|runner| runner.id == *id));
            content(&MarketResult::Fractions(fractions.clone()))
        });
        earlier.find(|content| !is_reused(content)).unwrap_or(own)
    }

    /// Gives the market a result, and schedules the first step.
    pub(super) fn begin_payout(
        &mut self,
        ctx: &mut ApplyContext<'_>,
        id: MarketId,
        is_score: bool,
        act: impl FnOnce(&mut Market, &mut Changes) -> Result<(), Refusal>,
    ) -> Result<(), Refusal> {
        self.transition(ctx, id, act)?;
        if self.pending.contains_key(&id) {
            Arc::make_mut(&mut self.pending).remove(&id);
        }
        if is_score {
            self.follow_score(id);
        }
        self.forget_revealed(id);
        self.review_news(id);
        self.derive_guards(id);
        self.head.deadlines.set(ctx.stamp, Deadline::Settlement(id));
        Ok(())
    }

    /// The earliest time for the next step of a long job. A deadline at the current stamp would fire before each of an
    /// entry's hundreds of items, so the whole job would run in one apply and stall the node.
    pub(super) fn next_step(&self, ctx: &ApplyContext<'_>) -> Stamp {
        let later = self.rules.one_step_an_entry;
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
        if kinds.credit == CreditKind::Settlement && self.rules.played_stakes {
            self.on_market(ctx, id, TRADING, |market, changes| market.release_unstaked(step, changes));
        }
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
