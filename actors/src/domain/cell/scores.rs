//! Settles, corrects or voids the markets of an event in one step.

use super::{Cell, apply_context::ApplyContext};
use crate::domain::{
    command::Verdict,
    market::Market,
    matches::{MatchAction, MatchCall, Scoreboard},
    retries::references::{Key, Known, Stored},
    types::{EventId, MarketId, MarketResult, MarketStatus, Reference, Refusal},
};

/// What a score or a void would do.
#[derive(Default)]
pub(super) struct Ruling {
    board: Option<Scoreboard>,
    pub results: Vec<(MarketId, MarketResult)>,
    /// Markets that get no result yet, but whose result depends on a new half-time score.
    pub affected: Vec<MarketId>,
    pub is_correction: bool,
}

impl Cell {
    /// A score leaves alone the markets that were settled by hand, and those that are final.
    pub(super) fn ruling(&self, call: &MatchCall) -> Result<Ruling, Refusal> {
        let report = match call.action {
            MatchAction::Score { report, .. } => report,
            MatchAction::Void { .. } => {
                let is_unsettled = |id: &&MarketId| self.market(**id).is_some_and(|market| market.settlement() == 0);
                let results =
                    self.markets_in(call.event)?.iter().filter(is_unsettled).map(|id| (*id, MarketResult::Void));
                return Ok(Ruling { results: results.collect(), ..Ruling::default() });
            }
            _ => return Ok(Ruling::default()),
        };
        let known = self.matches.get(&call.event).ok_or(Refusal::NotAMatch)?;
        let board = known.board.with(report)?;
        let mut ruling = Ruling { board: Some(board), ..Ruling::default() };
        for scored in &known.markets {
            let follows = |market: &&Market| market.settlement() == scored.settlement && !market.finalised();
            let Some(market) = self.market(scored.market).filter(follows) else { continue };
            let due = scored.rule.result(board, market.definition()).filter(|due| market.result() != Some(due));
            let Some(result) = due else {
                let is_affected = scored.rule.needs_half_time() && board.half_time != known.board.half_time;
                ruling.affected.extend(is_affected.then_some(scored.market));
                continue;
            };
            if market.settling() {
                return Err(Refusal::Busy);
            }
            ruling.is_correction |= scored.settlement > 0;
            ruling.results.push((scored.market, result));
        }
        Ok(ruling)
    }

    /// A refusal is not stored, because the call may fit once a payout has ended or another score is corrected.
    pub(super) fn decide_event(
        &mut self,
        ctx: &mut ApplyContext<'_>,
        call: &MatchCall,
        reference: &Reference,
        content: u64,
    ) -> Result<Verdict, Refusal> {
        let is_new = self.lookup_call(Key::operator(reference), content) == Known::New;
        let Ruling { board, results, .. } = if is_new { self.ruling(call)? } else { Ruling::default() };
        self.operator_call(reference, content, |cell| {
            for (id, result) in results {
                cell.settle_or_correct(ctx, id, result);
                let (settlement, known) =
                    (cell.market(id).map_or(0, Market::settlement), cell.matches.get_mut(&call.event));
                let scored = known.filter(|_| board.is_some()).into_iter().flat_map(|known| &mut known.markets);
                scored.filter(|scored| scored.market == id).for_each(|scored| scored.settlement = settlement);
            }
            board.into_iter().for_each(|board| cell.show_score(ctx, call.event, board));
            Ok(Stored::Done)
        })
    }

    fn settle_or_correct(&mut self, ctx: &mut ApplyContext<'_>, id: MarketId, result: MarketResult) {
        if self.market(id).is_some_and(|market| market.status() == MarketStatus::Inactive) {
            self.transition(ctx, id, Market::skip_opening).expect("the market exists");
        }
        let settled = self.begin_payout(ctx, id, |market, changes| match market.settlement() {
            0 => market.begin_settlement(result, changes),
            _ => market.resettle(result, changes),
        });
        settled.expect("a ruling has only results that fit");
    }

    /// A goal, also one that is taken back, suspends every market and cancels the orders that were priced without it.
    /// A half-time score does that to the markets that depend on it.
    fn show_score(&mut self, ctx: &mut ApplyContext<'_>, event: EventId, board: Scoreboard) {
        let Some(known) = self.matches.get_mut(&event) else { return };
        let before = std::mem::replace(&mut known.board, board);
        let is_goal = before.live.unwrap_or_default() != board.live.unwrap_or_default();
        let of_half_time = known.markets.iter().filter(|scored| scored.rule.needs_half_time());
        let halved = Vec::from_iter(of_half_time.filter(|_| before.half_time != board.half_time).map(|it| it.market));
        self.expire_scores(ctx.stamp, event, before, board);
        for id in self.markets_in(event).unwrap_or_default().to_vec() {
            let is_news = is_goal || halved.contains(&id);
            let is_due = is_news || self.require_may_open(ctx.stamp, id).is_err();
            // Inactive and closed markets refuse.
            let is_suspended = is_due && self.suspend(ctx, id).is_ok();
            if is_suspended && is_news {
                self.transition(ctx, id, Market::cancel_lapsing).expect("the market exists");
            }
            self.rule_out(ctx, id);
        }
    }
}
