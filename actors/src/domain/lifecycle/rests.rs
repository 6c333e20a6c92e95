//! Results that rest before they pay, so that a wrong one is put right before its winners can pass the money on.
//!
//! Meanwhile the market is suspended and has no unmatched orders. The rest counts ticks and not the clock, so an outage
//! does not use it up.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use stakehold_raft::machine::Stamp;

use super::{Host, Lifecycle, PendingResult, Proposals, require_no_proposal, suspend, transition};
use crate::domain::{
    base::Base,
    deadlines::Deadline,
    market::{Market, leave_out},
    sportsbook::Sportsbook,
    types::{Actor, MarketId, MarketResult, Minor, Refusal, RunnerId},
};

/// All rests tick on the whole second, so that they share their log entries.
const TICK_MS: u64 = 1_000;

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Pending {
    pub result: MarketResult,
    giver: Actor,
    given: Stamp,
    pub is_score: bool,
    /// `None` after a restore, when only a confirmation pays it.
    ticks_left: Option<u32>,
    next_tick: Stamp,
}

impl Lifecycle {
    /// Gives an unsettled market its result, or replaces the one that rests there.
    pub(super) fn give_result(
        &mut self,
        turn: &mut impl Host,
        book: &mut Sportsbook,
        id: MarketId,
        result: MarketResult,
        is_score: bool,
    ) -> Result<(), Refusal> {
        let market = turn.markets.get(id).ok_or(Refusal::UnknownMarket)?;
        let checked = market.first_result(result.clone())?;
        let is_repeat = self.pending.get(&id).is_some_and(|pending| pending.result == checked);
        match turn.mandate().rest_s {
            Some(_) if is_repeat => {}
            None if is_repeat => self.pay_pending(turn, book, id),
            Some(ticks @ 1..) if book.has_stakes(market) => {
                let (giver, given) = (turn.mandate().actor.unwrap_or(Actor::Operator), turn.now());
                let next_tick = given.saturating_add(2 * TICK_MS - 1) / TICK_MS * TICK_MS;
                let pending = Pending { result: checked, giver, given, is_score, ticks_left: Some(ticks), next_tick };
                Arc::make_mut(&mut self.pending).insert(id, pending);
                turn.deadlines.set(next_tick, Deadline::Rest(id));
                suspend(turn, book, id).and_then(|()| transition(turn, book, id, Market::lapse_for_result))?;
            }
            _ => {
                self.begin_payout(turn, book, id, is_score, |market, changes| market.begin_settlement(result, changes))?
            }
        }
        Ok(())
    }

    pub(super) fn pay_pending(&mut self, turn: &mut impl Host, book: &mut Sportsbook, id: MarketId) {
        let Some(Pending { result, is_score, .. }) = self.pending.get(&id).cloned() else { return };
        let paid =
            self.begin_payout(turn, book, id, is_score, |market, changes| market.begin_settlement(result, changes));
        paid.expect("nothing that could spoil a result is allowed while it rests");
    }

    /// A tick of a result that has been replaced counts for nothing.
    pub(crate) fn count_rest(&mut self, turn: &mut impl Host, book: &mut Sportsbook, id: MarketId, due: Stamp) {
        let Some(left) = self.pending.get(&id).filter(|it| it.next_tick == due).and_then(|it| it.ticks_left) else {
            return;
        };
        let left = left - u32::from(!self.is_contested(turn, turn.proposals(), id));
        if left == 0 {
            return self.pay_pending(turn, book, id);
        }
        let next_tick = turn.now().saturating_add(TICK_MS) / TICK_MS * TICK_MS;
        Arc::make_mut(&mut self.pending)
            .entry(id)
            .and_modify(|it| (it.ticks_left, it.next_tick) = (Some(left), next_tick));
        turn.deadlines.set(next_tick, Deadline::Rest(id));
    }

    /// Confirming a result that has been paid does nothing.
    pub(crate) fn confirm_result(
        &mut self,
        turn: &mut impl Host,
        book: &mut Sportsbook,
        actor: Actor,
        id: MarketId,
    ) -> Result<(), Refusal> {
        let is_paid = turn.markets.get(id).ok_or(Refusal::UnknownMarket)?.result().is_some();
        match self.pending.get(&id) {
            None if !is_paid => return Err(Refusal::WrongState),
            Some(pending) if actor != Actor::Operator && actor.stands_behind(pending.giver) => {
                return Err(Refusal::OwnProposal);
            }
            Some(_) if self.is_contested(turn, turn.proposals(), id) => return Err(Refusal::ApprovalPending),
            _ => self.pay_pending(turn, book, id),
        }
        Ok(())
    }

