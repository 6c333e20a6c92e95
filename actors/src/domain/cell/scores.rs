//! Settles, corrects or voids the markets of an event in one step.

use std::collections::BTreeSet;

use super::{Cell, apply_context::ApplyContext};
use crate::domain::{
    command::Verdict,
    market::Market,
    matches::{MatchAction, MatchCall, Scoreboard, Scored},
    retries::references::{Key, Known, Stored},
    types::{EventId, MarketId, MarketResult, MarketStatus, Reference, Refusal},
};

/// What a score, an abandonment or a void would do.
#[derive(Default)]
pub(super) struct Ruling {
    board: Option<Scoreboard>,
    pub results: Vec<(MarketId, MarketResult)>,
    /// Markets in which the same result rests.
    repeated: Vec<MarketId>,
    /// Markets that get no result yet, but whose result depends on a new half-time score.
    pub affected: Vec<MarketId>,
    pub is_correction: bool,
}

impl Cell {
    /// A score leaves alone the markets that were settled by hand, and those that are final.
    pub(super) fn ruling(&self, event: EventId, action: &MatchAction) -> Result<Ruling, Refusal> {
        let mut ruling = Ruling::default();
        let report = match *action {
            MatchAction::Score { report, .. } => Some(report),
            MatchAction::Void { .. } | MatchAction::Abandon { .. } => {
                let is_void = matches!(action, MatchAction::Void { .. });
                let markets = self.markets_in(event)?.iter().filter_map(|id| self.market(*id));
                let is_open = |market: &&Market| match is_void {
                    true => market.result().is_none(),
                    false => self.known_result(market).is_none() && self.scored(market).is_none(),
                };
                for market in markets.filter(is_open) {
                    ruling.is_correction |= self.known_result(market).is_some_and(|rests| *rests != MarketResult::Void);
                    ruling.results.push((market.id(), MarketResult::Void));
                }
                if is_void {
                    return Ok(ruling);
                }
                None
            }
            _ => return Ok(ruling),
        };
        let known = self.matches.get(&event).ok_or(Refusal::NotAMatch)?;
        if self.has_moved(event) && report.is_none_or(|report| report != report.goal()) {
            return Err(Refusal::MatchMoved);
        }
        let board = match report {
            Some(report) => known.board.with(report)?,
            None if known.board.full_time.is_some() => return Err(Refusal::ScoreConflict),
            None => known.board,
        };
        ruling.board = Some(board);
        for Scored { market: id, rule, settlement } in &known.markets {
            let follows = |market: &&Market| market.settlement() == *settlement && !market.finalised();
            let Some(market) = self.market(*id).filter(follows) else { continue };
            // While an abandonment rests, it follows every goal.
            let is_abandoned = self.pending.get(id).is_some_and(|pending| pending.is_score)
                && rule.result(known.board, market.definition()).is_none();
            let due = report.and_then(|_| rule.result(board, market.definition()));
            let due =
                due.or_else(|| (report.is_none() || is_abandoned).then(|| rule.abandoned(board, market.definition())));
            let Some(result) = due.filter(|due| market.result() != Some(due)) else {
                let is_affected = rule.needs_half_time() && board.half_time != known.board.half_time;
                ruling.affected.extend(is_affected.then_some(*id));
                continue;
            };
            if market.settling() {
                return Err(Refusal::Busy);
            }
            // A report says nothing about the periods that it leaves out.
            let names_end = report.is_none_or(|report| rule.last_score(report).is_some());
            let names_half = rule.needs_half_time() && report.is_some_and(|report| report.half_time.is_some());
            match self.pending.get(id) {
                Some(pending) if pending.result == result => ruling.repeated.extend(names_end.then_some(*id)),
                Some(_) if !names_end && !names_half && !is_abandoned => {}
                pending => {
                    ruling.is_correction |= *settlement > 0 || pending.is_some();
                    ruling.results.push((*id, result));
                }
            }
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
        let mut action = call.action.clone();
        // An approved score's goal took effect when it was proposed, and others may have followed.
        if let (MatchAction::Score { report, .. }, Some(known)) = (&mut action, self.matches.get(&call.event))
            && ctx.mandate.is_approved
            && *report != report.goal()
            && known.board.takes_goal_of(*report)
        {
            report.live = None;
        }
        let is_new = self.lookup_call(Key::operator(reference), content) == Known::New;
        let Ruling { board, results, repeated, .. } =
            if is_new { self.ruling(call.event, &action)? } else { Ruling::default() };
        self.operator_call(reference, content, |cell| {
            for (id, result) in results {
                cell.settle_or_correct(ctx, id, result, board.is_some());
            }
            if ctx.mandate.rest_s.is_none() {
                repeated.into_iter().for_each(|id| cell.pay_pending(ctx, id));
            }
            board.into_iter().for_each(|board| cell.show_score(ctx, call.event, board));
            Ok(Stored::Done)
        })
    }

    fn settle_or_correct(&mut self, ctx: &mut ApplyContext<'_>, id: MarketId, result: MarketResult, is_score: bool) {
        if self.market(id).is_some_and(|market| market.status() == MarketStatus::Inactive) {
            self.transition(ctx, id, Market::skip_opening).expect("the market exists");
        }
        let settled = match self.market(id).map_or(0, Market::settlement) {
            0 => self.give_result(ctx, id, result, is_score),
            _ => self.begin_payout(ctx, id, is_score, |market, changes| market.resettle(result, changes)),
        };
        settled.expect("a ruling has only results that fit");
    }

    /// Whether the market's present result is the score's.
    pub(super) fn follows_score(&self, market: &Market) -> bool {
        self.scored(market).is_some_and(|scored| scored.settlement == market.settlement())
    }

    /// Records that it is.
    pub(super) fn follow_score(&mut self, id: MarketId) {
        let Some((event, settlement)) = self.market(id).map(|it| (it.definition().event, it.settlement())) else {
            return;
        };
        let markets = self.matches.get_mut(&event).into_iter().flat_map(|known| &mut known.markets);
        markets.filter(|scored| scored.market == id).for_each(|scored| scored.settlement = settlement);
    }

    /// The markets that a score settled and that have stopped following it, although staff may only have corrected bets
    /// there in an older format. Each has the result that the score gives now.
    pub(super) fn strayed(&self) -> impl Iterator<Item = (&Market, MarketResult)> {
        let corrected = self.admin.corrections.made.values().filter_map(|made| made.correction.fix.market());
        BTreeSet::from_iter(corrected).into_iter().filter_map(|id| {
            let market = self.market(id).filter(|market| !market.finalised() && !self.follows_score(market))?;
            let (scored, known) = (self.scored(market)?, self.matches.get(&market.definition().event)?);
            Some((market, scored.rule.result(known.board, market.definition()).filter(|_| scored.settlement > 0)?))
        })
    }

    /// Migrates those of them whose result is still right.
    pub(super) fn follow_scores_again(&mut self) {
        let right = self.strayed().filter(|(market, due)| market.result() == Some(due));
        Vec::from_iter(right.map(|(market, _)| market.id())).into_iter().for_each(|id| self.follow_score(id));
    }

    /// A goal, also one that is taken back, suspends every market and cancels the orders that were priced without it.
    /// A half-time score does that to the markets that depend on it.
    fn show_score(&mut self, ctx: &mut ApplyContext<'_>, event: EventId, board: Scoreboard) {
        let Some(known) = self.matches.get_mut(&event) else { return };
        let before = std::mem::replace(&mut known.board, board);
        let is_goal = before.live.unwrap_or_default() != board.live.unwrap_or_default();
        let of_half_time = known.markets.iter().filter(|scored| scored.rule.needs_half_time());
        let halved = Vec::from_iter(of_half_time.filter(|_| before.half_time != board.half_time).map(|it| it.market));
        let ids = known.markets.iter().map(|scored| scored.market);
        let undecided = Vec::from_iter(ids.filter(|id| known.decides(*id, before) && !known.decides(*id, board)));
        self.note_revealed(undecided);
        self.expire_scores(ctx.stamp, event, before, board);
        for id in self.markets_in(event).unwrap_or_default().to_vec() {
            let is_news = is_goal || halved.contains(&id);
            let is_due = is_news || self.require_may_open(ctx.stamp, id).is_err();
            // Inactive and closed markets refuse.
            let is_suspended = is_due && self.suspend(ctx, id).is_ok();
            if is_suspended && is_news {
                self.transition(ctx, id, Market::cancel_lapsing).expect("the market exists");
            }
            if is_news && self.rules.consistent_prices {
                self.end_prices(id);
            }
            self.rule_out(ctx, id);
        }
    }
}
