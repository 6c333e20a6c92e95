//! Results that rest before they pay, so that a wrong one is put right before its winners can pass the money on.
//!
//! Meanwhile the market is suspended and has no unmatched orders. The rest counts ticks and not the clock, so an outage
//! does not use it up.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use stakehold_raft::machine::Stamp;

use super::{Cell, apply_context::ApplyContext};
use crate::domain::{
    command::{Approval, Command, Verdict},
    deadlines::Deadline,
    lifecycle::{PendingResult, WrongResult},
    market::{Market, leave_out},
    types::{Actor, MarketId, MarketResult, Refusal, RunnerId},
};

/// All rests tick on the whole second, so that they share their log entries.
const TICK_MS: u64 = 1_000;

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Pending {
    pub result: MarketResult,
    giver: Actor,
    given: Stamp,
    pub is_score: bool,
    /// `None` after a restore, when only a confirmation pays it.
    ticks_left: Option<u32>,
    next_tick: Stamp,
}

impl Cell {
    /// Gives an unsettled market its result, or replaces the one that rests there.
    pub(super) fn give_result(
        &mut self,
        ctx: &mut ApplyContext<'_>,
        id: MarketId,
        result: MarketResult,
        is_score: bool,
    ) -> Result<(), Refusal> {
        let market = self.market(id).ok_or(Refusal::UnknownMarket)?;
        let checked = market.first_result(result.clone())?;
        let is_repeat = self.pending.get(&id).is_some_and(|pending| pending.result == checked);
        match ctx.mandate.rest_s {
            Some(_) if is_repeat => {}
            None if is_repeat => self.pay_pending(ctx, id),
            Some(ticks @ 1..) if self.has_stakes(market) => {
                let (giver, given) = (ctx.mandate.actor.unwrap_or(Actor::Operator), ctx.stamp);
                let next_tick = given.saturating_add(2 * TICK_MS - 1) / TICK_MS * TICK_MS;
                let pending = Pending { result: checked, giver, given, is_score, ticks_left: Some(ticks), next_tick };
                Arc::make_mut(&mut self.pending).insert(id, pending);
                self.head.deadlines.set(next_tick, Deadline::Rest(id));
                self.suspend(ctx, id).and_then(|_| self.transition(ctx, id, Market::lapse_for_result))?;
            }
            _ => self.begin_payout(ctx, id, is_score, |market, changes| market.begin_settlement(result, changes))?,
        }
        Ok(())
    }

    /// Whether a matched bet or a ticket depends on the market.
    pub(super) fn has_stakes(&self, market: &Market) -> bool {
        let listing = self.sportsbook.listings.get(&market.id());
        listing.is_some_and(|listing| !listing.subscribers.is_empty()) || market.at_stake().is_positive()
    }

    pub(super) fn pay_pending(&mut self, ctx: &mut ApplyContext<'_>, id: MarketId) {
        let Some(Pending { result, is_score, .. }) = self.pending.get(&id).cloned() else { return };
        let paid = self.begin_payout(ctx, id, is_score, |market, changes| market.begin_settlement(result, changes));
        paid.expect("nothing that could spoil a result is allowed while it rests");
    }

    /// A tick of a result that has been replaced counts for nothing.
    pub(super) fn count_rest(&mut self, ctx: &mut ApplyContext<'_>, id: MarketId, due: Stamp) {
        let Some(left) = self.pending.get(&id).filter(|it| it.next_tick == due).and_then(|it| it.ticks_left) else {
            return;
        };
        let left = left - u32::from(!self.is_contested(id));
        if left == 0 {
            return self.pay_pending(ctx, id);
        }
        let next_tick = ctx.stamp.saturating_add(TICK_MS) / TICK_MS * TICK_MS;
        Arc::make_mut(&mut self.pending)
            .entry(id)
            .and_modify(|it| (it.ticks_left, it.next_tick) = (Some(left), next_tick));
        self.head.deadlines.set(next_tick, Deadline::Rest(id));
    }