    /// The pending result without a runner that is about to be removed.
    pub(super) fn pending_without(&self, id: MarketId, runner: RunnerId) -> Result<Option<Pending>, Refusal> {
        let Some(mut pending) = self.pending.get(&id).filter(|it| it.result != MarketResult::Void).cloned() else {
            return Ok(None);
        };
        leave_out(runner, &mut pending.result).map(|()| Some(pending))
    }

    /// The exchange that was backed up may have had another result before this one paid.
    pub(crate) fn stop_rests(&mut self) {
        Arc::make_mut(&mut self.pending).values_mut().for_each(|pending| pending.ticks_left = None);
    }

    /// The result that the market has paid, or that rests there.
    pub(super) fn known_result<'a>(&'a self, market: &'a Market) -> Option<&'a MarketResult> {
        market.result().or_else(|| Some(&self.pending.get(&market.id())?.result))
    }

    pub(crate) fn require_no_result(&self, id: MarketId) -> Result<(), Refusal> {
        if self.pending.contains_key(&id) { Err(Refusal::ResultPending) } else { Ok(()) }
    }

    pub(crate) fn require_undecided(
        &self,
        base: &Base,
        proposals: &impl Proposals,
        id: MarketId,
    ) -> Result<(), Refusal> {
        self.require_no_result(id).and_then(|()| require_no_proposal(base, proposals, id))
    }

    pub(crate) fn pending_result(
        &self,
        base: &Base,
        proposals: &impl Proposals,
        book: &Sportsbook,
        id: MarketId,
    ) -> Option<PendingResult> {
        let (pending, market) = self.pending.get(&id).zip(base.markets.get(id))?;
        let result = market.in_fractions(&pending.result);
        Some(PendingResult {
            market: market.summary(),
            winners: winners(market, &result),
            result,
            giver: pending.giver,
            given: pending.given,
            seconds_left: pending.ticks_left,
            is_contested: self.is_contested(base, proposals, id),
            at_stake: amount_at_stake(base, book, id)?,
        })
    }

    pub(crate) fn pending_results(
        &self,
        base: &Base,
        proposals: &impl Proposals,
        book: &Sportsbook,
    ) -> Vec<PendingResult> {
        self.pending.keys().filter_map(|id| self.pending_result(base, proposals, book, *id)).collect()
    }

    /// The number of results that rest, and of those that wait for a confirmation.
    pub fn result_counts(&self) -> (u64, u64) {
        (self.pending.len() as u64, self.pending.values().filter(|pending| pending.ticks_left.is_none()).count() as u64)
    }

    pub(crate) fn note_revealed(&mut self, base: &Base, mut markets: Vec<MarketId>) {
        markets.retain(|id| base.markets.get(*id).is_some_and(|market| market.result().is_none()));
        if base.rules.bounded_acts && !markets.is_empty() {
            Arc::make_mut(&mut self.revealed).extend(markets);
        }
    }

    pub(super) fn forget_revealed(&mut self, id: MarketId) {
        if self.revealed.contains(&id) {
            Arc::make_mut(&mut self.revealed).remove(&id);
        }
    }
}

/// The most that a result can move.
pub(crate) fn amount_at_stake(base: &Base, book: &Sportsbook, id: MarketId) -> Option<Minor> {
    let market = base.markets.get(id)?;
    let bets = if base.rules.oversight_safeguards { market.at_stake() } else { market.summary().matched };
    Some(bets + book.ticket_risk_peak(id) + book.ticket_stakes.get(&id).copied().unwrap_or_default())
}

pub(crate) fn winners(market: &Market, result: &MarketResult) -> Vec<String> {
    let MarketResult::Fractions(fractions) = result else { return Vec::new() };
    let wins = |id| fractions.iter().any(|(runner, share)| *runner == id && share.numerator > 0);
    market.definition().runners.iter().filter(|runner| wins(runner.id)).map(|runner| runner.name.clone()).collect()
}