    /// Whether a proposal waits that would change what the market pays. Another score stops all markets of its match.
    fn is_contested(&self, id: MarketId) -> bool {
        let event = self.market(id).map(|market| market.definition().event);
        self.admin.approvals.pending().any(|approval: &Approval| match &approval.command {
            Command::Match { call, .. } => {
                Some(call.event) == event
                    && self.ruling(call.event, &call.action).is_ok_and(|ruling| ruling.is_correction)
            }
            command => approval.decided_market() == Some(id) || self.would_decide(command, id),
        })
    }

    /// Confirming a result that has been paid does nothing.
    pub(super) fn confirm_result(
        &mut self,
        ctx: &mut ApplyContext<'_>,
        actor: Actor,
        id: MarketId,
    ) -> Result<Verdict, Refusal> {
        let is_paid = self.market(id).ok_or(Refusal::UnknownMarket)?.result().is_some();
        match self.pending.get(&id) {
            None if !is_paid => return Err(Refusal::WrongState),
            Some(pending) if actor != Actor::Operator && actor.stands_behind(pending.giver) => {
                return Err(Refusal::OwnProposal);
            }
            Some(_) if self.is_contested(id) => return Err(Refusal::ApprovalPending),
            _ => self.pay_pending(ctx, id),
        }
        Ok(Verdict::Done)
    }

    /// The pending result without a runner that is about to be removed.
    pub(super) fn pending_without(&self, id: MarketId, runner: RunnerId) -> Result<Option<Pending>, Refusal> {
        let Some(mut pending) = self.pending.get(&id).filter(|it| it.result != MarketResult::Void).cloned() else {
            return Ok(None);
        };
        leave_out(runner, &mut pending.result).map(|()| Some(pending))
    }

    /// The exchange that was backed up may have had another result before this one paid.
    pub(super) fn stop_rests(&mut self) {
        Arc::make_mut(&mut self.pending).values_mut().for_each(|pending| pending.ticks_left = None);
    }

    /// The result that the market has paid, or that rests there.
    pub(super) fn known_result<'a>(&'a self, market: &'a Market) -> Option<&'a MarketResult> {
        market.result().or_else(|| Some(&self.pending.get(&market.id())?.result))
    }

    pub(super) fn require_no_result(&self, id: MarketId) -> Result<(), Refusal> {
        if self.pending.contains_key(&id) { Err(Refusal::ResultPending) } else { Ok(()) }
    }

    pub(super) fn require_undecided(&self, id: MarketId) -> Result<(), Refusal> {
        self.require_no_result(id).and_then(|()| self.require_no_proposal(id))
    }

    pub fn pending_result(&self, id: MarketId) -> Option<PendingResult> {
        let (pending, market) = self.pending.get(&id).zip(self.market(id))?;
        let result = market.in_fractions(&pending.result);
        Some(PendingResult {
            market: market.summary(),
            winners: winners(market, &result),
            result,
            giver: pending.giver,
            given: pending.given,
            seconds_left: pending.ticks_left,
            is_contested: self.is_contested(id),
            at_stake: self.amount_at_stake(id)?,
        })
    }

    pub(super) fn pending_results(&self) -> Vec<PendingResult> {
        self.pending.keys().filter_map(|id| self.pending_result(*id)).collect()
    }

    /// A market that staff have voided is not listed.
    pub(super) fn wrong_results(&self) -> Vec<WrongResult> {
        let wrong = self
            .strayed()
            .filter(|(market, due)| market.result().is_some_and(|paid| ![due, &MarketResult::Void].contains(&paid)));
        wrong
            .map(|(market, due)| WrongResult { market: market.summary(), winners: winners(market, &due), due })
            .collect()
    }

    /// The number of results that rest, and of those that wait for a confirmation.
    pub fn result_counts(&self) -> (u64, u64) {
        (self.pending.len() as u64, self.pending.values().filter(|pending| pending.ticks_left.is_none()).count() as u64)
    }
}

fn winners(market: &Market, result: &MarketResult) -> Vec<String> {
    let MarketResult::Fractions(fractions) = result else { return Vec::new() };
    let wins = |id| fractions.iter().any(|(runner, share)| *runner == id && share.numerator > 0);
    market.definition().runners.iter().filter(|runner| wins(runner.id)).map(|runner| runner.name.clone()).collect()
}
